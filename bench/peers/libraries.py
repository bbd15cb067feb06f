"""Broadcast from library to library: starling's two kinds of node beside ZeroMQ and Zenoh."""
import itertools
import json
import tempfile

from common import BUILD, run

CERTIFICATES = (
    "-keyout ca.key -out ca.pem -subj /CN=ca",
    "-CA ca.pem -CAkey ca.key -keyout key.pem -out cert.pem -subj /CN=peer "
    "-addext subjectAltName=IP:127.0.1.1 -addext basicConstraints=CA:FALSE",
)


def load(directory, system, *arguments):
    if not (path := BUILD / f"bench/{system}_load").exists():
        raise RuntimeError(f"the library of {system} is not installed; see bench/README.md")
    return json.loads(run("env", "-C", directory, path, *arguments))


def call_cost(members):
    return json.loads(run(BUILD / "bench/call_cost", members))


def measure(recorder, rounds, scale):
    for _, members in itertools.product(range(rounds), (1024, 10000)):
        recorder.take(str(members), "", call_cost, members)
    with tempfile.TemporaryDirectory() as directory:
        for arguments in CERTIFICATES:
            run("env", "-C", directory, *f"openssl req -x509 -newkey rsa:2048 -nodes {arguments}".split())
        systems = ("polled", "zeromq", "managed", "zenoh")
        for _, members, size, system in itertools.product(range(rounds), (3, 8), (64, 1024), systems):
            recorder.take(system, f"{members}/{size}/", load, directory, system, members, size, round(1000 * scale))

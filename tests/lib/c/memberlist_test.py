#!/usr/bin/env python3
"""Runs docs/examples/memberlist.c against a Go program that uses hashicorp/memberlist with a delegate.

    memberlist_test.py EXAMPLE     exit status 77 if Go or memberlist's sources are not installed
"""
import base64
import concurrent.futures
import itertools
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import threading

GOPATH = "/usr/share/gocode"
PORT = "17946"
DEADLINE_SECONDS = 90


class Member:
    """A running program and the lines that it has printed."""

    def __init__(self, name, host, command):
        self.name, self.address = name, f"{host}:{PORT}"
        self.lines, self.changed = [], threading.Condition()
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="latin-1")
        threading.Thread(target=self.read, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def read(self):
        for line in self.process.stdout:
            with self.changed:
                self.lines.append(line[:-1])
                self.changed.notify()

    def printed(self, prefix):
        return [line[len(prefix) :] for line in self.lines if line.startswith(prefix)]

    def wait(self, what, condition):
        with self.changed:
            assert self.changed.wait_for(condition, DEADLINE_SECONDS), (
                f"{self.name} did not print {what[:60]!r}",
                [line[:120] for line in dict.fromkeys(self.lines)][-30:],
            )

    def expect(self, line):
        self.wait(line, lambda: line in self.lines)

    def request(self, line):
        count = len(self.printed("done "))
        print(line, file=self.process.stdin, flush=True)
        self.wait("done", lambda: len(self.printed("done ")) > count)
        assert self.printed("done ")[count] == "ok", (self.name, line[:60], self.printed("done ")[count])


def random_text(size):
    return random.randbytes(size // 2).hex()


def exchange(joiner, seed):
    """Joins the members, and checks that each delegate receives exactly the data of the other."""
    states = {member: random_text(300_000) for member in (joiner, seed)}
    for member in (joiner, seed):
        member.request(f"state {states[member]}")
        member.request("broadcast key superseded")
        member.request("broadcast key latest")
    joiner.request(f"join {seed.address}")
    # The first byte of the datagram is the type of a Serf query.
    messages = [("send", "\x04datagram"), ("reliable", "stream"), ("reliable", random_text(2 << 20))]
    for sender, receiver in ((joiner, seed), (seed, joiner)):
        sender.expect(f"join {receiver.name} first")
        receiver.expect(f"state join {states[sender]}")
        sender.request("state later")
    for sender, receiver in ((joiner, seed), (seed, joiner)):
        receiver.expect("message latest")
        for verb, text in messages:
            sender.request(f"{verb} {receiver.name} {text}")
            receiver.expect(f"message {text}")
        sender.request("meta \xff\x81raw")
        receiver.expect(f"update {sender.name} \xff\x81raw")
        receiver.expect("state periodic later")
        assert set(receiver.printed("state periodic ")) <= {states[sender], "later"}
    return {"latest"} | {text for _, text in messages}


def scenario(example, peer, network, encrypted, c_joins, leaves):
    """Runs one pair of members. The joiner finally leaves or is killed."""
    key = base64.b64encode(os.urandom(32)).decode() if encrypted else ""
    c_host, go_host = network + ".1", network + ".2"
    options = ["node_name", "c", "bind", f"{c_host}:{PORT}", "message_size_limit", str(4 << 20)]
    with Member("c", c_host, [example, "first", *options, *(["encrypt_key", key] if key else [])]) as c, Member(
        "go", go_host, [peer, "go", "first", go_host, PORT, key]
    ) as go:
        joiner, seed = (c, go) if c_joins else (go, c)
        messages = exchange(joiner, seed)
        go.expect("ack c 0")
        assert not go.printed("log [ERR]"), go.printed("log [ERR]")
        if leaves:
            joiner.process.stdin.close()
            assert joiner.process.wait(DEADLINE_SECONDS) == 0
        else:
            joiner.process.kill()
        if c_joins:
            go.expect("gone c \xff\x81raw")
            assert bool(go.printed("log [INFO] memberlist: Marking c as failed")) != leaves
        else:
            c.expect(f"{'leave' if leaves else 'failed'} go \xff\x81raw")
        assert set(go.printed("message ")) == set(c.printed("message ")) == messages
        assert set(go.printed("ack c ")) == {"0"}
    print(f"ok: encrypted={encrypted} c_joins={c_joins} leaves={leaves}")


def main():
    if not shutil.which("go") or not os.path.isdir(GOPATH + "/src/github.com/hashicorp/memberlist"):
        print("skipped: golang-go and golang-github-hashicorp-memberlist-dev are not installed")
        return 77
    with tempfile.TemporaryDirectory() as directory, concurrent.futures.ThreadPoolExecutor(8) as pool:
        peer = directory + "/peer"
        subprocess.run(
            ["go", "build", "-o", peer],
            cwd=pathlib.Path(__file__).parent / "memberlist_peer",
            check=True,
            env=os.environ | {"GO111MODULE": "off", "GOPATH": GOPATH, "GOFLAGS": "", "CGO_ENABLED": "0"},
        )
        prefix = f"127.{random.randrange(100, 250)}"
        runs = [
            pool.submit(scenario, sys.argv[1], peer, f"{prefix}.{index}", *case)
            for index, case in enumerate(itertools.product((False, True), repeat=3))
        ]
        for run in runs:
            run.result()
    return 0


if __name__ == "__main__":
    sys.exit(main())

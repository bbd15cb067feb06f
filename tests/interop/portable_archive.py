"""Runs the portable archive of scripts/release in root directories that lack its libraries."""
import http.server
import json
import re
import shutil
import signal
import ssl
import struct
import threading

from harness import check, expect, expect_equal, needs, new_key
from packages import release_directory

EMPTY_CAPTURE = struct.pack("<IHHiIII", 0xA1B2C3D4, 2, 4, 0, 0, 65535, 1)


def output_of(stage, *command, **options):
    done = stage.run(command, 60, **options)
    expect(done.returncode == 0, f"{command[-3:]} exited with {done.returncode}: {(done.stdout + done.stderr)[-300:]}")
    return done.stdout


def minimal_root(stage, suite, packages):
    root = stage.directory / "root"
    stage.at_end(lambda: shutil.rmtree(root, ignore_errors=True))
    fetched = stage.run(
        [
            "mmdebstrap",
            "--quiet",
            "--variant=extract",
            f"--include={packages}",
            suite,
            root,
            "http://deb.debian.org/debian",
        ],
        300,
    )
    needs(fetched.returncode == 0, f"failed to fetch Debian: {fetched.stderr.strip()[-200:]}")
    for directory in ("proc", "opt/a b", "usr/local/bin", "etc/pki/tls/certs"):
        (root / directory).mkdir(parents=True, exist_ok=True)
    if (root / "bin/busybox").exists():
        for applet in ("sh", "readlink", "cat"):
            (root / "bin" / applet).symlink_to("busybox")
    return root


def serve_https(stage, address, name, certificate):
    """Serves on port 8443 with a new self-signed certificate for `name`."""
    key = stage.directory / "server.key"
    output_of(
        stage,
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "ed25519",
        "-nodes",
        "-subj",
        f"/CN={name}",
        "-keyout",
        key,
        "-out",
        certificate,
    )

    class Healthy(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(204)
            self.end_headers()

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server = http.server.HTTPServer((address, 8443), Healthy)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    stage.at_end(server.shutdown)


@check(
    240,
    {
        "busybox": ("bookworm", "busybox-static"),
        "debian-11": ("bullseye", "dash,coreutils,libc-bin"),
        "debian-13": ("trixie", "dash,coreutils,libc-bin,base-files"),
    },
)
def archive_runs_on_other_systems(stage, suite, packages):
    """Through a symbolic link, the archive resolves names, joins, runs handlers, verifies TLS, and runs lab and decode."""
    release = release_directory(stage)
    verified = output_of(stage, "sha256sum", "--check", "SHA256SUMS", cwd=release)
    expect_equal(verified.count(": OK"), 6, "checksums of the four packages, the archive and the image")
    root = minimal_root(stage, suite, packages)
    output_of(stage, "tar", "-xf", *release.glob("*.tar.gz"), "--strip-components=1", "-C", root / "opt/a b")
    expect(
        "libc6: apt-get source glibc=" in (root / "opt/a b/licenses/SOURCES").read_text(), "SOURCES does not list glibc"
    )
    (root / "usr/local/bin/starling").symlink_to("/opt/a b/bin/starling")
    starling = [
        "unshare",
        "--mount",
        "sh",
        "-c",
        'mount -t proc proc "$0/proc" && exec "$@"',
        root,
        "env",
        "-i",
        "PATH=/usr/local/bin:/usr/bin:/bin",
        "unshare",
        f"--root={root}",
        "--setuid=65534",
        "starling",
    ]

    key, seed_address, address = new_key(), stage.addresses.take(), stage.addresses.take()
    seed = stage.started("starling", "seed", address=seed_address, key=key, args=[f"-dns-addr={seed_address}:53"])
    (root / "etc/resolv.conf").write_text(f"nameserver {seed_address}\n")
    serve_https(stage, seed_address, "seed.node.starling", root / "etc/pki/tls/certs/ca-bundle.crt")  # Red Hat's path
    (root / "agent.json").write_text(
        json.dumps(
            {
                "services": [
                    {
                        "name": "web",
                        "port": 8443,
                        "check": {"http": "https://seed.node.starling:8443/", "interval": "1s"},
                    }
                ],
                "event_handlers": [f"query:peers=cat /proc/$PPID/comm; starling members -rpc-addr={address}:7373"],
            }
        )
    )
    agent = stage.spawn(
        [
            *starling,
            "agent",
            "-node=inside",
            f"-bind={address}",
            f"-rpc-addr={address}:7373",
            f"-encrypt={key}",
            "-join=seed.node.starling",
            "-config-file=/agent.json",
        ],
        "inside",
    )
    stage.expect_status([seed], "inside", "alive", 20)
    response = seed.do("query", "-timeout=10s", "peers")
    expect(re.search(r"starling\n.*seed +\S+ +alive", response, re.DOTALL), f"the handler's response: {response}")
    expect("hops:6" in output_of(stage, *starling, "lab", "-members=100", "-gossip=hops:6"), "lab printed no result")
    (root / "empty.pcap").write_bytes(EMPTY_CAPTURE)
    output_of(stage, *starling, "decode", "-pcap=/empty.pcap")
    stage.wait(
        "the HTTPS check passes", lambda: ((seen := seed.members()["inside"]["tags"]["svc.web"]) == "8443", seen), 10
    )
    agent.send_signal(signal.SIGINT)
    stage.expect_status([seed], "inside", "left", 20)

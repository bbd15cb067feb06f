"""Access control of RPC and HTTP: read-only clients, revocation, connection floods, TLS versions and local users."""
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import socket
import ssl

import rpc
from harness import BINARIES, ROOT, check, expect, expect_equal, needs, new_key
from servers import exchange, request, socket_directory

ADMIN, READER = new_key(), new_key()
UNPRIVILEGED = 65534  # the user and group that own no files
HANDSHAKE = request("handshake", 1, {"Version": 1})
SERF_WRITES = [
    ("keys", "-list"),
    *[("keys", f"-{change}={new_key()}") for change in ("install", "use", "remove")],
    ("event", "x"),
    ("query", "x"),
    ("tags", "-set=a=b"),
    ("join", "127.0.0.1:1"),
    ("force-leave", "x"),
    ("monitor",),
    ("leave",),
]
OWN_WRITES = [
    ("kv", "set", "a", "b"),
    ("kv", "delete", "a"),
    ("host", "x"),
    ("event", "-order=fifo", "x"),
    ("follow", "-consumer=x"),
]


def token_files(stage, **tokens):
    """Writes each token to a file named after its option, and returns the options."""
    for option, token in tokens.items():
        (stage.directory / option).write_text(token + "\n")
    return {option: str(stage.directory / option) for option in tokens}


def all_token_files(stage):
    return token_files(
        stage, rpc_auth_file=ADMIN, rpc_read_auth_file=READER, http_auth_file=ADMIN, http_read_auth_file=READER
    )


def started(stage, config, **options):
    address = stage.addresses.take()
    agent = stage.agent("starling", address=address, config={"http_addr": f"{address}:7380"} | config, **options)
    agent.start(wait=False)
    agent.expect_logged("HTTP addr", 20)
    return agent


def fetch(agent, path, token=None, *, method="GET", body=None, headers=None, tls=False):
    """Returns the response, with its body unread."""
    client = (
        http.client.HTTPSConnection(agent.address, 7380, timeout=30, context=ssl._create_unverified_context())
        if tls
        else http.client.HTTPConnection(agent.address, 7380, timeout=30)
    )
    client.request(
        method,
        path,
        body,
        {"Content-Type": "application/json"}
        | (headers or {})
        | ({"Authorization": f"Bearer {token}"} if token else {}),
    )
    return client.getresponse()


def expect_counted(stage, agent, name, **options):
    def counted():
        found = re.search(
            rf"^starling_{name}_total (\S+)", fetch(agent, "/metrics", **options).read().decode(), re.MULTILINE
        )
        return found and float(found[1]) > 0, found

    stage.wait(f"{name} is counted", counted, 10)


def certificate(stage):
    needs(shutil.which("openssl"), "openssl is not installed")
    cert, key = stage.directory / "cert.pem", stage.directory / "key.pem"
    stage.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-subj",
            "/CN=test",
            "-keyout",
            key,
            "-out",
            cert,
        ]
    )
    return {"http_tls_cert": str(cert), "http_tls_key": str(key)}


def dial(stage, agent, port, data, source=None):
    peer = socket.create_connection((agent.address, port), timeout=30, source_address=source and (source, 0))
    stage.at_end(peer.close)
    with contextlib.suppress(ConnectionError):
        peer.sendall(data)
    return peer


def read_until(peer, text):
    received = b""
    while text not in received:
        expect(part := peer.recv(65536), f"the connection ended before {text!r}: {received[-200:]!r}")
        received += part
    return received


@check(90, {"token": (READER, False), "agent": (ADMIN, True)})
def access_reader_changes_nothing_and_obtains_no_key(stage, token, read_only):
    """A reader's token, or any token of a read-only agent, only reads. The agent still follows a key rotation by Serf."""
    old, new = new_key(), new_key()
    pool = stage.started("serf", key=old)
    agent = started(stage, all_token_files(stage) | {"read_only": read_only}, key=old, args=[f"-join={pool.address}"])
    stage.expect_status([pool], agent.name, "alive", 20)
    auth = f"-rpc-auth={token}"
    for by, commands in (("serf", SERF_WRITES), ("starling", SERF_WRITES + OWN_WRITES)):
        expect(agent.name in agent.do("members", auth, by=by), "a reader cannot list the members")
        for command, *arguments in commands:
            done = agent.cli(command, auth, *arguments, by=by, as_serf=True)
            expect(
                done.returncode != 0 and "Permission denied" in done.stdout + done.stderr,
                f"{by} {command}: {done.stdout}",
            )
    for route in json.load(fetch(agent, "/v1/"))["paths"]:
        if route["method"] != "GET":
            expect_equal(
                fetch(agent, route["path"], token, method=route["method"], body="{}").status, 403, route["path"]
            )
    expect_equal(fetch(agent, "/v1/follow?consumer=x", token).status, 403, "a named consumer")
    streams = [
        dial(
            stage, agent, 7373, HANDSHAKE + request("auth", 2, {"AuthKey": token}) + request("stream", 3, {"Type": "*"})
        ),
        dial(stage, agent, 7380, b"GET /v1/stream?topics=queries HTTP/1.1\r\nHost: localhost\r\n\r\n"),
    ]
    read_until(streams[0], b"Seq\x03")
    read_until(streams[1], b"200 OK")
    for change in (f"-install={new}", f"-use={new}", f"-remove={old}"):
        pool.do("keys", change, seconds=40)
    pool.do("query", "-timeout=1s", "rotated")
    for stream in streams:
        expect(b"_serf_" not in read_until(stream, b"rotated"), "a stream carries an internal query")
    info = agent.do("info", auth)
    expect(not any(secret in info for secret in (old, new, ADMIN, "echo i am")), f"info reveals a secret: {info}")


@check(60)
def access_revocation_ends_streams(stage):
    """SIGHUP ends the RPC sessions and HTTP responses of a replaced token, and no others."""
    agent = started(stage, all_token_files(stage))
    revoked, kept = (
        dial(
            stage,
            agent,
            7373,
            HANDSHAKE + request("auth", 2, {"AuthKey": token}) + request("stream", 3, {"Type": "user"}),
        )
        for token in (ADMIN, READER)
    )
    for stream in (revoked, kept):
        read_until(stream, b"Seq\x03")
    query = fetch(agent, "/v1/query", ADMIN, method="POST", body='{"name": "x", "timeout": "50s"}')
    expect_equal(query.status, 200, "the query")
    token_files(stage, rpc_auth_file="new", http_auth_file="new")
    agent.signal(signal.SIGHUP)
    expect_equal(revoked.recv(100), b"", "the stream of the revoked token")
    with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
        expect(False, f"the response to the revoked token was completed: {query.read()}")
    agent.do("event", "-rpc-auth=new", "-coalesce=false", "afterwards")
    read_until(kept, b"afterwards")
    expect(
        "Invalid authentication token" in agent.cli("members", f"-rpc-auth={ADMIN}").stderr, "RPC accepts the old token"
    )
    expect_equal(fetch(agent, "/v1/leave", ADMIN, method="POST", body="{}").status, 401, "the old token")
    for server in ("rpc", "http"):
        expect_counted(stage, agent, f"{server}_connections_revoked")


@check(60)
def access_remote_reader_streams_until_revoked(stage):
    """On a non-loopback listener, the reader's token opens streams, which end when it is replaced."""
    needs(stage.run(["unshare", "--net", "true"]).returncode == 0, "namespaces need root")
    agent = started(
        stage,
        {"http_addr": "0.0.0.0:7380"} | token_files(stage, http_read_auth_file=READER),
        prefix=["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"],
    )
    curl = ["nsenter", f"--target={agent.process.pid}", "--net", "curl", "-siN"]
    expect(" 401 " in stage.run([*curl, "127.0.0.1:7380/v1/members"]).stdout, "a read needs no token")
    streams = []
    for name, path in (("stream", "/v1/stream?topics=events"), ("follow", "/v1/follow")):
        streams.append(stage.spawn([*curl, "-H", f"Authorization: Bearer {READER}", f"127.0.0.1:7380{path}"], name))
        stage.wait(f"{path} opens", lambda: ("200 OK" in (seen := (stage.directory / name).read_text()), seen), 20)
    expect_equal([stream.poll() for stream in streams], [None, None], "exit statuses before the revocation")
    token_files(stage, http_read_auth_file="new")
    agent.signal(signal.SIGHUP)
    stage.wait("the streams end", lambda: (None not in (seen := [stream.poll() for stream in streams]), seen), 20)


@check(90, {server: (server,) for server in ("http", "https", "rpc")})
def access_idle_connections_starve_no_client(stage, server):
    """Idle, slow and guessing connections fill the server, also from the client's own address. The client is still served."""
    tls = server == "https"
    agent = started(
        stage,
        {"rpc_auth": ADMIN, "rpc_handshake_timeout": "0s"}
        | token_files(stage, http_auth_file=ADMIN)
        | (certificate(stage) if tls else {}),
    )
    session = dial(stage, agent, 7373, HANDSHAKE + request("auth", 2, {"AuthKey": ADMIN}))
    read_until(session, b"Seq\x02")
    openings = {
        "rpc": [b"", HANDSHAKE, HANDSHAKE + request("auth", 2, {"AuthKey": "guess"}) * 20],
        "https": [b"", b"\x16\x03\x01"],
        "http": [
            b"",
            b"GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n",
            b"GET / HTTP/1.1\r\nX: ",
            b"DELETE /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer guess\r\n\r\n" * 20,
        ],
    }[server]
    for source in [stage.addresses.take() for _ in range(4)] + [None]:
        for number in range(36):
            dial(stage, agent, 7373 if server == "rpc" else 7380, openings[number % len(openings)], source)
    agent.do("members", f"-rpc-auth={ADMIN}")
    session.sendall(request("members", 3))
    read_until(session, b"Members")
    expect_equal(fetch(agent, "/healthz", tls=tls).status, 200, "/healthz")
    large = json.dumps({"name": "large", "payload": "x" * 70_000})
    expect_equal(
        fetch(agent, "/v1/event", ADMIN, method="POST", body=large, tls=tls).status,
        200,
        "a large request with the token",
    )
    expect_counted(stage, agent, f"{server.removesuffix('s')}_connections_evicted", tls=tls)
    agent.expect_logged(f"Limit reached: limit={server.removesuffix('s')}_clients")


@check(60)
def access_https_requires_tls_1_2(stage):
    """HTTPS refuses TLS 1.0 and 1.1."""
    agent = started(stage, certificate(stage))
    accepted = [
        version
        for version in ("-tls1", "-tls1_1", "-tls1_2", "-tls1_3")
        if stage.run(
            ["openssl", "s_client", version, "-cipher", "ALL:@SECLEVEL=0", "-connect", f"{agent.address}:7380"]
        ).returncode
        == 0
    ]
    expect_equal(accepted, ["-tls1_2", "-tls1_3"], "accepted versions")


@check(60)
def access_request_cannot_multiply_its_size(stage):
    agent = started(stage, all_token_files(stage))
    response = fetch(agent, "/v1/event", ADMIN, method="POST", body="[" * 100_000)
    expect(b"more than 65536 values" in response.read(), "a deep body is refused before it is parsed")
    body = json.dumps({"name": "e", "payload": '",' * 70_000, "starling_only": True})
    expect_equal(fetch(agent, "/v1/event", ADMIN, method="POST", body=body).status, 200, "commas in a payload")
    # Each empty map repeats the last request.
    dial(stage, agent, 7373, HANDSHAKE + request("members", 2) + b"\x80" * 500_000)
    agent.expect_logged("too many refused requests", 20)


@check(60)
def access_foreign_origin_is_refused(stage):
    """Another site cannot make a browser open a stream. The agent's own page, a listed proxy and links work."""
    agent = started(stage, {"http_hosts": ["proxy.example.com"]})
    for origin, status in (
        ("http://evil.example.com", 403),
        ("null", 403),
        (f"http://{agent.address}:8000", 403),
        (f"http://{agent.address}:7380", 200),
        ("https://proxy.example.com", 200),
    ):
        expect_equal(fetch(agent, "/v1/stream?topics=events", headers={"Origin": origin}).status, status, origin)
    for path, status in (("/v1/stream?topics=events", 403), ("/", 200)):
        expect_equal(
            fetch(agent, path, headers={"Sec-Fetch-Site": "cross-site"}).status, status, f"a cross-site {path}"
        )


@check(60)
def access_nul_truncates_no_name(stage):
    """Handlers receive 0x1a for each NUL in the names of events, queries, topics and members, and in tags."""
    output = stage.directory / "handled"
    output.touch()
    agent = stage.started(
        "starling", handle="", args=[f"-event-handler={kind}=(env; cat) >>{output}" for kind in ("*", "ordered")]
    )
    client = rpc.Rpc(agent.rpc)
    stage.at_end(client.close)
    client.ask("tags", {"Tags": {"role": "web\0x"}})
    client.ask("host-member", {"Name": "db\0x", "Tags": {"a\0b": "c\0d"}})
    client.event("deploy\0x", b"")
    client.query("load\0x", b"", 5, lambda record: None)
    published = exchange(
        agent, [HANDSHAKE, request("publish", 2, {"Name": "pay\0x", "Topic": "bill\0x", "Order": "fifo"})]
    )
    expect_equal(published[1]["Error"], "", "the error of publish")
    for text in (
        "SERF_USER_EVENT=deploy?x",
        "SERF_QUERY_NAME=load?x",
        "SERF_TAG_ROLE=web?x",
        "db?x\t",
        "a?b=c?d",
        "SERF_USER_EVENT=pay?x",
        "STARLING_TOPIC=bill?x",
    ):
        stage.wait(
            f"a handler receives {text}", lambda: (text.replace("?", "\x1a") in output.read_text(), client.errors), 10
        )


@check(60)
def access_packaged_socket_excludes_other_users(stage):
    """With the package's RPC settings, the CLI needs no flag, only the group has access, and the CLI never tries TCP."""
    needs(
        os.geteuid() == 0 and stage.run(["unshare", "--mount", "--net", "true"]).returncode == 0, "namespaces need root"
    )
    directory = socket_directory(stage)
    directory.chmod(0o755)
    program = shutil.copy(BINARIES["starling"], directory)
    packaged = json.loads((ROOT / "debian/agent.json").read_text())
    key, group = new_key(), 61234
    (directory / "agent.json").write_text(
        json.dumps({name: value for name, value in packaged.items() if name.startswith("rpc_")})
    )
    holder = stage.spawn(
        [
            "unshare",
            "--mount",
            "--net",
            "sh",
            "-ec",
            "mount -t tmpfs none /run; mkdir -m 755 /run/starling; "
            f"ip link set lo up; touch {directory}/ready; exec sleep 600",
        ],
        "namespace",
    )
    stage.wait("the namespace exists", lambda: ((directory / "ready").exists(), holder.poll()), 20)

    def as_user(user, gid, *arguments):
        return [
            "nsenter",
            f"--target={holder.pid}",
            "--mount",
            "--net",
            "setpriv",
            f"--reuid={user}",
            f"--regid={gid}",
            "--clear-groups",
            program,
            *arguments,
        ]

    agent = stage.spawn(
        as_user(0, group, "agent", "-bind=127.0.0.1", f"-encrypt={key}", f"-config-dir={directory}"), "agent"
    )
    stage.spawn(as_user(UNPRIVILEGED, UNPRIVILEGED, "agent", "-node=impostor", "-bind=127.0.0.2"), "impostor")
    for text, command in (("impostor", ("members", "-rpc-addr=127.0.0.1:7373")), (key, ("keys", "-list"))):
        stage.wait(
            f"{command[0]} works",
            lambda: (text in (seen := stage.run(as_user(UNPRIVILEGED, group, *command)).stdout), seen),
            20,
        )
    refused = stage.run(as_user(UNPRIVILEGED, UNPRIVILEGED, "keys", "-list")).stderr
    expect("permission denied" in refused and "usermod -aG starling" in refused, f"a user outside the group: {refused}")
    agent.terminate()
    agent.wait(30)
    stopped = stage.run(as_user(0, 0, "members")).stderr
    expect("Start the agent" in stopped, f"while the agent is stopped: {stopped}")

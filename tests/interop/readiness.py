"""Readiness, refused joins, and discovery on an agent that is cut off."""
import contextlib
import ctypes
import http.client
import json
import os
import shutil
import signal
import socket
import struct
import time

import consumers
from balancers import EXAMPLES, Load, WebServer, relocated, start_haproxy, start_nginx
from harness import BINARIES, EACH_KIND, Space, check, expect, expect_equal, needs
from key_runbooks import inbound_connections
from packed import pack

SERVFAIL, NXDOMAIN = 2, 3
STALE_ANSWER = struct.pack(">HHH", 15, 2, 3)  # the EDNS option of RFC 8914


def serving(stage, name, *args, address=None, **options):
    """Starts an agent with DNS and HTTP."""
    address = address or stage.addresses.take()
    return stage.started(
        "starling",
        name,
        address=address,
        handle="",
        args=[f"-dns-addr={address}:8600", f"-http-addr={address}:7380", *args],
        **options,
    )


def get(agent, path):
    """Returns (status, body, headers)."""
    with contextlib.closing(http.client.HTTPConnection(agent.address, 7380, timeout=60)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode(), response.headers


def resolve(agent, name):
    """Asks for A records. Returns (response code, number of records, whether they are marked stale)."""
    labels = b"".join(bytes([len(part)]) + part.encode() for part in f"{name}.starling.".split("."))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as out:
        out.settimeout(60)
        out.sendto(
            struct.pack(">6H", 1, 0, 1, 0, 0, 1) + labels + struct.pack(">HHBHHIH", 1, 1, 0, 41, 1232, 0, 0),
            (agent.address, 8600),
        )
        answer = out.recv(2000)
    return answer[3] & 15, answer[7], answer.endswith(STALE_ANSWER)


def expect_readyz(stage, agent, text, seconds=20):
    stage.wait(
        f"/readyz of {agent.name} returns {text!r}",
        lambda: ((seen := get(agent, "/readyz")[1]).startswith(text), seen),
        seconds,
    )


@contextlib.contextmanager
def private_network(stage):
    """Moves this thread, and the threads and processes that it starts, into a new network namespace."""

    def enter(file):
        if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0) != 0:
            raise OSError(os.strerror(ctypes.get_errno()))

    space = Space(stage, "ready")
    with open("/proc/thread-self/ns/net") as before, open(f"/run/netns/{space.name}") as private:
        enter(private)
        try:
            yield space
        finally:
            enter(before)


def render_arguments(stage):
    template = stage.directory / "template"
    template.write_text("{{count}}{{#stale}} stale{{/stale}}")
    return ["-service=web", f"-template={template}", f"-out={stage.directory}/rendered", "-allow-empty"]


@check(40, EACH_KIND)
def readiness_waits_for_the_first_join(stage, kind):
    """While its seed is down, an agent publishes no list, but lets systemd finish the boot."""
    seed = stage.agent(kind, "seed", tags={"svc.web": "80"}, handle="")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(f"\0starling-{seed.address}")
        systemd.settimeout(60)
        agent = serving(
            stage,
            "new",
            f"-retry-join={seed.address}",
            "-retry-interval=1s",
            "-service=web:80",
            environment={"NOTIFY_SOCKET": f"@starling-{seed.address}"},
        )
        while b"READY=1" not in systemd.recv(1000):
            pass
    for path in ("/readyz", "/v1/services", "/v1/sd/prometheus?port=9100"):
        expect_equal(get(agent, path)[0], 503, f"the status of {path}")
    for name in ("web.service", "seed.node"):
        expect_equal(resolve(agent, name), (SERVFAIL, 0, False), name)
    expect_equal(agent.cli("render", *render_arguments(stage), "-once").returncode, 1, "the exit status of render")
    seed.start()
    expect_readyz(stage, agent, "ready")
    expect_equal(
        [resolve(agent, "web.service"), resolve(agent, "db.service")], [(0, 2, False), (NXDOMAIN, 0, False)], "answers"
    )


@check(30)
def readiness_of_a_first_member_needs_no_peer(stage):
    """An agent without targets is ready, as is a seed whose only target is itself. A seed with an unreachable target is not."""
    expect_readyz(stage, serving(stage, "first"), "ready")
    own, second, down = (stage.addresses.take() for _ in range(3))
    waiting = serving(stage, "waiting", f"-retry-join={second}", f"-retry-join={down}", address=second)
    expect_readyz(stage, serving(stage, "seed", f"-retry-join={own}", "-retry-interval=1s", address=own), "ready")
    waiting.expect_logged("Join completed")
    stage.hold("the other seed is not ready", lambda: ((seen := get(waiting, "/readyz"))[0] == 503, seen), 1)


@check(30)
def reload_starts_moves_and_stops_dns(stage):
    agent = stage.started("starling", "web-1", handle="")

    def reload(**settings):
        reloads = agent.log().count("Reloading configuration")
        (agent.directory / "config.json").write_text(json.dumps(settings))
        agent.signal(signal.SIGHUP)
        stage.wait(
            "the agent reloads", lambda: (agent.log().count("Reloading configuration") > reloads, agent.log_tail()), 10
        )
        agent.do("members")  # the control thread responds after the reload

    def listens(port):
        with socket.socket() as probe:
            return probe.connect_ex((agent.address, port)) == 0

    reload(dns_addr=f"{agent.address}:8601")
    expect(listens(8601), "a reload did not start the DNS server")
    reload(dns_addr=f"{agent.address}:8600")
    expect(not listens(8601), "the previous address is still open")
    expect_equal(resolve(agent, "web-1.node")[:2], (0, 1), "the answer at the new address")
    reload(dns_addr=f"{agent.address}:8600", dns_domain="east.starling")
    expect_equal(resolve(agent, "web-1.node.east")[:2], (0, 1), "the answer in the new domain")
    reload(dns_addr=agent.rpc)
    agent.expect_logged("Failed to reload dns_addr")
    expect_equal(resolve(agent, "web-1.node")[:2], (0, 1), "the answer after a reload with an occupied address")
    reload()
    expect(not listens(8600), "a reload did not stop the DNS server")


# Each shard has spare rows, so only a table with one shard is full at exactly members_max.
@check(
    60,
    {
        "name-at-serf": ("serf", "holder", [], "another address"),
        "full-table": ("starling", "new", ["-members-max=2", "-shards=1"], "no peer lists"),
    },
)
def readiness_reports_a_refused_join(stage, kind, name, seed_args, cause):
    """The seed responds to the push/pull, but does not add the new member."""
    quiet = {"disable_name_resolution": True}
    seed = stage.started(kind, "seed", args=seed_args, handle="")
    stage.expect_all_alive([seed, stage.started(kind, "holder", join=[seed], args=seed_args, config=quiet, handle="")])
    agent = serving(stage, "new", f"-node={name}", join=[seed], config=quiet)
    expect_equal(get(agent, "/readyz")[0], 503, "the status of /readyz")
    expect_readyz(stage, agent, "join not acknowledged", 30)
    agent.expect_logged("Join not acknowledged")
    for text in (agent.do("info"), agent.do("top", "-count=1"), get(agent, "/v1/stats")[1]):
        expect(cause in text, f"the cause is missing from: {text}")


@check(90)
def readiness_waits_for_a_large_table(stage):
    """A push/pull carries only a sample of 10,000 members. DNS never denies one of the others."""
    names = [f"machine-{i:022}" for i in range(10_000)]
    with private_network(stage), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as out:
        seed = serving(stage, "seed", "-log-level=warn", profile="wan")
        for i, name in enumerate(names):
            alive = {
                "Incarnation": 1,
                "Node": name,
                "Addr": bytes([127, 1, i >> 8, i & 255]),
                "Port": 7946,
                "Meta": b"\xff" + pack({"serial": f"{i:016x}" * 8}),
                "Vsn": bytes([1, 5, 2, 2, 5, 4]),
            }
            out.sendto(b"\x04" + pack(alive), (seed.address, 7946))
            while i % 100 == 99 and json.loads(get(seed, "/v1/stats")[1])["members"]["total"] < i + 2:
                expect(stage.remaining() > 0, "the seed did not add all members")
        agent = serving(stage, "new", "-log-level=warn", f"-retry-join={seed.address}", profile="wan")
        while get(agent, "/readyz")[0] != 200:
            expect(stage.remaining() > 0, "the agent did not become ready")
            expect(resolve(agent, f"{names[-1]}.node")[0] != NXDOMAIN, "NXDOMAIN for a live member")
            time.sleep(0.005)
        expect_equal(
            {resolve(agent, f"{name}.node")[0] for name in names[::100]}, {0}, "response codes of a ready agent"
        )


@check(120)
def balancers_keep_serving_while_their_agent_is_cut_off(stage):
    """No request through nginx or HAProxy fails, and DNS lists every server, during the outage and after it."""
    needs(shutil.which("nft"), "needs nftables")
    nginx = consumers.program("nginx", "usr/sbin/nginx")
    consumers.program("haproxy", "usr/sbin/haproxy")  # a download would fail in the namespace
    with private_network(stage) as space:
        agent = serving(stage, "balancer", "-detect=1s")
        servers = [
            stage.started("starling", f"web-{i}", join=[agent], args=["-service=web:8080", "-detect=1s"], handle="")
            for i in range(3)
        ]
        names = {WebServer(stage, server.name, server.address, 8080).name for server in servers}
        stage.expect_all_alive([agent, *servers])
        start_haproxy(stage, agent.address)
        start_nginx(
            stage,
            nginx,
            relocated((EXAMPLES / "nginx/nginx.conf").read_text(), agent.address, stage.directory).replace(
                ":8000", ":8001"
            ),
        )
        stage.spawn(
            [BINARIES["starling"], "render", f"-rpc-addr={agent.rpc}", *render_arguments(stage), "-wait=100ms:1s"],
            "render.log",
        )
        loads = [Load(stage, agent.address, port, clients=1) for port in (8000, 8001)]

        def wait(what, condition, seconds):
            def probe():
                expect_equal(
                    resolve(agent, "web.service")[:2], (0, 3), "the response code and the number of servers in DNS"
                )
                return condition(), agent.log_tail()

            stage.wait(what, probe, seconds)

        def expect_serving(stale):
            rendered = stage.directory / "rendered"
            wait(
                "render writes the file",
                lambda: rendered.exists() and rendered.read_text() == ("3 stale" if stale else "3"),
                60,
            )
            settled = time.monotonic() + 2  # the balancers have resolved the name again
            wait("every server receives requests", lambda: all(load.since(settled) == names for load in loads), 20)
            _, body, headers = get(agent, "/v1/services")
            expect_equal(json.loads(body)["services"][0]["up"], 3, "instances that are up")
            marks = [
                resolve(agent, "web.service")[2],
                "Starling-Stale" in headers,
                "\nstarling_discovery_stale 1" in get(agent, "/metrics")[1],
            ]
            expect_equal(marks, [stale] * 3, "stale marks in DNS, HTTP and metrics")
            expect_equal(get(agent, "/readyz")[0], 200, "the status of /readyz")

        expect_serving(stale=False)
        began = time.monotonic()
        # The streams that agents dial come from 127.0.0.1.
        space.run(
            "nft",
            "table inet cut { chain in { type filter hook input priority 0; "
            f"ip saddr {{ 127.0.0.1, {agent.address} }} th dport 7946 drop; ip daddr {agent.address} th dport 7946 drop; }}; }}",
        )
        wait(
            "all servers are marked failed",
            lambda: json.loads(get(agent, "/v1/stats")[1])["members"]["failed"] == 3,
            90,
        )
        expect_serving(stale=True)
        space.run("nft", "delete table inet cut")
        expect_serving(stale=False)
        agent.expect_logged("Discovery is stale")
        for load in loads:
            load.end()
            expect_equal([failure for failure in load.failures if failure[0] > began], [], "requests that failed")
        return f"HAProxy {len(loads[0].responses)} and nginx {len(loads[1].responses)} responses"


@check(40)
def process_exits_do_not_make_discovery_stale(stage):
    """Killed agents disappear from DNS, down to the last peer."""
    agent = serving(stage, "balancer", "-detect=1s")
    servers = [
        stage.started("starling", join=[agent], args=["-service=web:8080", "-detect=1s"], handle="") for _ in range(2)
    ]
    stage.expect_all_alive([agent, *servers])
    for server in servers:

        def observed():  # a push/pull is also a connection, but a brief one
            before = inbound_connections(server)
            time.sleep(1)
            return len(lasting := before & inbound_connections(server)) == 2, lasting

        stage.wait(f"both peers hold a liveness connection to {server.name}", observed, 10)
    while servers:
        servers.pop().kill()
        stage.wait(
            "DNS omits the server",
            lambda: ((seen := resolve(agent, "web.service")) == (0, len(servers), False), seen),
            5,
        )


@check(40)
def ready_agent_has_loaded_the_kv_store(stage):
    old = serving(stage, "old")
    for number in range(150):
        old.do("kv", "set", f"key-{number}", "v" * 900)
    new = serving(stage, "new", f"-join={old.address}")
    expect_readyz(stage, new, "ready")
    old.kill()
    expect_equal(len(new.do("kv", "list").splitlines()), 150, "the keys of the new agent")


@check(40)
def hosted_members_are_no_kv_peers(stage):
    agent = serving(stage, "gateway", f"-retry-join={stage.addresses.take()}", "-host-members=device:1")
    stage.hold("the replica is not ready", lambda: ((seen := get(agent, "/v1/kv/key")[0]) == 503, seen), 7)


@check(40)
def seed_loads_the_members_of_a_large_gateway_at_once(stage):
    seed = serving(stage, "seed", profile="wan")
    serving(stage, "gateway", f"-join={seed.address}", "-host-members=device:1200", profile="wan")
    stage.wait("the seed lists all members", lambda: ((seen := len(seed.members())) == 1202, seen), 20)
    with stage.exact_timeouts():  # the periodic exchange would take a minute or more
        expect_readyz(stage, seed, "ready", 15)

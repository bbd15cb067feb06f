"""Combinations of features that also have their own checks.

Covers ordering with key rotation and floods, load balancers with zone failures, and gateways with DNS and the web page.

    TOGETHER_MEMBERS=1000000 scripts/interop --only together_among_gateways
"""
import contextlib
import functools
import json
import os
import pathlib
import re
import sys
import time

import consumers
from balancers import LAST_REQUEST_SECONDS, Load, WebServer, start_haproxy
from basics import change_keys
from browser import browser_for, expect_clean, expect_headline
from detecting import SLOW_SECONDS, WITHIN, Logs, await_heartbeats, names_of, others, start_all, time_to_fail
from failures import PartitionedNetwork
from harness import Space, check, expect, expect_equal, new_key
from hosted import hosted_names
from order import Members, Record, call

GATEWAY_MEMBERS = int(os.environ.get("TOGETHER_MEMBERS", 5000))
# Time allowed to start a gateway, or to transfer the member table to an agent.
TABLE_SECONDS = 30 + GATEWAY_MEMBERS / 5000
DETECT = {"detect": f"{WITHIN:g}s"}

# Sends datagrams that look encrypted, so the agent tries every key on them. The kernel splits each send into 60
# datagrams (UDP_SEGMENT). Pauses between bursts leave CPU time for other checks.
FLOOD = """
import socket, sys, time
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
sender.setsockopt(socket.SOL_UDP, 103, 1000)
for wave in range(200):
    for _ in range(500):
        sender.sendto(bytes([1]) * 60_000, (sys.argv[1], 7946))
    time.sleep(0.5 - time.time() % 0.5)  # all senders start their bursts together
"""


@contextlib.contextmanager
def flooded(stage, agent):
    """Floods the agent while the context is open. The UDP drop counters of its network namespace confirm the overload."""

    def lost():
        rows = pathlib.Path(f"/proc/{agent.process.pid}/net/udp").read_text().splitlines()[1:]
        return sum(int(row.split()[-1]) for row in rows)

    before = lost()
    # On a busy machine, the shard keeps up with one sender that has the same share of a core.
    floods = [stage.spawn([*agent.prefix, sys.executable, "-c", FLOOD, agent.address], "flood.log") for _ in range(4)]
    try:
        stage.wait(f"the socket of {agent.name} overflows", lambda: (lost() > before, "no drops"), 10)
        yield
    finally:
        for flood in floods:
            flood.kill()


@check(120)
def together_order_survives_split_and_flood(stage):
    """Ordering continues during a partition, a key rotation on both sides, and a flood.

    The side without the sequencer must then catch up on events whose tokens were made with a key that has been removed.
    """
    partitions, members = PartitionedNetwork(stage), Members(stage)
    old, new = new_key(), new_key()
    sequencer = members.in_partition(partitions, "b", 1, members.sequencer)
    near = members.in_partition(partitions, "b", 2, members.agent)
    far = members.in_partition(partitions, "a", 1, functools.partial(members.agent, args=["-shards=2"]))
    reader = members.in_partition(partitions, "a", 2, members.agent)
    serfs = [partitions.agent(side, 3, "serf", profile="lan", handle=None) for side in "ab"]
    starlings = [sequencer, near, far, reader]
    for agent in starlings + serfs:
        (agent.directory / "keys").write_text(json.dumps([old]))
        agent.command.append(f"-keyring-file={agent.directory / 'keys'}")
    start_all(starlings + serfs)
    members.wait_serving([sequencer])
    record = Record(stage)
    record.follow(starlings)
    change_keys(stage, serfs[0], "-install", new)

    def change_on_both_sides(step, key, expected):
        """The other side's responses are lost, so the keyring files show which agents have applied the change."""

        def applied():
            for agent in near, serfs[0]:
                agent.cli("keys", step, key)
            behind = [
                agent.name
                for agent in starlings + serfs
                if re.findall(r'"(.+?)"', (agent.directory / "keys").read_text()) != expected
            ]
            return not behind, behind

        stage.wait(f"all agents apply keys {step}", applied, 20)
        record.expect_progress(f"events are ordered after keys {step}")

    with record.publishing([near, far]):
        record.expect_progress("events are ordered")
        partitions.cut()
        with flooded(stage, sequencer):
            record.expect_progress("events are ordered on the sequencer's side")
            change_on_both_sides("-use", new, [new, old])
        change_on_both_sides("-remove", old, [new])
        stage.expect_status([near], far.name, "failed", 40)
        behind = len(record.acknowledged()) - len(record.payloads(reader))
        expect(behind > 0, "the partitioned reader missed no events")
        with flooded(stage, far):
            partitions.heal()
            record.must_publish(reader, "after")
    record.verify()
    stage.expect_all_alive(starlings + serfs)
    return f"{len(record.acknowledged())} events, {behind} recovered after the partition"


@check(90)
def together_haproxy_drops_failed_zone(stage):
    """Twelve web servers in three zones, half of them with Serf agents. One zone's agents are paused and later restarted.

    That zone's web servers keep running and record their requests, so HAProxy's own health checks cannot detect the failure.
    """
    options = {"profile": "wan", "handle": None}  # see detecting.py
    address = stage.addresses.take()
    beside = stage.agent("starling", "balancer", address=address, args=[f"-dns-addr={address}:8600"], **options)
    webs = [
        stage.agent(
            kind, f"web-{number}", tags=DETECT | {"svc.web": str(8080 + number), "zone": f"z{number % 3}"}, **options
        )
        for number, kind in enumerate(["starling", "serf"] * 6)
    ]
    servers = {agent: WebServer(stage, agent.name, agent.address, 8080 + number) for number, agent in enumerate(webs)}
    agents, zone = [beside, *webs], webs[::3]
    start_all(agents)
    start_haproxy(stage, address)
    await_heartbeats(stage, agents)
    everything = Logs(agents)
    load = Load(stage, address, 8000, clients=1)

    def expect_serving(expected):
        since = time.monotonic()
        stage.wait(
            f"{len(expected)} servers get requests",
            lambda: ((seen := load.since(since)) >= set(names_of(expected)), seen),
            20,
        )

    expect_serving(webs)
    died = time.monotonic()
    known = time_to_fail(agents, zone, lambda: [agent.pause() for agent in zone], 2.2 * WITHIN + SLOW_SECONDS)
    time.sleep(LAST_REQUEST_SECONDS + 1)
    expect_serving(others(webs, *zone))
    last = max(servers[agent].times[-1] for agent in zone) - died
    expect(
        last <= known + LAST_REQUEST_SECONDS,
        f"the zone's failure was detected after {known:.1f} s, but it received a request after {last:.1f} s",
    )
    for agent in zone:
        agent.kill()
        agent.start(join=[beside], wait=False)
    expect_serving(webs)
    load.end()
    everything.expect_failed_only(names_of(zone))
    expect_equal([why for at, why in load.failures if at > died], [], "requests that failed")
    return f"detected by all members after {known:.1f} s, last request after {last:.1f} s"


@check(150, {"same-address": (True,), "other-address": (False,)})
def together_new_gateway_restores_devices(stage, same_address):
    """A gateway is paused and its devices fail with it, for Serf members and in DNS. A new gateway with the same file restores them.

    At a different address this takes a minute: as in memberlist, a failed member keeps its address for 30 s.
    """
    dig = consumers.program("bind9-dnsutils", "usr/bin/dig")
    ports = {f"meter-{number:02}": str(5000 + number) for number in range(12)}
    devices = stage.directory / "devices.json"
    devices.write_text(json.dumps([{"name": name, "tags": {"svc.meter": port}} for name, port in ports.items()]))
    options = {"args": [f"-host-members={devices}"], "tags": DETECT, "handle": None}
    viewers = [stage.agent(kind, handle=None) for kind in ["starling", "serf"] * 2]
    office = viewers[0]
    office.command.append(f"-dns-addr={office.address}:8600")
    first = stage.agent("starling", "gateway-1", **options)
    start_all([*viewers, first])

    def expect_in_dns(expected):
        def answered():
            done = stage.run(
                [
                    dig.path,
                    f"@{office.address}",
                    "-p",
                    "8600",
                    "+short",
                    "_meter._tcp.service.starling",
                    "SRV",
                    "meter-00.node.starling",
                    "A",
                ],
                env=dig.environment,
            )
            seen = sorted(
                words[2 if len(words) == 4 else 0] for words in map(str.split, done.stdout.splitlines()) if words
            )
            return done.returncode == 0 and seen == sorted(expected), seen

        stage.wait(f"DNS has {len(expected)} records", answered, 5)

    def expect_behind(gateway):
        for viewer in viewers:

            def there():
                seen = viewer.members("-status=alive")
                missing = [name for name in ports if seen.get(name, {}).get("addr") != f"{gateway.address}:7946"]
                return not missing, f"missing {missing}"

            stage.wait(f"{viewer.name} sees the devices behind {gateway.name}", there, 120)
        expect_in_dns([gateway.address, *ports.values()])
        expect_equal(hosted_names(gateway), sorted(ports), f"members hosted by {gateway.name}")

    expect_behind(first)
    await_heartbeats(stage, viewers)
    logs = Logs(viewers)
    first.pause()
    failed = logs.wait("EventMemberFailed", [first.name, *ports], 2 * WITHIN + SLOW_SECONDS)
    expect_in_dns([])
    first.kill()
    start = time.monotonic()
    second = stage.started(
        "starling", "gateway-2", join=[viewers[1]], address=first.address if same_address else None, **options
    )
    expect_behind(second)
    back = time.monotonic() - start
    stage.expect_status(viewers, first.name, "failed", 5)
    logs.expect_failed_only([first.name, *ports])
    return f"failed everywhere after {failed:.1f} s, back after {back:.1f} s"


@check(3 * TABLE_SECONDS)
def together_among_gateways(stage):
    """Three agents join two gateways. One agent's web page stays open while events and ordered events spread and an agent crashes."""
    space = Space(stage, "gateways")  # for the fixed HTTP address
    page = browser_for(stage, space.prefix).page()
    members = Members(stage)
    flags = [f"-members-max={GATEWAY_MEMBERS + 64}", "-log-level=warn"]
    # With the wan profile, each hosted member probes only every 5 s.
    gateways = [
        members.agent(
            f"gateway-{number}",
            prefix=space.prefix,
            profile="wan",
            args=[*flags, f"-host-members=device-{number}:{(GATEWAY_MEMBERS + number) // 2 - 1}"],
        )
        for number in range(2)
    ]
    join = [f"-retry-join={gateways[0].address}", "-retry-interval=1s"]
    gateways[1].command += join
    options = {"prefix": space.prefix, "args": flags + join}
    viewer = members.agent("viewer", config={"http_addr": "127.0.0.1:7380"}, **options)
    sequencer = members.sequencer("sequencer", **options)
    sender = members.agent("sender", tags={"detect": "10s"}, **options)
    agents = [viewer, sequencer, sender]
    times, last = [], time.monotonic()

    def record_time(what):
        nonlocal last
        times.append(f"{what} {time.monotonic() - last:.1f} s")
        last = time.monotonic()

    def expect_members(agent, minimum):
        def knows():
            with contextlib.suppress(OSError, EOFError):
                seen = int(call(agent, "stats")[1]["serf"]["members"])
                return seen >= minimum, seen
            return False, agent.log_tail()

        stage.wait(f"{agent.name} knows {minimum} members", knows, TABLE_SECONDS)

    for gateway in gateways:
        gateway.start(wait=False)
    for gateway in gateways:
        expect_members(gateway, GATEWAY_MEMBERS)
    record_time("gateways joined in")
    for agent in agents:
        agent.start(wait=False)
        expect_members(agent, GATEWAY_MEMBERS)
    record_time("agents joined in")
    # Gossip targets are random and nearly all hosted members. Join the agents directly, or they would wait for
    # anti-entropy.
    members.wait_serving([sequencer])
    for agent, peer in (sender, sequencer), (viewer, sender), (viewer, sequencer):
        stage.wait(
            f"{agent.name} joins {peer.name}",
            lambda: ((done := agent.cli("join", peer.address, seconds=TABLE_SECONDS)).returncode == 0, done.stdout),
            TABLE_SECONDS,
        )
    for agent in agents:
        expect_members(agent, GATEWAY_MEMBERS + len(agents))
    record_time("agents synchronized in")
    address = "http://127.0.0.1:7380/"
    page.open(address)
    page.wait("typeof ready !== 'undefined' && ready", TABLE_SECONDS)
    expect_headline(stage, page, f"All {page.run(f'count({GATEWAY_MEMBERS + len(agents)})')} members are alive.", 10)
    record_time("page rendered in")

    sender.do("event", "-coalesce=false", "deploy", "v42")
    stage.wait(
        "the page shows the event",
        lambda: ("v42" in (seen := page.run("document.getElementById('feed').textContent")), seen),
        10,
    )
    record_time("an event shown in")
    record = Record(stage)
    record.follow(agents)
    with record.publishing([viewer, sender]):
        stage.wait(
            "a hundred events are ordered", lambda: (len(record.acknowledged()) >= 100, record.published[-1:]), 30
        )
    record.verify()
    record_time(f"{len(record.acknowledged())} ordered events everywhere in")

    sender.kill()
    expect_headline(stage, page, "Host sender is down.", 10)
    record_time("a crash shown in")
    page.picture(stage.directory / "gateways.png")
    expect_clean(page, address)
    for gateway in gateways:
        expect(gateway.process.poll() is None, f"{gateway.name} exited: {gateway.log_tail()}")
    return f"{GATEWAY_MEMBERS} members: " + ", ".join(times)

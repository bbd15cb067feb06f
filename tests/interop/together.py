"""Parts that have checks of their own, at the same time: order, keys and floods; balancers and zones; gateways and DNS; crowds and the page.

    TOGETHER_MEMBERS=1000000 scripts/interop --only together_in_a_crowd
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
from browser import browser_for, expect_clean, says
from detecting import SLOW_SECONDS, WITHIN, Logs, get_acquainted, names_of, others, start_all, time_to_fail
from failures import Islands
from harness import BINARIES, Space, check, expect, expect_equal, new_key
from hosted import hosted_names
from order import Members, Record, ask

CROWD = int(os.environ.get("TOGETHER_MEMBERS", 5000))
# What building the crowd up may take, or bringing its table to an agent.
CROWD_SECONDS = 30 + CROWD / 5000
DETECT = {"detect": f"{WITHIN:g}s"}

# Datagrams that look sealed, so that each key is tried on them. The kernel cuts a send into 60 (UDP_SEGMENT): that is faster than
# a shard reads. In waves, which leave the processor to other checks.
FLOOD = """
import socket, sys, time
sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
sender.setsockopt(socket.SOL_UDP, 103, 1000)
for wave in range(400):
    for _ in range(500):
        sender.sendto(bytes([1]) * 60_000, (sys.argv[1], 7946))
    time.sleep(0.25)
"""


@contextlib.contextmanager
def overrun(stage, agent):
    """Meanwhile the agent is sent more than it can take. It has a network namespace, whose counters show that."""
    def lost():
        rows = pathlib.Path(f"/proc/{agent.process.pid}/net/udp").read_text().splitlines()[1:]
        return sum(int(row.split()[-1]) for row in rows)
    before = lost()
    flood = stage.spawn([*agent.prefix, sys.executable, "-c", FLOOD, agent.address], "flood.log")
    try:
        stage.wait(f"the socket of {agent.name} runs over", lambda: (lost() > before, "nothing is lost"), 10)
        yield
    finally:
        flood.kill()


@check(120)
def together_order_while_cut_off(stage):
    """Events are ordered while a part of the cluster is cut off, the key is replaced on both sides, and shards are overrun.

    So that part has to catch up on events whose tokens were made with a key that nobody has any more.
    """
    islands, members = Islands(stage), Members(stage)
    old, new = new_key(), new_key()
    sequencer = members.placed(islands, "b", 1, members.sequencer)
    near = members.placed(islands, "b", 2, members.agent)
    far = members.placed(islands, "a", 1, functools.partial(members.agent, args=["-shards=2"]))
    reader = members.placed(islands, "a", 2, members.agent)
    serfs = [islands.agent(side, 3, "serf", profile="lan", handle=None) for side in "ab"]
    starlings = [sequencer, near, far, reader]
    for agent in starlings + serfs:
        (agent.directory / "keys").write_text(json.dumps([old]))
        agent.command.append(f"-keyring-file={agent.directory / 'keys'}")
    start_all(starlings + serfs)
    members.working([sequencer])
    record = Record(stage)
    record.follow(starlings)
    change_keys(stage, serfs[0], "-install", new)

    def change_on_both_sides(step, key, wanted):
        """The commands miss the answers of the other side: the files say who has obeyed."""
        def obeyed():
            for agent in near, serfs[0]:
                agent.cli("keys", step, key)
            behind = [agent.name for agent in starlings + serfs if re.findall(r'"(.+?)"', (agent.directory / "keys").read_text()) != wanted]
            return not behind, behind
        stage.wait(f"all do keys {step}", obeyed, 20)
        record.goes_on(f"events are ordered after keys {step}")

    with record.publishing([near, far]):
        record.goes_on("events are ordered")
        islands.cut()
        with overrun(stage, sequencer):
            record.goes_on("events are ordered beside the sequencer")
            change_on_both_sides("-use", new, [new, old])
        change_on_both_sides("-remove", old, [new])
        stage.expect_status([near], far.name, "failed", 40)
        behind = len(record.acknowledged()) - len(record.payloads(reader))
        expect(behind > 0, "who is cut off lacks nothing")
        with overrun(stage, far):
            islands.heal()
            record.must_publish(reader, "after")
    record.judge()
    stage.expect_all_alive(starlings + serfs)
    return f"{len(record.acknowledged())} events, {behind} of them caught up on"


@check(90, about_time=True)
def together_haproxy_loses_a_zone(stage):
    """Twelve web servers in three zones, half of them beside serf. One zone falls silent, and later starts anew.

    Its web servers go on and note who still comes, so HAProxy's own checks are no help to it.
    """
    options = {"profile": "wan", "handle": None}  # see detecting.py
    address = stage.addresses.take()
    beside = stage.agent("starling", "balancer", address=address, args=[f"-dns-addr={address}:8600"], **options)
    webs = [stage.agent(kind, f"web-{number}", tags=DETECT | {"svc.web": str(8080 + number), "zone": f"z{number % 3}"}, **options)
            for number, kind in enumerate(["starling", "serf"] * 6)]
    servers = {agent: WebServer(stage, agent.name, agent.address, 8080 + number) for number, agent in enumerate(webs)}
    agents, zone = [beside, *webs], webs[::3]
    start_all(agents)
    start_haproxy(stage, address)
    get_acquainted(stage, agents)
    everything = Logs(agents)
    load = Load(stage, address, 8000, clients=1)

    def expect_serving(wanted):
        since = time.monotonic()
        stage.wait(f"{len(wanted)} servers get requests", lambda: ((seen := load.since(since)) >= set(names_of(wanted)), seen), 20)
    expect_serving(webs)
    died = time.monotonic()
    known = time_to_fail(agents, zone, lambda: [agent.pause() for agent in zone], 2.2 * WITHIN + SLOW_SECONDS)
    time.sleep(LAST_REQUEST_SECONDS + 1)
    expect_serving(others(webs, *zone))
    last = max(servers[agent].times[-1] for agent in zone) - died
    expect(last <= known + LAST_REQUEST_SECONDS, f"the zone was known to be dead after {known:.1f} s, and got a request after {last:.1f} s")
    for agent in zone:
        agent.kill()
        agent.start(join=[beside], wait=False)
    expect_serving(webs)
    load.end()
    everything.expect_failed_only(names_of(zone))
    expect_equal([why for at, why in load.failures if at > died], [], "requests that failed")
    return f"known everywhere after {known:.1f} s, its last request after {last:.1f} s"


@check(150, {"same-address": (True,), "other-address": (False,)})
def together_gateway_replaced(stage, same_address):
    """A gateway falls silent: its devices fail with it, for serf and in DNS. Another one starts with its file, and they are back.

    At another address that takes a minute: as in memberlist, the failed keep their address for 30 s.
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

    def expect_in_dns(wanted):
        def answered():
            done = stage.run([dig.path, f"@{office.address}", "-p", "8600", "+short", "_meter._tcp.service.starling", "SRV",
                              "meter-00.node.starling", "A"], env=dig.environment)
            seen = sorted(words[2 if len(words) == 4 else 0] for words in map(str.split, done.stdout.splitlines()) if words)
            return done.returncode == 0 and seen == sorted(wanted), seen
        stage.wait(f"DNS has {len(wanted)} records", answered, 5)

    def expect_behind(gateway):
        for viewer in viewers:
            def there():
                seen = viewer.members("-status=alive")
                missing = [name for name in ports if seen.get(name, {}).get("addr") != f"{gateway.address}:7946"]
                return not missing, f"not {missing}"
            stage.wait(f"{viewer.name} sees the devices behind {gateway.name}", there, 120)
        expect_in_dns([gateway.address, *ports.values()])
        expect_equal(hosted_names(gateway), sorted(ports), f"what {gateway.name} hosts")
    expect_behind(first)
    get_acquainted(stage, viewers)
    logs = Logs(viewers)
    first.pause()
    with stage.about_time():
        failed = logs.wait("EventMemberFailed", [first.name, *ports], 2 * WITHIN + SLOW_SECONDS)
    expect_in_dns([])
    first.kill()
    start = time.monotonic()
    second = stage.started("starling", "gateway-2", join=[viewers[1]], address=first.address if same_address else None, **options)
    expect_behind(second)
    back = time.monotonic() - start
    stage.expect_status(viewers, first.name, "failed", 5)
    with stage.about_time():
        logs.expect_failed_only([first.name, *ports])
    return f"failed everywhere after {failed:.1f} s, back after {back:.1f} s"


@check(3 * CROWD_SECONDS)
def together_in_a_crowd(stage):
    """Three agents join a swarm. With the page of one of them open, events and ordered events go round, and one agent crashes."""
    space = Space(stage, "crowd")  # every swarm has the same addresses
    page = browser_for(stage, space.prefix).page()
    swarm = stage.spawn([*space.prefix, BINARIES["starling"], "swarm", f"-members={CROWD}", "-engines=4", "-threads=1", "-port=sockets",
                         f"-period={max(5, CROWD // 20_000)}s", "-acts=wait 1h", "-no-view"], "swarm.log")
    said = stage.directory / "swarm.log"
    stage.wait("the swarm is built up", lambda: ("wait 1h" in said.read_text(), said.read_text()[-300:]), CROWD_SECONDS)
    members = Members(stage)
    options = {"prefix": space.prefix, "args": [f"-members-max={CROWD + 64}", "-retry-join=127.77.0.1", "-retry-interval=1s", "-log-level=warn"]}
    viewer = members.agent("viewer", config={"http_addr": "127.0.0.1:7380"}, **options)
    sequencer = members.sequencer("sequencer", **options)
    speaker = members.agent("speaker", tags={"detect": "10s"}, **options)
    agents = [viewer, sequencer, speaker]
    times, last = [], time.monotonic()

    def note(what):
        nonlocal last
        times.append(f"{what} {time.monotonic() - last:.1f} s")
        last = time.monotonic()

    def expect_members(agent, least):
        def knows():
            with contextlib.suppress(OSError, EOFError):
                seen = int(ask(agent, "stats")[1]["serf"]["members"])
                return seen >= least, seen
            return False, agent.log_tail()
        stage.wait(f"{agent.name} knows {least} members", knows, CROWD_SECONDS)
    for agent in agents:
        agent.start(wait=False)
        expect_members(agent, CROWD)
    note("joined in")
    # Gossip goes to members drawn by chance, nearly all of whom are the swarm's: the three would wait for a comparison of tables.
    members.working([sequencer])
    for agent, peer in (speaker, sequencer), (viewer, speaker), (viewer, sequencer):
        stage.wait(f"{agent.name} joins {peer.name}",
                   lambda: ((done := agent.cli("join", peer.address, seconds=CROWD_SECONDS)).returncode == 0, done.stdout), CROWD_SECONDS)
    for agent in agents:
        expect_members(agent, CROWD + len(agents))
    note("acquainted in")
    address = "http://127.0.0.1:7380/"
    page.open(address)
    page.wait("typeof ready !== 'undefined' && ready", CROWD_SECONDS)
    says(stage, page, f"All {page.run(f'count({CROWD + len(agents)})')} members are alive.", 10)
    note("painted in")

    speaker.do("event", "-coalesce=false", "deploy", "v42")
    stage.wait("the page tells of the event", lambda: ("v42" in (seen := page.run("document.getElementById('feed').textContent")), seen), 10)
    note("an event shown in")
    record = Record(stage)
    record.follow(agents)
    with record.publishing([viewer, speaker]):
        stage.wait("a hundred events are ordered", lambda: (len(record.acknowledged()) >= 100, record.published[-1:]), 30)
    record.judge()
    note(f"{len(record.acknowledged())} ordered events everywhere in")

    speaker.kill()
    says(stage, page, "speaker has failed.", 10)
    note("a crash shown in")
    page.picture(stage.directory / "crowd.png")
    expect_clean(page, address)
    expect(swarm.poll() is None, f"the swarm has ended: {said.read_text()[-300:]}")
    return f"{CROWD} members: " + ", ".join(times)

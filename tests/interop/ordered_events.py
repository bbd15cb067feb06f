"""Ordered events among starlings, with real serf members in between."""
import json
import shutil
import time

from basics import user_events
from harness import check, expect, expect_equal, needs

EVENTS = 20


def told(agent):
    """(sender, payload) of each event of the topic that the agent remembers, in its order."""
    lines = agent.do("follow", "-after=1", f"-count={EVENTS}", "-format=json", "web").splitlines()
    return [(event["sender"], event["payload"]) for event in map(json.loads, lines) if event["event"] == "ordered"]


@check(90)
def events_in_order(stage):
    """Two of each kind. Starlings deliver each sender's events in order and nothing before what its sender had seen; serf members see all, once."""
    serfs = [stage.started("serf", "serf-1")]
    starlings = [stage.started("starling", "starling-1", join=[serfs[0]])]
    serfs.append(stage.started("serf", "serf-2", join=[starlings[0]]))
    starlings.append(stage.started("starling", "starling-2", join=[serfs[1]]))
    stage.expect_all_alive([*serfs, *starlings])
    time.sleep(1)

    wanted = []
    for number in range(EVENTS):
        sender = starlings[number % 2]
        sender.do("event", "-order=causal", "-topic=web", f"step-{number:02}", str(number))
        wanted.append((f"step-{number:02}", f"{number};"))
    for agent in (*serfs, *starlings):
        def probe(agent=agent):
            seen = user_events(agent)
            return sorted(seen) == wanted, f"{len(seen)} events"
        stage.wait(f"{agent.name} gets each event once", probe, 35)
    for agent in starlings:
        events = told(agent)
        for sender in ("starling-1", "starling-2"):
            numbers = [int(text) for name, text in events if name == sender]
            expect(numbers == sorted(numbers), f"{agent.name} tells the events of {sender} in order, not {numbers}")


def ids(agent, count):
    """Ids and payloads of a topic in total order, as the agent tells them."""
    lines = agent.do("follow", "-after=1", f"-count={count}", "-format=json", "bill", seconds=40).splitlines()
    return [(event["id"], event["payload"]) for event in map(json.loads, lines)]


@check(90)
def a_newcomer_finds_a_quiet_topic(stage):
    """Members compare the heads of topics. A newcomer learns of one that has no more events, and is told nothing of its past."""
    first = stage.started("starling", "starling-1", config={"sequencer": "all", "journal": str(stage.directory / "journal")})
    first.do("event", "-order=total", "-topic=bill", "-timeout=20s", "charge", "past")
    time.sleep(3)  # what was sent just before a member joined may be told
    newcomer = stage.started("starling", "starling-2", join=[first])

    def topics():
        return json.loads(newcomer.do("topics", "-format=json"))
    stage.wait("the newcomer knows the topic", lambda: (bool(topics()), topics()), 45)
    first.do("event", "-order=total", "-topic=bill", "-timeout=20s", "charge", "present")
    stage.wait("it is told the next event", lambda: (("charge", "present;") in user_events(newcomer), user_events(newcomer)), 10)
    expect_equal(user_events(newcomer), [("charge", "present;")], "what the newcomer was told")


@check(120)
def one_order_for_all(stage):
    """A sequencer is killed and started again while three starlings publish: one order everywhere, and nothing that was acknowledged is missing."""
    serf = stage.started("serf", "serf-1")
    directory = stage.directory / "journal"
    first = stage.started("starling", "starling-1", join=[serf], config={"sequencer": "all", "journal": str(directory)})
    others = [stage.started("starling", f"starling-{number}", join=[first], args=[f"-snapshot={stage.directory}/snapshot-{number}"])
              for number in (2, 3)]
    stage.expect_all_alive([serf, first, *others])

    def publish(agent, payload, timeout="40s"):
        done = agent.cli("event", "-order=total", "-topic=bill", f"-timeout={timeout}", "charge", payload)
        return done.returncode == 0

    def serves():
        state = json.loads(first.do("info", "-format=json"))["starling"].get("sequencer")
        return state == "serving", state
    stage.wait("the sequencer works", serves, 20)
    acknowledged = [f"a{number}" for number in range(10) if publish(others[number % 2], f"a{number}")]
    expect_equal(len(acknowledged), 10, "events that the sequencer has taken")
    first.kill()
    expect(not publish(others[0], "lost", "2s"), "nobody orders events without a sequencer")
    fallen = others[0].do("event", "-order=total", "-topic=bill", "-timeout=1s", "-fallback", "charge", "late")
    expect("Order: fifo" in fallen, f"the fallback says what it did: {fallen!r}")
    stage.wait("it is with another before its sender dies", lambda: (("charge", "late;") in user_events(others[1]), user_events(others[1])), 35)
    others[0].kill()
    first.start(join=[serf])
    stage.wait("the sequencer is back", serves, 20)
    expect(publish(others[1], "again"), "it goes on")
    others[0].start(join=[first])
    expect(publish(others[1], "last"), "it goes on")

    payloads = [payload for _, payload in ids(others[1], 13)]
    expect_equal([payload for payload in payloads if payload != "late"], [*acknowledged, "again", "last"], "one order")

    def told_since():
        topics = json.loads(others[0].do("topics", "-format=json"))
        count = sum(topic["events"] + topic["gaps"] for topic in topics if topic["topic"] == "bill")
        seen = [payload for _, payload in ids(others[0], count)] if count else []
        return [payload for payload in seen if payload != "late"] == ["again", "last"], seen
    stage.wait("the one that was away is told what it has missed", told_since, 40)

    wanted = sorted(f"{payload};" for payload in (*acknowledged, "late", "again", "last"))

    def serf_was_told():
        seen = sorted(payload for _, payload in user_events(serf))
        return seen == wanted, seen
    stage.wait("the serf member gets each event", serf_was_told, 35)
    stage.hold("it gets none twice", serf_was_told, 3)


@check(90)
def sequencers_take_over(stage):
    """Two sequencers keep their journal in etcd. When the one that works is killed the other goes on, and nothing is lost or swapped."""
    needs(shutil.which("etcd"), "etcd is not installed")
    place = stage.addresses.take()
    store, peers = f"http://{place}:2379", f"http://{place}:2380"
    stage.spawn(["etcd", "--name=one", f"--data-dir={stage.directory}/etcd", f"--listen-client-urls={store}", f"--advertise-client-urls={store}",
                 f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}", f"--initial-cluster=one={peers}"], "etcd.log")
    reader = stage.started("starling", "reader")
    able = [stage.started("starling", f"sequencer-{number}", join=[reader], config={"sequencer": "all", "journal": f"etcd:{store}"})
            for number in (1, 2)]
    stage.expect_all_alive([reader, *able])

    found = []

    def works():
        states = {agent: json.loads(agent.do("info", "-format=json"))["starling"].get("sequencer") for agent in able}
        found[:] = [agent for agent, state in states.items() if state == "serving"]
        return len(found) == 1, list(states.values())

    def publish(numbers):
        for number in numbers:
            reader.do("event", "-order=total", "-topic=bill", "-timeout=40s", "charge", f"a{number}")
    stage.wait("one of them works", works, 20)
    publish(range(5))
    stage.wait("one of them works", works, 20)
    found[0].kill()
    able.remove(found[0])
    stage.wait("the other one works", works, 30)
    publish(range(5, 10))
    expect_equal([payload for _, payload in ids(reader, 10)], [f"a{number}" for number in range(10)], "one order")

"""Ordered events in a mixed cluster of starling and Serf agents."""
import json
import shutil
import time

from basics import user_events
from harness import check, expect, expect_equal, needs

EVENTS = 20


def delivered(agent):
    """Returns (sender, payload) of each retained event of the topic "web", in delivery order."""
    lines = agent.do("follow", "-after=1", f"-count={EVENTS}", "-format=json", "web").splitlines()
    return [(event["sender"], event["payload"]) for event in map(json.loads, lines) if event["event"] == "ordered"]


@check(90)
def causal_events_keep_sender_order(stage):
    """Two agents of each kind. Starling agents deliver causal events in each sender's order; all agents get each event once."""
    serfs = [stage.started("serf", "serf-1")]
    starlings = [stage.started("starling", "starling-1", join=[serfs[0]])]
    serfs.append(stage.started("serf", "serf-2", join=[starlings[0]]))
    starlings.append(stage.started("starling", "starling-2", join=[serfs[1]]))
    stage.expect_all_alive([*serfs, *starlings])
    time.sleep(1)

    expected = []
    for number in range(EVENTS):
        sender = starlings[number % 2]
        sender.do("event", "-order=causal", "-topic=web", f"step-{number:02}", str(number))
        expected.append((f"step-{number:02}", f"{number};"))
    for agent in (*serfs, *starlings):
        def probe(agent=agent):
            seen = user_events(agent)
            return sorted(seen) == expected, f"{len(seen)} events"
        stage.wait(f"{agent.name} gets each event once", probe, 35)
    for agent in starlings:
        events = delivered(agent)
        for sender in ("starling-1", "starling-2"):
            numbers = [int(text) for name, text in events if name == sender]
            expect(numbers == sorted(numbers), f"{agent.name} delivered the events of {sender} out of order: {numbers}")


def ids(agent, count):
    """Returns (id, payload) of the first `count` events of the total order topic "bill", in delivery order."""
    lines = agent.do("follow", "-after=1", f"-count={count}", "-format=json", "bill", seconds=40).splitlines()
    return [(event["id"], event["payload"]) for event in map(json.loads, lines)]


@check(90)
def new_member_discovers_idle_topic(stage):
    """A new member discovers an idle topic by comparing topic heads, and does not deliver the topic's past events."""
    first = stage.started("starling", "starling-1", config={"sequencer": "all", "journal": str(stage.directory / "journal")})
    first.do("event", "-order=total", "-topic=bill", "-timeout=20s", "charge", "past")
    time.sleep(3)  # an event sent just before a member joins may be delivered to it
    newcomer = stage.started("starling", "starling-2", join=[first])

    def topics():
        return json.loads(newcomer.do("topics", "-format=json"))
    stage.wait("the newcomer knows the topic", lambda: (bool(topics()), topics()), 45)
    first.do("event", "-order=total", "-topic=bill", "-timeout=20s", "charge", "present")
    stage.wait("the newcomer delivers the next event", lambda: (("charge", "present;") in user_events(newcomer), user_events(newcomer)), 10)
    expect_equal(user_events(newcomer), [("charge", "present;")], "events delivered by the newcomer")


@check(120)
def order_survives_sequencer_restart(stage):
    """The sequencer is killed and restarted while members publish. The order holds and no acknowledged event is lost."""
    serf = stage.started("serf", "serf-1")
    directory = stage.directory / "journal"
    first = stage.started("starling", "starling-1", join=[serf], config={"sequencer": "all", "journal": str(directory)})
    others = [stage.started("starling", f"starling-{number}", join=[first], args=[f"-snapshot={stage.directory}/snapshot-{number}"])
              for number in (2, 3)]
    stage.expect_all_alive([serf, first, *others])

    def publish(agent, payload, timeout="40s"):
        done = agent.cli("event", "-order=total", "-topic=bill", f"-timeout={timeout}", "charge", payload)
        return done.returncode == 0

    def is_serving():
        state = json.loads(first.do("info", "-format=json"))["starling"].get("sequencer")
        return state == "serving", state
    stage.wait("the sequencer is serving", is_serving, 20)
    acknowledged = [f"a{number}" for number in range(10) if publish(others[number % 2], f"a{number}")]
    expect_equal(len(acknowledged), 10, "events acknowledged by the sequencer")
    first.kill()
    expect(not publish(others[0], "lost", "2s"), "an event was ordered without a sequencer")
    output = others[0].do("event", "-order=total", "-topic=bill", "-timeout=1s", "-fallback", "charge", "late")
    expect("Order: fifo" in output, f"the output does not report the fallback: {output!r}")
    stage.wait("the fallback event reaches a peer before its sender is killed", lambda: (("charge", "late;") in user_events(others[1]), user_events(others[1])), 35)
    others[0].kill()
    first.start(join=[serf])
    stage.wait("the restarted sequencer is serving", is_serving, 20)
    expect(publish(others[1], "again"), "publishing failed after the sequencer restarted")
    others[0].start(join=[first])
    expect(publish(others[1], "last"), "publishing failed after a member restarted")

    payloads = [payload for _, payload in ids(others[1], 13)]
    expect_equal([payload for payload in payloads if payload != "late"], [*acknowledged, "again", "last"], "the delivery order")

    def caught_up():
        topics = json.loads(others[0].do("topics", "-format=json"))
        count = sum(topic["events"] + topic["gaps"] for topic in topics if topic["topic"] == "bill")
        seen = [payload for _, payload in ids(others[0], count)] if count else []
        return [payload for payload in seen if payload != "late"] == ["again", "last"], seen
    stage.wait("the restarted member delivers the events that it missed", caught_up, 40)

    expected = sorted(f"{payload};" for payload in (*acknowledged, "late", "again", "last"))

    def serf_has_all():
        seen = sorted(payload for _, payload in user_events(serf))
        return seen == expected, seen
    stage.wait("the Serf member receives each event", serf_has_all, 35)
    stage.hold("the Serf member receives no duplicate", serf_has_all, 3)


@check(90)
def standby_sequencer_takes_over(stage):
    """Two sequencers share an etcd journal. When the serving one is killed, the other takes over without loss or reordering."""
    needs(shutil.which("etcd"), "etcd is not installed")
    address = stage.addresses.take()
    store, peers = f"http://{address}:2379", f"http://{address}:2380"
    stage.spawn(["etcd", "--name=one", f"--data-dir={stage.directory}/etcd", f"--listen-client-urls={store}", f"--advertise-client-urls={store}",
                 f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}", f"--initial-cluster=one={peers}"], "etcd.log")
    reader = stage.started("starling", "reader")
    candidates = [stage.started("starling", f"sequencer-{number}", join=[reader], config={"sequencer": "all", "journal": f"etcd:{store}"})
                  for number in (1, 2)]
    stage.expect_all_alive([reader, *candidates])

    found = []

    def one_is_serving():
        states = {agent: json.loads(agent.do("info", "-format=json"))["starling"].get("sequencer") for agent in candidates}
        found[:] = [agent for agent, state in states.items() if state == "serving"]
        return len(found) == 1, list(states.values())

    def publish(numbers):
        for number in numbers:
            reader.do("event", "-order=total", "-topic=bill", "-timeout=40s", "charge", f"a{number}")
    stage.wait("exactly one sequencer is serving", one_is_serving, 20)
    publish(range(5))
    stage.wait("exactly one sequencer is serving", one_is_serving, 20)
    found[0].kill()
    candidates.remove(found[0])
    stage.wait("the other sequencer takes over", one_is_serving, 30)
    publish(range(5, 10))
    expect_equal([payload for _, payload in ids(reader, 10)], [f"a{number}" for number in range(10)], "the delivery order")

"""Ordered events in a mixed cluster of starling and Serf agents."""
import json
import time

from basics import user_events
from harness import check, expect, expect_equal

EVENTS = 20


def delivered(agent):
    """Returns (sender, payload) of each retained event of the topic "web", in delivery order."""
    lines = agent.do("follow", "-after=oldest", f"-count={EVENTS}", "-format=json", "web").splitlines()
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


def total_order(agent, count):
    """Returns the payloads of the first `count` total order events of the topic "bill"."""
    lines = agent.do(
        "follow", "-after=oldest", "-total-only", f"-count={count}", "-format=json", "bill", seconds=40
    ).splitlines()
    return [event.get("payload") for event in map(json.loads, lines)]


@check(90)
def new_member_discovers_idle_sequencer(stage):
    """A new member discovers an idle sequencer from the leader's heartbeats, and does not deliver past events."""
    first = stage.started(
        "starling", "starling-1", config={"sequencer": "all", "journal": str(stage.directory / "journal")}
    )
    first.do("event", "-order=total", "-topic=bill", "-timeout=20s", "charge", "past")
    time.sleep(3)  # an event sent just before a member joins may be delivered to it
    newcomer = stage.started("starling", "starling-2", join=[first])

    def knows_leader():
        groups = json.loads(newcomer.do("topics", "-format=json"))["groups"]
        return [group["leader"] for group in groups] == [first.name], groups

    stage.wait("the newcomer knows the leader", knows_leader, 10)
    first.do("event", "-order=total", "-topic=bill", "-timeout=20s", "charge", "present")
    stage.wait(
        "the newcomer delivers the next event",
        lambda: (("charge", "present;") in user_events(newcomer), user_events(newcomer)),
        10,
    )
    expect_equal(user_events(newcomer), [("charge", "present;")], "events delivered by the newcomer")


@check(120)
def order_survives_sequencer_restart(stage):
    """The sequencer is killed and restarted while members publish. The order holds and no acknowledged event is lost."""
    serf = stage.started("serf", "serf-1")
    directory = stage.directory / "journal"
    first = stage.started("starling", "starling-1", join=[serf], config={"sequencer": "all", "journal": str(directory)})
    others = [stage.started("starling", f"starling-{number}", join=[first]) for number in (2, 3)]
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
    stage.wait(
        "the fallback event reaches a peer before its sender is killed",
        lambda: (("charge", "late;") in user_events(others[1]), user_events(others[1])),
        35,
    )
    others[0].kill()
    first.start(join=[serf])
    stage.wait("the restarted sequencer is serving", is_serving, 20)
    expect(publish(others[1], "again"), "publishing failed after the sequencer restarted")
    others[0].start(join=[first])
    expect(publish(others[1], "last"), "publishing failed after a member restarted")

    for agent in others:  # the restarted member reads them from the journal
        expect_equal(total_order(agent, 12), [*acknowledged, "again", "last"], f"the delivery order at {agent.name}")

    expected = sorted(f"{payload};" for payload in (*acknowledged, "late", "again", "last"))

    def serf_has_all():
        seen = sorted(payload for _, payload in user_events(serf))
        return seen == expected, seen

    stage.wait("the Serf member receives each event", serf_has_all, 35)
    stage.hold("the Serf member receives no duplicate", serf_has_all, 3)

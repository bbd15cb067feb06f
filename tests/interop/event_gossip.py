"""User events by stop rules: among starlings by their ids, towards serf members as memberlist gossips them."""
import json
import signal
import socket
import time

import rpc
from basics import expect_events_once, user_events
from harness import TRIES_MAX, Failure, check, expect, expect_equal
from telemetry import Collector

RULES = ["auto", "count", "saturate", "hops", "decay:0.8", "compare", "digest"]
# What memberlist says to a message of a type that it does not know.
UNKNOWN_TYPE = "msg type (84) not supported"
# memberlist's count for up to nine members: each sends an event four times, to any of the others.
COPIES = 4
COUNTED_EVENTS = 40


def event_ids_told(agent):
    return int(json.loads(agent.do("info", "-format=json"))["starling"]["event_ids_out"])


def copies_received(stage, sender, member, collector, rule, payload_bytes):
    """How often each event came to a serf member, on average: it tells its collector the length of every message."""
    def count():
        return sum(payload_bytes < size < payload_bytes + 100 for size in collector.of("serf.msgs.received"))
    earlier = count()
    client = rpc.Rpc(sender.rpc)
    for number in range(COUNTED_EVENTS):
        client.ask("event", {"Name": f"copy-{number:02}", "Payload": b"x" * payload_bytes, "Coalesce": False, "Gossip": rule})
    client.close()
    expect_equal(client.errors, [], f"refused events by {rule}")

    def comes_to_rest():
        before = count()
        time.sleep(1.2)  # six rounds of gossip
        return before >= earlier + COUNTED_EVENTS and count() == before, before
    stage.wait(f"{member.name} has every copy by {rule}", comes_to_rest, 30)
    return (count() - earlier) / COUNTED_EVENTS


@check(120)
def events_by_every_rule(stage):
    """Three agents of each kind: every event arrives everywhere once, and serf members see nothing but what they know."""
    collector = Collector(stage, "statsd")
    serfs = [stage.started("serf", "serf-1", config=collector.setting())]
    starlings = []
    for number in (1, 2, 3):
        starlings.append(stage.started("starling", f"starling-{number}", join=[serfs[-1]]))
        if number < 3:
            serfs.append(stage.started("serf", f"serf-{number + 1}", join=[starlings[-1]]))
    everybody = [*serfs, *starlings]
    stage.expect_all_alive(everybody)

    wanted = []
    for agent, by, flags in (*((starlings[0], "starling", [f"-gossip={rule}"]) for rule in RULES),
                             (starlings[1], "serf", []), (serfs[1], "serf", []),
                             (serfs[2], "starling", ["-gossip=hops"])):  # its agent passes over the rule
        name = f"event-{len(wanted)}"
        agent.do("event", "-coalesce=false", *flags, name, "v1", by=by)
        wanted.append((name, "v1;"))
    expect_events_once(stage, everybody, wanted)

    for rule, payload_bytes in (("auto", 200), ("count", 300)):
        for _ in range(TRIES_MAX):  # the sender may have stood still in the middle of its gossip
            copies = copies_received(stage, starlings[0], serfs[0], collector, rule, payload_bytes)
            if COPIES * 0.7 < copies < COPIES * 1.3:
                break
        else:
            raise Failure(f"{copies} copies of an event by {rule}, not {COPIES}")

    for serf in serfs:
        expect(UNKNOWN_TYPE not in serf.log(), f"{serf.name} was told what it does not understand")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as stranger:  # it would have said so
        stranger.sendto(b"\x54\x00\x00\x00\x00\x01", (serfs[0].address, 7946))
    stage.wait("serf complains about type 84", lambda: (UNKNOWN_TYPE in serfs[0].log(), serfs[0].log_tail()), 10)


@check(60)
def members_of_one_kind_find_each_other_past_serf(stage):
    """Serf's state does not say who understands ids. A member that joined through it learns that within some rounds of probes."""
    one = stage.started("starling", "one")
    between = stage.started("serf", "between", join=[one])
    two = stage.started("starling", "two", join=[between])
    stage.expect_all_alive([one, between, two])
    for sender, receiver in ((one, two), (two, one)):
        pause = 0.2

        def probe():
            nonlocal pause
            pause *= 1.5  # on a busy machine gossip takes longer
            before = event_ids_told(receiver)
            sender.do("event", "-coalesce=false", "deploy")
            time.sleep(pause)
            return event_ids_told(receiver) > before, before
        stage.wait(f"{receiver.name} tells ids to {sender.name}", probe, 15)


@check(60)
def event_gossip_from_a_file(stage):
    """The rule for an event's name; another one after SIGHUP; a wrong one is refused, and the last one stays."""
    one = stage.started("starling", "one", config={"event_gossip": ["alarm-*=hops"]})
    two = stage.started("starling", "two", join=[one])
    stage.expect_all_alive([one, two])

    def sent(name):
        """The ids that the receiver had told when an event was sent that has come."""
        before, events = event_ids_told(two), len(user_events(two))
        one.do("event", "-coalesce=false", name.replace("_", "-"))
        stage.wait(f"{name} arrives", lambda: (len(user_events(two)) > events, user_events(two)), 10)
        return before

    def expect_ways(**by_id):
        """Whether the receiver passes the id on or, by `hops`, the event."""
        for name, wanted in by_id.items():
            if wanted:
                before = sent(name)
                stage.wait(f"the id of {name} is told", lambda: (event_ids_told(two) > before, before), 10)
                continue

            def by_hops():  # the ids of the events before may still be told when the first one comes
                before = sent(name)
                time.sleep(0.5)
                return (after := event_ids_told(two)) == before, (before, after)
            stage.wait(f"{name} travels by hops", by_hops, 5)

    def reload(rules, line):
        path = one.directory / "config.json"
        path.write_text(json.dumps(json.loads(path.read_text()) | {"event_gossip": rules}))
        one.signal(signal.SIGHUP)
        stage.wait(f"the agent says {line}", lambda: (line in one.log(), one.log_tail()), 10)

    expect_ways(alarm_fire=False, deploy=True)
    reload(["deploy=hops"], "agent: Configuration changed: ")
    expect_ways(alarm_fire=True, deploy=False)
    reload(["alarm-*=nonsense"], "Failed to reload configs: event_gossip of alarm-*: Unknown gossip rule: nonsense. It must be auto,")
    expect_ways(deploy=False)

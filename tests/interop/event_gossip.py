"""User event gossip under each stop rule. starling peers exchange ids (IHAVE); Serf peers get memberlist's usual gossip."""
import json
import signal
import socket
import time

import rpc
from basics import expect_events_once, user_events
from harness import check, expect, expect_equal
from telemetry import Collector

RULES = ["auto", "count", "saturate", "hops", "decay:0.8", "compare", "digest"]
# memberlist's log message for an unknown message type. Type 84 is starling's extension message.
UNKNOWN_TYPE = "msg type (84) not supported"
# memberlist's retransmit limit for up to nine members: each member sends an event four times, to random peers.
COPIES = 4
COUNTED_EVENTS = 40


def event_ids_sent(agent):
    return int(json.loads(agent.do("info", "-format=json"))["starling"]["event_ids_out"])


def copies_received(stage, sender, member, collector, rule, payload_bytes):
    """Returns the mean number of copies of an event that a Serf member receives. Serf reports each message's size to statsd."""

    def count():
        return sum(payload_bytes < size < payload_bytes + 100 for size in collector.of("serf.msgs.received"))

    earlier = count()
    client = rpc.Rpc(sender.rpc)
    for number in range(COUNTED_EVENTS):
        client.ask(
            "event", {"Name": f"copy-{number:02}", "Payload": b"x" * payload_bytes, "Coalesce": False, "Gossip": rule}
        )
    client.close()
    expect_equal(client.errors, [], f"RPC errors from sending events with rule {rule}")

    def settled():
        before = count()
        time.sleep(1.2)  # six rounds of gossip
        return before >= earlier + COUNTED_EVENTS and count() == before, before

    stage.wait(f"{member.name} has received all copies with rule {rule}", settled, 30)
    return (count() - earlier) / COUNTED_EVENTS


@check(120)
def events_are_delivered_once_with_every_rule(stage):
    """With three agents of each kind, every event is delivered once to every member, and Serf receives no extension messages."""
    collector = Collector(stage, "statsd")
    serfs = [stage.started("serf", "serf-1", config=collector.setting())]
    starlings = []
    for number in (1, 2, 3):
        starlings.append(stage.started("starling", f"starling-{number}", join=[serfs[-1]]))
        if number < 3:
            serfs.append(stage.started("serf", f"serf-{number + 1}", join=[starlings[-1]]))
    agents = [*serfs, *starlings]
    stage.expect_all_alive(agents)

    expected = []
    for agent, by, flags in (
        *((starlings[0], "starling", [f"-gossip={rule}"]) for rule in RULES),
        (starlings[1], "serf", []),
        (serfs[1], "serf", []),
        (serfs[2], "starling", ["-gossip=hops"]),
    ):  # a Serf agent ignores the rule
        name = f"event-{len(expected)}"
        agent.do("event", "-coalesce=false", *flags, name, "v1", by=by)
        expected.append((name, "v1;"))
    expect_events_once(stage, agents, expected)

    for rule, payload_bytes in (("auto", 200), ("count", 300)):
        copies = copies_received(stage, starlings[0], serfs[0], collector, rule, payload_bytes)
        expect(COPIES * 0.7 < copies < COPIES * 1.3, f"{copies} copies per event with rule {rule}, expected {COPIES}")

    for serf in serfs:
        expect(UNKNOWN_TYPE not in serf.log(), f"{serf.name} received an extension message")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:  # prove that Serf would have logged one
        sock.sendto(b"\x54\x00\x00\x00\x00\x01", (serfs[0].address, 7946))
    stage.wait("Serf logs the unsupported type 84", lambda: (UNKNOWN_TYPE in serfs[0].log(), serfs[0].log_tail()), 10)


@check(60)
def starling_peers_discover_extensions_through_serf(stage):
    """Two starling peers that joined through Serf discover each other's extension support within a few probe rounds.

    Serf's push/pull state does not carry that information.
    """
    one = stage.started("starling", "one")
    between = stage.started("serf", "between", join=[one])
    two = stage.started("starling", "two", join=[between])
    stage.expect_all_alive([one, between, two])
    for sender, receiver in ((one, two), (two, one)):
        pause = 0.2

        def probe():
            nonlocal pause
            pause *= 1.5  # gossip takes longer on a busy machine
            before = event_ids_sent(receiver)
            sender.do("event", "-coalesce=false", "-gossip=compare", "deploy")
            time.sleep(pause)
            return event_ids_sent(receiver) > before, before

        stage.wait(f"{receiver.name} announces event ids to {sender.name}", probe, 15)


@check(60)
def event_gossip_rules_reload_on_sighup(stage):
    """event_gossip selects a rule by event name and is reloaded on SIGHUP. An invalid rule is rejected and the old one stays."""
    one = stage.started("starling", "one", config={"event_gossip": ["alarm-*=hops"]})
    two = stage.started("starling", "two", join=[one])
    stage.expect_all_alive([one, two])

    def log_events_sent():
        return int(json.loads(one.do("info", "-format=json"))["starling"]["log_events_sent"])

    def expect_in_log(**in_log):
        """For each event name, expects the event to arrive by the sender log (True) or by the rule `hops` (False)."""
        for name, expected in in_log.items():
            before, events = log_events_sent(), len(user_events(two))
            one.do("event", "-coalesce=false", name.replace("_", "-"))
            stage.wait(f"{name} arrives", lambda: (len(user_events(two)) > events, user_events(two)), 10)
            expect_equal(log_events_sent() - before, int(expected), f"the events that {name} added to the sender log")

    def reload(rules, line):
        path = one.directory / "config.json"
        path.write_text(json.dumps(json.loads(path.read_text()) | {"event_gossip": rules}))
        one.signal(signal.SIGHUP)
        stage.wait(f"the agent logs {line}", lambda: (line in one.log(), one.log_tail()), 10)

    expect_in_log(alarm_fire=False, deploy=True)
    reload(["deploy=hops"], "agent: Configuration changed: ")
    expect_in_log(alarm_fire=True, deploy=False)
    reload(
        ["alarm-*=nonsense"],
        "Failed to reload configs: event_gossip for alarm-*: Unknown gossip rule: nonsense. It must be auto,",
    )
    expect_in_log(deploy=False)

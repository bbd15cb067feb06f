"""Sequencer election with directory journals, and authentication of sequenced events.

Sequencers with separate directories do not fail over: the first may only be partitioned, and a second would fork the order.
"""
import contextlib
import json

from basics import change_keys, user_events
from failures import PartitionedNetwork
from harness import BINARIES, check, expect, expect_equal, new_key
from order import Members, Record, call, publish

# Longer than a sequencer may be absent before another checks whether it has left (node/order/election.h).
RETURN_SECONDS = 13


def directory_of(stage, name):
    return stage.directory / f"journal-{name}"


def state(agent):
    """Returns the agent's sequencer state."""
    return call(agent, "stats")[1]["starling"].get("sequencer")


@check(90)
def directory_sequencer_hands_over_but_never_fails_over(stage):
    """Three pairs start together and each elects one sequencer. The standby takes over after a leave, but not after a crash."""
    members = Members(stage)
    reader = members.agent("reader")
    members.start([reader])
    records = {topic: Record(stage, topic) for topic in "abc"}
    pairs = {
        topic: [
            members.sequencer(f"{topic}-{number}", str(directory_of(stage, f"{topic}-{number}")), topics=topic)
            for number in (1, 2)
        ]
        for topic in records
    }
    with contextlib.ExitStack() as publishing:
        for record in records.values():
            record.follow([reader])
            publishing.enter_context(record.publishing([reader]))
        for agent in sum(pairs.values(), []):
            agent.start(join=[reader], wait=False)
        members.expect_alive([reader, *sum(pairs.values(), [])])
        for record in records.values():
            record.expect_progress(f"events of {record.topic} are ordered")
    serving, idle = {}, {}
    for topic, pair in pairs.items():
        serving[topic] = members.wait_serving(pair)
        idle[topic] = next(agent for agent in pair if agent is not serving[topic])
        expect(
            not list(directory_of(stage, idle[topic].name).glob("*.journal")),
            f"both agents have ordered events of {topic}",
        )

    records["a"].verify()
    serving["a"].do("leave")
    serving["b"].kill()
    stage.expect_status([idle["b"]], serving["b"].name, "failed", 40)
    stage.hold(
        "no standby replaces the failed sequencer",
        lambda: (state(idle["b"]) == "standby", state(idle["b"])),
        RETURN_SECONDS,
    )
    expect(
        records["b"].publish(reader, "unsequenced", seconds=1)["outcome"] != "acknowledged",
        "an event was ordered without a sequencer",
    )
    members.wait_serving([idle["a"]])
    serving["b"].start(join=[reader], wait=False)
    records.pop("a").expect_new_journal(reader)
    for record in records.values():
        record.must_publish(reader, "after")
        record.verify()


@check(90)
def isolated_directory_sequencer_is_not_replaced(stage):
    """A partitioned sequencer keeps serving its side. A standby with its own directory must not serve the other side."""
    partitions = PartitionedNetwork(stage)
    members = Members(stage)
    first, second = (
        members.in_partition(partitions, side, 1, members.sequencer, str(directory_of(stage, side))) for side in "ab"
    )
    near, far = (members.in_partition(partitions, side, 2, members.agent) for side in "ab")
    members.start([first, near, far])
    members.wait_serving([first])
    second.start(wait=False)
    members.expect_alive([second])
    members.wait_serving([second])  # while alone it serves, so it has opened its directory
    second.do("join", first.address)
    members.expect_alive([first, second, near, far])
    stage.wait("the newer sequencer steps down", lambda: (state(second) == "standby", state(second)), 20)
    record = Record(stage)
    record.follow([first, second, near, far])
    for publisher in (near, far):
        record.must_publish(publisher, f"{publisher.name} before")

    partitions.cut()
    stage.expect_status([second], first.name, "failed", 40)

    def orders_nothing():
        line = record.publish(far, f"cut off {len(record.published)}", seconds=1)
        return line["outcome"] != "acknowledged", line

    stage.hold("no event is ordered on the other side", orders_nothing, RETURN_SECONDS)
    for number in range(5):
        record.must_publish(near, f"{near.name} {number}")
    partitions.heal()
    for publisher in (near, far):
        record.must_publish(publisher, f"{publisher.name} after")
    record.verify()


@check(180)
def new_sequencer_waits_for_failed_predecessor(stage):
    """A new sequencer with its own directory learns of a failed sequencer that it never saw, and waits for force-leave."""
    members = Members(stage)
    first, late = (members.sequencer(name, str(directory_of(stage, name))) for name in ("first", "late"))
    reader = members.agent("reader")
    members.start([first, reader])
    members.wait_serving([first])
    record = Record(stage)
    record.follow([reader])
    record.must_publish(reader, "before")
    record.verify()
    first.kill()
    stage.expect_status([reader], first.name, "failed", 40)
    late.start(join=[reader], wait=False)
    late.expect_logged("first owns topics all and has failed", 40)
    stage.hold("the new sequencer does not start", lambda: (state(late) != "serving", state(late)), RETURN_SECONDS)
    reader.do("force-leave", first.name)
    members.wait_serving([late], 100)
    record.expect_new_journal(reader)


@check(60)
def order_requires_trusted_signature(stage):
    """A member with a sequencer's public key delivers only events signed by it, not events ordered with the gossip key alone."""
    pair, other = (
        json.loads(stage.run([BINARIES["starling"], "keygen", "-sign", "-format=json"]).stdout) for _ in range(2)
    )

    def trusting(name, keys):
        file = stage.directory / name
        file.write_text(
            f"key s {keys['public_key']}\nallow s sequencer *\nallow unsigned topic *\nallow unsigned event *\n"
        )
        return {"policy_file": str(file)}

    known = trusting("known.policy", pair)
    key = new_key()
    members = Members(stage)
    signer = members.sequencer("signer", config=known | {"sequencer_key": pair["private_key"]}, key=key)
    forger = members.sequencer("forger", str(directory_of(stage, "forger")), topics="web", key=key)
    reader = members.agent("reader", config=known | {"order_verified": ["bill"]}, key=key)
    outsider = members.agent("outsider", config=trusting("other.policy", other), key=key)
    members.start([signer, forger, reader, outsider])
    for agent in (signer, forger):
        members.wait_serving([agent])
    record, forged, unknown = Record(stage), Record(stage, "web"), Record(stage)
    record.follow([signer, reader])
    forged.follow([reader])
    unknown.follow([outsider])
    expect_equal(
        publish(forger, "web", "total", "forged")[0], "", "publishing through a sequencer that has only the gossip key"
    )
    for number in range(5):
        record.must_publish(reader, f"signed-{number}")
    record.verify()
    expect(
        all(event["verified"] for event in record.delivered(reader) if event["event"] == "ordered"),
        "a signed event is not marked verified",
    )
    for agent in (reader, outsider):
        agent.expect_logged("reason=invalid token", 20)
    expect_equal(
        (forged.payloads(reader), unknown.payloads(outsider)), ([], []), "events delivered without a trusted signature"
    )


@check(90)
def order_continues_while_keys_rotate(stage):
    """A verified topic continues without a gap while a cluster that includes a Serf member rotates its key."""
    old, new = new_key(), new_key()
    verified = {"order_verified": ["bill"]}
    members = Members(stage)
    sequencer = members.sequencer("sequencer", config=verified, key=old)
    publishers = [members.agent(f"publisher-{number}", config=verified, key=old) for number in (1, 2)]
    members.start([sequencer, *publishers])
    members.wait_serving([sequencer])
    serf = stage.started("serf", "serf", join=[sequencer], key=old, handle="user")
    stage.expect_all_alive([serf, sequencer, *publishers])
    record = Record(stage)
    record.follow([sequencer, *publishers])
    with record.publishing(publishers):
        record.expect_progress("events are ordered")
        for step in (f"-install={new}", f"-use={new}", f"-remove={old}"):
            change_keys(stage, publishers[0], step)
            record.expect_progress(f"events are ordered after keys {step}")
    expect_equal([line for line in record.published if line["outcome"] != "acknowledged"], [], "unacknowledged events")
    record.must_publish(publishers[0], "last")
    record.verify()
    stage.wait(
        "the Serf member receives events under the new key",
        lambda: (("charge", "last;") in user_events(serf), user_events(serf)[-3:]),
        35,
    )
    seen = user_events(serf)
    expect_equal(len(seen), len(set(seen)), "events at the Serf member, compared with the distinct ones")

"""Who may give total order, and how members know that it was given by one who may.

Sequencers with a directory each do not replace each other: a second order would begin where the first one may only be cut off.
"""
import contextlib
import json

from basics import change_keys, user_events
from failures import Islands
from harness import BINARIES, check, expect, expect_equal, new_key
from order import Members, Record, ask, publish

# Longer than a sequencer may be away before another looks whether it has left (Sequencers::tag_time).
RETURN_SECONDS = 13


def directory_of(stage, name):
    return stage.directory / f"journal-{name}"


def state(agent):
    """What the agent says of itself as a sequencer; None: it is an ordinary member."""
    return ask(agent, "stats")[1]["starling"].get("sequencer")


@check(90)
def sequencers_with_a_directory_each(stage):
    """Three pairs start together: one of each orders events. In one pair it leaves, and the other goes on; in one it is killed, and nobody does."""
    members = Members(stage)
    reader = members.agent("reader")
    members.start([reader])
    records = {topic: Record(stage, topic) for topic in "abc"}
    pairs = {topic: [members.sequencer(f"{topic}-{number}", str(directory_of(stage, f"{topic}-{number}")), topics=topic)
                     for number in (1, 2)] for topic in records}
    with contextlib.ExitStack() as publishing:
        for record in records.values():
            record.follow([reader])
            publishing.enter_context(record.publishing([reader]))
        for agent in sum(pairs.values(), []):
            agent.start(join=[reader], wait=False)
        members.expect_alive([reader, *sum(pairs.values(), [])])
        for record in records.values():
            record.goes_on(f"events of {record.topic} are ordered")
    working, idle = {}, {}
    for topic, pair in pairs.items():
        working[topic] = members.working(pair)
        idle[topic] = next(agent for agent in pair if agent is not working[topic])
        expect(not list(directory_of(stage, idle[topic].name).glob("*.journal")), f"both agents have ordered events of {topic}")

    working["a"].do("leave")
    working["b"].kill()
    stage.expect_status([idle["b"]], working["b"].name, "failed", 40)
    stage.hold("nobody takes the place of one that has failed", lambda: (state(idle["b"]) is None, state(idle["b"])), RETURN_SECONDS)
    expect(records["b"].publish(reader, "nobody's", seconds=1)["outcome"] != "acknowledged", "nobody orders events")
    members.working([idle["a"]])
    working["b"].start(join=[reader], wait=False)
    for record in records.values():
        record.must_publish(reader, "after")
        record.judge()


@check(90)
def a_sequencer_with_a_directory_is_cut_off(stage):
    """It orders events on its side. Another with a directory of its own must not do so on the other side: one order after healing."""
    islands = Islands(stage)
    members = Members(stage)
    first, second = (members.placed(islands, side, 1, members.sequencer, str(directory_of(stage, side))) for side in "ab")
    near, far = (members.placed(islands, side, 2, members.agent) for side in "ab")
    members.start([first, near, far])
    members.working([first])
    second.start(wait=False)
    members.expect_alive([second])
    members.working([second])  # alone it is one, and has opened its directory
    second.do("join", first.address)
    members.expect_alive([first, second, near, far])
    stage.wait("the younger one gives way", lambda: (state(second) is None, state(second)), 20)
    record = Record(stage)
    record.follow([first, second, near, far])
    for publisher in (near, far):
        record.must_publish(publisher, f"{publisher.name} before")

    islands.cut()
    stage.expect_status([second], first.name, "failed", 40)

    def orders_nothing():
        line = record.publish(far, f"cut off {len(record.published)}", seconds=1)
        return line["outcome"] != "acknowledged", line
    stage.hold("nobody orders events on the other side", orders_nothing, RETURN_SECONDS)
    for number in range(5):
        record.must_publish(near, f"{near.name} {number}")
    islands.heal()
    for publisher in (near, far):
        record.must_publish(publisher, f"{publisher.name} after")
    record.judge()


@check(180)
def a_new_sequencer_hears_who_has_failed(stage):
    """The sequencer is killed, and a machine that has never seen it starts with a directory of its own. It orders nothing until a person says that the first one is gone for good."""
    members = Members(stage)
    first, late = (members.sequencer(name, str(directory_of(stage, name))) for name in ("first", "late"))
    reader = members.agent("reader")
    members.start([first, reader])
    members.working([first])
    record = Record(stage)
    record.follow([reader])
    record.must_publish(reader, "before")
    first.kill()
    stage.expect_status([reader], first.name, "failed", 40)
    late.start(join=[reader], wait=False)
    late.expect_logged("first orders the topics of all and has failed", 40)
    stage.hold("the new one orders nothing", lambda: (state(late) is None, state(late)), RETURN_SECONDS)
    reader.do("force-leave", first.name)
    members.working([late], 100)
    record.must_publish(reader, "after")
    record.judge()


@check(60)
def sequencers_that_sign(stage):
    """Who has a sequencer's public key tells what that has signed, and nothing that others order with the cluster's key alone."""
    pair, other = (json.loads(stage.run([BINARIES["starling"], "keygen", "-sign", "-format=json"]).stdout) for _ in range(2))
    known = {"order_public_keys": [pair["order_public_key"]]}
    key = new_key()
    members = Members(stage)
    signer = members.sequencer("signer", config=known | {"sequencer_key": pair["sequencer_key"]}, key=key)
    forger = members.sequencer("forger", str(directory_of(stage, "forger")), topics="web", key=key)
    reader = members.agent("reader", config=known | {"order_verified": ["bill"]}, key=key)
    stranger = members.agent("stranger", config={"order_public_keys": [other["order_public_key"]]}, key=key)
    members.start([signer, forger, reader, stranger])
    for agent in (signer, forger):
        members.working([agent])
    record, forged, unknown = Record(stage), Record(stage, "web"), Record(stage)
    record.follow([signer, reader])
    forged.follow([reader])
    unknown.follow([stranger])
    expect_equal(publish(forger, "web", "total", "forged")[0], "", "publishing where only the cluster's key counts")
    for number in range(5):
        record.must_publish(reader, f"signed-{number}")
    record.judge()
    expect(all(event["verified"] for event in record.told(reader) if event["event"] == "ordered"), "signed events are verified")
    for agent in (reader, stranger):
        agent.expect_logged("its token is wrong", 20)
    expect_equal((forged.payloads(reader), unknown.payloads(stranger)), ([], []), "events without a signature that counts")


@check(90)
def order_while_keys_rotate(stage):
    """A verified topic goes on without a gap while the cluster, with a serf member, gets another key."""
    old, new = new_key(), new_key()
    verified = {"order_verified": ["bill"]}
    members = Members(stage)
    sequencer = members.sequencer("sequencer", config=verified, key=old)
    publishers = [members.agent(f"publisher-{number}", config=verified, key=old) for number in (1, 2)]
    members.start([sequencer, *publishers])
    members.working([sequencer])
    serf = stage.started("serf", "serf", join=[sequencer], key=old, handle="user")
    stage.expect_all_alive([serf, sequencer, *publishers])
    record = Record(stage)
    record.follow([sequencer, *publishers])
    with record.publishing(publishers):
        record.goes_on("events are ordered")
        for step in (f"-install={new}", f"-use={new}", f"-remove={old}"):
            change_keys(stage, publishers[0], step)
            record.goes_on(f"events are ordered after keys {step}")
    expect_equal([line for line in record.published if line["outcome"] != "acknowledged"], [], "events that were refused")
    record.must_publish(publishers[0], "last")
    record.judge()
    stage.wait("the serf member gets events under the new key", lambda: (("charge", "last;") in user_events(serf), user_events(serf)[-3:]), 35)
    seen = user_events(serf)
    expect_equal(len(seen), len(set(seen)), "different events at the serf member, of all that it got")

"""Authentication of sequenced events."""
import json

from basics import change_keys, user_events
from harness import BINARIES, check, expect, expect_equal, new_key
from order import Members, Record, publish


def directory_of(stage, name):
    return stage.directory / f"journal-{name}"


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

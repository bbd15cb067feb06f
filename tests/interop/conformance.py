"""The duties of a member. Each check runs for the agent, the managed C node, the polled C node and the Python package."""
import concurrent.futures
import contextlib

from harness import SLACK_SECONDS, Failure, check, expect, expect_equal, new_key
from member_kinds import start

KINDS = {kind: (kind,) for kind in ("agent", "managed", "polled", "python")}


def eventually(stage, what, action, expected=None, seconds=20):
    """Repeats `action` until it succeeds and returns `expected`."""

    def probe():
        try:
            return (seen := action()) == expected, seen
        except Failure as failure:
            return False, failure

    stage.wait(what, probe, seconds)


def concurrently(action, members):
    with concurrent.futures.ThreadPoolExecutor(len(members)) as pool:
        list(pool.map(action, members))


def mixed_cluster(stage, kind, **options):
    """Returns a Serf agent, the member under test, which joins through it, and an agent that joins through that member."""
    serf = start(stage, "serf", "serf", **options)
    member = start(stage, kind, "member", serf, **options)
    members = [serf, member, start(stage, "agent", "agent", member, **options)]
    stage.expect_all_alive(members)
    return members


@check(40, KINDS)
def conformance_key_rotation(stage, kind):
    """Serf, the member and an agent each rotate the key. A newcomer with only the last key then joins through the member."""
    key = new_key()
    members = mixed_cluster(stage, kind, encrypt_key=key)
    for origin in members:
        old, key = key, new_key()
        for step in (("install", key), ("use", key), ("remove", old)):
            eventually(stage, f"{step[0]} at {origin.name}", lambda: origin.change_keys(*step))
        eventually(stage, f"{origin.name} lists only the new key", origin.list_keys, {key: 3})
    stage.expect_all_alive([*members, start(stage, "serf", "newcomer", members[1], encrypt_key=key)])


def expect_owner_wins(stage, owner, voters, claimant_kind):
    """Starts a second member with the owner's name. It joins through the owner, so both hold a vote."""
    stage.expect_all_alive([owner, *voters])
    claimant = start(stage, claimant_kind, owner.name)
    claimant.join(owner)
    eventually(stage, "the owner reports the claim", owner.reported_claim, True)
    eventually(stage, "the claimant reports its defeat", claimant.reported_lost_name, True)
    stage.hold("the owner keeps its name", lambda: (not owner.reported_lost_name(), owner.log()[-300:]), 1)
    for viewer in (owner, *voters):
        expect_equal(
            viewer.members()[owner.name]["addr"], f"{owner.address}:7946", f"the owner's address at {viewer.name}"
        )
    stage.expect_all_alive([owner, *voters])


@check(40, KINDS)
def conformance_name_conflict_as_voter(stage, kind):
    """Serf exits unless it receives a majority, so the owner stays only if the members under test vote."""
    owner = start(stage, "serf", "owner")
    expect_owner_wins(stage, owner, [start(stage, kind, f"voter-{number}", owner) for number in range(2)], "agent")
    owner.expect_logged("majority in name conflict resolution [2 / 2]")


@check(40, KINDS)
def conformance_name_conflict_as_owner(stage, kind):
    serf, member, agent = mixed_cluster(stage, kind)
    expect_owner_wins(stage, member, [serf, agent], "serf")


@check(40, KINDS)
def conformance_name_conflict_as_loser(stage, kind):
    """The owner is an agent whose only peers are library members."""
    owner = start(stage, "agent", "owner")
    expect_owner_wins(stage, owner, [start(stage, each, each, owner) for each in ("managed", "polled")], kind)


@check(40, KINDS)
def conformance_filtered_query(stage, kind):
    """Exactly the members whose tag matches send an ack and a response."""
    serf = start(stage, "serf", "serf", tags={"role": "db"})
    member = start(stage, kind, "member", serf, tags={"role": "web-12"})
    agent = start(stage, "agent", "agent", serf, tags={"role": "cache"})
    stage.expect_all_alive([serf, member, agent])
    for origin, pattern, names in (
        (serf, "^web-[0-9]+$", {"member"}),
        (agent, "^(db|web)$", {"serf"}),
        (member, "b", {"serf", "member"}),
    ):
        eventually(
            stage,
            f"the query for {pattern}",
            lambda: origin.query("role", pattern),
            (names, {name: f"i am {name}" for name in names}),
        )


@check(60, KINDS)
def conformance_kv_among_members_without_replica(stage, kind):
    """A late joiner finds the only replica, and writes do not wait for anti-entropy."""
    agent = start(stage, "agent", "agent")
    agent.kv("set", "early", "1")
    others = [
        start(stage, "serf", "serf", agent),
        *(start(stage, "polled", f"plain-{number}", agent) for number in range(25)),
    ]
    member = start(stage, kind, "member", agent, ["kv"])
    stage.expect_all_alive([agent, member], names=[each.name for each in (agent, member, *others)])
    entries = {"early": "1"}
    with stage.exact_timeouts():
        eventually(stage, "the member has the earlier entry", member.entries, entries, SLACK_SECONDS)
        for number, (writer, reader) in enumerate([(agent, member), (member, agent)] * 4):
            writer.kv("set", f"key-{number}", writer.name)
            entries[f"key-{number}"] = writer.name
            eventually(stage, f"{reader.name} has write {number}", reader.entries, entries, SLACK_SECONDS)
        member.kv("delete", "early")
        del entries["early"]
        eventually(stage, "the agent applies the delete", agent.entries, entries, SLACK_SECONDS)


@check(60, KINDS)
def conformance_total_order(stage, kind):
    """Three members publish concurrently, and all deliver the sequence of the sequencer's agent."""
    sequencer = start(stage, "agent", "sequencer", sequencer="all", journal=str(stage.directory / "journal"))
    serf = start(stage, "serf", "serf", sequencer)
    members = [sequencer, *(start(stage, kind, f"member-{number}", serf, ["ordering"]) for number in range(2))]
    stage.expect_all_alive([serf, *members])
    for member in members:
        member.record_user_events()
    payloads = {member: [f"{member.name}/{number}" for number in range(20)] for member in members}
    concurrently(lambda member: [member.publish(payload) for payload in payloads[member]], members)
    for member in members:
        eventually(
            stage,
            f"{member.name} delivers each event once",
            lambda: sorted(member.user_events("charge")),
            sorted(sum(payloads.values(), [])),
        )
        expect_equal(member.user_events("charge"), sequencer.user_events("charge"), f"the order at {member.name}")


@check(60, KINDS)
def conformance_churn_through_small_table(stage, kind):
    """Twelve members come and leave through a table of eight rows. No live member is refused or evicted."""
    serf = start(stage, "serf", "serf")
    member = start(stage, kind, "member", serf, members_max=8)
    for wave in range(3):
        pods = [start(stage, "managed", f"pod-{wave}-{number}", member) for number in range(4)]
        for pod in pods:
            stage.expect_status([member], pod.name, "alive", 40)
        for pod in pods:
            pod.begin_leave()
        # Late gossip can add an evicted pod again, which then counts as failed until the next push/pull.
        eventually(
            stage,
            "no pod is alive",
            lambda: {name for name, row in member.members().items() if row["status"] == "alive"},
            {"serf", "member"},
            40,
        )
    start(stage, "agent", "newcomer", serf)
    for name in ("newcomer", "serf"):
        stage.expect_status([member], name, "alive", 40)
    expect(len(member.members()) <= 8, f"the table exceeds its limit: {member.members()}")


@check(60, KINDS)
def conformance_burst_without_loss(stage, kind):
    """The member and an agent each send 2000 events of 400 bytes at once. All arrive once and in order."""
    agent = start(stage, "agent", "agent")
    members = [agent, *(start(stage, kind, f"member-{number}", agent) for number in range(2))]
    stage.expect_all_alive(members)
    for member in members:
        member.record_user_events()
    numbers = [str(number) for number in range(2000)]
    concurrently(lambda sender: sender.burst(len(numbers)), members[:2])
    for sender in members[:2]:
        for member in members:
            what = f"the events of {sender.name} at {member.name}"
            eventually(stage, what, lambda: len(member.user_events(sender.name)), len(numbers))
            expect(member.user_events(sender.name) == numbers, f"{what} are out of order")


@check(40, KINDS)
def conformance_label(stage, kind):
    """The member exchanges streams and datagrams within its label, and no join succeeds across labels."""
    agent = start(stage, "agent", "agent", label="blue")
    member = start(stage, kind, "member", agent, label="blue", tags={"role": "web"})
    eventually(
        stage, "the member responds", lambda: agent.query("role", "web"), ({"member"}, {"member": "i am member"})
    )
    for outsider in (start(stage, "serf", "unlabeled"), start(stage, "agent", "green", label="green")):
        for joiner, seed in ((member, outsider), (outsider, member)):
            joined = False
            with contextlib.suppress(Failure):
                joiner.join(seed)
                joined = True
            expect(not joined, f"{joiner.name} has joined {seed.name}")
    stage.expect_all_alive([agent, member])

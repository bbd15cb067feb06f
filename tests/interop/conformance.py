"""The duties of a member. Each check runs for the agent, the managed C node, the polled C node and the Python package."""
import concurrent.futures
import contextlib
import time

from harness import SLACK_SECONDS, Failure, check, expect, expect_equal, new_key
from member_kinds import start
from readiness import private_network
from routed_network import Router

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
        (serf, r"web-\d{2}", {"member"}),
        (serf, r"(?i)^WEB-(\d)+$", {"member"}),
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


@check(120, {kind: (kind,) for kind in ("managed", "polled")})
def conformance_impaired_link(stage, kind):
    """Events, total order and queries cross 40 ms at 10 Mbit/s, with 3% loss and an MTU of 800 without ICMP."""
    router = Router(stage)
    options = {"encrypt_key": new_key(), "detect": "1s", "tags": {"role": "web"}}
    journal = {"sequencer": "all", "journal": str(stage.directory / "journal")}
    agent = start(stage, "agent", "agent", **router.host("agent"), **options, **journal)
    near = start(stage, kind, "near", agent, ["ordering"], **router.host("near"), **options)
    member = start(stage, kind, "member", agent, ["ordering"], **router.host("member", 0.04), **options)
    members = [near, member]
    stage.expect_all_alive([agent, *members])
    for port in ("port-2", "port-3"):
        router.space.run("tc", *f"qdisc add dev {port} root tbf rate 10mbit burst 6000 limit 60000".split())
    router.slow_down(member)
    router.apply(["udp length > 780 drop", "meta l4proto udp numgen random mod 100 < 3 drop"])
    numbers = [str(number) for number in range(2000)]
    concurrently(lambda sender: sender.burst(len(numbers)), members)
    for number in numbers[:10]:
        member.publish(number)
    for sender, receiver in (members, members[::-1]):
        eventually(stage, f"the events of {sender.name}", lambda: receiver.user_events(sender.name) == numbers, True)
        eventually(stage, "the ordered events", lambda: receiver.user_events("charge"), numbers[:10])
        expect("Path drops large packets" in sender.log(), f"{sender.name} has not reported the narrow path")
    for _ in range(10):
        expect_equal(set(member.query("role", "web")[1]), {"agent", "near", "member"}, "the responders")
    expect("EventMemberFailed" not in agent.log(), "a member has failed")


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


@check(40, KINDS)
def conformance_leave_keeps_acknowledged_writes(stage, kind):
    agent = start(stage, "agent", "agent")
    member = start(stage, kind, "member", agent, ["kv"])
    eventually(stage, "the member is ready", member.check_ready)
    acknowledged = {}
    try:
        for number in range(2000):
            member.kv("set", f"key-{number}", "1")
            acknowledged[f"key-{number}"] = "1"
            if number == 20:
                member.quit()
    except Failure as failure:
        expect("is leaving" in str(failure), f"a write during the leave is refused, but: {failure}")
    expect_equal(member.process.wait(30), 0, "the exit status")
    eventually(stage, "the agent has the acknowledged writes", agent.entries, acknowledged)


@check(60, KINDS)
def conformance_leave_during_an_outage_fails(stage, kind):
    with private_network(stage) as space:
        agent = start(stage, "agent", "agent")
        member = start(stage, kind, "member", agent, ["kv"])
        eventually(stage, "the member is ready", member.check_ready)
        space.run(
            "nft",
            "add table ip loss; add chain ip loss in { type filter hook input priority 0; };"
            f"add rule ip loss in ip daddr {agent.address} udp dport 7946 drop",
        )
        member.kv("set", "key", "1")
        member.quit()
        expect_equal(member.process.wait(30), 1, "the exit status")


@check(40, KINDS)
def conformance_full_table_makes_unready(stage, kind):
    agent = start(stage, "agent", "agent")
    member = start(stage, kind, "member", agent, members_max=2)
    eventually(stage, "the member is ready", member.check_ready)
    start(stage, "agent", "third", agent)

    def reason():
        try:
            return False, member.check_ready()
        except Failure as failure:
            return "limit=members" in str(failure), failure

    stage.wait("the member names the limit", reason, 20)


@check(40, KINDS)
def conformance_repeated_join_keeps_missed_events(stage, kind):
    with private_network(stage) as space:
        agent = start(stage, "agent", "agent")
        member = start(stage, kind, "member", agent)
        stage.expect_all_alive([agent, member])
        member.record_user_events()
        space.run(
            "nft",
            "add table ip loss; add chain ip loss in { type filter hook input priority 0; };"
            f"add rule ip loss in ip daddr {member.address} udp dport 7946 drop",
        )
        sent = [str(number) for number in range(10)]
        for payload in sent:
            agent.do("event", "-coalesce=false", "-gossip=hops", "missed", payload)
        member.join(agent)
        space.run("nft", "delete table ip loss")
        eventually(stage, "the member has the events", lambda: sorted(member.user_events("missed")), sent)


@check(40, KINDS)
def conformance_options_counters_and_a_moved_peer(stage, kind):
    member = start(stage, kind, "member", features=["kv"], packet_size=1200, probe_interval="500ms")
    member.kv("set", "key", "1")
    expect_equal(member.counters()["kv_keys"], "1", "the counter of keys")
    peer = start(stage, "agent", "peer", member, detect="1s")
    stage.expect_all_alive([member, peer])
    peer.kill()
    eventually(stage, "the peer has failed", lambda: member.members()["peer"]["status"], "failed")
    time.sleep(1.1)  # dead_node_reclaim_time
    moved = start(stage, "agent", "peer", member)
    with stage.exact_timeouts():
        eventually(
            stage, "the new address", lambda: member.members()["peer"]["addr"], f"{moved.address}:7946", SLACK_SECONDS
        )


@check(60, KINDS)
def conformance_reinstalled_seed_is_ready_only_with_its_cluster(stage, kind):
    """The seed and the peer that must find it are both of the kind under test."""
    address = stage.addresses.take()
    options = {"features": ["kv"], "retry_join": [address], "retry_interval": "2s"}
    seed = start(stage, kind, "seed", address=address, features=["kv"])
    peer = start(stage, kind, "peer", **options)
    eventually(stage, "the peer is ready", peer.check_ready)
    peer.kv("set", "key", "1")
    seed.quit()
    seed.process.wait(30)
    seed = start(stage, kind, "seed", address=address, **options)
    eventually(stage, "the seed is ready", seed.check_ready)
    expect_equal((sorted(seed.members()), seed.entries()), (["peer", "seed"], {"key": "1"}), "the seed's view")


@check(60, {kind: arguments for kind, arguments in KINDS.items() if kind != "polled"})
def conformance_data_directory(stage, kind):
    """After a crash of all members, only the directory has the peer, the rotated key, the tag and the entry."""
    old, key, directory = new_key(), new_key(), stage.directory / "state/member"
    options = {"features": ["kv"], "encrypt_key": old, "data_dir": str(directory)}

    def start_error(**more):
        try:
            start(stage, kind, "member", **options, **more)
        except Failure as failure:
            return str(failure)
        return "it has started"

    serf = start(stage, "serf", "serf", encrypt_key=old)
    member = start(stage, kind, "member", serf, **options)
    stage.expect_all_alive([serf, member])
    expect_equal(directory.stat().st_mode & 0o777, 0o700, "the mode of the directory")
    expect("in use by another node" in (error := start_error()), error)
    for step in (("install", key), ("use", key), ("remove", old)):
        eventually(stage, step[0], lambda: member.change_keys(*step))
    member.set_tag("drained", "yes")
    eventually(stage, "the member is ready", member.check_ready)
    member.kv("set", "key", "saved")
    for name, text in (("kv", b"saved"), ("snapshot", b"alive: serf")):
        eventually(
            stage,
            f"{name} is written",
            lambda: (directory / name).exists() and text in (directory / name).read_bytes(),
            True,
        )
    member.kill()
    serf.kill()
    for name in ("kv", "keyring.json", "runtime-tags.json"):
        content = (directory / name).read_bytes()
        (directory / name).write_bytes(content[:-3])
        expect(f"member/{name}" in (error := start_error()), error)
        expect_equal((directory / name).read_bytes(), content[:-3], f"the damaged {name}")
        (directory / name).write_bytes(content)
    serf = start(stage, "serf", "serf", address=serf.address, encrypt_key=key)
    member = start(stage, kind, "member", address=member.address, **options)
    eventually(stage, "the member has its entry", member.entries, {"key": "saved"})
    expect_equal(serf.members()["member"]["tags"], {"drained": "yes"}, "the tags")

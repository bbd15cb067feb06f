"""Members hosted by a starling agent. Real Serf agents must see them as ordinary members that share an address."""
import base64
import json
import os
import re
import signal
import time

from basics import change_keys
from harness import check, expect, expect_equal

HOSTED = [f"gw-{number:04}" for number in range(1, 9)]
# The time for a Serf agent to probe every member of a cluster of eleven twice, plus the duration of a probe.
TWO_ROUNDS_SECONDS = 24


def hosting_cluster(stage, join_from):
    """Starts a starling agent with eight hosted members, and two Serf agents. `join_from` is the kind that initiates the join."""
    options = {"args": ["-host-members=gw:8", "-hosted-max=10"], "tags": {"role": "host"}}
    if join_from == "starling":
        one = stage.started("serf", "serf-1")
        two = stage.started("serf", "serf-2", join=[one])
        host = stage.started("starling", "host", join=[one], **options)
    else:
        host = stage.started("starling", "host", **options)
        one = stage.started("serf", "serf-1", join=[host])
        two = stage.started("serf", "serf-2", join=[host])
    stage.expect_all_alive([host, one, two], names=[host.name, one.name, two.name, *HOSTED], seconds=60)
    return host, one, two


def expect_no_failure(stage, agents, when):
    for agent in agents:
        bad = [
            line for line in agent.log().splitlines() if re.search(r"EventMemberFailed|\bhas failed\b|conflict", line)
        ]
        expect(not bad, f"{when}: {agent.name} logged {bad[:2]}")


def hosted_names(host):
    return sorted(member["name"] for member in json.loads(host.do("hosted", "-format=json"))["members"] or [])


@check(110, {"starling-joins": ("starling",), "serf-joins": ("serf",)})
def hosted_members_look_like_ordinary_members(stage, join_from):
    """Nine members at one address and port stay alive for two probe rounds. All are marked left when the host leaves."""
    host, one, two = hosting_cluster(stage, join_from)
    host.expect_logged("Hosted members: 8")
    for viewer in (host, one, two):
        addresses = {member["addr"] for name, member in viewer.members().items() if name in HOSTED or name == host.name}
        expect_equal(addresses, {f"{host.address}:7946"}, f"addresses of the hosted members at {viewer.name}")
    expect_equal(hosted_names(host), HOSTED, "hosted members")

    def all_alive():
        seen = {name: member["status"] for name, member in one.members().items()}
        return set(seen.values()) == {"alive"} and len(seen) == 11, seen

    stage.hold("all members stay alive", all_alive, TWO_ROUNDS_SECONDS)
    expect_no_failure(stage, [one, two], "two rounds of probes")
    expect_equal(
        json.loads(host.do("info", "-format=json"))["starling"]["probes_failed"], 0, "failed probes of the host"
    )
    probed = one.log().count("Failed ping") + one.log().count("Was able to connect to")
    expect_equal(probed, 0, "pings from serf-1 that were not acked")

    host.do("leave", seconds=30)
    host.expect_exit(0, 15)
    for name in [host.name, *HOSTED]:
        stage.expect_status([one, two], name, "left", 15)
    expect_no_failure(stage, [one, two], "the leave")


@check(90)
def hosted_member_wins_name_conflict(stage):
    """A Serf agent that claims a hosted member's name loses the name conflict and exits. The hosted member stays."""
    host = stage.started("starling", "host", args=["-host-members=gw:3", "-hosted-max=10"])
    one = stage.started("serf", "serf-1", join=[host])
    stage.expect_all_alive([host, one], names=[host.name, one.name, *HOSTED[:3]], seconds=30)
    duplicate = stage.agent("serf", "double", args=[f"-node={HOSTED[0]}"])
    duplicate.start(join=[one], wait=False)
    duplicate.expect_exit(0, 30)
    stage.hold(
        "the hosted member keeps its name",
        lambda: (one.members()[HOSTED[0]]["addr"] == f"{host.address}:7946", one.members()),
        2,
    )
    expect_equal(hosted_names(host), HOSTED[:3], "hosted members")


@check(90)
def hosted_member_is_removed_after_losing_name_conflict(stage):
    """A hosted member that loses a name conflict is removed. Its host and the other hosted members stay."""
    first = stage.started("serf", "first", args=[f"-node={HOSTED[0]}"])
    others = [stage.started("serf", f"serf-{number}", join=[first]) for number in range(1, 5)]
    stage.expect_all_alive(others, names=[HOSTED[0], *(other.name for other in others)], seconds=30)
    host = stage.started("starling", "host", join=[others[0]], args=["-host-members=gw:2", "-hosted-max=10"])
    stage.wait("the host removes the member", lambda: ((seen := hosted_names(host)) == HOSTED[1:2], seen), 40)
    expect(first.process.poll() is None, "the original owner of the name exited")
    host.expect_logged("lost name conflict")
    for viewer in others:
        members = viewer.members()
        expect_equal(
            members[HOSTED[0]]["addr"], f"{first.address}:7946", f"the address of {HOSTED[0]} at {viewer.name}"
        )
    for name in (HOSTED[0], host.name, HOSTED[1]):
        stage.expect_status(others, name, "alive", 5)


@check(120)
def hosted_members_respond_to_keys_commands(stage):
    """Serf expects a response from every member to a key operation, so hosted members respond too."""
    key, fresh = (base64.b64encode(os.urandom(16)).decode() for _ in range(2))
    host = stage.started("starling", "host", args=["-host-members=gw:8", f"-encrypt={key}"])
    one = stage.started("serf", "serf-1", join=[host], args=[f"-encrypt={key}"])
    stage.expect_all_alive([host, one], names=[host.name, one.name, *HOSTED], seconds=60)

    def expect_listed(agent, expected_key):
        stage.wait(
            f"{agent.name} lists the key on all members",
            lambda: (f"{expected_key}  [10/10]" in (seen := agent.cli("keys", "-list").stdout), seen),
            10,
        )

    for agent in (one, host):
        expect_listed(agent, key)
    change_keys(stage, one, "-install", fresh)
    expect_listed(host, fresh)


@check(120)
def sixty_hosted_members_leave_at_once(stage):
    """When a host with sixty hosted members leaves, its only peer receives every leave."""
    one = stage.started("serf", "serf-1")
    host = stage.started("starling", "host", join=[one], args=["-host-members=gw:60"])
    names = [host.name, *(f"gw-{number:04}" for number in range(1, 61))]
    stage.expect_all_alive([one, host], names=[one.name, *names], seconds=60)
    host.signal(signal.SIGINT)
    host.expect_exit(0, 45)

    def all_left():
        seen = {name: member["status"] for name, member in one.members().items()}
        odd = {name: status for name, status in seen.items() if status != "left" and name != one.name}
        return not odd, f"{len(odd)} of {len(names)} are not marked left, such as {dict(list(odd.items())[:3])}"

    # The peer needs a moment to apply the leaves. It would mark a member as failed if that member's leave was lost.
    stage.wait("all members are marked left", all_left, 4)


@check(100)
def hosted_members_change_individually(stage):
    """Hosted members can be tagged, removed and added individually. Invalid requests fail with a reason; events arrive once."""
    host, one, two = hosting_cluster(stage, "starling")
    viewers = [one, two, host]

    host.do("tags", "-member", HOSTED[2], "-set", "site=north", "-set", "rack=7")
    host.do("tags", "-member", HOSTED[2], "-delete", "rack")
    for viewer in viewers:
        stage.wait(
            f"{viewer.name} sees the new tags",
            lambda: (viewer.members()[HOSTED[2]]["tags"] == {"site": "north"}, viewer.members()[HOSTED[2]]),
            15,
        )
        members = viewer.members()
        expect_equal(members[HOSTED[3]]["tags"], {}, "tags of another hosted member")
        expect_equal(members[host.name]["tags"], {"role": "host"}, "tags of the host")

    expect_equal(host.do("unhost", HOSTED[4], seconds=30), f"{HOSTED[4]} has left\n", "output of unhost")
    stage.expect_status(viewers, HOSTED[4], "left", 15)
    expect(HOSTED[4] not in hosted_names(host), "the member that left is still hosted")
    expect_equal(host.do("host", HOSTED[4], "-tag", "back=yes"), f"Hosting {HOSTED[4]}\n", "output of host")
    stage.expect_status(viewers, HOSTED[4], "alive", 15)
    host.do("host", "late")
    stage.expect_status(viewers, "late", "alive", 15)

    for arguments, reason in (
        (["host", "serf-1"], "name is in use by another live member"),
        (["host", "late"], "member is already hosted"),
        (["host", "one-more"], "hosted member limit reached"),
        (["unhost", "missing"], 'no member "missing" is hosted here'),
        (["tags", "-member", "missing", "-set", "a=b"], 'no member "missing" is hosted here'),
    ):
        done = host.cli(*arguments)
        expect_equal(done.returncode, 1, f"exit status of {arguments}")
        expect(reason in done.stderr, f"{arguments}: {done.stderr.strip()}")
    refused = one.cli("hosted", by="starling")
    expect(
        "Unsupported command" in refused.stderr,
        f"unexpected output of hosted against a Serf agent: {refused.stderr.strip()}",
    )

    host.do("event", "-coalesce=false", "from-host", "x")
    one.do("event", "-coalesce=false", "from-serf", "y")
    for agent in (host, one, two):

        def once():
            seen = sorted(name for _, name, _, _ in agent.events("user"))
            return seen == ["from-host", "from-serf"], seen

        stage.wait(f"{agent.name} receives both events once", once, 35)
    time.sleep(1.5)  # allow time for a duplicate delivery
    for agent in (host, one, two):
        expect_equal(len(agent.events("user")), 2, f"events at {agent.name}")
    expect_no_failure(stage, [one, two], "individual changes")


@check(230)
def hosted_members_fail_with_their_host(stage):
    """When the host is killed, Serf marks all nine members as failed, and as alive again after the host restarts.

    This many failures degrade a Serf agent's Lifeguard health score. At the worst score it probes every nine seconds. It
    has to probe nine members, and each suspicion lasts up to 6 x 4 seconds.
    """
    host, one, two = hosting_cluster(stage, "serf")
    host.kill()
    start = time.monotonic()
    for name in [host.name, *HOSTED]:
        stage.expect_status([one, two], name, "failed", max(1.0, 130 - (time.monotonic() - start)))
    for other in (one, two):
        stage.expect_status([one, two], other.name, "alive", 5)
    host.start(join=[one])
    stage.expect_all_alive([host, one, two], names=[host.name, one.name, two.name, *HOSTED], seconds=45)


@check(60)
def hosted_member_refutes_forced_removal(stage):
    """A live hosted member refutes a force-leave from a Serf agent."""
    host, one, two = hosting_cluster(stage, "starling")
    one.do("force-leave", HOSTED[0])
    time.sleep(1)  # allow time for the leave intent to spread
    stage.expect_status([one, two, host], HOSTED[0], "alive", 30)
    stage.expect_all_alive([one, two, host], names=[host.name, one.name, two.name, *HOSTED], seconds=10)
    expect_no_failure(stage, [one, two], "force-leave of a live member")


@check(300)
def hosted_member_moves_to_another_gateway(stage):
    """Device failover: a second gateway cannot host a member until the first gateway has failed. All peers then accept the
    move.

    A Serf agent forgets a dead member after 30 s and one probe round, and learns the new address with the next push/pull.
    """
    one = stage.started("serf", "serf-1")
    two = stage.started("serf", "serf-2", join=[one])
    first = stage.started("starling", "gateway-a", join=[one])
    second = stage.started("starling", "gateway-b", join=[one])
    agents = [one, two, first, second]
    stage.expect_all_alive(agents)
    first.do("host", "lamp", "-tag", "room=12")
    stage.expect_status(agents, "lamp", "alive", 35)

    refused = second.cli("host", "lamp")
    expect_equal(refused.returncode, 1, f"exit status of host while another gateway hosts the member: {refused.stdout}")
    expect("name is in use by another live member" in refused.stderr, f"unexpected output of host: {refused.stderr}")

    first.kill()
    viewers = [one, two, second]
    stage.expect_status(viewers, "lamp", "failed", 70)
    expect_equal(second.do("host", "lamp", "-tag", "room=12"), "Hosting lamp\n", "output of host")
    for viewer in viewers:
        stage.wait(
            f"{viewer.name} sees the lamp at its new address",
            lambda: (
                (seen := viewer.members().get("lamp", {})).get("status") == "alive"
                and seen.get("addr") == f"{second.address}:7946",
                seen,
            ),
            120,
        )
    expect("lamp" in hosted_names(second), "the second gateway no longer hosts the lamp")


@check(40)
def hosted_members_do_not_vote_for_their_host(stage):
    one, two = stage.pair("starling", "starling")
    established = stage.started("starling", "db", join=[one])
    stage.expect_all_alive([one, two, established])
    newcomer = stage.agent("starling", "newcomer", args=["-node=db", "-host-members=device:5"])
    newcomer.start([one], wait=False)
    newcomer.expect_exit(1, 20)
    expect_equal(established.process.poll(), None, "the exit status of the established agent")

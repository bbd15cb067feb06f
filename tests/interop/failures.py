"""Crashes, restarts, pauses, leaves, removals and partitions, with starling and Serf each observing the other."""
import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import sys
import threading
import time

from harness import (
    BINARIES,
    BOTH_WAYS,
    EACH_KIND,
    OTHER,
    Failure,
    Space,
    check,
    detection_bound,
    expect,
    expect_equal,
    new_key,
)


def cluster(stage, kinds, **options):
    """Starts agents of these kinds and waits until each lists all as alive."""
    agents = []
    for number, kind in enumerate(kinds, 1):
        agents.append(stage.started(kind, f"{kind}-{number}", join=agents[:1], **options))
    stage.expect_all_alive(agents)
    return agents


def never_failed(stage, viewers, name):
    for viewer in viewers:
        kinds = [kind for kind, member in viewer.member_events() if member == name]
        expect("member-failed" not in kinds, f"{viewer.name} reported {name} as failed: {kinds}")


def expect_killed(stage, viewers, victim, bound, after=0.0):
    """Kills `victim`. Expects all viewers to mark it failed within `bound` seconds, but not before `after` seconds."""
    start = time.monotonic()
    victim.kill()
    with stage.exact_timeouts():
        stage.expect_status(viewers, victim.name, "failed", bound)
        took = time.monotonic() - start
        expect(took > after, f"marked failed after only {took:.1f} s, before the suspicion timeout")


def expect_written(stage, snapshot, member, peer):
    """Waits until a member's snapshot contains its peer and its event clock.

    Serf flushes the snapshot only on activity and at most twice a second, so each attempt sends an event.
    """
    seen = max((int(ltime) for _, _, ltime, _ in member.events("user")), default=1)

    def complete():
        peer.do("event", "-coalesce=false", "flush", "triggers a snapshot flush")
        lines = snapshot.read_text().split("\nleave\n")[-1].splitlines()
        clocks = [int(line.split()[1]) for line in lines if line.startswith("event-clock: ")]
        return f"alive: {peer.name} {peer.address}:7946" in lines and max(clocks, default=0) >= seen, lines

    stage.wait("the snapshot is written", complete, 10)


@check(110, {f"{kind}-{label}": (kind, label) for kind in ("starling", "serf") for label in ("plain", "encrypted")})
def killed_member_fails_and_recovers(stage, victim_kind, setting):
    """Both kinds mark a crashed member as failed within the protocol's bound, and as alive after it restarts with the same
    name.
    """
    other = OTHER[victim_kind]
    options = {"key": new_key()} if setting == "encrypted" else {}
    agents = cluster(stage, [victim_kind, other, other, victim_kind], profile="local", **options)
    victim, viewers = agents[0], agents[1:]
    expect_killed(stage, viewers, victim, detection_bound("local", 4))
    # The new process has no state and must refute its own death. Push/pull repairs lost gossip every 15 s.
    victim.start(join=[viewers[0]])
    stage.expect_all_alive(agents, 35)
    stage.hold(
        "the restarted member stays alive", lambda: (viewers[0].members()[victim.name]["status"] == "alive", None), 3
    )


@check(60, EACH_KIND)
def killed_member_of_a_pair_fails_quickly(stage, victim_kind):
    """A pair has no peers to confirm a suspicion, so the minimum suspicion timeout applies."""
    victim, viewer = cluster(stage, [victim_kind, OTHER[victim_kind]], profile="local")
    expect_killed(stage, [viewer], victim, detection_bound("local", 2), after=2.5)  # the suspicion timeout is 3 s
    stage.wait(
        "the handler reports the failure",
        lambda: (("member-failed", victim.name) in viewer.member_events(), viewer.member_events()),
        8,
    )


@check(
    60, {f"{kind}-{how}": (kind, how) for kind in ("starling", "serf") for how in ("command", "interrupt", "terminate")}
)
def graceful_leave_is_not_a_failure(stage, kind, how):
    """Both kinds mark a member that leaves gracefully as left, never as failed."""
    config = {"leave_on_terminate": True} if how == "terminate" else {}
    agents = cluster(stage, [kind, OTHER[kind], kind], config=config)
    leaver, viewers = agents[0], agents[1:]
    if how == "command":
        expect_equal(leaver.do("leave"), "Graceful leave complete\n", "output of leave")
    else:
        leaver.signal(signal.SIGINT if how == "interrupt" else signal.SIGTERM)
    leaver.expect_exit(0, 12)
    stage.expect_status(viewers, leaver.name, "left", 10)
    for viewer in viewers:
        stage.wait(
            f"{viewer.name} reports the leave",
            lambda: (("member-leave", leaver.name) in viewer.member_events(), viewer.member_events()),
            8,
        )
    stage.hold("the member stays left", lambda: (viewers[0].members()[leaver.name]["status"] == "left", None), 4)
    never_failed(stage, viewers, leaver.name)
    # A member that has left can rejoin.
    leaver.start(join=[viewers[0]])
    stage.expect_all_alive(agents, 15)


@check(45, EACH_KIND)
def signal_during_leave_exits_with_1(stage, kind):
    """A signal during a leave that a client started cannot start another leave, so the agent exits with status 1."""
    leaver, viewer = cluster(stage, [kind, OTHER[kind]])
    client = threading.Thread(target=leaver.cli, args=("leave",))
    client.start()
    stage.wait("the leave has begun", lambda: ("Graceful leave triggered" in leaver.log(), leaver.log()[-300:]), 8)
    leaver.signal(signal.SIGINT)
    leaver.expect_exit(1, 12)
    client.join()
    stage.expect_status([viewer], leaver.name, "left", 10)


@check(45, EACH_KIND)
def terminated_member_is_marked_failed(stage, kind):
    """Without leave_on_terminate, SIGTERM makes the agent exit with status 1, and its peer marks it failed."""
    victim, viewer = cluster(stage, [kind, OTHER[kind]], profile="local")
    victim.signal(signal.SIGTERM)
    victim.expect_exit(1, 8)
    stage.expect_status([viewer], victim.name, "failed", detection_bound("local", 2))


@check(110, BOTH_WAYS)
def force_leave_marks_left_and_prunes(stage, requester_kind, victim_kind):
    """force-leave marks a failed member of the other kind as left. With -prune it removes the member.

    The request is an intent, which push/pull does not repair, and gossip also targets recently dead members. Serf itself
    loses one request in ten here, so the check retries as an operator would.
    """
    requester, victim, third, pruned = cluster(stage, [requester_kind, victim_kind, victim_kind, victim_kind])
    victim.kill()
    pruned.kill()
    viewers = [requester, third]
    for dead in (victim, pruned):
        stage.expect_status(viewers, dead.name, "failed", detection_bound("lan", 4))
    for by, dead, arguments, status in (
        (requester, victim, [], "left"),
        (third, pruned, ["-prune"], None),
        (requester, victim, ["-prune"], None),
    ):
        for attempts_left in (2, 1, 0):
            expect_equal(by.do("force-leave", *arguments, dead.name), "", "output of force-leave")
            try:
                with stage.exact_timeouts() if attempts_left else contextlib.nullcontext():
                    stage.expect_status(viewers, dead.name, status, 5)
                break
            except Failure:
                if attempts_left == 0:
                    raise
    stage.hold("pruned members stay removed", lambda: (len(requester.members()) == 2, sorted(requester.members())), 3)


@check(110, EACH_KIND)
def long_pause_fails_and_recovers(stage, kind):
    """A paused process is marked failed, and alive again once it resumes and refutes."""
    agents = cluster(stage, [kind, OTHER[kind], OTHER[kind]], profile="local")
    sleeper, viewers = agents[0], agents[1:]
    sleeper.pause()
    stage.expect_status(viewers, sleeper.name, "failed", detection_bound("local", 3))
    stage.wait(
        "the failure is reported",  # otherwise the failure would be coalesced with the recovery
        lambda: (("member-failed", sleeper.name) in viewers[0].member_events(), viewers[0].member_events()),
        8,
    )
    sleeper.resume()
    stage.expect_all_alive(agents, 35)
    stage.wait(
        "the recovery is reported",
        lambda: (viewers[0].member_events().count(("member-join", sleeper.name)) == 2, viewers[0].member_events()),
        8,
    )


@check(60, EACH_KIND)
def short_pause_is_refuted(stage, kind):
    """A pause shorter than the probe plus the suspicion timeout is refuted, so the member is never marked failed."""
    # Not the local profile: both of its transmissions of the refutation can go to the same peer, in acks to old pings.
    agents = cluster(stage, [kind, OTHER[kind], OTHER[kind]], profile="lan")
    sleeper, viewers = agents[0], agents[1:]
    sleeper.pause()
    time.sleep(4.0)
    sleeper.resume()

    def alive():
        seen = [viewer.members()[sleeper.name]["status"] for viewer in viewers]
        return seen == ["alive"] * len(viewers), seen

    stage.hold("the paused member stays alive", alive, 6)
    never_failed(stage, viewers, sleeper.name)


@check(60, EACH_KIND)
def duplicate_name_loses_conflict_and_exits(stage, kind):
    """A second member with the same name loses the name conflict and exits. The first member stays."""
    agents = cluster(stage, [kind, OTHER[kind], OTHER[kind]])
    duplicate = stage.agent(OTHER[kind], "double", args=[f"-node={agents[0].name}"])
    duplicate.start(join=[agents[1]], wait=False)
    duplicate.expect_exit(1 if duplicate.kind == "starling" else 0, 25)
    stage.hold(
        "the first member keeps its name",
        lambda: (agents[1].members()[agents[0].name]["addr"] == f"{agents[0].address}:7946", agents[1].members()),
        2,
    )
    stage.expect_all_alive(agents, 20)


@check(60, BOTH_WAYS)
def snapshot_of_other_kind_rejoins(stage, kind, writer_kind):
    """A member rejoins using only its snapshot, which the other kind wrote."""
    peer = stage.started(OTHER[writer_kind], "peer")
    snapshot = stage.directory / "member.snapshot"
    first = stage.started(writer_kind, "member", join=[peer], args=[f"-snapshot={snapshot}"])
    stage.expect_all_alive([peer, first])
    peer.do("event", "-coalesce=false", "once", "before the crash")
    stage.wait("the event arrives", lambda: (len(first.events("user")) == 1, first.events("user")), 35)
    expect_written(stage, snapshot, first, peer)
    first.kill()
    second = stage.started(kind, "member", address=first.address, args=[f"-snapshot={snapshot}"])
    stage.expect_all_alive([peer, second], 25)
    expect_equal(
        len([event for event in second.events("user") if event[1] == "once"]),
        1,
        "handler runs for the event from before the restart",
    )


@check(
    60,
    {
        f"{first}-then-{second}": (first, second)
        for first in ("starling", "serf")
        for second in ("starling", "serf")
        if first != second
    },
)
def snapshot_survives_switching_kinds(stage, first_kind, second_kind):
    """A member is replaced by the other kind and then by the first kind again, keeping its snapshot, name and address."""
    peer = stage.started("serf", "peer")
    snapshot = stage.directory / "member.snapshot"
    options = {"args": [f"-snapshot={snapshot}"]}
    member = stage.started(first_kind, "member", join=[peer], **options)
    stage.expect_all_alive([peer, member])
    peer.do("event", "-coalesce=false", "once", "in the first run")
    stage.wait("the event arrives", lambda: (len(member.events("user")) == 1, member.events("user")), 35)
    for kind in (second_kind, first_kind):
        expect_written(stage, snapshot, member, peer)
        member.kill()
        member = stage.started(kind, "member", address=member.address, **options)
        stage.expect_all_alive([peer, member], 25)
        stage.hold("the replaced member stays alive", lambda: (peer.members()["member"]["status"] == "alive", None), 3)
    expect_equal(
        len([event for event in member.events("user") if event[1] == "once"]),
        1,
        "handler runs for the event from before the restart",
    )


@check(60, EACH_KIND)
def snapshot_after_leave_needs_rejoin_flag(stage, kind):
    """After a leave, a member rejoins from its snapshot only with -rejoin."""
    peer = stage.started(OTHER[kind], "peer")
    snapshot = stage.directory / "member.snapshot"
    member = stage.started(kind, "member", join=[peer], args=[f"-snapshot={snapshot}"])
    stage.expect_all_alive([peer, member])
    expect_written(stage, snapshot, member, peer)
    member.do("leave")
    member.expect_exit(0, 10)
    stage.expect_status([peer], "member", "left", 10)
    expect(
        "leave" in snapshot.read_text().splitlines(), f"the snapshot does not record the leave: {snapshot.read_text()}"
    )
    alone = stage.started(kind, "member", address=member.address, args=[f"-snapshot={snapshot}"])
    stage.hold("the member does not rejoin", lambda: (len(alone.members()) == 1, sorted(alone.members())), 3)
    alone.do("join", peer.address)
    stage.expect_all_alive([peer, alone], 15)
    expect_written(stage, snapshot, alone, peer)
    alone.do("leave")
    alone.expect_exit(0, 10)
    back = stage.started(kind, "member", address=member.address, args=[f"-snapshot={snapshot}", "-rejoin"])
    stage.expect_all_alive([peer, back], 25)


@check(60, EACH_KIND)
def rtt_works_with_both_clients(stage, kind):
    """Both kinds exchange coordinates, and each client's `rtt` works with both agents."""
    agents = cluster(stage, [kind, OTHER[kind], kind], profile="local")
    for agent in agents:
        for by in ("starling", "serf"):

            def probe():
                done = agent.cli("rtt", agents[0].name, agents[1].name, by=by)
                return done.returncode == 0, done.stdout

            stage.wait(f"the {by} client gets an RTT estimate from {agent.name}", probe, 20)
            text = agent.do("rtt", agents[0].name, agents[1].name, by=by)
            expect(
                text.startswith(f"Estimated {agents[0].name} <-> {agents[1].name} rtt: ") and text.endswith(" ms\n"),
                text,
            )
            own = (
                agent.do("rtt", agents[0].name, by=by)
                if agent is not agents[0]
                else agent.do("rtt", agents[1].name, by=by)
            )
            expect(f"<-> {agent.name} rtt: " in own, own)
            milliseconds = float(text.split()[-2])
            expect(0 <= milliseconds < 1000, f"implausible loopback RTT: {text}")
            expect_equal(
                agent.cli("rtt", "missing", by=by, as_serf=True).stdout,
                'Could not find a coordinate for node "missing"\n',
                "rtt of an unknown member",
            )


@check(110, EACH_KIND)
def wan_profile_detects_killed_member(stage, kind):
    """With the wan profile, events are delivered and a crash is detected within that profile's longer bound."""
    victim, viewer = cluster(stage, [kind, OTHER[kind]], profile="wan")
    victim.do("event", "-coalesce=false", "hello", "wan")
    stage.wait("the event arrives", lambda: (len(viewer.events("user")) == 1, viewer.events()), 10)
    expect_killed(stage, [viewer], victim, detection_bound("wan", 2), after=25)  # the suspicion timeout is 30 s


@check(60, EACH_KIND)
def wan_profile_basic_operations_work(stage, kind):
    """Join, tags and leave work with the wan profile and encryption."""
    one, two = cluster(stage, [kind, OTHER[kind]], profile="wan", key=new_key())
    one.do("tags", "-set", "a=b")
    stage.wait("the tag arrives", lambda: (two.members()[one.name]["tags"] == {"a": "b"}, two.members()), 12)
    one.do("leave", seconds=20)
    one.expect_exit(0, 10)
    stage.expect_status([two], one.name, "left", 15)


# ---- partition ----------------------------------------------------------------------------------------------------


class PartitionedNetwork:
    """Two network namespaces, connected by two bridges and a link that can be cut to partition them.

    The agents' addresses exist only inside the namespaces.
    """

    CUT, HEAL = "link set cut-a down", "link set cut-a up"

    def __init__(self, stage):
        self.stage = stage
        self.spaces = {side: Space(stage, side) for side in "ab"}
        self.middle = Space(stage, "middle")
        self.middle.ip("link add cut-a type veth peer name cut-b")
        for side in "ab":
            self.middle.ip(f"link add bridge-{side} type bridge")
            self.middle.cable_to(self.spaces[side], f"port-{side}", "eth0")
            for end in f"cut-{side}", f"port-{side}":
                self.middle.ip(f"link set {end} master bridge-{side} up")
            self.middle.ip(f"link set bridge-{side} up")

    def agent(self, side, number, kind, profile="local", **options):
        address = f"10.77.{'ab'.index(side) + 1}.{number}"
        self.spaces[side].ip(f"addr add {address}/16 dev eth0")
        return self.stage.agent(
            kind,
            f"{side}-{kind}-{number}",
            address=address,
            rpc=f"127.0.0.{number}:7373",
            prefix=self.spaces[side].prefix,
            profile=profile,
            **options,
        )

    def cut(self):
        self.middle.ip(self.CUT)

    def heal(self):
        self.middle.ip(self.HEAL)


@check(230)
def partition_heals(stage):
    """Partitions 10 starling and 10 Serf members into halves. Each half marks the other failed, and all converge after
    healing.
    """
    network = PartitionedNetwork(stage)
    agents = {
        side: [network.agent(side, number, "starling" if number % 2 else "serf") for number in range(1, 11)]
        for side in "ab"
    }
    all_agents = agents["a"] + agents["b"]
    for agent in all_agents:
        agent.start(join=all_agents[:1] if agent is not all_agents[0] else [])
    stage.expect_all_alive(all_agents, 30)
    network.cut()
    bound = detection_bound("local", 20)
    for side, other in (("a", "b"), ("b", "a")):
        lost = {agent.name for agent in agents[other]}
        for viewer in agents[side]:

            def probe():
                failed = {name for name, member in viewer.members().items() if member["status"] == "failed"}
                return failed == lost, f"{len(failed)} failed"

            stage.wait(f"{viewer.name} marks the other half as failed", probe, bound)
    # Both halves keep working. Their tag changes must reach all members after the partition heals.
    agents["a"][0].do("tags", "-set", "half=a")
    agents["b"][1].do("tags", "-set", "half=b")
    agents["a"][1].do("event", "-coalesce=false", "during", "the cut")
    network.heal()
    stage.expect_all_alive(all_agents, 75)
    for name, half in ((agents["a"][0].name, "a"), (agents["b"][1].name, "b")):
        for viewer in all_agents:
            stage.wait(
                f"{viewer.name} has the tag of {name}",
                lambda: (viewer.members()[name]["tags"] == {"half": half}, viewer.members()[name]["tags"]),
                20,
            )

    def one_view():
        views = {json.dumps(sorted(agent.members().items()), sort_keys=True) for agent in all_agents}
        return len(views) == 1, f"{len(views)} different views"

    stage.wait("all members have the same member list", one_view, 20)


@check(60)
def signal_during_initial_join_exits(stage):
    """An agent that is blocked in its initial join exits on SIGINT or SIGTERM without crashing."""
    silent = socket.create_server((stage.addresses.take(), 7946))  # accepts connections but never responds
    stage.at_end(silent.close)
    for number in (signal.SIGINT, signal.SIGTERM):
        joining = stage.agent("starling", f"joining-{number}", args=[f"-join={silent.getsockname()[0]}"])
        joining.start(wait=False)
        joining.expect_logged("Joining cluster")
        joining.signal(number)
        stage.wait("the agent exits", lambda: (joining.process.poll() is not None, "still running"), 10)
        expect(joining.process.returncode in (0, 1), f"exit status {joining.process.returncode}: {joining.log_tail()}")


@check(60)
def terminated_demo_stops_its_agents(stage):
    """Terminating the demo script stops all of its agents."""
    demo = stage.spawn(
        [sys.executable, pathlib.Path(__file__).parents[2] / "scripts/checks/demo.py"],
        "demo",
        env=os.environ | {"STARLING": str(pathlib.Path(BINARIES["starling"]).resolve())},
    )

    def agents():
        started = re.search(r"starts at (127\.\d+\.\d+\.)", (stage.directory / "demo").read_text())
        found = []
        for entry in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):  # the process has exited
                if started and f"-bind={started[1]}" in entry.read_text():
                    found.append(entry.parent.name)
        return found

    stage.wait("the demo starts agents", lambda: (len(agents()) > 2, agents()), 30)
    demo.terminate()
    stage.wait("the demo and its agents exit", lambda: (demo.poll() is not None and not agents(), agents()), 20)

"""Heartbeat failure detection under network faults: unplugged hosts, partitions, broken links and packet loss.

Needs root. See detecting.py for the setup.
"""
import time

from detecting import (
    SLOW_SECONDS,
    WITHIN,
    Logs,
    brief_fault,
    cluster,
    counter,
    expect_pause_detected,
    names_of,
    others,
    time_to_fail,
    time_to_return,
)
from failures import PartitionedNetwork
from harness import EACH_KIND, KINDS, check, expect, expect_equal
from lost_path import Switch

# Packet loss and short outages raise a member's detection time, by a factor of at most 8. SWIM needs more than 30 s.
RAISED_SECONDS = 8 * WITHIN + SLOW_SECONDS


def expect_late_detection(agents, victim):
    """Like expect_pause_detected(), for a victim whose detection time an earlier fault may have raised."""
    return f"then {victim.name} was paused and detected after {time_to_fail(agents, [victim], victim.pause, RAISED_SECONDS):.1f} s"


@check(60, EACH_KIND)
def detect_unplugged_host(stage, kind):
    """An unplugged host is marked failed within the detection time, and alive soon after it is plugged in again."""
    switch = Switch(stage)
    agents = cluster(stage, ["starling", "serf"] * 3, switch.agent)
    victim = [agent for agent in agents if agent.kind == kind][-1]
    failed = time_to_fail(agents, [victim], lambda: switch.unplug(victim))
    back = time_to_return(agents, [victim], lambda: switch.plug_in(victim))
    return f"detected after {failed:.1f} s, recovered after {back:.1f} s"


def two_sided_cluster(stage, on_b, on_a):
    """Starts a cluster that can be partitioned into `on_b` and `on_a` members. Returns (network, agents, agents by side)."""
    network = PartitionedNetwork(stage)
    sides = {}

    def make(kind, name, **options):
        number = int(name.rsplit("-", 1)[1])
        side = "a" if number > on_b else "b"
        agent = network.agent(side, number, kind, **options)
        sides.setdefault(side, []).append(agent)
        return agent

    return network, cluster(stage, ["starling", "serf"] * ((on_a + on_b) // 2), make), sides


@check(90)
def detect_uneven_split_fails_only_the_minority(stage):
    """In a partition, the majority marks the minority as failed but not vice versa."""
    network, agents, sides = two_sided_cluster(stage, 8, 4)
    smaller = Logs(sides["a"])
    larger = Logs(sides["b"])
    start = time.monotonic()
    network.cut()
    larger.wait("EventMemberFailed", names_of(sides["a"]), 2.2 * WITHIN + SLOW_SECONDS)
    failed = time.monotonic() - start
    time.sleep(WITHIN)
    larger.expect_failed_only(names_of(sides["a"]))
    smaller.expect_failed_only()
    back = time_to_return(agents, sides["a"], network.heal)
    return f"the minority was detected after {failed:.1f} s, recovered after {back:.1f} s"


@check(60)
def detect_tolerates_brief_uneven_split(stage):
    """A partition that is shorter than half the detection time causes no failure, although one side has a majority."""
    network, agents, _ = two_sided_cluster(stage, 8, 4)
    all_logs = Logs(agents)
    gap = brief_fault(stage, f"ip {network.CUT}", 0.2 * WITHIN, f"ip {network.HEAL}", network.middle.prefix)
    time.sleep(WITHIN)
    all_logs.expect_failed_only(why=f"the partition lasted {gap:.2f} s")
    return expect_late_detection(agents, agents[-1])


@check(90)
def detect_tolerates_short_even_split(stage):
    """Neither half of an even partition reaches a quorum, so a short partition causes no failures."""
    network, agents, _ = two_sided_cluster(stage, 10, 10)
    all_logs = Logs(agents)
    network.cut()
    time.sleep(1.5 * WITHIN)
    network.heal()
    time.sleep(WITHIN)
    all_logs.expect_failed_only()
    quorum_probes = sum(counter(agent, "quorum_probes") for agent in agents if agent.kind == "starling")
    expect(quorum_probes > 0, "no agent started a quorum probe during the partition")
    return f"{quorum_probes} quorum probes were inconclusive; " + expect_late_detection(agents, agents[-1])


@check(60)
def detect_broken_link_in_a_pair(stage):
    """In a cluster of two there are no voters, so each member marks the other as failed when the link breaks."""
    switch = Switch(stage)
    agents = cluster(stage, ["starling", "starling"], switch.agent)
    one, two = (Logs([agent]) for agent in agents)
    start = time.monotonic()
    switch.unplug(agents[1])
    for logs, other in ((one, agents[1]), (two, agents[0])):
        logs.wait("EventMemberFailed", [other.name], start + WITHIN + SLOW_SECONDS - time.monotonic())
    failed = time.monotonic() - start
    one, two = (Logs([agent]) for agent in agents)
    start = time.monotonic()
    switch.plug_in(agents[1])
    for logs, other in ((one, agents[1]), (two, agents[0])):
        logs.wait("EventMemberJoin", [other.name], start + 2 * WITHIN + SLOW_SECONDS - time.monotonic())
    return f"detected after {failed:.1f} s, recovered after {time.monotonic() - start:.1f} s"


@check(70, {"one-way": (False,), "both-ways": (True,)})
def detect_tolerates_one_broken_link(stage, both):
    """An observer that cannot reach one member learns from a quorum probe that the member is alive."""
    switch = Switch(stage)
    # With three starling agents, each one observes every other member.
    agents = cluster(stage, ["starling", "serf", "starling", "serf", "starling", "serf", "serf"], switch.agent)
    all_logs = Logs(agents)
    observer, victim = agents[0], agents[-1]
    switch.lose(observer, victim)
    if both:
        switch.lose(victim, observer)
    time.sleep(6 * WITHIN)
    all_logs.expect_failed_only()
    quorum_probes = counter(observer, "quorum_probes")
    expect(quorum_probes > 0, f"{observer.name} cannot reach {victim.name} but started no quorum probe")
    return f"{quorum_probes} quorum probes in {6 * WITHIN:g} s; " + expect_pause_detected(agents, victim)


def lose_packets(switch, agent, percent, direction="input"):
    """Drops `percent` of the packets that an agent receives, or of those that it sends if `way` is "output". 0 ends the loss."""
    cable = "iifname eth0" if direction == "input" else "oifname eth0"
    switch.spaces[agent.name].run(
        "nft",
        f"add table inet loss; flush table inet loss; add chain inet loss {direction}s {{ type filter hook {direction} priority 0; }}; "
        f"add rule inet loss {direction}s {cable} numgen random mod 100 offset 1 <= {percent} drop"
        if percent
        else "delete table inet loss",
    )


@check(
    90,
    {
        f"{word}-{kind}": (kind, direction)
        for kind in KINDS
        for word, direction in (("inbound", "input"), ("outbound", "output"))
    },
)
def detect_one_way_outage_once(stage, kind, direction):
    """An outage in one direction of a member's link causes exactly one failure and recovery, and only of that member."""
    switch = Switch(stage)
    agents = cluster(stage, ["starling", "serf"] * 3, switch.agent)
    all_logs, victim = Logs(agents), [agent for agent in agents if agent.kind == kind][-1]
    failed = time_to_fail(agents, [victim], lambda: lose_packets(switch, victim, 100, direction))
    time.sleep(WITHIN)
    back = time_to_return(agents, [victim], lambda: lose_packets(switch, victim, 0))
    time.sleep(WITHIN)
    all_logs.expect_failed_only([victim.name])
    for viewer in others(agents, victim):
        expect_equal(all_logs.of(viewer.name).count("EventMemberFailed"), 1, f"failures at {viewer.name}")
    return f"detected after {failed:.1f} s, recovered after {back:.1f} s"


@check(80)
def detect_tolerates_uniform_packet_loss(stage):
    """With 20% packet loss everywhere, no member is marked failed and a real failure is still detected before SWIM's timeout."""
    switch = Switch(stage)
    agents = cluster(stage, ["starling", "serf"] * 4, switch.agent)
    all_logs = Logs(agents)
    for agent in agents:
        lose_packets(switch, agent, 20)
    time.sleep(10 * WITHIN)
    all_logs.expect_failed_only()
    return expect_late_detection(agents, agents[-1])


@check(80)
def detect_lossy_member_stays_alive(stage):
    """A member with 80% inbound packet loss stays alive, and marks no other member as failed."""
    switch = Switch(stage)
    agents = cluster(stage, ["starling", "serf"] * 4, switch.agent, within="1s")
    all_logs = Logs(agents)
    lossy = agents[-2]
    lose_packets(switch, lossy, 80)
    time.sleep(20)
    all_logs.expect_failed_only()
    return expect_pause_detected(others(agents, lossy), agents[-1])

"""Members with a detection time when the network fails: cables, halves, single links, loss. See detecting.py. Needs root."""
import re
import time

from detecting import (ACQUAINTED_SECONDS, SLOW_SECONDS, WITHIN, Logs, cluster, counter, expect_watched, names_of, others, time_to_fail,
                       time_to_return)
from failures import Islands
from harness import EACH_KIND, KINDS, check, expect, expect_equal
from lost_path import Switch


@check(60, EACH_KIND, about_time=True)
def detect_vanished_machine(stage, kind):
    """A machine whose cable is pulled has failed for the others within the detection time, and is back soon after it is plugged in."""
    switch = Switch(stage)
    agents = cluster(stage, ["starling", "serf"] * 3, switch.agent)
    victim = [agent for agent in agents if agent.kind == kind][-1]
    failed = time_to_fail(agents, [victim], lambda: switch.unplug(victim))
    back = time_to_return(agents, [victim], lambda: switch.plug_in(victim))
    return f"known after {failed:.1f} s, back after {back:.1f} s"


def in_two_parts(stage, on_b, on_a):
    """A cluster with so many members on the two sides of a cable: the islands, all agents, and those of each side."""
    islands = Islands(stage)
    sides = {}

    def make(kind, name, **options):
        number = int(name.rsplit("-", 1)[1])
        side = "a" if number > on_b else "b"
        agent = islands.agent(side, number, kind, **options)
        sides.setdefault(side, []).append(agent)
        return agent
    return islands, cluster(stage, ["starling", "serf"] * ((on_a + on_b) // 2), make), sides


@check(90, about_time=True)
def detect_unequal_halves(stage):
    """The larger part calls the smaller failed and not the other way round; a gap of a moment is no failure."""
    islands, agents, sides = in_two_parts(stage, 8, 4)
    everything = Logs(agents)
    start = time.monotonic()
    islands.cut()
    time.sleep(0.2 * WITHIN)
    islands.heal()
    gap = time.monotonic() - start
    time.sleep(WITHIN)
    everything.expect_failed_only(why=f"the gap lasted {gap:.2f} s")
    smaller = Logs(sides["a"])
    larger = Logs(sides["b"])
    start = time.monotonic()
    islands.cut()
    larger.wait("EventMemberFailed", names_of(sides["a"]), 2.2 * WITHIN + SLOW_SECONDS)
    failed = time.monotonic() - start
    time.sleep(WITHIN)
    larger.expect_failed_only(names_of(sides["a"]))
    smaller.expect_failed_only()
    back = time_to_return(agents, sides["a"], islands.heal)
    return f"the smaller part known after {failed:.1f} s, back after {back:.1f} s"


@check(90, about_time=True)
def detect_equal_halves(stage):
    """Neither half finds a jury, so a short gap does not become a storm. Both are one cluster again afterwards."""
    islands, agents, _ = in_two_parts(stage, 10, 10)  # in a cluster of up to 17 half of a jury will do
    everything = Logs(agents)
    islands.cut()
    time.sleep(1.5 * WITHIN)
    islands.heal()
    time.sleep(WITHIN)
    everything.expect_failed_only()
    quorum_probes = sum(counter(agent, "quorum_probes") for agent in agents if agent.kind == "starling")
    expect(quorum_probes > 0, "nobody has noticed the gap")
    return f"{quorum_probes} quorum_probes were too small; " + expect_watched(agents, agents[-1])


@check(60, about_time=True)
def detect_in_a_pair(stage):
    """Of two members each calls the other failed when their cable breaks: there is nobody to ask."""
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
    return f"known after {failed:.1f} s, back after {time.monotonic() - start:.1f} s"


@check(70, {"one-way": (False,), "both-ways": (True,)}, about_time=True)
def detect_broken_link(stage, both):
    """Who cannot reach one other member learns from the rest that it is well."""
    switch = Switch(stage)
    # Of three starlings each watches everybody.
    agents = cluster(stage, ["starling", "serf", "starling", "serf", "starling", "serf", "serf"], switch.agent)
    everything = Logs(agents)
    watcher, victim = agents[0], agents[-1]
    switch.lose(watcher, victim)
    if both:
        switch.lose(victim, watcher)
    time.sleep(6 * WITHIN)
    everything.expect_failed_only()
    quorum_probes = counter(watcher, "quorum_probes")
    expect(quorum_probes > 0, f"{watcher.name} cannot reach {victim.name}, and asked nobody about it")
    return f"{quorum_probes} quorum_probes in {6 * WITHIN:g} s; " + expect_watched(agents, victim)


def lose_packets(switch, agent, percent, way="input"):
    """From now on so many of the packets that come to an agent are lost, or with "output" of those that it sends."""
    cable = "iifname eth0" if way == "input" else "oifname eth0"
    switch.spaces[agent.name].run(
        "nft", f"add table inet loss; flush table inet loss; add chain inet loss {way}s {{ type filter hook {way} priority 0; }}; "
               f"add rule inet loss {way}s {cable} numgen random mod 100 offset 1 <= {percent} drop" if percent else "delete table inet loss")


@check(90, {f"{word}-{kind}": (kind, way) for kind in KINDS for word, way in (("deaf", "input"), ("mute", "output"))}, about_time=True)
def detect_link_flips(stage, kind, way):
    """One direction of a member's link comes and goes. Each time it is out, and back, once; and nobody else fails."""
    switch = Switch(stage)
    agents = cluster(stage, ["starling", "serf"] * 3, switch.agent)
    everything, victim = Logs(agents), [agent for agent in agents if agent.kind == kind][-1]
    times = []
    for _ in range(3):
        failed = time_to_fail(agents, [victim], lambda: lose_packets(switch, victim, 100, way))
        time.sleep(WITHIN)
        back = time_to_return(agents, [victim], lambda: lose_packets(switch, victim, 0))
        times.append(f"{failed:.1f} and {back:.1f} s")
        time.sleep(ACQUAINTED_SECONDS)
    everything.expect_failed_only([victim.name])
    for viewer in others(agents, victim):
        expect_equal(everything.of(viewer.name).count("EventMemberFailed"), len(times), f"failures at {viewer.name}")
    return f"out and back after {', '.join(times)}"


@check(80, about_time=True)
def detect_loss_everywhere(stage):
    """A fifth of all packets is lost: nobody is called failed, and who does fail is known as soon as ever."""
    switch = Switch(stage)
    agents = cluster(stage, ["starling", "serf"] * 4, switch.agent)
    everything = Logs(agents)
    for agent in agents:
        lose_packets(switch, agent, 20)
    time.sleep(10 * WITHIN)
    everything.expect_failed_only()
    return expect_watched(agents, agents[-1])


@check(100, about_time=True)
def detect_half_there(stage):
    """One member gets a fifth of what it is sent: it is out for most of the time, and accuses nobody of its own trouble."""
    switch = Switch(stage)
    agents = cluster(stage, ["starling", "serf"] * 4, switch.agent, within="1s")
    everything = Logs(agents)
    victim = agents[-2]
    # Half of the last 32 answers have to be missing: four pings a second from each watcher.
    first = time_to_fail(agents, [victim], lambda: lose_packets(switch, victim, 80), 30)
    viewers = others(agents, victim)
    logs = Logs(viewers)
    out = {viewer.name: True for viewer in viewers}
    looks = looks_out = changes = 0
    end = time.monotonic() + 20
    while time.monotonic() < end:
        for name, was_out in out.items():
            events = re.findall(rf"EventMember(Failed|Join): {victim.name} ", logs.of(name))
            out[name] = not events or events[-1] == "Failed"
            changes += out[name] != was_out
            looks += 1
            looks_out += out[name]
        time.sleep(0.1)
    share = looks_out / looks
    seen = f"failed after {first:.1f} s, then for {share:.0%} of 20 s, {changes / len(out):.1f} changes at each"
    everything.expect_failed_only([victim.name])
    expect(share >= 0.7, seen)
    return seen

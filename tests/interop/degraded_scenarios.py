"""Network faults and mass failures on real agents, shared by detecting_degraded.py and scripts/bench. Needs root.

A scenario takes a Trial, starts a cluster, injects a fault and records the measurements in the trial. Agents use the lan
profile and default settings, and starling agents use `-detect=1s`.
"""
import collections
import itertools
import re
import time

from detecting import await_heartbeats, names_of, others, start_all
from harness import Failure, expect, needs
from routed_network import Router, both_ways, one_way

DETECT = "1s"


class Trial:
    """One run of a scenario on agents of one kind.

    `fault_seconds` is the duration of a fault that must cause no failure. `limit_seconds` bounds each wait for a detection or
    a recovery. `arguments` are extra flags for starling agents. `settings` maps an agent's number to options of Agent.

    `seconds` maps the name of each wait to its duration, or to None if the wait reached its entry in `limits`.
    """

    def __init__(self, stage, kind, fault_seconds, limit_seconds, arguments=(), settings=lambda number: {}):
        self.stage, self.kind, self.arguments = stage, kind, list(arguments)
        self.settings = settings
        self.fault_seconds, self.limit_seconds = fault_seconds, limit_seconds
        self.router = Router(stage)
        self.agents = []
        self.seconds, self.limits = {}, {}
        self._rules = []
        self._offsets = {}
        self._failed = collections.defaultdict(set)  # by viewer: the members that it shows as failed
        self._excused = set()  # (viewer, member): the viewer has no working path to the member
        self._false = collections.Counter()  # by (viewer, member)

    def add(self, count, kind=None, flags=(f"-detect={DETECT}",), **options):
        """Returns `count` new agents, not yet started. Only starling agents receive `flags`."""
        kind = kind or self.kind
        args = ["-log-level=info", *([*flags, *self.arguments] if kind == "starling" else [])]
        for _ in range(count):
            number = len(self.agents) + 1
            own = {"name": f"{kind}-{number}"} | self.settings(number) | options
            self.agents.append(
                self.router.agent(kind, args=args, handle=None, config={"reconnect_interval": "30s"}, **own)
            )  # the default interval
        return self.agents[-count:]

    def start(self, count=0):
        """Adds `count` agents, starts all agents and waits until heartbeats run. Returns all agents."""
        if count:
            self.add(count)
        start_all(self.agents)
        await_heartbeats(self.stage, self.agents)
        self._read_logs()
        self._false.clear()
        return self.agents

    def inject(self, rules):
        """Adds router rules to those in effect. Returns the time at which they applied."""
        self._rules += rules
        return self.router.apply(self._rules)

    def heal(self):
        self._rules = []
        return self.inject([])

    def excuse(self, some, rest):
        """Declares that two groups have no working path, so that their failures of each other are not false."""
        self._read_logs()
        for one, other in itertools.product(names_of(some), names_of(rest)):
            self._excused |= {(one, other), (other, one)}

    def hold(self, seconds=None):
        """Waits for `seconds`, by default for the duration of a fault."""
        end = time.monotonic() + (self.fault_seconds if seconds is None else seconds)
        while time.monotonic() < end:
            time.sleep(0.1)
            self._read_logs()

    def silence(self, victims, label="detected", viewers=None):
        """Drops all packets of `victims`, and measures the time until `viewers`, by default all survivors, show them as failed."""
        self.remove(victims)
        self.await_failed(label, names_of(victims), self.inject(both_ways(victims, self.agents + victims)), viewers)

    def kill(self, victims, hosted=()):
        """Kills `victims`, and measures the time until all survivors show them and the names in `hosted` as failed."""
        self.remove(victims)
        self._excused |= set(itertools.product(names_of(self.agents), hosted))
        start = time.monotonic()
        for victim in victims:
            victim.process.kill()
        self.await_failed("detected", [*names_of(victims), *hosted], start)

    def remove(self, victims):
        """Removes `victims` from the survivors in `agents`. The logs of the victims are no longer read."""
        self.excuse(victims, self.agents)
        self.agents = others(self.agents, *victims)

    def await_failed(self, label, names, start, viewers=None, limit_seconds=None):
        self._measure(
            label,
            start,
            lambda: all(self._failed[viewer.name] >= set(names) for viewer in viewers or self.agents),
            limit_seconds or self.limit_seconds,
        )

    def await_recovery(self, start):
        self._measure(
            "recovered", start, lambda: not any(self._failed[viewer.name] for viewer in self.agents), self.limit_seconds
        )

    def false_failures(self):
        """Returns the number of false failure episodes by member: the most that one viewer with a working path has logged."""
        self._read_logs()
        episodes = {}
        for (_, member), count in self._false.items():
            episodes[member] = max(count, episodes.get(member, 0))
        return episodes

    def _measure(self, label, start, condition, limit_seconds):
        while True:
            late = time.monotonic() - start > limit_seconds
            self._read_logs()
            elapsed = time.monotonic() - start
            if condition() or late:
                self.seconds[label] = elapsed if condition() else None
                self.limits[label] = limit_seconds
                return
            time.sleep(min(0.05, max(0.001, elapsed / 50)))  # a resolution of 2%, and of 1 ms at best

    def _read_logs(self):
        expect(self.stage.remaining() > 0, "the scenario exceeded its time limit")
        for agent in self.agents:
            if agent.process.poll() is not None:
                raise Failure(f"{agent.name} exited with status {agent.process.returncode}: {agent.log_tail()}")
            path, offset = self.stage.directory / agent.log_name, self._offsets.get(agent.name, 0)
            if path.stat().st_size == offset:
                continue
            with path.open("rb") as log:
                log.seek(offset)
                text = log.read()
            text = text[: text.rfind(b"\n") + 1]
            self._offsets[agent.name] = offset + len(text)
            for event, member in re.findall(r"EventMember(Failed|Join): (\S+)", text.decode(errors="replace")):
                if event == "Join":
                    self._failed[agent.name].discard(member)
                    continue
                self._failed[agent.name].add(member)
                if (agent.name, member) not in self._excused:
                    self._false[agent.name, member] += 1


def vanish(trial, members, victims):
    trial.silence(trial.start(members)[-victims:])


def vanish_then_one_more(trial):
    vanish(trial, 18, 6)
    trial.hold(5)
    trial.silence(trial.agents[-1:], "next failure")


def killed(trial, members, victims):
    trial.kill(trial.start(members)[-victims:])


def killed_gateway(trial):
    """An agent with 200 hosted members, which have no detection time, is killed. Returns that agent."""
    needs(trial.kind == "starling", "Serf has no hosted members")
    (gateway,) = trial.add(1, flags=[f"-detect={DETECT}", "-host-members=device:200", "-hosted-max=256"])
    trial.start(4)
    hosted = set(gateway.members()) - set(names_of(trial.agents))
    trial.stage.expect_all_alive(trial.agents, names=[*hosted, *names_of(trial.agents)])
    trial.hold(2)  # observers refresh their targets once a second
    trial.kill([gateway], hosted)
    return gateway


def hold_then_silence(trial, victim):
    """Keeps the fault for its duration, then silences a member to measure detection under the fault."""
    trial.hold()
    trial.silence([victim])


def uniform_loss(trial, members, percent):
    agents = trial.start(members)
    trial.inject([f"numgen random mod 100 < {percent} drop"])
    hold_then_silence(trial, agents[-1])


def broken_zone_link(trial):
    """The zones of 11 and 5 members cannot reach each other. The zone of 4 reaches both."""
    large, small, third = trial.add(11), trial.add(5), trial.add(4)
    trial.start()
    trial.excuse(large, small)
    trial.inject(both_ways(large, small))
    hold_then_silence(trial, third[-1])


def third_cannot_receive(trial):
    agents = trial.start(18)
    cut = agents[-6:]
    trial.remove(cut)
    start = trial.inject(one_way(agents, cut))
    trial.await_failed("detected", names_of(cut), start)
    trial.hold(start + trial.fault_seconds - time.monotonic())


def reject_between_two(trial):
    """A firewall rejects all packets between two members: TCP with a reset, and UDP with an ICMP error."""
    agents = trial.start(4)
    one, two = agents[:1], agents[1:2]
    trial.excuse(one, two)
    trial.inject(both_ways(one, two, "meta l4proto tcp reject with tcp reset") + both_ways(one, two, "reject"))
    # An idle connection would meet the rule only at its next keep-alive, about a minute later.
    for agent, peer in (one + two, two + one):
        trial.stage.run([*agent.prefix, "ss", "--kill", "--tcp", "dst", peer.address])
    hold_then_silence(trial, agents[-1])


def udp_blocked(trial):
    """One member can use only TCP. It receives no gossip, so the measured time excludes it."""
    agents = trial.start(6 - len(trial.agents))
    trial.inject(both_ways(agents[-1:], agents, "meta l4proto udp drop"))
    trial.hold()
    trial.silence(agents[-2:-1], viewers=agents[:-2])


def udp_blocked_to_serf(trial):
    """Three agents of the trial's kind observe three Serf members, one of which can use only TCP."""
    trial.add(3, flags=[f"-detect={DETECT}", f"-detect-others={DETECT}"])
    trial.add(3, "serf")
    udp_blocked(trial)


def latency_step(trial):
    """The round trip to one member rises to 600 ms."""
    (slow,) = trial.add(1, round_trip=0.6)
    agents = trial.start(4)
    trial.router.slow_down(slow)
    hold_then_silence(trial, agents[-1])


def healed_partition(trial, members, cut_seconds=20):
    """A third of the members are cut off, and then reconnected."""
    majority, minority = trial.add(members - members // 3), trial.add(members // 3)
    trial.start()
    trial.excuse(majority, minority)
    start = trial.inject(both_ways(majority, minority))
    trial.await_failed("detected", names_of(minority), start, majority, cut_seconds)
    trial.hold(start + cut_seconds - time.monotonic())
    trial.await_recovery(trial.heal())
    trial.hold(5)  # dead messages from the time of the partition may still be queued

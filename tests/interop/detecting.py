"""Heartbeat failure detection (the `detect` tag): detection latency and false positives.

starling agents are the observers. Real Serf agents are monitored, vote in quorum probes, and receive the resulting updates.

Agents use the wan profile, in which SWIM takes more than 30 s to declare a member dead. A failure that is detected within
seconds was therefore detected by heartbeats. A check that expects no failure ends with a real one, to prove that the
observers were active.
"""
import pathlib
import re
import secrets
import signal
import socket
import time

from harness import EACH_KIND, PROFILES, Failure, Skip, check, expect, expect_equal
from packed import pack

# The default detection time of all members, in seconds.
WITHIN = 2.0
# Slack that is added to measured times, for other load on the machine.
SLOW_SECONDS = 3.0
# The time until heartbeats cover all members. An observer refreshes its targets once a second, sends the first heartbeat
# within a quarter of the detection time, and never fails a target that has not acked yet.
WARMUP_SECONDS = 2.0


class Logs:
    """The log output of some agents since this object was created. Checks poll logs because a client is slow to start."""

    def __init__(self, agents):
        self.paths = {agent.name: agent.stage.directory / agent.log_name for agent in agents}
        self._begin = {name: path.stat().st_size if path.exists() else 0 for name, path in self.paths.items()}

    def of(self, name):
        with self.paths[name].open("rb") as log:
            log.seek(self._begin[name])
            return log.read().decode(errors="replace")

    def wait(self, event, names, seconds, every=0.02):
        """Waits until every log contains the event for all of `names`. Returns the elapsed seconds."""
        start = time.monotonic()
        missing = {(viewer, name) for viewer in self.paths for name in names}
        while True:
            late = time.monotonic() - start > seconds
            for viewer in {viewer for viewer, _ in missing}:
                text = self.of(viewer)
                missing -= {(viewer, name) for name in re.findall(rf"{event}: (\S+)", text)}
            took = time.monotonic() - start
            if not missing:
                return took
            if late:
                raise Failure(
                    f"{event} is missing {len(missing)} times after {took:.1f} s, for example for "
                    f"{min(missing)[1]} at {min(missing)[0]}"
                )
            time.sleep(every)

    def expect_failed_only(self, names=(), why=""):
        """Expects that no agent marked a member outside `names` as failed. `why` adds a possible cause to the message."""
        for viewer in self.paths:
            text = self.of(viewer)
            wrong = set(re.findall(r"EventMemberFailed: (\S+)", text)) - set(names)
            if wrong:
                reasons = sorted(
                    {
                        line.split("] ", 1)[1]
                        for name in self.paths
                        for line in self.of(name).splitlines()
                        if "memberlist: Marking" in line and any(f" {each} as failed" in line for each in wrong)
                    }
                )
                raise Failure(
                    "; ".join(
                        filter(None, [f"{viewer} marked {', '.join(sorted(wrong))} as failed", why, *reasons[:3]])
                    )
                )


def cluster(stage, kinds, make=None, within=f"{WITHIN:g}s", profile="wan"):
    """Starts a cluster of these kinds and waits until heartbeats run. `make` creates each agent, for example in a namespace."""
    make = make or stage.agent
    tags = {"detect": within} if within else {}
    # Use a long reconnect interval, because Serf's reconnects would also revive failed members.
    options = {"tags": tags, "profile": profile, "handle": None, "config": {"reconnect_interval": "10m"}}
    agents = [make(kind, f"{kind}-{number}", **options) for number, kind in enumerate(kinds, 1)]
    start_all(agents)
    if within:
        await_heartbeats(stage, agents)
    return agents


def start_all(agents):
    """Starts the agents concurrently and waits until each has seen all join.

    Gossip can miss a member. So once the first agent knows all members, the last agent does a push/pull with every other
    one.
    """
    logs, first = Logs(agents), Logs(agents[:1])
    agents[0].start()
    for agent in agents[1:]:
        agent.start(join=agents[:1], wait=False)
    for agent in agents[1:]:
        agent.wait_ready()
    first.wait("EventMemberJoin", names_of(agents), 40)
    for peers in agents[:1], agents[1:-1]:
        if peers:
            agents[-1].do("join", *[peer.address for peer in peers])
    logs.wait("EventMemberJoin", names_of(agents), 40)


def await_heartbeats(stage, agents):
    """Waits until every starling agent sends heartbeats. An agent picks its first targets one probe interval after startup."""
    for agent in agents:
        if agent.kind == "starling":
            stage.wait(
                f"{agent.name} sends heartbeats", lambda: (counter(agent, "heartbeats_sent") > 0, "no heartbeats"), 10
            )
    time.sleep(WARMUP_SECONDS)


def others(agents, *victims):
    return [agent for agent in agents if agent not in victims]


def names_of(agents):
    return [agent.name for agent in agents]


def time_to_fail(agents, victims, act, seconds=WITHIN + SLOW_SECONDS):
    """Calls `act` and expects all other agents to mark exactly the victims as failed within `seconds`. Returns the time taken."""
    logs = Logs(others(agents, *victims))
    start = time.monotonic()
    act()
    logs.wait("EventMemberFailed", names_of(victims), start + seconds - time.monotonic())
    took = time.monotonic() - start
    logs.expect_failed_only(names_of(victims))
    return took


def time_to_return(agents, victims, act, seconds=2 * WITHIN + SLOW_SECONDS):
    logs = Logs(others(agents, *victims))
    start = time.monotonic()
    act()
    logs.wait("EventMemberJoin", names_of(victims), start + seconds - time.monotonic())
    return time.monotonic() - start


def expect_pause_detected(agents, victim):
    """Pauses `victim` and expects prompt detection. Proves that the observers were active in a check that expects no failure."""
    return f"then {victim.name} was paused and detected after {time_to_fail(agents, [victim], victim.pause):.1f} s"


def brief_fault(stage, begin, seconds, end, prefix=()):
    """Runs the shell commands `begin` and `end`, `seconds` apart. Returns the duration of the fault.

    The shell keeps the time, because a stall of the harness would prolong the fault until it is rightly detected. With
    setsid, the shell does not share the harness's scheduling group.
    """
    script = f"TIMEFORMAT=%R; time {{ {begin}; sleep {seconds:g}; {end}; }}"
    done = stage.run([*prefix, "env", "LC_ALL=C", "bash", "-ec", script], start_new_session=True)
    expect(done.returncode == 0, f"{script}: {done.stderr}")
    return float(done.stderr.split()[-1])


@check(60, EACH_KIND)
def detect_paused_process_and_its_recovery(stage, kind):
    """All members mark a paused process as failed within its detection time, and as alive soon after it resumes."""
    agents = cluster(stage, ["starling", "serf"] * 4)
    all_logs = Logs(agents)
    victim = [agent for agent in agents if agent.kind == kind][-1]
    failed = time_to_fail(agents, [victim], victim.pause)
    time.sleep(1)
    back = time_to_return(agents, [victim], victim.resume)
    time.sleep(WITHIN)
    all_logs.expect_failed_only([victim.name])  # the resumed victim must not blame its own pause on its peers
    return f"detected after {failed:.1f} s, recovered after {back:.1f} s"


@check(60, {profile: (profile,) for profile in PROFILES})
def detect_sends_urgent_updates(stage, profile):
    """Each starling agent forwards a failure to its ring successors as an urgent update, regardless of what gossip has sent."""
    agents = cluster(stage, ["starling"] * 3 + ["serf"] * 5, profile=profile)
    starlings = agents[:3]
    before = [counter(starling, "urgent_packets") for starling in starlings]
    took = time_to_fail(agents, agents[-1:], agents[-1].pause)
    sent = [counter(starling, "urgent_packets") - earlier for starling, earlier in zip(starlings, before)]
    expect(all(sent), f"detected after {took:.1f} s, but not every starling agent sent urgent packets: {sent}")
    return f"detected after {took:.1f} s, urgent packets sent: {sent}"


@check(70)
def detect_tolerates_short_pauses(stage):
    """Twenty pauses, each shorter than half the detection time, cause no failure."""
    agents = cluster(stage, ["starling", "serf"] * 3)
    all_logs = Logs(agents)
    sleepers = " ".join(str(agent.process.pid) for agent in agents[-2:])
    longest = 0.0
    for _ in range(20):
        longest = max(longest, brief_fault(stage, f"kill -STOP {sleepers}", 0.35 * WITHIN, f"kill -CONT {sleepers}"))
        time.sleep(0.2)
    time.sleep(WITHIN)
    all_logs.expect_failed_only(why=f"the longest pause was {longest:.2f} s")
    # The pauses have raised the detection time of the sleepers, so the real failure needs another member.
    return f"the longest pause was {longest:.2f} s; " + expect_pause_detected(agents, agents[0])


@check(70, EACH_KIND)
def detect_killed_process_and_its_restart(stage, kind):
    """All members detect a crash within the detection time, and see the restart soon afterward."""
    agents = cluster(stage, ["starling", "serf"] * 4)
    victim = [agent for agent in agents if agent.kind == kind][-1]
    failed = time_to_fail(agents, [victim], victim.kill)
    back = time_to_return(agents, [victim], lambda: victim.start(join=agents[:1], wait=False))
    return f"detected after {failed:.1f} s, recovered {back:.1f} s after the restart"


@check(60, {"tag": (True,), "detect-others": (False,)})
def detect_serf_failures_with_three_observers(stage, tagged):
    """Three starling agents can monitor twelve Serf agents, through either the `detect` tag or -detect-others."""

    def make(kind, name, **options):
        return stage.agent(
            kind, name, args=[] if tagged or kind == "serf" else [f"-detect-others={WITHIN:g}s"], **options
        )

    agents = cluster(stage, ["starling"] * 3 + ["serf"] * 12, make, f"{WITHIN:g}s" if tagged else None)
    if not tagged:
        await_heartbeats(stage, agents)
    times = []
    for _ in range(3):
        victim = agents.pop()
        times.append(f"{time_to_fail(agents, [victim], victim.pause):.1f}")
    return f"detected after {', '.join(times)} s"


@check(60)
def detect_exit_by_liveness_connection(stage):
    """A closed liveness connection reveals the exit of a starling process long before its heartbeats time out."""
    agents = cluster(stage, ["starling", "serf"] * 3, within="12s")
    time.sleep(3)  # a quarter of the detection time
    victim = agents[-2]
    took = time_to_fail(agents, [victim], victim.process.kill, SLOW_SECONDS)
    expect(
        sum(counter(agent, "process_exits_detected") for agent in agents[:-2:2]) > 0,
        "no agent detected the process exit",
    )
    return f"detected after {took:.2f} s"


@check(60)
def detect_hosted_process_crashes(stage):
    """Two hosted processes crash and one restarts. An immediate handler reports both; a delayed handler reports only the
    other.
    """

    def make(kind, name, **options):
        handlers = [
            f"-event-handler=member-failed{delay}=cut -f1 >> {stage.directory}/failed{delay}" for delay in ("", "+5s")
        ]
        return stage.agent(kind, name, args=handlers if name == "starling-1" else [], **options)

    agents = cluster(stage, ["starling", "serf", "starling"], make, within=None, profile="lan")

    def start(name):
        logs, process = Logs(agents), stage.spawn(["sleep", "600"], f"{name}.log")
        agents[-1].do("host", name, f"-pid={process.pid}", "-tag=detect=1s")
        logs.wait("EventMemberJoin", [name], 40)
        return process

    def handled(delay):
        file = stage.directory / f"failed{delay}"
        return sorted(file.read_text().split()) if file.exists() else []

    processes = [start("web"), start("db")]
    logs = Logs(agents)
    for process in processes:
        process.kill()
    took = logs.wait("EventMemberFailed", ["db", "web"], SLOW_SECONDS)
    stage.wait(
        "the immediate handler reports both failures", lambda: (handled("") == ["db", "web"], handled("")), SLOW_SECONDS
    )
    start("web")
    stage.wait("the delayed handler runs", lambda: ("db" in handled("+5s"), handled("+5s")), 10)
    expect_equal(handled("+5s"), ["db"], "members that were still failed after the delay")
    logs.expect_failed_only(["db", "web"])
    return f"detected after {took:.2f} s"


@check(60, EACH_KIND)
def detect_false_dead_message_is_refuted(stage, kind):
    """A dead message without a quorum probe, as Serf or any key holder can send, is accepted and then quickly refuted."""
    agents = cluster(stage, ["starling", "serf"] * 3)
    victim = [agent for agent in agents if agent.kind == kind][-1]

    def accuse():
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            sender.sendto(
                b"\x05" + pack({"From": agents[1].name, "Incarnation": 2**31, "Node": victim.name}),
                (agents[0].address, 7946),
            )

    back = time_to_return(agents[:1], [victim], accuse)
    stage.extra_timeout = 0
    stage.expect_all_alive(agents, 2 * WITHIN + SLOW_SECONDS)
    return f"recovered after {back:.2f} s"


@check(40)
def detect_time_is_raised_to_the_minimum(stage):
    """A detection time of 1 ns is raised to 20 ms, which bounds the heartbeat rate."""
    observer = stage.started("starling", handle=None)
    start = time.monotonic()
    target = stage.started("serf", join=[observer], tags={"detect": "1ns,dry-run"}, handle=None)
    await_heartbeats(stage, [observer])
    explained = observer.do("explain", target.name)
    expect("within 20ms" in explained, f"unexpected output of explain: {explained}")
    rate = counter(observer, "heartbeats_sent") / (time.monotonic() - start)
    expect(rate <= 16 / 0.02, f"{rate:.0f} heartbeats per second")  # the rate while acks are missing


@check(60)
def detect_crash_despite_address_reuse(stage):
    """A new process at the address of a crashed member does not keep that member alive."""
    agents = cluster(stage, ["starling", "serf"] * 3)
    victim = agents[-2]

    def replace():
        victim.kill()
        stage.agent("starling", "replacement", address=victim.address, profile="wan", handle=None).start(wait=False)

    return f"detected after {time_to_fail(agents, [victim], replace):.1f} s"


@check(60, {"crash": (signal.SIGKILL,), "power-loss": (signal.SIGSTOP,)})
def detect_rack_failure(stage, how):
    """A third of the members fail at once. SIGSTOP simulates a power loss, in which no kernel closes the liveness connections."""
    agents = cluster(stage, ["starling", "serf"] * 6)
    rack = agents[-4:]

    def kill():
        for victim in rack:
            victim.signal(how)

    # A third of the voters are down too, so some quorum probes have to be repeated.
    return f"four of twelve detected after {time_to_fail(agents, rack, kill, 2.2 * WITHIN + SLOW_SECONDS):.1f} s"


def counter(agent, name):
    found = re.search(rf'"{name}":(\d+)', agent.do("info", "-format=json"))
    expect(found, f"{agent.name} has no counter {name}")
    return int(found[1])


class CpuLimit:
    """A cgroup whose processes share 5% of one CPU, granted as one slice per second."""

    def __init__(self, stage):
        name = f"starling-{secrets.token_hex(3)}"
        second, root = 1_000_000, pathlib.Path("/sys/fs/cgroup")
        is_v1 = (root / "cpu").is_dir()  # cgroup v1
        self.directory = root / "cpu" / name if is_v1 else root / name
        try:
            self.directory.mkdir()
            stage.at_end(self.directory.rmdir)
            if is_v1:
                (self.directory / "cpu.cfs_period_us").write_text(str(second))
                (self.directory / "cpu.cfs_quota_us").write_text(str(second // 20))
            else:
                (self.directory / "cpu.max").write_text(f"{second // 20} {second}")
        except OSError as error:
            raise Skip(f"cannot create a CPU cgroup: {error}") from None

    def add(self, process):
        (self.directory / "cgroup.procs").write_text(str(process.pid))

    def free(self):
        limit = self.directory / "cpu.cfs_quota_us"
        if limit.exists():
            limit.write_text("-1")
        else:
            (self.directory / "cpu.max").write_text("max")


@check(80)
def detect_starved_observer_fails_no_peer(stage):
    """A starling agent that is starved of CPU marks no peer as failed. Its peers may mark it as failed."""
    group = CpuLimit(stage)
    agents = cluster(stage, ["starling", "serf"] * 3, within="1s")
    all_logs = Logs(agents)
    starved, victim = agents[2], agents[-1]
    busy = stage.spawn(["sh", "-c", "while :; do :; done"], "busy")
    group.add(busy)
    group.add(starved.process)
    time.sleep(15)
    all_logs.expect_failed_only([starved.name])
    accused = f"EventMemberFailed: {starved.name} " in all_logs.of(agents[0].name)
    busy.kill()
    group.free()
    time.sleep(2)
    return f"the starved agent was{'' if accused else ' not'} marked failed; " + expect_pause_detected(
        others(agents, starved), victim
    )


@check(60)
def detect_dry_run_only_logs(stage):
    """In a dry run, missed heartbeats are logged but no member is marked failed."""
    agents = cluster(stage, ["starling", "serf"] * 3, within=f"{WITHIN:g}s,dry-run")
    all_logs = Logs(agents)
    victim = agents[-1]
    victim.pause()
    time.sleep(2 * WITHIN)
    victim.resume()
    line = f"Dry run: would mark {victim.name} as failed, no heartbeat ack for"

    def logged():
        return any(line in all_logs.of(agent.name) for agent in agents), "no such line"

    stage.extra_timeout = 0
    stage.wait(f"an agent logs {line!r}", logged, WITHIN + SLOW_SECONDS)
    all_logs.expect_failed_only()
    return re.search(rf"{re.escape(line)} \S+", "".join(all_logs.of(agent.name) for agent in agents))[0]


@check(60, EACH_KIND)
def detect_tag_takes_effect_at_run_time(stage, kind):
    """The `detect` tag takes effect when it is set, and only for the member that has it."""
    agents = cluster(stage, ["starling", "serf"] * 3, within=None)
    victim, untagged = [agent for agent in agents if agent.kind == kind][-2:]
    logs = Logs(others(agents, victim))
    victim.do("tags", "-set", f"detect={WITHIN:g}s")
    # Gossip can miss a member, and the next periodic push/pull is up to a minute away.
    victim.do("join", *[peer.address for peer in others(agents, victim)])
    logs.wait("EventMemberUpdate", [victim.name], 10)
    await_heartbeats(stage, others(agents, victim))
    untagged.pause()
    took = time_to_fail(others(agents, untagged), [victim], victim.pause)
    return f"detected after {took:.1f} s; {untagged.name}, paused as long but without the tag, was not marked failed"


@check(30)
def detect_tag_without_unit_logs_warning(stage):
    """An invalid `detect` tag logs a warning, because the operator would otherwise assume that the member is monitored."""
    agent = stage.started("starling", "a", args=["-tag=detect=1s"])
    agent.do("host", "lamp", "-tag=detect=fast")
    agent.do("tags", "-set=detect=500")
    agent.expect_logged("Ignoring tag detect=fast of lamp: expected a duration")
    agent.expect_logged("Ignoring tag detect=500 of a: expected a duration")
    expect("detect=1s" not in agent.log(), "the agent warned about a valid detection time")

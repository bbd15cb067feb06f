"""Members with a detection time: how soon their failure is known, and what must not look like one. Starlings watch, real serf
agents are watched, sit on quorum_probes and hear of it.

Agents have the wan profile, in which memberlist's own verdict takes more than half a minute: a failure that is known within
seconds was found by those who watch. Where nothing is to happen, a real failure follows, to show that somebody had an eye on it.
"""
import pathlib
import re
import secrets
import signal
import socket
import time

from harness import EACH_KIND, PROFILES, Failure, Skip, check, expect, expect_equal
from packed import pack

# The detection time of all members, where a check does not say otherwise.
WITHIN = 2.0
# What other work on the machine may add to a time that is judged.
SLOW_SECONDS = 3.0
# Starlings look once a second for those whom they are to watch, ask each for the first time within a quarter of its detection
# time, and judge nobody who has never answered them.
ACQUAINTED_SECONDS = 2.0


class Logs:
    """What the logs of some agents say, from now on. Questions come through the logs since an agent's clients take long to start."""

    def __init__(self, agents):
        self.paths = {agent.name: agent.stage.directory / agent.log_name for agent in agents}
        self._begin = {name: path.stat().st_size if path.exists() else 0 for name, path in self.paths.items()}

    def of(self, name):
        with self.paths[name].open("rb") as log:
            log.seek(self._begin[name])
            return log.read().decode(errors="replace")

    def wait(self, event, names, seconds, every=0.02):
        """Until each log has told of the event for all these names. Returns how long that took."""
        start = time.monotonic()
        open_ones = {(viewer, name) for viewer in self.paths for name in names}
        while True:
            late = time.monotonic() - start > seconds
            for viewer in {viewer for viewer, _ in open_ones}:
                text = self.of(viewer)
                open_ones -= {(viewer, name) for name in re.findall(rf"{event}: (\S+)", text)}
            took = time.monotonic() - start
            if not open_ones:
                return took
            if late:
                raise Failure(f"{event} not everywhere after {took:.1f} s: {len(open_ones)} are missing, such as that of "
                              f"{min(open_ones)[1]} at {min(open_ones)[0]}")
            time.sleep(every)

    def expect_failed_only(self, names=(), why=""):
        """Nobody called anybody else failed; `why` it may have happened."""
        for viewer in self.paths:
            text = self.of(viewer)
            wrong = set(re.findall(r"EventMemberFailed: (\S+)", text)) - set(names)
            if wrong:
                verdicts = sorted({line.split("] ", 1)[1] for name in self.paths for line in self.of(name).splitlines()
                                   if "memberlist: Marking" in line and any(f" {each} as failed" in line for each in wrong)})
                raise Failure("; ".join(filter(None, [f"{', '.join(sorted(wrong))} failed for {viewer}", why, *verdicts[:3]])))


def cluster(stage, kinds, make=None, within=f"{WITHIN:g}s", profile="wan"):
    """Agents of these kinds, acquainted with each other. `make` makes them, on a stage of its own."""
    make = make or stage.agent
    tags = {"detect": within} if within else {}
    # Serf's reconnects would bring the failed back as well.
    options = {"tags": tags, "profile": profile, "handle": None, "config": {"reconnect_interval": "10m"}}
    agents = [make(kind, f"{kind}-{number}", **options) for number, kind in enumerate(kinds, 1)]
    start_all(agents)
    if within:
        get_acquainted(stage, agents)
    return agents


def start_all(agents):
    """At the same time. When the first one knows all the last one tells the others: gossip misses somebody now and then."""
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


def get_acquainted(stage, agents):
    """Until all starlings watch somebody. They begin to look a probe interval after their start."""
    for agent in agents:
        if agent.kind == "starling":
            stage.wait(f"{agent.name} watches", lambda: (counter(agent, "heartbeats_sent") > 0, "no pings"), 10)
    time.sleep(ACQUAINTED_SECONDS)


def others(agents, *victims):
    return [agent for agent in agents if agent not in victims]


def names_of(agents):
    return [agent.name for agent in agents]


def time_to_fail(agents, victims, act, seconds=WITHIN + SLOW_SECONDS):
    """Acts; all others are to hear soon that the victims have failed."""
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


def expect_watched(agents, victim):
    """After a check in which nothing was to happen: a real failure is known soon."""
    return f"then {victim.name} stopped, known after {time_to_fail(agents, [victim], victim.pause):.1f} s"


@check(60, EACH_KIND, about_time=True)
def detect_stopped(stage, kind):
    """A process that stands still is failed everywhere within its detection time, and back soon after it goes on."""
    agents = cluster(stage, ["starling", "serf"] * 4)
    everything = Logs(agents)
    victim = [agent for agent in agents if agent.kind == kind][-1]
    failed = time_to_fail(agents, [victim], victim.pause)
    time.sleep(1)
    back = time_to_return(agents, [victim], victim.resume)
    time.sleep(WITHIN)
    everything.expect_failed_only([victim.name])  # nor has the sleeper, when it woke, taken its own silence for the others'
    return f"known after {failed:.1f} s, back after {back:.1f} s"


@check(60, {profile: (profile,) for profile in PROFILES}, about_time=True)
def detect_told_at_once(stage, profile):
    """Starlings that hear of a failure tell those that follow them, whatever gossip has sent already: nobody is left to chance."""
    agents = cluster(stage, ["starling"] * 3 + ["serf"] * 5, profile=profile)
    starlings = agents[:3]
    before = [counter(starling, "urgent_packets") for starling in starlings]
    took = time_to_fail(agents, agents[-1:], agents[-1].pause)
    told = [counter(starling, "urgent_packets") - earlier for starling, earlier in zip(starlings, before)]
    expect(all(told), f"known after {took:.1f} s, but the starlings told only {told} of their followers")
    return f"known after {took:.1f} s, {told} followers told"


@check(70, about_time=True)
def detect_short_pauses(stage):
    """Twenty pauses that are shorter than half the detection time lead to nothing."""
    agents = cluster(stage, ["starling", "serf"] * 3)
    everything = Logs(agents)
    sleepers = agents[-2:]
    longest = 0.0
    for _ in range(20):
        start = time.monotonic()
        for sleeper in sleepers:
            sleeper.pause()
        time.sleep(0.35 * WITHIN)
        for sleeper in sleepers:
            sleeper.resume()
        longest = max(longest, time.monotonic() - start)
        time.sleep(0.2)
    time.sleep(WITHIN)
    everything.expect_failed_only(why=f"the longest pause was {longest:.2f} s")
    return f"the longest pause was {longest:.2f} s; " + expect_watched(agents, sleepers[0])


@check(70, EACH_KIND, about_time=True)
def detect_killed(stage, kind):
    """A crash is known everywhere within the detection time, and so is the restart."""
    agents = cluster(stage, ["starling", "serf"] * 4)
    victim = [agent for agent in agents if agent.kind == kind][-1]
    failed = time_to_fail(agents, [victim], victim.kill)
    back = time_to_return(agents, [victim], lambda: victim.start(join=agents[:1], wait=False))
    return f"known after {failed:.1f} s, back {back:.1f} s after its restart"


@check(60, {"tag": (True,), "detect-others": (False,)}, about_time=True)
def detect_among_serfs(stage, tagged):
    """Three starlings are enough for twelve serf agents, whether these have the tag or the starlings are told to watch all."""
    def make(kind, name, **options):
        return stage.agent(kind, name, args=[] if tagged or kind == "serf" else [f"-detect-others={WITHIN:g}s"], **options)
    agents = cluster(stage, ["starling"] * 3 + ["serf"] * 12, make, f"{WITHIN:g}s" if tagged else None)
    if not tagged:
        get_acquainted(stage, agents)
    times = []
    for _ in range(3):
        victim = agents.pop()
        times.append(f"{time_to_fail(agents, [victim], victim.pause):.1f}")
    return f"known after {', '.join(times)} s"


@check(60, about_time=True)
def detect_by_tether(stage):
    """The end of a starling's process is known long before its silence could count."""
    agents = cluster(stage, ["starling", "serf"] * 3, within="12s")
    time.sleep(3)  # a quarter of that
    victim = agents[-2]
    took = time_to_fail(agents, [victim], victim.process.kill, SLOW_SECONDS)
    expect(sum(counter(agent, "process_exits_detected") for agent in agents[:-2:2]) > 0, "nobody has seen its process end")
    return f"known after {took:.2f} s"


@check(60, about_time=True)
def detect_applications(stage):
    """Two applications crash, and one is started again. One handler hears of both, one with a delay only of the other."""
    def make(kind, name, **options):
        handlers = [f"-event-handler=member-failed{delay}=cut -f1 >> {stage.directory}/failed{delay}" for delay in ("", "+5s")]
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
    stage.wait("a handler hears of both", lambda: (handled("") == ["db", "web"], handled("")), SLOW_SECONDS)
    start("web")
    stage.wait("the handler with a delay runs", lambda: ("db" in handled("+5s"), handled("+5s")), 10)
    expect_equal(handled("+5s"), ["db"], "who was still failed")
    logs.expect_failed_only(["db", "web"])
    return f"known after {took:.2f} s"


@check(60, about_time=True)
def detect_mass_restart(stage):
    """Most members crash at once, so that no jury is left, and start again: each is failed for as long as it is away."""
    agents = cluster(stage, ["starling"] * 9, profile="lan")
    everything, victims = Logs(agents), agents[3:]
    # Those whose watchers have died with them are left to SWIM.
    failed = time_to_fail(agents, victims, lambda: [victim.process.kill() for victim in victims], 90)
    for victim in victims:
        victim.kill()
    back = time_to_return(agents, victims, lambda: [victim.start(join=agents[:1], wait=False) for victim in victims])
    stage.expect_all_alive(agents)
    everything.expect_failed_only(names_of(victims))
    return f"six of nine known after {failed:.1f} s, back after {back:.1f} s"


@check(60, EACH_KIND, about_time=True)
def detect_wrongly_accused(stage, kind):
    """A `dead` without a jury, as serf agents say it and any insider can, is believed, and soon refuted."""
    agents = cluster(stage, ["starling", "serf"] * 3)
    victim = [agent for agent in agents if agent.kind == kind][-1]

    def accuse():
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            sender.sendto(b"\x05" + pack({"From": agents[1].name, "Incarnation": 100, "Node": victim.name}), (agents[0].address, 7946))
    back = time_to_return(agents[:1], [victim], accuse)
    stage.patience = 0
    stage.expect_all_alive(agents, 2 * WITHIN + SLOW_SECONDS)
    return f"back after {back:.2f} s"


@check(40)
def detect_shortest_time(stage):
    """A tag that asks for a nanosecond gets 20 ms, and no storm of pings."""
    watcher = stage.started("starling", handle=None)
    start = time.monotonic()
    hasty = stage.started("serf", join=[watcher], tags={"detect": "1ns,trial"}, handle=None)
    get_acquainted(stage, [watcher])
    explained = watcher.do("explain", hasty.name)
    expect("within 20ms" in explained, f"explain says {explained}")
    rate = counter(watcher, "heartbeats_sent") / (time.monotonic() - start)
    expect(rate <= 16 / 0.02, f"{rate:.0f} pings a second")  # as many as during a doubt


@check(60, about_time=True)
def detect_stranger_at_the_address(stage):
    """Another process at the address of one that crashed does not answer for it."""
    agents = cluster(stage, ["starling", "serf"] * 3)
    victim = agents[-2]

    def replace():
        victim.kill()
        stage.agent("starling", "stranger", address=victim.address, profile="wan", handle=None).start(wait=False)
    return f"known after {time_to_fail(agents, [victim], replace):.1f} s"


@check(60, {"crashes": (signal.SIGKILL,), "silent": (signal.SIGSTOP,)}, about_time=True)
def detect_rack(stage, how):
    """A third of all members dies at once. Without power no kernel closes a tether."""
    agents = cluster(stage, ["starling", "serf"] * 6)
    rack = agents[-4:]

    def kill():
        for victim in rack:
            victim.signal(how)
    # Juries lack a third as well, so that some of them have to be called again.
    return f"four of twelve known after {time_to_fail(agents, rack, kill, 2.2 * WITHIN + SLOW_SECONDS):.1f} s"


def counter(agent, name):
    found = re.search(rf'"{name}": "(\d+)"', agent.do("info", "-format=json"))
    expect(found, f"{agent.name} counts no {name}")
    return int(found[1])


class Starved:
    """A control group whose processes get a twentieth of a processor together, in one piece each second."""

    def __init__(self, stage):
        name = f"starling-{secrets.token_hex(3)}"
        second, root = 1_000_000, pathlib.Path("/sys/fs/cgroup")
        old = (root / "cpu").is_dir()  # version 1 of control groups
        self.directory = root / "cpu" / name if old else root / name
        try:
            self.directory.mkdir()
            stage.at_end(self.directory.rmdir)
            if old:
                (self.directory / "cpu.cfs_period_us").write_text(str(second))
                (self.directory / "cpu.cfs_quota_us").write_text(str(second // 20))
            else:
                (self.directory / "cpu.max").write_text(f"{second // 20} {second}")
        except OSError as error:
            raise Skip(f"no control group for processor time: {error}") from None

    def add(self, process):
        (self.directory / "cgroup.procs").write_text(str(process.pid))

    def free(self):
        limit = self.directory / "cpu.cfs_quota_us"
        if limit.exists():
            limit.write_text("-1")
        else:
            (self.directory / "cpu.max").write_text("max")


@check(80, about_time=True)
def detect_starved_watcher(stage):
    """A starling that gets the processor for moments only, beside a busy loop, calls nobody failed. Others may say so of it."""
    group = Starved(stage)
    agents = cluster(stage, ["starling", "serf"] * 3, within="1s")
    everything = Logs(agents)
    hungry, victim = agents[2], agents[-1]
    busy = stage.spawn(["sh", "-c", "while :; do :; done"], "busy")
    group.add(busy)
    group.add(hungry.process)
    time.sleep(15)
    everything.expect_failed_only([hungry.name])
    accused = f"EventMemberFailed: {hungry.name} " in everything.of(agents[0].name)
    busy.kill()
    group.free()
    time.sleep(2)
    return f"it was{'' if accused else ' not'} called failed itself; " + expect_watched(others(agents, hungry), victim)


@check(60, about_time=True)
def detect_on_trial(stage):
    """On trial a silence leads to a line in the log, and to nothing else."""
    agents = cluster(stage, ["starling", "serf"] * 3, within=f"{WITHIN:g}s,trial")
    everything = Logs(agents)
    victim = agents[-1]
    victim.pause()
    time.sleep(2 * WITHIN)
    victim.resume()
    line = f"{victim.name} would have been called failed: it was silent for"

    def told():
        return any(line in everything.of(agent.name) for agent in agents), "no such line"
    stage.patience = 0
    stage.wait(f"a log says {line!r}", told, WITHIN + SLOW_SECONDS)
    everything.expect_failed_only()
    return re.search(rf"{re.escape(line)} \S+", "".join(everything.of(agent.name) for agent in agents))[0]


@check(60, EACH_KIND, about_time=True)
def detect_tag_set_later(stage, kind):
    """The tag counts from the moment at which it is set, and only for the member that has it."""
    agents = cluster(stage, ["starling", "serf"] * 3, within=None)
    victim, patient = [agent for agent in agents if agent.kind == kind][-2:]
    logs = Logs(others(agents, victim))
    victim.do("tags", "-set", f"detect={WITHIN:g}s")
    logs.wait("EventMemberUpdate", [victim.name], 10)
    get_acquainted(stage, others(agents, victim))
    patient.pause()
    took = time_to_fail(others(agents, patient), [victim], victim.pause)
    return f"known after {took:.1f} s; {patient.name}, which has no such tag, was silent as long"


@check(30)
def a_detection_time_without_a_unit_is_warned_of(stage):
    """A tag takes any text, but whoever has set this one believes that the member is watched."""
    agent = stage.started("starling", "a", args=["-tag=detect=1s"])
    agent.do("host", "lamp", "-tag=detect=fast")
    agent.do("tags", "-set=detect=500")
    agent.expect_logged("the tag detect=fast of lamp has no effect")
    agent.expect_logged("the tag detect=500 of a has no effect")
    expect("detect=1s" not in agent.log(), "a warning of a sound time")

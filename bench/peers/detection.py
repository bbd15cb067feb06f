"""Failure detection and idle cost beside Serf. Each agent has its own network namespace behind a router."""
import contextlib
import pathlib
import re
import sys
import tempfile
import time

from common import ROOT, Recorder, identity, program

sys.path.append(str(ROOT / "tests/interop"))
import degraded_scenarios as scenarios
import harness

LIMIT_SECONDS = 60
ETHERNET_HEADER_BYTES = 14
# name: (function, its arguments). The longest scenarios start first.
SCENARIOS = {
    "killed-majority": (scenarios.killed, 9, 6),
    "partition": (scenarios.healed_partition, 12),
    "half": (scenarios.vanish, 18, 9),
    "loss": (scenarios.uniform_loss, 5, 30),
    "zones": (scenarios.broken_zone_link,),
    "reject": (scenarios.reject_between_two,),
    "one-way": (scenarios.third_cannot_receive,),
    "udp": (scenarios.udp_blocked,),
    "latency": (scenarios.latency_step,),
    "third": (scenarios.vanish_then_one_more,),
}


class StoppableStage(harness.Stage):
    """A stage whose next command or poll raises an exception after a signal, so that its own thread removes every namespace."""

    def remaining(self):
        if Recorder.interrupted and not self.closed:
            raise InterruptedError
        return super().remaining()

    def run(self, command, seconds=15, **options):
        # A new session keeps the terminal's SIGINT from ending a command that creates or deletes a namespace.
        return super().run(command, seconds, start_new_session=True, **options)


@contextlib.contextmanager
def new_trial(system, fault_seconds):
    """`system` is serf, starling (with -detect=1s) or default (starling without it)."""
    kind, key = "serf" if system == "serf" else "starling", harness.new_key()
    harness.BINARIES[kind] = program(kind)

    def settings(number):
        name, tags = identity(number)
        return {"name": name, "tags": tags, "key": key}

    with (
        tempfile.TemporaryDirectory(prefix="detection-") as directory,
        contextlib.closing(StoppableStage(None, directory, fault_seconds + LIMIT_SECONDS)) as stage,
    ):
        yield scenarios.Trial(stage, kind, fault_seconds, LIMIT_SECONDS, settings=settings)


def outcome(trial):
    times = {
        label: f"> {trial.limits[label]}" if seconds is None else seconds for label, seconds in trial.seconds.items()
    }
    return times | {"false": sum(trial.false_failures().values())}


def usage(agents):
    """Returns the mean CPU time (ms), IP bytes sent and memory (MB) of the agents."""

    def of(process):
        sent_bytes, packets = map(int, (process / "net/dev").read_text().split("eth0:")[1].split()[8:10])
        kib = dict(re.findall(r"(\w+):\s+(\d+) kB", (process / "smaps_rollup").read_text()))
        return {
            "cpu": sum(int(path.read_text().split()[0]) for path in process.glob("task/*/schedstat")) / 1e6,
            "sent": sent_bytes - ETHERNET_HEADER_BYTES * packets,
            "resident": int(kib["Rss"]) * 1024 / 1e6,
            "anonymous": int(kib["Anonymous"]) * 1024 / 1e6,
        }

    each = [of(pathlib.Path(f"/proc/{agent.process.pid}")) for agent in agents]
    return {key: sum(one[key] for one in each) / len(each) for key in each[0]}


def idle_then_fail(system, delay, idle_seconds):
    time.sleep(delay)
    with new_trial(system, idle_seconds) as trial:
        if system == "default":
            scenarios.start_all(trial.add(10, flags=()))
        else:
            trial.start(10)
        trial.hold(5)  # until the gossip about the joins ends
        before, start = usage(trial.agents), time.monotonic()
        trial.hold()
        values, elapsed = usage(trial.agents), time.monotonic() - start
        values |= {key: (values[key] - before[key]) / elapsed for key in ("cpu", "sent")}
        trial.kill(trial.agents[-1:])
        trial.hold(5)
        trial.silence(trial.agents[-1:], "silent")
        return values | outcome(trial)


def run_scenario(system, name, fault_seconds):
    function, *arguments = SCENARIOS[name]
    with new_trial(system, fault_seconds) as trial:
        function(trial, *arguments)
        return outcome(trial)


def measure_healthy(recorder, rounds, scale):
    # Clusters start a second apart, so that all others are idle while a detection of a few milliseconds is timed.
    systems = [system for system in ("starling", "default", "serf") for _ in range(rounds)]
    recorder.side_by_side(
        [(system, "", idle_then_fail, system, delay, 30 * scale) for delay, system in enumerate(systems)], len(systems)
    )


def measure_degraded(recorder, rounds, scale):
    recorder.side_by_side(
        [
            (system, f"{name}/", run_scenario, system, name, 20 * scale)
            for name in SCENARIOS
            for _ in range(rounds)
            for system in ("serf", "starling")
        ],
        12,
    )

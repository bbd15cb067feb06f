"""Metrics and syslog: collectors set up for Serf get the same data from a starling agent."""
import collections
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import threading
import time

import rpc
from answers import acks_and_responses
from harness import EACH_KIND, KINDS, ROOT, Skip, check, expect, expect_equal

LINE = re.compile(r"(?P<name>[^:|]+):(?P<value>-?[0-9]+\.[0-9]{6})\|(?P<type>g|c|ms)(\|@(?P<rate>0\.[0-9]+))?")
PREFIX = "serf-agent."
# Metrics that starling does not send. The table in docs/reference/serf-compatibility.md lists the same ones.
RUNTIME = "specific to the Go runtime: starling has no goroutines, garbage collector or allocation counts"
MISSING = {
    **{
        f"runtime.{name}": RUNTIME
        for name in (
            "num_goroutines",
            "malloc_count",
            "free_count",
            "heap_objects",
            "total_gc_pause_ns",
            "total_gc_runs",
            "gc_pause_ns",
        )
    },
    "memberlist.gossip": "the engine has no clock with which to time its gossip",
}
# Metrics that appear only in some runs, mostly depending on local health. Both kinds use the same names for them.
INTERMITTENT = {
    "memberlist.degraded.probe",
    "memberlist.degraded.timeout",
    "memberlist.health.score",
    "serf.coordinate.rejected",
    "serf.coordinate.zero-rtt",
    "runtime.gc_pause_ns",
}
SO_RCVBUFFORCE = 33
# Long enough that both kinds compact the snapshot immediately.
LONG_SNAPSHOT = "clock: 1\n" * 16_000


class Collector:
    """Receives one agent's metrics, over UDP (statsd) or over one TCP connection at a time (statsite).

    A background thread reads them. `broken` collects malformed lines and packets."""

    def __init__(self, stage, kind, address=None):
        self.kind = kind
        self.values = collections.defaultdict(list)  # (name, type) -> (value, rate) each, guarded by lock
        self.broken = []
        self.bytes = 0
        self.connections = 0
        self._lock = threading.Lock()
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM if kind == "statsd" else socket.SOCK_STREAM)
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        # Buffer datagrams while this thread is stalled. Only root may exceed the system's limit.
        with contextlib.suppress(PermissionError):
            self._socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 24)
        self._socket.bind(address or (stage.addresses.take(), 0))
        self.address = self._socket.getsockname()
        if kind == "statsite":
            self._socket.listen(4)
        self._socket.settimeout(0.2)
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._packets if kind == "statsd" else self._connections, daemon=True)
        self._thread.start()
        stage.at_end(self.close)

    def setting(self):
        return {f"{self.kind}_addr": "{}:{}".format(*self.address)}

    def close(self):
        self._ended.set()
        self._thread.join(timeout=10)
        self._socket.close()

    def names(self):
        """Returns (name without the prefix and the host name, type) of each metric received."""
        host = f"{socket.gethostname()}."
        with self._lock:
            return {(name.removeprefix(PREFIX).removeprefix(host), kind) for name, kind in self.values}

    def of(self, name):
        """The values of one metric, in order."""
        with self._lock:
            return [
                value
                for (full, _), values in self.values.items()
                for value, _ in values
                if full in (PREFIX + name, f"{PREFIX}{socket.gethostname()}.{name}")
            ]

    def sum(self, name):
        return sum(self.of(name))

    def _take(self, text):
        with self._lock:
            self.bytes += len(text)
            for line in text.splitlines():
                match = LINE.fullmatch(line)
                if match is None or not line.startswith(PREFIX):
                    self.broken.append(line)
                    continue
                self.values[match["name"], match["type"]].append((float(match["value"]), float(match["rate"] or 1)))

    def _packets(self):
        while not self._ended.is_set():
            try:
                packet = self._socket.recv(65536).decode()
            except TimeoutError:
                continue
            if len(packet) > 1400 or not packet.endswith("\n"):
                self.broken.append(f"a packet of {len(packet)} bytes")
            self._take(packet)

    def _connections(self):
        while not self._ended.is_set():
            try:
                connection, _ = self._socket.accept()
            except TimeoutError:
                continue
            self.connections += 1
            with connection:
                connection.settimeout(0.2)
                rest = ""
                while not self._ended.is_set():
                    try:
                        part = connection.recv(65536).decode()
                    except TimeoutError:
                        continue
                    if not part:
                        break
                    whole, end, rest = (rest + part).rpartition("\n")
                    self._take(whole + end)


def in_table(*statuses):
    """Returns the metrics that have one of these statuses in the compatibility table."""
    text = (ROOT / "docs/reference/serf-compatibility.md").read_text().split("\n## Metrics\n")[1].split("\n## ")[0]
    found = set()
    for line in text.splitlines():
        cells = [cell.strip() for cell in line.strip("|").split("|")]
        if len(cells) < 2 or cells[1] not in statuses:
            continue
        for name in re.findall(r"`([^`]+)`", cells[0]):
            before, brace, rest = name.partition("{")
            inner, _, after = rest.partition("}")
            found |= {before + each + after for each in inner.split(",")} if brace else {name}
    return found


def generic_name(name):
    """Returns a metric's name as the table lists it, with a placeholder for the variable part."""
    for start, end in (("serf.events.", "NAME"), ("serf.queries.", "NAME"), ("agent.invoke.", "SCRIPT")):
        if name.startswith(start):
            return start + end
    return name


def run_scenario(stage, subjects):
    """Exposes all subjects to a join, events, relayed queries, a tag change, a failure, a rejoin and a leave."""
    one = stage.started("serf", "one", handle=None)
    for subject in subjects:
        subject.start(join=[one])
    two = stage.started("serf", "two", join=[one, *subjects], handle=None)
    all_agents = [one, two, *subjects]
    stage.expect_all_alive(all_agents)
    for number, subject in enumerate(subjects):
        subject.do("event", "-coalesce=false", "deploy", f"v{number}")
        acks, _ = acks_and_responses(subject, "-timeout=2s", "-relay-factor=2", "load", "now")
        expect_equal(len(acks), len(all_agents), f"acks of the query of {subject.name}")
    two.do("query", "-node=one", "-timeout=1s", "elsewhere")
    two.do("tags", "-set", "role=db")
    two.kill()
    stage.expect_status(subjects, "two", "failed", 90)
    two.start(join=[one])
    stage.expect_status(subjects, "two", "alive", 30)
    # Serf counts a failure instead if a push/pull overtakes the leave intent, so each subject has its own intent.
    two.kill()
    for subject in subjects:
        subject.do("force-leave", "two")
    stage.expect_status(subjects, "two", "left", 30)


@check(240)
def metrics_match_serf(stage):
    """In one cluster, both kinds send the same metric names, types and counts, except for the listed differences."""
    collectors, subjects = {}, []
    for kind in KINDS:
        collectors[kind] = Collector(stage, "statsd")
        snapshot = stage.directory / f"snapshot-{kind}"
        snapshot.write_text(LONG_SNAPSHOT)
        subjects.append(
            stage.agent(
                kind,
                f"a-{kind}",
                handle=None,
                config=collectors[kind].setting(),
                args=[f"-snapshot={snapshot}", "-event-handler=query:load=echo yes", "-event-handler=user=true"],
            )
        )
    run_scenario(stage, subjects)

    def metric_names(kind):
        return {name for name, _ in collectors[kind].names()}

    # Serf samples its queues every 30 s.
    stage.wait(
        "Serf reports its queue depths", lambda: ("serf.queue.Query" in metric_names("serf"), metric_names("serf")), 45
    )
    for name, count in (
        ("serf.events.deploy", 2),
        ("serf.queries.load", 2),
        ("serf.queries.elsewhere", 1),
        ("serf.member.failed", 1),
        ("serf.member.flap", 1),
        ("serf.member.left", 1),
    ):
        for kind in KINDS:
            stage.wait(
                f"{name} of {kind}", lambda: (collectors[kind].sum(name) == count, collectors[kind].of(name)), 20
            )
    for name in ("serf.events", "serf.queries"):
        expect_equal(
            collectors["starling"].sum(name), collectors["serf"].sum(name), f"sum of {name} compared with Serf's"
        )
    for subject in subjects:
        subject.do("leave", seconds=30)
        subject.expect_exit(0, 15)

    for kind in KINDS:
        expect_equal(collectors[kind].broken, [], f"malformed output from {kind}")
        sizes = collectors[kind].of("serf.msgs.received") + collectors[kind].of("serf.msgs.sent")
        expect(sizes and all(4 < size < 1400 for size in sizes), f"sizes of messages by {kind}: {sizes[:9]}")
    names = {kind: {pair for pair in collectors[kind].names() if pair[0] not in INTERMITTENT} for kind in KINDS}
    expect_equal(names["starling"] - names["serf"], set(), "metrics that only starling sends")
    expect_equal(
        {name for name, _ in names["serf"] - names["starling"]} - in_table("only 0.10"),
        set(MISSING) - INTERMITTENT,
        "metrics that only Serf sends",
    )
    documented = in_table("same", "more", "differs")
    expect_equal(
        {generic_name(name) for name, _ in collectors["starling"].names()} - documented,
        set(),
        "metrics missing from the compatibility table",
    )
    expect_equal(in_table("none"), set(MISSING), "the differences in the compatibility table")


@check(60)
def metrics_are_sent_every_second(stage):
    """Gauges are sent as often as Serf sends them, and the SIGUSR1 dump has the correct counts."""
    collector = Collector(stage, "statsd")
    one = stage.started("starling", "one", config=collector.setting())
    for _ in range(3):
        one.do("event", "-coalesce=false", "deploy")
    for name in ("runtime.sys_bytes", "runtime.alloc_bytes", "memberlist.health.score"):
        before = len(collector.of(name))
        # This takes five seconds; allow 30 for a busy machine.
        stage.wait(f"five values of {name}", lambda: (len(collector.of(name)) >= before + 5, collector.of(name)), 30)
    stage.wait("events", lambda: (collector.sum("serf.events") == 3, collector.of("serf.events")), 10)

    def dumped():
        one.signal(signal.SIGUSR1)
        time.sleep(0.3)
        # Each dump repeats the completed intervals of the last minute. Keep the latest count for each interval.
        found = {
            start: int(count)
            for start, count in re.findall(
                r"^\[([^\]]+ UTC)\]\[C\] 'serf-agent\.serf\.events\.deploy': Count: (\d+) Sum: ", one.log(), re.M
            )
        }
        return sum(found.values()) == 3, found

    stage.wait("the dump counts the events in completed intervals", dumped, 25)
    one.expect_logged("][G] 'serf-agent.")


@check(120, EACH_KIND)
def statsite_resumes_after_collector_restart(stage, kind):
    """Without its collector, the agent keeps running and buffers a bounded amount. It resumes with a complete line."""
    collector = Collector(stage, "statsite")
    one = stage.started(kind, "one", config=collector.setting(), handle=None)
    for count in (1, 2):
        one.do("event", "-coalesce=false", "deploy")
        stage.wait(
            "metrics arrive", lambda: (collector.sum("serf.events.deploy") == count, collector.of("serf.events")), 20
        )
    expect_equal(collector.broken, [], "malformed lines")
    collector.close()

    # Exceed starling's 256 KiB buffer: each event produces two lines, one of which contains its name.
    client = rpc.Rpc(one.rpc)
    for number in range(900):
        client.event(f"{number:03}" + "x" * 400, b"")
    client.ask("event", {"Name": "last", "Payload": b"", "Coalesce": False})
    client.close()
    expect_equal(client.errors, [], "refused events")
    expect_equal(one.members()[one.name]["status"], "alive", "the agent without its collector")

    again = Collector(stage, "statsite", collector.address)

    def metrics_arrive():
        one.do("event", "-coalesce=false", "after")
        return again.sum("serf.events.after") > 0, again.connections

    # Serf detects the closed connection on its second write, and waits 5 s before it reconnects.
    stage.wait("metrics arrive again", metrics_arrive, 45)
    expect_equal(again.broken, [], "malformed lines after the collector restarted")
    expect(again.bytes < 300_000, f"{again.bytes} bytes at once")
    expect_equal(again.connections, 1, "connections")


# ---- syslog -------------------------------------------------------------------------------------------------------

# Mounts a private /dev in a new mount namespace, so that /dev/log belongs to the check's own daemon.
PRIVATE_DEV = """
for name in null zero random urandom; do mount --bind /dev/$name "$0/$name" || exit; done
mount --rbind "$0" /dev && exec "$@"
"""


def private_devices(stage, name):
    """Returns a directory to use as /dev, and the command prefix that mounts it."""
    directory = stage.directory / name
    directory.mkdir()
    for device in ("null", "zero", "random", "urandom"):
        (directory / device).touch()  # a mount point for the device
    return directory, ["unshare", "--mount", "sh", "-c", PRIVATE_DEV, str(directory)]


class SystemLog:
    """A real syslog daemon that only this check's agents can reach."""

    def __init__(self, stage):
        busybox = shutil.which("busybox")
        if busybox is None:
            raise Skip("needs busybox, whose syslogd is used")
        if os.geteuid() != 0:
            raise Skip("needs root for a mount namespace")
        self.file = stage.directory / "messages"
        self.devices, self.prefix = private_devices(stage, "dev")
        done = stage.run([*self.prefix, "true"])
        if done.returncode != 0:
            raise Skip(f"no mount namespaces here: {done.stderr.strip()}")
        self.daemon = stage.spawn([*self.prefix, busybox, "syslogd", "-n", "-O", str(self.file)], "syslogd")
        stage.wait("the daemon listens", lambda: ((self.devices / "log").is_socket(), os.listdir(self.devices)), 10)

    def lines(self, agent):
        """Returns (facility, level, text) of each line that the agent logged."""
        text = self.file.read_text(errors="replace") if self.file.exists() else ""
        return re.findall(rf"(\w+)\.(\w+) serf\[{agent.process.pid}\]: (.*)", text)


@check(90, EACH_KIND)
def syslog_receives_lines_by_level(stage, kind):
    """The tag, facility and levels match Serf's. The log level filters lines, and a reload changes it."""
    log = SystemLog(stage)
    one = stage.agent(
        kind,
        "one",
        prefix=log.prefix,
        handle=None,
        args=["-syslog"],
        config={"syslog_facility": "LOCAL3", "log_level": "info"},
    )
    one.command.remove("-log-level=debug")
    one.start()

    def seen(level, part):
        def probe():
            lines = log.lines(one)
            return any(line[:2] == ("local3", level) and part in line[2] for line in lines), lines[-5:]

        return probe

    stage.wait("a line of level INFO", seen("notice", "serf: EventMemberJoin: one"), 15)
    unused_address = stage.addresses.take()
    one.cli("join", unused_address)
    one.do("event", "-coalesce=false", "deploy")
    stage.wait("the event", seen("notice", "agent: Received event: user-event: deploy"), 15)
    lines = log.lines(one)
    expect_equal({line[0] for line in lines}, {"local3"}, "facilities")
    expect({line[1] for line in lines} <= {"notice", "warn", "err"}, f"lines below the log level: {lines}")
    expect(
        not any(re.search(r"\[(INFO|WARN|ERR|DEBUG)\]|^\d{4}/", line[2]) for line in lines),
        f"level or time in the text: {lines}",
    )

    settings = one.directory / "config.json"
    settings.write_text(json.dumps(json.loads(settings.read_text()) | {"log_level": "debug"}))
    one.signal(signal.SIGHUP)

    def debug_line_logged():
        one.cli("join", unused_address)
        return seen("info", "memberlist: Failed to join")()

    stage.wait("a line of level DEBUG after the reload", debug_line_logged, 20)


@check(30)
def syslog_line_that_is_lost_is_reported(stage):
    """The agent's own log reports the lines that the syslog daemon has not received."""
    log = SystemLog(stage)
    one = stage.agent("starling", "one", prefix=log.prefix, handle=None, args=["-syslog"])
    one.start()
    log.daemon.kill()
    log.daemon.wait()
    one.do("event", "deploy")
    one.expect_logged("Limit reached: limit=syslog_socket")


@check(30, EACH_KIND)
def syslog_setup_failure_is_fatal(stage, kind):
    """With an unknown facility or without a syslog daemon, the agent exits with Serf's error message."""
    log = SystemLog(stage)
    _, without_daemon = private_devices(stage, "empty")
    for name, prefix, config, message in (
        ("facility", log.prefix, {"syslog_facility": "LOCAL8"}, "Syslog setup failed: invalid syslog facility: LOCAL8"),
        ("daemon", without_daemon, {}, "Syslog setup failed: Unix syslog delivery error"),
    ):
        agent = stage.agent(kind, name, prefix=prefix, args=["-syslog"], config=config)
        agent.start(wait=False)
        agent.expect_exit(1, 15)
        agent.expect_logged(message)

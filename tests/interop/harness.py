"""The harness of the interoperability checks: starts, queries, signals and stops real agent processes.

Each check receives a Stage. The stage allocates loopback addresses that no other check or run uses, and starts agents of
two kinds ("starling" and "serf"). It kills every process that it started when the check ends, whatever the outcome.
"""
import base64
import concurrent.futures
import contextlib
import dataclasses
import json
import math
import os
import pathlib
import random
import secrets
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time

ROOT = pathlib.Path(__file__).parents[2]
# Extra arguments for every starling agent, to run the same checks with other settings.
EVERY_STARLING = os.environ.get("STARLING_ARGUMENTS", "").split()
BINARIES = {
    "starling": os.environ.get("STARLING", str(ROOT / "build/agent/starling")),
    "serf": os.environ.get("SERF", shutil.which("serf") or "/usr/bin/serf"),
}
KINDS = ("starling", "serf")
OTHER = {"starling": "serf", "serf": "starling"}
POLL_SECONDS = 0.2
# Added to the timeouts in checks, which assume an idle machine. Other load can slow a machine tenfold or stall a process.
EXTRA_TIMEOUT_SECONDS = 40.0
# Added to a bound that the protocol guarantees, to allow for a stalled machine. More slack would hide a violation.
SLACK_SECONDS = 10.0


class Failure(Exception):
    """The product did not do what the check expects."""


class Skip(Exception):
    """The machine lacks a prerequisite of the check. The message names it."""


@dataclasses.dataclass(frozen=True)
class Profile:
    """The timing constants that a bound depends on (protocol/memberlist section 8)."""

    probe_seconds: float
    suspicion_multiplier: int


PROFILES = {"local": Profile(1.0, 3), "lan": Profile(1.0, 4), "wan": Profile(5.0, 6)}


def detection_bound(profile, members):
    """Returns the seconds within which a cluster of this size marks a killed member as failed on all members.

    Round-robin probing with a reshuffle between passes reaches a given member by tick 2(n-1). The failed probe takes up to
    two intervals at a health score of one. The maximum suspicion timeout follows. See protocol/memberlist sections 11 and
    13.
    """
    constants = PROFILES[profile]
    confirmations = constants.suspicion_multiplier - 2
    shortest = constants.suspicion_multiplier * max(1.0, math.log10(members)) * constants.probe_seconds
    longest = 6 * shortest if members - 2 >= confirmations else shortest
    return (2 * (members - 1) + 2) * constants.probe_seconds + longest + SLACK_SECONDS


class Addresses:
    """Allocates 127.A.B.1 to 127.A.B.254 for random A and B, and picks another network when these run out.

    A socket bound to 127.A.B.255 reserves the network against concurrent runs.
    """

    def __init__(self):
        self._lock = threading.Lock()
        self._reservations = []
        self._free = []
        # The caller may have entered a private network, where a reservation would block a wildcard address.
        self._outside = concurrent.futures.ThreadPoolExecutor(1)
        self._outside.submit(lambda: None).result()

    def _reserve_network(self):
        rng = random.SystemRandom()
        while True:
            network = f"127.{rng.randint(16, 250)}.{rng.randint(1, 250)}"
            reservation = socket.socket()
            try:
                reservation.bind((f"{network}.255", 7946))
                with socket.socket() as probe:  # a killed run may have left an agent behind
                    probe.bind((f"{network}.1", 7946))
            except OSError:
                reservation.close()
                continue
            self._reservations.append(reservation)
            return [f"{network}.{last}" for last in range(254, 0, -1)]

    def take(self):
        with self._lock:
            self._free = self._free or self._outside.submit(self._reserve_network).result()
            return self._free.pop()


class Stage:
    """The agents, files and deadline of one check. Only the check's own thread may use it."""

    def __init__(self, addresses, directory, seconds):
        self.addresses = addresses
        self.closed = False
        self.directory = pathlib.Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.extra_timeout = EXTRA_TIMEOUT_SECONDS
        self.deadline = time.monotonic() + 4 * seconds + 60  # a hard limit, so that every check terminates
        self._processes = []
        self._undo = []
        self._names = 0

    @contextlib.contextmanager
    def exact_timeouts(self):
        """Adds nothing to the timeouts in the block. Use it for bounds that the product guarantees."""
        before, self.extra_timeout = self.extra_timeout, 0
        try:
            yield
        finally:
            self.extra_timeout = before

    def agent(self, kind, name=None, **options):
        """Returns a new agent that is not started yet."""
        if name is None:
            self._names += 1
            name = f"{kind}-{self._names}"
        return Agent(self, kind, name, **options)

    def started(self, kind, name=None, join=(), **options):
        agent = self.agent(kind, name, **options)
        agent.start(join)
        return agent

    def pair(self, first="starling", second="serf", **options):
        """Starts two agents, joins the second to the first, and waits until each lists both as alive."""
        one = self.started(first, **options)
        two = self.started(second, join=[one], **options)
        self.expect_all_alive([one, two])
        return one, two

    def as_serf(self, kind):
        """Returns a path that runs the program of this kind under the name serf."""
        link = self.directory / f"link-to-{kind}/serf"
        with contextlib.suppress(FileExistsError):
            link.parent.mkdir()
            link.symlink_to(os.path.abspath(BINARIES[kind]))
        return link

    def at_end(self, action):
        self._undo.append(action)

    def spawn(self, command, log_name, **options):
        """Starts a process with its output in the file `log_name`. The process is killed when the stage ends."""
        log = open(self.directory / log_name, "ab")
        try:
            process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                start_new_session=True,
                **options,
            )
        finally:
            log.close()
        self._processes.append(process)
        return process

    def remaining(self):
        return self.deadline - time.monotonic()

    def run(self, command, seconds=15, **options):
        """Runs a command to completion and returns its CompletedProcess."""
        limit = max(1.0, min(seconds + EXTRA_TIMEOUT_SECONDS, self.remaining()))
        try:
            return subprocess.run(
                command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=limit, **options
            )
        except subprocess.TimeoutExpired:
            raise Failure(f"{' '.join(map(str, command))[-120:]} did not exit within {limit:.0f} s") from None

    def wait(self, what, probe, seconds):
        """Polls probe() until it returns (True, _). The second value is the observed state, for the failure message."""
        start = time.monotonic()
        limit = min(start + seconds + self.extra_timeout, self.deadline)
        while True:
            late = (
                time.monotonic() > limit
            )  # fail only on a probe that starts after the limit: this process may stall too
            try:
                done, seen = probe()
            except LookupError as error:  # an agent that does not respond has an empty member list
                done, seen = False, repr(error)
            if done:
                return
            if late:
                raise Failure(f"{what}: timed out after {limit - start:.1f} s; last seen: {seen}")
            time.sleep(POLL_SECONDS)

    def hold(self, what, probe, seconds):
        """Expects probe() to keep returning (True, _) for `seconds`."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            done, seen = probe()
            if not done:
                raise Failure(f"{what}: no longer true; seen: {seen}")
            time.sleep(POLL_SECONDS)

    def expect_status(self, viewers, name, status, seconds):
        """Waits until each viewer lists `name` with this status. None means not listed."""
        start = time.monotonic()
        for viewer in viewers:

            def probe():
                member = viewer.members().get(name)
                seen = member["status"] if member else None
                return seen == status, seen

            self.wait(f"{viewer.name} sees {name} as {status}", probe, start + seconds - time.monotonic())

    def expect_all_alive(self, agents, seconds=40, names=None):
        """Waits until each agent lists exactly these members, all alive. Push/pull repairs a lost datagram within 15 to 30 s."""
        names = sorted(names or [agent.name for agent in agents])
        start = time.monotonic()
        for viewer in agents:

            def probe():
                seen = {name: member["status"] for name, member in viewer.members().items()}
                return sorted(seen) == names and set(seen.values()) == {"alive"}, seen

            self.wait(f"{viewer.name} sees all {len(names)} alive", probe, start + seconds - time.monotonic())

    def close(self):
        self.closed = True
        self.deadline = time.monotonic() + 60  # time for cleanup actions that run commands
        for process in self._processes:
            with contextlib.suppress(ProcessLookupError):
                process.kill()  # SIGKILL also ends a stopped process
        for process in self._processes:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(timeout=10)
        for action in reversed(self._undo):
            with contextlib.suppress(Failure, OSError):  # run the remaining actions even if one fails
                action()


class Agent:
    """One agent process and its command-line client.

    The default profile is lan, which transmits each broadcast at least four times. That matters for events, queries and
    intents, whose loss is not repaired. The local profile transmits twice and loses about 0.3% of them in a small cluster.
    """

    def __init__(
        self,
        stage,
        kind,
        name,
        *,
        address=None,
        tags=None,
        args=(),
        config=None,
        profile="lan",
        key=None,
        compress=True,
        prefix=(),
        rpc=None,
        handle="*",
        environment=None,
    ):
        self.stage, self.kind, self.name, self.profile = stage, kind, name, profile
        self.address = address or stage.addresses.take()
        self.rpc = rpc or f"{self.address}:7373"
        self.prefix = list(prefix)
        self.environment = os.environ | (environment or {})
        self.process = None
        directory = stage.directory / name
        directory.mkdir(parents=True, exist_ok=True)
        self.directory = directory
        self.event_file = directory / "events"
        self.log_name = f"{name}/log"
        settings = {"reconnect_interval": "2s", "tags": tags or {}} | (config or {})
        (directory / "config.json").write_text(json.dumps(settings))
        self.command = [
            *self.prefix,
            BINARIES[kind],
            "agent",
            f"-node={name}",
            f"-bind={self.address}:7946",
            f"-rpc-addr={self.rpc}",
            f"-profile={profile}",
            "-log-level=debug",
            f"-config-file={directory / 'config.json'}",
        ]
        if handle:
            handler = directory / "handler"
            handler.write_text(
                # Write each record with one printf, because query handlers run concurrently.
                "text=$(tr '\\n' ';')\nprintf '%s|%s|%s|%s\\n' \"$SERF_EVENT\" \"$SERF_USER_EVENT$SERF_QUERY_NAME\" "
                '"$SERF_USER_LTIME$SERF_QUERY_LTIME" "$text" >> ' + f"'{self.event_file}'\n"
            )
            # A file that the kernel executes cannot be open for writing, as it is when a name is reused.
            self.command += [f"-event-handler={handle}=sh {handler}", f"-event-handler=query:whoami=echo i am {name}"]
        if key:
            self.command.append(f"-encrypt={key}")
        if not compress:
            self.command.append("-disable-compression")
        if kind == "starling":
            self.command += EVERY_STARLING
        self.command += args

    def start(self, join=(), wait=True):
        """Starts the process. `join` lists the agents to join at startup."""
        joins = [f"-join={agent.address}" for agent in join]
        self.process = self.stage.spawn([*self.command, *joins], self.log_name, env=self.environment)
        if wait:
            self.wait_ready()

    def wait_ready(self):
        def ready():
            if self.process.poll() is not None:
                raise Failure(f"{self.name} exited with status {self.process.returncode} at startup: {self.log_tail()}")
            done = self.cli("members")
            return done.returncode == 0, (done.stdout + done.stderr).strip()

        self.stage.wait(f"{self.name} responds to RPC", ready, 20)

    def cli(self, command, *arguments, by=None, seconds=15, environment=None, as_serf=False):
        """Runs a client command against this agent. `by` selects the kind of client; the default is the agent's kind."""
        program = self.stage.as_serf(by or self.kind) if as_serf else BINARIES[by or self.kind]
        address = [] if any(str(word).startswith("-rpc-addr") for word in arguments) else [f"-rpc-addr={self.rpc}"]
        full = [*self.prefix, program, command, *address, *arguments]
        done = self.stage.run(full, seconds, env=os.environ | (environment or {}))
        # A Serf agent can send empty records at the end of a query, and Serf's client then panics after printing its result.
        if (self.kind, by or self.kind, command) == (
            "serf",
            "serf",
            "query",
        ) and "panic: send on closed channel" in done.stderr:
            done.returncode = 0
        return done

    def do(self, command, *arguments, by=None, seconds=15):
        """Like cli(), but the command must succeed. Returns its standard output."""
        done = self.cli(command, *arguments, by=by, seconds=seconds)
        if done.returncode != 0:
            raise Failure(
                f"{by or self.kind} {command} {' '.join(arguments)} at {self.name} exited with {done.returncode}: "
                f"{(done.stdout + done.stderr).strip()[:300]}"
            )
        return done.stdout

    def members(self, *arguments, by=None):
        """Returns the JSON records of `members` by name, or an empty dict if the agent does not respond."""
        done = self.cli("members", "-format=json", *arguments, by=by)
        if done.returncode != 0:
            return {}
        try:
            return {member["name"]: member for member in json.loads(done.stdout)["members"] or []}
        except (ValueError, KeyError, TypeError) as error:
            raise Failure(
                f"malformed output of members -format=json from {self.name} ({error!r}): {done.stdout[:200]}"
            ) from None

    def events(self, kind=None):
        """Returns the events that the handler has recorded so far, as (kind, name, ltime, text)."""
        if not self.event_file.exists():
            return []
        lines = [line.split("|", 3) for line in self.event_file.read_text().splitlines()]
        return [tuple(line) for line in lines if len(line) == 4 and kind in (None, line[0])]

    def member_events(self):
        """Returns (kind, member name) for each member in each member event."""
        return [
            (kind, row.split("\t")[0])
            for kind, _, _, text in self.events()
            if kind.startswith("member-")
            for row in text.split(";")
            if row
        ]

    def kill(self):
        """Simulates a crash with SIGKILL, then waits until another agent can bind the address.

        The kernel tears down an io_uring asynchronously, and the sockets of the killed process stay open until it is done.
        """
        self.process.kill()
        self.process.wait(timeout=60)
        if not self.prefix:
            self.stage.wait(f"the address of {self.name} is free", self.address_free, 10)

    def address_free(self):
        for kind in (socket.SOCK_DGRAM, socket.SOCK_STREAM):
            with socket.socket(socket.AF_INET, kind) as probe:
                if kind == socket.SOCK_STREAM:
                    probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # as Go does
                try:
                    probe.bind((self.address, 7946))
                except OSError as error:
                    return False, error
        return True, None

    def signal(self, number):
        os.kill(self.process.pid, number)

    def pause(self):
        self.signal(signal.SIGSTOP)

    def resume(self):
        self.signal(signal.SIGCONT)

    def expect_exit(self, status, seconds):
        try:
            code = self.process.wait(timeout=max(0.1, min(seconds + self.stage.extra_timeout, self.stage.remaining())))
        except subprocess.TimeoutExpired:
            raise Failure(f"{self.name} is still running after {seconds + self.stage.extra_timeout:.0f} s") from None
        if code != status and not (
            self.kind == "serf" and code == 2 and "\ngoroutine " in self.log()
        ):  # Serf sometimes panics on exit
            raise Failure(f"{self.name} exited with status {code}, expected {status}: {self.log_tail()}")

    def log(self):
        return (self.stage.directory / self.log_name).read_text(errors="replace")

    def expect_logged(self, text, seconds=10):
        """Waits until the log contains `text`. Logging is asynchronous, and an exiting agent waits only one second for it."""
        self.stage.wait(f"{self.name} logs {text!r}", lambda: (text in self.log(), self.log_tail()), seconds)

    def log_tail(self):
        return " / ".join(line.strip() for line in self.log().splitlines()[-4:])


def needs(condition, text):
    """Skips the check, with `text` as the reason, unless `condition` holds."""
    if not condition:
        raise Skip(text)


def new_key(bytes_count=32):
    return base64.b64encode(os.urandom(bytes_count)).decode()


def expect(condition, text):
    if not condition:
        raise Failure(text)


def expect_equal(seen, expected, what):
    if seen != expected:
        raise Failure(f"{what}: got {seen!r}, expected {expected!r}")


class Space:
    """A network namespace that is deleted when its stage ends. Skips the check without root or if a setup command fails."""

    def __init__(self, stage, name):
        if os.geteuid() != 0:
            raise Skip("network namespaces need root")
        self.stage = stage
        self.name = f"starling-{secrets.token_hex(3)}-{name}"
        self.prefix = ["ip", "netns", "exec", self.name]  # runs a command inside the namespace
        self._must(["ip", "netns", "add", self.name])
        stage.at_end(lambda: stage.run(["ip", "netns", "del", self.name]))
        self.ip("link set lo up")

    def ip(self, words):
        self._must(["ip", "-n", self.name, *words.split()])

    def run(self, *command):
        self._must([*self.prefix, *command])

    def cable_to(self, other, own_end, other_end):
        """Connects this namespace to `other` with a veth pair and brings both ends up."""
        self.ip(f"link add {own_end} type veth peer name {other_end} netns {other.name}")
        self.ip(f"link set {own_end} up")
        other.ip(f"link set {other_end} up")

    def _must(self, command):
        done = self.stage.run(command)
        if done.returncode != 0:
            raise Skip(f"{' '.join(command)}: {(done.stderr or done.stdout).strip()[:100]}")


# ---- check registry -----------------------------------------------------------------------------------------------


@dataclasses.dataclass
class Check:
    name: str
    run: object
    seconds: float
    module: str


CHECKS = []


def check(seconds, cases=None):
    """Registers a function as a check with a time limit. `cases`, as {label: arguments}, registers one check per entry."""

    def register(function):
        for label, arguments in (cases or {"": ()}).items():
            CHECKS.append(
                Check(
                    function.__name__ + (f"[{label}]" if label else ""),
                    lambda stage, arguments=arguments: function(stage, *arguments),
                    seconds,
                    function.__module__,
                )
            )
        return function

    return register


# Cases for @check: both kinds in both roles, and each kind alone.
BOTH_WAYS = {"starling-serf": ("starling", "serf"), "serf-starling": ("serf", "starling")}
EACH_KIND = {"starling": ("starling",), "serf": ("serf",)}


def temporary_directory():
    return tempfile.mkdtemp(prefix="starling-interop-")

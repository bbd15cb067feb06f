"""One interface to four kinds of member: the agent, the managed C node, the polled C node and the Python package.

A library member is a process of library_member.c or library_member.py. It receives one command per packet on a control
socket. It replies with one packet: rows of words, and then "ok" or "error MESSAGE". It prints its events to its log.
"""
import contextlib
import json
import os
import pathlib
import signal
import socket
import sys
import threading

from answers import acks_and_responses
from event_load import Connection
from harness import BINARIES, ROOT, Agent, Failure, expect
from kv_store import keys_of

BUILD = pathlib.Path(BINARIES["starling"]).resolve().parents[1]
PROGRAM = BUILD / "tests/interop/library_member"
COMMANDS = {
    "managed": [PROGRAM, "managed"],
    "polled": [PROGRAM, "polled"],
    "python": [sys.executable, "-B", ROOT / "tests/interop/library_member.py"],
}
KEY_OPERATIONS = ["list", "install", "use", "remove"]


class AgentMember(Agent):
    """A starling or Serf agent."""

    def __init__(self, stage, kind, name, options, prefix=(), address=None):
        address = address or stage.addresses.take()
        # The address keeps the files of two members with one name apart.
        super().__init__(
            stage,
            kind,
            f"{name}-{address}",
            address=address,
            handle=None,
            prefix=prefix,
            config=options,
            args=[f"-node={name}", f"-event-handler=query:whoami=echo i am {name}"],
        )
        self.name = name
        self._user_events = []
        self.start()

    def join(self, seed):
        self.do("join", seed.address)

    def quit(self):
        """Starts a graceful leave, after which the process exits."""
        self.signal(signal.SIGINT)

    def counters(self):
        return json.loads(self.cli("info", "-format=json", as_serf=True).stdout)["starling"]

    def check_ready(self):
        reason = self.counters().get("not_ready")
        expect(not reason, f"{self.name} is not ready: {reason}")

    def set_tag(self, key, value):
        self.do("tags", "-set", f"{key}={value}")

    def change_keys(self, operation, key):
        self.do("keys", f"-{operation}", key)

    def list_keys(self):
        rows = [line.split() for line in self.do("keys", "-list").splitlines() if line.endswith("]")]
        return {key: int(count[1:].partition("/")[0]) for key, count in rows}

    def query(self, tag, pattern):
        """Sends the query "whoami". Returns the names that acked, and the responses by name."""
        acks, responses = acks_and_responses(self, "-timeout=1s", f"-tag={tag}={pattern}", "whoami", by="serf")
        return set(acks), {name: text.strip() for name, text in responses.items()}

    def kv(self, *words):
        self.do("kv", *words)

    def entries(self):
        return keys_of(self)

    def publish(self, payload):
        self.do("event", "-order=total", "-topic=bill", "-timeout=30s", "charge", payload)

    def burst(self, count):
        Connection(self.stage, self).send_events([f"{number:<400}" for number in range(count)], self.name)

    def record_user_events(self):
        stream = Connection(self.stage, self, "user")

        def read():
            with contextlib.suppress(OSError, EOFError):
                while True:
                    self._user_events.append(stream.record())

        threading.Thread(target=read, daemon=True).start()

    def user_events(self, name):
        return [event["Payload"].strip() for event in list(self._user_events) if event.get("Name") == name]

    def reported_claim(self):
        return "name conflict" in self.log().lower()

    def reported_lost_name(self):
        return "minority in name conflict" in self.log()


class LibraryMember:
    """Has the methods of AgentMember."""

    def __init__(self, stage, kind, name, options, features, prefix=(), address=None):
        expect(PROGRAM.exists(), f"no program at {PROGRAM}; run scripts/build tests/interop/library_member")
        self.stage, self.name, self.address = stage, name, address or stage.addresses.take()
        self._log_name = f"{name}-{self.address}.log"
        options = {"node_name": name, "advertise" if kind == "polled" else "bind": f"{self.address}:7946"} | options
        arguments = [f"tags={key}={value}" for key, value in options.pop("tags", {}).items()]
        arguments += [
            f"{key}={each}"
            for key, value in options.items()
            for each in (value if isinstance(value, list) else [value])
        ]
        self._control, remote = socket.socketpair(type=socket.SOCK_SEQPACKET)
        stage.at_end(self._control.close)
        with remote:
            self.process = stage.spawn(
                [*prefix, *COMMANDS[kind], str(remote.fileno()), *arguments, *features],
                self._log_name,
                pass_fds=[remote.fileno()],
                env=os.environ
                | {"PYTHONPATH": str(ROOT / "lib/python"), "STARLING_LIB": str(BUILD / "lib/libstarling.so")},
            )
        self.members()

    def _ask(self, *words):
        try:
            self._control.settimeout(max(1, self.stage.remaining()))
            self._control.send(" ".join(map(str, words)).encode())
            *rows, status = self._control.recv(65536).decode().split("\n")
        except OSError as error:
            rows, status = [], repr(error)
        if status != "ok":
            raise Failure(
                f"{words[0]} at {self.name}: {status or 'the process has exited'}; log: {self.log()[-200:]!r}"
            )
        return [row.split(" ", 2) for row in rows if row]

    def log(self):
        return (self.stage.directory / self._log_name).read_text(errors="replace")

    def members(self):
        return {name: {"addr": address, "status": status} for name, address, status in self._ask("members")}

    def join(self, seed):
        self._ask("join", f"{seed.address}:7946")

    def quit(self):
        self._ask("quit")

    def kill(self):
        self.process.kill()
        self.process.wait(timeout=60)

    def counters(self):
        return dict(self._ask("counters"))

    def check_ready(self):
        self._ask("ready")

    def explain(self, name):
        """Only for the kind "python"."""
        return {key: " ".join(value) for key, *value in self._ask("explain", name)}

    def set_tag(self, key, value):
        self._ask("tag", key, value)

    def begin_leave(self):
        self._ask("leave")

    def change_keys(self, operation, key):
        self._ask("keys", KEY_OPERATIONS.index(operation), key)

    def list_keys(self):
        return {key: int(count) for key, count in self._ask("keys", KEY_OPERATIONS.index("list"))}

    def query(self, tag, pattern):
        rows = self._ask("query", tag, pattern)
        return {row[1] for row in rows if row[0] == "ack"}, {row[1]: row[2] for row in rows if row[0] == "response"}

    def kv(self, *words):
        self._ask(*words)

    def entries(self):
        return dict(self._ask("entries"))

    def publish(self, payload):
        self._ask("publish", payload)

    def burst(self, count):
        self._ask("burst", count)

    def record_user_events(self):
        """The log always has them."""

    def user_events(self, name):
        return [line.split()[2] for line in self.log().split("\n")[:-1] if line.startswith(f"user {name} ")]

    def reported_claim(self):
        return "name claimed\n" in self.log()

    def reported_lost_name(self):
        return "name lost\n" in self.log()


def start(stage, kind, name, seed=None, features=(), prefix=(), address=None, **options):
    """Starts a member of one of the four kinds, or "serf", with the agent's configuration keys. An agent has all `features`."""
    if kind in COMMANDS:
        member = LibraryMember(stage, kind, name, options, features, prefix, address)
    else:
        member = AgentMember(stage, "starling" if kind == "agent" else kind, name, options, prefix, address)
    if seed:
        member.join(seed)
    return member

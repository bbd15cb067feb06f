"""Helpers that start and inspect a fleet of real agents in cells."""
import contextlib
import ctypes
import json
import socket
import threading
import time

import consumers
from harness import Failure, needs, new_key
from rpc import Unpacker, packed
from web import HttpClient


@contextlib.contextmanager
def inside(space):
    """Moves this thread into a network namespace, so that its sockets and processes are there."""
    setns = ctypes.CDLL(None).setns
    with open("/proc/thread-self/ns/net") as own, open(f"/run/netns/{space.name}") as other:
        needs(setns(other.fileno(), 0) == 0, "setns is not permitted")
        try:
            yield
        finally:
            setns(own.fileno(), 0)


class Client:
    """One RPC connection. It is much cheaper than a command, which matters with hundreds of agents."""

    def __init__(self, agent):
        self.socket = socket.create_connection((agent.address, 7373), timeout=60)
        self.reader = Unpacker(self.socket.makefile("rb"))
        self.call("handshake", {"Version": 1})

    def call(self, command, body=None):
        """Sends a request, and returns the error of its response."""
        self.socket.sendall(packed({"Command": command, "Seq": 1}) + (b"" if body is None else packed(body)))
        return self.reader.value()["Error"]

    def read(self, command, body=None):
        """Returns the body of the response."""
        self.call(command, body)
        return self.reader.value()


def info(agent):
    return Client(agent).read("stats")["starling"]


def statuses(agent, **filters):
    """Returns the status of each member by name. The result is empty while no directory is available."""
    return {row["Name"]: row["Status"] for row in Client(agent).read("members-filtered", filters)["Members"] or []}


def cells_of(agent):
    return {cell["Name"]: cell for cell in Client(agent).read("cells")["Cells"]}


def record(agent, kinds):
    """Returns a list that grows by (time.monotonic(), record) for each event of these kinds."""
    client, records = Client(agent), []
    client.call("stream", {"Type": kinds})
    client.socket.settimeout(None)

    def read():
        with contextlib.suppress(OSError, EOFError):
            while client.reader.value():
                records.append((time.monotonic(), client.reader.value()))

    threading.Thread(target=read, daemon=True).start()
    return records


def payloads(records):
    """Returns the payloads of user events, and the whole record of a gap."""
    return [event.get("Payload", event) for _, event in list(records)]


class Fleet:
    """Starts agents with one key. The first is the seed of all others."""

    def __init__(self, stage):
        self.stage, self.key, self.agents = stage, new_key(), []

    def agent(self, name, cell, *args, zone="east", **options):
        """Returns an agent with DNS and HTTP that is not started."""
        agent = self.stage.agent("starling", name, **{"key": self.key} | options)
        agent.command += [
            f"-cell={cell}",
            f"-zone={zone}",
            f"-dns-addr={agent.address}:8600",
            f"-http-addr={agent.address}:7380",
            *args,
        ]
        return agent

    def start(self, agent, join=None):
        """Starts or restarts the agent, and waits for the end of its join."""

        def starts():
            return agent.log().count("Log data will now stream in") if agent.process else 0

        def started():
            if agent.process.poll() is not None:
                raise Failure(f"{agent.name} exited at startup: {agent.log_tail()}")
            return starts() > before, agent.log_tail()

        before = starts()
        agent.start(self.agents[:1] if join is None else join, wait=False)
        self.stage.wait(f"{agent.name} starts", started, 20)
        if agent not in self.agents:
            self.agents.append(agent)
        return agent

    def add(self, name, cell, *args, **options):
        return self.start(self.agent(name, cell, *args, **options))

    def add_cell(self, cell, count, *args, **options):
        return [self.add(f"{cell}-{number}", cell, *args, **options) for number in range(count)]

    def running(self):
        return [agent for agent in self.agents if agent.process.poll() is None]

    def expect(self, what, probe, expected, seconds=20):
        def compare():
            seen = probe()
            return seen == expected, str(seen)[:600]

        self.stage.wait(what, compare, seconds)

    def expect_formed(self, guests=(), viewers=None):
        """Waits until each agent lists exactly the running agents and `guests` as alive."""
        names = {agent.name for agent in [*self.running(), *guests]}
        for agent in viewers or self.running():
            self.expect(f"{agent.name} lists the fleet", lambda: names ^ set(statuses(agent, Status="alive")), set())

    def http(self, agent):
        return HttpClient(self.stage, agent)

    def dig(self, agent, name, *arguments):
        """Returns the response code and the sorted data of the answer."""
        dig = consumers.program("bind9-dnsutils", "usr/bin/dig")
        lines = self.stage.run(
            [
                dig.path,
                f"@{agent.address}",
                "-p",
                "8600",
                "+noall",
                "+comments",
                "+answer",
                "+time=20",
                name,
                *arguments,
            ],
            env=dig.environment,
        ).stdout.splitlines()
        status = "".join(lines).partition("status: ")[2].partition(",")[0]
        return status, sorted(line.split()[-1] for line in lines if line and not line.startswith(";"))


def bridges(agents):
    return [agent for agent in agents if info(agent)["cell_bridge"] == "true"]


def ordinary(agents):
    return [agent for agent in agents if agent not in bridges([agent])]


def keys_of(agent):
    return json.loads(agent.do("keys", "-list", "-format=json"))["keys"]

"""The agent's external interfaces: RPC over TCP and UNIX sockets, log output, standard streams and terminal escapes."""
import os
import pathlib
import re
import signal
import socket
import stat
import subprocess
import tempfile
import threading
import time

import rpc
from harness import BINARIES, EACH_KIND, check, expect, expect_equal

# More lines than the pipe and the agent's log buffer hold together.
FLOOD_LINES = 20_000
# Commands that print member names as text.
TEXT_COMMANDS = [
    ("members",),
    ("members", "-detailed"),
    ("hosted",),
    ("info",),
    ("reachability", "-verbose"),
    ("top", "-count=1"),
]
CONTROL = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e]")
HOSTILE = "evil\x1b]0;owned\x07\r\nforged  127.0.0.1:1  alive\x9b2J\u202e"


def socket_directory(stage):
    """Returns a temporary directory with a short path, because a socket path is limited to 107 bytes."""
    directory = tempfile.TemporaryDirectory(prefix="starling-")
    stage.at_end(directory.cleanup)
    return pathlib.Path(directory.name)


def request(command, sequence, body=None):
    return rpc.packed({"Command": command, "Seq": sequence}) + (b"" if body is None else rpc.packed(body))


def exchange(agent, requests, seconds=60):
    """Sends all requests, half-closes the connection, and returns the values received until the agent closes it."""
    host, port = agent.rpc.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=seconds) as client:
        client.sendall(b"".join(requests))
        client.shutdown(socket.SHUT_WR)
        responses = []
        unpacker = rpc.Unpacker(client.makefile("rb"))
        try:
            while True:
                responses.append(unpacker.value())
        except EOFError:
            return responses


@check(60, EACH_KIND)
def half_closed_client_gets_all_responses(stage, kind):
    """A client that half-closes after sending, as `nc -N` does, receives every response."""
    agent = stage.started(kind)
    nowhere = {"Existing": [f"{agent.address}:1"], "Replay": False}
    responses = exchange(
        agent,
        [
            request("handshake", 1, {"Version": 1}),
            request("join", 2, nowhere),
            request("join", 3, nowhere),
            request("event", 4, {"Name": "x", "Payload": b"", "Coalesce": False}),
            request("stats", 5),
        ],
    )
    sequences = [response["Seq"] for response in responses if isinstance(response, dict) and "Seq" in response]
    expect_equal(sequences, [1, 2, 3, 4, 5], f"responses from {kind}")
    expect("agent" in responses[-1], f"no statistics at the end: {responses[-1]}")
    agent.do("members")


@check(90)
def rpc_works_over_unix_socket(stage):
    """RPC over a UNIX socket: the file mode, a second agent on the same path, a stale socket after a crash, and cleanup."""
    path = socket_directory(stage) / "rpc"
    agent = stage.started("starling", rpc=str(path), config={"rpc_socket_mode": "0640"})
    expect_equal(stat.S_IMODE(path.stat().st_mode), 0o640, "the mode of the socket")
    agent.expect_logged("RPC addr: '" + str(path))
    agent.do("event", "hello", "there")
    stage.wait("the event is handled", lambda: (bool(agent.events("user")), agent.events()), 15)
    by_environment = stage.run([BINARIES["starling"], "members"], env=os.environ | {"SERF_RPC_ADDR": f"unix:{path}"})
    expect(agent.name in by_environment.stdout, f"by SERF_RPC_ADDR: {by_environment.stdout}")

    second = stage.agent("starling", "second", rpc=f"unix:{path}")
    second.start(wait=False)
    second.expect_exit(1, 20)
    second.expect_logged(f"listen unix {path}: bind: address already in use")
    agent.do("members")

    agent.kill()
    expect(path.is_socket(), "the socket of a killed agent is gone")
    agent.start()
    agent.do("leave")
    agent.expect_exit(0, 20)
    expect(not path.exists(), "the socket still exists after the agent exited")
    expect(
        f"dial unix {path}: connect: no such file or directory" in agent.cli("members").stderr,
        "the error does not name the socket",
    )


@check(90)
def blocked_output_does_not_block_agent(stage):
    """The agent handles requests and signals while its log output is blocked."""
    agent = stage.agent("starling", handle="")
    reader, writer = os.pipe()
    stage.at_end(lambda: os.close(reader))
    process = subprocess.Popen(agent.command, stdin=subprocess.DEVNULL, stdout=writer, stderr=subprocess.DEVNULL)
    os.close(writer)
    stage.at_end(lambda: process.poll() is None and (process.kill(), process.wait()))
    agent.process = process
    stage.wait("the agent responds", lambda: (agent.cli("members").returncode == 0, "no response"), 20)

    def flood():
        client = rpc.Rpc(agent.rpc)
        for number in range(FLOOD_LINES):
            client.event(f"event-{number % 100}", b"x" * 200)

    flooding = threading.Thread(target=flood, daemon=True)  # may block forever
    flooding.start()
    flooding.join(timeout=180)
    expect(not flooding.is_alive(), "the agent stopped accepting requests")
    agent.do("members")
    process.send_signal(signal.SIGTERM)
    stage.wait("the agent exits while its output is blocked", lambda: (process.poll() is not None, "still running"), 20)


@check(60)
def closed_standard_streams_become_dev_null(stage):
    """Started with its standard streams closed, an agent must not write its log into a socket."""
    agent = stage.agent("starling")
    words = " ".join(f"'{word}'" for word in map(str, agent.command))
    agent.process = stage.spawn(["sh", "-c", f"exec {words} <&- >&- 2>&-"], agent.log_name)
    agent.wait_ready()
    for number in range(3):
        expect_equal(os.readlink(f"/proc/{agent.process.pid}/fd/{number}"), "/dev/null", f"descriptor {number}")
    agent.do("event", "x")


@check(90, {"top": ("top",), "members": ("members", "-watch"), "monitor": ("monitor",)})
def sigint_ends_client_of_hung_agent(stage, *command):
    """SIGINT ends a long-running command even if the agent does not respond."""
    agent = stage.started("starling", handle="")
    watching = stage.spawn([BINARIES["starling"], command[0], f"-rpc-addr={agent.rpc}", *command[1:]], "watching")
    output = stage.directory / "watching"
    stage.wait(
        "the command prints output", lambda: (output.stat().st_size > 0 or command[0] == "monitor", "nothing"), 20
    )
    time.sleep(1)
    agent.pause()
    time.sleep(1.5)  # the next request is now in flight
    watching.send_signal(signal.SIGINT)
    stage.wait("the command exits", lambda: (watching.poll() is not None, "still running"), 20)
    agent.resume()


@check(120)
def hostile_names_are_escaped(stage):
    """Untrusted names, tags and events are printed without terminal control characters and cannot forge lines."""
    agent = stage.started("starling", handle="")
    client = rpc.Rpc(agent.rpc)
    client.ask("host-member", {"Name": HOSTILE, "Tags": {HOSTILE: HOSTILE}, "Advertise": ""}, 30)
    expect_equal(client.errors, [], "errors of host-member")
    monitor = stage.spawn([BINARIES["starling"], "monitor", f"-rpc-addr={agent.rpc}", "-log-level=debug"], "monitor")
    stage.wait("the monitor shows lines", lambda: ((stage.directory / "monitor").stat().st_size > 0, "nothing"), 20)
    client.ask("event", {"Name": HOSTILE, "Payload": HOSTILE, "Coalesce": False}, 30)
    shown = {" ".join(command): agent.cli(*command, seconds=30).stdout for command in TEXT_COMMANDS}
    shown["explain"] = agent.cli("explain", HOSTILE).stdout
    shown["query"] = agent.cli("query", "-timeout=2s", HOSTILE).stdout
    shown["members -format=json"] = agent.cli("members", "-format=json").stdout
    shown["query -format=json"] = agent.cli("query", "-timeout=2s", "-format=json", "x").stdout
    stage.wait(
        "the monitor shows the event", lambda: ("user-event" in (stage.directory / "monitor").read_text(), ""), 20
    )
    monitor.send_signal(signal.SIGINT)
    shown["monitor"] = (stage.directory / "monitor").read_text()
    shown["the log"] = agent.log()
    for what, text in shown.items():
        found = CONTROL.search(text)
        expect(not found, f"{what} has {found and text[max(0, found.start() - 60):found.end() + 20]!r}")
        expect(not re.search(r"^forged", text, re.MULTILINE), f"{what} has a forged line")
    expect("evil" in shown["members"], f"the member is not shown: {shown['members']}")


@check(120)
def slow_regex_does_not_block_rpc(stage):
    """An agent with many hosted members serves other clients while it evaluates query filters that would take a minute."""
    agent = stage.started("starling", args=["-host-members=device:500"], handle="")
    querying, waiting = rpc.Rpc(agent.rpc), rpc.Rpc(agent.rpc)
    for expression in (r"\pL{30}\pN{30}\pL{30}", r"(\pL{99}\pL{99})?", r"\C{1000}"):
        querying.send(
            "query",
            {
                "FilterNodes": [],
                "FilterTags": {f"tag{number}": expression for number in range(20)},
                "RequestAck": True,
                "Timeout": int(5e9),
                "Name": "x",
                "Payload": b"",
            },
            lambda record: None,
        )
    time.sleep(0.5)
    waiting.ask(
        "event", {"Name": "x", "Payload": b"", "Coalesce": False}, seconds=30
    )  # half the time that the filters would take

"""The agent's doors for people and programs: RPC by TCP and UNIX sockets, the output, the standard streams, the terminal."""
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

# More than a pipe holds and an agent keeps.
LINES_OF_A_FLOOD = 20_000
# Commands that show what members are called, in words.
SHOWING = [("members",), ("members", "-detailed"), ("hosted",), ("info",), ("reachability", "-verbose"), ("top", "-count=1")]
CONTROL = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e]")
HOSTILE = "evil\x1b]0;owned\x07\r\nforged  127.0.0.1:1  alive\x9b2J\u202e"


def socket_directory(stage):
    """Short: the path of a socket has 107 bytes at most."""
    directory = tempfile.TemporaryDirectory(prefix="starling-")
    stage.at_end(directory.cleanup)
    return pathlib.Path(directory.name)


def request(command, sequence, body=None):
    return rpc.packed({"Command": command, "Seq": sequence}) + (b"" if body is None else rpc.packed(body))


def conversation(agent, requests, seconds=60):
    """Sends everything, ends the sending side, and returns what comes until the agent closes."""
    host, port = agent.rpc.rsplit(":", 1)
    with socket.create_connection((host, int(port)), timeout=seconds) as client:
        client.sendall(b"".join(requests))
        client.shutdown(socket.SHUT_WR)
        answers = []
        unpacker = rpc.Unpacker(client.makefile("rb"))
        try:
            while True:
                answers.append(unpacker.value())
        except EOFError:
            return answers


@check(60, EACH_KIND)
def half_closed_requests(stage, kind):
    """A client that sends everything and then reads, as `nc -N` does, gets every answer."""
    agent = stage.started(kind)
    nowhere = {"Existing": [f"{agent.address}:1"], "Replay": False}
    answers = conversation(agent, [
        request("handshake", 1, {"Version": 1}), request("join", 2, nowhere), request("join", 3, nowhere),
        request("event", 4, {"Name": "x", "Payload": b"", "Coalesce": False}), request("stats", 5)])
    sequences = [answer["Seq"] for answer in answers if isinstance(answer, dict) and "Seq" in answer]
    expect_equal(sequences, [1, 2, 3, 4, 5], f"answers of {kind}")
    expect("agent" in answers[-1], f"no statistics at the end: {answers[-1]}")
    agent.do("members")


@check(90)
def unix_socket(stage):
    """Commands reach an agent by a socket that is its own: its mode, a crash before, two agents, the end."""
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
    expect(path.is_socket(), "a killed agent has tidied up")
    agent.start()
    agent.do("leave")
    agent.expect_exit(0, 20)
    expect(not path.exists(), "the socket is still there after the end")
    expect(f"dial unix {path}: connect: no such file or directory" in agent.cli("members").stdout, "the error says where")


@check(90)
def output_that_nobody_reads(stage):
    """Neither commands nor signals wait for whoever should read the log; and what is read at last tells of the gap."""
    agent = stage.agent("starling", handle="")
    reader, writer = os.pipe()
    stage.at_end(lambda: os.close(reader))
    process = subprocess.Popen(agent.command, stdin=subprocess.DEVNULL, stdout=writer, stderr=subprocess.DEVNULL)
    os.close(writer)
    stage.at_end(lambda: process.poll() is None and (process.kill(), process.wait()))
    agent.process = process
    stage.wait("the agent answers", lambda: (agent.cli("members").returncode == 0, "no answer"), 20)

    def flood():
        client = rpc.Rpc(agent.rpc)
        for number in range(LINES_OF_A_FLOOD):
            client.event(f"event-{number % 100}", b"x" * 200)
    flooding = threading.Thread(target=flood, daemon=True)  # it may stand still for ever
    flooding.start()
    flooding.join(timeout=180)
    expect(not flooding.is_alive(), "the agent takes no requests")
    agent.do("members")
    process.send_signal(signal.SIGTERM)
    stage.wait("the agent ends without a reader", lambda: (process.poll() is not None, "it runs"), 20)


@check(60)
def no_standard_streams(stage):
    """Started with its standard streams closed, an agent must not write its log into a socket."""
    agent = stage.agent("starling")
    words = " ".join(f"'{word}'" for word in map(str, agent.command))
    agent.process = stage.spawn(["sh", "-c", f"exec {words} <&- >&- 2>&-"], agent.log_name)
    agent.wait_ready()
    for number in range(3):
        expect_equal(os.readlink(f"/proc/{agent.process.pid}/fd/{number}"), "/dev/null", f"descriptor {number}")
    agent.do("event", "x")


@check(90, {"top": ("top",), "members": ("members", "-watch"), "monitor": ("monitor",)})
def interrupted_while_the_agent_hangs(stage, *command):
    """An interrupt ends what watches an agent, though the agent does not answer."""
    agent = stage.started("starling", handle="")
    watching = stage.spawn([BINARIES["starling"], command[0], f"-rpc-addr={agent.rpc}", *command[1:]], "watching")
    output = stage.directory / "watching"
    stage.wait("something is shown", lambda: (output.stat().st_size > 0 or command[0] == "monitor", "nothing"), 20)
    time.sleep(1)
    agent.pause()
    time.sleep(1.5)  # the next question is on its way
    watching.send_signal(signal.SIGINT)
    stage.wait("the command ends", lambda: (watching.poll() is not None, "it runs"), 20)
    agent.resume()


@check(120)
def names_command_no_terminal(stage):
    """Names, tags and events of strangers are shown, but neither as commands to a terminal nor as lines of their own."""
    agent = stage.started("starling", handle="")
    client = rpc.Rpc(agent.rpc)
    client.ask("host-member", {"Name": HOSTILE, "Tags": {HOSTILE: HOSTILE}, "Advertise": ""}, 30)
    expect_equal(client.errors, [], "errors of host-member")
    monitor = stage.spawn([BINARIES["starling"], "monitor", f"-rpc-addr={agent.rpc}", "-log-level=debug"], "monitor")
    stage.wait("the monitor shows lines", lambda: ((stage.directory / "monitor").stat().st_size > 0, "nothing"), 20)
    client.ask("event", {"Name": HOSTILE, "Payload": HOSTILE, "Coalesce": False}, 30)
    shown = {" ".join(command): agent.cli(*command, seconds=30).stdout for command in SHOWING}
    shown["explain"] = agent.cli("explain", HOSTILE).stdout
    shown["query"] = agent.cli("query", "-timeout=2s", HOSTILE).stdout
    shown["members -format=json"] = agent.cli("members", "-format=json").stdout
    shown["query -format=json"] = agent.cli("query", "-timeout=2s", "-format=json", "x").stdout
    stage.wait("the monitor shows the event", lambda: ("user-event" in (stage.directory / "monitor").read_text(), ""), 20)
    monitor.send_signal(signal.SIGINT)
    shown["monitor"] = (stage.directory / "monitor").read_text()
    shown["the log"] = agent.log()
    for what, text in shown.items():
        found = CONTROL.search(text)
        expect(not found, f"{what} has {found and text[max(0, found.start() - 60):found.end() + 20]!r}")
        expect(not re.search(r"^forged", text, re.MULTILINE), f"{what} has a forged line")
    expect("evil" in shown["members"], f"the member is not shown: {shown['members']}")


@check(120, about_time=True)
def expressions_that_take_for_ever(stage):
    """A query whose filters would need a minute, on an agent that hosts many members: others are answered meanwhile."""
    agent = stage.started("starling", args=["-host-members=device:500"], handle="")
    asking, waiting = rpc.Rpc(agent.rpc), rpc.Rpc(agent.rpc)
    for expression in (r"\pL{30}\pN{30}\pL{30}", r"(\pL{99}\pL{99})?", r"\C{1000}"):
        asking.send("query", {"FilterNodes": [], "FilterTags": {f"tag{number}": expression for number in range(20)},
                              "RequestAck": True, "Timeout": int(5e9), "Name": "x", "Payload": b""}, lambda record: None)
    time.sleep(0.5)
    waiting.ask("event", {"Name": "x", "Payload": b"", "Coalesce": False}, seconds=30)  # half the time that the filters would take

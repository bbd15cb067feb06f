#!/usr/bin/env python3
"""Runs the demo: a small mixed cluster forms, spreads an event and a tag, orders events, and detects killed agents.

scripts/demo starts this script and passes the program in STARLING. The starling agents, and Serf agents if Serf is installed,
run as child processes on random loopback addresses 127.A.B.1 and up. All are stopped on exit, including after an interrupt.
"""
import json
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
STARLING = os.environ.get("STARLING", str(ROOT / "build/agent/starling"))
SERF = os.environ.get("SERF", shutil.which("serf") or "")
COLOR = sys.stdout.isatty() and "NO_COLOR" not in os.environ

FAILED = re.compile(r"EventMemberFailed: (\S+)")
LEFT = re.compile(r"EventMemberLeave: (\S+)")
RECEIVED = re.compile(r"Received event: user-event: (\S+)")
UPDATED = re.compile(r"EventMemberUpdate: (\S+)")


def paint(code, text):
    return f"\033[{code}m{text}\033[0m" if COLOR else text


def headline(text):
    print("\n" + paint("1;36", f"── {text}"), flush=True)


def named(agent):
    return paint("33" if agent.name.startswith("serf") else "32", f"{agent.name:<11}")


class Agent:
    """One agent process. Records when each event first appeared in its log."""

    def __init__(self, name, program, address, directory, options=()):
        self.name, self.program, self.address, self.options = name, program, address, options
        self.rpc = f"{address}:7373"
        self.seen = {}
        self.log = open(directory / f"{name}.log", "w")
        self.process = None

    def start(self, join=None):
        command = [
            self.program,
            "agent",
            f"-node={self.name}",
            f"-bind={self.address}:7946",
            f"-rpc-addr={self.rpc}",
            "-profile=lan",
            "-log-level=debug",
            f"-tag=kind={self.name.split('-')[0]}",
            *self.options,
        ]
        if join:
            command.append(f"-join={join}:7946")
        self.process = subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, stdin=subprocess.DEVNULL
        )
        threading.Thread(target=self.follow, daemon=True).start()

    def follow(self):
        for line in self.process.stdout:
            now = time.monotonic()
            self.log.write(line)
            self.log.flush()
            for what, pattern in (("failed", FAILED), ("left", LEFT), ("event", RECEIVED), ("updated", UPDATED)):
                match = pattern.search(line)
                if match:
                    self.seen.setdefault((what, match[1]), now)

    def alive(self):
        return self.process is not None and self.process.poll() is None

    def members(self):
        done = subprocess.run(
            [STARLING, "members", f"-rpc-addr={self.rpc}", "-format=json"], capture_output=True, text=True, timeout=10
        )
        if done.returncode != 0:
            return {}
        return {member["name"]: member for member in json.loads(done.stdout)["members"] or []}

    def stop(self):
        if self.process is None:
            return
        if self.alive():
            self.process.kill()
        self.process.wait(timeout=10)
        self.log.close()


def wait_for(condition, seconds, what):
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        if condition():
            return
        time.sleep(0.05)
    raise SystemExit(f"demo: timed out after {seconds} s waiting for {what}")


def watch(agents, key, since, verb, seconds):
    """Prints a line for each agent when `key` appears in its log. Returns the delays in seconds."""
    waiting, delays = list(agents), []
    deadline = since + seconds
    while waiting:
        for agent in [agent for agent in waiting if key in agent.seen]:
            waiting.remove(agent)
            delays.append(agent.seen[key] - since)
            print(f"   {named(agent)} {verb} after {delays[-1]:6.3f} s", flush=True)
        if time.monotonic() > deadline:
            raise SystemExit(
                f"demo: timed out after {seconds} s waiting for {', '.join(a.name for a in waiting)} to log: {' '.join(key)}"
            )
        time.sleep(0.01)
    return delays


def run_cli(agent, *words, exit_status=0):
    """Prints a command, runs it against an agent, and prints its output."""
    print(paint("2", f"   $ starling {' '.join(words)}"), flush=True)
    done = subprocess.run(
        [STARLING, words[0], f"-rpc-addr={agent.rpc}", *words[1:]],
        text=True,
        timeout=20,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    for line in done.stdout.splitlines():
        for status, color in (("alive", "32"), ("failed", "31"), ("left", "33")):
            line = re.sub(rf"(?<=\s){status}(?=\s)", paint(color, status), line)
        print(f"   {line}")
    if done.returncode != exit_status:
        raise SystemExit(f"demo: starling {words[0]} failed")


def show_order(publishers, readers):
    """Publishes three events concurrently and prints the order in which each reader delivers them."""
    commands = []
    for number, agent in enumerate((*publishers, publishers[0]), 1):
        words = ["-order", "total", "charge", f"{number}0"]
        print(f"   {named(agent)}", paint("2", f"$ starling event {' '.join(words)}"), flush=True)
        commands.append(
            subprocess.Popen([STARLING, "event", f"-rpc-addr={agent.rpc}", *words], stdout=subprocess.DEVNULL)
        )
    if any([command.wait(timeout=20) for command in commands]):
        raise SystemExit("demo: the sequencer did not acknowledge the events")
    for agent in readers:
        delivered = subprocess.run(
            [STARLING, "follow", f"-rpc-addr={agent.rpc}", "-after=oldest", "-count=3", "-format=json"],
            capture_output=True,
            text=True,
            timeout=20,
        ).stdout
        print(
            f"   {named(agent)} delivered",
            ", ".join(json.loads(line)["payload"] for line in delivered.splitlines()),
            flush=True,
        )


def kill(victim, survivors):
    print(paint("2", f"   $ kill -9 {victim.process.pid}"), flush=True)
    since = time.monotonic()
    victim.process.kill()
    return watch(survivors, ("failed", victim.name), since, "detected the failure", 45)


def run_demo(agents):
    first = agents[0]
    real = sum(agent.program != STARLING for agent in agents)
    headline(f"Form a cluster of {len(agents) - real} starling agents" + (f" and {real} Serf agents" if real else ""))
    for agent in agents:
        agent.start(join=None if agent is first else first.address)
        print(f"   {named(agent)} starts at {agent.address}", flush=True)
        if agent is first:
            wait_for(lambda: first.members(), 10, "the first agent to respond")
    began = time.monotonic()
    all_names = {agent.name for agent in agents}
    # If gossip of a join misses a member, only a push/pull repairs that, and it runs every 30 s.
    wait_for(
        lambda: all(
            set(name for name, member in agent.members().items() if member["status"] == "alive") == all_names
            for agent in agents
        ),
        90,
        "the cluster to converge",
    )
    converged = time.monotonic() - began
    print(f"   All {len(agents)} agents see each other {converged:.1f} s after the last one started.")

    headline("Broadcast an event")
    since = time.monotonic()
    run_cli(first, "event", "deploy", "v42")
    events = watch(agents, ("event", "deploy"), since, "received the event", 10)

    # The sequencer announces itself with a tag. Wait for that update first, so that it is not mistaken for the one
    # timed below.
    wait_for(
        lambda: all("sequencer" in (agent.members().get(first.name) or {}).get("tags", {}) for agent in agents),
        60,
        "the sequencer's tag to reach all agents",
    )
    time.sleep(0.2)
    for agent in agents:
        agent.seen.pop(("updated", first.name), None)
    headline(f"Set a tag on {first.name}")
    since = time.monotonic()
    run_cli(first, "tags", "-set", "release=42")
    # About once in a few thousand runs, gossip misses a member. It then gets the update by push/pull, which runs every
    # 30 s.
    watch([agent for agent in agents if agent is not first], ("updated", first.name), since, "received the update", 90)

    starlings = [agent for agent in agents if agent.program == STARLING]
    headline(f"Publish three concurrent events in total order ({first.name} is the sequencer)")
    show_order(starlings[1:3], starlings)

    victim = agents[1]
    survivors = [agent for agent in agents if agent is not victim]
    headline(f"Kill {victim.name}, which uses fast failure detection (-detect 1s)")
    fast_delays = kill(victim, survivors)

    headline(f"Explain why {victim.name} was marked as failed")
    run_cli(first, "explain", victim.name)

    slow_victim = agents[-2]
    survivors.remove(slow_victim)
    headline(f"Kill {slow_victim.name}, which uses Serf's default failure detection")
    slow_delays = kill(slow_victim, survivors)

    leaver = agents[-1]
    remaining = [agent for agent in survivors if agent is not leaver]
    headline(f"Stop {leaver.name} gracefully: it is listed as left, not failed")
    leaver.process.send_signal(signal.SIGINT)
    wait_for(
        lambda: all((agent.members().get(leaver.name) or {}).get("status") == "left" for agent in remaining),
        20,
        "all agents to see the leave",
    )
    run_cli(first, "members")

    headline("List the incidents")
    run_cli(first, "status", exit_status=2)

    headline("Summary")
    print(f"   Cluster formed                    {converged:6.3f} s")
    print(f"   Event reached all members         {max(events):6.3f} s")
    print(f"   Failure detected with -detect     {max(fast_delays):6.3f} s")
    print(f"   Failure detected without -detect  {max(slow_delays):6.3f} s")
    try:
        program = pathlib.Path(STARLING).relative_to(ROOT)
    except ValueError:
        program = STARLING
    headline("Next steps")
    print("   scripts/demo --keep       keep this cluster running and explore its web page")
    print("   scripts/demo --million    simulate parts of a fleet of a million machines")
    print(f"   {program} agent -node me -bind 127.0.0.1 -http-addr 127.0.0.1:7380")
    print(
        "                             start your own agent, with its web page at http://127.0.0.1:7380/\n", flush=True
    )


def keep(agents, page):
    headline("The cluster keeps running until you press Ctrl-C")
    print(f"   Web page:      {page}")
    print(f"   Command line:  {STARLING} members -rpc-addr={agents[0].rpc}\n", flush=True)
    signal.pause()


def main():
    net = f"127.{random.randint(2, 250)}.{random.randint(0, 250)}"
    programs = [("starling", STARLING)] * 2 + [("serf", SERF)] * 2 + [("starling", STARLING)]
    if not SERF:
        print("demo: Serf is not installed (Debian package serf), so only starling agents will run")
        programs = [("starling", STARLING)] * 4
    directory = pathlib.Path(tempfile.mkdtemp(prefix="starling-demo-"))
    counts = {}
    agents = []
    for number, (kind, program) in enumerate(programs, 1):
        counts[kind] = counts.get(kind, 0) + 1
        options = () if agents else ("-sequencer=all", f"-journal={directory / 'journal'}", f"-http-addr={net}.1:7380")
        if number == 2:
            options = ("-detect=1s",)
        agents.append(Agent(f"{kind}-{counts[kind]}", program, f"{net}.{number}", directory, options))
    good = False
    try:
        run_demo(agents)
        good = True
        if "--keep" in sys.argv:
            keep(agents, f"http://{net}.1:7380/")
    finally:
        for agent in agents:
            agent.stop()
        if good:
            shutil.rmtree(directory)
        else:
            print(f"demo: the agent logs are in {directory}", file=sys.stderr)


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):  # stop the agents, as after an interrupt
        signal.signal(number, lambda number, frame: sys.exit(128 + number))
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)

#!/usr/bin/env python3
"""Shows a small mixed cluster on loopback: it forms, passes an event and a tag, puts events in order, and notices a kill.

Started by scripts/demo, which names the program in STARLING. Starling agents and, when the Debian package is there, real serf agents run as processes of this
program on addresses 127.A.B.1 and up, chosen at random. Every process is ended at the end, also after an interrupt.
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
COLOUR = sys.stdout.isatty() and "NO_COLOR" not in os.environ

FAILED = re.compile(r"EventMemberFailed: (\S+)")
LEFT = re.compile(r"EventMemberLeave: (\S+)")
RECEIVED = re.compile(r"Received event: user-event: (\S+)")
UPDATED = re.compile(r"EventMemberUpdate: (\S+)")


def paint(code, text):
    return f"\033[{code}m{text}\033[0m" if COLOUR else text


def headline(text):
    print("\n" + paint("1;36", f"── {text}"), flush=True)


def named(agent):
    return paint("33" if agent.name.startswith("serf") else "32", f"{agent.name:<11}")


class Agent:
    """One agent process; remembers when which event stood in its log."""

    def __init__(self, name, program, address, directory, options=()):
        self.name, self.program, self.address, self.options = name, program, address, options
        self.rpc = f"{address}:7373"
        self.seen = {}
        self.log = open(directory / f"{name}.log", "w")
        self.process = None

    def start(self, join=None):
        command = [self.program, "agent", f"-node={self.name}", f"-bind={self.address}:7946",
                   f"-rpc-addr={self.rpc}", "-profile=lan", "-log-level=debug", f"-tag=kind={self.name.split('-')[0]}",
                   *self.options]
        if join:
            command.append(f"-join={join}:7946")
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                        stdin=subprocess.DEVNULL)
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
        done = subprocess.run([STARLING, "members", f"-rpc-addr={self.rpc}", "-format=json"], capture_output=True,
                              text=True, timeout=10)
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
    raise SystemExit(f"demo: after {seconds} s still not so: {what}")


def watch(agents, key, since, verb, seconds):
    """A line for each agent as soon as `key` stands in its log; returns the delays in seconds."""
    waiting, delays = list(agents), []
    deadline = since + seconds
    while waiting:
        for agent in [agent for agent in waiting if key in agent.seen]:
            waiting.remove(agent)
            delays.append(agent.seen[key] - since)
            print(f"   {named(agent)} {verb} after {delays[-1]:6.3f} s", flush=True)
        if time.monotonic() > deadline:
            raise SystemExit(f"demo: after {seconds} s still not so: {', '.join(a.name for a in waiting)} {verb}")
        time.sleep(0.01)
    return delays


def run_cli(agent, *words):
    """Shows a command, runs it against an agent, and prints what it says."""
    print(paint("2", f"   $ starling {' '.join(words)}"), flush=True)
    done = subprocess.run([STARLING, words[0], f"-rpc-addr={agent.rpc}", *words[1:]], text=True, timeout=20,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    for line in done.stdout.splitlines():
        for status, colour in (("alive", "32"), ("failed", "31"), ("left", "33")):
            line = re.sub(rf"(?<=\s){status}(?=\s)", paint(colour, status), line)
        print(f"   {line}")
    if done.returncode != 0:
        raise SystemExit(f"demo: starling {words[0]} failed")


def show_order(publishers, readers):
    """Three events at once, and in which order each of the readers is told of them."""
    commands = []
    for number, agent in enumerate((*publishers, publishers[0]), 1):
        words = ["-order", "total", "charge", f"{number}0"]
        print(f"   {named(agent)}", paint("2", f"$ starling event {' '.join(words)}"), flush=True)
        commands.append(subprocess.Popen([STARLING, "event", f"-rpc-addr={agent.rpc}", *words], stdout=subprocess.DEVNULL))
    if any([command.wait(timeout=20) for command in commands]):
        raise SystemExit("demo: the sequencer has not answered")
    for agent in readers:
        told = subprocess.run([STARLING, "follow", f"-rpc-addr={agent.rpc}", "-after=1", "-count=3", "-format=json"],
                              capture_output=True, text=True, timeout=20).stdout
        print(f"   {named(agent)} is told", ", ".join(json.loads(line)["payload"] for line in told.splitlines()), flush=True)


def kill(victim, survivors):
    print(paint("2", f"   $ kill -9 {victim.process.pid}"), flush=True)
    since = time.monotonic()
    victim.process.kill()
    return watch(survivors, ("failed", victim.name), since, "noticed", 45)


def play(agents):
    first = agents[0]
    real = sum(agent.program != STARLING for agent in agents)
    headline(f"a cluster forms: {len(agents) - real} starling agents" + (f" and {real} of the real serf" if real else ""))
    for agent in agents:
        agent.start(join=None if agent is first else first.address)
        print(f"   {named(agent)} starts at {agent.address}", flush=True)
        if agent is first:
            wait_for(lambda: first.members(), 10, "the first agent answers")
    began = time.monotonic()
    everybody = {agent.name for agent in agents}
    wait_for(lambda: all(set(name for name, member in agent.members().items() if member["status"] == "alive") == everybody
                         for agent in agents), 20, "every agent sees every agent")
    converged = time.monotonic() - began
    print(f"   each sees all {len(agents)}, {converged:.1f} s after the last start")

    headline("an event reaches everybody")
    since = time.monotonic()
    run_cli(first, "event", "-coalesce=false", "deploy", "v42")
    events = watch(agents, ("event", "deploy"), since, "received it", 10)

    # The sequencer says by a tag of its own that it serves: that change is not the one to be watched.
    wait_for(lambda: all("sequencer" in (agent.members().get(first.name) or {}).get("tags", {}) for agent in agents), 60,
             "every agent knows who keeps the order")
    time.sleep(0.2)
    for agent in agents:
        agent.seen.pop(("updated", first.name), None)
    headline(f"{first.name} gets a tag")
    since = time.monotonic()
    run_cli(first, "tags", "-set", "release=42")
    # In one of some thousand times gossip misses a member, which then hears of it by a push/pull, every 30 s.
    watch([agent for agent in agents if agent is not first], ("updated", first.name), since, "saw it", 90)

    starlings = [agent for agent in agents if agent.program == STARLING]
    headline(f"three events at once get one order for all, which {first.name} keeps")
    show_order(starlings[1:3], starlings)

    victim = agents[1]
    survivors = [agent for agent in agents if agent is not victim]
    headline(f"{victim.name}, started with -detect 1s, is killed; the others find out by themselves")
    kills = kill(victim, survivors)

    headline("why is it failed?")
    run_cli(first, "explain", victim.name)

    patient = agents[-2]
    survivors.remove(patient)
    headline(f"{patient.name}, which did not ask for that, is killed as well: it is missed as soon as by Serf")
    slow_kills = kill(patient, survivors)

    leaver = agents[-1]
    stayers = [agent for agent in survivors if agent is not leaver]
    headline(f"{leaver.name} leaves, which is no failure")
    leaver.process.send_signal(signal.SIGINT)
    wait_for(lambda: all((agent.members().get(leaver.name) or {}).get("status") == "left" for agent in stayers), 20,
             "the leave is seen as a leave")
    run_cli(first, "members")

    headline("in short")
    print(f"   the cluster formed in {converged:.1f} s, an event was everywhere in {max(events):.2f} s,")
    print(f"   and a kill was known to all after {max(kills) * 1000:.0f} ms with -detect, and after {max(slow_kills):.1f} s without")
    try:
        program = pathlib.Path(STARLING).relative_to(ROOT)
    except ValueError:
        program = STARLING
    headline("your turn")
    print("   scripts/demo --keep       leaves this cluster up, with its page for your browser")
    print("   scripts/demo --million    a million members in one process")
    print(f"   {program} agent -node me -bind 127.0.0.1 -http-addr 127.0.0.1:7380")
    print("                             an agent of your own; its page is at http://127.0.0.1:7380/\n", flush=True)


def keep(agents, page):
    headline("the cluster stays up until you press Ctrl-C")
    print(f"   {page}    its page: the members, who is missing, and why")
    print(f"   {STARLING} members -rpc-addr={agents[0].rpc}\n", flush=True)
    signal.pause()


def main():
    net = f"127.{random.randint(2, 250)}.{random.randint(0, 250)}"
    programs = [("starling", STARLING)] * 2 + [("serf", SERF)] * 2 + [("starling", STARLING)]
    if not SERF:
        print("the Debian package serf is not installed: only starling agents take part")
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
        play(agents)
        good = True
        if "--keep" in sys.argv:
            keep(agents, f"http://{net}.1:7380/")
    finally:
        for agent in agents:
            agent.stop()
        if good:
            shutil.rmtree(directory)
        else:
            print(f"the agents' logs are in {directory}", file=sys.stderr)


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):  # the agents end as after an interrupt
        signal.signal(number, lambda number, frame: sys.exit(128 + number))
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)

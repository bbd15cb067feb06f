"""A rolling upgrade under traffic, by the steps of docs/guides/upgrade.md.

The check exists only if STARLING_PREVIOUS is the path of the program of version 0.1.0.
"""
import collections
import concurrent.futures
import json
import os
import signal
import threading
import time

from harness import BINARIES, check, expect, expect_equal, new_key
from rpc import Rpc

# Each agent sends one event per round.
ROUND_SECONDS = 0.5
# The traffic between two restarts.
DWELL_SECONDS = 6
# Two push/pull intervals, which repair the losses of gossip.
REPAIR_SECONDS = 60


class Traffic:
    """Sends events from every attached agent, and records which of the attached agents deliver each."""

    def __init__(self):
        self._lock = threading.Lock()
        self._clients = {}
        self._expected = collections.defaultdict(set)
        self.delivered = collections.defaultdict(list)
        self.sent = 0
        self.ended = threading.Event()

    def attach(self, agent):
        client = Rpc(agent.rpc)
        client.stream("user:deploy", lambda record: self.delivered[agent.name].append(record["Payload"]))
        with self._lock:
            self._clients[agent.name] = client

    def detach(self, agent):
        """Stops sending from the agent. Its stream stays open until it exits."""
        with self._lock:
            del self._clients[agent.name]

    def run(self):
        while not self.ended.wait(ROUND_SECONDS):
            with self._lock:
                for sender, client in self._clients.items():
                    payload = f"{sender}/{self.sent}"
                    client.ask("event", {"Name": "deploy", "Payload": payload, "Coalesce": False})
                    expect_equal(client.errors, [], f"errors of {sender}")
                    self.sent += 1
                    for receiver in self._clients:
                        self._expected[receiver].add(payload)

    def expect_delivered(self, agent):
        def complete():
            missing = self._expected[agent.name] - set(self.delivered[agent.name])
            return not missing, sorted(missing)
        agent.stage.wait(f"{agent.name} delivers every acknowledged event", complete, REPAIR_SECONDS)


def start_cluster(stage):
    """Returns four agents of the previous version with the Debian package's settings, and a Serf agent."""
    key, agents = new_key(), []
    for number, kind in enumerate(["previous"] * 4 + ["serf"]):
        name = f"web-{number}.eu-west-1.example.com"
        state = stage.directory / name
        config = {"snapshot_path": f"{state}/snapshot", "keyring_file": f"{state}/keyring.json", "rejoin_after_leave": True,
                  "retry_join": [agent.address for agent in agents[:1]]}
        if kind == "previous":
            config |= {"detect": "1s", "event_handlers": [f"ordered:billing=cat >>{state}/billing"]}
        if number == 0:
            config |= {"kv_file": f"{state}/kv"}
        if number == 1:
            config |= {"sequencer": "all", "journal": f"{state}/journal"}
        if number == 2:
            config |= {"lanes": "2", "pin_lanes": False, "disable_reunion": False}
        agents.append(stage.agent(kind, name, config=config, tags={"role": "web"}, handle="member-failed"))
        (state / "keyring.json").write_text(json.dumps([key]))
        agents[-1].start()
    stage.expect_all_alive(agents)
    return agents


def expect_state(stage, agents, limit, charges):
    """Waits until each agent has only the key web/limit, and its handler has run once for each ordered event."""
    for agent in agents:
        def probe():
            billing = agent.directory / "billing"
            seen = (agent.cli("kv", "get", "web/limit").stdout.strip(), "web/deleted" in agent.cli("kv", "list", "web/").stdout,
                    billing.read_text().split() if billing.exists() else [])
            return seen == (limit, False, charges), seen
        stage.wait(f"{agent.name} has the KV store and the ordered events", probe, 20)


def write_state(agent, value):
    agent.do("kv", "set", "web/limit", value)
    agent.do("event", "-order=total", "-topic=billing", "-timeout=40s", "charge", value)


def upgrade(agent):
    checked = agent.stage.run([BINARIES["starling"], "config", "check", agent.directory / "config.json"])
    expect_equal(checked.returncode, 0, f"config check: {checked.stdout}{checked.stderr}")
    agent.signal(signal.SIGINT)
    agent.expect_exit(0, 20)
    if (agent.directory / "journal").exists():
        (agent.directory / "journal").rename(agent.directory / "journal.0.1")
    agent.kind, agent.command[0] = "starling", BINARIES["starling"]
    agent.start()


def upgrade_from_previous_version(stage):
    """No member is reported failed, running members deliver each event once, and the KV store and ordered handlers continue."""
    *agents, _ = members = start_cluster(stage)
    agents[3].do("kv", "set", "web/deleted", "1")
    agents[3].do("kv", "delete", "web/deleted")
    write_state(agents[3], "20")
    expect_state(stage, agents, "20", ["20"])

    traffic = Traffic()
    for member in members:
        traffic.attach(member)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        sending = pool.submit(traffic.run)
        try:
            for agent in agents:
                time.sleep(DWELL_SECONDS)
                traffic.detach(agent)
                traffic.expect_delivered(agent)
                upgrade(agent)
                stage.expect_all_alive(members)
                traffic.attach(agent)
                expect_state(stage, agents, "20", ["20"])
            write_state(agents[3], "30")
            expect_state(stage, agents, "30", ["20", "30"])
            time.sleep(DWELL_SECONDS)
        finally:
            traffic.ended.set()
        sending.result()

    for member in members:
        traffic.expect_delivered(member)
        repeated = [payload for payload, count in collections.Counter(traffic.delivered[member.name]).items() if count > 1]
        expect(not repeated, f"{member.name} delivered these events more than once: {repeated}")
        expect_equal(member.member_events(), [], f"failures that {member.name} reported")
    return f"{traffic.sent} events"


if os.environ.get("STARLING_PREVIOUS"):
    BINARIES["previous"] = os.environ["STARLING_PREVIOUS"]
    check(120)(upgrade_from_previous_version)

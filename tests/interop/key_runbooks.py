"""Executes the runbooks of docs/guides/keys.md under event traffic, with heartbeats."""
import base64
import concurrent.futures
import contextlib
import hashlib
import json
import signal
import threading

from harness import check, expect, expect_equal, new_key
from incarnations import engine_info

DETECT = "-detect=2s"


def fingerprints(*keys):
    return ",".join("sha256:" + hashlib.sha256(base64.b64decode(key)).hexdigest()[:16] for key in keys)


def configure(agent, **settings):
    file = agent.directory / "config.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | settings))


def write_keys(agent, *keys):
    (agent.directory / "keyring").write_text(json.dumps(keys))
    configure(agent, keyring_file=str(agent.directory / "keyring"))


def reload(agent, field, value):
    agent.signal(signal.SIGHUP)
    agent.stage.wait(
        f"{field} of {agent.name} is {value}", lambda: ((seen := engine_info(agent)[field]) == value, seen), 10
    )


def inbound_connections(agent):
    rows = agent.stage.run(["ss", "-Htn", "state", "established", "src", f"{agent.address}:7946"]).stdout
    return {row.split()[-1] for row in rows.splitlines()}


@contextlib.contextmanager
def repeating(action):
    """Repeats `action` on another thread while the block runs."""
    stop = threading.Event()

    def repeat():
        while not stop.wait(0.05):
            action()

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        running.result()


class Traffic:
    """Sends events through the agents in turn, and records the events that each agent must deliver."""

    def __init__(self, stage, agents):
        self.stage, self.agents, self.count = stage, list(agents), 0
        self.due = {agent: [] for agent in agents}
        self.lock = threading.Lock()

    def send(self):
        with self.lock:
            name = f"load-{self.count}"
            self.agents[self.count % len(self.agents)].do("event", "-coalesce=false", name)
            for agent in self.agents:
                self.due[agent].append(name)
            self.count += 1

    def expect_delivered(self, agent):
        due = list(self.due[agent])

        def delivered():
            names = [row[1] for row in agent.events("user")]
            wrong = [name for name in due if names.count(name) != 1]
            return not wrong, wrong

        self.stage.wait(f"{agent.name} delivers each event once", delivered, 30)

    def expect_flow(self):
        """Waits until every agent has sent further events, and all have delivered them."""
        goal = self.count + 2 * len(self.agents)
        self.stage.wait("events are sent", lambda: (self.count >= goal, self.count), 20)
        for agent in self.agents:
            self.expect_delivered(agent)

    @contextlib.contextmanager
    def without(self, agent):
        with self.lock:
            self.agents.remove(agent)
        self.expect_delivered(agent)
        self.due[agent] = []  # the next process has no record of delivered events, and may repeat them
        yield
        with self.lock:
            self.agents.append(agent)


def failed_names(agents):
    return {name for agent in agents for kind, name in agent.member_events() if kind == "member-failed"}


@check(90)
def runbook_removes_a_key_holder(stage):
    """The compromised member keeps listing keys, installing its own and joining. It fails, and never sees the new key."""
    old, new, planted = new_key(), new_key(), new_key()
    everyone = []
    for name, shards in ("a", 1), ("b", 2), ("c", 1), ("d", 1), ("thief", 1):
        agent = stage.agent("starling", name, args=[DETECT, f"-shards={shards}"])
        write_keys(agent, old)
        agent.start(everyone[:1])
        everyone.append(agent)
    stage.expect_all_alive(everyone)
    *agents, thief = everyone
    traffic, outputs = Traffic(stage, agents), []

    def attack():
        for command in ("keys", "-list"), ("keys", "-install", planted), ("join", agents[-1].address):
            done = thief.cli(*command)
            outputs.append(done.stdout + done.stderr)

    with repeating(traffic.send), repeating(attack):
        stage.wait("the thief reads the old key", lambda: (len(outputs) >= 3 and old in "".join(outputs), outputs), 20)
        for agent in agents:
            configure(agent, key_queries=False)
            reload(agent, "key_queries", False)
        for keys in (old, new), (new, old), (new,):
            for agent in agents:
                write_keys(agent, *keys)
                reload(agent, "key_fingerprints", fingerprints(*keys))
                traffic.expect_flow()
        stage.expect_status(agents, "thief", "failed", 40)
        # Member events are coalesced, so the prune could replace a failure that no handler has received yet.
        stage.wait("a handler receives the failure", lambda: ("thief" in (seen := failed_names(agents)), seen), 10)
        agents[0].do("force-leave", "-prune", "thief")
        expect(thief.cli("join", *(agent.address for agent in agents)).returncode != 0, "the thief joined again")
        stage.expect_all_alive(agents)
        traffic.expect_flow()
    expect_equal(failed_names(agents), {"thief"}, "failed members")
    expect(new not in "".join(outputs) + (thief.directory / "keyring").read_text(), "the thief has the new key")
    agents[0].expect_logged(f"Refused install-key query: from=thief address={thief.address}:7946")
    return f"{traffic.count} events, {len(outputs)} attempts"


@check(40)
def keyring_reload_is_atomic_and_private(stage):
    """A bad file changes no key. Serf cannot list a key from the file, and the removal of a key ends connections."""
    old, new = new_key(), new_key()
    agent = stage.agent("starling", args=[DETECT])
    write_keys(agent, old, new)
    agent.start()
    peers = [stage.started(kind, join=[agent], key=old) for kind in ("serf", "starling")]
    stage.expect_all_alive([agent, *peers])
    stage.wait(
        "Serf lists the keys",
        lambda: (
            f"{old}  [3/3]" in (seen := peers[0].cli("keys", "-list").stdout)
            and fingerprints(new) in seen
            and new not in seen,
            seen,
        ),
        10,
    )
    write_keys(agent, new, "c2hvcnQ=")
    agent.signal(signal.SIGHUP)
    agent.expect_logged("Keyring reload failed, keys unchanged")
    expect_equal(engine_info(agent)["key_fingerprints"], fingerprints(old, new), "keys after a bad file")
    stage.wait("the observer connects", lambda: (inbound_connections(agent), None), 20)
    peers[1].pause()  # so that only the agent can end the connection
    before = inbound_connections(agent)
    write_keys(agent, new)
    reload(agent, "key_fingerprints", fingerprints(new))
    stage.wait("the connection ends", lambda: (not (seen := before & inbound_connections(agent)), seen), 10)


@check(120)
def runbook_enables_encryption(stage):
    """Three rolling restarts enable encryption. No member fails, and each delivers all events sent while it is a member."""
    key, agents = new_key(), []
    for name in "abc":
        agents.append(stage.started("starling", name, agents[:1], args=[DETECT]))
    stage.expect_all_alive(agents)
    traffic = Traffic(stage, agents)
    with repeating(traffic.send):
        for outgoing, incoming in (False, False), (True, False), (True, True):
            for agent in agents:
                write_keys(agent, key)
                configure(agent, encrypt_verify_outgoing=outgoing, encrypt_verify_incoming=incoming)
                with traffic.without(agent):
                    agent.do("leave")
                    agent.expect_exit(0, 15)
                    stage.wait("the address is free", agent.address_free, 10)
                    agent.start(traffic.agents[:1])
                    stage.expect_all_alive(agents)
                traffic.expect_flow()
            expect_equal(agents[0].cli("keys", "-list").returncode == 0, incoming, "key queries are allowed")
    expect_equal(failed_names(agents), set(), "failed members")
    expect(stage.started("starling").cli("join", agents[0].address).returncode != 0, "an agent without the key joined")
    return f"{traffic.count} events"

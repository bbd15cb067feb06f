"""A starling agent in the gossip pool of real Consul, configured as in docs/guides/consul.md, and pools that refuse the agent."""
import datetime
import itertools
import json
import re
import shutil
import signal
import statistics
import time

from detecting import await_heartbeats, counter
from harness import ROOT, Space, check, expect, expect_equal, needs, new_key
from programs import Alertmanager, Consul, Nomad
from readiness import expect_readyz, get, serving

# Above the detection time, and below memberlist's shortest suspicion timeout of 4 s.
PAUSE_SECONDS = 2


class Pool:
    """An encrypted Consul cluster with default timing."""

    def __init__(self, stage, servers, clients, space=None):
        self.stage, self.key, self.space = stage, new_key(), space
        self.nodes = []
        for name in [f"server-{i}" for i in range(servers)] + [f"client-{i}" for i in range(clients)]:
            self.nodes.append(
                Consul(
                    stage,
                    name,
                    server=name.startswith("server"),
                    servers=servers,
                    join=self.nodes[:1],
                    key=self.key,
                    space=space,
                )
            )
        self.servers, self.clients = self.nodes[:servers], self.nodes[servers:]
        self.api = self.servers[0].api
        self.expect_healthy()

    def expect_healthy(self):
        """Waits until the catalog has exactly the Consul nodes, all passing."""
        passing = {node.name: "passing" for node in self.nodes}
        self.stage.wait("all nodes are passing", lambda: ((seen := self.servers[0].health()) == passing, seen), 30)

    def observer(self, name="starling-1", enforce=True, **overrides):
        """Starts an agent with the guide's configuration, and waits until it sends heartbeats."""
        page = (ROOT / "docs/guides/consul.md").read_text()
        dry_run, enforcement = map(json.loads, re.findall(r"```json\n(.*?)```", page, re.DOTALL))
        keyring = self.stage.directory / f"{name}.keyring"
        shutil.copy(self.servers[0].keyring_file, keyring)
        local = {"retry_join": [self.servers[0].gossip], "keyring_file": str(keyring)}
        agent = self.stage.started(
            "starling",
            name,
            config=dry_run | (enforcement if enforce else {}) | local | overrides,
            handle=None,
            prefix=self.space.prefix if self.space else (),
        )
        self.stage.expect_status(self.nodes, name, "alive", 40)
        await_heartbeats(self.stage, [agent])
        return agent

    def seconds_to_critical(self, client):
        """Kills the client, and returns the time until the leader marks its serfHealth check as critical."""
        path = f"/v1/health/node/{client.name}"
        (health,) = self.api(path)
        expect_equal(health["Status"], "passing", f"{client.name} before it is killed")
        self.nodes.remove(client)
        start = time.time()
        client.kill()
        while self.api(path)[0]["Status"] != "critical":
            expect(time.time() - start < 60, f"{client.name} is not critical after 60 s")
            time.sleep(0.03)
        # On a busy machine, each request above takes hundreds of milliseconds.
        logs = "".join(server.log() for server in self.servers)
        marked = min(re.findall(rf"(\S+) \[INFO\].* marking health critical: member={client.name}\b", logs))
        return datetime.datetime.strptime(marked, "%Y-%m-%dT%H:%M:%S.%f%z").timestamp() - start

    def ever_failed(self):
        """Returns the members that any Consul node has marked as failed, however briefly."""
        return {name for node in self.nodes for name in re.findall(r"EventMemberFailed: (\S+)", node.log())}

    def refute_suspicions(self):
        """Runs push/pulls between the Consul nodes: one delivers a suspicion, and the next returns its refutation.

        Otherwise a node that is paused or cut off next can miss the gossip, and fail the suspect by its own timeout.
        """
        for node, peer in 2 * list(itertools.permutations(self.nodes, 2)):
            node.api(f"/v1/agent/join/{peer.gossip}", "PUT")

    def acquire_lock(self, client):
        session = client.api("/v1/session/create", "PUT")["ID"]
        expect(client.api(f"/v1/kv/{client.name}?acquire={session}", "PUT"), f"{client.name} cannot acquire a lock")

    def holds_lock(self, client):
        return "Session" in self.api(f"/v1/kv/{client.name}")[0]


def pause(node):
    node.process.send_signal(signal.SIGSTOP)
    time.sleep(PAUSE_SECONDS)
    node.process.send_signal(signal.SIGCONT)


@check(90)
def consul_killed_client_is_critical_within_a_second(stage):
    """Kills three clients without starling and three with one agent, and compares the medians."""
    pool = Pool(stage, servers=3, clients=6)
    alone = [pool.seconds_to_critical(client) for client in pool.clients[:3]]
    pool.observer()
    observed = [pool.seconds_to_critical(client) for client in pool.clients[3:]]
    measured = "; ".join(
        f"{label}: {', '.join(f'{each:.2f}' for each in times)} s"
        for label, times in (("Consul alone", alone), ("with starling", observed))
    )
    expect(statistics.median(observed) < 1 < statistics.median(alone), measured)
    expect_equal(pool.ever_failed(), {client.name for client in pool.clients}, "the members that failed")
    return measured


@check(90)
def consul_paused_servers_and_tcp_only_client_stay_healthy(stage):
    """The same pause costs a client its lock, which shows that the exemption protects the servers."""
    needs(shutil.which("nft"), "nft is not installed")
    pool = Pool(stage, servers=3, clients=2, space=Space(stage, "consul"))
    tcp_only, paused = pool.clients
    agent = pool.observer()
    for client in pool.clients:
        pool.acquire_lock(client)
    for server in pool.servers:
        pause(server)
        pool.refute_suspicions()
    pool.expect_healthy()
    pause(paused)
    stage.wait("the paused client loses its lock", lambda: (not pool.holds_lock(paused), "held"), 10)
    pool.expect_healthy()
    pool.refute_suspicions()

    rules = "".join(f"ip {side} {tcp_only.address} ip protocol udp drop; " for side in ("saddr", "daddr"))
    pool.space.run("nft", f"table ip faults {{ chain input {{ type filter hook input priority 0; {rules}}}; }}")
    stage.wait("the path is tcp-only", lambda: ("tcp-only" in (seen := agent.do("explain", tcp_only.name)), seen), 10)
    stage.hold("only the paused client has failed", lambda: ((seen := pool.ever_failed()) == {paused.name}, seen), 10)
    pool.expect_healthy()
    expect(pool.holds_lock(tcp_only), "the TCP-only client lost its lock")
    voters = {each["Node"] for each in pool.api("/v1/operator/raft/configuration")["Servers"] if each["Voter"]}
    expect_equal(voters, {server.name for server in pool.servers}, "the Raft voters")


@check(60)
def consul_dry_run_only_reports_a_pause(stage):
    pool = Pool(stage, servers=1, clients=2)
    agent = pool.observer(enforce=False)
    pause(pool.clients[0])
    stage.wait(
        "the agent logs the pause",
        lambda: ("Dry run: would mark client-0 as failed" in agent.log(), agent.log_tail()),
        10,
    )
    expect(counter(agent, "heartbeat_failures_dry_run") > 0, "the pause was not counted")
    expect_equal(pool.ever_failed(), set(), "the members that failed")


@check(60)
def consul_read_only_agent_follows_rotation_and_changes_nothing(stage):
    """An agent without read_only shows that the same commands would otherwise reach Consul."""
    pool = Pool(stage, servers=1, clients=1)
    reader, writer = pool.observer(), pool.observer("starling-2", read_only=False)
    denied, allowed, rotated = new_key(), new_key(), new_key()

    def changes(key, event):
        return ("keys", f"-install={key}"), ("event", "-coalesce=false", f"consul:{event}")

    def lan_keys():
        return next(ring["Keys"] for ring in pool.api("/v1/operator/keyring") if not ring["WAN"])

    for command in (
        *changes(denied, "denied"),
        ("keys", "-list"),
        ("query", "_serf_list-keys"),
        ("force-leave", "client-0"),
    ):
        done = reader.cli(*command)
        expect(
            done.returncode != 0 and "Permission denied" in done.stdout + done.stderr, f"{command[0]}: {done.stdout}"
        )
    for command in changes(allowed, "allowed"):
        writer.do(*command)
    # Consul logs each event with its own prefix that it does not know.
    stage.wait(
        "Consul receives the event", lambda: ("consul:allowed" in (log := pool.servers[0].log()), log[-200:]), 10
    )
    expect("consul:denied" not in pool.servers[0].log(), "Consul received the event of the read-only agent")
    expect_equal(lan_keys(), {pool.key: 4, allowed: 4}, "the members that hold each key")

    for change in (f"-install={rotated}", f"-use={rotated}", f"-remove={pool.key}", f"-remove={allowed}"):
        done = stage.run(["consul", "keyring", f"-http-addr={pool.servers[0].address}:8500", change])
        expect_equal(done.returncode, 0, f"consul keyring {change}: {done.stderr}")
    expect_equal(lan_keys(), {rotated: 4}, "the members that hold each key")
    expect_equal(
        json.loads((stage.directory / f"{reader.name}.keyring").read_text()), [rotated], "the agent's keyring file"
    )


@check(60)
def nomad_refusal_is_reported(stage):
    """Nomad responds to the push/pull, and then rejects a member that is not a Nomad server."""
    nomad = Nomad(stage, "server-0")
    agent = serving(stage, "starling-1", f"-join={nomad.gossip}")
    expect_equal(get(agent, "/readyz")[0], 503, "the status of /readyz")
    expect_readyz(stage, agent, "join not acknowledged", 30)
    stage.wait("the agent logs the refusal", lambda: ("Join not acknowledged" in agent.log(), agent.log_tail()), 10)
    expect("no peer lists" in agent.do("top", "-count=1"), "top shows no warning")
    expect_equal(list(nomad.members()), ["server-0.global"], "Nomad's members")


@check(30)
def alertmanager_refusal_names_the_delegate_version(stage):
    alertmanager = Alertmanager(stage, "alertmanager")
    done = stage.started("starling").cli("join", alertmanager.gossip)
    for text in ("delegate version 0", f"starling inspect {alertmanager.gossip}"):
        expect(
            done.returncode != 0 and text in done.stdout + done.stderr,
            f"{text!r} is missing from: {done.stdout}{done.stderr}",
        )

"""Automatic rejoin, address selection, and the diagnostics of failed joins. Checks that use network namespaces need root."""
import contextlib
import os
import pathlib
import re
import time

from discovery import NameServer, two_spaces
from harness import EACH_KIND, KINDS, Space, check, expect, expect_equal, needs, new_key


def alive(agent):
    return {name for name, member in agent.members().items() if member["status"] == "alive"}


# ---- rejoining after isolation ------------------------------------------------------------------------------------


@check(100, EACH_KIND)
def isolated_agent_finds_peer_at_new_address(stage, server_kind):
    """When the only peer is replaced at a new address, the isolated agent keeps resolving the peer's DNS name and rejoins."""
    names = NameServer(stage)
    where = {"prefix": names.prefix, "profile": "local"}
    names.serve({"server.test": {"A": ["127.0.0.11"]}})
    server = stage.started(server_kind, "server", address="127.0.0.11", **where)
    client = stage.started("starling", "client", address="127.0.0.12", args=["-retry-join=server.test"], **where)
    stage.expect_all_alive([server, client])
    server.kill()
    stage.expect_status([client], "server", "failed", 20)
    names.serve({"server.test": {"A": ["127.0.0.13"]}})
    stage.started(server_kind, "successor", address="127.0.0.13", **where)
    stage.expect_status([client], "successor", "alive", 60)


@check(90)
def hung_dns_lookup_does_not_block_commands(stage):
    """A join by IP address completes immediately while an auto-rejoin lookup waits for an unresponsive DNS server."""
    names = NameServer(
        stage, timeout=30, attempts=5
    )  # a join that waited for this lookup would exceed the command timeout
    where = {"prefix": names.prefix, "profile": "local"}
    names.serve({"server.test": {"A": ["127.0.0.11"]}})
    server = stage.started("starling", "server", address="127.0.0.11", **where)
    client = stage.started("starling", "client", address="127.0.0.12", args=["-join=server.test"], **where)
    other = stage.started("starling", "other", address="127.0.0.13", **where)
    stage.expect_all_alive([server, client])
    names.serve({"server.test": None})
    server.kill()
    server_log = stage.directory / "name-server"
    stage.wait(
        "the client tries to rejoin",
        lambda: ("dropped query for server.test" in server_log.read_text(), client.log_tail()),
        30,
    )
    client.do("join", other.address)


@check(90, EACH_KIND)
def cluster_forms_when_network_comes_up_late(stage, other_kind):
    """All agents share a seed list that includes themselves, and boot without a network.

    Each agent first joins only itself. The cluster forms once the network is up.
    """
    hosts = two_spaces(stage)
    hosts[0][0].ip("link set cable down")
    seeds = [f"-retry-join={address}" for _, address in hosts]
    agents = [
        stage.started(kind, name, address=address, rpc="127.0.0.1:7373", prefix=space.prefix, args=seeds)
        for name, kind, (space, address) in (("one", "starling", hosts[0]), ("two", other_kind, hosts[1]))
    ]
    time.sleep(3)
    for agent in agents:
        expect_equal(alive(agent), {agent.name}, f"members alive at {agent.name} without a network")
    hosts[0][0].ip("link set cable up")
    stage.expect_all_alive(agents, 60)


@check(150)
def hosts_merge_after_power_cut(stage):
    """Two hosts with two agents each boot before their switch. Each host forms a partition, and the partitions later merge."""
    hosts = two_spaces(stage)
    agents = []
    for number, (space, address) in enumerate(hosts):
        for nth in (1, 2):
            own = address if nth == 1 else f"10.79.0.{10 + number}"
            if nth == 2:
                space.ip(f"addr add {own}/24 dev cable")
            agents.append(
                stage.agent(
                    "starling",
                    f"host{number}-{nth}",
                    address=own,
                    prefix=space.prefix,
                    rpc=f"127.0.0.{nth}:7373",
                    args=[f"-snapshot={stage.directory}/host{number}-{nth}.snap", "-profile=local"],
                )
            )
    for agent in agents:
        agent.start(join=[agents[0]] if agent is not agents[0] else [])
    stage.expect_all_alive(agents)
    for agent in agents:

        def knows_all(agent=agent):
            text = (stage.directory / f"{agent.name}.snap").read_text()
            return all(f"alive: {other.name} " in text for other in agents if other is not agent), text

        stage.wait(f"the snapshot of {agent.name} lists all peers", knows_all, 10)
    for agent in agents:
        agent.kill()
    hosts[0][0].ip("link set cable down")
    for agent in agents:
        agent.start()
    time.sleep(8)
    for agent in agents:
        expect(len(alive(agent)) <= 2, f"{agent.name} lists {alive(agent)} as alive without a network")
    hosts[0][0].ip("link set cable up")
    stage.expect_all_alive(agents, 90)


# ---- cluster labels -----------------------------------------------------------------------------------------------


@check(60)
def labels_keep_clusters_apart(stage):
    """Only members with the same label form a cluster. Joins with another label or none (Serf) fail, and the label is logged."""
    blue = [stage.started("starling", "blue-1", args=["-label=blue"])]
    blue.append(stage.started("starling", "blue-2", args=["-label=blue"], join=blue))
    stage.expect_all_alive(blue)
    for kind, name, args in (("starling", "red", ["-label=red"]), ("starling", "plain", []), ("serf", "serf", [])):
        outsider = stage.started(kind, name, args=args)
        for joiner, target in ((outsider, blue[0]), (blue[0], outsider)):
            done = joiner.cli("join", target.address, as_serf=True)
            expect_equal(done.returncode, 1, f"exit status of {joiner.name} joining {target.name}")
            if joiner.kind == "starling" and target.kind == "starling":
                expect("EOF" in done.stdout, f"unexpected output of join: {done.stdout}")
        expect_equal(alive(outsider), {name}, f"members alive at {name}")
    expect_equal(alive(blue[0]), {"blue-1", "blue-2"}, "members alive at blue-1")
    blue[0].expect_logged('discarding stream with unacceptable label "red"')


# ---- addresses ----------------------------------------------------------------------------------------------------


def lone_space(stage, *addresses):
    """Creates a namespace with an interface named wire that has these addresses."""
    space = Space(stage, "lone")
    space.cable_to(space, "wire", "far")
    for address in addresses:
        space.ip(f"addr add {address}")
    return space


@check(30, EACH_KIND)
def iface_accepts_labeled_address(stage, kind):
    """-iface accepts an address that has its own interface label, such as wire:vip."""
    space = lone_space(stage, "10.77.8.1/24 dev wire", "10.77.8.100/24 dev wire label wire:vip")
    agent = stage.started(
        kind, "one", address="10.77.8.100", rpc="127.0.0.1:7373", prefix=space.prefix, args=["-iface=wire"]
    )
    expect_equal(agent.members()["one"]["addr"], "10.77.8.100:7946", "advertised address")


@check(30)
def sole_public_address_is_used_with_warning(stage):
    """A host's only public address is advertised with a warning. With two public addresses, the agent refuses to start."""
    space = lone_space(stage, "198.41.0.4/24 dev wire")
    agent = stage.started("starling", "one", address="0.0.0.0", rpc="127.0.0.1:7373", prefix=space.prefix)
    expect_equal(agent.members()["one"]["addr"], "198.41.0.4:7946", "advertised address")
    agent.expect_logged("no private IP address")
    agent.kill()
    space.ip("addr add 198.41.1.4/24 dev wire")
    agent.start(wait=False)
    agent.expect_exit(1, 10)
    stage.wait("the error message suggests -advertise", lambda: ("-advertise" in agent.log_tail(), agent.log_tail()), 5)


@check(30)
def ipv6_wildcard_advertises_reachable_address(stage):
    """An agent that is bound to [::] advertises a reachable IPv6 address."""
    space = lone_space(stage, "fd00:77::1/64 dev wire nodad")
    agent = stage.started("starling", "one", address="[::]", rpc="127.0.0.1:7373", prefix=space.prefix)
    expect_equal(agent.members()["one"]["addr"], "[fd00:77::1]:7946", "advertised address")


@check(30, EACH_KIND)
def nonstandard_ipv4_notation_is_rejected(stage, kind):
    """Strings that libc would parse as 127.0.0.8 or 1.2.0.3 are treated as host names and fail to resolve."""
    agent = stage.started(kind)
    for text in ("127.0.0.010", "1.2.3"):
        done = agent.cli("join", text, as_serf=True)
        expect_equal(done.returncode, 1, f"exit status of joining {text}")
        expect("no such host" in done.stdout, f"joining {text}: {done.stdout}")


# ---- diagnostics --------------------------------------------------------------------------------------------------

PAIRS = {f"{one}-{other}": (one, other) for one in KINDS for other in KINDS if "starling" in (one, other)}


@check(60, PAIRS)
def encryption_mismatch_reports_the_cause(stage, joiner_kind, target_kind):
    """On an encryption mismatch, the join output and the peer's log give memberlist's error for the cause."""
    keys = {"theirs": new_key(), "ours": new_key()}
    for own, other, join_error, log_error in (
        (
            None,
            "theirs",
            "Remote state is encrypted and encryption is not configured",
            "Encryption is configured but remote state is not encrypted",
        ),
        (
            "ours",
            None,
            "Encryption is configured but remote state is not encrypted",
            "Remote state is encrypted and encryption is not configured",
        ),
        ("ours", "theirs", *["No installed keys could decrypt the message"] * 2),
    ):
        joiner = stage.started(joiner_kind, key=keys.get(own))
        target = stage.started(target_kind, key=keys.get(other))
        done = joiner.cli("join", target.address, as_serf=True)
        # Serf 0.10 adds the port.
        output = done.stdout.replace(":7946: ", ": ") if joiner_kind == "serf" else done.stdout
        expect(
            f"Failed to join {target.address}: {join_error}\n" in output,
            f"unexpected output of join: {done.stdout}",
        )
        stage.wait(
            "the peer logs the cause",
            lambda: (f"failed to receive: {log_error} from=" in target.log(), target.log_tail()),
            5,
        )


@check(60)
def duplicate_address_is_logged(stage):
    """If two members advertise one address, the member that receives the other's pings logs that member's name."""
    one = stage.started("starling", "one")
    stage.started("starling", "two", join=[one], args=[f"-advertise={one.address}:7946"])
    stage.wait(
        "the log names the other member",
        lambda: ("Got ping for unexpected node 'two'" in one.log(), one.log_tail()),
        20,
    )


# ---- cores --------------------------------------------------------------------------------------------------------


@check(30)
def pinned_shards_respect_cpu_affinity(stage):
    """-pin-shards uses the cores in the agent's affinity mask, not the machine's first cores."""
    cores = sorted(os.sched_getaffinity(0))
    needs(len(cores) > 1, "needs at least two cores")
    agent = stage.started("starling", prefix=["taskset", "-c", str(cores[-1])], args=["-shards=2", "-pin-shards"])
    tasks = f"/proc/{agent.process.pid}/task"
    for task in os.listdir(tasks):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has exited
            status = pathlib.Path(f"{tasks}/{task}/status").read_text()
            expect_equal(re.search(r"Cpus_allowed_list:\s*(\S+)", status)[1], str(cores[-1]), f"cores of thread {task}")

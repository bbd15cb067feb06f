"""Agents that find their cluster by themselves, and that say why where they cannot. What needs a network needs root."""
import contextlib
import os
import pathlib
import re
import time

from discovery import NameServer, two_spaces
from harness import EACH_KIND, KINDS, Space, check, expect, expect_equal, needs, new_key


def alive(agent):
    return {name for name, member in agent.members().items() if member["status"] == "alive"}


# ---- a cluster that was lost, or never met ------------------------------------------------------------------------

@check(100, EACH_KIND)
def server_returns_elsewhere(stage, server_kind):
    """The only other member comes back at a new address: its name is looked up again, for as long as that takes."""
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
def name_server_falls_silent(stage):
    """While an agent looks for others by a name that nobody answers for, it joins an address at once all the same."""
    names = NameServer(stage, timeout=30, attempts=5)  # a join that waits for this lookup takes longer than any command may
    where = {"prefix": names.prefix, "profile": "local"}
    names.serve({"server.test": {"A": ["127.0.0.11"]}})
    server = stage.started("starling", "server", address="127.0.0.11", **where)
    client = stage.started("starling", "client", address="127.0.0.12", args=["-join=server.test"], **where)
    other = stage.started("starling", "other", address="127.0.0.13", **where)
    stage.expect_all_alive([server, client])
    names.serve({"server.test": None})
    server.kill()
    asked = stage.directory / "name-server"
    stage.wait("the client looks for others", lambda: ("no answer about server.test" in asked.read_text(), client.log_tail()), 30)
    client.do("join", other.address)


@check(90, EACH_KIND)
def network_comes_late(stage, other_kind):
    """One list of all nodes for everybody, itself included, and no network at boot: everybody joins itself, and is found later."""
    places = two_spaces(stage)
    places[0][0].ip("link set cable down")
    everybody = [f"-retry-join={address}" for _, address in places]
    agents = [stage.started(kind, name, address=address, rpc="127.0.0.1:7373", prefix=space.prefix, args=everybody)
              for name, kind, (space, address) in (("one", "starling", places[0]), ("two", other_kind, places[1]))]
    time.sleep(3)
    for agent in agents:
        expect_equal(alive(agent), {agent.name}, f"who {agent.name} knows without a network")
    places[0][0].ip("link set cable up")
    stage.expect_all_alive(agents, 60)


@check(150)
def power_cut(stage):
    """Two hosts with two agents each boot before the switch: each host is an island with members, and they meet all the same."""
    places = two_spaces(stage)
    agents = []
    for number, (space, address) in enumerate(places):
        for nth in (1, 2):
            own = address if nth == 1 else f"10.79.0.{10 + number}"
            if nth == 2:
                space.ip(f"addr add {own}/24 dev cable")
            agents.append(stage.agent("starling", f"host{number}-{nth}", address=own, prefix=space.prefix,
                                      rpc=f"127.0.0.{nth}:7373",
                                      args=[f"-snapshot={stage.directory}/host{number}-{nth}.snap", "-profile=local"]))
    for agent in agents:
        agent.start(join=[agents[0]] if agent is not agents[0] else [])
    stage.expect_all_alive(agents)
    for agent in agents:
        def knows_all(agent=agent):
            text = (stage.directory / f"{agent.name}.snap").read_text()
            return all(f"alive: {other.name} " in text for other in agents if other is not agent), text
        stage.wait(f"{agent.name} has written who is there", knows_all, 10)
    for agent in agents:
        agent.kill()
    places[0][0].ip("link set cable down")
    for agent in agents:
        agent.start()
    time.sleep(8)
    for agent in agents:
        expect(len(alive(agent)) <= 2, f"{agent.name} knows {alive(agent)} without a network")
    places[0][0].ip("link set cable up")
    stage.expect_all_alive(agents, 90)


# ---- clusters that must not meet ----------------------------------------------------------------------------------

@check(60)
def labels_keep_clusters_apart(stage):
    """Members of one label are a cluster; who has another, or none as every serf, is refused by name, and told apart in the log."""
    blue = [stage.started("starling", "blue-1", args=["-label=blue"])]
    blue.append(stage.started("starling", "blue-2", args=["-label=blue"], join=blue))
    stage.expect_all_alive(blue)
    for kind, name, args in (("starling", "red", ["-label=red"]), ("starling", "plain", []), ("serf", "serf", [])):
        stranger = stage.started(kind, name, args=args)
        for asker, asked in ((stranger, blue[0]), (blue[0], stranger)):
            done = asker.cli("join", asked.address)
            expect_equal(done.returncode, 1, f"status of a join of {asked.name} by {asker.name}")
            if asker.kind == "starling" and asked.kind == "starling":
                expect("EOF" in done.stdout, f"the join says: {done.stdout}")
        expect_equal(alive(stranger), {name}, f"who {name} knows")
    expect_equal(alive(blue[0]), {"blue-1", "blue-2"}, "who blue-1 knows")
    blue[0].expect_logged('discarding stream with unacceptable label "red"')


# ---- addresses ----------------------------------------------------------------------------------------------------

def lone_space(stage, *addresses):
    """A namespace with an interface called wire that has these addresses."""
    space = Space(stage, "lone")
    space.cable_to(space, "wire", "far")
    for address in addresses:
        space.ip(f"addr add {address}")
    return space


@check(30, EACH_KIND)
def address_with_a_label(stage, kind):
    """An address of an interface may have a label of its own; it belongs to the interface all the same."""
    space = lone_space(stage, "10.77.8.1/24 dev wire", "10.77.8.100/24 dev wire label wire:vip")
    agent = stage.started(kind, "one", address="10.77.8.100", rpc="127.0.0.1:7373", prefix=space.prefix, args=["-iface=wire"])
    expect_equal(agent.members()["one"]["addr"], "10.77.8.100:7946", "its address")


@check(30)
def only_a_public_address(stage):
    """There is no choice, so it is taken, with a warning; two of them are a choice."""
    space = lone_space(stage, "198.41.0.4/24 dev wire")
    agent = stage.started("starling", "one", address="0.0.0.0", rpc="127.0.0.1:7373", prefix=space.prefix)
    expect_equal(agent.members()["one"]["addr"], "198.41.0.4:7946", "its address")
    agent.expect_logged("no private IP address")
    agent.kill()
    space.ip("addr add 198.41.1.4/24 dev wire")
    agent.start(wait=False)
    agent.expect_exit(1, 10)
    with stage.about_time():  # an agent that ends waits a second for its last lines
        stage.wait("it says what to do", lambda: ("-advertise" in agent.log_tail(), agent.log_tail()), 5)


@check(30)
def bound_to_all_ipv6(stage):
    """Bound to [::] an agent tells others an address that leads to it."""
    space = lone_space(stage, "fd00:77::1/64 dev wire nodad")
    agent = stage.started("starling", "one", address="[::]", rpc="127.0.0.1:7373", prefix=space.prefix)
    expect_equal(agent.members()["one"]["addr"], "[fd00:77::1]:7946", "its address")


@check(30, EACH_KIND)
def no_such_address(stage, kind):
    """What the C library would take for 127.0.0.8 or 1.2.0.3 is a name that no host has."""
    agent = stage.started(kind)
    for text in ("127.0.0.010", "1.2.3"):
        done = agent.cli("join", text)
        expect_equal(done.returncode, 1, f"status of joining {text}")
        expect("no such host" in done.stdout, f"joining {text}: {done.stdout}")


# ---- causes -------------------------------------------------------------------------------------------------------

PAIRS = {f"{one}-{other}": (one, other) for one in KINDS for other in KINDS if "starling" in (one, other)}


@check(60, PAIRS)
def says_who_is_encrypted(stage, asker_kind, asked_kind):
    """The join and both logs say in memberlist's words which side is encrypted, and that no key fits."""
    keys = {"theirs": new_key(), "ours": new_key()}
    for own, other, join_says, log_says in (
            (None, "theirs", "Remote state is encrypted and encryption is not configured",
             "Encryption is configured but remote state is not encrypted"),
            ("ours", None, "Encryption is configured but remote state is not encrypted",
             "Remote state is encrypted and encryption is not configured"),
            ("ours", "theirs", *["No installed keys could decrypt the message"] * 2)):
        asker = stage.started(asker_kind, key=keys.get(own))
        asked = stage.started(asked_kind, key=keys.get(other))
        done = asker.cli("join", asked.address)
        expect(f"Failed to join {asked.address}: {join_says}\n" in done.stdout, f"the join says: {done.stdout}")
        stage.wait("the log says it", lambda: (f"failed to receive: {log_says} from=" in asked.log(), asked.log_tail()), 5)


@check(60)
def two_with_one_address(stage):
    """Two members that claim one address: who gets the other's pings names it."""
    one = stage.started("starling", "one")
    stage.started("starling", "two", join=[one], args=[f"-advertise={one.address}:7946"])
    stage.wait("the log names the other one",
               lambda: ("Got ping for unexpected node 'two'" in one.log(), one.log_tail()), 20)


# ---- cores --------------------------------------------------------------------------------------------------------

@check(30)
def shards_stay_where_they_may(stage):
    """Shards are pinned to cores that the agent was given, not to the machine's first ones."""
    cores = sorted(os.sched_getaffinity(0))
    needs(len(cores) > 1, "one core only")
    agent = stage.started("starling", prefix=["taskset", "-c", str(cores[-1])], args=["-shards=2", "-pin-shards"])
    tasks = f"/proc/{agent.process.pid}/task"
    for task in os.listdir(tasks):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # a thread that has ended meanwhile
            status = pathlib.Path(f"{tasks}/{task}/status").read_text()
            expect_equal(re.search(r"Cpus_allowed_list:\s*(\S+)", status)[1], str(cores[-1]), f"cores of thread {task}")

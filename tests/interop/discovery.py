"""Discovery through mDNS and DNS, in separate network namespaces. Needs root."""
import json
import pathlib
import shutil
import sys
import time

from harness import KINDS, Space, check, expect, expect_equal

PAIRS = {f"{one}-{other}": (one, other) for one in KINDS for other in KINDS if "starling" in (one, other)}


def two_spaces(stage):
    """Creates two linked namespaces with 10.79.0.1 and 10.79.0.2 on interfaces named cable. Returns (space, address) pairs."""
    spaces = [Space(stage, side) for side in "ab"]
    spaces[0].cable_to(spaces[1], "cable", "cable")
    addresses = ["10.79.0.1", "10.79.0.2"]
    for space, address in zip(spaces, addresses):
        space.ip(f"addr add {address}/24 dev cable")
        space.ip("route add default dev cable")
    # Serf abandons its mDNS query while its IPv6 address is still tentative.
    for space in spaces:

        def settled(space=space):
            done = stage.run(["ip", "-n", space.name, "-6", "addr", "show", "dev", "cable", "tentative"])
            return not done.stdout.strip(), done.stdout

        stage.wait(f"the IPv6 address of {space.name} is usable", settled, 10)
    return list(zip(spaces, addresses))


@check(60, PAIRS)
def mdns_discovers_only_the_same_cluster(stage, first, second):
    """Two agents with the same mDNS cluster name join without a seed address. An agent with another name stays alone."""
    agents = []
    hosts = two_spaces(stage)
    for name, kind, (space, address), cluster in (("one", first, hosts[0], "here"), ("two", second, hosts[1], "here")):
        agents.append(
            stage.started(
                kind,
                name,
                address=address,
                rpc="127.0.0.1:7373",
                prefix=space.prefix,
                args=[f"-discover={cluster}", "-iface=cable"],
            )
        )
    stage.expect_all_alive(agents)
    other = stage.started(
        "starling",
        "other",
        address="127.0.0.9",
        rpc="127.0.0.1:7374",
        prefix=hosts[0][0].prefix,
        args=["-discover=elsewhere", "-mdns-iface=cable"],
    )
    time.sleep(2)
    expect_equal(set(other.members()), {"other"}, "members known to the agent of the other cluster")
    expect_equal(set(agents[0].members()), {"one", "two"}, "members known to the first agent")


class NameServer:
    """A network namespace with one DNS server, whose zone can be changed at run time."""

    ADDRESS = "127.0.0.53"

    def __init__(self, stage, timeout=20, attempts=2, resolv_conf=""):
        space = Space(stage, "dns")
        # `ip netns exec` mounts these files over those in /etc.
        directory = pathlib.Path("/etc/netns") / space.name
        directory.mkdir(parents=True)
        stage.at_end(lambda: shutil.rmtree(directory))
        (directory / "resolv.conf").write_text(
            f"{resolv_conf}nameserver {self.ADDRESS}\noptions timeout:{timeout} attempts:{attempts}\n"
        )
        (directory / "nsswitch.conf").write_text("hosts: files dns\n")
        self.prefix = space.prefix
        self.zone = stage.directory / "zone.json"
        self.serve({})
        server = pathlib.Path(__file__).with_name("dns_server.py")
        stage.spawn([*self.prefix, sys.executable, str(server), self.ADDRESS, str(self.zone)], "name-server")
        # A lookup before the server has bound its port is refused immediately, which makes a starting agent exit.
        server_log = stage.directory / "name-server"
        stage.wait(
            "the DNS server is listening", lambda: ("ready" in server_log.read_text(), server_log.read_text()), 10
        )

    def serve(self, zone):
        fresh = self.zone.with_suffix(".new")
        fresh.write_text(json.dumps(zone))
        fresh.replace(self.zone)


SERVICE = "_serf._tcp.cluster.test"


def zone_of(**ports):
    """Returns a zone with an SRV record for each name=port. "one" resolves to 127.0.0.11 and "two" to 127.0.0.12."""
    addresses = {"one": "127.0.0.11", "two": "127.0.0.12"}
    zone = {SERVICE: {"SRV": [[10, 5, port, f"{name}.cluster.test"] for name, port in ports.items()]}}
    return zone | {f"{name}.cluster.test": {"A": [addresses[name]]} for name in ports}


@check(60)
def join_by_srv_name_contacts_all_targets(stage):
    """Joining an SRV name contacts both of its targets: a Serf agent and a starling agent, unconnected and on different ports."""
    names = NameServer(stage)
    where = {"prefix": names.prefix}
    one = stage.started("serf", "one", address="127.0.0.11", args=["-bind=127.0.0.11:8101"], **where)
    two = stage.started("starling", "two", address="127.0.0.12", args=["-bind=127.0.0.12:8102"], **where)
    names.serve(zone_of(one=8101, two=8102))
    three = stage.started("starling", "three", address="127.0.0.13", **where)
    expect_equal(
        three.do("join", SERVICE).strip(), "Successfully joined cluster by contacting 2 nodes.", "output of join"
    )
    stage.expect_all_alive([one, two, three])
    refused = three.cli("join", "_nothing._tcp.cluster.test")
    expect_equal(refused.returncode, 1, "exit status of joining an unknown SRV name")
    expect("no such host" in refused.stderr, f"unexpected output of join: {refused.stderr!r}")


@check(60)
def retry_join_resolves_srv_name_each_attempt(stage):
    """-retry-join resolves an SRV name on every attempt. The name is first unknown, then points to a closed port, then works."""
    names = NameServer(stage)
    where = {"prefix": names.prefix}
    one = stage.started("serf", "one", address="127.0.0.11", args=["-bind=127.0.0.11:8101"], **where)
    late = stage.started(
        "starling",
        "late",
        address="127.0.0.13",
        config={"retry_interval": "500ms"},
        args=[f"-retry-join={SERVICE}"],
        **where,
    )

    def expect_logged(text):
        stage.wait(f"{late.name} logs {text!r}", lambda: (text in late.log(), late.log_tail()), 15)

    expect_logged("no such host")
    names.serve(zone_of(one=8999))
    expect_logged("connection refused")
    expect_equal(set(late.members()), {"late"}, "members before the join succeeds")
    names.serve(zone_of(one=8101))
    stage.expect_all_alive([one, late])


@check(40)
def srv_names_use_search_domains(stage):
    """With a pod's resolv.conf, short SRV names resolve. Search domains never apply to the target of a record."""
    names = NameServer(stage, resolv_conf="search other.test cluster.test test\noptions ndots:5\n")
    stage.started("serf", "one", address="127.0.0.11", args=["-bind=127.0.0.11:8101"], prefix=names.prefix)
    two = stage.started("starling", "two", address="127.0.0.12", prefix=names.prefix)
    names.serve(
        zone_of(one=8101)
        | {
            "_serf._tcp.cluster": {"SRV": [[10, 5, 8999, "one.cluster.test"]]},  # would win with ndots:1
            "one.cluster.test.other.test": {"A": ["127.0.0.99"]},
        }
    )
    for name in ("_serf._tcp", "_serf._tcp.cluster", SERVICE, f"{SERVICE}."):
        two.do("join", name)
    expect("no such host" in two.cli("join", "_serf._tcp.").stderr, "an absolute name used the search domains")

"""Wildcard addresses, IPv6, and the address syntax of Go's net package. Needs root, for network namespaces."""
import pathlib
import shutil
import sys

from finding import lone_space
from harness import EACH_KIND, Space, check, expect, expect_equal, needs
from member_kinds import LibraryMember

SERVERS = ["-rpc-addr=0.0.0.0:7373", "-http-addr=0.0.0.0:7380", "-dns-addr=:8600"]
# A connected UDP socket accepts a response only from the address that it sent to.
CLIENT = r"""
import http.client, socket, sys
host = sys.argv[1]
question = b"id\0\0\0\1\0\0\0\0\0\0\3one\4node\10starling\0\0\1\0\1"
for kind, length in ((socket.SOCK_DGRAM, b""), (socket.SOCK_STREAM, len(question).to_bytes(2, "big"))):
    family, _, _, _, address = socket.getaddrinfo(host, 8600)[0]
    with socket.socket(family, kind) as dns:
        dns.settimeout(20)
        dns.connect(address)
        dns.send(length + question)
        assert dns.recv(512)[len(length):].startswith(b"id")
for path, status in (("/", 200), ("/v1/members", 403)):
    web = http.client.HTTPConnection(host, 7380)
    web.request("GET", path)
    assert web.getresponse().status == status, path
"""
# Runs a program as on a kernel without IPv6.
WITHOUT_IPV6 = """
import ctypes, errno, os, socket, sys
seccomp = ctypes.CDLL("libseccomp.so.2")
seccomp.seccomp_init.restype = ctypes.c_void_p
allow, fail, equal = 0x7fff0000, 0x50000, 4
rules = ctypes.c_void_p(seccomp.seccomp_init(allow))
first_argument = (ctypes.c_uint32 * 6)(0, equal, socket.AF_INET6)
call = seccomp.seccomp_syscall_resolve_name(b"socket")
assert seccomp.seccomp_rule_add_array(rules, fail | errno.EAFNOSUPPORT, call, 1, first_argument) == 0
assert seccomp.seccomp_load(rules) == 0
os.execvp(sys.argv[1], sys.argv[1:])
"""


def two_hosts(stage):
    """Returns two linked namespaces with the addresses 10.78.0.N and fd78::N, for N = 1 and 2."""
    hosts = [Space(stage, side) for side in "ab"]
    hosts[0].cable_to(hosts[1], "cable", "cable")
    for number, host in enumerate(hosts, 1):
        host.ip(f"addr add 10.78.0.{number}/24 dev cable")
        host.ip(f"addr add fd78::{number}/64 dev cable nodad")
    return hosts


def enable(host, setting):
    host.run("sh", "-c", f"echo 1 > /proc/sys/net/ipv6/{setting}")


def on_wildcard(stage, kind, name, prefix, *args):
    return stage.started(kind, name, address="0.0.0.0", rpc="127.0.0.1:7373", prefix=prefix, args=args)


def expect_udp_between(stage, agents):
    """Queries and their responses use only UDP."""
    stage.expect_all_alive(agents)
    for agent in agents:

        def all_respond(agent=agent):
            output = agent.do("query", "-timeout=1s", "whoami")
            return all(f"i am {other.name}" in output for other in agents), output

        stage.wait(f"all members respond to {agent.name}", all_respond, 10)


def expect_servers_at(stage, client, address):
    done = stage.run([*client.prefix, sys.executable, "-c", CLIENT, address])
    expect_equal(done.stderr[-200:], "", f"errors of DNS and HTTP clients at {address}")
    client.do("members", f"-rpc-addr=[{address}]:7373")


@check(40, {"default": (), "sockets": ("-io=sockets",), "shards": ("-shards=2",)})
def wildcard_gossips_over_both_families(stage, *args):
    """An agent on 0.0.0.0 advertises IPv6 and its Serf peer advertises IPv4, despite bindv6only."""
    hosts = two_hosts(stage)
    enable(hosts[0], "bindv6only")
    one = on_wildcard(stage, "starling", "one", hosts[0].prefix, "-advertise=[fd78::1]:7946", *args)
    two = on_wildcard(stage, "serf", "two", hosts[1].prefix)
    for address in ("10.78.0.1", "[fd78::1]:7946"):
        two.do("join", address)
    expect_udp_between(stage, [one, two])
    expect("::ffff:" not in one.log(), "the log shows an IPv4-mapped address")


@check(40)
def library_wildcard_works_on_ipv6_only_host(stage):
    """A managed library node on 0.0.0.0 advertises its IPv6 address, and serves TCP and UDP there."""
    hosts = two_hosts(stage)
    hosts[0].ip("addr del 10.78.0.1/24 dev cable")
    LibraryMember(stage, "managed", "one", {"bind": "0.0.0.0"}, [], prefix=hosts[0].prefix)
    two = on_wildcard(stage, "serf", "two", hosts[1].prefix, "-advertise=[fd78::2]:7946", "-join=[fd78::1]:7946")
    stage.wait(
        "the node responds", lambda: ("i am one" in two.do("query", "-timeout=1s", "whoami"), two.log_tail()), 10
    )
    expect_equal(two.members()["one"]["addr"], "[fd78::1]:7946", "advertised address")


@check(40)
def wildcard_serves_clients_at_every_address(stage):
    """RPC, HTTP and DNS respond at primary, secondary and link-local addresses. HTTP still requires a token."""
    hosts = two_hosts(stage)
    enable(hosts[0], "bindv6only")
    for address in ("10.78.0.11/24", "fd78::11/64 nodad", "fe80::1/64 nodad"):
        hosts[0].ip(f"addr add {address} dev cable")
    hosts[1].ip("addr add fe80::2/64 nodad dev cable")
    one = on_wildcard(stage, "starling", "one", hosts[0].prefix, *SERVERS)
    client = stage.agent("starling", prefix=hosts[1].prefix)
    for address in ("10.78.0.1", "10.78.0.11", "fd78::1", "fd78::11", "fe80::1%cable"):
        expect_servers_at(stage, client, address)
    one.expect_logged("Accepted client: 10.78.0.2:")


@check(40, {"disabled": (False,), "unsupported": (True,)})
def wildcard_works_without_ipv6(stage, unsupported):
    """Wildcards serve IPv4 if a sysctl disables IPv6, or if IPv6 sockets cannot be opened."""
    hosts = two_hosts(stage)
    enable(hosts[0], "conf/all/disable_ipv6")
    prefix = hosts[0].prefix + ([sys.executable, "-c", WITHOUT_IPV6] if unsupported else [])
    needs(stage.run([*prefix, "true"]).returncode == 0, "needs libseccomp")
    one = on_wildcard(stage, "starling", "one", prefix, *SERVERS, "-http-addr=[::]:7380")
    two = on_wildcard(stage, "serf", "two", hosts[1].prefix, "-join=10.78.0.1")
    expect_udp_between(stage, [one, two])
    expect_servers_at(stage, two, "10.78.0.1")


@check(30, {"starling": ("starling", "fd78::1"), "serf": ("serf", "fd78::1"), "public": ("starling", "2001:db8::7")})
def ipv6_only_host_starts_with_default_address(stage, kind, address):
    """Without an IPv4 address, the agent advertises an IPv6 address, and warns if that is public."""
    agent = on_wildcard(stage, kind, "one", lone_space(stage, f"{address}/64 dev wire nodad").prefix)
    expect_equal(agent.members()["one"]["addr"], f"[{address}]:7946", "advertised address")
    agent.do("members", "-rpc-addr=localhost:7373")
    agent.expect_logged("agent running")
    expect_equal("no private IP address" in agent.log(), not address.startswith("fd"), "warning")


@check(40, EACH_KIND)
def rpc_address_has_go_syntax(stage, kind):
    """A listener prefers the IPv4 address of a name, and a client tries all. Zones and service names work."""
    needs(pathlib.Path("/etc/services").exists(), "needs /etc/services")
    host = lone_space(stage, "10.78.0.1/24 dev wire", "fe80::1/64 dev wire nodad")
    directory = pathlib.Path("/etc/netns") / host.name
    directory.mkdir(parents=True)
    stage.at_end(lambda: shutil.rmtree(directory))
    (directory / "hosts").write_text("::1 both.test\n127.0.0.1 both.test\n")
    for listen, dial in (
        ("both.test:7001", "127.0.0.1:7001"),
        ("[::1]:7002", "both.test:7002"),
        (":7003", "[::1]:7003"),
        ("127.0.0.1:http", ":80"),
        ("[fe80::1%wire]:7004", "[fe80::1%wire]:7004"),
    ):
        stage.started(kind, rpc=listen, prefix=host.prefix).do("members", f"-rpc-addr={dial}")


@check(30, EACH_KIND)
def advertise_requires_a_host(stage, kind):
    """An unset variable in -advertise=$IP:7946 stops the agent."""
    agent = stage.agent(kind, args=["-advertise=:7946"])
    agent.start(wait=False)
    agent.expect_exit(1, 10)
    expect("advertise address" in agent.log(), agent.log_tail())

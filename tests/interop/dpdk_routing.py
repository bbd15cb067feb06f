"""starling on DPDK against starling: routers, MTUs, VLANs, local peers and loss counters.

Needs root. Most checks run on both net_af_packet and net_af_xdp, with two queues and two shards.
"""
import http.client
import pathlib
import re
import secrets
import signal
import socket
import time

from detecting import SLOW_SECONDS, await_heartbeats, time_to_fail
from dpdk import client_in, counters, in_namespace, start
from harness import ROOT, Space, check, expect, expect_equal

PACKET = "--no-huge --vdev=net_af_packet0,iface=wire,qpairs=2"
TAP = " --vdev=net_tap0,iface=tap"
XDP = "--no-huge --vdev=net_af_xdp0,iface=wire,queue_count=2"
DRIVERS = {"af_packet": (PACKET,), "af_xdp": (XDP,), "af_xdp_tap": (XDP + TAP,)}
STAR, GATEWAY, PEER = "10.78.0.1", "10.78.0.2", "10.79.0.1"
PING = b"\x00\x82\xa4Node\xa4star\xa5SeqNo\x01"
# net_af_xdp accepts only as many queues as ethtool reports "combined" channels, and veth reports separate receive and send
# channels. This library changes that one response. The queues and their sockets are real.
COMBINED_CHANNELS = """
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/syscall.h>
#include <unistd.h>
int ioctl(int descriptor, unsigned long request, struct ifreq* argument) {
  int result = syscall(SYS_ioctl, descriptor, request, argument);
  if (result != 0 || request != SIOCETHTOOL) return result;
  struct ethtool_channels* channels = (void*)argument->ifr_data;
  if (channels->cmd == ETHTOOL_GCHANNELS) channels->max_combined = channels->combined_count = channels->rx_count;
  return 0;
}
"""


def connect(one, other):
    """Links two namespaces with a veth pair that has two queues and is named "wire" at both ends."""
    queues = "numtxqueues 2 numrxqueues 2"
    one.ip(f"link add wire {queues} type veth peer name wire {queues} netns {other.name}")
    for space in (one, other):
        space.ip("link set wire up")


def agent_in(stage, space, name, address, *args, prefix=()):
    return stage.agent(
        "starling",
        name,
        address=address,
        prefix=[*space.prefix, *prefix],
        handle=None,
        rpc=f"127.0.0.{address.split('.')[-1]}:7373",
        args=list(args),
    )


def dpdk_agent(stage, space, name, address, dpdk, *args, prefix=()):
    """Assigns `address` to the wire, or to a TAP device if `dpdk` has one, and returns an agent for it."""
    if TAP in dpdk:
        space.ip("tuntap add dev tap mode tap multi_queue")
        space.ip("link set tap up")
    space.ip(f"addr add {address}/24 dev {'tap' if TAP in dpdk else 'wire'}")
    if "net_af_xdp" in dpdk:
        source, library = (stage.directory / f"{name}-channels.{suffix}" for suffix in ("c", "so"))
        source.write_text(COMBINED_CHANNELS)
        expect_equal(
            stage.run(["cc", "-shared", "-fPIC", "-o", library, source], 60).returncode, 0, "exit status of cc"
        )
        prefix = [*prefix, "env", f"LD_PRELOAD={library}"]
    flags = "-io=dpdk", "-shards=2", "-wait=block", f"-dpdk-args={dpdk}"  # concurrent checks share the CPUs
    return agent_in(stage, space, name, address, *flags, *args, prefix=prefix)


def udp_socket(space):
    return in_namespace(space.name, lambda: socket.socket(type=socket.SOCK_DGRAM))


def exchange_events(stage, agents):
    """Each agent sends an event that fills many packets. TCP never carries such an event."""
    clients = [client_in(agent) for agent in agents]
    received = [[] for _ in agents]
    for client, records in zip(clients, received):
        stage.at_end(client.close)
        client.stream("user", records.append)
    sent = [secrets.token_hex(20_000) for _ in agents]
    for client, payload in zip(clients, sent):
        client.event("large", payload)
    stage.wait("all events arrive", lambda: (min(seen := list(map(len, received))) >= len(sent), seen), 40)
    for agent, records in zip(agents, received):
        expect(
            sorted(record.get("Payload") for record in records) == sorted(sent), f"{agent.name} received other events"
        )
        expect_equal(counters(agent)["packets_dropped"], 0, f"packets_dropped at {agent.name}")


class Routed:
    """The DPDK agent `star`, a router, and behind it a host that has all addresses of 10.79.1.0/24."""

    def __init__(self, stage, dpdk, *args, **options):
        self.stage = stage
        self.near, self.router, self.far = (Space(stage, name) for name in ("near", "router", "far"))
        connect(self.near, self.router)
        self.router.cable_to(self.far, "onward", "onward")
        self.router.run("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv4.conf.wire.arp_notify=1")
        if TAP in dpdk:  # the kernel verifies the checksums of frames from the TAP device
            self.router.run("ethtool", "-K", "wire", "tx", "off")
        self.router.ip(f"addr add {GATEWAY}/24 dev wire")
        self.router.ip("addr add 10.79.0.2/24 dev onward")
        self.router.ip(f"route add 10.79.1.0/24 via {PEER}")
        self.far.ip(f"addr add {PEER}/24 dev onward")
        self.far.ip("addr add 10.79.1.1/24 dev lo")
        self.far.ip("route add default via 10.79.0.2")
        self.star = dpdk_agent(stage, self.near, "star", STAR, dpdk, *args, **options)
        start(self.star)
        self.near.ip(f"route add default via {GATEWAY}")

    def join(self, peer=None):
        peer = peer or agent_in(self.stage, self.far, "peer", PEER)
        peer.start(join=[self.star])
        self.stage.expect_all_alive([self.star, peer])
        return [self.star, peer]

    def acked(self, source=PEER, seconds=0.5):
        with udp_socket(self.far) as udp:
            udp.bind((source, 0))
            udp.settimeout(seconds)
            udp.sendto(PING, (STAR, 7946))
            try:
                return bool(udp.recv(2000))
            except TimeoutError:
                return False

    def by_kernel(self):
        now = counters(self.star)
        return now["transport_kernel_sent"], now["transport_kernel_received"]

    def await_fast_path(self, seconds=30):
        def probe():
            before = self.by_kernel()
            return self.acked() and self.by_kernel() == before, before

        self.stage.wait("DPDK carries a ping and its ack", probe, seconds)


@check(120, DRIVERS)
def router_failover_fails_no_member(stage, dpdk):
    """The gateway announces a new MAC address. Members with a detection time of 2 s stay alive."""
    net = Routed(stage, dpdk, "-detect=2s")
    agents = net.join(agent_in(stage, net.far, "peer", PEER, "-detect=2s"))
    net.await_fast_path()
    net.router.ip("link set wire address 02:00:00:00:77:01")
    net.await_fast_path(5)
    stage.hold("no member fails", lambda: (not any("EventMemberFailed" in agent.log() for agent in agents), None), 3)


@check(120, DRIVERS)
def exit_is_detected(stage, dpdk):
    """With a shared interface, liveness connections reveal the exit. With an owned device, only heartbeats do."""
    flags = "-detect=12s", "-profile=wan"
    net = Routed(stage, dpdk, *flags)
    peers = [agent_in(stage, net.far, f"peer-{host}", f"10.79.1.{host}", *flags) for host in (1, 2, 3)]
    for peer in peers:
        peer.start(join=[net.star])
    stage.expect_all_alive(agents := [net.star, *peers])
    await_heartbeats(stage, agents)
    time.sleep(3)  # a quarter of the detection time
    took = time_to_fail(agents, [net.star], net.star.process.kill, SLOW_SECONDS + (12 if TAP in dpdk else 0))
    exits = sum(counters(peer)["process_exits_detected"] for peer in peers)
    expect_equal(exits > 0, TAP not in dpdk, "a peer detected the process exit")
    return f"detected after {took:.2f} s"


@check(120)
def af_xdp_restarts_after_a_kill(stage):
    net = Routed(stage, XDP)
    star, peer = net.join()
    for _ in range(3):
        star.kill()
        star.start(join=[peer])
        net.await_fast_path()
    stage.expect_all_alive([star, peer])
    star.kill()
    expect("prog/xdp" not in stage.run([*net.near.prefix, "ip", "link"]).stdout, "the filter outlived the agent")


@check(120)
def af_xdp_waits_for_the_queues_of_an_exiting_process(stage):
    net = Routed(stage, XDP)
    successor = dpdk_agent(stage, net.near, "successor", "10.78.0.3", XDP)
    successor.start(wait=False)
    protocols = pathlib.Path(f"/proc/{net.star.process.pid}/net/protocols")
    stage.wait("a third XDP socket is open", lambda: (re.search(r"XDP +\d+ +3 ", protocols.read_text()), None), 20)
    time.sleep(0.2)
    net.star.kill()
    successor.wait_ready()


@check(120, {"address": (), "wildcard": ("-bind=0.0.0.0", f"-advertise={STAR}")})
def af_xdp_leaves_other_datagrams_to_the_kernel(stage, *args):
    """These are datagrams for another port, for a member behind the host, in fragments, and in a jumbo frame."""
    net, guest = Routed(stage, XDP, *args), Space(stage, "guest")
    net.near.cable_to(guest, "inner", "inner")
    net.near.run("sysctl", "-qw", "net.ipv4.ip_forward=1")
    net.near.ip("addr add 10.80.0.1/24 dev inner")
    guest.ip("addr add 10.80.0.2/24 dev inner")
    guest.ip("route add default via 10.80.0.1")
    net.router.ip(f"route add 10.80.0.0/24 via {STAR}")
    net.await_fast_path()
    with udp_socket(net.router) as sender:
        for space, address in ((net.near, (STAR, 7947)), (guest, ("10.80.0.2", 7946))):
            with udp_socket(space) as receiver:
                receiver.bind(address)
                receiver.settimeout(20)
                sender.sendto(PING, address)
                expect_equal(receiver.recv(100), PING, f"datagram at {address}")
        for mtu in (1500, 3000):
            for space in (net.near, net.router):
                space.ip(f"link set wire mtu {mtu}")
            before = net.by_kernel()[1]
            sender.sendto(bytes(2900), (STAR, 7946))
            stage.wait("the kernel delivers a large datagram", lambda: (net.by_kernel()[1] > before, mtu), 20)


@check(120)
def af_xdp_steers_ipv6(stage):
    near, far = Space(stage, "near"), Space(stage, "far")
    connect(near, far)
    near.ip("addr add fd78::1/64 dev wire nodad")
    far.ip("addr add fd78::2/64 dev wire nodad")
    start(star := dpdk_agent(stage, near, "star", STAR, XDP, "-bind=[fd78::1]:7946"))
    with in_namespace(far.name, lambda: socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)) as udp:
        udp.settimeout(20)
        udp.sendto(PING, ("fd78::1", 7946))
        udp.recv(2000)
    expect_equal(counters(star)["transport_kernel_received"], 0, "transport_kernel_received")


@check(120)
def af_xdp_errors_name_the_remedy(stage):
    """The first agent has one of the two queues, and must also receive the datagrams of the other."""
    one_queue = XDP.replace("queue_count=2", "queue_count=1")
    net = Routed(stage, one_queue)
    for host, prefix, remedy in (
        (3, [], "remove the interface's other XDP program"),
        (4, ["setpriv", "--bounding-set=-bpf,-sys_admin"], "grant CAP_BPF"),
    ):
        other = dpdk_agent(stage, net.near, f"n{host}", f"10.78.0.{host}", one_queue + ",start_queue=1", prefix=prefix)
        other.start(wait=False)
        other.expect_exit(1, 30)
        other.expect_logged(f"XDP filter failed; {remedy}")
    expect(all(net.acked(f"10.79.1.{host}", 20) for host in range(1, 21)), "a ping was not acked")


@check(120, DRIVERS)
def source_route_serves_new_destinations_without_the_kernel(stage, dpdk):
    """The only route is in a table that a rule selects by source. The first ack to each of 100 addresses uses DPDK."""
    net = Routed(stage, dpdk)
    net.star.expect_logged("2 receive queues for 2 shards")
    net.near.ip("route del default")
    stage.wait(
        "acks without a route are counted",
        lambda: (not net.acked(seconds=0.05) and counters(net.star)["transport_send_failed"] > 0, None),
        30,
    )
    net.star.expect_logged("transport_send_failed=")
    net.near.ip(f"route add default via {GATEWAY} table 7")
    net.near.ip(f"rule add from {STAR} table 7")
    net.await_fast_path()
    before = net.by_kernel()
    for host in range(1, 101):
        expect(net.acked(f"10.79.1.{host}", 20), f"no ack for host {host}")
    expect_equal(net.by_kernel(), before, "datagrams through the kernel")


@check(120, DRIVERS)
def events_cross_a_smaller_path_mtu(stage, dpdk):
    """The link behind the router has an MTU of 1280, which the DPDK host learns only from ICMP."""
    net = Routed(stage, dpdk, "-packet-size=1400")
    for space in (net.router, net.far):
        space.ip("link set onward mtu 1280")
    agents = net.join(agent_in(stage, net.far, "peer", PEER, "-packet-size=1400"))

    def probe():
        exchange_events(stage, agents)
        time.sleep(2)
        return min(seen := net.by_kernel()) >= 20, seen

    # The agent may find the narrow path first, and then sends its own fragments for 30 s.
    stage.wait("the kernel carries the large datagrams", probe, 60)
    net.await_fast_path()


@check(120, DRIVERS)
def events_cross_a_slow_link_with_a_small_buffer(stage, dpdk):
    net = Routed(stage, dpdk)
    agents = net.join(agent_in(stage, net.far, "peer", PEER))
    for device in ("wire", "onward"):
        net.router.run("tc", *f"qdisc add dev {device} root tbf rate 2mbit burst 3000 limit 6000".split())
    for _ in range(10):
        exchange_events(stage, agents)
    queues = stage.run([*net.router.prefix, "tc", "-s", "qdisc"]).stdout
    expect_equal(len(re.findall(r"dropped [1-9]", queues)), 2, "directions in which the link dropped packets")
    stage.expect_all_alive(agents)


@check(120, DRIVERS)
def agent_on_the_same_host_is_reachable(stage, dpdk):
    net = Routed(stage, dpdk)
    net.near.ip("addr add 10.78.0.3/32 dev lo")
    exchange_events(stage, net.join(agent_in(stage, net.near, "local", "10.78.0.3")))


@check(120, {"af_packet": (PACKET + TAP,), "af_xdp": (XDP + TAP,)})
def vlan_carries_datagrams_and_kernel_traffic(stage, dpdk):
    """Both agents use DPDK. A packet socket then replaces one of them and reads the tag."""
    spaces = Space(stage, "one"), Space(stage, "other")
    connect(*spaces)
    agents = [
        dpdk_agent(stage, space, name, address, dpdk, "-dpdk-vlan=5")
        for space, name, address in zip(spaces, ("star", "peer"), (STAR, GATEWAY))
    ]
    start(agents[0])
    start(agents[1], join=agents[:1])
    stage.expect_all_alive(agents)
    exchange_events(stage, agents)
    agents[1].kill()
    all_protocols, sol_packet, packet_auxdata = socket.htons(3), 263, 8
    with in_namespace(spaces[1].name, lambda: socket.socket(socket.AF_PACKET, socket.SOCK_RAW, all_protocols)) as wire:
        wire.setsockopt(sol_packet, packet_auxdata, 1)
        wire.settimeout(30)
        frame = b""
        while frame[26:30] != socket.inet_aton(STAR):
            frame, control, _, _ = wire.recvmsg(2000, 100)
        expect_equal(memoryview(control[0][2]).cast("H")[8], 5, "tp_vlan_tci")


@check(120, DRIVERS)
def link_state_is_reported(stage, dpdk):
    net = Routed(stage, dpdk, "-http-addr=127.0.0.1:7380")

    def metrics():
        connection = http.client.HTTPConnection("127.0.0.1", 7380, timeout=20)
        connection.request("GET", "/metrics")
        return connection.getresponse().read().decode()

    for state, value in (("down", 0), ("up", 1)):
        net.router.ip(f"link set wire {state}")
        net.star.expect_logged(f"Transport link is {state}", 30)
        expect_equal(counters(net.star)["transport_link_up"], value, "transport_link_up")
        expect(
            f"\nstarling_transport_link_up {value}\n" in in_namespace(net.near.name, metrics),
            "/metrics lacks the link state",
        )
    net.await_fast_path()


@check(120, {"late": (True,), "never": (False,), "int": (False, signal.SIGINT), "term": (False, signal.SIGTERM)})
def startup_waits_for_the_link(stage, comes_up, interruption=None):
    near, far = Space(stage, "near"), Space(stage, "far")
    connect(near, far)
    far.ip(f"addr add {GATEWAY}/24 dev wire")
    star, peer = dpdk_agent(stage, near, "star", STAR, PACKET), agent_in(stage, far, "peer", GATEWAY)
    peer.start()
    far.ip("link set wire down")
    state = [*near.prefix, "cat", "/sys/class/net/wire/operstate"]  # follows the carrier within a second
    stage.wait("the link is down", lambda: ("down" in (seen := stage.run(state).stdout), seen), 5)
    star.start(join=[peer], wait=False)
    stage.hold("the agent waits", lambda: (star.process.poll() is None, star.log_tail()), 6)
    if comes_up:
        far.ip("link set wire up")
        stage.expect_all_alive([star, peer])
    elif interruption:
        star.signal(interruption)
        star.expect_exit(1, 20)
        star.expect_logged("a signal ended the wait for the DPDK link")
    else:
        star.expect_exit(1, 20)
        star.expect_logged("DPDK link is down; check the cable and the switch port: device=net_af_packet0")


@check(120, DRIVERS)
def queue_overflow_is_reported(stage, dpdk):
    net = Routed(stage, dpdk)
    net.await_fast_path()
    net.star.pause()
    with udp_socket(net.far) as udp:
        for _ in range(10_000):
            udp.sendto(PING, (STAR, 7946))
    net.star.resume()
    expect(counters(net.star)["transport_device_missed"] > 0, "the overflow was not counted")
    net.star.expect_logged("transport_device_missed=", 30)


@check(120, {"two-shards": (), "wildcard": ("-shards=1", "-bind=0.0.0.0", f"-advertise={STAR}")})
def socket_overflow_is_reported_without_the_copies(stage, *args):
    net = Routed(stage, PACKET, *args)
    net.await_fast_path()
    expect_equal(counters(net.star)["transport_socket_drops"], 0, "transport_socket_drops")
    net.star.pause()
    with udp_socket(net.near) as udp:
        for _ in range(1000):
            udp.sendto(bytes(60_000), (STAR, 7946))
    net.star.resume()
    expect(counters(net.star)["transport_socket_drops"] > 0, "the overflow was not counted")


@check(120)
def eight_queues_start_without_huge_pages(stage):
    net = Routed(stage, PACKET.replace("qpairs=2", "qpairs=8"), "-shards=4")
    net.star.expect_logged("8 receive queues for 4 shards")
    exchange_events(stage, net.join())


@check(120)
def named_device_is_used(stage):
    net = Routed(stage, "--vdev=net_null0 " + PACKET, "-dpdk-device=net_af_packet0")
    net.await_fast_path()


@check(120)
def missing_pci_device_error_advises_binding(stage):
    star = dpdk_agent(stage, Space(stage, "unwired"), "star", STAR, "--no-huge -a ffff:ff:1f.7" + TAP)
    star.start(wait=False)
    star.expect_exit(1, 30)
    star.expect_logged("--bind=vfio-pci")


@check(120, DRIVERS | {"af_packet": (PACKET + TAP,)})
def healthy_start_prints_no_dpdk_messages(stage, dpdk):
    star = Routed(stage, dpdk).star
    star.expect_logged("EventMemberJoin")
    expect(
        not re.search(r"secondary|qdisc|libbpf|libxdp|pages \(", star.log()),
        f"misleading startup output: {star.log()!r}",
    )


@check(120)
def tap_does_not_replace_a_device_that_failed(stage):
    star = dpdk_agent(stage, Space(stage, "unwired"), "star", STAR, PACKET + TAP)
    star.start(wait=False)
    star.expect_exit(1, 30)
    star.expect_logged("failed to initialize net_af_packet0")


@check(120, {"af_packet": (PACKET + TAP, ""), "af_xdp": (XDP + TAP, ",+bpf,+perfmon")})
def capabilities_of_the_systemd_drop_in_suffice(stage, dpdk, documented_addition):
    granted = re.search(r"^AmbientCapabilities=(.*)", (ROOT / "debian/dpdk.conf").read_text(), re.M)[1]
    kept = ",".join(granted.lower().replace("cap_", "+").split()) + documented_addition
    Routed(stage, dpdk, prefix=["setpriv", f"--bounding-set=-all,{kept}"]).await_fast_path()

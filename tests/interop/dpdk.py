"""starling on a DPDK device against Serf on kernel sockets, in two network namespaces linked by a veth pair.

Needs root. A check is skipped, with the reason, if DPDK or the kernel lacks a feature. All devices are created inside the
namespaces and are removed with them.
"""
import concurrent.futures
import contextlib
import ctypes
import json
import os
import pathlib
import re
import secrets

import rpc
from basics import expect_events_once, expect_query_answered, expect_tags
from detecting import WITHIN, await_heartbeats, time_to_fail, time_to_return
from harness import Failure, Skip, Space, check, detection_bound, expect, expect_equal, new_key

PREFIX_BITS = 24
AF_PACKET = (
    "--no-huge --vdev=net_af_packet0,iface={iface},blocksz=4096,framesz=2048,framecnt=512,qpairs=1,qdisc_bypass=1"
)
AF_PACKET_PAIRS = AF_PACKET.replace("qpairs=1", "qpairs=2")
AF_XDP = "--vdev=net_af_xdp0,iface={iface},start_queue=0,queue_count=1,busy_budget=0"
TAP = "--vdev=net_tap0,iface={tap}"
HUGE_PAGES = pathlib.Path("/proc/sys/vm/nr_hugepages")


class Cable:
    """Namespaces "star" and "serf", linked by a veth pair. The address of "star" is on its veth end, or on a TAP device."""

    def __init__(self, stage, tap=False):
        suffix = secrets.token_hex(3)
        self.stage = stage
        self.spaces = {side: Space(stage, side) for side in ("star", "serf")}
        self.iface = {side: f"v{suffix}{side[1]}" for side in self.spaces}
        self.address = {"star": "10.78.0.1", "serf": "10.78.0.2"}
        self.tap = f"t{suffix}" if tap else None
        self.spaces["star"].cable_to(self.spaces["serf"], self.iface["star"], self.iface["serf"])
        self.spaces["serf"].ip(f"addr add {self.address['serf']}/{PREFIX_BITS} dev {self.iface['serf']}")
        owner = self.iface["star"]
        if tap:
            # Frames that DPDK passes to the kernel need complete checksums, so disable checksum offload on the other end.
            self.spaces["serf"].run("ethtool", "-K", self.iface["serf"], "tx", "off")
            self.spaces["star"].ip(f"tuntap add dev {self.tap} mode tap multi_queue")
            self.spaces["star"].ip(f"link set {self.tap} up")
            # The kernel must accept only packets from the TAP device. Reverse-path filtering drops those from the veth.
            self.spaces["star"].run("sysctl", "-q", "-w", f"net.ipv4.conf.{owner}.rp_filter=1")
            owner = self.tap
        self.spaces["star"].ip(f"addr add {self.address['star']}/{PREFIX_BITS} dev {owner}")

    def agent(self, side, dpdk, name=None, shards=1, wait=("-wait=block",), **options):
        """By default, the DPDK agent sleeps when idle, because concurrent checks share the CPUs."""
        extra = []
        if side == "star":
            extra = [
                "-io=dpdk",
                f"-shards={shards}",
                *wait,
                "-dpdk-args=" + dpdk.format(iface=self.iface["star"], tap=self.tap),
            ]
        return self.stage.agent(
            "starling" if side == "star" else "serf",
            name or side,
            address=self.address[side],
            rpc="127.0.0.1:7373",
            prefix=self.spaces[side].prefix,
            args=extra,
            **options,
        )


def start(agent, join=()):
    """Like Agent.start(), but skips the check if the machine cannot run DPDK."""
    try:
        agent.start(join=join)
    except Failure:
        log = agent.log()
        for missing in ("failed to parse device", "Cannot open shared", "EAL: Cannot", "built without DPDK"):
            if missing in log:
                raise Skip(f"DPDK: {agent.log_tail()[:200]}") from None
        raise


def pair(stage, dpdk, first, tap=False, **options):
    """Starts the agent on side `first`, joins the other to it, and waits until both are alive. Returns (star, serf)."""
    cable = Cable(stage, tap)
    star, serf = cable.agent("star", dpdk, **options), cable.agent("serf", dpdk, **options)
    order = [star, serf] if first == "star" else [serf, star]
    start(order[0])
    start(order[1], join=[order[0]])
    stage.expect_all_alive([star, serf])
    star.expect_logged("IO: 'dpdk'")
    return star, serf


def in_namespace(name, function):
    """Returns the result of `function`, called on a thread that has entered the network namespace `name`."""

    def call():
        with open(f"/run/netns/{name}") as space:
            expect_equal(ctypes.CDLL(None).setns(space.fileno(), 0), 0, "result of setns")
        return function()

    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(call).result()


def client_in(agent):
    return in_namespace(agent.prefix[3], lambda: rpc.Rpc(agent.rpc))


def counters(star):
    return {
        name: int(value)
        for name, value in json.loads(star.do("info", "-format=json"))["starling"].items()
        if isinstance(value, int)
    }


def probes_both_ways(stage, star, serf):
    """Expects probes in both directions to be acked directly, without a TCP fallback or a suspicion.

    A busy machine occasionally misses a probe. After a miss, ten consecutive probes must succeed.
    """
    before, misses, required = counters(star), [0] * 5, 3

    def both():
        nonlocal before, misses, required
        now = counters(star)
        seen = [
            now["stream_pings_sent"],
            now["suspicions_started"],
            *(serf.log().count(words) for words in ("Failed ping", "Suspect ", "Refuting")),
        ]
        if seen != misses:
            before, misses, required = now, seen, 10
        return all(now[name] >= before[name] + required for name in ("acks_received", "pings_answered")), (now, seen)

    stage.wait("probes succeed in both directions", both, 20)
    expect_equal(counters(star)["packets_dropped"], 0, "packets_dropped")


def events_both_ways(stage, star, serf):
    star.do("event", "-coalesce=false", "from-star", "over dpdk")
    serf.do("event", "-coalesce=false", "from-serf", "over sockets")
    expect_events_once(stage, [star, serf], [("from-star", "over dpdk;"), ("from-serf", "over sockets;")])


FIRST = {"serf-joins": ("star",), "starling-joins": ("serf",)}


@check(120, FIRST)
def af_packet_basic_operations_work(stage, first):
    """Join, tags, probes, events and queries work over an AF_PACKET socket that shares the interface with the kernel."""
    star, serf = pair(stage, AF_PACKET, first, tags={"role": "one", "padding": "x" * 300})
    probes_both_ways(stage, star, serf)
    star.do("tags", "-set", "role=star")
    serf.do("tags", "-set", "role=serf")
    for agent in (star, serf):
        expect_tags(stage, [star, serf], agent.name, {"role": agent.name, "padding": "x" * 300})
    events_both_ways(stage, star, serf)
    for origin in (star, serf):
        expect_query_answered([star, serf], origin)


@check(90, {"default": ((),), "block": (("-wait=block",),)})
def af_packet_shard_sleeps_only_on_request(stage, wait):
    star, serf = pair(stage, AF_PACKET, "star", wait=wait)
    events_both_ways(stage, star, serf)
    threads = pathlib.Path(f"/proc/{star.process.pid}/task").iterdir()
    (shard,) = (thread for thread in threads if "shard" in (thread / "comm").read_text())

    def sleeps():
        return int(re.search(r"^voluntary_ctxt_switches:(.*)", (shard / "status").read_text(), re.M)[1])

    before = sleeps()
    probes_both_ways(stage, star, serf)
    slept = sleeps() - before
    expect_equal(slept > 50, bool(wait), f"the shard sleeps when idle ({slept} times)")


@check(90)
def af_packet_works_over_ipv6(stage):
    """Join, probes and events work over IPv6, with the kernel's neighbor discovery instead of ARP."""
    cable = Cable(stage)
    for side, address in (("star", "fd78::1"), ("serf", "fd78::2")):
        cable.spaces[side].ip(f"-6 addr add {address}/64 dev {cable.iface[side]} nodad")
        cable.address[side] = f"[{address}]"
    star, serf = cable.agent("star", AF_PACKET), cable.agent("serf", AF_PACKET)
    start(star)
    start(serf)
    star.do("join", "[fd78::2]:7946")
    stage.expect_all_alive([star, serf])
    expect_equal(serf.members()["star"]["addr"], "[fd78::1]:7946", "address of starling as listed by Serf")
    probes_both_ways(stage, star, serf)
    events_both_ways(stage, star, serf)


@check(120, {"qpairs-2": (AF_PACKET_PAIRS,), "qpairs-1": (AF_PACKET,)})
def af_packet_works_with_two_shards(stage, dpdk):
    """Two shards work with one queue pair each, or with one shared pair. Each ack reaches the shard that is waiting for it."""
    star, serf = pair(stage, dpdk, "star", shards=2)
    layout = "2 receive queues for 2 shards" if dpdk == AF_PACKET_PAIRS else "1 receive queue for 2 shards"
    star.expect_logged(layout)
    probes_both_ways(stage, star, serf)
    star.do("tags", "-set", "role=star")
    expect_tags(stage, [star, serf], "star", {"role": "star"})
    events_both_ways(stage, star, serf)
    star.do("leave")
    star.expect_exit(0, 12)
    stage.expect_status([serf], "star", "left", 10)


@check(90)
def af_packet_works_encrypted(stage):
    star, serf = pair(stage, AF_PACKET, "star", key=new_key(16))
    probes_both_ways(stage, star, serf)
    events_both_ways(stage, star, serf)


@check(120, {"uring": ("auto",), "sockets": ("sockets",)})
def af_packet_carries_bursts_and_large_events(stage, io):
    """A starling peer on kernel sockets groups its packets, and the veth pair would pass each group to DPDK as one frame."""
    cable, key = Cable(stage), new_key()
    options = {"key": key, "handle": None}
    star = cable.agent("star", AF_PACKET, **options)
    peer = stage.agent(
        "starling",
        "peer",
        address=cable.address["serf"],
        rpc="127.0.0.1:7373",
        prefix=cable.spaces["serf"].prefix,
        args=[f"-io={io}"],
        **options,
    )
    start(star)
    start(peer, join=[star])
    stage.expect_all_alive([star, peer])
    clients = {agent: client_in(agent) for agent in (star, peer)}
    received = {agent: [] for agent in clients}
    for agent, client in clients.items():
        client.stream("user", received[agent].append)
    sent = []
    for sender in (peer, star):
        for payload in [*(secrets.token_hex(200) for _ in range(3000)), secrets.token_hex(1 << 19)]:
            clients[sender].event("burst", payload)
            sent.append(payload)
        stage.wait(
            f"all events of {sender.name} arrive",
            lambda: (
                min(seen := [len(records) for records in received.values()]) >= len(sent),
                (seen, clients[sender].errors[:1]),
            ),
            20,
        )
    for agent, client in clients.items():
        expect(
            [record.get("Payload") for record in received[agent]] == sent,
            f"{agent.name} received other events than were sent",
        )
        expect_equal(counters(agent)["packets_dropped"], 0, f"packets_dropped at {agent.name}")
        client.close()


@check(90, {"star": ("star",), "serf": ("serf",)})
def af_packet_killed_member_fails_and_recovers(stage, victim):
    """Either side marks a crashed peer as failed, and as alive after its restart despite cached state."""
    star, serf = pair(stage, AF_PACKET, "star")
    dead, viewer = (star, serf) if victim == "star" else (serf, star)
    dead.kill()
    stage.expect_status([viewer], dead.name, "failed", detection_bound("lan", 2))
    start(dead, join=[viewer])
    stage.expect_all_alive([star, serf], 35)


@check(90, {"star": ("star",), "serf": ("serf",)})
def af_packet_leave_is_not_a_failure(stage, leaver):
    """A member that leaves gracefully is marked left, never failed."""
    star, serf = pair(stage, AF_PACKET, "star")
    gone, viewer = (star, serf) if leaver == "star" else (serf, star)
    gone.do("leave")
    gone.expect_exit(0, 12)
    stage.expect_status([viewer], gone.name, "left", 10)
    expect(("member-failed", gone.name) not in viewer.member_events(), "the leaving member was marked failed")


@check(90)
def af_packet_heartbeats_detect_a_pause(stage):
    """Heartbeat detection works on a DPDK device."""
    agents = _, serf = pair(stage, AF_PACKET, "star", profile="wan", tags={"detect": f"{WITHIN:g}s"})
    await_heartbeats(stage, agents)
    failed = time_to_fail(agents, [serf], serf.pause)
    return f"detected after {failed:.1f} s, recovered after {time_to_return(agents, [serf], serf.resume):.1f} s"


@check(90)
def af_packet_recovers_from_mac_change(stage):
    """A peer whose MAC address changes becomes reachable again without a restart."""
    star, serf = pair(stage, AF_PACKET, "star")
    serf_namespace = serf.prefix[3]
    done = stage.run(["ip", "-n", serf_namespace, "-j", "link", "show", "type", "veth"])
    iface = json.loads(done.stdout)[0]["ifname"]
    for words in (f"link set {iface} down", f"link set {iface} address 02:00:00:00:77:01", f"link set {iface} up"):
        expect_equal(stage.run(["ip", "-n", serf_namespace, *words.split()]).returncode, 0, words)
    before = counters(star)["acks_received"]
    stage.wait(
        "acks arrive from the new MAC address",
        lambda: ((seen := counters(star)["acks_received"]) >= before + 5, seen),
        60,
    )
    stage.expect_all_alive([star, serf], 35)


@check(90)
def tap_carries_kernel_traffic(stage):
    """The kernel receives traffic only through a TAP device, which carries ARP and TCP. DPDK handles the datagrams."""
    star, serf = pair(stage, f"{AF_PACKET} {TAP}", "star", tap=True)
    star.expect_logged("exception path via net_tap0")
    probes_both_ways(stage, star, serf)
    events_both_ways(stage, star, serf)
    star.do("leave")
    star.expect_exit(0, 12)
    stage.expect_status([serf], "star", "left", 10)


@contextlib.contextmanager
def huge_pages(pages):
    """Temporarily reserves `pages` more huge pages. Yields the number that the kernel granted."""
    before = HUGE_PAGES.read_text()
    HUGE_PAGES.write_text(str(int(before) + pages))
    try:
        yield int(HUGE_PAGES.read_text()) - int(before)
    finally:
        HUGE_PAGES.write_text(before)


@check(120)
def af_xdp_works_with_tap(stage):
    """AF_XDP captures every packet on the interface, and a TAP device returns the kernel's traffic to the kernel."""
    if os.geteuid() != 0:
        raise Skip("AF_XDP needs root")
    with huge_pages(64) as granted:
        if granted < 64:
            raise Skip(f"AF_XDP needs 64 huge pages, but the kernel granted {granted}")
        try:
            star, serf = pair(stage, f"{AF_XDP} {TAP}", "star", tap=True)
        except Failure as failure:
            log = (stage.directory / "star/log").read_text(errors="replace")
            if "net_af_xdp" in log and "started" not in log and "Failed to start" in log:
                raise Skip(f"AF_XDP: {log.strip().splitlines()[-1][:200]}") from None
            raise failure
        star.expect_logged("huge pages")
        probes_both_ways(stage, star, serf)
        events_both_ways(stage, star, serf)
        star.do("leave")
        star.expect_exit(0, 12)
        stage.expect_status([serf], "star", "left", 10)
        # Stop the agents first: the pages must be unused before they are released.
        stage.close()

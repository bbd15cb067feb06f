#!/usr/bin/env python3
"""Runs the balancer between 100 client flows and three back ends with one agent each. One agent is killed and one is paused.

    dpdk_balancer_test.py STARLING BALANCER

Each machine is a network namespace on one bridge. This script plays both the clients and the service on the back ends, so it
knows where every request arrived. Requires root. Exits with 77 and a reason if a prerequisite is missing.
"""
import contextlib
import ctypes
import json
import os
import secrets
import selectors
import signal
import socket
import subprocess
import sys
import time

STARLING, BALANCER = sys.argv[1:]
NET, SERVICE = "10.79.0", ("10.79.0.9", 53)
BACK_ENDS = {"back-1": 11, "back-2": 12, "back-3": 13}  # last octet of the address
FLOWS = 100
DETECT_SECONDS = 1.0
# Allowance for a busy machine in timing checks.
SLOW_SECONDS = 3.0
# Observers start one second after startup, and only fail members that have acked at least once.
ACQUAINTED_SECONDS = 3.0


class Skip(Exception):
    """A prerequisite of the test is missing."""


class Wrong(Exception):
    """The balancer's behavior or timing was not as expected."""


def expect(condition, text):
    if not condition:
        raise Wrong(text)


class Space:
    """A network namespace that `undo` deletes."""

    def __init__(self, undo, name):
        self.name = f"starling-{secrets.token_hex(3)}-{name}"
        must("ip", "netns", "add", self.name)
        undo.callback(subprocess.run, ["ip", "netns", "del", self.name], check=False)
        self.ip("link set lo up")

    def ip(self, words):
        must("ip", "-n", self.name, *words.split())

    def run(self, *command):
        must("ip", "netns", "exec", self.name, *command)

    def start(self, undo, *command, **options):
        process = subprocess.Popen(
            ["ip", "netns", "exec", self.name, *command], stdin=subprocess.DEVNULL, text=True, **options
        )
        undo.callback(process.wait)
        undo.callback(process.kill)
        return process

    def udp(self, address, port):
        """Returns a UDP socket in this namespace. The calling thread returns to its own namespace."""
        libc = ctypes.CDLL(None, use_errno=True)
        with open("/proc/self/ns/net") as home, open(f"/run/netns/{self.name}") as there:
            expect(libc.setns(there.fileno(), 0) == 0, "setns")
            try:
                made = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            finally:
                expect(libc.setns(home.fileno(), 0) == 0, "setns back")
        made.setsockopt(socket.SOL_SOCKET, 33, 4 << 20)  # SO_RCVBUFFORCE, in case this script stalls
        made.setblocking(False)
        made.bind((address, port))
        return made


def must(*command):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Skip(f"{' '.join(command)}: {(done.stderr or done.stdout).strip()[:200]}")


class Lan:
    """A bridge with the clients on it, and a veth pair to the balancer and to each back end."""

    def __init__(self, undo):
        self.middle = Space(undo, "bridge")
        self.middle.ip("link add bridge type bridge")
        self.middle.ip(f"addr add {NET}.77/24 dev bridge")
        self.middle.ip("link set bridge up")
        self.balancer = self.machine(undo, "balancer")
        # With checksum offload a packet socket sees no checksum, and the balancer only updates existing checksums.
        self.middle.run("ethtool", "-K", "balancer", "tx", "off")
        self.back_ends = {}
        for name, number in BACK_ENDS.items():
            space = self.back_ends[name] = self.machine(undo, name)
            space.ip(f"addr add {NET}.{number}/24 dev eth0")
            # Responses use the virtual address as their source, but back ends must not answer ARP for it.
            space.run("sysctl", "-qw", "net.ipv4.conf.all.arp_ignore=1", "net.ipv4.conf.all.arp_announce=2")
            space.ip(f"addr add {SERVICE[0]}/32 dev lo")

    def machine(self, undo, name):
        space = Space(undo, name)
        self.middle.ip(f"link add {name} type veth peer name eth0 netns {space.name}")
        self.middle.ip(f"link set {name} master bridge up")
        space.ip("link set eth0 up")
        return space


class Traffic:
    """Sends requests on all flows and records where each arrives. A request holds its flow and a sequence number."""

    def __init__(self, undo, lan):
        self.alive = set(BACK_ENDS)
        self.came = {name: {} for name in BACK_ENDS}  # request -> arrival time
        self.answered = set()
        self.sent = {}
        self.selector = undo.enter_context(selectors.DefaultSelector())
        self.clients = [undo.enter_context(lan.middle.udp(f"{NET}.77", 20000 + flow)) for flow in range(FLOWS)]
        for client in self.clients:
            client.connect(SERVICE)  # accept responses only from the virtual address
            self.selector.register(client, selectors.EVENT_READ, self.answer)
        for name, space in lan.back_ends.items():
            service = undo.enter_context(space.udp(f"{NET}.{BACK_ENDS[name]}", 5300))
            answers = undo.enter_context(space.udp(*SERVICE))
            self.selector.register(
                service, selectors.EVENT_READ, lambda sock, name=name, out=answers: self.serve(sock, name, out)
            )

    def serve(self, sock, name, out):
        request, client = sock.recvfrom(100)
        self.came[name][request] = time.monotonic()
        if name in self.alive:
            out.sendto(request, client)

    def answer(self, sock):
        self.answered.add(sock.recv(100))

    def run(self, seconds, until=lambda: False):
        """Sends ten requests per second on each flow."""
        end = time.monotonic() + seconds
        while time.monotonic() < end and not until():
            following = time.monotonic() + 0.1
            for flow, client in enumerate(self.clients):
                request = f"{flow} {len(self.sent)}".encode()
                self.sent[request] = time.monotonic()
                client.send(request)
            # Read all pending packets even if this script is late, because the test measures the absence of traffic.
            while ready := self.selector.select(following - time.monotonic()):
                for key, _ in ready:
                    key.data(key.fileobj)
        return until()

    def begin(self):
        """Clears the recorded traffic."""
        self.settle()
        self.sent.clear()
        self.answered.clear()
        for came in self.came.values():
            came.clear()

    def settle(self):
        """Waits until no packet has arrived for half a second."""
        while ready := self.selector.select(0.5):
            for key, _ in ready:
                key.data(key.fileobj)

    def homes(self, since=0.0):
        """Returns the back ends that each flow reached."""
        homes = {}
        for name, came in self.came.items():
            for request, when in came.items():
                if when > since:
                    homes.setdefault(int(request.split()[0]), set()).add(name)
        return homes

    def expect_none_lost(self):
        self.settle()
        missing = set(self.sent).difference(*self.came.values())
        expect(not missing, f"{len(missing)} of {len(self.sent)} requests reached no back end")
        unanswered = (
            set(self.sent)
            - self.answered
            - {request for name in set(BACK_ENDS) - self.alive for request in self.came[name]}
        )
        expect(not unanswered, f"{len(unanswered)} requests got no response")


def without(traffic, name, act):
    """Removes a back end with `act`. Returns the seconds until it received its last request."""
    traffic.run(1)
    traffic.expect_none_lost()
    before = traffic.homes()
    traffic.begin()
    act()
    traffic.alive.remove(name)
    start = time.monotonic()
    last = lambda: max(traffic.came[name].values(), default=start)
    expect(
        traffic.run(DETECT_SECONDS + SLOW_SECONDS + 1, lambda: time.monotonic() > max(last(), start + 0.2) + 1),
        f"{name} still gets requests",
    )
    traffic.run(0.2)  # so that every flow is seen afterwards
    traffic.expect_none_lost()
    after = traffic.homes(since=last())
    for flow, homes in before.items():
        expect(len(homes) == 1, f"flow {flow} went to {homes} while membership was stable")
        expect(
            after.get(flow) == homes or homes == {name},
            f"flow {flow} went from {homes} to {after.get(flow)} when {name} failed",
        )
    took = last() - start
    traffic.begin()
    return took


def expect_no_crash(balancer):
    """Exits without a retry if the balancer crashed, which load cannot explain."""
    if balancer.poll() not in (None, 0, 77):
        sys.exit(f"the balancer exited with status {balancer.returncode}")


def attempt():
    with contextlib.ExitStack() as undo:
        lan = Lan(undo)
        agents = {}
        for name, space in lan.back_ends.items():
            agents[name] = space.start(
                undo,
                STARLING,
                "agent",
                f"-node={name}",
                f"-bind={NET}.{BACK_ENDS[name]}",
                f"-retry-join={NET}.11",
                "-retry-interval=1s",
                "-tag",
                "backend=5300",
                "-tag",
                f"detect={DETECT_SECONDS:g}s",
                stdout=subprocess.DEVNULL,
            )
        cores = ",".join(map(str, os.sched_getaffinity(0)))
        balancer = lan.balancer.start(
            undo,
            BALANCER,
            "--no-huge",
            "--no-shconf",
            "--no-pci",
            "--no-telemetry",
            "-m",
            "64",
            f"--lcores=0@({cores})",
            "--vdev=net_af_packet0,iface=eth0,blocksz=4096,framesz=2048,framecnt=2048",
            "--",
            f"{NET}.1",
            "{}:{}".format(*SERVICE),
            f"{NET}.11",
            stdout=subprocess.PIPE,
        )
        undo.callback(expect_no_crash, balancer)
        traffic = Traffic(undo, lan)
        formed = traffic.run(30, lambda: all(traffic.came.values()) or balancer.poll() is not None)
        if balancer.poll() == 77:
            raise Skip("no DPDK device available")
        expect(formed, f"requests reached only {[name for name, came in traffic.came.items() if came]}")
        traffic.begin()
        traffic.run(ACQUAINTED_SECONDS)
        killed = without(traffic, "back-1", agents["back-1"].kill)
        stopped = without(traffic, "back-2", lambda: agents["back-2"].send_signal(signal.SIGSTOP))
        balancer.terminate()
        output = json.loads(balancer.communicate(timeout=30)[0].splitlines()[-1])
        print(f"killed: the last request after {killed:.3f} s; stopped: after {stopped:.3f} s; {output}")


def main():
    if os.geteuid() != 0:
        raise Skip("network namespaces need root")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))  # runs the cleanup callbacks
    try:
        attempt()
    except Wrong as wrong:
        sys.exit(str(wrong))


try:
    main()
except Skip as skip:
    print(f"skipped: {skip}")
    sys.exit(77)

"""Floods against a running agent, which must stay within its resource bounds and keep responding.

The floods use the unencrypted protocol, so they also show what a key holder can do to an encrypted cluster. Each check
prints its bounds and the measured peaks.
"""
import base64
import collections
import os
import random
import socket
import struct
import threading
import time

from harness import EVERY_STARLING, check, expect
from packed import pack, raw
from rpc_replay import Connection

MEBIBYTE = 1 << 20
# As in Serf, a queue is trimmed to 4096 entries every 30 seconds. In between it can grow to this capacity.
QUEUED_MAX = 16384
VERSIONS = raw(bytes([1, 5, 2, 2, 5, 4]))
# The time allowed for a legitimate request, even on a busy machine. A request that is queued behind a stalled stream would
# take ten seconds.
RESPONSE_SECONDS_MAX = 6.0
# Log lines per kind and second (node/member/log/limiter.h), for valid input and for rejected input.
ACCEPTED_LINES_MAX, REFUSED_LINES_MAX = 1000, 10


def log_rate_max(accepted_kinds, seconds):
    """Returns the highest mean rate of log lines that the limiter allows. A partial second may use its whole allowance."""
    # There are about twelve kinds of rejection. Each kind has one extra line that reports the suppressed count.
    each_second = accepted_kinds * (ACCEPTED_LINES_MAX + 1) + 12 * (REFUSED_LINES_MAX + 1)
    return round(each_second * (seconds + 1) / seconds)


def fields(**items):
    """Encodes a msgpack map with sorted keys, as Go does. The values must already be encoded."""
    return bytes([0x80 | len(items)]) + b"".join(raw(key) + value for key, value in sorted(items.items()))


def alive(name, address, meta=b""):
    return b"\x04" + fields(
        Addr=raw(socket.inet_aton(address)),
        Incarnation=pack(1),
        Meta=raw(meta),
        Node=raw(name),
        Port=pack(7946),
        Vsn=VERSIONS,
    )


def user_event(name, time_, payload=b""):
    return b"\x08\x03" + fields(CC=pack(False), LTime=pack(time_), Name=raw(name), Payload=raw(payload))


def query(name, time_, identity, address):
    return b"\x08\x04" + fields(
        Addr=raw(socket.inet_aton(address)),
        Filters=pack([]),
        Flags=pack(1),
        ID=pack(identity),
        LTime=pack(time_),
        Name=raw(name),
        Payload=pack(None),
        Port=pack(7946),
        RelayFactor=pack(0),
        SourceNode=raw("asker"),
        Timeout=pack(5_000_000_000),
    )


def compound(messages):
    return (
        b"\x07"
        + bytes([len(messages)])
        + b"".join(struct.pack(">H", len(message)) for message in messages)
        + b"".join(messages)
    )


def push_pull(nodes, state_bytes=0):
    return b"\x06" + fields(Join=pack(False), Nodes=pack(nodes), UserStateLen=pack(state_bytes))


def state(name, address):
    return fields(
        Addr=raw(socket.inet_aton(address)),
        Incarnation=pack(1),
        Meta=raw(b""),
        Name=raw(name),
        Port=pack(7946),
        State=pack(0),
        Vsn=VERSIONS,
    )


class Target:
    """The flooded agent. A background thread pings it and samples its counters and memory."""

    def __init__(self, stage, http=False, dns=False, **config):
        address = stage.addresses.take()
        self.http = (address, 7380)
        if http:
            config["http_addr"] = f"{address}:7380"
        if dns:
            config["dns_addr"] = f"{address}:8600"
        self.agent = stage.started(
            "starling", "target", address=address, handle="", config=config, args=["-log-level=info"]
        )
        self.stage = stage
        self.source = stage.addresses.take()
        self.rpc = Connection(self.agent)
        self.sequence, self.rpc_lock, self.slowest_rpc = 0, threading.Lock(), 0.0
        self.ask("handshake", {"Version": 1})
        self.pings, self.slowest_ping = [0, 0], 0.0
        self.peak_rss = 0
        self.peaks = {}
        self.rss_before, self.cpu_before = self.rss(), self.cpu()
        self.counters_before = self.counters()
        self.started = time.monotonic()
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self.probe)
        self.error = None
        self.thread.start()
        stage.at_end(self.stopped.set)

    def ask(self, command, body=None):
        has_body = command not in ("handshake", "event")
        with self.rpc_lock:
            self.sequence += 1
            start = time.monotonic()
            self.rpc.send(pack({"Command": command, "Seq": self.sequence}) + (pack(body) if body is not None else b""))
            values = self.rpc.read(lambda there: len(there) > has_body, 60)
            expect(len(values) > has_body, f"no response to {command}")
            self.rpc.take()
            if command == "stats":  # other commands, such as members, take time in proportion to the response size
                self.slowest_rpc = max(self.slowest_rpc, time.monotonic() - start)
        return values[-1]

    def counters(self):
        stats = self.ask("stats")
        return {
            key: int(value) for group in ("serf", "starling") for key, value in stats[group].items() if value.isdigit()
        }

    def rss(self):
        for line in open(f"/proc/{self.agent.process.pid}/status"):
            if line.startswith("VmRSS"):
                return int(line.split()[1]) * 1024
        return 0

    def cpu(self):
        parts = open(f"/proc/{self.agent.process.pid}/stat").read().rsplit(")", 1)[1].split()
        return (int(parts[11]) + int(parts[12])) / os.sysconf("SC_CLK_TCK")

    def ping(self, number, seconds=1.0):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.bind((self.source, 0))
            client.settimeout(seconds)
            start = time.monotonic()
            client.sendto(b"\x00" + fields(Node=raw("target"), SeqNo=pack(number)), (self.agent.address, 7946))
            try:
                client.recv(2048)
            except TimeoutError:
                return None
            return time.monotonic() - start

    def probe(self):
        number = 0
        try:
            while not self.stopped.is_set():
                number += 1
                took = self.ping(number)
                self.pings[0] += 1
                if took is not None:
                    self.pings[1] += 1
                    self.slowest_ping = max(self.slowest_ping, took)
                for key, value in self.counters().items():
                    self.peaks[key] = max(value, self.peaks.get(key, 0))
                self.peak_rss = max(self.peak_rss, self.rss())
                self.stopped.wait(0.1)
        except Exception as error:  # raised by end()
            self.error = error

    def send(self, datagrams):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            sender.bind((self.source, 0))
            for datagram in datagrams:
                sender.sendto(datagram, (self.agent.address, 7946))

    def dial(self):
        return socket.create_connection((self.agent.address, 7946), timeout=60, source_address=(self.source, 0))

    def push_pull(self):
        """Runs a legitimate push/pull. Returns its duration in seconds."""
        start = time.monotonic()
        with self.dial() as peer:
            peer.sendall(push_pull(0))
            try:
                answered = peer.recv(1)
            except OSError:
                answered = b""
        expect(answered, "no response to a legitimate push/pull")
        return time.monotonic() - start

    def end(self, what, held, memory_bound, accepted_kinds=1):
        """Stops sampling, prints the measurements and checks them against their bounds.

        held: {name: (measured, bound)}. A name that starts with "s " is a duration in seconds.
        memory_bound: the largest allowed growth of the resident set, in bytes.
        accepted_kinds: the number of log line kinds that the flood triggers continuously, not counting rejections.
        """
        self.stopped.set()
        self.thread.join(timeout=90)
        if self.error:
            raise self.error
        expect(self.agent.process.poll() is None, f"the agent exited: {self.agent.log_tail()}")
        self.stage.wait("the agent acks a ping", lambda: (self.ping(0) is not None, None), 10)
        lines = self.agent.log().count("\n")
        seconds = time.monotonic() - self.started
        grown = max(self.peak_rss, self.rss()) - self.rss_before
        held = held | {
            "MiB of RSS growth": (round(grown / MEBIBYTE, 1), round(memory_bound / MEBIBYTE, 1)),
            "log lines per second": (round(lines / seconds), log_rate_max(accepted_kinds, seconds)),
            "s for the slowest ping": (round(self.slowest_ping, 3), 1.0),
            "s for the slowest RPC": (round(self.slowest_rpc, 3), RESPONSE_SECONDS_MAX),
        }
        print(
            f"     flood of {what}: "
            + ", ".join(f"{seen} {name} (at most {bound})" for name, (seen, bound) in held.items())
            + f"; pings answered {self.pings[1]} of {self.pings[0]}, CPU {self.cpu() - self.cpu_before:.1f} s in {seconds:.1f} s",
            flush=True,
        )
        for name, (seen, bound) in sorted(held.items(), key=lambda item: item[0].startswith("s ")):
            expect(seen <= bound, f"{seen} {name}, expected at most {bound}")
        expect(self.pings[1] * 4 >= self.pings[0], f"pings answered: {self.pings[1]} of {self.pings[0]}")

    def increase(self, counter):
        return self.counters()[counter] - self.counters_before[counter]


def for_seconds(seconds, step):
    end = time.monotonic() + seconds
    number = 0
    while time.monotonic() < end:
        step(number)
        number += 1
    return number


def flood_until(stage, target, step, counter, minimum):
    """Calls `step` for four seconds, and longer on a busy machine, until `counter` has grown by more than `minimum`."""
    sent = for_seconds(4, step)

    def counted():
        nonlocal sent
        seen = target.increase(counter)
        for _ in range(0 if seen > minimum else 500):
            step(sent)
            sent += 1
        return seen > minimum, f"{seen} of {sent}"

    stage.wait(f"{counter} grows by {minimum}", counted, 10)


@check(60)
def member_flood_stays_within_bounds(stage):
    """Announces ten times as many spoofed members as the table holds, each with distinct metadata."""
    target = Target(stage, members_max=2000)
    rng = random.Random(1)

    def flood_step(number):
        target.send(
            [
                compound(
                    [
                        alive(
                            f"spoofed-{number:05}-{i:02}",
                            f"127.1.{number % 250}.{i + 1}",
                            b"\xff\x80" + rng.randbytes(60),
                        )
                        for i in range(8)
                    ]
                )
            ]
        )
        time.sleep(0.001)

    for number in range(2500):
        flood_step(number)
    time.sleep(1)
    stage.wait("the agent rejects a member", lambda: ((seen := target.increase("members_refused")) > 0, seen), 10)
    members = len(target.ask("members")["Members"])
    # Each shard holds its share of the table plus headroom, which at this size amounts to the whole limit.
    shards = next(
        (int(argument[len("-shards=") :]) for argument in EVERY_STARLING if argument.startswith("-shards=")), 1
    )
    # The memory bound covers the rows, their copies in the agent, suspicions, and the coalescing of 2000 joins.
    target.end(
        "names",
        {"members": (members, 2000 * shards), "suspicions": (target.peaks["suspicions"], 2000 * shards)},
        24 * MEBIBYTE,
    )


@check(60)
def oversized_header_flood_stays_within_bounds(stage):
    """Push/pull headers announce up to 2^64 nodes and bytes but send none. The agent must not allocate for announced sizes."""
    target = Target(stage)
    counts = [(1 << 31, 0), ((1 << 64) - 1, 0), (-1, 0), (0, 1 << 31), (0, -1), (1 << 20, 0), (1000, (1 << 31) - 1)]

    def flood_step(number):
        with target.dial() as peer:
            peer.sendall(push_pull(*counts[number % len(counts)]))

    sent = for_seconds(4, flood_step)
    stage.wait(
        "the agent rejects a quarter of the headers",
        lambda: ((seen := target.increase("streams_failed")) > sent // 4, seen),
        10,
    )
    target.end("headers", {"concurrent streams": (target.peaks["streams"], 64)}, 24 * MEBIBYTE)


@check(60)
def incomplete_frame_flood_stays_within_bounds(stage):
    """A sender without the key sends 20 MiB encrypted frames that lack their last byte. They share one limit and are freed."""
    target = Target(stage, encrypt_key=base64.b64encode(bytes(16)).decode())
    before = target.rss()
    frame = 20 * MEBIBYTE
    peers = []
    for _ in range(12):
        peer = target.dial()
        peer.settimeout(5)
        peers.append(peer)
        try:
            peer.sendall(b"\x0a" + struct.pack(">I", frame) + bytes(frame - 1))
        except OSError:
            pass  # the agent closed this stream to free memory for the next
    held = max(target.peak_rss, target.rss()) - before
    print(f"    held {held >> 20} MiB of {12 * frame >> 20}")
    expect(held < 100 * MEBIBYTE, f"{held >> 20} MiB held for unauthenticated frames")
    for peer in peers:
        peer.close()
    stage.wait(
        "the memory is freed", lambda: ((more := target.rss() - before) < 24 * MEBIBYTE, f"{more >> 20} MiB more"), 15
    )
    target.stopped.set()


@check(90)
def endless_stream_flood_times_out(stage):
    """Endless streams and very slow streams are closed after ten seconds, regardless of their data rate.

    The agent serves 64 of the 100 slow streams at a time. The rest wait in the kernel's accept queue.
    """
    target = Target(stage)
    ended = []

    def endless():
        start = time.monotonic()
        number = 0
        try:
            with target.dial() as peer:
                peer.settimeout(5)
                peer.sendall(push_pull(1 << 20))
                while time.monotonic() - start < 60:
                    number += 1
                    peer.sendall(state(f"endless-{number % 50}", "127.1.1.1") * 20)
                    time.sleep(0.002)
        except OSError:
            pass
        ended.append(("endless", time.monotonic() - start))

    flooders = [threading.Thread(target=endless) for _ in range(3)]
    drips = []
    start = time.monotonic()
    for flooder in flooders:
        flooder.start()
    for _ in range(100):
        try:
            drips.append(target.dial())
        except OSError:
            break
    begun = len(drips)
    message = push_pull(1, 0)
    legitimate = 0.0
    for number in range(60):
        if number in (3, 6):
            legitimate = max(legitimate, target.push_pull())
        for peer in list(drips):
            try:
                peer.sendall(message[number : number + 1])
                peer.settimeout(0.001)
                if peer.recv(1) == b"":
                    drips.remove(peer)
            except TimeoutError:
                pass
            except OSError:
                drips.remove(peer)
        if not drips:
            break
        time.sleep(1)
    ended.append(("slow", time.monotonic() - start))
    for flooder in flooders:
        flooder.join()
    expect(begun == 100, f"only {begun} streams could be opened")
    target.end(
        "streams",
        {
            "concurrent streams": (target.peaks["streams"], 64),
            "slow streams still open": (len(drips), 0),
            "s for a legitimate push/pull": (round(legitimate, 2), RESPONSE_SECONDS_MAX),
        }
        | {
            f"s until the {kind} streams were closed": (round(seconds, 1), 24 if kind == "endless" else 35)
            for kind, seconds in ended
        },
        32 * MEBIBYTE,
    )


def flood_of_one_source(stage, what, drips, each_second=400, seconds=8):
    """One address floods the agent with streams that never finish a request. Push/pulls from another address must stay fast."""
    target = Target(stage)
    source, opened, dialed, stop = stage.addresses.take(), collections.deque(), [0], threading.Event()
    drops = push_pull(1 << 20) + state("dripping", "127.1.1.1") * 100

    def flood():
        start = time.monotonic()
        while not stop.is_set():
            while dialed[0] < (time.monotonic() - start) * each_second:
                peer = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
                peer.setblocking(False)
                peer.bind((source, 0))
                peer.connect_ex((target.agent.address, 7946))
                opened.append([peer, 0])
                dialed[0] += 1
                if len(opened) > 600:  # the agent closed the oldest one long ago
                    opened.popleft()[0].close()
            for drip in opened if drips else []:
                try:
                    drip[1] += drip[0].send(drops[drip[1] : drip[1] + 1])
                except OSError:
                    pass
            time.sleep(0.01)

    flooder = threading.Thread(target=flood)
    flooder.start()
    stage.at_end(stop.set)
    legitimate = []
    end = time.monotonic() + seconds
    while time.monotonic() < end or (dialed[0] <= each_second * seconds // 2 and time.monotonic() < end + 60):
        time.sleep(0.4)
        legitimate.append(target.push_pull())
    stop.set()
    flooder.join()
    for peer, _ in opened:
        peer.close()
    expect(dialed[0] > each_second * seconds // 2, f"only {dialed[0]} streams were opened")
    target.end(
        f"{dialed[0]} {what} streams from one source, {len(legitimate)} push/pulls from another",
        {
            "concurrent streams": (target.peaks["streams"], 64),
            "s for the slowest push/pull": (round(max(legitimate), 3), RESPONSE_SECONDS_MAX),
        },
        32 * MEBIBYTE,
    )


@check(60)
def idle_stream_flood_does_not_block_peers(stage):
    """Opens 400 streams per second that send nothing."""
    flood_of_one_source(stage, "idle", drips=False)


@check(60)
def slow_stream_flood_does_not_block_peers(stage):
    """Opens 400 streams per second that each start a large push/pull and send it one byte at a time."""
    flood_of_one_source(stage, "slow", drips=True)


@check(60)
def refused_stream_flood_does_not_block_peers(stage):
    """800 streams each begin an encrypted message, receive an error, and stay open."""
    target = Target(stage)
    for _ in range(800):
        peer = target.dial()
        stage.at_end(peer.close)
        peer.sendall(b"\x0a")
    took = round(target.push_pull(), 3)
    target.end("refused streams", {"s for a legitimate push/pull": (took, RESPONSE_SECONDS_MAX)}, 32 * MEBIBYTE)


@check(60)
def event_flood_stays_within_bounds(stage):
    """Sends distinct user events faster than the agent can gossip them."""
    target = Target(stage)
    payload = b"x" * 300

    def flood_step(number):
        target.send([user_event(f"event-{number}", number + 10, payload)])
        if number % 20 == 0:
            time.sleep(0.001)

    flood_until(stage, target, flood_step, "user_events", 1000)
    target.end("events", {"events queued": (target.peaks["event_queue"], QUEUED_MAX)}, 40 * MEBIBYTE)


@check(60)
def query_flood_stays_within_bounds(stage):
    """Sends distinct queries whose reply address has no listener."""
    target = Target(stage)

    def flood_step(number):
        target.send([query(f"query-{number}", number + 10, number, target.source)])
        if number % 20 == 0:
            time.sleep(0.001)

    flood_until(stage, target, flood_step, "queries_seen", 1000)
    target.end("queries", {"queries queued": (target.peaks["query_queue"], QUEUED_MAX)}, 40 * MEBIBYTE)


@check(60)
def garbage_flood_stays_within_bounds(stage):
    """Sends random bytes as datagrams, streams and RPC requests."""
    target = Target(stage)
    rng = random.Random(2)

    def flood_step(number):
        target.send(
            [
                bytes([rng.choice([0, 1, 2, 3, 4, 5, 7, 8, 9, 12, 13, rng.randrange(256)])])
                + rng.randbytes(rng.randrange(200))
                for _ in range(20)
            ]
        )
        for port in (7946, 7373):
            with socket.create_connection((target.agent.address, port), timeout=60) as peer:
                peer.sendall(rng.randbytes(rng.randrange(1, 400)))
        time.sleep(0.002)

    for_seconds(4, flood_step)
    time.sleep(1.5)
    stage.wait(
        "the agent drops 1000 messages or packets",
        lambda: ((seen := target.increase("messages_dropped") + target.increase("packets_dropped")) > 1000, seen),
        10,
    )
    target.agent.expect_logged("log lines: kind=")
    # The limiter allows ten lines per kind and second, plus one line with the suppressed count.
    lines = target.agent.log().count("\n") / (time.monotonic() - target.started)
    target.end("garbage", {"log lines per second of all kinds": (round(lines), 150)}, 24 * MEBIBYTE)


@check(60)
def rpc_client_flood_stays_within_bounds(stage):
    """Idle, incomplete and oversized RPC requests are disconnected in time, and an existing client is still served."""
    target = Target(
        stage,
        rpc_clients_max=40,
        rpc_handshake_timeout="2s",
        rpc_request_timeout="2s",
        rpc_stall_timeout="3s",
        rpc_request_bytes_max=65536,
    )
    hello = pack({"Command": "handshake", "Seq": 1}) + pack({"Version": 1})
    clients = []

    def dial(data):
        peer = socket.create_connection((target.agent.address, 7373), timeout=60)
        clients.append(peer)
        try:
            peer.sendall(data)
        except OSError:
            pass

    for _ in range(10):
        dial(b"")
        dial(hello + pack({"Command": "event", "Seq": 2}))
        dial(hello + pack({"Command": "monitor", "Seq": 2}) + pack({"LogLevel": "TRACE"}))
    for _ in range(100):
        dial(b"\xdb\x7f\xff\xff\xff" + b"x" * 1000)
    dial(
        hello
        + pack({"Command": "event", "Seq": 2})
        + b"\x83"
        + pack("Payload")
        + b"\xc6\x00\x10\x00\x00"
        + b"x" * 70000
    )
    time.sleep(1)
    held = target.counters()["rpc_clients"]

    def gone():
        left = target.counters()["rpc_clients"]
        return left <= 11, left  # the monitor clients are valid and stay connected

    stage.wait("the idle clients are disconnected", gone, 10)
    for peer in clients:
        peer.close()
    stage.wait("a new client is served", lambda: (target.agent.cli("info").returncode == 0, None), 10)
    target.end("RPC clients", {"clients": (max(held, target.peaks["rpc_clients"]), 40)}, 24 * MEBIBYTE)

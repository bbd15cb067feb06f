"""User events under load: bursts, pipelining, large events, slow consumers, and the limits of Serf members."""
import hashlib
import http.client
import json
import signal
import socket
import threading
import types

from harness import check, expect, expect_equal
from rpc import Unpacker, packed

LARGEST = 16 << 20
BURST = 5000


class Connection:
    """An RPC connection that reads only when the check asks it to."""

    def __init__(self, stage, agent, stream=None):
        host, port = agent.rpc.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=60)
        stage.at_end(self.socket.close)
        self.value = Unpacker(self.socket.makefile("rb")).value
        self.socket.sendall(request("handshake", {"Version": 1}))
        self.value()
        if stream:
            self.socket.sendall(request("stream", {"Type": stream}))
            expect_equal(self.value()["Error"], "", "the response to stream")

    def record(self):
        self.value()
        return self.value()

    def spool(self, stage):
        """Lets another process drain the idle connection into a file, from which record() then reads.

        A thread of the harness can stall for so long that its backlog overflows.
        """
        self.socket.setblocking(True)
        stage.spawn(["bash", "-c", f"exec cat <&{self.socket.fileno()}"], "spool", pass_fds=[self.socket.fileno()])
        path = stage.directory / "spool"
        file = path.open("rb")
        stage.at_end(file.close)
        stage.at_end(path.unlink)
        available = 0

        def read(count):
            nonlocal available
            if available < count:
                stage.wait(
                    "the stream continues", lambda: (path.stat().st_size >= file.tell() + count, file.tell()), 20
                )
                available = path.stat().st_size - file.tell()
            available -= count
            return file.read(count)

        self.value = Unpacker(types.SimpleNamespace(read=read)).value

    def send_events(self, payloads, name="load"):
        """Pipelines the events and returns their response headers."""
        requests = b"".join(event(name, payload) for payload in payloads)
        writer = threading.Thread(target=self.socket.sendall, args=(requests,), daemon=True)
        writer.start()
        responses = [self.value() for _ in payloads]
        writer.join()
        expect_equal({response["Error"] for response in responses}, {""}, "the errors of the events")
        return responses


def request(command, body, sequence=1):
    return packed({"Command": command, "Seq": sequence}) + packed(body)


def event(name, payload):
    return request("event", {"Name": name, "Payload": payload, "Coalesce": False})


def resident_peak_mib(agent):
    with open(f"/proc/{agent.process.pid}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("VmHWM")) >> 10


def counter(agent, name):
    return int(json.loads(agent.do("info", "-format=json"))["starling"][name])


def starlings(stage, count, **options):
    agents = [stage.started("starling", handle=None, **options)]
    agents += [stage.started("starling", join=agents[:1], handle=None, **options) for _ in range(count - 1)]
    stage.expect_all_alive(agents)
    return agents


@check(90)
def burst_from_many_connections_arrives_once_and_in_order(stage):
    """Every agent delivers all 5000 events of 20 pipelining connections, in the order of each connection."""
    agents = starlings(stage, 3)
    streams = [Connection(stage, agent, "user") for agent in agents]
    senders = [Connection(stage, agents[0]) for _ in range(20)]
    numbers = [str(number) for number in range(BURST // len(senders))]
    for index, sender in enumerate(senders):
        sender.socket.sendall(b"".join(event(str(index), number) for number in numbers))
    for sender in senders:
        expect_equal({sender.value()["Error"] for _ in numbers}, {""}, "the errors of the events")
    for stream in streams:
        received = {str(index): [] for index in range(len(senders))}
        for _ in range(BURST):
            record = stream.record()
            expect_equal(record["Event"], "user", "the kind of record")
            received[record["Name"]].append(record["Payload"])
        expect(all(payloads == numbers for payloads in received.values()), "events are missing or out of order")


@check(60)
def pipelining_client_is_blocked_and_memory_stays_bounded(stage):
    """With -event-rate-limit, the agent stops reading a client that offers 256 MiB, and still answers other clients."""
    (agent,) = starlings(stage, 1, args=["-event-rate-limit=100000"])
    before = resident_peak_mib(agent)
    client = Connection(stage, agent)
    client.socket.settimeout(2)
    mebibyte = event("load", "x" * 1000) * 1000
    written = 0
    try:
        while written < 256:
            client.socket.sendall(mebibyte)
            written += 1
    except TimeoutError:
        pass
    expect(written < 64, f"the agent accepted {written} MiB")
    agent.do("tags", "-set", "responsive=yes")
    growth = resident_peak_mib(agent) - before
    expect(growth < 16, f"the agent grew by {growth} MiB")


@check(90)
def largest_event_reaches_streams_and_handlers(stage):
    """An event of 16 MiB from `event -file` or HTTP reaches an RPC stream, an HTTP stream and a handler on another agent."""
    payload = "".join(f"{number:015x}-" for number in range(LARGEST // 16))
    path, token, digests = (stage.directory / name for name in ("payload", "token", "digests"))
    path.write_text(payload)
    token.write_text("secret")
    sender, receiver = (stage.agent("starling", handle=None, config={"http_auth_file": str(token)}) for _ in range(2))
    for agent in (sender, receiver):
        agent.command += [
            f"-http-addr={agent.address}:7380",
            f"-event-handler=user=sha256sum >> '{digests}-{agent.name}'",
        ]
    sender.start()
    receiver.start([sender])
    stage.expect_all_alive([sender, receiver])

    def web(agent, method, url, body=None):
        connection = http.client.HTTPConnection(agent.address, 7380, timeout=60)
        stage.at_end(connection.close)
        connection.request(
            method,
            url,
            body,
            {"Host": "localhost", "Authorization": "Bearer secret", "Content-Type": "application/json"},
        )
        response = connection.getresponse()
        expect_equal(response.status, 200, f"the status of {url}")
        return response

    stream = Connection(stage, receiver, "user")
    page = web(receiver, "GET", "/v1/stream?topics=events")
    for send in (
        lambda: sender.do("event", f"-file={path}", "large"),
        lambda: web(sender, "POST", "/v1/event", json.dumps({"name": "large", "payload": payload})),
    ):
        send()
        expect(stream.record().get("Payload") == payload, "the RPC stream received another payload")
        data = next(line for line in page if line.startswith(b"data: "))
        expect(json.loads(data[6:]).get("payload") == payload, "the HTTP stream received another payload")
    expected = [hashlib.sha256(payload.encode() + b"\n").hexdigest(), "-"] * 2
    written = stage.directory / f"digests-{receiver.name}"
    stage.wait(
        "the handler has read both events",
        lambda: (written.exists() and written.read_text().split() == expected, None),
        20,
    )


@check(60)
def event_acknowledged_before_sigterm_reaches_the_peer(stage):
    """An agent that is terminated right after it has acknowledged a large event first sends all of it."""
    payload = "x" * (1 << 20)
    sender, receiver = (stage.agent("starling", handle=None) for _ in range(2))
    sender.start()
    receiver.start([sender])
    stage.expect_all_alive([sender, receiver])
    stream, client = Connection(stage, receiver, "user"), Connection(stage, sender)
    client.socket.sendall(request("event", {"Name": "last", "Payload": payload, "Coalesce": False}))
    expect_equal(client.value()["Error"], "", "the response to event")
    sender.signal(signal.SIGTERM)
    expect(stream.record().get("Payload") == payload, "the peer did not receive the event")


@check(90)
def stalled_stream_gets_exact_gap_and_other_stream_loses_nothing(stage):
    """Of 40 MB of events, a client that does not read receives a prefix and a gap record. A client that reads receives all."""
    sender, receiver = starlings(stage, 2, args=[f"-consumer-memory={128 << 20}"])
    stalled, reading = (Connection(stage, receiver, "user") for _ in range(2))
    payloads = [f"{number:08}" * 1000 for number in range(BURST)]
    reading.spool(stage)
    Connection(stage, sender).send_events(payloads)
    for number, payload in enumerate(payloads):
        record = reading.record()
        expect(record.get("Payload") == payload, f"record {number} of the reading client is {str(record)[:200]}")
    delivered = 0
    while (record := stalled.record())["Event"] == "user":
        expect(record["Payload"] == payloads[delivered], f"event {delivered} of the stalled client differs")
        delivered += 1
    expect_equal(record, {"Event": "gap", "Sender": "", "Count": BURST - delivered, "Type": "user"}, "the gap record")
    expect_equal(counter(receiver, "stream_events_missed"), BURST - delivered, "stream_events_missed")
    stage.wait("the agent warns", lambda: ("consumer_backlog" in receiver.log(), None), 20)


@check(180)
def burst_reaches_a_handler_beside_stalled_consumers(stage):
    """A handler runs for all of 10,000 events, while 100 MB overflow a hung handler and eight clients that do not read."""
    seen = stage.directory / "seen"
    hung = f"user=while test -d {stage.directory} && kill -0 $PPID; do sleep 1; done"
    handlers = [f"-event-handler={each}" for each in (hung, f"user:deploy=read -r n; echo $n >>{seen}")]
    (sender,) = starlings(stage, 1)
    receiver = stage.started("starling", join=[sender], handle=None, args=handlers)
    stage.expect_all_alive([sender, receiver])
    before = resident_peak_mib(receiver)
    stalled = [Connection(stage, receiver, "user") for _ in range(8)]
    client, numbers = Connection(stage, sender), [str(number) for number in range(10_000)]
    for start in range(0, len(numbers), 1000):
        client.send_events(["x" * 100_000] * 100)
        client.send_events(numbers[start : start + 1000], "deploy")

    def handled():
        return seen.read_text().split() if seen.exists() else []

    stage.wait("the handler has run for each event", lambda: ((n := len(handled())) >= len(numbers), n), 150)
    expect(handled() == numbers, "the handler's events are out of order")
    expect_equal(counter(receiver, "log_events_missed"), 0, "events that the agent missed")
    expect(counter(receiver, "rpc_clients") <= len(stalled), "no client was disconnected")
    growth = resident_peak_mib(receiver) - before
    expect(growth < 256 + 64 + 96, f"the agent grew by {growth} MiB")  # backlogs, retention and spare capacity
    return f"the agent grew by {growth} MiB"


@check(90)
def sender_is_told_when_serf_members_miss_an_event(stage):
    """Size and rate produce an error or a warning, and a burst does not keep another member's event from a Serf member."""
    one, two = starlings(stage, 2)
    serf = stage.started("serf", join=[one], handle=None)
    stage.expect_all_alive([one, two, serf])
    at_serf, at_two = Connection(stage, serf, "user:other"), Connection(stage, two, "user:large")

    refused = one.cli("event", "large", "x" * 2000)
    expect("user event exceeds configured limit of 512 bytes before encoding" in refused.stderr, refused.stderr)
    expect("-starling-only" in refused.stderr, f"no hint: {refused.stderr}")
    warned = one.cli("event", "-starling-only", "-coalesce=false", "large", "x" * 2000)
    expect_equal(warned.returncode, 0, "the exit status with -starling-only")
    expect("Warning: Serf members will not receive the event: members=1" in warned.stderr, warned.stderr)
    expect_equal(at_two.record()["Payload"], "x" * 2000, "the payload at a starling member")

    client = Connection(stage, one)
    two.do("event", "-coalesce=false", "other", "before")
    warnings = sum("Warning" in response for response in client.send_events([str(number) for number in range(BURST)]))
    two.do("event", "-coalesce=false", "other", "after")
    expect(BURST // 2 < warnings < BURST, f"{warnings} of {BURST} responses have a warning")
    expect_equal(counter(one, "log_events_not_for_serf"), warnings + 1, "log_events_not_for_serf")
    expect_equal(
        sorted(at_serf.record()["Payload"] for _ in range(2)), ["after", "before"], "the events at the Serf member"
    )
    one.expect_logged("Serf members will not receive")
    ordered = one.cli("event", "-starling-only", "-order=fifo", "large", "x" * 2000)
    expect("Warning: Serf members will not receive" in ordered.stderr, str(ordered))


@check(60)
def serf_client_accepts_response_with_warning(stage):
    """Serf's own client ignores the key Warning, which it receives while a burst has used up the budget for Serf members."""
    agent, _ = stage.pair(handle=None)
    client = Connection(stage, agent)
    stop = threading.Event()

    def use_up_budget():
        while not stop.is_set():
            client.send_events(["x"] * 100)

    client.send_events(["x"] * 500)
    load = threading.Thread(target=use_up_budget, daemon=True)
    load.start()
    try:
        for _ in range(5):
            expect("dispatched" in agent.do("event", "-coalesce=false", "deploy", by="serf"), "Serf's client failed")
    finally:
        stop.set()
        load.join()

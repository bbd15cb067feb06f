"""Consumers of ordered events resume exactly: handlers, cursors and named consumers, over RPC and HTTP."""
import base64
import hashlib
import json
import os
import signal
import socket
import urllib.error
import urllib.request

from event_load import resident_peak_mib
from failures import PartitionedNetwork
from harness import check, expect, expect_equal
from order import Follower, Members, pipeline, publication, publish, publish_all
from servers import request
from web import TOKEN


def lines_of(file):
    return file.read_text().splitlines() if file.exists() else []


def publish_numbers(agent, numbers):
    return publish_all(agent, [publication("bill", "total", str(number)) for number in numbers])


@check(60, cases={"kill": (signal.SIGKILL, 20), "terminate": (signal.SIGTERM, 0), "leave": (signal.SIGINT, 0)})
def handler_resumes_after_last_finished_event(stage, stop_signal, repeats_max):
    """A handler receives 1,500 events that were published while its agent was down, although the agent stops again meanwhile."""
    members, seen, snapshot = Members(stage), stage.directory / "seen", stage.directory / "snapshot"
    # The handler slows down halfway, so that the signal always finds a backlog.
    halfway = stage.directory / "halfway"
    script = f'read n; echo "$SERF_EVENT $STARLING_ID" >>{seen}; [ $n -lt 700 -o -e {halfway} ] || sleep 0.05'
    sequencer = members.sequencer("sequencer")
    member = members.agent("member", args=[f"-snapshot={snapshot}", f"-event-handler=ordered:bill={script}"])
    members.start([sequencer, member])
    members.wait_serving([sequencer])
    stage.wait("the cursor is stored", lambda: ("# starling cursor" in snapshot.read_text(), snapshot.read_text()), 10)
    member.kill()
    expected = [f"user {id}" for id in publish_numbers(sequencer, range(1500))]

    member.start(join=[sequencer])
    stage.wait("the handler is halfway", lambda: (len(lines_of(seen)) > 700, len(lines_of(seen))), 30)
    member.signal(stop_signal)
    member.process.wait(timeout=60)
    expect(len(lines_of(seen)) < len(expected), "the handler had no backlog")
    stage.wait("the address is free", member.address_free, 10)
    halfway.touch()
    member.start(join=[sequencer])
    stage.wait("the handler has the last event", lambda: (expected[-1] in lines_of(seen), lines_of(seen)[-1:]), 30)
    handled = lines_of(seen)
    expect(
        list(dict.fromkeys(handled)) == expected, f"missing or unexpected: {sorted(set(handled) ^ set(expected))[:5]}"
    )
    repeats = len(handled) - len(expected)
    expect(repeats <= repeats_max, f"{repeats} events were repeated")
    return f"{repeats} repeated"


@check(90)
def fetched_events_count_against_consumer_memory(stage):
    """1,280 streams replay a journal, and their clients do not read. One fetch for each would take 320 MiB."""
    members = Members(stage)
    sequencer, reader = members.sequencer("sequencer"), members.agent("reader", config={"consumer_memory": 32 << 20})
    members.start([sequencer])
    members.wait_serving([sequencer])
    payloads = [f"{number:04}" * 250 for number in range(1000)]
    publish_all(sequencer, [publication("bill", "total", payload) for payload in payloads])
    members.start([reader], others=[sequencer])
    Follower(reader, "before", "-after=oldest", "-count=1", "bill").expect(payloads[:1])
    before = resident_peak_mib(reader)
    follows = b"".join(request("follow", number, {"Topic": "bill", "After": "oldest"}) for number in range(1, 129))
    for _ in range(10):
        client = socket.socket(socket.AF_UNIX)
        stage.at_end(client.close)
        client.connect(reader.rpc)
        client.sendall(request("handshake", 0, {"Version": 1}) + follows)
    # Its fetches follow those of the other clients.
    Follower(reader, "after", "-after=oldest", "bill").expect(payloads)
    grown = resident_peak_mib(reader) - before
    expect(grown < 96, f"the agent grew by {grown} MiB")
    reader.expect_logged("consumer_memory", 10)
    return f"{grown} MiB"


@check(60)
def cursor_resumes_exactly_at_any_agent(stage):
    """A cursor works at an agent that is behind it, at one that joined later, and at one that has restarted."""
    partitions, members = PartitionedNetwork(stage), Members(stage)
    sequencer = members.in_partition(partitions, "a", 1, members.sequencer)
    late = members.in_partition(partitions, "a", 2, members.agent)
    behind = members.in_partition(partitions, "b", 1, members.agent)
    members.start([sequencer, behind])
    members.wait_serving([sequencer])
    partitions.cut()
    ids = publish_numbers(sequencer, range(1, 6))
    ahead = Follower(behind, "ahead", f"-after={ids[-1]}", "bill")
    stage.hold(
        "the partitioned agent reports nothing", lambda: (not ahead.records("ordered", "gap"), ahead.records()), 1
    )
    partitions.heal()
    publish_numbers(sequencer, [6])
    ahead.expect(["6"])

    members.start([late], others=[sequencer, behind])
    Follower(late, "joined", f"-after={ids[0]}", "bill").expect(list("23456"))
    behind.do("leave")
    behind.process.wait(timeout=60)
    members.start([behind], others=[sequencer, late])
    Follower(behind, "restarted", f"-after={ids[0]}", "bill").expect(list("23456"))


@check(60)
def named_consumer_and_client_id_work_across_agents(stage):
    """A committed position and an idempotency key apply at another agent, also after the sequencer has been killed."""
    members = Members(stage)
    sequencer, first, second = agents = [
        members.sequencer("sequencer"),
        members.agent("first"),
        members.agent("second"),
    ]
    members.start(agents)
    members.wait_serving([sequencer])
    ids = publish_all(
        first, [publication("bill", "total", str(number), ClientId=f"key-{number}") for number in range(5)]
    )
    Follower(first, "before", "-consumer=invoices", "-after=oldest", "-count=3", "bill").expect(list("012"))
    commit = {"Consumer": "invoices", "Cursor": ids[2]}
    expect_equal(pipeline(first, "commit", [commit], response_body=False)[0][0], "", "the error of the commit")
    first.kill()
    sequencer.kill()
    sequencer.start(join=[second])
    members.wait_serving([sequencer])

    error, retried = publish(second, "bill", "total", "4", ClientId="key-4")
    expect_equal((error, retried["Id"], retried["Duplicate"]), ("", ids[4], True), "the retry at another agent")
    publish_numbers(second, [5])
    Follower(second, "after", "-consumer=invoices", "-after=oldest", "bill").expect(list("345"))


class Http:
    """Adds an HTTP listener to an agent that has not started, and sends requests to it."""

    def __init__(self, agent):
        token = agent.directory / "http-token"
        token.write_text(TOKEN)
        self.address = f"{agent.address}:7380"
        config = agent.directory / "http.json"
        config.write_text(json.dumps({"http_addr": self.address, "http_auth_file": str(token)}))
        agent.command.append(f"-config-file={config}")

    def open(self, path, method="GET", body=None, headers=None):
        """Returns the response, whatever its status."""
        request = urllib.request.Request(f"http://{self.address}{path}", body, headers or {}, method=method)
        try:
            return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60)
        except urllib.error.HTTPError as response:
            return response

    def get(self, path):
        with self.open(path) as response:
            return response.status, response.read().decode()

    def write(self, method, path, body=None):
        with self.open(path, method, body, {"Authorization": f"Bearer {TOKEN}"}) as response:
            text = response.read()
            expect_equal(response.status, 200, f"the status of {method} {path} ({text})")
            return json.loads(text)

    def first_event(self, path, headers=None):
        with self.open(path, headers=headers) as response:
            records = (json.loads(line[6:]) for line in response if line.startswith(b"data: "))
            return next(record for record in records if record["event"] != "progress")

    def metric(self, series):
        """Returns the value of the series, or None if it is absent."""
        lines = self.get("/metrics")[1].splitlines()
        return next((float(line.rpartition(" ")[2]) for line in lines if line.startswith(f"starling_{series} ")), None)


@check(60)
def http_publishes_follows_and_commits(stage):
    """A binary event of 1 MiB reaches an HTTP follower, the command and a handler at another agent. Writes need the token."""
    members, seen = Members(stage), stage.directory / "seen"
    sequencer, publisher = members.sequencer("sequencer"), members.agent("publisher")
    reader = members.agent("reader", args=[f"-event-handler=ordered:bill=sha256sum >>{seen}"])
    leading, writing, reading = map(Http, (sequencer, publisher, reader))
    members.start([sequencer, publisher, reader])
    members.wait_serving([sequencer])
    path = "/v1/publish?order=total&topic=bill&name=charge&timeout=30s"
    with writing.open(path, "POST", b"a form from another site") as response:
        expect_equal(response.status, 401, "the status of a write without the token")

    payload = b"\xff" + os.urandom(2**20 - 2) + b"\n"
    large = writing.write("POST", path + "&starling_only=true&client_id=large", payload)
    expect_equal(
        reading.write("POST", path + "&starling_only=true&client_id=large", payload),
        large | {"duplicate": True},
        "the retry",
    )
    small = writing.write("POST", path, b"small\n")
    for event in (
        reading.first_event("/v1/follow?topic=bill&after=oldest"),
        json.loads(reader.do("follow", "-after=oldest", "-count=1", "-format=json", "bill")),
    ):
        expect(
            event["id"] == large["id"] and base64.b64decode(event["payload_base64"]) == payload,
            "the large event has changed",
        )
    sums = [f"{hashlib.sha256(each).hexdigest()}  -" for each in (payload, b"small\n")]
    stage.wait("the handler reads both payloads", lambda: (lines_of(seen) == sums, lines_of(seen)), 20)
    expect_equal(
        reading.first_event("/v1/follow?after=oldest", {"Last-Event-ID": large["id"]})["id"],
        small["id"],
        "the resumed stream",
    )

    named, lag = (
        "/v1/follow?topic=bill&after=oldest&consumer=invoices",
        'named_consumer_lag_events{consumer="invoices"}',
    )
    reading.write("PUT", "/v1/consumers/invoices", large["id"].encode())
    token = {"Authorization": f"Bearer {TOKEN}"}
    expect_equal(writing.first_event(named, token)["id"], small["id"], "the named consumer's next event")
    stage.wait("the leader reports the lag", lambda: (leading.metric(lag) == 1, leading.metric(lag)), 5)
    reading.write("DELETE", "/v1/consumers/invoices")
    expect_equal(writing.first_event(named, token)["id"], large["id"], "the first event of a deleted consumer")

    fresh = "/v1/follow?topic=bill&consumer=fresh"
    with writing.open(fresh, headers=token) as response:
        expect(b"event: progress\n" in response, "the new consumer received no progress record")
    missed = writing.write("POST", path, b"while disconnected")
    expect_equal(
        reading.first_event(fresh + "&after=oldest", token)["id"], missed["id"], "the first event without a commit"
    )

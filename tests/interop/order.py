"""Total order under failures of sequencers, etcd servers and the network.

A Record collects every publish request and every line that `starling follow` prints, and verifies that all consumers agree on
one order, no acknowledged event is missing, and every delivered event was published.
Requests use UNIX sockets, which are reachable from outside a network namespace and need no process per request.
"""
import contextlib
import itertools
import json
import signal
import socket
import threading
import time

import rpc
from etcd import Etcd
from servers import request, socket_directory
from failures import PartitionedNetwork
from harness import BINARIES, SLACK_SECONDS, check, expect, expect_equal, new_key

# The longest failover of a sequencer with an etcd journal.
PAUSE_SECONDS = 3.0


def microseconds():
    return time.time_ns() // 1000


def position(id):
    """Returns (epoch, counter) of a total order id."""
    return tuple(map(int, id.partition("@")[0].split("-")))


def pipeline(agent, command, bodies, seconds=60, response_body=True):
    """Sends RPC requests without waiting for responses. Returns (error text, body) for each, in the order of the requests."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(seconds)
        connection.connect(agent.rpc)
        unpacker = rpc.Unpacker(connection.makefile("rb"))
        connection.sendall(
            request("handshake", 0, {"Version": 1})
            + b"".join(request(command, number, body) for number, body in enumerate(bodies, 1))
        )
        unpacker.value()
        responses = {}
        for _ in bodies:
            header = unpacker.value()
            responses[header["Seq"]] = header["Error"], unpacker.value() if response_body else None
        return [response for _, response in sorted(responses.items())]


def call(agent, command, body=None, seconds=60):
    """Sends an RPC request whose response has a body. Returns (error text, body)."""
    return pipeline(agent, command, [body], seconds)[0]


def publication(topic, order, payload, seconds=30, **fields):
    """Returns the body of a publish request. `fields` may set Fallback, Optimistic, ClientId and StarlingOnly."""
    return {
        "Name": "charge",
        "Payload": payload,
        "Topic": topic,
        "Order": order,
        "Timeout": int(seconds * 1e9),
    } | fields


def publish(agent, topic, order, payload, seconds=30, **fields):
    return call(agent, "publish", publication(topic, order, payload, seconds, **fields), seconds + 30)


def publish_all(agent, publications):
    """Publishes the events in a pipeline, expects each to be acknowledged, and returns their ids."""
    responses = pipeline(agent, "publish", publications)
    expect_equal({error for error, _ in responses}, {""}, "the errors of publishing")
    return [body["Id"] for _, body in responses]


class Follower:
    """Runs `starling follow` with `arguments`. An earlier follower's records are kept if it had the same name."""

    def __init__(self, agent, name, *arguments):
        self.stage, self.file = agent.stage, agent.directory / name
        self.process = self.stage.spawn(
            [BINARIES["starling"], "follow", f"-rpc-addr={agent.rpc}", "-format=json", "-progress", *arguments],
            f"{agent.name}/{name}",
        )

    def records(self, *kinds):
        """Returns the records that have been printed so far, by default of all kinds."""
        text = self.file.read_text()
        lines = map(json.loads, text[: text.rfind("\n") + 1].splitlines())
        # The last line from a killed agent is an error, without "event".
        return [line for line in lines if "event" in line and (not kinds or line["event"] in kinds)]

    def payloads(self):
        return [event["payload"] for event in self.records("ordered")]

    def cursor(self):
        records = self.records()
        return (records[-1].get("cursor") or records[-1]["id"]) if records else None

    def wait_started(self):
        self.stage.wait(f"{self.file.name} reports its start", lambda: (self.cursor(), self.file.read_text()), 20)
        return self

    def expect(self, payloads, seconds=20):
        """Waits for the last of `payloads`, then expects exactly these events and no gap."""
        self.stage.wait(
            f"{self.file.name} receives {payloads[-1]}",
            lambda: (payloads[-1] in self.payloads(), self.records()[-3:]),
            seconds,
        )
        expect_equal((self.payloads(), self.records("gap")), (payloads, []), f"the events and gaps of {self.file.name}")


class Members:
    """Creates starling agents with RPC on UNIX sockets and, by default, no event handler."""

    def __init__(self, stage, key=None):
        self.stage, self.key = stage, key
        self.sockets = socket_directory(stage)

    def agent(self, name, handle=None, **options):
        return self.stage.agent(
            "starling", name, handle=handle, rpc=str(self.sockets / name), **{"key": self.key} | options
        )

    def in_partition(self, partitions, side, number, make, *arguments):
        """Creates an agent with `make` (self.agent or self.sequencer) on one side of a link that can be cut."""
        address = f"10.77.{'ab'.index(side) + 1}.{number}"
        partitions.spaces[side].ip(f"addr add {address}/16 dev eth0")
        return make(f"{side}-{number}", *arguments, address=address, prefix=partitions.spaces[side].prefix)

    def sequencer(self, name, journal=None, topics="all", config=None, **options):
        """Creates a sequencer. `journal` is an Etcd or a directory, by default one in the stage's directory."""
        ordering = (
            journal.config
            if isinstance(journal, Etcd)
            else {"journal": journal or str(self.stage.directory / "journal")}
        )
        ordering |= {"sequencer": topics}
        return self.agent(name, config=ordering | (config or {}), **options)

    def start(self, agents, others=()):
        """Starts `agents`, which join the first of `others`. Without `others`, they join the first of `agents`."""
        if not others:
            others, agents = agents[:1], agents[1:]
            others[0].start(wait=False)
            self.expect_alive(others)
        for agent in agents:
            agent.start(join=others[:1], wait=False)
        self.expect_alive([*others, *agents])

    def expect_alive(self, agents, seconds=40):
        """Waits until each agent counts exactly this many members, none of them failed."""
        for agent in agents:

            def complete(agent=agent):
                try:
                    counts = call(agent, "stats")[1]["serf"]
                except (OSError, EOFError) as error:
                    return False, f"{error!r}; {agent.log_tail()}"
                return (counts["members"], counts["failed"]) == (str(len(agents)), "0"), counts

            self.stage.wait(f"{agent.name} sees {len(agents)} alive", complete, seconds)

    def wait_serving(self, candidates, seconds=30):
        """Waits until exactly one of the candidates is a serving sequencer, and returns it."""
        found = []

        def one_is_serving():
            states = {agent.name: call(agent, "stats")[1]["starling"].get("sequencer") for agent in candidates}
            found[:] = [agent for agent in candidates if states[agent.name] == "serving"]
            return len(found) == 1, states

        self.stage.wait("exactly one sequencer is serving", one_is_serving, seconds)
        return found[0]


class Record:
    """The history of one total order topic: publish requests, and deliveries at each subscriber. Payloads must be distinct."""

    def __init__(self, stage, topic="bill"):
        self.stage = stage
        self.topic = topic
        self.published = []  # appended to by several threads
        self.subscribers = {}  # agent -> Follower

    def follow(self, agents, *options):
        """Subscribes the agents from the oldest event. After an agent's restart, call it again to resume at the cursor."""
        for agent in agents:
            cursor = None
            if agent in self.subscribers:
                self.subscribers[agent].process.wait(timeout=60)
                cursor = self.subscribers[agent].cursor()
            self.subscribers[agent] = Follower(
                agent, f"delivered-{self.topic}", f"-after={cursor or 'oldest'}", *options, self.topic
            )

    def delivered(self, agent):
        return self.subscribers[agent].records()

    def payloads(self, agent):
        return self.subscribers[agent].payloads()

    def publish(self, agent, payload, seconds=30, **flags):
        """Publishes an event, then records and returns the outcome. Its `error` is the error text, if any."""
        begin = microseconds()
        error, response = publish(agent, self.topic, "total", payload, seconds, **flags)
        line = {"member": agent.name, "payload": payload, "begin": begin, "end": microseconds(), "error": error}
        if error:
            line["outcome"] = "unknown" if response.get("Uncertain") else "refused"
        elif response["Order"] == "total":
            line |= {"outcome": "acknowledged", "id": response["Id"]}
        else:
            line |= {"outcome": "unknown", "fallback_order": response["Order"]}  # the event may still be sequenced
        self.published.append(line)
        return line

    def must_publish(self, agent, payload, seconds=60):
        line = self.publish(agent, payload, seconds)
        expect_equal(line["outcome"], "acknowledged", f"event {payload}, {line['error']!r}")

    def acknowledged(self):
        return [line for line in list(self.published) if line["outcome"] == "acknowledged"]

    @contextlib.contextmanager
    def publishing(self, agents):
        """While the context is open, each agent publishes in a loop, with one request in flight."""
        stop = threading.Event()
        errors = []

        def keep_publishing(agent):
            number = 0
            try:
                while not stop.wait(0.05):
                    self.publish(agent, f"{agent.name}:{number}", seconds=30)
                    number += 1
            except Exception as error:  # re-raised in the check's thread
                errors.append(error)

        threads = [threading.Thread(target=keep_publishing, args=(agent,)) for agent in agents]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.join()
        if errors:
            raise errors[0]

    def expect_progress(self, what, seconds=30):
        """Waits until an event published after this call is acknowledged."""
        now = microseconds()
        self.stage.wait(
            what, lambda: (any(line["begin"] > now for line in self.acknowledged()[-9:]), self.published[-1:]), seconds
        )

    def longest_pause(self):
        """Returns the longest interval between two acknowledgments, in seconds."""
        ends = sorted(line["end"] for line in self.acknowledged())
        return max(later - earlier for earlier, later in zip(ends, ends[1:])) / 1e6

    def expect_new_journal(self, agent):
        """Publishes an event. The agent cannot know whether it has missed the end of the old journal, so it must report one gap."""
        follower, before = self.subscribers[agent], self.payloads(agent)
        self.must_publish(agent, "new journal")
        self.stage.wait(
            "the new journal's event arrives",
            lambda: ("new journal" in follower.payloads(), follower.records()[-3:]),
            20,
        )
        expect_equal(
            [line.get("payload", "gap") for line in follower.records("ordered", "gap")],
            [*before, "gap", "new journal"],
            f"the records at {agent.name}",
        )

    def verify(self, seconds=40):
        """Waits until each subscriber has all acknowledged events, then checks the guarantees of total order."""
        acknowledged = {line["payload"]: line["id"] for line in self.acknowledged()}
        accepted = {line["payload"] for line in self.published if line["outcome"] != "refused"}
        sequences = {}
        for agent, follower in self.subscribers.items():

            def complete():
                missing = acknowledged.keys() - follower.payloads()
                return (
                    not missing or follower.records("gap"),
                    f"{len(missing)} of {len(acknowledged)} are missing: {sorted(missing)[:5]}",
                )

            self.stage.wait(f"{agent.name} delivers all acknowledged events", complete, seconds)
            expect_equal(follower.records("gap"), [], f"gaps at {agent.name}")
            events = [
                (event["payload"], event["id"]) for event in follower.records("ordered") if event["order"] == "total"
            ]
            ids = dict(events)
            expect_equal(len(events) - len(ids), 0, f"repeated events at {agent.name}")
            expect_equal(ids.keys() - accepted, set(), f"events at {agent.name} that were refused or never published")
            expect_equal(
                acknowledged.items() - ids.items(), set(), f"events that lack their acknowledged id at {agent.name}"
            )
            for (_, earlier), (_, later) in itertools.pairwise(events):
                expect(position(earlier) < position(later), f"{agent.name} delivers {earlier} before {later}")
            sequences[agent.name] = events
        for (one, first), (other, second) in itertools.combinations(sequences.items(), 2):
            expect_equal(
                [pair for pair in zip(first, second) if pair[0] != pair[1]][:1],
                [],
                f"differences between {one} and {other}",
            )
        latest_begin = 0
        for line in sorted(self.acknowledged(), key=lambda line: position(line["id"])):
            expect(line["end"] >= latest_begin, f"{line} follows an event that was published after its acknowledgment")
            latest_begin = max(latest_begin, line["begin"])


@check(90)
def order_survives_sequencer_and_etcd_failures(stage):
    """With three sequencers on three etcd servers with TLS and authentication, ordering resumes after each failure.

    Kills the serving sequencer and pauses its successor, then kills the etcd leader and pauses its successor.
    """
    etcd = Etcd(stage)
    members = Members(stage, new_key())
    publishers = [members.agent(f"publisher-{number}") for number in (1, 2)]
    candidates = [members.sequencer(f"sequencer-{number}", etcd) for number in (1, 2, 3)]
    all_agents = [*publishers, *candidates]
    members.start(all_agents)
    record = Record(stage)
    record.follow(all_agents)
    killed = members.wait_serving(candidates)
    with record.publishing(publishers):
        record.expect_progress("events are ordered")
        killed.kill()
        record.expect_progress("another sequencer takes over")
        members.start([killed], others=[agent for agent in all_agents if agent is not killed])
        record.follow([killed])

        paused = members.wait_serving(candidates)
        paused.pause()
        resume_at = time.monotonic() + 12
        record.expect_progress("a third sequencer takes over")
        time.sleep(max(0.0, resume_at - time.monotonic()))
        paused.resume()
        record.expect_progress("ordering continues after the replaced sequencer resumes")
        pause = record.longest_pause()

        leader = etcd.leader()
        etcd.kill(leader)
        record.expect_progress("ordering continues with two etcd servers")
        etcd.start(leader)
        record.expect_progress("ordering continues after the third etcd server restarts")

        paused = etcd.leader()
        etcd.signal(paused, signal.SIGSTOP)  # it accepts connections but does not respond
        record.expect_progress("ordering continues while one etcd server is paused")
        etcd.signal(paused, signal.SIGCONT)
        record.expect_progress("ordering continues after the paused etcd server resumes")
    record.verify()
    expect(pause < PAUSE_SECONDS + SLACK_SECONDS, f"no event was ordered for {pause:.1f} s")
    return f"{len(record.published)} events, longest pause {pause:.1f} s"


@check(90)
def order_pauses_without_etcd_quorum(stage):
    """Without an etcd quorum, publishing fails with an error. When the quorum returns, ordering resumes without loss."""
    etcd = Etcd(stage)
    members = Members(stage, new_key())
    publisher, sequencer = agents = [members.agent("publisher"), members.sequencer("sequencer", etcd)]
    members.start(agents)
    members.wait_serving([sequencer])
    record = Record(stage)
    record.follow(agents)
    for number in range(5):
        record.must_publish(publisher, f"before-{number}")
    for number in (0, 1):
        etcd.kill(number)

    def reports_unavailable():
        line = record.publish(publisher, f"meanwhile-{len(record.published)}", seconds=1)
        expect(line["outcome"] != "acknowledged", f"an event was acknowledged without an etcd quorum: {line}")
        return "journal is unavailable" in line["error"], line["error"]

    stage.wait("the publisher reports that the journal is unavailable", reports_unavailable, 30)
    for number in (0, 1):
        etcd.start(number)
    record.must_publish(publisher, "after")
    record.verify()


@check(90)
def order_continues_in_majority_partition(stage):
    """A partition isolates the serving sequencer with one of three etcd servers. The majority elects a new sequencer.

    Events from the minority are refused, or delivered in FIFO order if they request the fallback.
    """
    partitions = PartitionedNetwork(stage)
    hosts = []
    for side, address in (("a", "10.77.1.101"), ("b", "10.77.2.101"), ("b", "10.77.2.102")):
        partitions.spaces[side].ip(f"addr add {address}/16 dev eth0")
        hosts.append((address, partitions.spaces[side].prefix))
    etcd = Etcd(stage, hosts)
    members = Members(stage, new_key())
    minor, major = (members.in_partition(partitions, side, 1, members.sequencer, etcd) for side in "ab")
    small, large = (members.in_partition(partitions, side, 2, members.agent) for side in "ab")
    members.start([minor, small, large])
    members.wait_serving([minor])
    members.start([major], others=[minor, small, large])
    all_agents = [minor, major, small, large]
    record = Record(stage)
    record.follow(all_agents)
    for publisher in (small, large):
        record.must_publish(publisher, f"{publisher.name} before")

    partitions.cut()
    fallbacks = [f"fallback-{number}" for number in range(3)]
    for payload in fallbacks:
        expect_equal(
            record.publish(small, payload, seconds=1, Fallback=True).get("fallback_order"),
            "fifo",
            "the order in the minority",
        )
        expect(
            record.publish(small, f"not {payload}", seconds=1)["outcome"] != "acknowledged",
            "the minority sequenced an event",
        )
    for number in range(5):
        record.must_publish(large, f"{large.name} {number}")
    partitions.heal()
    for publisher in (small, large):
        record.must_publish(publisher, f"{publisher.name} after")
    record.verify()
    for agent in all_agents:

        def fallbacks_delivered(agent=agent):
            seen = [payload for payload in record.payloads(agent) if payload in fallbacks]
            return seen == fallbacks, seen

        stage.wait(f"{agent.name} delivers the fallback events in order", fallbacks_delivered, 30)


@check(60)
def handler_runs_only_for_its_topic(stage):
    """A handler runs only for its topic, and receives each event's order, sender and id."""
    script, seen = stage.directory / "ordered.sh", stage.directory / "seen"
    script.write_text(
        "#!/bin/sh\nread -r payload\n"
        'echo "$SERF_EVENT|$SERF_USER_EVENT|$STARLING_TOPIC|$STARLING_ORDER|$STARLING_SENDER|$STARLING_ID|$payload"'
        f" >> '{seen}'\n"
    )
    script.chmod(0o755)
    members = Members(stage)
    sender, receiver = agents = [
        members.sequencer("sender"),
        members.agent("receiver", args=[f"-event-handler=ordered:web={script}"]),
    ]
    members.start(agents)
    members.wait_serving([sender])
    expected = []
    for order in ("fifo", "total", "causal"):
        publish(sender, "other", order, "unseen")
        error, response = publish(sender, "web", order, f"in {order}")
        expect_equal(error, "", f"publishing in {order} order")
        expected.append(f"user|charge|web|{order}|sender|{response['Id']}|in {order}")

    def ran():
        lines = seen.read_text().splitlines() if seen.exists() else []
        return sorted(lines) == sorted(expected), lines  # each run is a separate process

    stage.wait("the handler has run for each event of its topic", ran, 20)


@check(60)
def late_member_gets_history_only_with_replay(stage):
    """A late joiner follows a topic from its join on. With -replay, its handlers also get earlier events as ordinary user events."""
    members = Members(stage)
    old = members.sequencer("old")
    members.start([old])
    members.wait_serving([old])
    orders = ("fifo", "total")
    payloads = {age: [f"{age}-{order}-{number}" for order in orders for number in range(3)] for age in ("old", "new")}

    def publish_events(age):
        publish_all(
            old, [publication(payload.split("-")[1], payload.split("-")[1], payload) for payload in payloads[age]]
        )

    publish_events("old")
    time.sleep(3)  # a joiner also accepts events that may still be in flight; wait for that window
    plain, replay = late = [members.agent("plain", handle="*"), members.agent("replay", handle="*", args=["-replay"])]
    members.start(late, others=[old])
    followers = {(agent, order): Follower(agent, order, order).wait_started() for agent in late for order in orders}
    publish_events("new")
    for agent, expected in ((plain, payloads["new"]), (replay, payloads["old"] + payloads["new"])):

        def handled():
            seen = [text.rstrip(";") for _, _, _, text in agent.events("user")]
            return sorted(seen) == sorted(expected), seen

        stage.wait(f"the handler of {agent.name} gets {len(expected)} events", handled, 20)
        for order in orders:
            followers[agent, order].expect([payload for payload in payloads["new"] if order in payload])


@check(60)
def optimistic_events_are_confirmed_or_voided(stage):
    """An optimistic event is tentative while the sequencer is paused, then confirmed. Without a sequencer it becomes void."""
    members = Members(stage)
    sequencer = members.sequencer("sequencer", topics="bill")
    publisher, reader = members.agent("publisher"), members.agent("reader")
    members.start([sequencer, publisher, reader])
    members.wait_serving([sequencer])
    record, unsequenced = Record(stage), Record(stage, "other")
    for each in (record, unsequenced):
        each.follow([reader], "-optimistic")
        publish(publisher, each.topic, "fifo", "before")  # optimistic events are not kept for later subscribers
        stage.wait("the reader is subscribed", lambda: (each.payloads(reader) == ["before"], each.payloads(reader)), 20)

    payloads = [f"optimistic-{number}" for number in range(4)]

    def shown(record, expected):
        def probe():
            seen = [
                [event["event"] for event in record.delivered(reader) if event.get("payload") == payload]
                for payload in payloads
            ]
            return seen == [expected] * len(payloads), seen

        stage.wait(f"an optimistic event is reported as {expected[-1]}", probe, 20)

    sequencer.pause()
    clients = [
        threading.Thread(target=record.publish, args=(publisher, payload, 40), kwargs={"Optimistic": True})
        for payload in payloads
    ]
    for client in clients:
        client.start()
    try:
        shown(record, ["tentative"])
    finally:
        sequencer.resume()
        for client in clients:
            client.join()
    shown(record, ["tentative", "ordered"])
    record.verify()

    for payload in payloads:
        line = unsequenced.publish(publisher, payload, 1, Optimistic=True)
        expect(
            line["outcome"] == "refused" and "no sequencer" in line["error"],
            f"expected a refusal for lack of a sequencer: {line}",
        )
    shown(unsequenced, ["tentative", "void"])
    unsequenced.verify()

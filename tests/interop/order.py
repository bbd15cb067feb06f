"""Total order under failures of sequencers, etcd servers and the network.

A Record collects every publish request and every line that `starling follow` prints. The order_check program of the same build
verifies the record: all members agree on one order, no acknowledged event is missing, and every delivered event was published.
Requests use UNIX sockets, which are reachable from outside a network namespace and need no process per request.
"""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import socket
import threading
import time
import urllib.request

import rpc
from servers import socket_directory
from failures import PartitionedNetwork
from harness import BINARIES, SLACK_SECONDS, check, expect, expect_equal, needs

ORDER_CHECK = pathlib.Path(BINARIES["starling"]).parents[1] / "sim/order_check"
# Failover time: the old sequencer's lease expires (5 s), the new one recovers the highest id from its peers (1 s), and
# publishers discover it (1 s).
PAUSE_SECONDS = 8.0


def microseconds():
    return time.time_ns() // 1000


def call(agent, command, body=None, seconds=60):
    """Sends an RPC request whose response has a body. Returns (error text, body)."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(seconds)
        connection.connect(agent.rpc)
        unpacker = rpc.Unpacker(connection.makefile("rb"))
        connection.sendall(rpc.packed({"Command": "handshake", "Seq": 1}) + rpc.packed({"Version": 1}) +
                           rpc.packed({"Command": command, "Seq": 2}) + (b"" if body is None else rpc.packed(body)))
        unpacker.value()
        return unpacker.value()["Error"], unpacker.value()


def publish(agent, topic, order, payload, seconds=30, **flags):
    """Publishes an ordered event. `flags` may set Fallback and Optimistic."""
    return call(agent, "publish", {"Name": "charge", "Payload": payload, "Topic": topic, "Order": order, "Gossip": "",
                                   "Timeout": int(seconds * 1e9), "Fallback": False, "Optimistic": False} | flags, seconds + 30)


class Members:
    """Creates starling agents with RPC on UNIX sockets and, by default, no event handler."""

    def __init__(self, stage):
        self.stage = stage
        self.sockets = socket_directory(stage)

    def agent(self, name, handle=None, **options):
        return self.stage.agent("starling", name, handle=handle, rpc=str(self.sockets / name), **options)

    def in_partition(self, partitions, side, number, make, *arguments):
        """Creates an agent with `make` (self.agent or self.sequencer) on one side of a link that can be cut."""
        address = f"10.77.{'ab'.index(side) + 1}.{number}"
        partitions.spaces[side].ip(f"addr add {address}/16 dev eth0")
        return make(f"{side}-{number}", *arguments, address=address, prefix=partitions.spaces[side].prefix)

    def sequencer(self, name, journal=None, topics="all", config=None, **options):
        """Creates a sequencer. The default journal is a directory in the stage's directory."""
        ordering = {"sequencer": topics, "journal": journal or str(self.stage.directory / "journal")}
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


class Etcd:
    """An etcd cluster, by default of three servers. `hosts` lists (address, command prefix for a network namespace)."""

    def __init__(self, stage, hosts=None):
        needs(shutil.which("etcd"), "etcd is not installed")
        self.stage = stage
        self.hosts = hosts or [(stage.addresses.take(), []) for _ in range(3)]
        self.processes = [None] * len(self.hosts)
        for number in range(len(self.hosts)):
            self.start(number)

    @property
    def journal(self):
        return "etcd:" + ",".join(f"http://{address}:2379" for address, _ in self.hosts)

    def start(self, number):
        address, prefix = self.hosts[number]
        cluster = ",".join(f"e{other}=http://{host}:2380" for other, (host, _) in enumerate(self.hosts))
        self.processes[number] = self.stage.spawn(
            [*prefix, "etcd", f"--name=e{number}", f"--data-dir={self.stage.directory}/etcd-{number}", f"--initial-cluster={cluster}",
             f"--listen-client-urls=http://{address}:2379", f"--advertise-client-urls=http://{address}:2379",
             f"--listen-peer-urls=http://{address}:2380", f"--initial-advertise-peer-urls=http://{address}:2380"],
            f"etcd-{number}.log")

    def kill(self, number):
        self.processes[number].kill()
        self.processes[number].wait(timeout=60)

    def signal(self, number, what):
        self.processes[number].send_signal(what)

    def leader(self):
        """Waits for a leader and returns its index."""
        found = []
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def has_leader():
            for number, (address, _) in enumerate(self.hosts):
                with contextlib.suppress(OSError, ValueError):
                    with direct.open(f"http://{address}:2379/v3/maintenance/status", b"{}", timeout=2) as response:
                        status = json.load(response)
                    if status.get("leader") == status["header"]["member_id"]:
                        found.append(number)
            return bool(found), "no server reports itself as leader"
        self.stage.wait("the etcd servers have a leader", has_leader, 20)
        return found[0]


class Record:
    """The history of one total order topic: publish requests, and deliveries at each subscriber."""

    def __init__(self, stage, topic="bill"):
        needs(os.access(ORDER_CHECK, os.X_OK), f"no program at {ORDER_CHECK}")
        self.stage = stage
        self.topic = topic
        self.published = []  # appended to by several threads
        self.subscribers = {}  # agent -> a process

    def file(self, agent):
        return agent.directory / f"delivered-{self.topic}"

    def follow(self, agents, *options):
        """Subscribes the agents, which must deliver every event published from now on. Call again after a restart."""
        last = max((line["id"] for line in self.acknowledged()), default=1)
        for agent in agents:
            if agent in self.subscribers:
                self.subscribers[agent].wait(timeout=60)
            with open(self.file(agent), "a") as file:
                file.write(json.dumps({"event": "lives", "since": microseconds()}) + "\n")
            self.subscribers[agent] = self.stage.spawn(
                [BINARIES["starling"], "follow", f"-rpc-addr={agent.rpc}", f"-after={last}", "-format=json", *options, self.topic],
                f"{agent.name}/{self.file(agent).name}")

    def delivered(self, agent):
        """Returns the lines that the agent's subscriber has printed so far, parsed."""
        text = self.file(agent).read_text()
        lines = map(json.loads, text[:text.rfind("\n") + 1].splitlines())
        return [line for line in lines if "event" in line]  # the last line from a killed agent is an error

    def payloads(self, agent):
        return [event["payload"] for event in self.delivered(agent) if event["event"] == "ordered"]

    def publish(self, agent, payload, seconds=30, **flags):
        """Publishes an event, then records and returns the outcome. Its `error` is the error text, if any."""
        begin = microseconds()
        error, response = publish(agent, self.topic, "total", payload, seconds, **flags)
        line = {"event": "published", "member": agent.name, "topic": self.topic, "payload": payload, "begin": begin,
                "end": microseconds(), "error": error}
        if error:
            line["outcome"] = "unknown" if "may still be delivered" in error else "refused"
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

        def publish_all(agent):
            number = 0
            try:
                while not stop.wait(0.05):
                    self.publish(agent, f"{agent.name}:{number}", seconds=30)
                    number += 1
            except Exception as error:  # re-raised in the check's thread
                errors.append(error)
        threads = [threading.Thread(target=publish_all, args=(agent,)) for agent in agents]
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
        self.stage.wait(what, lambda: (any(line["begin"] > now for line in self.acknowledged()[-9:]), self.published[-1:]), seconds)

    def longest_pause(self):
        """Returns the longest interval between two acknowledgments, in seconds."""
        ends = sorted(line["end"] for line in self.acknowledged())
        return max(later - earlier for earlier, later in zip(ends, ends[1:])) / 1e6

    def verify(self, seconds=40):
        """Waits until each subscriber has all events acknowledged since it last subscribed, then runs order_check."""
        for agent in self.subscribers:
            since = [line["since"] for line in self.delivered(agent) if line["event"] == "lives"][-1]
            expected = {line["payload"] for line in self.acknowledged() if line["begin"] >= since}

            def complete():
                missing = expected.difference(self.payloads(agent))
                return not missing, f"{len(missing)} of {len(expected)} are missing: {sorted(missing)[:5]}"
            self.stage.wait(f"{agent.name} delivers all acknowledged events", complete, seconds)
        lines = self.published + [line | {"member": agent.name} for agent in self.subscribers for line in self.delivered(agent)]
        expect_equal([line for line in lines if line["event"] == "gap"], [], "reported gaps")
        file = self.stage.directory / f"record-{self.topic}"
        file.write_text("".join(json.dumps(line) + "\n" for line in lines))
        done = self.stage.run(["sh", "-c", 'exec "$0" < "$1"', ORDER_CHECK, file])
        expect(done.returncode == 0, f"order_check: {(done.stdout + done.stderr)[:600]}")


@check(90)
def order_survives_sequencer_and_etcd_failures(stage):
    """With three sequencers on three etcd servers, ordering resumes after each failure and publishers only wait.

    Kills the serving sequencer and pauses its successor, then kills the etcd leader and pauses its successor.
    """
    etcd = Etcd(stage)
    members = Members(stage)
    publishers = [members.agent(f"publisher-{number}") for number in (1, 2)]
    candidates = [members.sequencer(f"sequencer-{number}", etcd.journal) for number in (1, 2, 3)]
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

        paused = members.wait_serving(candidates)
        paused.pause()
        resume_at = time.monotonic() + 12
        record.expect_progress("a third sequencer takes over")
        time.sleep(max(0.0, resume_at - time.monotonic()))
        paused.resume()
        record.expect_progress("ordering continues after the replaced sequencer resumes")
        pause = record.longest_pause()
        # Subscribe only now: for a few seconds, a new member may miss events that were in flight when it joined.
        record.follow([killed])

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
    with stage.timing_sensitive():
        expect(pause < PAUSE_SECONDS + SLACK_SECONDS, f"no event was ordered for {pause:.1f} s")
    return f"{len(record.published)} events, longest pause {pause:.1f} s"


@check(90)
def order_pauses_without_etcd_quorum(stage):
    """Without an etcd quorum, publishing fails with an error. When the quorum returns, ordering resumes without loss."""
    etcd = Etcd(stage)
    members = Members(stage)
    publisher, sequencer = agents = [members.agent("publisher"), members.sequencer("sequencer", etcd.journal)]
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
    members = Members(stage)
    minor, major = (members.in_partition(partitions, side, 1, members.sequencer, etcd.journal) for side in "ab")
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
        expect_equal(record.publish(small, payload, seconds=1, Fallback=True).get("fallback_order"), "fifo", "the order in the minority")
        expect(record.publish(small, f"not {payload}", seconds=1)["outcome"] != "acknowledged", "the minority sequenced an event")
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
    script.write_text("#!/bin/sh\nread -r payload\n"
                      "echo \"$SERF_EVENT|$SERF_USER_EVENT|$STARLING_TOPIC|$STARLING_ORDER|$STARLING_SENDER|$STARLING_ID|$payload\""
                      f" >> '{seen}'\n")
    script.chmod(0o755)
    members = Members(stage)
    sender, receiver = agents = [members.sequencer("sender"), members.agent("receiver", args=[f"-event-handler=ordered:web={script}"])]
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

    def publish_all(age):
        for payload in payloads[age]:
            expect_equal(publish(old, payload.split("-")[1], payload.split("-")[1], payload)[0], "", f"publishing {payload}")
    publish_all("old")
    time.sleep(3)  # a joiner also accepts events that may still be in flight; wait for that window
    plain, replay = late = [members.agent("plain", handle="*"), members.agent("replay", handle="*", args=["-replay"])]
    members.start(late, others=[old])
    records = {order: Record(stage, order) for order in orders}
    for record in records.values():
        record.follow(late)
    publish_all("new")
    for agent, expected in ((plain, payloads["new"]), (replay, payloads["old"] + payloads["new"])):
        def handled():
            seen = [text.rstrip(";") for _, _, _, text in agent.events("user")]
            return sorted(seen) == sorted(expected), seen
        stage.wait(f"the handler of {agent.name} gets {len(expected)} events", handled, 20)
        for order, record in records.items():
            new = [payload for payload in payloads["new"] if order in payload]

            def followed():
                seen = record.payloads(agent)
                # A replayed event also appears in the stream once its position is known.
                return [payload for payload in seen if agent is plain or payload in new] == new, seen
            stage.wait(f"{agent.name} follows {order}", followed, 20)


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

    # Send several events: each goes to four random members, and all four picks may be the paused sequencer.
    payloads = [f"optimistic-{number}" for number in range(4)]

    def shown(record, expected):
        def probe():
            seen = [[event["event"] for event in record.delivered(reader) if event.get("payload") == payload] for payload in payloads]
            return expected in seen, seen
        stage.wait(f"an optimistic event is reported as {expected[-1]}", probe, 20)
    sequencer.pause()
    clients = [threading.Thread(target=record.publish, args=(publisher, payload, 40), kwargs={"Optimistic": True}) for payload in payloads]
    for client in clients:
        client.start()
    try:
        shown(record, ["tentative"])
    finally:
        sequencer.resume()
        for client in clients:
            client.join()
    with stage.timing_sensitive():  # a longer pause marks the sequencer failed, which voids its optimistic events
        shown(record, ["tentative", "ordered"])
    record.verify()

    for payload in payloads:
        line = unsequenced.publish(publisher, payload, 1, Optimistic=True)
        expect(line["outcome"] == "refused" and "no sequencer" in line["error"], f"expected a refusal for lack of a sequencer: {line}")
    shown(unsequenced, ["tentative", "void"])
    unsequenced.verify()

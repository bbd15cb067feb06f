"""Events in total order while sequencers, etcd servers and the network between them fail.

Whatever a check publishes, and every line that `starling follow` shows at the members, goes into a Record. The program order_check
of the same build judges it: one order, nothing missing that was acknowledged, nothing that nobody published. Requests go through UNIX
sockets, which are reached from outside of a network namespace, and need no process each.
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
from failures import Islands
from harness import BINARIES, SLACK_SECONDS, check, expect, expect_equal, needs

ORDER_CHECK = pathlib.Path(BINARIES["starling"]).parents[1] / "sim/order_check"
# Another sequencer begins when the lease of the old one has run out (5 s) and it has asked others how far they are (1 s); a
# publisher finds it a second later.
PAUSE_SECONDS = 8.0


def microseconds():
    return time.time_ns() // 1000


def ask(agent, command, body=None, seconds=60):
    """A request that is answered with a body: the error's text, and the body."""
    with socket.socket(socket.AF_UNIX) as door:
        door.settimeout(seconds)
        door.connect(agent.rpc)
        answers = rpc.Unpacker(door.makefile("rb"))
        door.sendall(rpc.packed({"Command": "handshake", "Seq": 1}) + rpc.packed({"Version": 1}) +
                     rpc.packed({"Command": command, "Seq": 2}) + (b"" if body is None else rpc.packed(body)))
        answers.value()
        return answers.value()["Error"], answers.value()


def publish(agent, topic, order, payload, seconds=30, **wishes):
    """An ordered event; `wishes` are Fallback and Early."""
    return ask(agent, "publish", {"Name": "charge", "Payload": payload, "Topic": topic, "Order": order, "Gossip": "",
                                  "Timeout": int(seconds * 1e9), "Fallback": False, "Early": False} | wishes, seconds + 30)


class Members:
    """Starling agents with UNIX sockets and, unless told otherwise, without a handler that would run for each event."""

    def __init__(self, stage):
        self.stage = stage
        self.doors = socket_directory(stage)

    def agent(self, name, handle=None, **options):
        return self.stage.agent("starling", name, handle=handle, rpc=str(self.doors / name), **options)

    def placed(self, islands, side, number, make, *arguments):
        """An agent, by one of these methods, on one side of a cable that can be cut."""
        address = f"10.77.{'ab'.index(side) + 1}.{number}"
        islands.spaces[side].ip(f"addr add {address}/16 dev eth0")
        return make(f"{side}-{number}", *arguments, address=address, prefix=islands.spaces[side].prefix)

    def sequencer(self, name, journal=None, topics="all", config=None, **options):
        """Without a journal it gets a directory for one."""
        ordering = {"sequencer": topics, "journal": journal or str(self.stage.directory / "journal")}
        return self.agent(name, config=ordering | (config or {}), **options)

    def start(self, agents, others=()):
        """They join the first of the others, or of them."""
        if not others:
            others, agents = agents[:1], agents[1:]
            others[0].start(wait=False)
            self.expect_alive(others)
        for agent in agents:
            agent.start(join=others[:1], wait=False)
        self.expect_alive([*others, *agents])

    def expect_alive(self, agents, seconds=40):
        """These are all members, and each sees that none has failed."""
        for agent in agents:
            def complete(agent=agent):
                try:
                    counts = ask(agent, "stats")[1]["serf"]
                except (OSError, EOFError) as error:
                    return False, f"{error!r}; {agent.log_tail()}"
                return (counts["members"], counts["failed"]) == (str(len(agents)), "0"), counts
            self.stage.wait(f"{agent.name} sees {len(agents)} alive", complete, seconds)

    def working(self, able, seconds=30):
        """The one of these agents that orders events."""
        found = []

        def works():
            states = {agent.name: ask(agent, "stats")[1]["starling"].get("sequencer") for agent in able}
            found[:] = [agent for agent in able if states[agent.name] == "serving"]
            return len(found) == 1, states
        self.stage.wait("a sequencer works", works, seconds)
        return found[0]


class Etcd:
    """Three etcd servers, each at an address of its own, and with a prefix of its command if that lies in a network namespace."""

    def __init__(self, stage, places=None):
        needs(shutil.which("etcd"), "etcd is not installed")
        self.stage = stage
        self.places = places or [(stage.addresses.take(), []) for _ in range(3)]
        self.processes = [None] * len(self.places)
        for number in range(len(self.places)):
            self.start(number)

    @property
    def journal(self):
        return "etcd:" + ",".join(f"http://{address}:2379" for address, _ in self.places)

    def start(self, number):
        address, prefix = self.places[number]
        cluster = ",".join(f"e{other}=http://{place}:2380" for other, (place, _) in enumerate(self.places))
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
        """The number of the server that leads the others."""
        found = []
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def leads():
            for number, (address, _) in enumerate(self.places):
                with contextlib.suppress(OSError, ValueError):
                    with direct.open(f"http://{address}:2379/v3/maintenance/status", b"{}", timeout=2) as answer:
                        status = json.load(answer)
                    if status.get("leader") == status["header"]["member_id"]:
                        found.append(number)
            return bool(found), "no server says that it leads"
        self.stage.wait("the etcd servers have a leader", leads, 20)
        return found[0]


class Record:
    """What was published in total order in a topic, and what members were told of it."""

    def __init__(self, stage, topic="bill"):
        needs(os.access(ORDER_CHECK, os.X_OK), f"no program at {ORDER_CHECK}")
        self.stage = stage
        self.topic = topic
        self.published = []  # appended to by several threads
        self.followers = {}  # agent -> a process

    def file(self, agent):
        return agent.directory / f"told-{self.topic}"

    def follow(self, agents, *options):
        """Members are owed what is published from now on. Again for one that was killed and has come back."""
        last = max((line["id"] for line in self.acknowledged()), default=1)
        for agent in agents:
            if agent in self.followers:
                self.followers[agent].wait(timeout=60)
            with open(self.file(agent), "a") as file:
                file.write(json.dumps({"event": "lives", "since": microseconds()}) + "\n")
            self.followers[agent] = self.stage.spawn(
                [BINARIES["starling"], "follow", f"-rpc-addr={agent.rpc}", f"-after={last}", "-format=json", *options, self.topic],
                f"{agent.name}/{self.file(agent).name}")

    def told(self, agent):
        """What the member has shown so far, line by line."""
        text = self.file(agent).read_text()
        lines = map(json.loads, text[:text.rfind("\n") + 1].splitlines())
        return [line for line in lines if "event" in line]  # the last one of a killed agent is an error

    def payloads(self, agent):
        return [event["payload"] for event in self.told(agent) if event["event"] == "ordered"]

    def publish(self, agent, payload, seconds=30, **wishes):
        """What became of it; `why` has the words of a failure."""
        begin = microseconds()
        error, answer = publish(agent, self.topic, "total", payload, seconds, **wishes)
        line = {"event": "published", "member": agent.name, "topic": self.topic, "payload": payload, "begin": begin,
                "end": microseconds(), "why": error}
        if error:
            line["outcome"] = "unknown" if "may still come" in error else "refused"
        elif answer["Order"] == "total":
            line |= {"outcome": "acknowledged", "id": answer["Id"]}
        else:
            line |= {"outcome": "unknown", "fallen": answer["Order"]}  # it may have its place in total order all the same
        self.published.append(line)
        return line

    def must_publish(self, agent, payload, seconds=60):
        line = self.publish(agent, payload, seconds)
        expect_equal(line["outcome"], "acknowledged", f"event {payload}, {line['why']!r}")

    def acknowledged(self):
        return [line for line in list(self.published) if line["outcome"] == "acknowledged"]

    @contextlib.contextmanager
    def publishing(self, agents):
        """Each of these agents publishes one event after another meanwhile, and waits for each."""
        stop = threading.Event()
        faults = []

        def publish_all(agent):
            number = 0
            try:
                while not stop.wait(0.05):
                    self.publish(agent, f"{agent.name}:{number}", seconds=30)
                    number += 1
            except Exception as fault:  # told by the thread of the check
                faults.append(fault)
        threads = [threading.Thread(target=publish_all, args=(agent,)) for agent in agents]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.join()
        if faults:
            raise faults[0]

    def goes_on(self, what, seconds=30):
        """An event that is published from now on is acknowledged."""
        now = microseconds()
        self.stage.wait(what, lambda: (any(line["begin"] > now for line in self.acknowledged()[-9:]), self.published[-1:]), seconds)

    def longest_pause(self):
        """The longest time, in seconds, without an acknowledged event."""
        ends = sorted(line["end"] for line in self.acknowledged())
        return max(later - earlier for earlier, later in zip(ends, ends[1:])) / 1e6

    def judge(self, seconds=40):
        """Every member is told all that was acknowledged while it lived; then order_check looks at all that was told."""
        for agent in self.followers:
            since = [line["since"] for line in self.told(agent) if line["event"] == "lives"][-1]
            wanted = {line["payload"] for line in self.acknowledged() if line["begin"] >= since}

            def complete():
                missing = wanted.difference(self.payloads(agent))
                return not missing, f"{len(missing)} of {len(wanted)} are missing: {sorted(missing)[:5]}"
            self.stage.wait(f"{agent.name} is told all", complete, seconds)
        lines = self.published + [line | {"member": agent.name} for agent in self.followers for line in self.told(agent)]
        expect_equal([line for line in lines if line["event"] == "gap"], [], "announced gaps")
        file = self.stage.directory / f"record-{self.topic}"
        file.write_text("".join(json.dumps(line) + "\n" for line in lines))
        done = self.stage.run(["sh", "-c", 'exec "$0" < "$1"', ORDER_CHECK, file])
        expect(done.returncode == 0, f"order_check: {(done.stdout + done.stderr)[:600]}")


@check(90)
def order_outlives_its_servers(stage):
    """Three sequencers on three etcd servers: the one that works is killed, the next one paused; then etcd's leader is killed, and the next one paused.

    Each time another goes on after some seconds, and publishers only wait.
    """
    etcd = Etcd(stage)
    members = Members(stage)
    publishers = [members.agent(f"publisher-{number}") for number in (1, 2)]
    able = [members.sequencer(f"sequencer-{number}", etcd.journal) for number in (1, 2, 3)]
    everyone = [*publishers, *able]
    members.start(everyone)
    record = Record(stage)
    record.follow(everyone)
    killed = members.working(able)
    with record.publishing(publishers):
        record.goes_on("events are ordered")
        killed.kill()
        record.goes_on("another sequencer takes over")
        members.start([killed], others=[agent for agent in everyone if agent is not killed])

        sleeper = members.working(able)
        sleeper.pause()
        wakes = time.monotonic() + 12
        record.goes_on("a third one takes over")
        time.sleep(max(0.0, wakes - time.monotonic()))
        sleeper.resume()
        record.goes_on("one that was replaced does no harm")
        pause = record.longest_pause()
        record.follow([killed])  # not sooner: for some seconds a new member may lack events that were on their way when it joined

        leader = etcd.leader()
        etcd.kill(leader)
        record.goes_on("two etcd servers are enough")
        etcd.start(leader)
        record.goes_on("the third one is back")

        sleeper = etcd.leader()
        etcd.signal(sleeper, signal.SIGSTOP)  # it takes connections, and does not answer
        record.goes_on("two etcd servers are enough while the third one is paused")
        etcd.signal(sleeper, signal.SIGCONT)
        record.goes_on("the third one goes on")
    record.judge()
    with stage.about_time():
        expect(pause < PAUSE_SECONDS + SLACK_SECONDS, f"nothing was ordered for {pause:.1f} s")
    return f"{len(record.published)} events, the longest pause {pause:.1f} s"


@check(90)
def order_without_most_etcd_servers(stage):
    """Publishers are told that nothing can be ordered. When the servers are back the order goes on, and nothing is lost."""
    etcd = Etcd(stage)
    members = Members(stage)
    publisher, sequencer = agents = [members.agent("publisher"), members.sequencer("sequencer", etcd.journal)]
    members.start(agents)
    members.working([sequencer])
    record = Record(stage)
    record.follow(agents)
    for number in range(5):
        record.must_publish(publisher, f"before-{number}")
    for number in (0, 1):
        etcd.kill(number)

    def says_why():
        line = record.publish(publisher, f"meanwhile-{len(record.published)}", seconds=1)
        expect(line["outcome"] != "acknowledged", f"one of three servers cannot acknowledge anything: {line}")
        return "journal does not work" in line["why"], line["why"]
    stage.wait("the publisher hears that the journal does not work", says_why, 30)
    for number in (0, 1):
        etcd.start(number)
    record.must_publish(publisher, "after")
    record.judge()


@check(90)
def order_across_a_partition(stage):
    """The sequencer that works is cut off with one of three etcd servers; the majority gets another.

    Events of the minority are refused, or come in the order of their sender if a fallback is wanted.
    """
    islands = Islands(stage)
    places = []
    for side, address in (("a", "10.77.1.101"), ("b", "10.77.2.101"), ("b", "10.77.2.102")):
        islands.spaces[side].ip(f"addr add {address}/16 dev eth0")
        places.append((address, islands.spaces[side].prefix))
    etcd = Etcd(stage, places)
    members = Members(stage)
    minor, major = (members.placed(islands, side, 1, members.sequencer, etcd.journal) for side in "ab")
    small, large = (members.placed(islands, side, 2, members.agent) for side in "ab")
    members.start([minor, small, large])
    members.working([minor])
    members.start([major], others=[minor, small, large])
    everyone = [minor, major, small, large]
    record = Record(stage)
    record.follow(everyone)
    for publisher in (small, large):
        record.must_publish(publisher, f"{publisher.name} before")

    islands.cut()
    fallen = [f"fallen-{number}" for number in range(3)]
    for payload in fallen:
        expect_equal(record.publish(small, payload, seconds=1, Fallback=True).get("fallen"), "fifo", "the minority's order")
        expect(record.publish(small, f"not {payload}", seconds=1)["outcome"] != "acknowledged", "the minority orders nothing")
    for number in range(5):
        record.must_publish(large, f"{large.name} {number}")
    islands.heal()
    for publisher in (small, large):
        record.must_publish(publisher, f"{publisher.name} after")
    record.judge()
    for agent in everyone:
        def all_fallen(agent=agent):
            seen = [payload for payload in record.payloads(agent) if payload in fallen]
            return seen == fallen, seen
        stage.wait(f"{agent.name} is told what fell back, in order", all_fallen, 30)


@check(60)
def handlers_of_a_topic(stage):
    """A handler runs for the events of its topic only, and finds out where each stands."""
    script, seen = stage.directory / "ordered.sh", stage.directory / "seen"
    script.write_text("#!/bin/sh\nread -r payload\n"
                      "echo \"$SERF_EVENT|$SERF_USER_EVENT|$STARLING_TOPIC|$STARLING_ORDER|$STARLING_SENDER|$STARLING_ID|$payload\""
                      f" >> '{seen}'\n")
    script.chmod(0o755)
    members = Members(stage)
    sender, watcher = agents = [members.sequencer("sender"), members.agent("watcher", args=[f"-event-handler=ordered:web={script}"])]
    members.start(agents)
    members.working([sender])
    wanted = []
    for order in ("fifo", "total", "causal"):
        publish(sender, "other", order, "unseen")
        error, answer = publish(sender, "web", order, f"in {order}")
        expect_equal(error, "", f"publishing in {order} order")
        wanted.append(f"user|charge|web|{order}|sender|{answer['Id']}|in {order}")

    def ran():
        lines = seen.read_text().splitlines() if seen.exists() else []
        return sorted(lines) == sorted(wanted), lines  # each run is a process of its own
    stage.wait("the handler has run for each event of its topic", ran, 20)


@check(60)
def late_members_and_order(stage):
    """A member that joins follows a topic from then on. With -replay its handlers get earlier events, too, as ordinary ones."""
    members = Members(stage)
    old = members.sequencer("old")
    members.start([old])
    members.working([old])
    orders = ("fifo", "total")
    payloads = {age: [f"{age}-{order}-{number}" for order in orders for number in range(3)] for age in ("old", "new")}

    def publish_all(age):
        for payload in payloads[age]:
            expect_equal(publish(old, payload.split("-")[1], payload.split("-")[1], payload)[0], "", f"publishing {payload}")
    publish_all("old")
    time.sleep(3)  # a member takes its join for earlier by as long as an event is under way
    plain, replay = late = [members.agent("plain", handle="*"), members.agent("replay", handle="*", args=["-replay"])]
    members.start(late, others=[old])
    records = {order: Record(stage, order) for order in orders}
    for record in records.values():
        record.follow(late)
    publish_all("new")
    for agent, wanted in ((plain, payloads["new"]), (replay, payloads["old"] + payloads["new"])):
        def handled():
            seen = [text.rstrip(";") for _, _, _, text in agent.events("user")]
            return sorted(seen) == sorted(wanted), seen
        stage.wait(f"the handler of {agent.name} gets {len(wanted)} events", handled, 20)
        for order, record in records.items():
            new = [payload for payload in payloads["new"] if order in payload]

            def followed():
                seen = record.payloads(agent)
                # What was replayed is shown with its place, if that has come.
                return [payload for payload in seen if agent is plain or payload in new] == new, seen
            stage.wait(f"{agent.name} follows {order}", followed, 20)


@check(60)
def early_events(stage):
    """An early event is tentative while its sequencer is paused, and counts later; one that no sequencer takes is void."""
    members = Members(stage)
    sequencer = members.sequencer("sequencer", topics="bill")
    publisher, reader = members.agent("publisher"), members.agent("reader")
    members.start([sequencer, publisher, reader])
    members.working([sequencer])
    record, nobodys = Record(stage), Record(stage, "other")
    for each in (record, nobodys):
        each.follow([reader], "-early")
        publish(publisher, each.topic, "fifo", "before")  # early events are not kept for those who come later
        stage.wait("the reader follows", lambda: (each.payloads(reader) == ["before"], each.payloads(reader)), 20)

    # Each goes to four members drawn at random, which may all be the paused one.
    payloads = [f"early-{number}" for number in range(4)]

    def shown(record, wanted):
        def probe():
            seen = [[event["event"] for event in record.told(reader) if event.get("payload") == payload] for payload in payloads]
            return wanted in seen, seen
        stage.wait(f"an early event is shown as {wanted[-1]}", probe, 20)
    sequencer.pause()
    clients = [threading.Thread(target=record.publish, args=(publisher, payload, 40), kwargs={"Early": True}) for payload in payloads]
    for client in clients:
        client.start()
    try:
        shown(record, ["tentative"])
    finally:
        sequencer.resume()
        for client in clients:
            client.join()
    with stage.about_time():  # a sequencer that was paused for longer passes for dead, and its early events are void
        shown(record, ["tentative", "ordered"])
    record.judge()

    for payload in payloads:
        line = nobodys.publish(publisher, payload, 1, Early=True)
        expect(line["outcome"] == "refused" and "no sequencer" in line["why"], f"no sequencer orders it, and it says so: {line}")
    shown(nobodys, ["tentative", "void"])
    nobodys.judge()

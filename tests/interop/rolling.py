"""Rolling replacement under traffic: each member is replaced by an agent of the other kind, and then back."""
import collections
import json
import os
import random
import signal
import threading
import time

from harness import Failure, check, expect, expect_equal, new_key
from rpc import Rpc

NAMES = ("one", "two", "three", "four", "five", "six")
EVENT_SECONDS = 0.1
EVENTS_PER_QUERY = 10
EVENTS_PER_TAG_CHANGE = 37
QUERY_SECONDS = 3.0
# Every tenth event also runs a handler. The others are observed only over RPC, which needs no process per event.
EVENTS_PER_HANDLER_RUN = 10
# An event reaches all members in three or four gossip rounds.
GOSSIP_SECONDS = 2.0
# A starling member that missed an event requests it from up to three peers once a later event reveals the gap. A
# starling member that stayed up this long after an event must have it.
REPAIR_SECONDS = 15.0
# Serf recovers missed events only by push/pull, which carries the last 512 events, or fewer if the peer started
# recently. A Serf-only cluster misses 0.11 % of its events in this check (rolling_control) and 0.4 % of its queries,
# which are never repaired. These are the shares that one member, and all members together, may miss when the member
# runs Serf or stopped before a repair.
MISSED_MAX_PER_MEMBER, MISSED_MAX = 0.015, 0.005
# Handlers run one at a time, and those still queued when a member stops never run.
HANDLER_SECONDS = 10.0
# The pause between two replacements.
DWELL_SECONDS = 6.0
# How long the check waits for a push/pull at the end.
PUSH_PULL_SECONDS = 36.0
# A killed member may receive again the events that its snapshot had not recorded. Both kinds flush every half second;
# the rest allows for a slow disk.
FLUSH_SECONDS = 6.0
# The minimum suspicion timeout of the lan profile, plus the preceding probe.
DETECTION_SECONDS = 4.5


class Uptime:
    """An interval in which a member was up and joined. `end` is None while the member is up."""

    def __init__(self, kind, begin):
        self.kind, self.begin, self.end, self.how = kind, begin, None, None

    def covers(self, begin, end):
        return self.begin <= begin and (self.end is None or end <= self.end)


class Traffic(threading.Thread):
    """Sends numbered events and queries from one member, and changes the tags of members that are not being replaced."""

    def __init__(self, steady):
        super().__init__(daemon=True)
        self.steady = steady  # agents whose tags may be changed
        self.lock = threading.Lock()  # held while tags are being set
        self.sent = []  # send time of each event, by number
        self.senders = []  # sender of each event, by number
        self.queries = {}  # number: (send time, originator, names that acked, (name, payload) responses)
        self.tags = {name: {"role": "web", "member": name} for name in NAMES}
        self.errors = []
        self.tag_changes = 0
        self._sender = None
        self._paused = threading.Lock()  # held while an event or a query is being sent
        self._ending = threading.Event()
        self._random = random.Random(1)

    def send_from(self, agent):
        rpc = Rpc(agent.rpc)
        with self._paused:
            old, self._sender = self._sender, (rpc, agent.name)
        if old:
            time.sleep(QUERY_SECONDS + 1)  # let the old sender's queries finish
            self.errors += old[0].errors
            old[0].close()

    def end(self):
        self._ending.set()
        self.join(timeout=90)
        time.sleep(QUERY_SECONDS + 1)
        self.errors += self._sender[0].errors
        self._sender[0].close()

    def run(self):
        try:
            due = time.monotonic()
            while not self._ending.is_set():
                with self._paused:
                    self._send()
                if len(self.sent) % EVENTS_PER_TAG_CHANGE == 0:
                    self._change_tags()
                due = max(due + EVENT_SECONDS, time.monotonic() - 1)  # limits the burst after a stall
                self._ending.wait(max(0.0, due - time.monotonic()))
        except Exception as error:
            self.errors.append(repr(error))

    def _send(self):
        rpc, name = self._sender
        number = len(self.sent)
        self.sent.append(time.monotonic())
        self.senders.append(name)
        rpc.event("handled" if number % EVENTS_PER_HANDLER_RUN == 0 else "load", str(number))
        if number % EVENTS_PER_QUERY == 0:
            acks, answers = [], []
            self.queries[number] = (time.monotonic(), name, acks, answers)

            def record(body):
                if body["Type"] == "ack":
                    acks.append(body["From"])
                elif body["Type"] == "response":
                    answers.append((body["From"], body["Payload"]))

            rpc.query("count", str(number), QUERY_SECONDS, record)

    def _change_tags(self):
        with self.lock:
            agent = self._random.choice(self.steady)
            change = {"release": str(len(self.sent))}
            rpc = Rpc(agent.rpc)
            rpc.ask("tags", {"Tags": change, "DeleteTags": []})
            self.errors += rpc.errors
            rpc.close()
            self.tags[agent.name] |= change
            self.tag_changes += 1


class Rolling:
    """The cluster under test, the history of its replacements, and the events that its members delivered."""

    def __init__(self, stage, kind):
        self.stage = stage
        self.key = new_key()
        self.agents = {}
        self.uptimes = {name: [] for name in NAMES}
        self.received = {name: [] for name in NAMES}  # event numbers in delivery order, across restarts
        self.leaves_missed = collections.Counter()  # (viewer, name): Serf leaves that were seen as failures
        self.downtimes = collections.defaultdict(list)  # name: seconds of each abrupt stop
        for name in NAMES:
            directory = stage.directory / name
            directory.mkdir(parents=True, exist_ok=True)
            (directory / "keyring").write_text(json.dumps([self.key]))
            (directory / "tags").write_text(json.dumps({"role": "web", "member": name}))
            self.agents[name] = self.make_agent(kind, name)
        for name, agent in self.agents.items():
            agent.start(join=[self.agents["one"]] if name != "one" else [])
            self.listen(agent)
        stage.expect_all_alive(list(self.agents.values()))
        for name in NAMES:
            self.uptimes[name].append(Uptime(kind, time.monotonic()))
        self.traffic = Traffic(list(self.agents.values()))

    def make_agent(self, kind, name, rejoin=False):
        directory = self.stage.directory / name
        address = self.agents[name].address if name in self.agents else None
        # Use shell builtins only, because about sixty handlers run per second.
        append = f"read -r number; echo $number >> '{directory}/%s'"
        args = [
            f"-keyring-file={directory}/keyring",
            f"-snapshot={directory}/snapshot",
            f"-tags-file={directory}/tags",
            f"-event-handler=user:handled={append % 'handled'}",
            f"-event-handler=query:count={append % 'count'}; echo {name} has $number",
        ]
        agent = self.stage.agent(
            kind,
            name,
            address=address,
            args=args + (["-rejoin"] if rejoin else []),
            handle="member-join,member-leave,member-failed,member-update",
        )
        # The tags come from the tags file, so remove them from the configuration.
        config = json.loads((directory / "config.json").read_text())
        del config["tags"]
        (directory / "config.json").write_text(json.dumps(config))
        return agent

    def listen(self, agent):
        """Records the user events that the agent streams over RPC, until the agent exits."""
        Rpc(agent.rpc).stream("user", lambda body: self.received[agent.name].append(int(body["Payload"])))

    def numbers(self, name, file):
        path = self.stage.directory / name / file
        return [int(line) for line in path.read_text().split()] if path.exists() else []

    def replace(self, name, kind, how):
        """Stops a member by `how` (leave, terminate or kill) and starts an agent of `kind` at the same address."""
        old, others = self.agents[name], [agent for each, agent in self.agents.items() if each != name]
        pids = {agent.name: agent.process.pid for agent in others}
        with self.traffic.lock:
            self.traffic.steady = others
        uptime = self.uptimes[name][-1]
        uptime.how, uptime.end = how, time.monotonic()
        if how == "leave":
            old.do("leave")
            old.expect_exit(0, 12)
            for viewer in others:
                self.expect_gone(viewer, old)
        elif how == "terminate":
            old.signal(signal.SIGTERM)
            old.expect_exit(1, 8)
        else:
            old.kill()
        self.stage.wait(f"the address of {name} is free", old.address_free, 10)
        # An agent that left needs a join address. An agent that was stopped rejoins from its snapshot.
        new = self.make_agent(kind, name)
        self.agents[name] = new
        new.start(join=others[:1] if how == "leave" else [])
        self.listen(new)
        self.stage.expect_all_alive(list(self.agents.values()))
        now = time.monotonic()
        if how != "leave":
            self.downtimes[name].append(now - uptime.end)
        self.uptimes[name].append(Uptime(kind, now))
        with self.traffic.lock:
            self.traffic.steady = [*others, new]
        for agent in others:
            expect(agent.process.poll() is None and agent.process.pid == pids[agent.name], f"{agent.name} exited")

    def expect_gone(self, viewer, leaver):
        """Waits until `viewer` lists `leaver` as left. Serf does not repair a lost leave, so a Serf leaver may appear failed."""

        def probe():
            seen = viewer.members()[leaver.name]["status"]
            return seen == "left" or (seen == "failed" and leaver.kind == "serf"), seen

        self.stage.wait(f"{viewer.name} sees that {leaver.name} has left", probe, 12)
        if viewer.members()[leaver.name]["status"] == "failed":
            self.leaves_missed[viewer.name, leaver.name] += 1

    # ---- verification ---------------------------------------------------------------------------------------------

    def expected_events(self, name):
        """Returns the events sent while the member was up, if it stayed up long enough for gossip to arrive."""
        return [
            number
            for number, sent in enumerate(self.traffic.sent)
            if any(uptime.covers(sent, sent + GOSSIP_SECONDS) for uptime in self.uptimes[name])
        ]

    def missing_events(self, name):
        received = set(self.received[name])
        return [number for number in self.expected_events(name) if number not in received]

    def repairable(self, name, number):
        """Whether the member ran starling and stayed up long enough to request the missed event."""
        sent = self.traffic.sent[number]
        return any(
            uptime.kind == "starling" and uptime.covers(sent, sent + REPAIR_SECONDS) for uptime in self.uptimes[name]
        )

    def unhandled_events(self, name):
        """Returns the events that the member streamed over RPC but did not pass to its handler, despite having time."""
        handled = set(self.numbers(name, "handled"))
        return [
            number
            for number in set(self.received[name]) - handled
            if number % EVENTS_PER_HANDLER_RUN == 0
            and any(
                uptime.covers(self.traffic.sent[number], self.traffic.sent[number] + HANDLER_SECONDS)
                for uptime in self.uptimes[name]
            )
        ]

    def diagnostics(self, name, number):
        """Returns diagnostics for a missed event: seconds since the member's start and until its stop, and nearby replacements."""
        sent = self.traffic.sent[number]
        uptime = next(uptime for uptime in self.uptimes[name] if uptime.covers(sent, sent))
        kinds = {each: uptime.kind for each in NAMES for uptime in self.uptimes[each] if uptime.covers(sent, sent)}
        changes = sorted(
            (round(at - sent, 1), each, what)
            for each in NAMES
            for uptime in self.uptimes[each]
            for at, what in ((uptime.begin, "started"), (uptime.end, uptime.how))
            if at and abs(at - sent) < 8
        )
        return {
            "number": number,
            "member": name,
            "kind": uptime.kind,
            "since": round(sent - uptime.begin, 1),
            "until": uptime.end and round(uptime.end - sent, 1),
            "from": self.traffic.senders[number],
            "kinds": kinds,
            "around": changes,
        }

    def replayed(self, name, number):
        """Whether a duplicate of the event is allowed: the member was killed before its snapshot recorded the event."""
        return any(
            uptime.how == "kill"
            and uptime.end - FLUSH_SECONDS <= self.traffic.sent[number] <= uptime.end + FLUSH_SECONDS
            for uptime in self.uptimes[name]
        )

    def verify_events(self):
        stats = {}
        for name in NAMES:
            received, handled = (
                collections.Counter(numbers) for numbers in (self.received[name], self.numbers(name, "handled"))
            )
            stats[name] = {
                "expected": len(self.expected_events(name)),
                "missed": self.missing_events(name),
                "doubled": [number for counts in (received, handled) for number, count in counts.items() if count > 1],
                "unhandled": self.unhandled_events(name),
            }
        expected = sum(result["expected"] for result in stats.values())
        missed = sum(len(result["missed"]) for result in stats.values())
        self.save_stats(
            "events",
            stats
            | {
                "share missed": missed / expected,
                "how": [self.diagnostics(name, number) for name in NAMES for number in stats[name]["missed"]],
            },
        )
        for name, result in stats.items():
            wrong = [number for number in result["doubled"] if not self.replayed(name, number)]
            expect(not wrong, f"{name} received the events {wrong[:10]} more than once")
        for name, result in stats.items():
            unrepaired = [number for number in result["missed"] if self.repairable(name, number)]
            expect(
                not unrepaired,
                f"{name} never received the events {unrepaired[:10]}, although it was up long enough for a repair",
            )
            expect(
                len(result["missed"]) <= MISSED_MAX_PER_MEMBER * result["expected"],
                f"{name} missed {len(result['missed'])} events: {result['missed'][:10]}",
            )
            expect(not result["unhandled"], f"{name} has not run its handler for the events {result['unhandled'][:10]}")
        expect(missed <= MISSED_MAX * expected, f"{missed} of {expected} events were missed")

    def verify_queries(self):
        expected = not_received = 0
        unanswered, unacked, twice = [], [], []
        received = {name: collections.Counter(self.numbers(name, "count")) for name in NAMES}
        for number, (sent, _, acks, answers) in self.traffic.queries.items():
            for name in NAMES:
                if not any(uptime.covers(sent - GOSSIP_SECONDS, sent + QUERY_SECONDS) for uptime in self.uptimes[name]):
                    continue
                expected += 1
                if received[name][number] == 0:
                    not_received += 1
                    continue
                answered, acked = answers.count((name, f"{name} has {number}\n")), acks.count(name)
                if max(answered, acked) > 1:
                    twice.append((number, name))
                if answered == 0:
                    unanswered.append((number, name))
                if acked == 0:
                    unacked.append((number, name))
        doubled = [(name, number) for name in NAMES for number, count in received[name].items() if count > 1]
        self.save_stats(
            "queries",
            {
                "expected": expected,
                "missed": not_received,
                "share missed": not_received / expected,
                "unanswered": unanswered,
                "unacked": unacked,
                "twice": twice,
                "doubled": doubled,
            },
        )
        expect(not twice, f"acked or answered twice: {twice[:10]}")
        wrong = [(name, number) for name, number in doubled if not self.replayed(name, number)]
        expect(not wrong, f"queries handled twice: {wrong[:10]}")
        expect(not unanswered, f"queries received but not answered: {unanswered[:10]}")
        expect(not unacked, f"queries received but not acked: {unacked[:10]}")
        expect(
            not_received <= MISSED_MAX_PER_MEMBER * expected,
            f"{not_received} of {expected} query deliveries were missed",
        )

    def verify_failures(self):
        """A member may be reported failed once per downtime longer than the detection time, and once per missed Serf leave."""
        seen = {
            viewer: collections.Counter(name for kind, name in agent.member_events() if kind == "member-failed")
            for viewer, agent in self.agents.items()
        }
        missed = [[viewer, name, count] for (viewer, name), count in self.leaves_missed.items()]
        self.save_stats("failures", {"seen": seen, "downtimes": self.downtimes, "leaves missed": missed})
        for viewer, failed in seen.items():
            for name, count in failed.items():
                long_enough = sum(seconds > DETECTION_SECONDS for seconds in self.downtimes[name])
                long_enough += self.leaves_missed[viewer, name]
                expect(
                    count <= long_enough,
                    f"{viewer} reported {name} as failed {count} times, limit {long_enough}; "
                    f"downtimes: {self.downtimes[name]}",
                )

    def save_stats(self, what, stats):
        path = self.stage.directory / "stats.json"
        saved = json.loads(path.read_text()) if path.exists() else {}
        path.write_text(json.dumps(saved | {what: stats}, indent=1))

    def everything_arrived(self):
        missing = {name: self.missing_events(name)[:5] for name in NAMES}
        return not any(missing.values()), missing


# How each member is stopped in the first and in the second pass.
STOP_METHODS = {
    "two": ("leave", "terminate"),
    "three": ("terminate", "leave"),
    "four": ("kill", "leave"),
    "five": ("leave", "kill"),
    "six": ("terminate", "terminate"),
    "one": ("leave", "leave"),
}


def roll(stage, kinds):
    """Replaces each member with the second kind, then with the first again. The other members are not reconfigured."""
    first, second = kinds
    rolling = Rolling(stage, first)
    traffic = rolling.traffic
    traffic.send_from(rolling.agents["one"])
    traffic.start()
    try:
        time.sleep(3)
        for phase, kind in enumerate((second, first)):
            for name in ("two", "three", "four", "five", "six"):
                rolling.replace(name, kind, STOP_METHODS[name][phase])
                time.sleep(DWELL_SECONDS)
            # Move the traffic to a replaced member, then replace the original sender.
            traffic.send_from(rolling.agents["two"])
            rolling.replace("one", kind, STOP_METHODS["one"][phase])
            traffic.send_from(rolling.agents["one"])
    finally:
        traffic.end()
    expect(not traffic.errors, f"traffic: {traffic.errors[:3]}")
    rolling.save_stats(
        "traffic", {"events": len(traffic.sent), "queries": len(traffic.queries), "tags": traffic.tag_changes}
    )
    try:
        with stage.exact_timeouts():  # Serf always misses some events, and waiting longer does not help
            stage.wait("every event arrives", rolling.everything_arrived, PUSH_PULL_SECONDS)
    except Failure:
        pass  # verify_events decides whether the losses are acceptable
    time.sleep(1.5)  # time for a duplicate delivery to appear
    rolling.verify_events()
    rolling.verify_queries()
    rolling.verify_failures()

    def differing():
        """Returns the tag and status mismatches. Push/pull repairs missed tag updates, one member at a time."""
        return [
            f"{name} at {viewer.name}: {members[name]['tags']}, {members[name]['status']}, not {traffic.tags[name]}"
            for viewer in rolling.agents.values()
            for members in [viewer.members()]
            for name in NAMES
            if members[name]["tags"] != traffic.tags[name] or members[name]["status"] != "alive"
        ]

    stage.wait(
        "all members see each other alive with the latest tags",
        lambda: ((seen := differing()) == [], seen),
        2 * PUSH_PULL_SECONDS,
    )
    for name in NAMES:
        keyring = json.loads((stage.directory / name / "keyring").read_text())
        expect_equal(keyring, [rolling.key], f"keyring file of {name}")
    # The run must have carried enough traffic to be meaningful, even on a slow machine.
    span = traffic.sent[-1] - traffic.sent[0]
    expect(len(traffic.sent) > 0.5 * span / EVENT_SECONDS, f"only {len(traffic.sent)} events in {span:.0f} s")
    expect(traffic.tag_changes >= 10, f"only {traffic.tag_changes} tag changes")


@check(240)
def rolling_replacement(stage):
    """Six encrypted Serf members are replaced by starling and back under traffic, without duplicates or false failures."""
    roll(stage, ("serf", "starling"))


if os.environ.get("INTEROP_CONTROLS"):

    @check(240)
    def rolling_control(stage):
        """Control run that replaces Serf with Serf. Its losses are the baseline for rolling_replacement."""
        roll(stage, ("serf", "serf"))

"""A cluster whose members are replaced one at a time by the other kind, under traffic, and back again."""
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
EVENTS_A_QUERY = 10
EVENTS_A_TAG = 37
QUERY_SECONDS = 3.0
# Every tenth event has a handler as well; the others are heard over RPC alone, which costs no process for each.
EVENTS_A_MARK = 10
# An event is with everybody after three or four rounds of gossip.
GOSSIP_SECONDS = 2.0
# A member of starling that gossip missed asks for the event once a later one has shown the gap, two or three members if need be. Nobody
# who was up for this long after an event may be without it.
REPAIR_SECONDS = 15.0
# Serf waits for the next push/pull, which brings the last 512 events, if the peer has been there for as long: where everybody is
# replaced within minutes, not all of it. A cluster of serf alone misses 0.11 % of its events in this check (rolling_control) and 0.4 %
# of its queries, which nothing repairs. So may, of what came too late for a repair or to a member of serf, one member and all together:
MISSED_MAX_OF_ONE, MISSED_MAX = 0.015, 0.005
# Handlers run one at a time, and those that have not when a member stops never will.
HANDLER_SECONDS = 10.0
# Between two replacements.
DWELL_SECONDS = 6.0
# How long the end waits for a push/pull.
PUSH_PULL_SECONDS = 36.0
# What a killed member had not yet written into its snapshot is replayed to it: a flush every half second, in both kinds, and a disk
# that may be slow.
FLUSH_SECONDS = 6.0
# The shortest suspicion of the lan profile and the probe before it.
DETECTION_SECONDS = 4.5


class Life:
    """One stretch of time in which a member was up and joined; `end` is None while it lasts."""

    def __init__(self, kind, begin):
        self.kind, self.begin, self.end, self.how = kind, begin, None, None

    def covers(self, begin, end):
        return self.begin <= begin and (self.end is None or end <= self.end)


class Traffic(threading.Thread):
    """Numbered events and queries from one member, and changes of tags at those that are steady."""

    def __init__(self, steady):
        super().__init__(daemon=True)
        self.steady = steady             # agents that may be given other tags
        self.lock = threading.Lock()     # held while tags are being set
        self.sent = []                   # time of each event by its number
        self.senders = []                # who sent it
        self.queries = {}                # number: (time, asker, names that acked, names that answered)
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
            time.sleep(QUERY_SECONDS + 1)  # until its queries are over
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
                if len(self.sent) % EVENTS_A_TAG == 0:
                    self._change_tags()
                due = max(due + EVENT_SECONDS, time.monotonic() - 1)  # no burst after a halt
                self._ending.wait(max(0.0, due - time.monotonic()))
        except Exception as error:
            self.errors.append(repr(error))

    def _send(self):
        rpc, name = self._sender
        number = len(self.sent)
        self.sent.append(time.monotonic())
        self.senders.append(name)
        rpc.event("mark" if number % EVENTS_A_MARK == 0 else "load", str(number))
        if number % EVENTS_A_QUERY == 0:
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
    """The cluster, what was done to it, and what its handlers wrote."""

    def __init__(self, stage, kind):
        self.stage = stage
        self.key = new_key()
        self.agents = {}
        self.lives = {name: [] for name in NAMES}
        self.heard = {name: [] for name in NAMES}       # numbers of the events, in order, over all lives
        self.leaves_missed = collections.Counter()      # (viewer, name): leaves of serf that looked like failures
        self.downtimes = collections.defaultdict(list)  # name: seconds of each abrupt stop
        for name in NAMES:
            directory = stage.directory / name
            directory.mkdir(parents=True, exist_ok=True)
            (directory / "keyring").write_text(json.dumps([self.key]))
            (directory / "tags").write_text(json.dumps({"role": "web", "member": name}))
            self.agents[name] = self.made(kind, name)
        for name, agent in self.agents.items():
            agent.start(join=[self.agents["one"]] if name != "one" else [])
            self.listen(agent)
        stage.expect_all_alive(list(self.agents.values()))
        for name in NAMES:
            self.lives[name].append(Life(kind, time.monotonic()))
        self.traffic = Traffic(list(self.agents.values()))

    def made(self, kind, name, rejoin=False):
        directory = self.stage.directory / name
        address = self.agents[name].address if name in self.agents else None
        # In the shell that runs the handler and no further process: sixty of them a second.
        note = f"read -r number; echo $number >> '{directory}/%s'"
        args = [f"-keyring-file={directory}/keyring", f"-snapshot={directory}/snapshot", f"-tags-file={directory}/tags",
                f"-event-handler=user:mark={note % 'mark'}",
                f"-event-handler=query:count={note % 'count'}; echo {name} has $number"]
        agent = self.stage.agent(kind, name, address=address, args=args + (["-rejoin"] if rejoin else []),
                                 handle="member-join,member-leave,member-failed,member-update")
        # Tags come from the file that the agent keeps, so the configuration has none.
        config = json.loads((directory / "config.json").read_text())
        del config["tags"]
        (directory / "config.json").write_text(json.dumps(config))
        return agent

    def listen(self, agent):
        """Notes the events that the agent gives its clients, until it ends."""
        Rpc(agent.rpc).send("stream", {"Type": "user"}, lambda body: self.heard[agent.name].append(int(body["Payload"])))

    def numbers(self, name, file):
        path = self.stage.directory / name / file
        return [int(line) for line in path.read_text().split()] if path.exists() else []

    def replace(self, name, kind, how):
        """Stops a member as an operator would and starts one of this kind in its place."""
        old, others = self.agents[name], [agent for each, agent in self.agents.items() if each != name]
        pids = {agent.name: agent.process.pid for agent in others}
        with self.traffic.lock:
            self.traffic.steady = others
        life = self.lives[name][-1]
        life.how, life.end = how, time.monotonic()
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
        # An agent that left has to be told where the cluster is; one that was stopped has its snapshot.
        new = self.made(kind, name)
        self.agents[name] = new
        new.start(join=others[:1] if how == "leave" else [])
        self.listen(new)
        self.stage.expect_all_alive(list(self.agents.values()))
        now = time.monotonic()
        if how != "leave":
            self.downtimes[name].append(now - life.end)
        self.lives[name].append(Life(kind, now))
        with self.traffic.lock:
            self.traffic.steady = [*others, new]
        for agent in others:
            expect(agent.process.poll() is None and agent.process.pid == pids[agent.name], f"{agent.name} ended")

    def expect_gone(self, viewer, leaver):
        """An agent that left is listed as left. Serf says it once: an agent that gossip misses takes the leaver for failed."""
        def probe():
            seen = viewer.members()[leaver.name]["status"]
            return seen == "left" or (seen == "failed" and leaver.kind == "serf"), seen
        self.stage.wait(f"{viewer.name} sees that {leaver.name} has left", probe, 12)
        if viewer.members()[leaver.name]["status"] == "failed":
            self.leaves_missed[viewer.name, leaver.name] += 1

    # ---- what came of it ------------------------------------------------------------------------------------------

    def wanted_events(self, name):
        """Those that were sent while the member was up and joined, and stayed so until they can have arrived."""
        return [number for number, sent in enumerate(self.traffic.sent)
                if any(life.covers(sent, sent + GOSSIP_SECONDS) for life in self.lives[name])]

    def missing_events(self, name):
        heard = set(self.heard[name])
        return [number for number in self.wanted_events(name) if number not in heard]

    def repairable(self, name, number):
        """Whether the member was of starling, and there for long enough to ask for what it missed."""
        sent = self.traffic.sent[number]
        return any(life.kind == "starling" and life.covers(sent, sent + REPAIR_SECONDS) for life in self.lives[name])

    def unhandled_marks(self, name):
        """Events that a member gave its clients and, though it had the time, not its handler."""
        handled = set(self.numbers(name, "mark"))
        return [number for number in set(self.heard[name]) - handled if number % EVENTS_A_MARK == 0 and any(
            life.covers(self.traffic.sent[number], self.traffic.sent[number] + HANDLER_SECONDS) for life in self.lives[name])]

    def circumstances(self, name, number):
        """What may explain that a member missed an event: seconds since it came and until it went, and the members around it."""
        sent = self.traffic.sent[number]
        life = next(life for life in self.lives[name] if life.covers(sent, sent))
        kinds = {each: life.kind for each in NAMES for life in self.lives[each] if life.covers(sent, sent)}
        changes = sorted((round(at - sent, 1), each, what) for each in NAMES for life in self.lives[each]
                         for at, what in ((life.begin, "came"), (life.end, life.how)) if at and abs(at - sent) < 8)
        return {"number": number, "member": name, "kind": life.kind, "since": round(sent - life.begin, 1),
                "until": life.end and round(life.end - sent, 1), "from": self.traffic.senders[number], "kinds": kinds,
                "around": changes}

    def replayed(self, name, number):
        """Whether an event may be given to a member a second time: it was killed before it had noted the first."""
        return any(life.how == "kill" and life.end - FLUSH_SECONDS <= self.traffic.sent[number] <= life.end + FLUSH_SECONDS
                   for life in self.lives[name])

    def judge_events(self):
        figures = {}
        for name in NAMES:
            heard, handled = (collections.Counter(numbers) for numbers in (self.heard[name], self.numbers(name, "mark")))
            figures[name] = {"wanted": len(self.wanted_events(name)), "missed": self.missing_events(name),
                             "doubled": [number for counts in (heard, handled) for number, count in counts.items() if count > 1],
                             "unhandled": self.unhandled_marks(name)}
        wanted = sum(of["wanted"] for of in figures.values())
        missed = sum(len(of["missed"]) for of in figures.values())
        self.note("events", figures | {"share missed": missed / wanted,
                                       "how": [self.circumstances(name, number) for name in NAMES for number in figures[name]["missed"]]})
        for name, of in figures.items():
            wrong = [number for number in of["doubled"] if not self.replayed(name, number)]
            expect(not wrong, f"{name} got the events {wrong[:10]} more than once")
        with self.stage.about_time():  # who stood still before its end was owed more than it could get
            for name, of in figures.items():
                unrepaired = [number for number in of["missed"] if self.repairable(name, number)]
                expect(not unrepaired, f"{name} never got the events {unrepaired[:10]}, though it was there for long enough")
                expect(len(of["missed"]) <= MISSED_MAX_OF_ONE * of["wanted"],
                       f"{name} missed {len(of['missed'])} events: {of['missed'][:10]}")
                expect(not of["unhandled"], f"{name} has not run its handler for the events {of['unhandled'][:10]}")
            expect(missed <= MISSED_MAX * wanted, f"of {wanted} events {missed} were missed")

    def judge_queries(self):
        asked = unheard = 0
        silent, unacked, twice = [], [], []
        heard = {name: collections.Counter(self.numbers(name, "count")) for name in NAMES}
        for number, (sent, _, acks, answers) in self.traffic.queries.items():
            for name in NAMES:
                if not any(life.covers(sent - GOSSIP_SECONDS, sent + QUERY_SECONDS) for life in self.lives[name]):
                    continue
                asked += 1
                if heard[name][number] == 0:
                    unheard += 1
                    continue
                answered, acked = answers.count((name, f"{name} has {number}\n")), acks.count(name)
                if max(answered, acked) > 1:
                    twice.append((number, name))
                if answered == 0:
                    silent.append((number, name))
                if acked == 0:
                    unacked.append((number, name))
        doubled = [(name, number) for name in NAMES for number, count in heard[name].items() if count > 1]
        self.note("queries", {"asked": asked, "unheard": unheard, "share unheard": unheard / asked, "silent": silent,
                              "unacked": unacked, "twice": twice, "doubled": doubled})
        expect(not twice, f"acked or answered twice: {twice[:10]}")
        wrong = [(name, number) for name, number in doubled if not self.replayed(name, number)]
        expect(not wrong, f"queries handled twice: {wrong[:10]}")
        with self.stage.about_time():  # a query lasts three seconds
            expect(not silent, f"heard and not answered: {silent[:10]}")
            expect(not unacked, f"heard and not acked: {unacked[:10]}")
            expect(unheard <= MISSED_MAX_OF_ONE * asked, f"of {asked} queries to a member {unheard} were not heard")

    def judge_failures(self):
        """A member may be announced as failed as often as it was away for as long as a suspicion takes, and never else."""
        seen = {viewer: collections.Counter(name for kind, name in agent.member_events() if kind == "member-failed")
                for viewer, agent in self.agents.items()}
        missed = [[viewer, name, count] for (viewer, name), count in self.leaves_missed.items()]
        self.note("failures", {"seen": seen, "downtimes": self.downtimes, "leaves missed": missed})
        for viewer, failed in seen.items():
            for name, count in failed.items():
                long_enough = sum(seconds > DETECTION_SECONDS for seconds in self.downtimes[name])
                long_enough += self.leaves_missed[viewer, name]
                with self.stage.about_time():  # who stands still for long is rightly taken for dead
                    expect(count <= long_enough, f"{viewer} announced {name} as failed {count} times, of {long_enough}; "
                           f"it was away for {self.downtimes[name]}")

    def note(self, what, figures):
        path = self.stage.directory / "figures.json"
        notes = json.loads(path.read_text()) if path.exists() else {}
        path.write_text(json.dumps(notes | {what: figures}, indent=1))

    def everything_arrived(self):
        missing = {name: self.missing_events(name)[:5] for name in NAMES}
        return not any(missing.values()), missing


# How each member goes, on the way there and on the way back.
WAYS = {"two": ("leave", "terminate"), "three": ("terminate", "leave"), "four": ("kill", "leave"), "five": ("leave", "kill"),
        "six": ("terminate", "terminate"), "one": ("leave", "leave")}


def roll(stage, kinds):
    """From the first kind to the second and back, one member at a time; nobody is told but the member itself."""
    first, second = kinds
    rolling = Rolling(stage, first)
    traffic = rolling.traffic
    traffic.send_from(rolling.agents["one"])
    traffic.start()
    try:
        time.sleep(3)
        for way, kind in enumerate((second, first)):
            for name in ("two", "three", "four", "five", "six"):
                rolling.replace(name, kind, WAYS[name][way])
                time.sleep(DWELL_SECONDS)
            # Now those that came speak, and the last of those that were goes.
            traffic.send_from(rolling.agents["two"])
            rolling.replace("one", kind, WAYS["one"][way])
            traffic.send_from(rolling.agents["one"])
    finally:
        traffic.end()
    expect(not traffic.errors, f"traffic: {traffic.errors[:3]}")
    rolling.note("traffic", {"events": len(traffic.sent), "queries": len(traffic.queries), "tags": traffic.tag_changes})
    try:
        with stage.about_time(patience=0):  # Serf always misses some, and nothing repairs them later
            stage.wait("every event arrives", rolling.everything_arrived, PUSH_PULL_SECONDS)
    except Failure:
        pass  # judged below, with all the others
    time.sleep(1.5)  # time for a second delivery to show up
    rolling.judge_events()
    rolling.judge_queries()
    rolling.judge_failures()

    def differing():
        """Tags that gossip missed come with push/pulls, one member at a time."""
        return [f"{name} at {viewer.name}: {members[name]['tags']}, {members[name]['status']}, not {traffic.tags[name]}"
                for viewer in rolling.agents.values() for members in [viewer.members()] for name in NAMES
                if members[name]["tags"] != traffic.tags[name] or members[name]["status"] != "alive"]
    stage.wait("everybody sees the last tags of everybody, alive", lambda: ((seen := differing()) == [], seen), 2 * PUSH_PULL_SECONDS)
    for name in NAMES:
        keyring = json.loads((stage.directory / name / "keyring").read_text())
        expect_equal(keyring, [rolling.key], f"keyring file of {name}")
    # The run must have had the traffic that it is about, on a slow machine as well.
    span = traffic.sent[-1] - traffic.sent[0]
    with stage.about_time():
        expect(len(traffic.sent) > 0.5 * span / EVENT_SECONDS, f"only {len(traffic.sent)} events in {span:.0f} s")
    expect(traffic.tag_changes >= 10, f"only {traffic.tag_changes} changes of tags")


@check(240)
def rolling_replacement(stage):
    """Six encrypted serf members become starling one by one and serf again, under traffic; nothing is doubled or accused."""
    roll(stage, ("serf", "starling"))


if os.environ.get("INTEROP_CONTROLS"):
    @check(240)
    def rolling_control(stage):
        """The same from serf to serf: what it loses, the replacement may lose."""
        roll(stage, ("serf", "serf"))

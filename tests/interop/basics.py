"""Joins, tags, user events, queries and keys between starling and Serf, with and without compression and encryption."""
import json
import threading
import time

from answers import acks_and_responses, expect_responses
from event_load import Connection, request
from harness import BOTH_WAYS, EACH_KIND, OTHER, Failure, check, expect, expect_equal, new_key

SETTINGS = {
    "plain": {},
    "uncompressed": {"compress": False},
    "encrypted": {"key": True},
    "encrypted-uncompressed": {"key": True, "compress": False},
}


def options_of(setting):
    options = dict(SETTINGS[setting])
    if options.get("key"):
        options["key"] = new_key()
    return options


def user_events(agent):
    return [(name, text) for _, name, _, text in agent.events("user")]


def expect_tags(stage, viewers, name, tags, seconds=10):
    for viewer in viewers:

        def probe():
            seen = viewer.members().get(name, {}).get("tags")
            return seen == tags, seen

        stage.wait(f"{viewer.name} sees the tags {tags} of {name}", probe, seconds)


def expect_events_once(stage, agents, expected, seconds=35):
    """Expects each agent's handler to run exactly once for each expected (name, payload line).

    Gossip is probabilistic. An event that it misses arrives with the next push/pull, which runs every 30 s.
    """
    expected = sorted(expected)
    for agent in agents:

        def probe():
            seen = sorted(user_events(agent))
            return len(seen) >= len(expected), f"{len(seen)} of {len(expected)} events"

        stage.wait(f"{agent.name} receives the events", probe, seconds)
    time.sleep(1.5)  # allow time for a duplicate delivery
    for agent in agents:
        seen = sorted(user_events(agent))
        if seen != expected:
            extra = [event for event in seen if seen.count(event) != expected.count(event)]
            raise Failure(
                f"{agent.name}: expected each event once, got {len(seen)} of {len(expected)}, with wrong counts: {extra[:4]}"
            )


@check(40, EACH_KIND)
def join_event_has_tags_set_right_after_join(stage, kind):
    """A member that changes a tag right after joining produces a member-join event with the new tag."""
    viewer = stage.started("starling", "viewer")
    late = stage.started(kind, "late", tags={"role": "old"})
    client = Connection(stage, late)  # waiting for a command could outlast the viewer's one-second coalescing period
    client.socket.sendall(request("join", {"Existing": [viewer.address], "Replay": False}))
    expect_equal(client.record(), {"Num": 1}, "the response to join")
    client.socket.sendall(request("tags", {"Tags": {"role": "new"}, "DeleteTags": []}))
    expect_equal(client.value()["Error"], "", "the RPC error from setting tags")

    def probe():
        rows = [(event, text) for event, _, _, text in viewer.events() if "late" in text]
        return bool(rows), rows

    stage.wait("the viewer's handler runs", probe, 15)
    event, text = probe()[1][0]
    expect_equal(event, "member-join", "first event about the new member")
    expect("role=new" in text, f"the join event lacks the new tag: {text!r}")


@check(40, BOTH_WAYS)
def join_command_forms_cluster(stage, joiner, target):
    """The join command connects a running agent to an agent of the other kind."""
    one = stage.started(target, "target", tags={"role": "db"})
    two = stage.started(joiner, "joiner", tags={"role": "web", "dc": "east"})
    output = two.do("join", one.address)
    expect_equal(output, "Successfully joined cluster by contacting 1 nodes.\n", "output of join")
    stage.expect_all_alive([one, two])
    for viewer in (one, two):
        members = viewer.members()
        for agent, tags in ((one, {"role": "db"}), (two, {"role": "web", "dc": "east"})):
            record = members[agent.name]
            expect_equal(record["addr"], f"{agent.address}:7946", f"address of {agent.name} at {viewer.name}")
            expect_equal(record["tags"], tags, f"tags of {agent.name} at {viewer.name}")
            expect_equal(
                record["protocol"], {"max": 5, "min": 2, "version": 5}, f"protocol of {agent.name} at {viewer.name}"
            )


@check(40, BOTH_WAYS)
def join_at_startup_is_reported_once(stage, joiner, target):
    """-join and -retry-join connect at startup, and each agent reports every member-join once."""
    one = stage.started(target, "target")
    two = stage.started(joiner, "joiner", join=[one])
    late = stage.started(joiner, "late", args=[f"-retry-join={one.address}", "-retry-interval=1s"])
    stage.expect_all_alive([one, two, late])
    stage.wait(
        "the joiner logs the completed join",
        lambda: ("Join completed. Synced with 1 initial agents" in two.log(), two.log()[:600]),
        5,
    )
    for agent in (one, two, late):
        expected = sorted(("member-join", other.name) for other in (one, two, late))
        stage.wait(
            f"{agent.name} reports every join once",
            lambda: (sorted(agent.member_events()) == expected, agent.member_events()),
            10,
        )


@check(40, EACH_KIND)
def join_of_unreachable_address_fails(stage, kind):
    """If no peer is reachable, the join command prints an error and exits with 1. An agent with -join also exits with 1."""
    one = stage.started(kind, "alone")
    done = one.cli("join", stage.addresses.take(), as_serf=True)
    expect_equal(done.returncode, 1, "exit status of join")
    expect(done.stdout.startswith("Error joining the cluster: "), f"output of join: {done.stdout[:200]}")
    two = stage.agent(kind, "lost", args=[f"-join={stage.addresses.take()}"])
    two.start(wait=False)
    two.expect_exit(1, 20)


@check(90, {f"{kind}-{setting}": (kind, setting) for kind in ("starling", "serf") for setting in SETTINGS})
def basic_operations_work(stage, first, setting):
    """Join, tags, events, queries and leave work in a cluster of three with one compression and encryption setting."""
    options = options_of(setting)
    one = stage.started(first, "one", tags={"role": "one", "padding": "x" * 200}, **options)
    two = stage.started(OTHER[first], "two", join=[one], tags={"role": "two", "padding": "x" * 200}, **options)
    three = stage.started(OTHER[first], "three", join=[two], **options)
    agents = [one, two, three]
    stage.expect_all_alive(agents)
    expect_tags(stage, agents, "one", {"role": "one", "padding": "x" * 200})
    encrypted = "true" if options.get("key") else "false"
    expect_equal(
        json.loads(one.cli("info", "-format=json", as_serf=True).stdout)["serf"]["encrypted"],
        encrypted,
        "the encrypted field of info",
    )

    one.do("tags", "-set", "role=changed", "-delete", "padding")
    two.do("tags", "-set", "more=things")
    expect_tags(stage, agents, "one", {"role": "changed"})
    expect_tags(stage, agents, "two", {"role": "two", "padding": "x" * 200, "more": "things"})

    expected = []
    for agent in agents:
        for payload in ("", "small", "long " * 80):
            agent.do("event", "-coalesce=false", f"from-{agent.name}", payload)
            expected.append((f"from-{agent.name}", payload + ";" if payload else ""))
    expect_events_once(stage, agents, expected)
    expect_query_answered(agents, origin=one)
    expect_query_answered(agents, origin=two)

    two.do("leave")
    two.expect_exit(0, 10)
    stage.expect_status([one, three], "two", "left", 10)


def expect_query_answered(agents, origin, by=None):
    """Expects an ack and a handler response from every agent to an unfiltered query."""
    names = [agent.name for agent in agents]
    expect_responses(
        origin,
        ["whoami"],
        names,
        {name: f"i am {name}\n" for name in names},
        f"a query by {origin.name}",
        seconds=2,
        by=by,
    )


@check(90, BOTH_WAYS)
def events_are_delivered_once(stage, sender, receiver):
    """Each of 40 events is delivered exactly once to every member, despite retransmission and push/pull."""
    one, two = stage.pair(sender, receiver)
    three = stage.started(receiver, "third", join=[one])
    stage.expect_all_alive([one, two, three])
    expected = []
    for number in range(40):
        one.do("event", "-coalesce=false", f"deploy-{number % 5}", f"payload {number}")
        expected.append((f"deploy-{number % 5}", f"payload {number};"))
    expect_events_once(stage, [one, two, three], expected)
    times = [int(ltime) for _, _, ltime, _ in two.events("user")]
    expect_equal(len(set(times)), 40, "number of distinct Lamport times")
    # A second join must not replay events that were already delivered.
    three.do("join", one.address)
    expect_events_once(stage, [one, two, three], expected)


@check(90, BOTH_WAYS)
def coalesced_events_deliver_only_the_last(stage, sender, receiver):
    """Of several coalescable events with the same name, only the last is delivered."""
    one, two = stage.pair(sender, receiver)
    client = Connection(stage, one)
    # One write, because a stall between two requests could outlast the receiver's coalescing period.
    events = [{"Name": "restart", "Payload": str(number), "Coalesce": True} for number in range(6)]
    client.socket.sendall(b"".join(request("event", event) for event in events))
    expect_equal({client.value()["Error"] for _ in events}, {""}, "the errors of the events")
    for agent in (one, two):
        stage.wait(
            f"{agent.name} receives the last event",
            lambda: (("restart", "5;") in user_events(agent), user_events(agent)),
            35,
        )
    time.sleep(1.5)
    expect_equal(user_events(two), [("restart", "5;")], "events at the receiver")


@check(90, BOTH_WAYS)
def past_events_are_delivered_only_with_replay(stage, joiner, target):
    """A join with -replay delivers each past event once. A join without -replay delivers none."""
    one = stage.started(target, "target")
    companion = stage.started(target, "companion", join=[one])
    stage.expect_all_alive([one, companion])
    for number in range(3):
        one.do("event", "-coalesce=false", "old", str(number))
    stage.wait("the old events are delivered", lambda: (len(user_events(companion)) == 3, user_events(companion)), 35)
    time.sleep(2.5)  # let gossip finish, or it could deliver the events to a member that is still joining
    no_replay = stage.started(joiner, "no-replay")
    replaying = stage.started(joiner, "replay")
    no_replay.do("join", one.address)
    replaying.do("join", "-replay", one.address)
    stage.wait("the old events are replayed", lambda: (len(user_events(replaying)) >= 3, user_events(replaying)), 10)
    one.do("event", "-coalesce=false", "new", "3")
    stage.wait("the new event arrives", lambda: (("new", "3;") in user_events(no_replay), user_events(no_replay)), 35)
    expect_events_once(stage, [replaying], [("old", f"{number};") for number in range(3)] + [("new", "3;")])
    expect_equal(user_events(no_replay), [("new", "3;")], "events without -replay")


@check(60)
def query_reaches_serf_members_through_starling(stage):
    """A query reaches both Serf members when they joined through a starling member."""
    one = stage.started("serf", "one")
    through = stage.started("starling", "through", join=[one])
    two = stage.started("serf", "two", join=[through])
    stage.expect_all_alive([one, through, two])

    def both_respond():
        acks, responses = acks_and_responses(one, "-timeout=2s", "whoami")
        return {"one", "two"} <= set(acks) and {
            "one": "i am one\n",
            "two": "i am two\n",
        }.items() <= responses.items(), (acks, responses)

    stage.wait("both Serf members respond", both_respond, 5)


@check(60, BOTH_WAYS)
def query_filters_and_relays_work(stage, origin, other):
    """Query filters, acks, relays and responses work between starling and Serf."""
    one = stage.started(origin, "one", tags={"role": "web"})
    two = stage.started(other, "two", join=[one], tags={"role": "db"})
    three = stage.started(other, "three", join=[one], tags={"role": "web"})
    agents = [one, two, three]
    stage.expect_all_alive(agents)
    expect_query_answered(agents, one)
    expect_query_answered(agents, two)

    for what, arguments, acks, answers in (
        ("to one node", ["-node=two"], ["two"], ["two"]),
        ("by tag", ["-tag=role=web"], ["one", "three"], ["one", "three"]),
        ("with no match", ["-tag=role=missing"], [], []),
        ("without acks", ["-no-ack", "-node=three"], [], ["three"]),
        ("with relays", ["-relay-factor=1"], ["one", "three", "two"], ["one", "three", "two"]),
    ):
        expect_responses(one, [*arguments, "whoami"], acks, answers, f"query {what}")

    # The handlers of both kinds receive the query's name and payload.
    def delivered():
        one.do("query", "-timeout=1s", "shout", "loud")
        seen = {agent.name: [(name, text) for _, name, _, text in agent.events("query")][-3:] for agent in agents}
        return all(("shout", "loud;") in queries for queries in seen.values()), seen

    stage.wait("all handlers receive the query", delivered, 5)


@check(45, EACH_KIND)
def reachability_and_rtt_succeed(stage, origin):
    """Every member acks the reachability query, and probes exchange coordinates."""
    one, two = stage.pair(origin, OTHER[origin])
    stage.wait(
        "all members are reachable",
        lambda: ("Successfully contacted all live nodes" in (seen := one.cli("reachability").stdout), seen),
        10,
    )
    for agent in (one, two):

        def probe():
            done = agent.cli("rtt", one.name, two.name)
            return done.returncode == 0 and "rtt: " in done.stdout, done.stdout

        stage.wait(f"{agent.name} knows both coordinates", probe, 15)


@check(45, BOTH_WAYS)
def different_keys_cannot_join(stage, first, second):
    """A join with a different key or no key fails in both directions and leaves the member lists unchanged."""
    one = stage.started(first, "one", key=new_key())
    two = stage.started(second, "two", key=new_key())
    three = stage.started(second, "three")
    for outsider in (two, three):
        done = outsider.cli("join", one.address)
        expect_equal(done.returncode, 1, f"exit status of join by {outsider.name}")
        done = one.cli("join", outsider.address)
        expect_equal(done.returncode, 1, f"exit status of join to {outsider.name}")
    stage.expect_all_alive([one], names=["one"])
    stage.expect_all_alive([two], names=["two"])
    stage.expect_all_alive([three], names=["three"])


@check(60, BOTH_WAYS)
def keyring_files_with_shared_primary_interoperate(stage, first, second):
    """Members whose keyrings share the primary key form a cluster. A key that only one member has does not allow a join."""
    shared, own = new_key(), new_key(16)
    agents = []
    for name, kind, keys in (("one", first, [shared]), ("two", second, [shared, own]), ("three", first, [shared])):
        ring = stage.directory / f"{name}.keyring"
        ring.write_text(json.dumps(keys))
        agents.append(stage.started(kind, name, join=agents[:1], args=[f"-keyring-file={ring}"]))
    stage.expect_all_alive(agents)
    agents[1].do("event", "-coalesce=false", "sealed", "with a shared key")
    expect_events_once(stage, agents, [("sealed", "with a shared key;")])
    outsider = stage.started(second, "outsider", key=own)
    expect_equal(outsider.cli("join", agents[0].address).returncode, 1, "exit status of a join without the shared key")


def change_keys(stage, agent, *step):
    """Runs a `keys` operation until it succeeds on all members. Retries cover members that missed the query or responded late."""

    def succeeded():
        done = agent.cli("keys", *step)
        return done.returncode == 0, done.stdout

    stage.wait(f"keys {step[0]} succeeds on all members", succeeded, 20)


@check(
    90,
    {
        f"{bytes_count}-bytes-{kind}": (kind, bytes_count)
        for kind, bytes_count in (("starling", 16), ("serf", 24), ("starling", 32))
    },
)
def keys_rotate_and_update_keyring_files(stage, origin, bytes_count):
    """One member installs, uses and removes a key in a mixed cluster, and every keyring file is updated."""
    old, new = new_key(bytes_count), new_key(bytes_count)
    agents = []
    for name, kind in (("one", origin), ("two", OTHER[origin]), ("three", OTHER[origin])):
        ring = stage.directory / f"{name}.keyring"
        ring.write_text(json.dumps([old]))
        agents.append(stage.started(kind, name, join=agents[:1], args=[f"-keyring-file={ring}"]))
    stage.expect_all_alive(agents)
    one = agents[0]

    def expect_keys(*keys):
        def listed():
            seen = {
                line.split()[0]: line.split()[1]
                for line in one.cli("keys", "-list").stdout.splitlines()
                if line and not line.startswith("==>")
            }
            return seen == dict.fromkeys(keys, "[3/3]"), seen

        stage.wait(f"all members have {len(keys)} keys", listed, 10)

    expect_keys(old)
    change_keys(stage, one, "-install", new)
    expect_keys(old, new)
    done = one.cli("keys", "-remove", old)
    expect_equal(done.returncode, 1, "exit status of removing the primary key")
    change_keys(stage, one, "-use", new)
    change_keys(stage, one, "-remove", old)
    expect_keys(new)
    for agent in agents:
        expect_equal(
            json.loads((stage.directory / f"{agent.name}.keyring").read_text()), [new], f"keyring file of {agent.name}"
        )
    agents[1].do("event", "-coalesce=false", "after", "rotation")
    expect_events_once(stage, agents, [("after", "rotation;")])


@check(120, {f"ask-{kind}": (kind,) for kind in ("starling", "serf")})
def keys_rotate_without_losing_events(stage, origin):
    """With an event every 50 ms throughout a key rotation, every member of either kind receives every event."""
    old, new = new_key(32), new_key(32)
    agents = []
    for name, kind in (("one", origin), ("two", OTHER[origin]), ("three", origin), ("four", OTHER[origin])):
        ring = stage.directory / f"{name}.keyring"
        ring.write_text(json.dumps([old]))
        agents.append(stage.started(kind, name, join=agents[:1], args=[f"-keyring-file={ring}"]))
    stage.expect_all_alive(agents)
    stop, sent = threading.Event(), []

    def send():
        while not stop.wait(0.05):
            number = len(sent)
            agents[number % len(agents)].do("event", "-coalesce=false", f"load-{number}")
            sent.append(number)

    def expect_more(count):  # count events rather than seconds: a busy machine sends slowly
        expected = len(sent) + count
        stage.wait(f"{count} more events are sent", lambda: (len(sent) >= expected, len(sent)), 20)

    sender = threading.Thread(target=send)
    sender.start()
    try:
        for step in ("-install", new), ("-use", new), ("-remove", old):
            expect_more(8)
            change_keys(stage, agents[0], *step)
        expect_more(8)
    finally:
        stop.set()
        sender.join()
    expect_events_once(stage, agents, [(f"load-{number}", "") for number in sent], seconds=60)

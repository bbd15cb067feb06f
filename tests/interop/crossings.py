"""Runs both command-line clients against both agents and compares their output and exit status."""
import json
import re
import signal

from harness import BINARIES, EACH_KIND, KINDS, OTHER, Failure, check, expect, expect_equal
from basics import expect_query_answered


def sorted_tags(row):
    """Sorts the comma-separated tags in a row of `members`, whose order is unspecified."""
    return re.sub(r"\S+=\S+", lambda match: ",".join(sorted(match[0].split(","))), row)


def normalized(text):
    """Sorts rows and tags, and strips trailing padding, which the last row lacks."""
    return "\n".join(sorted(sorted_tags(line).rstrip() for line in text.splitlines()))


def without_product_name(text):
    """Replaces the product name with a placeholder."""
    return re.sub("(?i)starling|serf", "PRODUCT", text)


def both(agent, command, *arguments, **options):
    """Runs a command with each client. Returns the results by kind."""
    return {by: agent.cli(command, *arguments, by=by, as_serf=True, **options) for by in KINDS}


def expect_same(results, what, change=lambda text: text):
    ours, theirs = results["starling"], results["serf"]
    expect_equal(
        (ours.returncode, change(ours.stdout), change(ours.stderr)),
        (theirs.returncode, change(theirs.stdout), change(theirs.stderr)),
        what,
    )


@check(60, EACH_KIND)
def members_output_matches_serf(stage, kind):
    """The text and JSON output of `members` is identical for every filter, apart from ordering."""
    one = stage.started(kind, "one", tags={"role": "web", "dc": "east"})
    two = stage.started(OTHER[kind], "a-longer-name", join=[one], tags={"role": "db"})
    three = stage.started(kind, "bare", join=[one])
    stage.expect_all_alive([one, two, three])
    for arguments in (
        [],
        ["-detailed"],
        ["-name=one"],
        ["-name=.*n.*"],
        ["-status=alive"],
        ["-status=failed"],
        ["-tag=role=web"],
        ["-tag=role=w.*", "-tag=dc=east"],
        ["-tag=role="],
        ["-role=db"],
        ["-name=missing"],
        ["-format=xml"],
        ["-name=("],
        ["-nonsense"],
    ):
        results = both(one, "members", *arguments)
        if arguments == ["-nonsense"]:
            for by, done in results.items():
                expect_equal(done.returncode, 1, f"{by}: exit status of a bad flag")
                expect("flag provided but not defined: -nonsense" in done.stderr, f"{by}: {done.stderr[:200]}")
            continue
        expect_same(results, f"members {' '.join(arguments)}", normalized)
    for arguments in ([], ["-detailed"], ["-name=bare"], ["-name=missing"]):
        texts = {by: done.stdout for by, done in both(one, "members", "-format=json", *arguments).items()}
        values = {
            by: sorted((json.loads(text)["members"] or []), key=lambda member: member["name"])
            for by, text in texts.items()
        }
        expect_equal(values["starling"], values["serf"], f"members -format=json {arguments}")
        if "missing" in str(arguments) or "bare" in str(arguments):
            expect_equal(texts["starling"], texts["serf"], "JSON text of members")
    expect_equal(normalized(one.do("members")), normalized(three.do("members", by=OTHER[kind])), "text at two members")


@check(60, EACH_KIND)
def error_output_matches_serf(stage, kind):
    """For invalid commands, both clients print the same message and exit with the same status."""
    agent = stage.started(kind, "agent")
    full_text = [
        ("event",),
        ("force-leave", "no-such-member"),
        ("tags", "-set", "broken"),
        ("query",),
        ("query", "-format=z", "load"),
        ("query", "-relay-factor=256", "load"),
        ("query", "_serf_ping_x"),
        ("event", "-coalesce", "big", "x" * 600),
        ("rtt", "missing"),
        ("rtt", "a", "b", "c"),
        ("keys", "-list"),
        ("keys", "-install", "short"),
        ("keys", "-use", "AAAAAAAAAAAAAAAAAAAAAA=="),
        ("keys", "-list", "-use", "x"),
        ("monitor", "-log-level=nonsense"),
        ("info", "-format=xml"),
        ("join", "127.0.0.1:1"),
    ]

    def first_line(text):
        # The first paragraph is the message. Client-specific help may follow.
        return text.split("\n\n")[0].strip().removeprefix("==> ")

    for command, *arguments in full_text:
        results = both(agent, command, *arguments)
        ours, theirs = results["starling"], results["serf"]
        what = f"{command} {' '.join(arguments)[:40]}"
        expect_equal(ours.returncode, theirs.returncode, f"exit status of {what}")
        expect_equal(
            without_product_name(first_line(ours.stdout)),
            without_product_name(first_line(theirs.stdout)),
            f"message of {what}",
        )
        expect_equal(bool(ours.stderr.strip()), bool(theirs.stderr.strip()), f"whether {what} writes to stderr")
    for command in (
        ("event", "a", "b", "c"),
        ("force-leave",),
        ("tags",),
        ("join",),
        ("nonsense",),
        (),
        ("members", "-help"),
        ("-nonsense",),
        ("event", "-h"),
    ):
        results = {by: stage.run([stage.as_serf(by), *command]) for by in KINDS}
        ours, theirs = results["starling"], results["serf"]
        what = "starling " + " ".join(command)
        expect_equal(ours.returncode, theirs.returncode, f"exit status of {what}")
        for stream in ("stdout", "stderr"):
            expect_equal(
                bool(getattr(ours, stream).strip()),
                bool(getattr(theirs, stream).strip()),
                f"whether {what} writes to {stream}",
            )
    agent.kill()
    for command in (
        ("members",),
        ("event", "x"),
        ("info",),
        ("leave",),
        ("query", "x"),
        ("monitor",),
        ("reachability",),
    ):
        results = both(agent, *command)
        expect_same(results, f"{command[0]} without an agent", without_product_name)


@check(60)
def event_has_the_default_of_serf_only_under_its_name(stage):
    """`event` coalesces as Serf's client does if the program is invoked as `serf`."""
    agent, link = stage.started("starling"), stage.as_serf("starling")
    linked = stage.run([link, "event", f"-rpc-addr={agent.rpc}", "purge"])
    expect_same({"starling": linked, "serf": agent.cli("event", "purge", by="serf")}, "event under the name serf")
    expect_equal(agent.do("event", "purge"), "Event 'purge' dispatched! Coalescing enabled: false\n", "event")


@check(90, EACH_KIND)
def commands_work_on_agent_of_other_kind(stage, kind):
    """Every command of one kind's client works on the other kind's agent."""
    one = stage.started(kind, "one")
    two = stage.started(OTHER[kind], "two")
    by = OTHER[kind]
    expect_equal(one.do("join", two.address, by=by), "Successfully joined cluster by contacting 1 nodes.\n", "join")
    stage.expect_all_alive([one, two])
    expect_equal(
        one.do("event", "-coalesce=false", "deploy", "v1", by=by),
        "Event 'deploy' dispatched! Coalescing enabled: false\n",
        "event",
    )
    stage.wait("the event arrives", lambda: (len(two.events("user")) == 1, two.events("user")), 30)
    expect_equal(one.do("tags", "-set", "a=1", "-set", "b=2", by=by), "Successfully updated agent tags\n", "tags")
    expect_equal(one.do("tags", "-delete", "a", by=by), "Successfully updated agent tags\n", "tags")
    stage.wait("the tags arrive", lambda: (two.members()["one"]["tags"] == {"b": "2"}, two.members()["one"]), 8)
    expect_query_answered([one, two], one, by=by)

    def shown():
        lines = one.do("query", "-timeout=1s", "-node=one", "whoami", by=by).splitlines()
        return [lines[0], *sorted(lines[1:3]), *lines[3:]] == [  # the ack and the response arrive in either order
            "Query 'whoami' dispatched",
            "Ack from 'one'",
            "Response from 'one': i am one",
            "Total Acks: 1",
            "Total Responses: 1",
        ], lines

    stage.wait("the query prints the expected text", shown, 5)
    stage.wait(
        "all members are reachable",
        lambda: ("Successfully contacted all live nodes" in (seen := one.cli("reachability", by=by).stdout), seen),
        10,
    )
    done = one.cli("force-leave", "missing", by=by, as_serf=True)
    expect_equal((done.returncode, done.stdout), (0, ""), "force-leave")
    expect_equal(one.do("leave", by=by), "Graceful leave complete\n", "leave")
    one.expect_exit(0, 10)
    stage.expect_status([two], "one", "left", 10)


@check(45, EACH_KIND)
def info_output_matches_serf(stage, kind):
    """`info` has the same keys and format with both clients and both agents."""
    one = stage.started(kind, "one", tags={"role": "web"})
    two = stage.started(OTHER[kind], "two", join=[one], tags={"role": "db"})
    stage.expect_all_alive([one, two])

    def keys(agent, by):
        value = json.loads(agent.cli("info", "-format=json", by=by, as_serf=True).stdout)
        runtime = {"goroutines"}  # implementation-specific, like the "starling" group
        return {
            group: sorted(set(fields) - runtime)
            for group, fields in value.items()
            if group not in ("event_handlers", "starling")
        }, value

    expected, value = keys(one, kind)
    for agent in (one, two):
        for by in KINDS:
            seen, _ = keys(agent, by)
            expect_equal(seen, expected, f"groups and keys of info at a {agent.kind} agent by {by}")
    expect_equal(value["serf"]["members"], "2", "members")
    expect_equal(value["serf"]["encrypted"], "false", "encrypted")
    expect_equal(value["agent"], {"name": "one"}, "agent")
    expect_equal(value["tags"], {"role": "web"}, "tags")

    def stable_lines(text):
        text = re.sub(r"^starling:\n(\t.*\n)*", "", text, flags=re.M)  # these counters change between two calls
        return "\n".join(
            line
            for line in text.splitlines()
            if not re.match(r"\t(goroutines|health_score|member_time|[a-z]+_queue) = ", line)
        )

    expect_same(both(one, "info"), "info as text", stable_lines)


@check(45)
def version_and_keygen_match_serf(stage):
    """`version` and `keygen` work without an agent."""
    for kind in KINDS:
        for words in (["version"], ["-v"], ["--version"]):
            done = stage.run([stage.as_serf(kind), *words])
            expect_equal(done.returncode, 0, f"exit status of {kind} {words[0]}")
            lines = done.stdout.splitlines()
            expect_equal(lines[1:], ["Agent Protocol: 5 (Understands back to: 2)"], f"second line of {kind} {words[0]}")
        keys = set()
        for _ in range(3):
            done = stage.run([BINARIES[kind], "keygen"])
            expect(
                done.returncode == 0 and re.fullmatch(r"[A-Za-z0-9+/]{43}=\n", done.stdout), f"{kind} keygen: {done}"
            )
            keys.add(done.stdout)
        expect_equal(len(keys), 3, "number of distinct keys")


@check(60, EACH_KIND)
def startup_banner_matches_serf(stage, kind):
    """Both agents print the same startup banner."""
    plain = {}
    for each in (kind, OTHER[kind]):
        peer = stage.started(each, f"{each}-peer", handle=None)
        address = stage.addresses.take()
        agent = stage.started(each, join=[peer], handle=None, args=[f"-advertise={address}:7946"], address=address)
        stage.wait("the agent is up", lambda: ("Log data will now stream in" in agent.log(), agent.log_tail()), 10)
        log = agent.log().split("Log data will now stream in")[0]
        log = log.replace(address, "ADDRESS").replace(agent.name, "NAME")
        # Ignore the lines that only starling prints.
        plain[each] = "".join(
            line
            for line in without_product_name(log).splitlines(True)
            if not re.match(" +(IO|Memory|Hosted members): ", line)
        )
        agent.do("leave")
        agent.expect_exit(0, 10)
    expect_equal(plain[kind], plain[OTHER[kind]], "start output")


def blocks(text):
    """Returns the events in the output of `monitor`, each as a frozenset of lines."""
    found, current = [], None
    for line in text.splitlines():
        if line == "Event Info:":
            current = []
            found.append(current)
        elif current is not None and line.startswith("\t"):
            current.append(line.strip())
        else:
            current = None
    return [frozenset(block) for block in found]


@check(60, EACH_KIND)
def monitor_output_matches_serf(stage, kind):
    """Both clients' `monitor` commands show the same events from one agent, and its log lines."""
    one, two = stage.pair(kind, OTHER[kind])
    monitors = {}
    for by in KINDS:
        monitors[by] = stage.spawn(
            [BINARIES[by], "monitor", f"-rpc-addr={one.rpc}", "-log-level=debug"], f"monitor-{by}"
        )
    greetings = 0

    def ready():  # a monitor subscribes to events only after it has printed the first log lines
        nonlocal greetings
        greetings += 1
        two.do("event", "-coalesce=false", "hello")
        texts = [(stage.directory / f"monitor-{by}").read_text() for by in KINDS]
        return all("[" in text and 'Name: "hello"' in text for text in texts), texts

    stage.wait("both monitors show the agent's log and its events", ready, 10)
    two.do("event", "-coalesce=false", "deploy", "p")
    two.do("event", "-coalesce=false", "empty")
    origin = one if kind == "serf" else two
    origin.do("query", "-timeout=1s", "load", "now")
    three = stage.started(kind, "three", join=[one])
    expected = {
        "user deploy": {
            'Event: "user"',
            'Name: "deploy"',
            "Payload: []byte{0x70}",
            "Coalesce: false",
            f"LTime: {greetings + 1}",
        },
        "user empty": {'Event: "user"', 'Name: "empty"', "Coalesce: false", f"LTime: {greetings + 2}"},
        "query": {'Event: "query"', 'Name: "load"', "Payload: []byte{0x6e, 0x6f, 0x77}"},
        "member-join": {'Event: "member-join"'},
    }

    def shown():
        missing = [
            f"{what} at {by}"
            for by in KINDS
            for what, lines in expected.items()
            if not any(lines <= block for block in blocks((stage.directory / f"monitor-{by}").read_text()))
        ]
        return not missing, missing

    stage.wait("both monitors show every event", shown, 12)
    for by, process in monitors.items():
        process.send_signal(signal.SIGINT)
        expect_equal(process.wait(timeout=60), 0, f"exit status of {by} monitor")

    def comparable(by):
        return sorted(
            sorted(block)
            for block in blocks((stage.directory / f"monitor-{by}").read_text())
            if not any("member-" in line or "hello" in line for line in block)
        )

    expect_equal(comparable("starling"), comparable("serf"), "events shown")
    # A monitor exits with status 1 when its agent dies.
    last = stage.spawn([BINARIES[OTHER[kind]], "monitor", f"-rpc-addr={three.rpc}"], "monitor-last")

    def shows_events():
        two.do("event", "-coalesce=false", "hello")
        text = (stage.directory / "monitor-last").read_text()
        return 'Name: "hello"' in text, text

    stage.wait("the monitor shows events", shows_events, 8)
    three.kill()
    expect_equal(last.wait(timeout=60), 1, "exit status of a monitor whose agent crashed")
    expect(
        "Remote side ended the monitor!" in (stage.directory / "monitor-last").read_text(),
        "the monitor did not report why it exited",
    )


@check(45, EACH_KIND)
def rpc_auth_requires_the_token(stage, kind):
    """With rpc_auth, an agent serves clients of either kind only if they pass the token by flag or environment variable."""
    agent = stage.agent(kind, "guarded", config={"rpc_auth": "secret"})
    agent.start(wait=False)
    stage.wait("the agent responds", lambda: (agent.cli("members", "-rpc-auth=secret").returncode == 0, None), 15)
    for by in KINDS:
        expect_equal(agent.cli("members", "-rpc-auth=secret", by=by).returncode, 0, f"{by} with the token")
        done = agent.cli("members", by=by, environment={"SERF_RPC_AUTH": "secret"})
        expect_equal(done.returncode, 0, f"{by} with the token from the environment")
    expect_same(both(agent, "members", "-rpc-auth=wrong"), "members with a wrong token", without_product_name)
    expect_same(both(agent, "members"), "members without a token", without_product_name)
    expect_same(both(agent, "event", "x"), "event without a token", without_product_name)


@check(45)
def harness_fails_on_wrong_expectations(stage):
    """Tests the harness: deliberately wrong expectations about a running pair must raise Failure."""
    one, two = stage.pair()
    one.do("event", "-coalesce=false", "deploy", "v1")
    stage.wait("the event arrives", lambda: (len(two.events("user")) == 1, two.events("user")), 35)
    stage.extra_timeout = 0
    from basics import expect_events_once, expect_tags

    for what, wrong in {
        "status": lambda: stage.expect_status([two], one.name, "failed", 1),
        "absence": lambda: stage.expect_status([two], one.name, None, 1),
        "members": lambda: stage.expect_all_alive([one, two], 1, names=["missing", one.name]),
        "tags": lambda: expect_tags(stage, [two], one.name, {"a": "b"}, 1),
        "twice": lambda: expect_events_once(stage, [two], [("deploy", "v1;"), ("deploy", "v1;")], 1),
        "never": lambda: expect_events_once(stage, [two], [], 1),
        "other payload": lambda: expect_events_once(stage, [two], [("deploy", "v2;")], 1),
        "answers": lambda: expect_query_answered([], two),
        "output": lambda: expect_equal(one.do("event", "x"), "", "output of event"),
        "success": lambda: one.do("members", "-format=xml"),
        "exit": lambda: one.expect_exit(0, 0.2),
        "difference": lambda: expect_same({"starling": one.cli("members"), "serf": one.cli("info")}, "x"),
    }.items():
        try:
            wrong()
        except Failure:
            continue
        raise Failure(f"a wrong expectation did not fail: {what}")

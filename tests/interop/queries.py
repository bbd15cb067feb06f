"""Queries beyond the basics: regex filters, rejected responses, relays, size limits and unreachable members."""
from answers import acks_and_responses, expect_responses
from harness import BOTH_WAYS, EACH_KIND, OTHER, check, expect, expect_equal


@check(60, BOTH_WAYS)
def query_filters_select_members(stage, originator, other):
    """Only starling's command anchors a regex, a missing tag counts as empty, and all filters must match."""
    one = stage.started(originator, "one", tags={"role": "web-front", "dc": "east"})
    two = stage.started(other, "two", join=[one], tags={"role": "db"})
    three = stage.started(other, "three", join=[one], tags={"role": "web-back", "dc": "west"})
    stage.expect_all_alive([one, two, three])
    for filters, names in [
        (["-tag=role=^web"], ["one", "three"]),
        (["-tag=role=b-f"], ["one"]),
        (["-tag=role=db|front"], ["one", "two"]),
        (["-tag=dc=^$"], ["two"]),
        (["-tag=dc=.+"], ["one", "three"]),
        (["-tag=role=web", "-tag=dc=west"], ["three"]),
        (["-node=one", "-node=two", "-tag=role=web"], ["one"]),
        (["-tag=role=("], []),
    ]:
        expect_responses(one, [*filters, "whoami"], names, names, f"query with {filters}", seconds=0.9, by="serf")
    for role, names in {"web": [], "web|db|back": ["two"], "web-(front|b)": ["one"], "[(]|eb.*|[)]": []}.items():
        expect_responses(one, [f"-tag=role={role}", "whoami"], names, names, role, seconds=0.9, by="starling")
    listed = one.do("members", "-tag=role=web|db|back", by="starling")
    expect_equal([line.split()[0] for line in listed.splitlines()], ["two"], "members with a whole alternative")
    expect_responses(one, ["-node=unknown", "whoami"], [], [], "query of an unknown name", seconds=0.9, by="serf")


@check(60, EACH_KIND)
def query_response_needs_successful_handler(stage, kind):
    """A handler that fails, prints nothing or prints too much sends no response. Output that fits arrives unchanged."""
    handlers = [
        f"-event-handler=query:{name}={command}"
        for name, command in {
            "fails": "echo no; exit 3",
            "silent": "true",
            "large": "head -c 2000 /dev/zero | tr '\\0' x",
            "fits": "head -c 900 /dev/zero | tr '\\0' B",
            "echo": "cat; printf '%s' \"$SERF_EVENT $SERF_QUERY_NAME $SERF_QUERY_LTIME\" >&2",
        }.items()
    ]
    one = stage.started(kind, "one", args=handlers)
    two = stage.started(OTHER[kind], "two", join=[one])
    stage.expect_all_alive([one, two])
    for agent in (two, one):
        for name in ("fails", "silent", "large"):
            expect_responses(agent, [name], ["one", "two"], {}, f"responses to {name}", seconds=0.9)
        expect_responses(agent, ["fits"], ["one", "two"], {"one": "B" * 900}, "a long response")
        answers = {}

        def echoes():
            answers.update(acks_and_responses(agent, "-timeout=1500ms", "echo", "hello")[1])
            return "one" in answers, answers

        stage.wait("the handler echoes its input", echoes, 5)
        expect(answers["one"].startswith("hello\nquery echo "), f"unexpected handler input: {answers}")
        expect(int(answers["one"].split()[-1]) > 0, f"the Lamport time is not positive: {answers}")
    one.expect_logged("Failed to respond to query")


@check(60, EACH_KIND)
def query_relays_are_deduplicated(stage, kind):
    """Responses relayed by agents of the other kind reach the originator and are deduplicated."""
    agents = [stage.started(kind, "one")]
    for name in ("two", "three"):
        agents.append(stage.started(OTHER[kind], name, join=[agents[0]]))
    stage.expect_all_alive(agents)
    all_names = sorted(agent.name for agent in agents)
    for agent in agents:
        expect_responses(
            agent, ["-relay-factor=2", "whoami"], all_names, all_names, f"query with relays by {agent.name}"
        )
    stage.wait(
        "a relay logs the relayed response",
        lambda: (any("Relaying response to addr" in agent.log() for agent in agents), None),
        5,
    )


@check(60, EACH_KIND)
def query_over_size_limit_is_rejected(stage, kind):
    """The size limit applies to the encoded query. Both kinds reject it with the same error."""
    one = stage.started(kind, "one")
    for by in (kind, OTHER[kind]):
        done = one.cli("query", "load", "x" * 1000, by=by, as_serf=True)
        expect_equal(
            (done.returncode, done.stdout), (1, "Error sending query: query exceeds limit of 1024 bytes\n"), f"by {by}"
        )
    expect_responses(one, ["whoami", "x" * 800], ["one"], ["one"], "a long query")


@check(60, EACH_KIND)
def reachability_reports_missing_member(stage, originator):
    """Every live member acks the internal ping query, and a paused member is reported as missing."""
    one = stage.started(originator, "one")
    two = stage.started(OTHER[originator], "two", join=[one])
    three = stage.started(OTHER[originator], "three", join=[one])
    stage.expect_all_alive([one, two, three])
    for by in (originator, OTHER[originator]):
        stage.wait(
            f"the {by} client reaches all members",
            lambda: (
                (seen := one.cli("reachability", by=by).stdout)
                == "Total members: 3, live members: 3\nStarting reachability test...\n"
                "Successfully contacted all live nodes\n",
                seen,
            ),
            10,
        )

    def verbose():
        lines = one.cli("reachability", "-verbose").stdout.splitlines()
        acks = [f"\tAck from '{name}'" for name in ("one", "three", "two")]
        return sorted(lines[2:5]) == acks and lines[5].startswith("Query time: "), lines

    stage.wait("-verbose lists the acks and the query time", verbose, 10)

    def three_is_missing():  # after a few seconds, a paused member no longer counts as live
        three.pause()
        done = one.cli("reachability", seconds=20)
        three.resume()
        return (
            done.returncode == 1 and "Received less acks than live nodes! Missing acks from:\n\tthree\n" in done.stdout,
            done,
        )

    stage.wait("the paused member is reported as missing", three_is_missing, 10)

"""`starling bench` on real agents."""
import json

from harness import BINARIES, check, expect, expect_equal, new_key


def starling_cluster(stage, count, **options):
    agents = [stage.started("starling", "starling-1", **options)]
    agents += [
        stage.started("starling", f"starling-{number}", join=agents[:1], **options) for number in range(2, count + 1)
    ]
    stage.expect_all_alive(agents)
    return agents


def events_sent(agent):
    return int(json.loads(agent.do("info", "-format=json"))["starling"]["log_events_sent"])


@check(60)
def bench_reaches_every_starling_and_no_handler_or_serf_member(stage):
    """The command's counts agree with the engines' counters, for small events and for events that Serf could not carry."""
    key = new_key()
    starlings = starling_cluster(stage, 3, key=key)
    serf = stage.started("serf", "serf-1", join=starlings[:1], key=key)
    stage.expect_all_alive([*starlings, serf])
    accepted = 0
    for flags in (["-rate=3000"], ["-rate=6", "-size=200000"]):
        result = json.loads(starlings[0].do("bench", "-time=1s", "-senders=3", "-format=json", *flags, seconds=30))
        run = result["runs"][0]
        expect(run["accepted"] > 0, f"no event was accepted: {run}")
        expect_equal(
            {member["member"]: member["received"] for member in run["sample"]},
            {agent.name: run["accepted"] for agent in starlings},
            "events received",
        )
        accepted += run["accepted"]
    sent = [events_sent(agent) for agent in starlings]
    expect(all(sent) and sum(sent) == accepted, f"the agents sent {sent} events, but the command reported {accepted}")
    starlings[0].do("event", "-coalesce=false", "marker")
    for agent in (*starlings, serf):
        stage.wait(f"{agent.name} has handled the marker", lambda: (bool(agent.events("user")), agent.events()), 20)
        expect_equal(len(agent.events("user")), 1, f"user events handled by {agent.name}")


@check(60)
def bench_senders_stop_when_the_command_dies(stage):
    first, second = starling_cluster(stage, 2)
    command = stage.spawn(
        [BINARIES["starling"], "bench", f"-rpc-addr={first.rpc}", "-senders=2", "-time=10m"], "bench.log"
    )
    stage.wait("the second agent sends", lambda: (events_sent(second) > 0, "no events"), 20)
    command.kill()
    stage.wait("another run is accepted", lambda: (first.cli("bench", "-time=100ms").returncode == 0, "refused"), 20)
    sent = events_sent(second)
    stage.hold("the second agent sends nothing", lambda: (events_sent(second) == sent, "more events"), 1)


@check(90)
def bench_names_the_byte_rate_as_the_limit(stage):
    first, _ = starling_cluster(stage, 2, args=["-event-rate-limit=2000000"])
    result = json.loads(first.do("bench", "-rate=4000", "-size=1000", "-time=1s", "-format=json", seconds=60))
    expect_equal(result["limit"], {"kind": "rate_limit", "member": first.name}, "the limit")

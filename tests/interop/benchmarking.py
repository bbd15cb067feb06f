"""`starling bench` on real agents."""
import json
import os
import signal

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
    expect_equal(result["series"][0]["limit"], {"kind": "rate_limit", "member": first.name}, "the limit")


def bench_runs(agent, *flags, status=0):
    done = agent.cli("bench", "-time=500ms", "-format=json", *flags, seconds=90)
    expect_equal(done.returncode, status, f"exit status after {done.stdout}")
    return json.loads(done.stdout)["runs"]


@check(150)
def bench_measures_each_mode_and_runs_no_handler(stage):
    handled = stage.directory / "ordered"
    args = ["-event-gossip=*=count", f"-event-handler=ordered=echo $SERF_USER_EVENT >>{handled}"]
    agents = starling_cluster(stage, 2, args=args)
    sequencer = ["-sequencer=all", f"-journal={stage.directory / 'journal'}"]
    agents.append(stage.started("starling", "sequencer", join=agents[:1], args=sequencer))
    stage.expect_all_alive(agents)
    first, load = agents[0], ["-rate=60", "-senders=3"]
    runs = bench_runs(first, "-gossip=hops,count,compare", *load)
    expect_equal([events_sent(agent) for agent in agents[:2]], [0, 0], "events in the sender logs")
    expect(runs[1]["copies"] > 2 * runs[2]["copies"] > 0, f"count must send more copies than compare: {runs}")
    runs += bench_runs(first, *load)
    expect_equal([events_sent(agent) for agent in agents[:2]], [10, 10], "events in the sender logs")
    first.do("event", "-order=total", "-timeout=30s", "before", seconds=40)
    runs += bench_runs(first, "-order=all", "-force", *load)
    modes = "hops count compare log fifo causal time total".split()
    expect_equal([(run["mode"], run["received"]) for run in runs], [(mode, 90) for mode in modes], "deliveries")
    expect(runs[6]["latency_ms"]["p50"] > 500, f"time order did not hold its events: {runs[6]}")
    after = json.loads(first.do("event", "-order=total", "-format=json", "after"))
    expect(after["id"].endswith("-32"), f"the journal must have 30 benchmark events: {after}")
    stage.wait("the ordered handlers have run", lambda: (handled.read_text().count("after") == 2, "not yet"), 20)
    expect_equal(handled.read_text().split(), ["before"] * 2 + ["after"] * 2, "events of the ordered handlers")
    for agent in agents:
        stage.wait(f"{agent.name} has handled both events", lambda: (len(agent.events("user")) >= 2, "not yet"), 20)
        expect_equal([event[1] for event in agent.events("user")], ["before", "after"], "user events handled")


@check(90)
def bench_gossips_to_serf_members_only_with_force(stage):
    first, second = starling_cluster(stage, 2)
    serf = stage.started("serf", "serf-1", join=[first])
    stage.expect_all_alive([first, second, serf])
    refused = first.cli("bench", "-gossip=count")
    expect(refused.returncode == 1 and "add -force" in refused.stderr, refused.stderr)
    expect_equal(serf.events("user"), [], "events at the Serf member")
    bench_runs(first, "-gossip=count", "-order=fifo", "-rate=10", "-force")
    expect(b"user|_starling_bench|" in serf.event_file.read_bytes(), "the Serf member has handled no event")
    expect_equal(first.events("user") + second.events("user"), [], "events at the starling members")


@check(90)
def bench_names_the_limits_of_stop_rules(stage):
    first = stage.started("starling", "default")
    raised = stage.started("starling", "raised", join=[first], args=["-event-gossip-rate=2000"])
    stage.expect_all_alive([first, raised])
    large, small = bench_runs(first, "-gossip=hops", "-rate=1k", "-size=2k,24", status=1)
    expect_equal((large["accepted"], large["limit"]["kind"]), (0, "refusal"), "events too large to gossip")
    expect_equal(small["limit"], {"kind": "gossip_rate", "member": first.name}, "the limit")
    expect(small["accepted"] < 400, f"the rate limit did not apply: {small}")
    expect_equal(bench_runs(raised, "-gossip=hops", "-rate=1k", "-size=24")[0]["accepted"], 500, "accepted events")


@check(120)
def bench_removes_its_local_cluster_however_it_ends(stage):
    temporary, page = stage.directory / "tmp", stage.directory / "bench.html"
    temporary.mkdir()
    environment = os.environ | {"TMPDIR": str(temporary)}
    command = [BINARIES["starling"], "bench", "-local=2"]
    done = stage.run([*command, "-order=total", "-rate=100", "-time=200ms", f"-html={page}"], 60, env=environment)
    expect(done.returncode == 0 and "<svg" in page.read_text(), done.stdout)
    done = stage.run([*command, "-agent-flag=-mistyped"], env=environment)
    expect(done.returncode == 1 and "mistyped" in done.stderr, done.stderr)
    expect_equal(list(temporary.iterdir()), [], "remaining files")
    for number in (signal.SIGINT, signal.SIGKILL):
        log = stage.directory / f"{number.name}.log"
        process = stage.spawn([*command, "-time=10m"], log.name, env=environment)
        stage.wait("the load runs", lambda: ("accepted" in log.read_text(), log.read_text()), 30)
        expect(any(temporary.iterdir()), "the cluster has no directory")
        os.killpg(process.pid, number)
        # The directory is removed only after the last agent has exited.
        stage.wait("the cluster is gone", lambda: (not any(temporary.iterdir()), "files remain"), 20)

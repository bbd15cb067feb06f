"""Incidents on real agents: `status`, `top`, the handler event, the metric with its alert, and the web page."""
import json
import os
import random
import signal
import time

import consumers
import degraded_scenarios as scenarios
from browser import browser_for, expect_clean, expect_headline, take_screenshots
from cells_display import expect_output, expect_text, start_in
from detecting import await_heartbeats, others
from harness import check, expect, expect_equal
from routed_network import both_ways, one_way
from web import EXAMPLES, with_http

LOSS = "numgen random mod 10 < 3 drop"


def expect_incidents(stage, agent, titles, seconds):
    """Waits until `status` lists exactly these incidents. Returns the time that it took."""
    start = time.monotonic()

    def listed():
        report = json.loads(agent.cli("status", "-format=json", by="starling").stdout)
        return [f"{one['kind']} {one['subject']}" for one in report["open"]] == titles, report["open"]

    stage.wait(f"{agent.name} lists {titles}", listed, seconds)
    return time.monotonic() - start


def expect_alerts(stage, clients, subjects):
    """Expects that, on the current metrics of `clients`, the example rules fire only for incidents with these subjects."""
    series = []
    for number, client in enumerate(clients):
        for line in client.get("/metrics").splitlines():
            if line.startswith("starling_") and not line.startswith("starling_queue_age"):  # it is momentary
                name, value = line.rsplit(" ", 1)
                name, _, labels = name.partition("{")
                series.append(
                    {"series": f'{name}{{job="starling",instance="{number}",{labels or "}"}', "values": f"{value}x10"}
                )
    samples = [{"labels": f'{{alertname="StarlingIncident",subject="{one}"}}', "value": 1} for one in subjects]
    query = {"expr": "count by (alertname, subject) (ALERTS)", "eval_time": "9m", "exp_samples": samples}
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [query]}
    file = stage.directory / "real_test.yml"
    file.write_text(json.dumps({"rule_files": [str(EXAMPLES / "alerts.yml")], "tests": [test]}))
    promtool = consumers.program("prometheus", "usr/bin/promtool")
    done = stage.run([promtool.path, "test", "rules", str(file)], 60, env=promtool.environment)
    expect(done.returncode == 0, f"promtool: {(done.stdout + done.stderr)[:800]}")


@check(900 if "STARLING_INCIDENT_MEMBERS" in os.environ else 180)
def status_identifies_network_faults(stage):
    """A bystander's `status` has one incident per fault. With STARLING_INCIDENT_MEMBERS, it tries ten random faults."""
    members = int(os.environ.get("STARLING_INCIDENT_MEMBERS", 0))
    trial = scenarios.Trial(stage, "starling", 0, 60)
    for number in range(members or 12):
        trial.add(1, flags=["-detect=1s", f"-zone=z{number % 3}", f"-tag=rack=r{number % 6}"])
    agents = trial.start()
    faults = [("link", "down"), ("rack", "down"), ("host", "lossy")]
    if members:
        faults = random.sample(
            2 * [(scope, how) for scope in ("host", "rack", "link") for how in ("down", "lossy")], 10
        )
    times = []
    for scope, how in faults:
        at = random.randrange(len(agents)) if members else 0
        subject, some = {
            "host": (agents[at].name, [agents[at]]),
            "rack": (f"z{at % 3}/r{at % 6}", agents[at % 6 :: 6]),
            "link": (f"z{at % 2} and z2", agents[at % 2 :: 3]),
        }[scope]
        rest = agents[2::3] if scope == "link" else others(agents, *some)
        viewer = random.choice(others(agents, *some))
        expect_incidents(stage, viewer, [], 60)
        trial.inject(both_ways(some, rest) if how == "down" else one_way(*random.sample([some, rest], 2), LOSS))
        times.append(f"{scope}-{how} {expect_incidents(stage, viewer, [f'{scope}-{how} {subject}'], 45):.1f} s")
        trial.heal()
        trial.hold(25 if members else 0)
    return ", ".join(times)


@check(90)
def isolated_agent_runs_incident_handler_before_member_failed(stage):
    """Without -detect too, the isolation precedes the failures. A handler without a filter gets no incident."""
    trial = scenarios.Trial(stage, "starling", 0, 60)
    file, plain = stage.directory / "handled", stage.directory / "plain"
    script = f"echo $SERF_EVENT $STARLING_INCIDENT $STARLING_STATE >>{file}"
    peers = trial.add(2, flags=[])
    [alone] = trial.add(
        1,
        flags=[
            f"-event-handler=incident:isolated,member-failed={script}",
            f"-event-handler=echo $SERF_EVENT >>{plain}",
        ],
    )
    scenarios.start_all(trial.agents)
    file.touch()
    trial.inject(both_ways([alone], peers))
    stage.wait("the peers fail", lambda: ("member-failed" in (seen := file.read_text()), seen), 45)
    expect_equal(file.read_text().splitlines()[0], "incident isolated started", "the first event")
    expect_output(alone, "status", f"critical  {alone.name} is isolated", 3)
    expect("incident" not in plain.read_text(), "a handler without a filter has received an incident")


@check(120)
def incident_is_the_same_in_every_display(stage):
    """A killed rack is one incident everywhere. A page that opens later has it, with the failures."""
    pairs = [
        with_http(stage, name=f"Web-{number}", handle="", args=["-detect=2s", "-zone=eu", f"-tag=rack=r{number // 2}"])
        for number in range(6)
    ]
    agents, clients = map(list, zip(*pairs))
    for agent in agents:
        agent.start(others(agents[:1], agent))
    stage.expect_all_alive(agents)
    await_heartbeats(stage, agents)
    expect_output(agents[0], "status", "No incidents.")
    expect_alerts(stage, clients[:3], [])
    for agent in agents[4:]:
        agent.kill()
    for agent in agents[:3]:
        expect_incidents(stage, agent, ["rack-down eu/r2"], 20)
    expect_output(agents[0], "status", "Web-5 failed: ", 3)
    expect_output(agents[0], "top -count=1", "Rack eu/r2 is down")
    expect_alerts(stage, clients[:3], ["eu/r2"])
    page, address = browser_for(stage).page(), f"http://{clients[0].address}/"
    page.open(address + "#member=Web-4")
    expect_headline(stage, page, "Rack eu/r2 is down.", 10)
    expect_text(stage, page, "#failures", "Web-5 failed: ")
    expect_text(stage, page, "#labels", "eu/r1")
    expect_text(stage, page, "#chosen", "rack=r2")
    expect_text(stage, page, "#tiles", f"{agents[3].address}:")
    take_screenshots(stage, page, "incident")
    for text, found in (("web-1", "Web-1"), (f"{agents[3].address}:", "Web-3"), ("RACK=r0", "Web-0")):
        page.run(f"$('find').value = {text!r}; $('find').oninput()")
        expect_text(stage, page, "#chosen .rows", found)
        expect("Web-5" not in page.run("$('chosen').textContent"), f"the search for {text} finds other members")
    expect_clean(page, address)


@check(120)
def alerts_in_cells_fire_only_for_a_lost_zone(stage):
    """Cells of different sizes cause no alert. Every agent reports the loss of a zone and of its only service."""
    directory, client = start_in(stage, "eu-1", "directory-1", args=["-view=all"])
    europe = [start_in(stage, "eu-1", f"web-{number}", [directory]) for number in range(4)]
    lost = [start_in(stage, "us-1", f"db-{number}", [directory]) for number in range(2)]
    for agent, _ in europe + lost:
        stage.wait(
            f"{agent.name} lists no incident",
            lambda: ((done := agent.cli("status", by="starling")).returncode == 0, done.stdout),
            40,
        )
    stage.expect_all_alive([directory], names=[directory.name, *(agent.name for agent, _ in europe + lost)])
    expect_alerts(stage, [client, europe[0][1], lost[0][1]], [])
    for agent, _ in lost:
        agent.kill()
    for agent, _ in europe:
        expect_incidents(stage, agent, ["zone-down us", "service-down db"], 30)
    expect_alerts(stage, [client, europe[0][1]], ["db", "us"])


@check(60)
def status_lists_a_service_without_instances(stage):
    """An agent without DNS or HTTP has the incident until an instance is up."""
    agent = stage.started("starling", tags={"svc.web": "80 down"})
    expect_incidents(stage, agent, ["service-down web"], 20)
    agent.cli("tags", "-set", "svc.web=80", by="starling")
    expect_incidents(stage, agent, [], 20)


@check(60)
def default_detection_finds_a_crash_and_tolerates_a_pause(stage):
    """No agent has an option. Hosted members survive the pause of their gateway, and fail with its crash."""
    agents = [stage.started("starling")]
    agents.append(stage.started("starling", join=agents[:1]))
    gateway = stage.started("starling", join=agents[:1], args=["-host-members=device:3"])
    await_heartbeats(stage, [*agents, gateway])
    gateway.signal(signal.SIGSTOP)
    time.sleep(3)
    gateway.signal(signal.SIGCONT)
    time.sleep(3)
    report = json.loads(agents[0].cli("status", "-format=json", by="starling").stdout)
    expect_equal(report["failures"], [], "the failures after a pause")
    gateway.kill()
    for name in gateway.name, "device-0003":
        stage.expect_status(agents, name, "failed", 3)

"""The HTTP door as its readers take it: curl, and the real Prometheus with the files of examples/prometheus."""
import json
import re
import subprocess
import urllib.parse

import consumers
from harness import ROOT, Failure, check, expect, expect_equal

EXAMPLES = ROOT / "examples/prometheus"
TOKEN = "a token for checks"


class Door:
    """The HTTP port of an agent, asked by curl."""

    def __init__(self, stage, agent):
        self.stage, self.agent = stage, agent
        self.address = f"{agent.address}:7380"
        self.curl = consumers.program("curl", "usr/bin/curl")

    def ask(self, path, *arguments, seconds=15):
        """(status, text)"""
        done = self.stage.run([self.curl.path, "--silent", "--show-error", "--write-out", "\n%{http_code}", "--max-time", "60", *arguments,
                               f"http://{self.address}{path}"], seconds, env=self.curl.environment)
        text, _, status = done.stdout.rpartition("\n")
        if done.returncode != 0:
            raise Failure(f"curl {path} ended with {done.returncode}: {done.stderr.strip()[:200]}")
        return int(status), text

    def get(self, path, *arguments, status=200):
        seen, text = self.ask(path, *arguments)
        expect_equal(seen, status, f"the status of {path} ({text[:200]})")
        return text

    def json(self, path, *arguments, status=200):
        return json.loads(self.get(path, *arguments, status=status))

    def post(self, path, body, token=TOKEN, status=200):
        return self.get(path, "--header", f"Authorization: Bearer {token}", "--json", json.dumps(body), status=status)


def with_door(stage, config=None, **options):
    address = stage.addresses.take()
    token = stage.directory / "http-token"
    token.write_text(TOKEN + "\n")
    settings = {"http_addr": f"{address}:7380", "http_auth_file": str(token)} | (config or {})
    agent = stage.agent("starling", address=address, config=settings, **options)
    return agent, Door(stage, agent)


def cluster(stage):
    """Three agents, a real serf between them; all are alive. The doors are those of the starlings."""
    first, door = with_door(stage, tags={"role": "web"})
    second, other = with_door(stage)
    first.start()
    serf = stage.started("serf", join=[first], tags={"role": "<b>db</b>"})
    second.start(join=[serf])
    stage.expect_all_alive([first, serf, second])
    return (first, serf, second), (door, other)


@check(40)
def curl_reads_a_cluster(stage):
    """Each path as the manual has it, the words of the commands, and a member that fails."""
    (first, serf, second), (door, _) = cluster(stage)
    expect_equal(door.get("/healthz"), "ok\n", "/healthz")
    stage.wait("it is ready", lambda: ((seen := door.ask("/readyz")) == (200, "ready\n"), seen), 15)
    listed = {member["name"]: member for member in door.json("/v1/members")["members"]}
    expect_equal(listed, first.members(), "members by HTTP and by the command")
    lines = door.get("/v1/members?status=alive&tag=role=web", "--header", "Accept: application/x-ndjson").splitlines()
    expect_equal([json.loads(line)["name"] for line in lines], [first.name], "members with role=web")
    expect_equal(door.json("/v1/summary?by=role")["all"]["alive"], 3, "living members")
    expect_equal(door.json(f"/v1/members/{serf.name}")["explain"]["member"]["status"], "alive", "why serf is alive")
    door.get("/v1/members/nobody", status=404)
    expect_equal(door.json("/v1/agent")["name"], first.name, "who it is")
    for path in ("/v1/stats", "/v1/history", "/v1/suspicions", "/v1/coordinates?sample=9", "/v1/"):
        door.json(path)
    second.kill()
    stage.wait("the killed one is failed",
               lambda: ((seen := door.json("/v1/summary")["all"]) == {"alive": 2, "leaving": 0, "left": 0, "failed": 1}, seen), 40)


@check(40)
def curl_follows_and_acts(stage):
    """A stream tells of a new member and of an event that another curl sends; nobody acts without the token."""
    (first, serf, second), (door, other) = cluster(stage)
    log = "stream.log"
    stage.spawn([door.curl.path, "--silent", "--no-buffer", f"http://{door.address}/v1/stream?topics=members,events,counts&list=true"],
                log, env=door.curl.environment)

    def told(text, seconds=15):
        stage.wait(f"the stream tells {text!r}", lambda: (text in (seen := (stage.directory / log).read_text()), seen[-200:]), seconds)
    told("event: listed")
    expect_equal((stage.directory / log).read_text().count("event: member\n"), 3, "members in the list")
    event = {"name": "deploy", "payload": "v42"}
    other.post("/v1/event", event)
    told('"name": "deploy"')
    other.post("/v1/event", event, token="wrong", status=401)
    door.get("/v1/event", status=405)
    door.get("/v1/event", "--json", json.dumps(event), status=401)
    door.get("/v1/event", "--header", f"Authorization: Bearer {TOKEN}", "--data", "x=y", status=415)

    def answered():
        """On a busy machine the handler may take longer than a query lasts."""
        answers = [json.loads(line) for line in other.post("/v1/query", {"name": "whoami", "timeout": "3s"}).splitlines()]
        expect_equal(answers[-1:], [{"done": True}], "the end of the answers")
        return {"response": serf.name, "payload": f"i am {serf.name}\n"} in answers, answers
    stage.wait(f"{serf.name} answers a query", answered, 15)
    other.post("/v1/tags", {"set": {"zone": "<script>"}})
    told("\\u003cscript\\u003e")
    other.post("/v1/leave", {})
    told('"change": "leave"', 30)
    second.expect_exit(0, 20)


@check(30)
def an_observer_measures_how_old_its_view_is(stage):
    """Real serf members ack the query by which it is measured."""
    agent, door = with_door(stage, {"propagation_interval": "1s"})
    agent.start()
    stage.expect_all_alive([agent, stage.started("serf", join=[agent])])

    def measured():
        text = door.ask("/metrics")[1]  # 503 until the engine has given its first numbers
        seen = dict(line.rsplit(" ", 1) for line in text.splitlines() if line.startswith("starling_propagation"))
        return float(seen.get("starling_propagation_seconds_count", 0)) >= 2, seen
    stage.wait("acks are counted", measured, 15)


@check(30)
def only_names_of_this_machine_are_served(stage):
    """A page whose name leads to 127.0.0.1 cannot have a browser read here."""
    agent, door = with_door(stage)
    agent.start()
    door.get("/v1/members", "--header", "Host: evil.example.com", status=403)
    door.get("/v1/members", "--header", "Host: localhost:7380")
    expect("Access-Control" not in door.get("/healthz", "--include", "--header", "Origin: http://evil.example.com"),
           "no other origin is let in")


def queries_of(dashboard):
    """(title, expression) of each panel, for all agents."""
    for panel in dashboard["panels"]:
        for target in panel.get("targets", []):
            yield panel["title"], target["expr"].replace("$instance", ".*")


@check(60)
def prometheus_watches_a_cluster(stage):
    """The real one reads three agents by our example; every panel of the dashboard has data, and a killed agent is seen."""
    prometheus = consumers.program("prometheus", "usr/bin/prometheus")
    promtool = consumers.program("prometheus", "usr/bin/promtool")

    def tool(*arguments, **options):
        done = stage.run([promtool.path, *arguments], 60, env=promtool.environment, **options)
        expect(done.returncode == 0, f"promtool {arguments[0]} {arguments[1]}: {(done.stdout + done.stderr).strip()[:500]}")
    tool("test", "rules", str(EXAMPLES / "alerts_test.yml"))

    agents, doors = [], []
    for _ in range(3):
        agent, door = with_door(stage, {"propagation_interval": "1s"})
        agent.start(join=agents[:1])
        agents.append(agent)
        servers.append(door)
    stage.expect_all_alive(agents)
    page = stage.directory / "metrics"
    # An agent that has just begun has no figures yet.
    stage.wait("the first figures", lambda: (doors[0].ask("/metrics")[0] == 200, "none"), 5)
    page.write_text(doors[0].get("/metrics"))
    with open(page, "rb") as text:
        done = subprocess.run([promtool.path, "check", "metrics"], stdin=text, capture_output=True, text=True, timeout=60,
                              env=promtool.environment, check=False)
    expect_equal((done.returncode, done.stdout + done.stderr), (0, ""), "what promtool says of the metrics")
    expect("serf_agent_" in doors[0].get("/metrics?names=serf"), "Serf's names are there")

    directory = stage.directory / "prometheus"
    directory.mkdir()
    (directory / "alerts.yml").write_text((EXAMPLES / "alerts.yml").read_text())
    example = (EXAMPLES / "prometheus.yml").read_text()
    config = example.replace('"127.0.0.1:7380"', ", ".join(f'"{door.address}"' for door in doors)).replace("15s", "1s")
    expect(config != example, "the example has the usual address")
    # The quick start's job for all machines; the agents stand in for their node exporters.
    job = re.search(r"scrape_configs:\n(.*?)```", (ROOT / "docs/guides/monitoring.md").read_text(), re.DOTALL)[1]
    config += job.replace("127.0.0.1:7380", doors[0].address).replace("9100", "7380")
    config += "    metric_relabel_configs: [{action: drop}]\n"
    (directory / "prometheus.yml").write_text(config)
    tool("check", "config", str(directory / "prometheus.yml"))
    listen = f"{stage.addresses.take()}:9090"
    stage.spawn([prometheus.path, f"--config.file={directory / 'prometheus.yml'}", f"--storage.tsdb.path={directory / 'data'}",
                 f"--web.listen-address={listen}"], "prometheus.log", env=prometheus.environment)

    def query(expression):
        done = stage.run([doors[0].curl.path, "--silent", "--max-time", "10",
                          f"http://{listen}/api/v1/query?query={urllib.parse.quote(expression)}"], env=doors[0].curl.environment)
        try:
            return json.loads(done.stdout)["data"]["result"]
        except (ValueError, KeyError):
            return []
    stage.wait("Prometheus has read all three, and has found them as members too", lambda: (len(seen := query("up == 1")) == 6, seen), 40)
    dashboard = json.loads((EXAMPLES / "dashboard.json").read_text())
    expect(re.fullmatch(r"\d+", str(dashboard["schemaVersion"])), "the dashboard has a version")
    missing = dict.fromkeys(queries_of(dashboard))

    def all_have_data():
        for one in list(missing):
            if query(one[1]):
                del missing[one]
        return not missing, list(missing)
    stage.wait("each panel has data", all_have_data, 30)
    agents[2].kill()
    stage.wait("Prometheus sees the agent gone", lambda: (len(seen := query("up == 0")) == 2, seen), 15)
    stage.wait("and the others call it failed",
               lambda: (len(seen := query('starling_members{status="failed"} == 1')) >= 2, seen), 40)

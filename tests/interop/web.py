"""The HTTP API with real clients: curl, and Prometheus with the files in docs/examples/prometheus."""
import json
import re
import subprocess
import urllib.parse

import consumers
from harness import ROOT, Failure, check, expect, expect_equal

EXAMPLES = ROOT / "docs/examples/prometheus"
TOKEN = "a token for checks"


class HttpClient:
    """Sends requests to an agent's HTTP API with curl."""

    def __init__(self, stage, agent):
        self.stage, self.agent = stage, agent
        self.address = f"{agent.address}:7380"
        self.curl = consumers.program("curl", "usr/bin/curl")

    def request(self, path, *arguments, seconds=15):
        """Returns (status, body)."""
        done = self.stage.run(
            [
                self.curl.path,
                "--silent",
                "--show-error",
                "--write-out",
                "\n%{http_code}",
                "--max-time",
                "60",
                *arguments,
                f"http://{self.address}{path}",
            ],
            seconds,
            env=self.curl.environment,
        )
        text, _, status = done.stdout.rpartition("\n")
        if done.returncode != 0:
            raise Failure(f"curl {path} exited with {done.returncode}: {done.stderr.strip()[:200]}")
        return int(status), text

    def get(self, path, *arguments, status=200):
        seen, text = self.request(path, *arguments)
        expect_equal(seen, status, f"the status of {path} ({text[:200]})")
        return text

    def json(self, path, *arguments, status=200):
        return json.loads(self.get(path, *arguments, status=status))

    def post(self, path, body, token=TOKEN, status=200):
        return self.get(path, "--header", f"Authorization: Bearer {token}", "--json", json.dumps(body), status=status)


def with_http(stage, config=None, **options):
    address = stage.addresses.take()
    token = stage.directory / "http-token"
    token.write_text(TOKEN + "\n")
    settings = {"http_addr": f"{address}:7380", "http_auth_file": str(token)} | (config or {})
    agent = stage.agent("starling", address=address, config=settings, **options)
    return agent, HttpClient(stage, agent)


def cluster(stage):
    """Starts two starling agents, joined through a Serf agent. Returns (agents, the starling agents' HTTP clients)."""
    first, client = with_http(stage, tags={"role": "web"})
    second, other = with_http(stage)
    first.start()
    serf = stage.started("serf", join=[first], tags={"role": "<b>db</b>"})
    second.start(join=[serf])
    stage.expect_all_alive([first, serf, second])
    return (first, serf, second), (client, other)


@check(40)
def http_reports_cluster_state(stage):
    """Each documented path responds, the member list matches the CLI's, and a killed member appears as failed."""
    (first, serf, second), (client, _) = cluster(stage)
    expect_equal(client.get("/healthz"), "ok\n", "/healthz")
    stage.wait("the agent is ready", lambda: ((seen := client.request("/readyz")) == (200, "ready\n"), seen), 15)
    listed = {member["name"]: member for member in client.json("/v1/members")["members"]}
    expect_equal(listed, first.members(), "members by HTTP and by the command")
    lines = client.get("/v1/members?status=alive&tag=role=web", "--header", "Accept: application/x-ndjson").splitlines()
    expect_equal([json.loads(line)["name"] for line in lines], [first.name], "members with role=web")
    expect_equal(client.json("/v1/summary?by=role")["all"]["alive"], 3, "alive members")
    expect_equal(
        client.json(f"/v1/members/{serf.name}")["explain"]["member"]["status"],
        "alive",
        "the Serf member's status in explain",
    )
    client.get("/v1/members/unknown", status=404)
    expect_equal(client.json("/v1/agent")["name"], first.name, "the agent's name")
    for path in ("/v1/stats", "/v1/history", "/v1/suspicions", "/v1/coordinates?sample=9", "/v1/"):
        client.json(path)
    second.kill()
    stage.wait(
        "the killed member is marked failed",
        lambda: (
            (seen := client.json("/v1/summary")["all"]) == {"alive": 2, "leaving": 0, "left": 0, "failed": 1},
            seen,
        ),
        40,
    )


@check(40)
def http_streams_and_authenticates_writes(stage):
    """A stream reports members, an event, a tag change and a leave. Write requests require the token."""
    (first, serf, second), (client, other) = cluster(stage)
    log = "stream.log"
    stage.spawn(
        [
            client.curl.path,
            "--silent",
            "--no-buffer",
            f"http://{client.address}/v1/stream?topics=members,events,counts&list=true",
        ],
        log,
        env=client.curl.environment,
    )

    def expect_streamed(text, seconds=15):
        stage.wait(
            f"the stream contains {text!r}",
            lambda: (text in (seen := (stage.directory / log).read_text()), seen[-200:]),
            seconds,
        )

    expect_streamed("event: listed")
    expect_equal((stage.directory / log).read_text().count("event: member\n"), 3, "members in the list")
    event = {"name": "deploy", "payload": "v42"}
    other.post("/v1/event", event)
    expect_streamed('"name": "deploy"')
    other.post("/v1/event", event, token="wrong", status=401)
    client.get("/v1/event", status=405)
    client.get("/v1/event", "--json", json.dumps(event), status=401)
    client.get("/v1/event", "--header", f"Authorization: Bearer {TOKEN}", "--data", "x=y", status=415)

    def answered():
        """On a busy machine, the handler may take longer than the query's timeout."""
        answers = [
            json.loads(line) for line in other.post("/v1/query", {"name": "whoami", "timeout": "3s"}).splitlines()
        ]
        expect_equal(answers[-1:], [{"done": True}], "the last line of the response")
        return {"response": serf.name, "payload": f"i am {serf.name}\n"} in answers, answers

    stage.wait(f"{serf.name} answers a query", answered, 15)
    other.post("/v1/tags", {"set": {"zone": "<script>"}})
    expect_streamed("\\u003cscript\\u003e")
    other.post("/v1/leave", {})
    expect_streamed('"change": "leave"', 30)
    second.expect_exit(0, 20)


@check(30)
def http_rejects_foreign_host_header(stage):
    """Requests with a foreign Host header are rejected, which prevents DNS rebinding. CORS is not enabled."""
    agent, client = with_http(stage)
    agent.start()
    client.get("/v1/members", "--header", "Host: evil.example.com", status=403)
    client.get("/v1/members", "--header", "Host: localhost:7380")
    expect(
        "Access-Control"
        not in client.get("/healthz", "--include", "--header", "Origin: http://evil.example.com", status=403),
        "the response has a CORS header",
    )


def queries_of(dashboard):
    """Yields (title, expression) for each panel query, with all instances selected."""
    for panel in dashboard["panels"]:
        for target in panel.get("targets", []):
            yield panel["title"], target["expr"].replace("$instance", ".*")


@check(60)
def prometheus_example_monitors_cluster(stage):
    """Prometheus scrapes three agents with the example configuration. Every panel has data, and a killed agent is detected."""
    prometheus = consumers.program("prometheus", "usr/bin/prometheus")
    promtool = consumers.program("prometheus", "usr/bin/promtool")

    def tool(*arguments, **options):
        done = stage.run([promtool.path, *arguments], 60, env=promtool.environment, **options)
        expect(
            done.returncode == 0, f"promtool {arguments[0]} {arguments[1]}: {(done.stdout + done.stderr).strip()[:500]}"
        )

    tool("test", "rules", str(EXAMPLES / "alerts_test.yml"))

    agents, clients = [], []
    for _ in range(3):
        agent, client = with_http(stage)
        agent.start(join=agents[:1])
        expect("starling_info" in client.get("/metrics"), "a new agent has no metrics")
        agents.append(agent)
        clients.append(client)
    stage.expect_all_alive(agents)
    page = stage.directory / "metrics"
    page.write_text(clients[0].get("/metrics"))
    with open(page, "rb") as text:
        done = subprocess.run(
            [promtool.path, "check", "metrics"],
            stdin=text,
            capture_output=True,
            text=True,
            timeout=60,
            env=promtool.environment,
            check=False,
        )
    expect_equal((done.returncode, done.stdout + done.stderr), (0, ""), "the result of promtool check metrics")
    expect("serf_agent_" in clients[0].get("/metrics?names=serf"), "Serf's metric names are missing")

    directory = stage.directory / "prometheus"
    directory.mkdir()
    (directory / "alerts.yml").write_text((EXAMPLES / "alerts.yml").read_text())
    example = (EXAMPLES / "prometheus.yml").read_text()
    config = example.replace('"127.0.0.1:7380"', ", ".join(f'"{client.address}"' for client in clients)).replace(
        "15s", "1s"
    )
    expect(config != example, "the example lacks the default address or interval")
    # The monitoring guide's service discovery job. The agents stand in for node exporters.
    job = re.search(r"scrape_configs:\n(.*?)```", (ROOT / "docs/guides/incidents.md").read_text(), re.DOTALL)[1]
    config += job.replace("127.0.0.1:7380", clients[0].address).replace("9100", "7380")
    config += "    metric_relabel_configs: [{action: drop}]\n"
    (directory / "prometheus.yml").write_text(config)
    tool("check", "config", str(directory / "prometheus.yml"))
    listen = f"{stage.addresses.take()}:9090"
    stage.spawn(
        [
            prometheus.path,
            f"--config.file={directory / 'prometheus.yml'}",
            f"--storage.tsdb.path={directory / 'data'}",
            f"--web.listen-address={listen}",
        ],
        "prometheus.log",
        env=prometheus.environment,
    )

    def query(expression):
        done = stage.run(
            [
                clients[0].curl.path,
                "--silent",
                "--max-time",
                "10",
                f"http://{listen}/api/v1/query?query={urllib.parse.quote(expression)}",
            ],
            env=clients[0].curl.environment,
        )
        try:
            return json.loads(done.stdout)["data"]["result"]
        except (ValueError, KeyError):
            return []

    stage.wait(
        "Prometheus scrapes all three agents, as static and as discovered targets",
        lambda: (len(seen := query("up == 1")) == 6, seen),
        40,
    )
    dashboard = json.loads((EXAMPLES / "dashboard.json").read_text())
    expect(re.fullmatch(r"\d+", str(dashboard["schemaVersion"])), "the dashboard has no schema version")
    missing = dict.fromkeys(queries_of(dashboard))

    def all_have_data():
        for one in list(missing):
            if query(one[1]):
                del missing[one]
        return not missing, list(missing)

    stage.wait("each panel has data", all_have_data, 30)
    agents[2].kill()
    stage.wait("Prometheus marks the killed agent as down", lambda: (len(seen := query("up == 0")) == 2, seen), 15)
    stage.wait(
        "the other agents report the killed agent as failed",
        lambda: (len(seen := query('starling_members{status="failed"} == 1')) >= 2, seen),
        40,
    )
    # This panel has data even without an incident.
    incidents = dict(queries_of(dashboard))["Open incidents"]
    expected = {"kind": "host-down", "subject": agents[2].name}
    stage.wait(
        "the dashboard names the killed agent",
        lambda: (expected in (seen := [each["metric"] for each in query(incidents)]), seen),
        20,
    )

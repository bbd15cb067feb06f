"""Service discovery with real HAProxy and nginx under load, using the configuration files in docs/examples/.

Each of three web servers runs next to an agent. One agent is killed to simulate a host failure, while its web server keeps
running and records requests. It may get no request that is sent over two seconds after the balancer's agent marks it failed.
"""
import bisect
import http.client
import http.server
import json
import os
import pathlib
import re
import signal
import threading
import time

import consumers
from harness import ROOT, check, expect, expect_equal

EXAMPLES = ROOT / "docs/examples"
# The bound that docs/guides/service-discovery.md promises, counted from when the balancer's agent detects the failure.
LAST_REQUEST_SECONDS = 2.0


class WebServer:
    """An HTTP server that responds with its name and records when each request was sent."""

    def __init__(self, stage, name, address, port):
        self.name, self.times = name, []
        server = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self):
                if self.path != "/health":
                    bisect.insort(server.times, float(self.headers.get("Sent-At", time.monotonic())))
                self.send_response(200)
                self.send_header("Content-Length", str(len(name)))
                self.end_headers()
                self.wfile.write(name.encode())

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer((address, port), Handler)
        self.server.daemon_threads = True
        self.server.handle_error = lambda *_: None  # health checks close their connection immediately
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        stage.at_end(self.server.shutdown)


class Load:
    """Concurrent clients that each send HTTP requests in a loop and record the responses and failures.

    A response has the time at which its request was sent. A later time would count a stall of this process, after the
    balancer has chosen a server, against the balancer.
    """

    def __init__(self, stage, address, port, clients=4):
        self.endpoint, self.stopped = (address, port), threading.Event()
        self.responses, self.failures = [], []
        self.threads = [threading.Thread(target=self._send_requests, daemon=True) for _ in range(clients)]
        for thread in self.threads:
            thread.start()
        stage.at_end(self.stopped.set)

    def _send_requests(self):
        while not self.stopped.is_set():
            try:
                connection = http.client.HTTPConnection(*self.endpoint, timeout=10)
                sent_at = time.monotonic()
                connection.request("GET", "/", headers={"Sent-At": str(sent_at)})
                response = connection.getresponse()
                body = response.read().decode()
                (self.responses if response.status == 200 else self.failures).append((sent_at, body))
                connection.close()
            except (OSError, http.client.HTTPException) as error:
                self.failures.append((time.monotonic(), repr(error)))
            time.sleep(0.005)

    def since(self, moment):
        return {name for at, name in list(self.responses) if at >= moment}

    def end(self):
        self.stopped.set()
        for thread in self.threads:
            thread.join(timeout=20)


def expect_balancer_tracks_members(stage, ports, start_balancer):
    """Checks that a balancer tracks drained and failed servers. start_balancer(agent, address) must listen on address:8000."""
    address = stage.addresses.take()
    balancer_agent = stage.started(
        "starling", "balancer", address=address, args=[f"-dns-addr={address}:8600"], handle=""
    )
    agents, servers = {}, {}
    for number, port in enumerate(ports, 1):
        name = f"web-{number}"
        agents[name] = stage.started(
            "starling", name, join=[balancer_agent], args=[f"-service=web:{port}", "-detect=1s"], handle=""
        )
        servers[name] = WebServer(stage, name, agents[name].address, port)
    stage.expect_all_alive([balancer_agent, *agents.values()])
    start_balancer(balancer_agent, address)
    load = Load(stage, address, 8000)
    stage.wait(
        "every server receives requests", lambda: ((seen := load.since(time.monotonic() - 1)) == set(servers), seen), 20
    )

    # Draining a server must not fail any request.
    before = len(load.failures)
    agents["web-2"].do("tags", "-set", f"svc.web={ports[1]} draining")
    stage.wait(
        "the draining server receives no requests",
        lambda: ((seen := load.since(time.monotonic() - 1)) == {"web-1", "web-3"}, seen),
        10,
    )
    agents["web-2"].do("tags", "-set", f"svc.web={ports[1]}")
    stage.wait(
        "the drained server receives requests again",
        lambda: ((seen := load.since(time.monotonic() - 1)) == set(servers), seen),
        10,
    )

    agents["web-3"].process.kill()
    while balancer_agent.members().get("web-3", {}).get("status") != "failed":
        expect(stage.remaining() > 0, "the killed agent was never marked failed")
        time.sleep(0.05)
    detected_at = time.monotonic()
    time.sleep(LAST_REQUEST_SECONDS + 3)
    load.end()
    late = servers["web-3"].times[-1] - detected_at
    expect(
        late <= LAST_REQUEST_SECONDS, f"the failed server received a request {late:.1f} s after it was marked failed"
    )
    expect_equal(
        load.since(detected_at + LAST_REQUEST_SECONDS), {"web-1", "web-2"}, "servers that respond after the failure"
    )
    expect_equal(load.failures[before:], [], "requests that failed after the balancer was up")
    return f"last request {late:+.2f} s after detection, {len(load.responses)} responses"


def relocated(text, address, directory):
    """Returns the text of an example file with its address and directory replaced."""
    return text.replace("127.0.0.1", address).replace("/etc/nginx", str(directory))


def start_haproxy(stage, address):
    haproxy = consumers.program("haproxy", "usr/sbin/haproxy")
    file = stage.directory / "haproxy.cfg"
    file.write_text(relocated((EXAMPLES / "haproxy/haproxy.cfg").read_text(), address, stage.directory))
    stage.spawn([haproxy.path, "-db", "-f", str(file)], "haproxy.log", env=haproxy.environment)


@check(60)
def haproxy_drops_drained_and_failed_servers(stage):
    """HAProxy resolves SRV records, so each server can use a different port."""
    return expect_balancer_tracks_members(stage, [8081, 8082, 8083], lambda _, address: start_haproxy(stage, address))


@check(60)
def load_balancer_guide_serves_requests(stage):
    """The configuration in docs/guides/deployments.md works: a server with a health check, a DNS agent and HAProxy."""
    haproxy = consumers.program("haproxy", "usr/sbin/haproxy")
    front, back = stage.addresses.take(), stage.addresses.take()
    page = (ROOT / "docs/guides/deployments.md").read_text().replace("10.0.0.1", front)
    server, balancer_agent = re.findall(r"```json\n(.*?)```", page, re.DOTALL)
    WebServer(stage, "web", back, 8080)
    for address, text in ((front, balancer_agent), (back, server)):
        stage.started(
            "starling", address=address, config=json.loads(relocated(text, address, stage.directory)), handle=""
        )
    file = stage.directory / "haproxy.cfg"
    file.write_text(relocated((EXAMPLES / "haproxy/haproxy.cfg").read_text(), front, stage.directory))
    stage.spawn([haproxy.path, "-db", "-f", str(file)], "haproxy.log", env=haproxy.environment)
    load = Load(stage, front, 8000, clients=1)
    stage.wait("the server receives requests", lambda: (load.since(0) == {"web"}, load.failures[-1:]), 30)


def start_nginx(stage, nginx, configuration):
    """Starts nginx in a private directory. Returns the base command for `-t` and `-s reload`."""
    directory = stage.directory / "nginx"
    for part in ("conf.d", "logs"):
        (directory / part).mkdir(parents=True, exist_ok=True)
    temporary = "".join(
        f"    {kind}_temp_path {directory}/{kind};\n" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    )
    text = re.sub(r"^http \{\n", f"http {{\n{temporary}", configuration, flags=re.MULTILINE)
    (directory / "nginx.conf").write_text(f"pid {directory}/pid;\nerror_log {directory}/error.log;\n{text}")
    command = [
        nginx.path,
        "-p",
        str(directory),
        "-e",
        str(directory / "error.log"),
        "-c",
        str(directory / "nginx.conf"),
    ]
    process = stage.spawn([*command, "-g", "daemon off;"], "nginx.log", env=nginx.environment)
    stage.at_end(lambda: os.killpg(process.pid, signal.SIGKILL))  # the workers outlive the master
    return command


@check(60)
def nginx_drops_drained_and_failed_servers(stage):
    """nginx resolves A records, so all servers use the same port."""
    nginx = consumers.program("nginx", "usr/sbin/nginx")
    configuration = (EXAMPLES / "nginx/nginx.conf").read_text()
    return expect_balancer_tracks_members(
        stage,
        [8080, 8080, 8080],
        lambda _, address: start_nginx(stage, nginx, relocated(configuration, address, stage.directory)),
    )


@check(60)
def rejected_render_leaves_nginx_config_unchanged(stage):
    """`starling render` writes the servers and their ports, and restores the previous file if nginx rejects the new one."""
    nginx = consumers.program("nginx", "usr/sbin/nginx")
    one = stage.started("starling", "web-1", args=["-service=web:8081"], handle="")
    two = stage.started("starling", "web-2", join=[one], args=["-service=web:8082"], handle="")
    stage.expect_all_alive(
        [one, two, stage.started("starling", "without-port", join=[one], tags={"role": "web"}, handle="")]
    )
    servers = [WebServer(stage, agent.name, agent.address, port) for agent, port in ((one, 8081), (two, 8082))]
    directory = stage.directory / "nginx"
    (directory / "conf.d").mkdir(parents=True)
    rendered, template = directory / "conf.d/web.conf", directory / "upstream.mustache"
    template.write_text((EXAMPLES / "nginx/upstream.mustache").read_text())
    address = stage.addresses.take()
    render_args = ["render", "-service=web", f"-template={template}", f"-out={rendered}"]
    one.do(*render_args, "-once")
    command = start_nginx(
        stage,
        nginx,
        f"""events {{}}
http {{
    access_log off;
    include {directory}/conf.d/*.conf;
    server {{ listen {address}:8000; location / {{ proxy_pass http://web; }} }}
}}
""",
    )
    load = Load(stage, address, 8000, clients=1)
    stage.wait(
        "both servers receive requests",
        lambda: ((seen := load.since(time.monotonic() - 1)) == {"web-1", "web-2"}, seen),
        20,
    )
    # Run the commands as the systemd unit does, but with the library path of the unpacked nginx.
    libraries = f"LD_LIBRARY_PATH='{nginx.environment.get('LD_LIBRARY_PATH', '')}'"
    run = " ".join([libraries, *command])
    commands = [f"-check={run} -t", f"-reload={run} -s reload"]
    before = rendered.read_text()
    template.write_text("upstream {{service}} { nonsense on; }\n")
    refused = one.cli(*render_args, *commands, "-once")
    expect_equal(refused.returncode, 1, "exit status of render when nginx rejects the file")
    expect("nonsense" in refused.stderr, f"unexpected error output: {refused.stderr!r}")
    expect_equal(rendered.read_text(), before, "the rendered file after the rejection")

    template.write_text((EXAMPLES / "nginx/upstream.mustache").read_text())
    stage.spawn(
        [
            str(pathlib.Path(one.command[0])),
            "render",
            f"-rpc-addr={one.rpc}",
            *render_args[1:],
            *commands,
            "-wait=100ms:1s",
        ],
        "render.log",
    )
    two.do("tags", "-set", "svc.web=8082 down")
    stage.wait(
        "only web-1 receives requests", lambda: ((seen := load.since(time.monotonic() - 1)) == {"web-1"}, seen), 15
    )
    load.end()
    expect_equal(
        [failure for failure in load.failures if failure[0] > load.responses[0][0]], [], "requests that failed"
    )
    return f"{len(servers)} servers, {len(load.responses)} requests"


@check(30)
def dig_resolves_services_and_members(stage):
    """dig resolves services, ports and members over UDP and TCP, but no unknown names. A Serf member advertises by tag."""
    dig = consumers.program("bind9-dnsutils", "usr/bin/dig")
    one = stage.agent(
        "starling",
        "one",
        args=["-service=web:8080"],
        handle="",
        config={
            "services": [
                {
                    "name": "db",
                    "port": 5432,
                    "check": {"script": f"test -e {stage.directory}/db-healthy || exit 2", "interval": "200ms"},
                }
            ]
        },
    )
    one.command.append(f"-dns-addr={one.address}:8600")
    one.start()
    two = stage.started("serf", "two", join=[one], tags={"svc.web": "8081", "role": "cache"}, handle="")
    stage.expect_all_alive([one, two])

    def ask(*question):
        done = stage.run([dig.path, f"@{one.address}", "-p", "8600", "+time=5", *question], env=dig.environment)
        expect(done.returncode == 0, f"dig {question}: {done.stdout} {done.stderr}")
        return done.stdout

    def short(*question):
        return sorted(ask("+short", *question).split("\n")[:-1])

    for transport in ("+notcp", "+tcp"):
        expect_equal(short(transport, "web.service.starling"), sorted([one.address, two.address]), "addresses")
    endpoints = {line.split()[2] + " " + line.split()[3] for line in short("_web._tcp.service.starling", "SRV")}
    names = {agent.address: "".join(f"{int(part):02x}" for part in agent.address.split(".")) for agent in (one, two)}
    expect_equal(
        endpoints, {f"8080 {names[one.address]}.addr.starling.", f"8081 {names[two.address]}.addr.starling."}, "ports"
    )
    expect_equal(short("cache.service.starling"), [two.address], "addresses for the role cache")
    expect_equal(short("two.node.starling"), [two.address], "address of a member")
    expect_equal(short(f"{names[two.address]}.addr.starling"), [two.address], "address of an SRV target")
    expect("status: NXDOMAIN" in ask("missing.service.starling"), "expected NXDOMAIN for an unknown service")
    expect("status: REFUSED" in ask("example.com"), "expected REFUSED for another domain")
    expect(
        "malformed" not in ask("starling", "SOA") + ask("web.service.starling", "ANY"),
        "dig reports a malformed response",
    )

    expect_equal(short("db.service.starling"), [], "addresses of a service whose health check fails")
    one.expect_logged("service=db check=service:db: exit status 2")
    (pathlib.Path(stage.directory) / "db-healthy").write_text("")
    stage.wait(
        "the service resolves once its health check passes",
        lambda: ((seen := short("db.service.starling")) == [one.address], seen),
        15,
    )
    return json.dumps(sorted(endpoints))

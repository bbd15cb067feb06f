"""HAProxy and nginx follow the cluster: the real programs, with the files of examples/, under load.

Three web servers, each beside an agent. One agent is killed, as if its machine had died, but its web server goes on and notes who
still comes: from two seconds after the balancer's agent calls it failed nobody may.
"""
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

EXAMPLES = ROOT / "examples"
# What docs/guides/service-discovery.md promises, from the moment that the agent beside the balancer knows.
LAST_REQUEST_SECONDS = 2.0


class WebServer:
    """Answers with its name, and notes when it did."""

    def __init__(self, stage, name, address, port):
        self.name, self.times = name, []
        server = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self):
                if self.path != "/health":
                    server.times.append(time.monotonic())
                self.send_response(200)
                self.send_header("Content-Length", str(len(name)))
                self.end_headers()
                self.wfile.write(name.encode())

            def log_message(self, *_):
                pass
        self.server = http.server.ThreadingHTTPServer((address, port), Handler)
        self.server.daemon_threads = True
        self.server.handle_error = lambda *_: None  # checks of balancers hang up at once
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        stage.at_end(self.server.shutdown)


class Load:
    """Requests one after another, by some clients at once."""

    def __init__(self, stage, address, port, clients=4):
        self.place, self.stopped = (address, port), threading.Event()
        self.answers, self.failures = [], []
        self.threads = [threading.Thread(target=self._ask, daemon=True) for _ in range(clients)]
        for thread in self.threads:
            thread.start()
        stage.at_end(self.stopped.set)

    def _ask(self):
        while not self.stopped.is_set():
            try:
                asker = http.client.HTTPConnection(*self.place, timeout=10)
                asker.request("GET", "/")
                answer = asker.getresponse()
                body = answer.read().decode()
                (self.answers if answer.status == 200 else self.failures).append((time.monotonic(), body))
                asker.close()
            except (OSError, http.client.HTTPException) as error:
                self.failures.append((time.monotonic(), repr(error)))
            time.sleep(0.005)

    def since(self, moment):
        return {name for at, name in list(self.answers) if at >= moment}

    def end(self):
        self.stopped.set()
        for thread in self.threads:
            thread.join(timeout=20)


def follow(stage, ports, start_balancer):
    """start_balancer(agent, address) starts one that listens on port 8000 of this address."""
    address = stage.addresses.take()
    beside = stage.started("starling", "balancer", address=address, args=[f"-dns-addr={address}:8600"], handle="")
    agents, servers = {}, {}
    for number, port in enumerate(ports, 1):
        name = f"web-{number}"
        agents[name] = stage.started("starling", name, join=[beside], args=[f"-service=web:{port}", "-detect=1s"], handle="")
        servers[name] = WebServer(stage, name, agents[name].address, port)
    stage.expect_all_alive([beside, *agents.values()])
    start_balancer(beside, address)
    load = Load(stage, address, 8000)
    stage.wait("every server gets requests", lambda: ((seen := load.since(time.monotonic() - 1)) == set(servers), seen), 20)

    # One goes by itself: no request fails.
    before = len(load.failures)
    agents["web-2"].do("tags", "-set", f"svc.web={ports[1]} draining")
    stage.wait("who is draining gets none", lambda: ((seen := load.since(time.monotonic() - 1)) == {"web-1", "web-3"}, seen), 10)
    agents["web-2"].do("tags", "-set", f"svc.web={ports[1]}")
    stage.wait("it is back", lambda: ((seen := load.since(time.monotonic() - 1)) == set(servers), seen), 10)

    agents["web-3"].process.kill()
    while beside.members().get("web-3", {}).get("status") != "failed":
        expect(stage.remaining() > 0, "the killed agent is never called failed")
        time.sleep(0.05)
    known = time.monotonic()
    time.sleep(LAST_REQUEST_SECONDS + 3)
    load.end()
    late = servers["web-3"].times[-1] - known
    with stage.about_time():
        expect(late <= LAST_REQUEST_SECONDS, f"the killed server got a request {late:.1f} s after it was called failed")
    expect_equal(load.since(known + LAST_REQUEST_SECONDS), {"web-1", "web-2"}, "who answers then")
    expect_equal(load.failures[before:], [], "requests that failed once the balancer was up")
    return f"last request {late:+.2f} s after the agent knew, {len(load.answers)} answered"


def moved(text, address, directory):
    """An example's file with its addresses replaced."""
    return text.replace("127.0.0.1", address).replace("/etc/nginx", str(directory))


def start_haproxy(stage, address):
    haproxy = consumers.program("haproxy", "usr/sbin/haproxy")
    file = stage.directory / "haproxy.cfg"
    file.write_text(moved((EXAMPLES / "haproxy/haproxy.cfg").read_text(), address, stage.directory))
    stage.spawn([haproxy.path, "-db", "-f", str(file)], "haproxy.log", env=haproxy.environment)


@check(60)
def haproxy_follows_the_cluster(stage):
    """By SRV records: each server has a port of its own."""
    return follow(stage, [8081, 8082, 8083], lambda _, address: start_haproxy(stage, address))


@check(60)
def quick_load_balancer(stage):
    """The settings as their page has them: a server with a check, an agent for DNS, and HAProxy."""
    haproxy = consumers.program("haproxy", "usr/sbin/haproxy")
    front, back = stage.addresses.take(), stage.addresses.take()
    page = (ROOT / "docs/guides/load-balancer.md").read_text().replace("10.0.0.1", front)
    server, beside = re.findall(r"```json\n(.*?)```", page, re.DOTALL)
    WebServer(stage, "web", back, 8080)
    for address, text in ((front, beside), (back, server)):
        stage.started("starling", address=address, config=json.loads(moved(text, address, stage.directory)), handle="")
    file = stage.directory / "haproxy.cfg"
    file.write_text(moved((EXAMPLES / "haproxy/haproxy.cfg").read_text(), front, stage.directory))
    stage.spawn([haproxy.path, "-db", "-f", str(file)], "haproxy.log", env=haproxy.environment)
    load = Load(stage, front, 8000, clients=1)
    stage.wait("the server gets requests", lambda: (load.since(0) == {"web"}, load.failures[-1:]), 30)


def start_nginx(stage, nginx, configuration):
    """In a directory of its own; returns the command for `-t` and `-s reload`."""
    directory = stage.directory / "nginx"
    for part in ("conf.d", "logs"):
        (directory / part).mkdir(parents=True, exist_ok=True)
    temporary = "".join(f"    {kind}_temp_path {directory}/{kind};\n" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    text = re.sub(r"^http \{\n", f"http {{\n{temporary}", configuration, flags=re.MULTILINE)
    (directory / "nginx.conf").write_text(f"pid {directory}/pid;\nerror_log {directory}/error.log;\n{text}")
    command = [nginx.path, "-p", str(directory), "-e", str(directory / "error.log"), "-c", str(directory / "nginx.conf")]
    process = stage.spawn([*command, "-g", "daemon off;"], "nginx.log", env=nginx.environment)
    stage.at_end(lambda: os.killpg(process.pid, signal.SIGKILL))  # its workers outlive it
    return command


@check(60)
def nginx_follows_the_cluster(stage):
    """By addresses: all servers have one port."""
    nginx = consumers.program("nginx", "usr/sbin/nginx")
    configuration = (EXAMPLES / "nginx/nginx.conf").read_text()
    return follow(stage, [8080, 8080, 8080], lambda _, address: start_nginx(stage, nginx, moved(configuration, address, stage.directory)))


@check(60)
def a_broken_template_leaves_nginx_as_it_was(stage):
    """starling render writes the servers with their ports; what nginx refuses is put back."""
    nginx = consumers.program("nginx", "usr/sbin/nginx")
    one = stage.started("starling", "web-1", args=["-service=web:8081"], handle="")
    two = stage.started("starling", "web-2", join=[one], args=["-service=web:8082"], handle="")
    stage.expect_all_alive([one, two, stage.started("starling", "without-port", join=[one], tags={"role": "web"}, handle="")])
    servers = [WebServer(stage, agent.name, agent.address, port) for agent, port in ((one, 8081), (two, 8082))]
    directory = stage.directory / "nginx"
    (directory / "conf.d").mkdir(parents=True)
    made, template = directory / "conf.d/web.conf", directory / "upstream.mustache"
    template.write_text((EXAMPLES / "nginx/upstream.mustache").read_text())
    address = stage.addresses.take()
    wanted = ["render", "-strict", "-service=web", f"-template={template}", f"-out={made}"]
    one.do(*wanted, "-once")
    command = start_nginx(stage, nginx, f"""events {{}}
http {{
    access_log off;
    include {directory}/conf.d/*.conf;
    server {{ listen {address}:8000; location / {{ proxy_pass http://web; }} }}
}}
""")
    load = Load(stage, address, 8000, clients=1)
    stage.wait("both get requests", lambda: ((seen := load.since(time.monotonic() - 1)) == {"web-1", "web-2"}, seen), 20)
    # As the unit runs it, with the environment of the unpacked program.
    libraries = f"LD_LIBRARY_PATH='{nginx.environment.get('LD_LIBRARY_PATH', '')}'"
    run = " ".join([libraries, *command])
    commands = [f"-check={run} -t", f"-reload={run} -s reload"]
    before = made.read_text()
    template.write_text("upstream {{service}} { nonsense on; }\n")
    refused = one.cli(*wanted, *commands, "-once")
    expect_equal(refused.returncode, 1, "a file that nginx refuses")
    expect("nonsense" in refused.stderr, f"it says {refused.stderr!r}")
    expect_equal(made.read_text(), before, "the file after that")

    template.write_text((EXAMPLES / "nginx/upstream.mustache").read_text())
    stage.spawn([str(pathlib.Path(one.command[0])), "render", f"-rpc-addr={one.rpc}", *wanted[1:], *commands, "-wait=100ms:1s"], "render.log")
    two.do("tags", "-set", "svc.web=8082 down")
    stage.wait("only one gets requests", lambda: ((seen := load.since(time.monotonic() - 1)) == {"web-1"}, seen), 15)
    load.end()
    expect_equal([failure for failure in load.failures if failure[0] > load.answers[0][0]], [], "requests that failed")
    return f"{len(servers)} servers, {len(load.answers)} requests"


@check(30)
def services_by_dig(stage):
    """What dig says of services, their ports, members and strangers' names, by UDP and TCP; a serf member takes part by its tag."""
    dig = consumers.program("bind9-dnsutils", "usr/bin/dig")
    one = stage.agent("starling", "one", args=["-service=web:8080"], handle="", config={"services": [
        {"name": "db", "port": 5432, "check": {"script": f"test -e {stage.directory}/db-is-well", "interval": "200ms"}}]})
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
    places = {line.split()[2] + " " + line.split()[3] for line in short("_web._tcp.service.starling", "SRV")}
    names = {agent.address: "".join(f"{int(part):02x}" for part in agent.address.split(".")) for agent in (one, two)}
    expect_equal(places, {f"8080 {names[one.address]}.addr.starling.", f"8081 {names[two.address]}.addr.starling."}, "ports")
    expect_equal(short("cache.service.starling"), [two.address], "who has a role")
    expect_equal(short("two.node.starling"), [two.address], "a member")
    expect_equal(short(f"{names[two.address]}.addr.starling"), [two.address], "a host")
    expect("status: NXDOMAIN" in ask("nobody.service.starling"), "an unknown service exists")
    expect("status: REFUSED" in ask("example.com"), "other domains are answered")
    expect("malformed" not in ask("starling", "SOA") + ask("web.service.starling", "ANY"), "dig cannot read an answer")

    expect_equal(short("db.service.starling"), [], "who has not passed its check")
    one.expect_logged("Service db is not up yet: exit status 1")
    (pathlib.Path(stage.directory) / "db-is-well").write_text("")
    stage.wait("the check counts", lambda: ((seen := short("db.service.starling")) == [one.address], seen), 15)
    return json.dumps(sorted(places))

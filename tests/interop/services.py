"""Service instances and their checks, observed from another agent with the CLI, dig, HTTP and a browser."""
import http.server
import json
import signal
import ssl
import threading
import urllib.error
import urllib.request

import browser
import chromium
import consumers
from harness import BINARIES, check, expect, expect_equal

SECRET = "s3cret-header-value"
TOKEN = "admin-token-0123456789"


def states(agent):
    return {one["id"]: one["state"] for one in json.loads(agent.do("services", "-format=json"))["instances"]}


def expect_states(stage, agent, expected):
    stage.wait(f"{agent.name} lists {expected}", lambda: ((seen := states(agent)) == expected, seen), 25)


def reload_services(agent, services):
    (agent.directory / "config.json").write_text(json.dumps({"services": services}))
    agent.signal(signal.SIGHUP)


def start_with_servers(stage, name, join=(), **config):
    address = stage.addresses.take()
    return stage.started(
        "starling",
        name,
        join=join,
        address=address,
        handle="",
        config={"dns_addr": f"{address}:8600", "http_addr": f"{address}:8500"} | config,
    )


def call(agent, path, body=None, token=None):
    headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {})
    request = urllib.request.Request(f"http://{agent.address}:8500{path}", body and json.dumps(body).encode(), headers)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        return error.code, None


class HealthHandler(http.server.BaseHTTPRequestHandler):
    """Serves /STATUS, /redirect?URL, and /private, which requires a method, a header and a body."""

    def do_GET(self):
        self.server.requests += 1
        path, _, target = self.path[1:].partition("?")
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        allowed = (self.command, self.headers["X-Key"], body) == ("PUT", SECRET, b"ping")
        self.send_response({"redirect": 302, "private": 200 if allowed else 403}.get(path) or int(path))
        if target:
            self.send_header("Location", target)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_PUT = do_HEAD = do_GET

    def log_message(self, *_):
        pass


def serve(stage, context=None, address=None, port=8443):
    server = http.server.ThreadingHTTPServer((address or stage.addresses.take(), port), HealthHandler)
    server.requests, server.handle_error = 0, lambda *_: None
    server.url = f"{'https' if context else 'http'}://{server.server_address[0]}:{port}"
    server.socket.listen(64)
    if context:
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    stage.at_end(server.server_close)
    stage.at_end(server.shutdown)
    return server


@check(40)
def service_instances_appear_in_dns_http_and_files(stage):
    """Instances with their own ports and addresses, also from a Serf member, are served by another agent."""
    dig = consumers.program("bind9-dnsutils", "usr/bin/dig")
    host = stage.started(
        "starling",
        "host",
        handle="",
        args=["-service=web:8080", "-service=web:8081"],
        config={
            "services": [
                {"name": "web", "id": "six", "address": "fd00::7", "port": 80},
                {
                    "name": "web",
                    "id": "broken",
                    "address": "10.0.3.8",
                    "port": 81,
                    "check": {"args": ["sh", "-c", "exit '2'"], "timeout": "30s"},
                },
            ]
        },
    )
    stage.started("serf", "old", join=[host], tags={"svc.web.legacy": "10.0.3.7:82"}, handle="")
    viewer = start_with_servers(stage, "viewer", [host])
    expected = {"web": "up", "web-8081": "up", "six": "up", "legacy": "up", "broken": "down exit 2"}
    expect_states(stage, viewer, expected)
    stage.wait("the viewer is ready", lambda: ((seen := call(viewer, "/v1/services"))[0] == 200, seen), 20)

    def ask(*question):
        command = [dig.path, f"@{viewer.address}", "-p", "8600", "+time=10", "+short", *question]
        return sorted(stage.run(command, env=dig.environment).stdout.splitlines())

    expect_equal(ask("web.service.starling"), ["10.0.3.7", host.address], "A records")
    expect_equal(ask("web.service.starling", "AAAA"), ["fd00::7"], "AAAA records")
    records = [line.split()[2:] for line in ask("web.service.starling", "SRV")]
    expect_equal(
        {port: ask(target, "A", target, "AAAA") for port, target in records},
        {"8080": [host.address], "8081": [host.address], "80": ["fd00::7"], "82": ["10.0.3.7"]},
        "SRV targets",
    )
    for address, names in {
        host.address: ["host.node.starling."],
        "fd00::7": ["web.service.starling."],
        "10.9.9.9": [],
    }.items():
        expect_equal(ask("-x", address), names, f"PTR records of {address}")

    up = {
        "web": f"{host.address}:8080",
        "web-8081": f"{host.address}:8081",
        "six": "[fd00::7]:80",
        "legacy": "10.0.3.7:82",
    }
    expect_equal(call(viewer, "/v1/services")[1]["services"], [{"name": "web", "instances": 5, "up": 4}], "counts")
    expect_equal(
        {one["id"]: one["state"] for one in call(viewer, "/v1/services/web")[1]["instances"]}, expected, "states"
    )
    targets = call(viewer, "/v1/sd/prometheus?service=web")[1]
    expect_equal(
        {one["labels"]["__meta_starling_service_id"]: one["targets"][0] for one in targets},
        up | {"broken": "10.0.3.8:81"},
        "Prometheus targets",
    )
    template, out = stage.directory / "template", stage.directory / "out"
    template.write_text("{{#instances}}{{id}}={{address}}:{{port}} {{/instances}}")
    viewer.do("render", "-service=web", f"-template={template}", f"-out={out}", "-once")
    expect_equal(dict(pair.split("=") for pair in out.read_text().split()), up, "the rendered file")


@check(40)
def service_http_checks_use_options_and_report_reasons(stage):
    """Each HTTP and TLS option decides a check's result, a peer sees the reason, and headers stay secret."""
    openssl = consumers.program("openssl", "usr/bin/openssl")
    cert, key = str(stage.directory / "cert.pem"), str(stage.directory / "key.pem")
    stage.run(
        [
            openssl.path,
            "req",
            "-x509",
            "-newkey",
            "ed25519",
            "-nodes",
            "-subj",
            "/CN=api.test",
            "-addext",
            "subjectAltName=DNS:api.test",
            "-out",
            cert,
            "-keyout",
            key,
        ],
        env=openssl.environment,
        check=True,
    )
    contexts = [ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=cert) for _ in range(2)]
    for context in contexts:
        context.load_cert_chain(cert, key)
    contexts[1].verify_mode = ssl.CERT_REQUIRED
    plain, tls, mutual = (serve(stage, context).url for context in (None, *contexts))
    other = serve(stage)
    other_port = serve(stage, address=other.server_address[0], port=8444).url
    header, trust = {"header": {"X-Key": [SECRET]}}, {"ca_file": cert, "tls_server_name": "api.test"}
    cases = {
        "put": (f"{plain}/private", header | {"method": "PUT", "body": "ping"}, "up"),
        "get": (f"{plain}/private", {}, "down http 403"),
        "head": (f"{plain}/200", {"method": "HEAD"}, "up"),
        "follow": (f"{plain}/redirect?/200", header, "up"),
        "stay": (f"{plain}/redirect?/200", {"disable_redirects": True}, "down http 302"),
        "leak": (f"{plain}/redirect?{other.url}/200", header, "down redirect"),
        "port": (f"{other_port}/redirect?{other.url}/200", header, "down redirect"),
        "closed": (f"http://{stage.addresses.take()}:1/", {}, "down refused"),
        "no-ca": (f"{tls}/200", {"tls_server_name": "api.test"}, "down tls"),
        "no-name": (f"{tls}/200", {"ca_file": cert}, "down tls"),
        "trusted": (f"{tls}/redirect?/200", trust | header, "up"),
        "skip": (f"{tls}/200", {"tls_skip_verify": True}, "up"),
        "mutual": (f"{mutual}/200", trust | {"cert_file": cert, "key_file": key}, "up"),
    }
    services = [
        {"name": name, "port": 443, "check": {"http": url, "timeout": "30s"} | options}
        for name, (url, options, _) in cases.items()
    ]
    host, viewer = stage.pair("starling", "starling", handle="")
    reload_services(host, services)
    host.expect_logged("Configuration changed: services")
    expect_states(stage, viewer, {name: state for name, (_, _, state) in cases.items()})
    expect_equal(other.requests, 0, "requests that followed a redirect to another host")
    reload_services(host, [services[0] | {"weights": {}}])
    host.expect_logged('Invalid service put: unsupported field "weights"')
    expect(SECRET not in host.log() + host.do("info"), "a header value was disclosed")


@check(40)
def service_ttl_checks_follow_reports_and_expire(stage):
    """The CLI and an authorized HTTP client update TTL checks."""
    token_file = stage.directory / "token"
    token_file.write_text(TOKEN)
    token_file.chmod(0o600)
    host = start_with_servers(
        stage,
        "host",
        http_auth_file=str(token_file),
        services=[
            {"name": "jobs", "id": name, "port": 9000, "check": {"ttl": ttl}}
            for name, ttl in {"a": "1h", "b": "1h", "c": "1s"}.items()
        ],
    )
    viewer = stage.started("starling", "viewer", join=[host], handle="", config={"read_only": True})
    report = {"id": "b", "status": "passing"}
    expect_equal(call(host, "/v1/check", report)[0], 401, "status without a token")
    expect_equal(call(host, "/v1/check", report, TOKEN)[0], 200, "status with the token")
    for name in "ac":
        host.do("check", name)
    expect("no TTL check" in host.cli("check", "missing").stderr, "the agent accepted an unknown id")
    expect("Permission denied" in viewer.cli("check", "a").stderr, "a read-only agent did not deny a report")
    expect_states(stage, viewer, {"a": "up", "b": "up", "c": "down ttl"})
    host.do("check", "a", "-fail", "-output=queue is full")
    expect_states(stage, viewer, {"a": "down reported", "b": "up", "c": "down ttl"})
    host.expect_logged("queue is full")


@check(40)
def service_metadata_limit_is_explained_and_leaves_space_for_failure(stage):
    """Every way to exceed 512 bytes reports a remedy. With exactly 512 bytes, a check still marks its instance down."""

    def instances(name, count):
        return [
            {"name": name, "id": f"{name}-{10 + i}", "port": 8000 + i, "check": {"ttl": "1h"}} for i in range(count)
        ]

    remedy = "move services to a second agent"
    large = stage.agent("starling", "large", config={"services": instances("web", 21)}, handle="")
    for command in ([BINARIES["starling"], "config", "check", large.directory / "config.json"], large.command):
        done = stage.run(command)
        expect(done.returncode == 1 and remedy in done.stdout + done.stderr, f"{command[1]}: {done.stdout}")
    host = stage.started("starling", "host", config={"services": instances("web", 20)}, handle="")
    down = {one["id"]: "down" for one in instances("web", 20)}
    host.do("check", "web-10")
    expect_states(stage, host, down | {"web-10": "up"})
    expect("513 are needed" in (seen := host.cli("tags", "-set", "dc=east1").stderr) and remedy in seen, seen)
    host.do("tags", "-set", "dc=east")
    reload_services(host, instances("api", 21))
    host.expect_logged(remedy)
    host.do("check", "web-10", "-fail")
    host.do("check", "web-11")
    expect_states(stage, host, down | {"web-11": "up"})
    host.expect_logged("Tags are full")
    reload_services(host, instances("api", 20))
    expect_states(stage, host, {one["id"]: "down" for one in instances("api", 20)})


@check(40)
def service_instances_and_reasons_appear_on_the_page(stage):
    """The web page counts a service's instances and shows why one is down."""
    host = start_with_servers(
        stage, "host", services=["web:8080", {"name": "web", "id": "green", "port": 8081, "check": {"ttl": "1s"}}]
    )
    expect_states(stage, host, {"web": "up", "green": "down ttl"})
    page, address = chromium.Page(browser.browser_for(stage)), f"http://{host.address}:8500/"
    page.open(address)

    def expect_text(element, text):
        stage.wait(
            f"the page shows {text}",
            lambda: (text in (seen := page.run(f"document.getElementById('{element}').innerText")), seen),
            20,
        )

    expect_text("services", "1 of 2 up")
    page.run("document.querySelector('#services button').click()")
    expect_text("chosen", "down ttl")
    page.picture(stage.directory / "services.png")
    browser.expect_clean(page, address)

"""A new user's setup, and an operator's routine with services, commands and files."""
import json
import os
import re
import shlex
import shutil
import signal
import ssl
import struct
import subprocess
import tempfile

import consumers
from harness import BINARIES, ROOT, Skip, Space, check, expect, expect_equal, new_key
from member_kinds import BUILD
from ordering_page import blocks
from quick_starts import text_of, with_programs
from readiness import get, resolve, serving
from services import expect_states, reload_services, serve, states


class Host:
    """A network namespace with its own host name and home directory, in which shell commands run."""

    def __init__(self, stage, name, environment):
        self.stage, self.name, self.space = stage, name, Space(stage, name)
        state = tempfile.TemporaryDirectory()  # the path of a socket must be short
        stage.at_end(state.cleanup)
        self.data, self.environment = f"{state.name}/starling", os.environ | environment | {
            "XDG_STATE_HOME": state.name
        }

    def command(self, line):
        return [*self.space.prefix, "unshare", "--uts", "sh", "-c", f"hostname {self.name}; exec env {line}"]

    def run(self, line):
        return self.stage.run(self.command(line), env=self.environment)

    def start(self, line):
        self.agent = self.stage.spawn(self.command(line), f"{self.name}.log", env=self.environment)
        self.expect_output("starling members", self.name)

    def stop(self):
        self.agent.send_signal(signal.SIGINT)
        self.agent.wait(60)

    def expect_output(self, line, text, count=1):
        self.stage.wait(
            f"{self.name}: {line}", lambda: ((done := self.run(line)).stdout.count(text) >= count, done), 30
        )


def connected_hosts(stage, count):
    dig = consumers.program("bind9-dnsutils", "usr/bin/dig")
    environment = with_programs(stage)
    (stage.directory / "programs/dig").symlink_to(dig.path)
    environment["LD_LIBRARY_PATH"] = dig.environment.get("LD_LIBRARY_PATH", "")
    switch, hosts = Space(stage, "switch"), [Host(stage, f"h{i + 1}", environment) for i in range(count)]
    switch.ip("link add br0 up type bridge")
    for number, host in enumerate(hosts, 1):
        host.space.cable_to(switch, "eth0", host.name)
        host.space.ip(f"address add 10.0.0.{number}/24 dev eth0")
        switch.ip(f"link set {host.name} master br0")
    return hosts


@check(30)
def dev_agent_serves_the_page_and_dns_offline(stage):
    [host] = connected_hosts(stage, 1)
    host.space.ip("link del eth0")
    host.start("STARLING_JOIN_TOKEN=ignored starling agent -dev -service web:80")
    host.expect_output("curl -s --noproxy '*' 127.0.0.1:7380", "<html")
    host.expect_output("dig +short @127.0.0.1 -p 8600 web.service.starling", "127.0.0.1")
    expect("-bootstrap" in host.run("starling token").stderr, "an unencrypted agent does not explain its refusal")


@check(90)
def readme_gives_three_encrypted_persistent_hosts(stage):
    """The cluster also survives a key rotation and a restart of all hosts."""
    block = re.search(r"## Three hosts\n.*?```\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)[1]
    found, issue, join, lookup = [line for line in block.splitlines() if line and not line.startswith("#")]
    first, *others = hosts = connected_hosts(stage, 3)
    first.start(found)
    token = first.run(issue).stdout.strip()
    expect(first.run("starling token -rpc-addr 127.0.0.1:7373").returncode == 1, "any user can get a token")
    join = join.replace("=TOKEN", "=" + token) + " -log-level debug -event-handler env"
    for host in others:
        host.start(join)
    first.expect_output(lookup, "10.0.0.", 2)
    first.expect_output("starling keys list", "[3/3]")
    [old], new = json.loads(first.run("starling keys list -format json").stdout)["keys"], new_key()
    for line in (f"keys install {new}", f"keys use {new}", f"keys remove {old}", "kv set color blue"):
        expect_equal((done := first.run("starling " + line)).returncode, 0, str(done))
    for host in hosts:
        host.stop()
    others[0].start(join)
    others[1].start(f"starling agent -data-dir {others[1].data}")
    first.start(f"STARLING_JOIN_TOKEN={token} {found}")  # its key is revoked
    first.expect_output("starling keys list", f"{new}  [3/3]")
    others[1].expect_output("starling kv get color", "blue")
    for host in hosts:
        log = (stage.directory / f"{host.name}.log").read_text()
        expect(token[20:60] not in log and old not in log, f"the log of {host.name} has a secret")


@check(60)
def readme_program_prints_a_failed_member(stage):
    lines = re.search(r"```c\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)[1]
    source, program, library = stage.directory / "readme.c", stage.directory / "readme", BUILD / "lib"
    source.write_text(f"#include <err.h>\n#include <starling/starling.h>\nint main(int argc, char** argv) {{{lines}}}")
    flags = ["-Wall", "-Werror", f"-I{ROOT}/lib/include", f"-L{library}", f"-Wl,-rpath,{library}", "-lstarling"]
    expect_equal((done := stage.run(["cc", source, "-o", program, *flags])).returncode, 0, done.stderr)
    first, second = connected_hosts(stage, 2)
    first.start("starling agent")
    stage.spawn(second.command(f"{program} 10.0.0.1"), "readme.log")
    first.expect_output("starling query ping", "'h2'")
    first.agent.kill()
    stage.wait("the report", lambda: ("h1 has failed" in (log := text_of(stage.directory / "readme.log")), log), 30)


@check(60)
def getting_started_gives_a_local_cluster_with_serf(stage):
    [commands] = blocks("docs/getting-started.md", "A cluster on one machine")
    [host] = connected_hosts(stage, 1)
    # A reader waits for the agents, which need more than a second on a busy machine.
    pause = "sleep() { until [ $(starling members | grep -c alive) -ge $(jobs -p | wc -l) ]; do env sleep 0.2; done; }"
    script = shlex.quote(f"set -e\n{pause}\n{commands}wait")
    shell = stage.spawn(host.command(f"bash -c {script}"), "shell.log", env=host.environment, cwd=stage.directory)
    stage.at_end(lambda: os.killpg(shell.pid, signal.SIGKILL))
    host.expect_output("starling members", "alive", 3)
    host.expect_output("curl -s --noproxy '*' 127.0.0.1:7380", "<html")
    for name in ("a.log", "b.log", "c.log"):
        stage.wait(f"the event in {name}", lambda: ("deploy" in (log := text_of(stage.directory / name)), log), 20)


@check(60)
def wrong_join_token_is_refused_without_being_printed(stage):
    first, second = connected_hosts(stage, 2)
    for host in (first, second):
        host.start("starling agent -bootstrap")
    second.stop()
    first.stop()
    first.start(f"starling agent -data-dir {first.data}")
    expect(first.run("starling token -rpc-addr 127.0.0.1:7373").returncode == 1, "a restart has opened RPC")
    token = first.run("starling token").stdout.strip()
    (broken := stage.directory / "broken.json").write_text('{"join_token": "' + token)
    (null := stage.directory / "null.json").write_text(json.dumps({"join_token": None}))
    (listed := stage.directory / "list.json").write_text(json.dumps({"join_token": [token]}))
    for line in (
        f"starling agent -config-file {null}",
        f"starling agent -config-file {listed}",
        f"STARLING_JOIN_TOKEN={token[:-8]} starling agent",
        "STARLING_JOIN_TOKEN= starling agent",
        "starling agent -join-token-file=",
        f"starling agent -join {token}",
        f"starling agent -join-token-file {token}",
        f"starling agent -config-file {broken}",
    ):
        done = second.run(line)
        expect(done.returncode == 1 and done.stderr and token[20:60] not in done.stdout + done.stderr, str(done))
    os.remove(f"{second.data}/keyring.json")
    expect_equal(second.run("starling agent -bootstrap").returncode, 1, "the status of a second founding")
    (file := stage.directory / "token").write_text(token + "\n")
    second.start(f"starling agent -join-token-file {file}")
    first.expect_output("starling members", "alive", 2)


def file_check(path):
    return {"args": ["sh", "-c", f"test -e {shlex.quote(str(path))} || exit 2"], "interval": "200ms"}


@check(60)
def switchover_removes_the_old_role_at_once(stage):
    """A removal waits for no other change: the agent publishes it as soon as it has the result."""
    roles = [{"name": role, "port": 5432, "check": {"ttl": "1h"}} for role in ("primary", "replica")]
    host = serving(stage, "db", config={"services": roles})
    for old, new in (("replica", "primary"), ("primary", "replica"), ("replica", "primary")):
        host.do("check", new)
        expect_equal(json.loads(host.do("info", "-format=json"))["tags"][f"svc.{new}"], "5432", "the new role")
        host.do("check", old, "-fail")
        expect("down" in json.loads(host.do("info", "-format=json"))["tags"][f"svc.{old}"], "the old role is up")


@check(60)
def switchover_with_role_scripts_leaves_one_primary(stage):
    """A demotion is published with its check's result, although the host has just taken its new role."""
    roles = ("primary", "replica")
    hosts = []
    for name, role in zip("ab", roles):
        (stage.directory / f"{name}.{role}").touch()
        services = [
            {"name": each, "port": 5432, "check": file_check(stage.directory / f"{name}.{each}")} for each in roles
        ]
        hosts.append(serving(stage, name, join=hosts[:1], config={"services": services}))

    def expect_instances(count):
        stage.wait(
            "DNS",
            lambda: (
                (seen := {resolve(host, f"{role}.service")[1] for host in hosts for role in roles}) == {count},
                seen,
            ),
            20,
        )

    expect_instances(1)
    for file in ("a.replica", "b.primary"):
        (stage.directory / file).touch()
    expect_instances(2)
    for host, file in zip(hosts, ("a.primary", "b.replica")):
        (stage.directory / file).unlink()
        host.expect_logged(f"check is critical: service={file[2:]}")
        expect("down" in json.loads(host.do("info", "-format=json"))["tags"][f"svc.{file[2:]}"], "the old role is up")
    expect_instances(1)


@check(90)
def tokens_and_maintenance_work_across_cells(stage):
    first, provider, client = connected_hosts(stage, 3)
    first.start("starling agent -bootstrap -cell auto -zone x -view all")
    join = f"STARLING_JOIN_TOKEN={first.run('starling token').stdout.strip()} starling agent"
    provider.start(f"{join} -zone y -service web:80")
    client.start(f"{join} -zone z")
    client.expect_output("starling cells", "3 cells")
    lookup = "dig @127.0.0.1 -p 8600 web.service.starling"
    client.expect_output(lookup, "10.0.0.2")
    provider.run("starling maintenance start")
    client.expect_output(lookup, "ANSWER: 0")
    provider.stop()
    provider.start(f"{join} -zone y -service web:80")
    client.expect_output("starling services", "maintenance")
    provider.run("starling maintenance end")
    client.expect_output(lookup, "10.0.0.2")


@check(60, {"command": ("maintenance", "start", "web"), "tag": ("tags", "-set", "svc.web=80 maintenance")})
def maintenance_survives_a_deploy_a_reload_and_a_restart(stage, *drain):
    (healthy := stage.directory / "healthy").touch()
    web = {"name": "web", "port": 80, "check": file_check(healthy)}
    host = serving(stage, "a", f"-data-dir={stage.directory}/data", config={"services": [web]})
    expect_states(stage, host, {"web": "up"})
    host.do(*drain)

    def expect_drained_after_pass(passes):
        stage.wait("the check passes", lambda: (host.log().count("check is passing") == passes, host.log_tail()), 20)
        stage.hold("the maintenance", lambda: ((seen := states(host)) == {"web": "maintenance"}, seen), 0.5)

    host.do("tags", "-set", "svc.web=80 draining")
    expect_equal(host.cli("tags", "-set", "svc.web=80").returncode, 1, "the status of ending the deploy's drain")
    healthy.unlink()
    host.expect_logged("check is critical")
    healthy.touch()
    expect_drained_after_pass(2)
    reload_services(host, [web | {"port": 81}])
    expect_drained_after_pass(3)
    host.kill()
    host.start()
    expect_drained_after_pass(4)
    expect_equal(host.cli("tags", "-delete=svc.web").returncode, 1, "the status of deleting a configured service")
    host.do("maintenance", "start", "-reason=host")
    reload_services(host, [web, "later:82"])
    expect_states(stage, host, {"web": "maintenance", "later": "maintenance host"})
    host.do("maintenance", "end")
    expect_states(stage, host, {"web": "maintenance", "later": "up"})
    host.do("maintenance", "end", "web")
    expect_states(stage, host, {"web": "up", "later": "up"})


@check(40)
def tags_of_clients_follow_their_instances_through_reloads(stage):
    host = serving(stage, "a")
    host.do("tags", "-set", "svc.web=80")
    reload_services(host, ["web:80", "web:81"])
    expect_states(stage, host, {"web": "up", "web-81": "up"})
    host.do("tags", "-set", "svc.web.web-81=81 draining")
    reload_services(host, ["web:81"])
    expect_states(stage, host, {"web": "draining"})
    reload_services(host, [])
    expect_states(stage, host, {})


@check(60)
def process_exit_removes_its_instance_as_an_urgent_update(stage):
    pid_file = stage.directory / "pid"
    web = {"name": "web", "port": 80, "pid_file": str(pid_file), "check": {"args": ["true"], "interval": "1h"}}
    host = serving(stage, "a", config={"services": [web]})
    viewer = serving(stage, "b", f"-join={host.address}")

    def urgent():
        return json.loads(host.do("info", "-format=json"))["starling"]["urgent_packets"]

    for _ in range(2):
        process = stage.spawn(["sleep", "600"], "sleep")
        pid_file.write_text(str(process.pid))
        expect_states(stage, viewer, {"web": "up"})
        before = urgent()
        process.kill()
        expect_states(stage, viewer, {"web": "down process"})
    expect(urgent() > before, "the removal waited for a gossip round")


@check(60)
def consul_definitions_have_consuls_meaning(stage):
    server = serve(stage)
    port = {"tcp": f"{server.server_address[0]}:8443", "interval": "5s", "id": "port", "name": "Port", "notes": "-"}
    tags = ["v2", "rule=Host(`a`, `b`)"]
    config = {
        "service": {"name": "a", "port": 80, "tags": tags, "meta": {"team": "x y"}, "checks": [port]},
        "services": [
            {"Name": "a", "ID": "a.old", "Address": "10.0.0.9", "Check": {"Args": ["sh", "-c", "exit 1"]}},
            {"name": "busy", "port": 81, "checks": [port, {"http": f"{server.url}/429", "interval": "5s"}]},
            {"name": "slow", "port": 82, "check": {"args": ["sleep", "3"], "interval": "5s"}},
            {"name": "full", "port": 83, "check": port},
        ],
        "check": {"name": "disk", "service_id": "full", "args": ["sh", "-c", "exit 2"], "interval": "5s"},
    }
    viewer = serving(stage, "viewer", f"-join={serving(stage, 'host', config=config).address}")
    expected = {"a": "up", "a.old": "warning exit 1", "busy": "warning http 429", "slow": "up", "full": "down exit 2"}
    expect_states(stage, viewer, expected)
    counts = {"a": 2, "V2.a": 1, "_a._v2": 1, "v3.a": 0, "busy": 1, "full": 0}
    stage.wait(
        "DNS", lambda: ((seen := {name: resolve(viewer, f"{name}.service")[1] for name in counts}) == counts, seen), 20
    )
    instance = json.loads(get(viewer, "/v1/services/a")[1])["instances"][0]
    expect_equal((instance["tags"], instance["meta"]), (tags, {"team": "x y"}), "tags and meta")


@check(40)
def render_takes_several_services_and_refuses_unknown_names(stage):
    agent = serving(stage, "a", "-service=web:80", "-service=api:81")
    template, out = stage.directory / "template", stage.directory / "out"
    arguments = ["-service=web", "-service=api", f"-template={template}", f"-out={out}", "-wait=100ms:1s"]
    template.write_text("{{#services}}{{service}}={{count}} {{/services}}")
    agent.do("render", *arguments, "-once")
    expect_equal(agent.cli("render", *arguments, "-once", "-service=wbe").returncode, 1, "an unknown service")
    for wrong in ("{{#instance}}x{{/instance}}", '{{range service "web"}}server {{.Address}}:{{.Port}};{{end}}'):
        template.write_text(wrong)
        expect("unknown name" in agent.cli("render", *arguments, "-once").stderr, f"render accepts {wrong}")
    expect_equal(out.read_text(), "api=1 web=1 ", "the output")

    def expect_output(text):
        stage.wait(f"the output is {text}", lambda: (out.exists() and out.read_text() == text, None), 10)

    process = stage.spawn([BINARIES["starling"], "render", f"-rpc-addr={agent.rpc}", *arguments], "render.log")
    template.write_text("{{#instances}}{{port}} {{/instances}}")
    expect_output("81 80 ")
    process.send_signal(signal.SIGHUP)
    out.unlink()
    expect_output("81 80 ")
    agent.do("tags", "-set=svc.api=81 draining", "-set=svc.web.b=82")
    expect_output("81 80 82 ")
    agent.kill()
    agent.start()
    expect_output("81 80 ")


@check(40)
def flags_apply_in_any_position_and_json_is_typed(stage):
    one, two = stage.pair("starling", "starling")
    result = json.loads(one.do("query", "whoami", f"-node={two.name}", "-format=json"))
    expect_equal((result["acks"], one.events("query")), ([two.name], []), "the members that ran the query")
    for words in ("query x -nod=b", "query x -node=typo", "members alive", "members -name=a -name=b", "kv set k -v"):
        done = one.cli(*words.split())
        expect(done.returncode == 1 and not done.stdout and 0 < len(done.stderr.splitlines()) <= 3, str(done))
    expect_equal(json.loads(one.do("members", "-name=none", "-format=json")), {"members": []}, "an empty list")
    expect_equal(json.loads(one.do("info", "-format=json"))["serf"]["members"], 2, "a number")


@check(30)
def top_ends_with_the_key_q(stage):
    agent, (keyboard, terminal) = stage.started("starling"), os.openpty()
    top = subprocess.Popen([BINARIES["starling"], "top", f"-rpc-addr={agent.rpc}"], stdin=terminal, stdout=terminal)
    os.close(terminal)
    stage.at_end(top.kill)
    stage.at_end(lambda: os.close(keyboard))
    os.read(keyboard, 65536)
    os.write(keyboard, b"q")
    expect_equal(top.wait(60), 0, "the exit status")


@check(60)
def replaced_credentials_apply_without_a_signal(stage):
    """The files change as in a Kubernetes Secret: a symbolic link moves to another directory."""
    openssl, link, key = consumers.program("openssl", "usr/bin/openssl"), stage.directory / "current", new_key()

    def publish(name, keyring):
        (directory := stage.directory / name).mkdir()
        (directory / "token").write_text(name)
        (directory / "keyring").write_text(keyring)
        words = "req -x509 -newkey ed25519 -nodes -subj /CN=a -out cert -keyout key".split()
        stage.run([openssl.path, *words], env=openssl.environment, cwd=directory, check=True)
        link.with_suffix(".next").symlink_to(directory)
        link.with_suffix(".next").rename(link)

    def serves(name):
        return (
            ssl.get_server_certificate((agent.address, 7380), timeout=60)
            == (stage.directory / name / "cert").read_text()
        )

    publish("first", key + "\n")
    files = {"http_auth_file": "token", "keyring_file": "keyring", "http_tls_cert": "cert", "http_tls_key": "key"}
    agent = serving(
        stage, "a", config={option: str(link / name) for option, name in files.items()} | {"key_queries": False}
    )
    expect(serves("first"), "the first certificate is not served")
    publish("second", json.dumps([key, new_key()]))
    agent.expect_logged("Certificate reloaded")
    agent.expect_logged("Keyring reloaded")
    expect(serves("second"), "the renewed certificate is not served")
    (link / "key").write_text("damaged")
    agent.expect_logged("Failed to reload: failed to start TLS")
    expect(serves("second"), "a damaged key has stopped the server")


@check(40)
def ttl_report_survives_a_crash(stage):
    """It does not vouch for a process that has started since."""
    processes = {}

    def start_process(name):
        processes[name] = stage.spawn(["sleep", "600"], "sleep")
        (stage.directory / name).write_text(str(processes[name].pid))
        return {"name": name, "port": 80, "pid_file": str(stage.directory / name), "check": {"ttl": "1h"}}

    services = [start_process("same"), start_process("replaced"), {"name": "web", "port": 80, "check": {"ttl": "1h"}}]
    host = serving(stage, "a", f"-data-dir={stage.directory}/data", config={"services": services})
    file, saved = stage.directory / "data/checks", b""
    for service in services:
        host.do("check", service["name"])
        stage.wait("the report is saved", lambda old=saved: (file.exists() and file.read_bytes() != old, None), 20)
        saved = file.read_bytes()
    host.kill()
    processes["replaced"].kill()
    start_process("replaced")
    host.start()
    expect_states(stage, host, {"web": "up", "same": "up", "replaced": "down"})


@check(60)
def removed_socket_returns_and_removed_lock_admits_no_second_agent(stage):
    [host] = connected_hosts(stage, 1)
    host.start("starling agent -bootstrap")
    socket = f"{host.data}/rpc"
    mode = os.stat(socket).st_mode
    for _ in range(2):
        os.remove(socket)
        host.expect_output("starling members", "alive")
    expect_equal(os.stat(socket).st_mode, mode, "the mode of the new socket")
    os.remove(f"{host.data}/lock")
    expect("in use by another node" in (done := host.run("starling agent -bootstrap")).stderr, str(done))
    host.stop()
    expect(not os.path.exists(socket), "the new socket outlives the agent")


@check(40)
def reload_applies_an_edited_tags_file(stage):
    (file := stage.directory / "tags").write_text('{"old": "1"}')
    host = serving(stage, "a", f"-tags-file={file}", "-service=web:80", "-zone=z")
    host.do("maintenance", "start")
    file.write_text("{")
    host.process.send_signal(signal.SIGHUP)
    host.expect_logged("Failed to reload the tags file")
    file.write_text('{"new": "2"}')
    host.process.send_signal(signal.SIGHUP)
    expected = {"new": "2", "zone": "z", "svc.web": "80 maintenance"}
    stage.wait(
        "the tags", lambda: ((seen := json.loads(host.do("info", "-format=json"))["tags"]) == expected, seen), 20
    )
    host.do("maintenance", "start")  # waits for the disk
    file.write_text('{"new": "2"}')
    host.process.send_signal(signal.SIGHUP)
    stage.wait("the maintenance is saved", lambda: ("maintenance" in (seen := file.read_text()), seen), 20)
    host.do("tags", "-set=more=3")
    expect_equal(json.loads(file.read_text())["new"], "2", "the edit")


@check(60)
def token_that_leads_only_to_its_own_host_needs_bootstrap(stage):
    first, second = connected_hosts(stage, 2)
    first.start("starling agent -bootstrap")
    line = f"STARLING_JOIN_TOKEN={first.run('starling token').stdout.strip()} starling agent"
    expect("own address" in (done := second.run(line + " -advertise 10.0.0.1")).stderr, str(done))
    first.stop()
    shutil.rmtree(first.data)
    first.start(line + " -bootstrap")
    second.start(line)
    first.expect_output("starling members", "alive", 2)


@check(40)
def read_only_files_reload_after_changes_that_they_could_not_save(stage):
    [host], key = connected_hosts(stage, 1), new_key()
    (files := stage.directory / "files").mkdir()
    (files / "tags").write_text("{}")
    (files / "keys").write_text(json.dumps([key]))
    line = (
        f"mount --bind -o ro {files} {files} && exec starling agent -tags-file {files}/tags -keyring-file {files}/keys"
    )
    host.start(f"unshare --mount sh -c {shlex.quote(line)}")
    for line in ("tags -set client=1", f"keys install {new_key()}"):
        expect_equal((done := host.run(f"starling {line}")).returncode, 1, str(done))
    host.agent.send_signal(signal.SIGHUP)
    host.expect_output(f"cat {stage.directory}/h1.log", "stays in effect; edit it")
    host.expect_output("starling members", "client=1")
    for version in "12":
        # The first edit has the format in which the agent writes the file.
        (files / "tags").write_text(json.dumps({"version": version}, indent=2 if version == "1" else None))
        (files / "keys").write_text(json.dumps([key, added := new_key()]))
        host.agent.send_signal(signal.SIGHUP)
        host.expect_output("starling members", f"alive  version={version}\n")
        host.expect_output("starling keys list", added)


@check(30)
def any_data_directory_keeps_the_token_from_local_users(stage):
    [host] = connected_hosts(stage, 1)
    host.environment["SERF_RPC_ADDR"] = f"{host.data}2/rpc"
    handler = f"-event-handler 'member-join=starling members >{host.data}2/seen'"
    host.start(f"-u SERF_RPC_ADDR starling agent -bootstrap -data-dir {host.data}2/ {handler}")
    host.expect_output(f"cat {host.data}2/seen", "alive")
    expect(host.run("starling token -rpc-addr 127.0.0.1:7373").returncode == 1, "any user can get a token")


@check(60)
def first_host_that_stopped_last_waits_for_its_peers(stage):
    first, second = connected_hosts(stage, 2)
    first.start("starling agent -bootstrap")
    second.start(join := f"STARLING_JOIN_TOKEN={first.run('starling token').stdout.strip()} starling agent")
    first.expect_output("starling members", "alive", 2)
    second.stop()
    first.stop()
    first.start("starling agent -bootstrap")
    lookup = "dig @127.0.0.1 -p 8600 web.service.starling"
    expect("SERVFAIL" in (seen := first.run(lookup).stdout), seen)
    second.start(join + " -service web:80")
    first.expect_output(lookup, "10.0.0.2")


@check(60)
def render_keeps_an_acl_and_repairs_its_output(stage):
    [host] = connected_hosts(stage, 1)
    host.start("starling agent -dev -service web:80")
    (template := stage.directory / "template").write_text("{{#instances}}{{port}}{{/instances}}")
    (out := stage.directory / "out").touch()
    entries = [(1, 6, -1), (2, 4, os.getuid()), (4, 0, -1), (16, 4, -1), (32, 0, -1)]  # tag, permissions, id
    name, acl = "system.posix_acl_access", struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *e) for e in entries)
    try:
        os.setxattr(out, name, acl)
    except OSError as error:
        raise Skip(f"the file system has no ACLs: {error}") from None
    line = f"starling render -service web -template {template} -out {out}"
    stage.spawn(host.command(line), "render.log", env=host.environment)
    stage.wait("the first output", lambda: ("Rendered" in (log := text_of(stage.directory / "render.log")), log), 20)
    out.write_text("stale")
    stage.wait("the repair", lambda: ((seen := out.read_text()) == "80", seen), 30)
    expect_equal(os.getxattr(out, name), acl, "the ACL")
    (plain := stage.directory / "plain").mkdir()
    (plain / "out").touch()
    os.setxattr(plain, "system.posix_acl_default", acl)
    host.run(f"starling render -service web -template {template} -out {plain}/out -once")
    expect_equal(((plain / "out").read_text(), name in os.listxattr(plain / "out")), ("80", False), "without an ACL")


@check(30)
def render_repeats_a_failed_reload_in_a_read_only_directory(stage):
    [host] = connected_hosts(stage, 1)
    host.start("starling agent -dev -service web:80")
    (stage.directory / "template").write_text("{{#instances}}{{port}}{{/instances}}")
    render = "starling render -service web -template template -out ro/out -once -reload"
    mounts = "mkdir ro; touch ro/out real; mount -o bind,ro ro ro; mount --bind real ro/out"
    script = f"set -e; cd {stage.directory}; {mounts}; {render} false || {render} 'touch reloaded'"
    done = host.run(f"unshare --mount sh -c {shlex.quote(script)}")
    expect((stage.directory / "reloaded").exists(), str(done))

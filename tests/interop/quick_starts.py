"""Runs the examples in docs/examples/ that the guides use, changing only addresses, paths and delays."""
import json
import os
import re
import socket
import time

from discovery import NameServer
from harness import BINARIES, ROOT, check, expect, expect_equal, needs, new_key

EXAMPLES = ROOT / "docs/examples"


def settings(path, changes):
    """Loads a JSON configuration file from the tree after applying `changes` {old: new}. Each old text must occur."""
    text = (ROOT / path).read_text()
    for old, new in changes.items():
        expect(old in text, f"{path} has no {old!r}")
        text = text.replace(old, str(new))
    return json.loads(text)


def text_of(path):
    return path.read_text() if path.exists() else ""


def with_programs(stage):
    """Returns environment variables that make `starling` resolve to the program under test."""
    programs = stage.directory / "programs"
    programs.mkdir()
    (programs / "starling").symlink_to(BINARIES["starling"])
    return {"PATH": f"{programs}:{os.environ['PATH']}", "TMPDIR": str(stage.directory)}


@check(60)
def data_center_example_detects_crash(stage):
    """Three packaged servers join through DNS SRV and detect a crash within 3 s."""
    needs(os.geteuid() == 0, "a name server needs root")
    names = NameServer(stage)
    service = "_serf._tcp.cluster.example.com"
    names.serve({service: {"SRV": [[10, 5, 7946, "one.example.com"]]}, "one.example.com": {"A": ["127.0.0.11"]}})
    key = new_key()
    servers = []
    for number, name in enumerate(("one", "two", "three"), 11):
        directory = stage.directory / f"etc-{name}"
        state = stage.directory / f"state-{name}"
        directory.mkdir()
        state.mkdir()
        (state / "keyring.json").write_text(json.dumps([key]))
        (directory / "agent.json").write_text(json.dumps(settings("debian/agent.json", {"/var/lib/starling": state})))
        (directory / "local.json").write_text((EXAMPLES / "data-center/local.json").read_text())
        server = stage.agent(
            "starling",
            name,
            address=f"127.0.0.{number}",
            prefix=names.prefix,
            args=[f"-config-dir={directory}", f"-http-addr=127.0.0.{number}:7380"],
        )
        server.start()
        servers.append(server)
    stage.expect_all_alive(servers)
    expect_equal(servers[0].members()["two"]["tags"], {"role": "web", "zone": "east"}, "tags")
    page = stage.run([*names.prefix, "curl", "-s", "--fail", "http://127.0.0.12:7380/v1/members"])
    expect_equal(
        sorted(member["name"] for member in json.loads(page.stdout)["members"]),
        ["one", "three", "two"],
        "members by HTTP",
    )

    def observers_have_acks():  # the detection time applies from the first heartbeat ack
        member = stage.run([*names.prefix, "curl", "-s", "--fail", "http://127.0.0.11:7380/v1/members/three"])
        paths = json.loads(member.stdout)["explain"].get("paths", [])
        return len(paths) == 2 and all(path.get("round_trip_ms", 0) > 0 for path in paths), paths

    stage.wait("both observers of three have measured a round trip", observers_have_acks, 10)
    servers[2].kill()
    stage.expect_status(servers[:2], "three", "failed", 3)
    # The SRV record points only to the first server, so after a restart that server must rejoin from its snapshot.
    servers[0].signal(2)
    servers[0].expect_exit(0, 20)
    servers[0].start()
    servers[0].expect_logged("Re-joined to previously known node", 20)


@check(60)
def edge_example_tracks_devices(stage):
    """Devices behind a gateway are alive while they respond, also as seen by a hub that runs Serf."""
    hub = stage.started("serf", "hub")
    devices = stage.directory / "devices.json"
    devices.write_text((EXAMPLES / "edge/devices.json").read_text().replace("/run", str(stage.directory / "run")))
    pid_files = {device["name"]: device["pid_file"] for device in json.loads(devices.read_text())}
    runtime = stage.directory / "run/starling"  # the unit's runtime directory, removed when the agent stops
    runtime.mkdir(parents=True)
    config = settings(
        "docs/examples/edge/gateway.json", {"hub.example.com": hub.address, "/var/lib/starling/devices.json": devices}
    )
    del config["profile"]  # set by the harness
    gateway = stage.started("starling", "gateway", config=config, profile="wan")
    names = ["crane-1", "gate-1"]
    for name in names:  # a device responds while its file exists
        (stage.directory / name).touch()
        presence = stage.spawn(
            [EXAMPLES / "edge/presence", pid_files[name], "test", "-e", stage.directory / name],
            f"{name}.log",
            env=os.environ | {"PAUSE": "0.2"},
        )
        stage.at_end((stage.directory / name).unlink)
    stage.expect_all_alive([hub, gateway], names=["hub", "gateway", *names])
    expect_equal(list(runtime.iterdir()), [], "files that a restart of the agent would remove")
    (stage.directory / "crane-1").rename(stage.directory / "away")
    stage.expect_status([gateway, hub], "crane-1", "failed", 10)
    expect_equal(gateway.members()["gate-1"]["status"], "alive", "the other device")
    (stage.directory / "away").rename(stage.directory / "crane-1")
    stage.expect_status([gateway, hub], "crane-1", "alive", 10)
    presence.kill()  # without its presence script, the device's state is unknown
    presence.wait()
    stage.expect_status([gateway, hub], "gate-1", "failed", 15)


@check(30)
def stale_pid_file_ignores_reused_pid(stage):
    """A stale pid file does not keep a member alive when its pid is reused. A pid namespace controls the next pid."""
    needs(
        stage.run(["unshare", "--pid", "--fork", "sh", "-c", "echo 9 >/proc/sys/kernel/ns_last_pid"]).returncode == 0,
        "ns_last_pid cannot be set here",
    )
    directory = stage.directory
    (directory / "old.pid").write_text("5000")
    (directory / "first.pid").write_text("1")
    (directory / "devices.json").write_text(
        json.dumps([{"name": name, "pid_file": f"{directory}/{name}.pid"} for name in ("old", "first", "recent")])
    )
    gateway = stage.agent("starling", args=[f"-host-members={directory}/devices.json"], handle="")
    gateway.command[:0] = [
        "unshare",
        "--pid",
        "--kill-child",
        "--mount-proc",
        "sh",
        "-c",
        f""""$@" &
        until [ -e {directory}/go ]; do sleep 0.1; done
        echo 4999 >/proc/sys/kernel/ns_last_pid; sleep 300 & echo $! >{directory}/recent.pid; wait""",
        "sh",
    ]
    gateway.start()
    stage.expect_status([gateway], "first", "alive", 10)
    (directory / "go").touch()
    stage.expect_status([gateway], "recent", "alive", 10)
    expect_equal((directory / "recent.pid").read_text(), "5000\n", "the reused pid")
    expect("old" not in gateway.members(), "an unrelated process with a reused pid keeps a member alive")


class Provider:
    """A fake cloud provider: starts and stops agents as the example's scripts request."""

    def __init__(self, stage, keeper):
        self.stage, self.keeper = stage, keeper
        self.requests = stage.directory / "orders"
        self.done = 0
        self.instances = {}
        for word in ("start", "stop"):
            command = stage.directory / f"{word}-instance"
            command.write_text(f'#!/bin/sh\necho {word} "$@" >>{self.requests}\n')
            command.chmod(0o755)

    def work(self):
        for request in text_of(self.requests).splitlines()[self.done :]:
            self.done += 1
            if request == "start":
                name = f"web-{len(self.instances) + 1}"
                config = settings(
                    "docs/examples/autoscaling/instance.json", {"keeper.example.com": self.keeper.address}
                )
                self.instances[name] = self.stage.agent("starling", name, config=config)
                self.instances[name].start(wait=False)
            else:
                self.instances[request.split()[1]].signal(2)

    def expect_backend(self, file, names, seconds, works=True):
        """Waits until the load balancer's file lists exactly these instances. Processes requests meanwhile if `works`."""

        def follows():
            if works:
                self.work()
            expected = sorted(self.instances[name].address for name in names if name in self.instances)
            seen = [line.split()[1] for line in text_of(file).splitlines() if line.startswith("  server ")]
            return (
                len(expected) == len(names) and sorted(seen) == expected,
                f"{seen}, not {expected}; {text_of(self.requests)!r}",
            )

        self.stage.wait(f"the balancer has {names}", follows, seconds)


@check(90)
def autoscaling_example_replaces_failed_instance(stage):
    """The instance count follows the KV store, a failed instance is replaced, and the load balancer's file tracks both."""
    file = stage.directory / "web.cfg"
    keeper = stage.agent("starling", "keeper", handle="", environment=with_programs(stage))
    provider = Provider(stage, keeper)
    config = settings(
        "docs/examples/autoscaling/keeper.json",
        {
            "/usr/share/doc/starling/examples": EXAMPLES,
            "/run/starling/web.cfg": file,
            "/usr/local/bin": stage.directory,
            "+30s": "+3s",
        },
    )
    (keeper.directory / "config.json").write_text(json.dumps(config))
    keeper.environment["SERF_RPC_ADDR"] = keeper.rpc
    keeper.start()
    keeper.do("kv", "set", "web/instances", "3")
    keeper.do("event", "instances")
    provider.expect_backend(file, ["web-1", "web-2", "web-3"], 20)

    provider.instances["web-2"].kill()
    begun = time.monotonic()
    provider.expect_backend(file, ["web-1", "web-3"], 5, works=False)  # a replacement would end this state
    gone = time.monotonic() - begun
    provider.expect_backend(file, ["web-1", "web-3", "web-4"], 20)

    # Every member can write to the KV store. A non-numeric value must not run a command or stop an instance.
    for value in (f"names[$(touch {stage.directory}/ran)0]", "", "1-1"):
        keeper.do("kv", "set", "web/instances", value)
        done = stage.run([EXAMPLES / "autoscaling/keep-instances", "web", "echo", "echo"], 30, env=keeper.environment)
        expect_equal(
            (done.returncode, done.stdout, (stage.directory / "ran").exists()),
            (1, "", False),
            f"the effect of {value!r}",
        )

    keeper.do("kv", "set", "web/instances", "1")
    keeper.do("event", "instances")
    provider.expect_backend(file, ["web-1"], 20)

    # An instance fails while the script waits for another one to start.
    keeper.do("kv", "set", "web/instances", "2")
    keeper.do("event", "instances")
    stage.wait("a fifth start", lambda: ((seen := text_of(provider.requests)).count("start") == 5, seen), 10)
    provider.instances["web-1"].kill()
    provider.expect_backend(file, [], 5, works=False)
    provider.expect_backend(file, ["web-5", "web-6"], 20)

    # Members choose their own names. A name must not be interpreted as an address, an option, a command or another
    # member.
    for name in ('db-1 " alive', "--all", "$(id)", "plain"):
        keeper.do("host", "-tag", "role=odd", "--", name)
    keeper.do("kv", "set", "odd/instances", "0")
    stage.wait("all four are members", lambda: ((seen := keeper.do("members")).count("role=odd") == 4, seen), 10)
    stage.run(
        [EXAMPLES / "autoscaling/write-backend", "odd", "80", stage.directory / "odd.cfg"], 30, env=keeper.environment
    )
    expect_equal(
        text_of(stage.directory / "odd.cfg"),
        f"backend odd\n  server {keeper.address} {keeper.address}:80 check\n",
        "the file",
    )
    done = stage.run([EXAMPLES / "autoscaling/keep-instances", "odd", "echo", "echo"], 30, env=keeper.environment)
    expect_equal(done.stdout, "plain\n", "the stopped instances")
    return f"a killed instance was removed from the load balancer's file after {gone:.1f} s"


@check(90)
def demo_serves_page_until_stopped(stage):
    """scripts/demo --keep serves the web page at the printed address, and stops all agents when it is terminated."""
    demo = stage.spawn([ROOT / "scripts/demo", "--keep"], "demo", env=os.environ | {"STARLING": BINARIES["starling"]})

    def end():
        """Terminates the demo before the stage kills it, so that the demo stops its agents."""
        demo.terminate()
        demo.wait(30)

    stage.at_end(end)

    def page():
        output = text_of(stage.directory / "demo")
        expect(demo.poll() is None, f"the demo exited: {output[-300:]}")
        return re.search(r"Web page: +http://(\S+):7380/", output)

    stage.wait(
        "the demo prints the page's address", lambda: (page() is not None, text_of(stage.directory / "demo")[-300:]), 80
    )
    address = (page()[1], 7380)
    with socket.create_connection(address, 10) as browser:
        browser.sendall(f"GET / HTTP/1.0\r\nHost: {address[0]}:7380\r\n\r\n".encode())
        expect(b" 200 " in browser.makefile("rb").readline(), "the page is not served")
    demo.terminate()
    demo.wait(30)
    with socket.socket() as browser:
        expect(browser.connect_ex(address) != 0, "an agent still runs after the demo exited")

"""Faults of the agent's own host: its disk and its address."""
import json
import os
import shutil
import signal

from harness import Space, check, expect, expect_equal, new_key
from readiness import expect_readyz, get, private_network, resolve, serving


@check(60)
def blocked_disk_delays_only_the_change_that_needs_it(stage):
    """A preloaded library blocks each fsync while a file exists, as a frozen disk does."""
    data, key = stage.directory / "data", new_key()
    frozen, source, library = (stage.directory / name for name in ("frozen", "freeze.c", "freeze.so"))
    source.write_text(
        f'#include <unistd.h>\nint fsync(int f) {{ while (!access("{frozen}", F_OK)) usleep(9999); return fdatasync(f); }}'
    )
    stage.run(["cc", "-shared", "-fPIC", source, "-o", library], check=True)
    agent = serving(
        stage, "a", f"-data-dir={data}", "-service=web:80", key=new_key(), environment={"LD_PRELOAD": library}
    )
    expect_readyz(stage, agent, "ready")
    frozen.touch()
    expect(agent.cli("keys", "-install", key).returncode != 0, "a key that is not on disk was acknowledged")
    agent.do("kv", "set", "key", "saved")
    done = agent.cli("tags", "-set", "drained=yes")
    expect("the disk does not respond" in done.stdout + done.stderr, f"the result of tags: {done}")
    expect_equal(agent.members()["a"]["tags"]["drained"], "yes", "the tag")
    expect_equal((get(agent, "/readyz")[0], resolve(agent, "web.service")), (200, (0, 1, False)), "the answers")

    def fault():
        return json.loads(agent.do("info", "-format=json"))["starling"].get("storage_error")

    expect(fault(), "info reports no storage error")
    frozen.unlink()
    stage.wait("writing resumes", lambda: (not (seen := fault()), seen), 20)
    for name, text in (("keyring.json", key), ("runtime-tags.json", "drained"), ("kv", "saved")):
        file = data / name
        stage.wait(f"{name} has the change", lambda: (file.exists() and text.encode() in file.read_bytes(), None), 5)


@check(60)
def agent_advertises_the_route_to_its_seed_and_follows_a_new_address(stage):
    far = Space(stage, "far")
    with private_network(stage) as space:
        for name, address in (("other", "10.1.0.2/24"), ("uplink", "10.2.0.2/24")):
            space.cable_to(far, name, name)
            space.ip(f"addr add {address} dev {name}")
        far.ip("addr add 10.2.0.1/24 dev uplink")
        stage.started("starling", "seed", address="10.2.0.1", prefix=far.prefix, handle="")
        agent = serving(stage, "a", "-bind=0.0.0.0", "-retry-join=10.2.0.1")
        expect_readyz(stage, agent, "ready")
        expect_equal(agent.members()["a"]["addr"], "10.2.0.2:7946", "the advertised address")
        space.ip("addr del 10.2.0.2/24 dev uplink")
        expect_readyz(stage, agent, "the advertised address 10.2.0.2 has left")
        stage.hold("the other network is no replacement", lambda: (agent.process.poll() is None, "an exit"), 4)
        space.ip("addr add 10.2.0.3/24 dev uplink")
        expect_equal(agent.process.wait(30), 1, "the exit status")
        agent.start()
        expect_equal(agent.members()["a"]["addr"], "10.2.0.3:7946", "the address after a restart")


@check(60, {"command": (False,), "late-route": (True,)})
def agent_advertises_the_route_to_a_discovered_seed(stage, late):
    far = Space(stage, "far")
    with private_network(stage) as space:
        for name in ("other", "uplink"):
            space.cable_to(far, name, name)
        space.ip("addr add 10.1.0.2/24 dev other")
        far.ip("addr add 10.2.0.1/24 dev uplink")
        stage.started("starling", "seed", address="10.2.0.1", prefix=far.prefix, handle="")
        if not late:
            space.ip("addr add 10.2.0.2/24 dev uplink")
        agent = serving(stage, "a", "-bind=0.0.0.0", "-retry-join=exec=echo 10.2.0.1")
        if late:
            space.ip("addr add 10.2.0.2/24 dev uplink")
            expect_equal(agent.process.wait(30), 1, "the exit status")
            agent.start()
        expect_readyz(stage, agent, "ready")
        expect_equal(agent.members()["a"]["addr"], "10.2.0.2:7946", "the advertised address")


@check(40)
def blocked_disk_delays_only_the_reload(stage):
    """A pipe without a writer blocks a read as a frozen disk does."""
    file = stage.directory / "more.json"
    file.write_text("{}")
    agent = serving(stage, "a", f"-config-file={file}", "-service=web:80")
    file.unlink()
    os.mkfifo(file)
    agent.signal(signal.SIGHUP)
    agent.expect_logged("The reload waits for the disk")
    expect_equal((get(agent, "/readyz")[0], resolve(agent, "web.service")), (200, (0, 1, False)), "the answers")
    file.write_text('{"tags": {"read": "late"}}')
    stage.wait("the reload ends", lambda: ("read" in (seen := agent.members()["a"]["tags"]), seen), 10)


@check(40)
def deleted_or_unreachable_state_files_are_not_ignored(stage):
    data = stage.directory / "data"
    agent = serving(stage, "a", f"-data-dir={data}", "-sequencer=all")
    agent.do("event", "-order=total", "-timeout=30s", "first")
    shutil.rmtree(data / "journal")
    (data / "snapshot").unlink()
    done = agent.cli("event", "-order=total", "-timeout=2s", "second")
    expect(done.returncode != 0 or any(data.glob("journal/*")), "an event in a deleted file was acknowledged")
    agent.signal(signal.SIGTERM)
    agent.process.wait(60)
    expect((data / "snapshot").exists(), "the snapshot was not restored")
    (data / "keyring.json").symlink_to("/unmounted/keyring.json")
    expect_equal(stage.run(agent.command).returncode, 1, "the exit status without the linked keyring")

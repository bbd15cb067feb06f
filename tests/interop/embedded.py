"""Members without TCP streams, and a C program that embeds the library (docs/examples/appliance.c)."""
import pathlib
import signal
import time

from harness import BINARIES, check, expect, needs

APPLIANCE = pathlib.Path(BINARIES["starling"]).resolve().parents[1] / "docs/examples/appliance"


@check(120)
def members_work_without_streams(stage):
    """Members without streams join through a starling seed. Serf agents learn of them by gossip.

    All members then see an event, a failure and a leave.
    """
    seed = stage.started("starling", "seed")
    serfs = [stage.started("serf", f"serf-{i}", join=[seed]) for i in range(2)]
    streamless = [stage.started("starling", f"without-{i}", join=[seed], args=["-disable-streams"]) for i in range(3)]
    agents = [seed, *serfs, *streamless]
    stage.expect_all_alive(agents)
    streamless[0].do("event", "-coalesce=false", "deploy", "v2")
    for agent in agents:
        stage.wait(
            f"{agent.name} receives the event",
            lambda agent=agent: (any("deploy" in line for line in agent.events("user")), "no event"),
            20,
        )
    streamless[1].kill()
    others = [agent for agent in agents if agent is not streamless[1]]
    stage.expect_status(others, streamless[1].name, "failed", 40)
    streamless[2].do("leave")
    stage.expect_status([agent for agent in others if agent is not streamless[2]], streamless[2].name, "left", 20)


@check(60)
def appliance_removes_failed_back_end(stage):
    needs(APPLIANCE.exists(), f"no program at {APPLIANCE}")
    tags = {"backend": "80", "detect": "1s"}
    starling = stage.started("starling", "one", tags=tags)
    serf = stage.started("serf", "two", tags=tags, join=[starling])
    address = stage.addresses.take()
    appliance = stage.spawn([APPLIANCE, "lamp", f"{address}:7946", f"{starling.address}:7946", "--no-tcp"], "appliance")
    stage.expect_all_alive([starling, serf], names=["one", "two", "lamp"])

    def table():
        lines = (stage.directory / "appliance").read_text().splitlines()
        return lines[-1] if lines else ""

    both = (f"one={starling.address}:80", f"two={serf.address}:80")
    stage.wait("the appliance lists both back ends", lambda: (all(each in table() for each in both), table()), 20)
    serf.kill()
    killed = time.monotonic()
    stage.wait("the appliance removes the killed back end", lambda: (table() == f"back ends: {both[0]}", table()), 5)
    took = time.monotonic() - killed
    appliance.send_signal(signal.SIGINT)
    stage.expect_status([starling], "lamp", "left", 20)
    expect(appliance.wait(20) == 0, f"the appliance exited with status {appliance.returncode}")
    return f"the killed back end was removed after {took:.1f} s"


@check(60)
def appliance_that_cannot_join_is_not_marked_failed(stage):
    """Without streams, the appliance cannot join through Serf. If Serf still learns of it, Serf must list it as left."""
    needs(APPLIANCE.exists(), f"no program at {APPLIANCE}")
    serf = stage.started("serf", "serf")
    appliance = stage.spawn(
        [APPLIANCE, "lamp", f"{stage.addresses.take()}:7946", f"{serf.address}:7946", "--no-tcp"], "appliance"
    )
    expect(appliance.wait(30) == 1, f"the appliance exited with status {appliance.returncode}")
    listed = [line for line in serf.cli("members").stdout.splitlines() if line.startswith("lamp")]
    expect(all(" left" in line for line in listed), f"Serf does not list the appliance as left: {listed}")

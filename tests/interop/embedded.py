"""Members without streams, and one that is a C program with the library in it."""
import pathlib
import signal
import time

from harness import BINARIES, check, expect, needs

APPLIANCE = pathlib.Path(BINARIES["starling"]).resolve().parents[1] / "examples/appliance"


@check(120)
def half_without_streams(stage):
    """Joins through a starling; real serf agents hear of them by gossip, and all of a failure and an event."""
    seed = stage.started("starling", "seed")
    serfs = [stage.started("serf", f"serf-{i}", join=[seed]) for i in range(2)]
    without = [stage.started("starling", f"without-{i}", join=[seed], args=["-disable-streams"]) for i in range(3)]
    agents = [seed, *serfs, *without]
    stage.expect_all_alive(agents)
    without[0].do("event", "-coalesce=false", "deploy", "v2")
    for agent in agents:
        stage.wait(f"{agent.name} hears the event", lambda agent=agent: (any("deploy" in line for line in agent.events("user")), "no"), 20)
    without[1].kill()
    others = [agent for agent in agents if agent is not without[1]]
    stage.expect_status(others, without[1].name, "failed", 40)
    without[2].do("leave")
    stage.expect_status([agent for agent in others if agent is not without[2]], without[2].name, "left", 20)


@check(60)
def an_appliance_follows_its_back_ends(stage):
    needs(APPLIANCE.exists(), f"no program at {APPLIANCE}")
    tags = {"backend": "80", "detect": "1s"}
    starling = stage.started("starling", "one", tags=tags)
    serf = stage.started("serf", "two", tags=tags, join=[starling])
    address = stage.addresses.take()
    appliance = stage.spawn([APPLIANCE, "lamp", f"{address}:7946", f"{starling.address}:7946"], "appliance")
    stage.expect_all_alive([starling, serf], names=["one", "two", "lamp"])

    def table():
        lines = (stage.directory / "appliance").read_text().splitlines()
        return lines[-1] if lines else ""
    both = (f"one={starling.address}:80", f"two={serf.address}:80")
    stage.wait("both are back ends", lambda: (all(each in table() for each in both), table()), 20)
    serf.kill()
    killed = time.monotonic()
    stage.wait("the killed one is gone", lambda: (table() == f"back ends: {both[0]}", table()), 5)
    took = time.monotonic() - killed
    appliance.send_signal(signal.SIGINT)
    stage.expect_status([starling], "lamp", "left", 20)
    expect(appliance.wait(20) == 0, f"the appliance ended with {appliance.returncode}")
    return f"a killed back end was out of the table after {took:.1f} s"


@check(60)
def an_appliance_that_cannot_join_is_no_failure(stage):
    """Without streams it cannot join through serf, which may hear of it all the same."""
    needs(APPLIANCE.exists(), f"no program at {APPLIANCE}")
    serf = stage.started("serf", "serf")
    appliance = stage.spawn([APPLIANCE, "lamp", f"{stage.addresses.take()}:7946", f"{serf.address}:7946"], "appliance")
    expect(appliance.wait(30) == 1, f"the appliance ended with {appliance.returncode}")
    listed = [line for line in serf.cli("members").stdout.splitlines() if line.startswith("lamp")]
    expect(all(" left" in line for line in listed), f"serf lists {listed}")

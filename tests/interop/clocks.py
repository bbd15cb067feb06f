"""Agents with wrong wall clocks."""
import json
import time

import consumers
from cells import Fleet
from harness import check, expect, expect_equal, new_key

WRONG = "Local clock is wrong"


class Clock:
    """The wall clock of one agent, which can be set while the agent runs."""

    def __init__(self, agent, offset="+0"):
        root = consumers.program("faketime", "usr/bin/faketime").root
        self.file = agent.directory / "clock"
        self.set(offset)
        agent.environment |= {
            "LD_PRELOAD": str(next((root / "usr/lib").glob("*/faketime/libfaketimeMT.so.1"))),
            "FAKETIME_TIMESTAMP_FILE": str(self.file),
            "FAKETIME_NO_CACHE": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        }

    def set(self, offset):
        fresh = self.file.with_suffix(".new")
        fresh.write_text(offset + "\n")
        fresh.replace(self.file)


def timestamp_error(agent, key):
    """Returns the seconds by which the key's timestamp is ahead of the true time, or None without the key."""
    entries = json.loads(agent.do("kv", "list", "-format=json"))["entries"]
    return next((entry["id"] / 1e6 - time.time() for entry in entries if entry["key"] == key), None)


def expect_true_timestamp(stage, agents, key):
    def corrected():
        errors = [timestamp_error(agent, key) for agent in agents]
        return all(error is not None and -600 < error < 1 for error in errors), errors

    stage.wait(f"all replicas have {key} with its true time", corrected, 30)


@check(90, {"fast": ("+8h",), "slow": ("-8h",), "unset": ("-56y",)})
def wrong_clock_affects_no_other_member(stage, offset):
    """One of three agents joins with a wrong clock, which is then corrected, and then another one steps."""
    key = new_key()
    agents = [stage.agent("starling", name, key=key) for name in ("one", "two", "wrong")]
    one, two, wrong = agents
    clocks = [Clock(one), Clock(two), Clock(wrong, offset)]
    one.start()
    two.start(join=[one])
    wrong.start(join=[one])
    stage.expect_all_alive(agents)
    wrong.expect_logged(WRONG)
    stage.wait(
        "the store accepts a write", lambda: ((seen := wrong.cli("kv", "set", "k", "v")).returncode == 0, seen), 30
    )
    expect_true_timestamp(stage, agents, "k")

    clocks[2].set("+0")
    wrong.expect_logged("Local clock shows the cluster time again")
    expect_equal([agent.name for agent in agents if WRONG in agent.log()], ["wrong"], "agents that warn")
    clocks[0].set(offset)
    one.expect_logged(WRONG)
    one.do("kv", "set", "stepped", "v")
    expect_true_timestamp(stage, agents, "stepped")
    expect(not any("EventMemberFailed" in agent.log() for agent in agents), "a member was reported as failed")


@check(90)
def wrong_founder_is_outvoted_and_its_writes_are_corrected(stage):
    """An agent founds a cluster ten years ahead and writes a key. Two agents with correct clocks then join."""
    key = new_key()
    founder = stage.agent("starling", "founder", key=key)
    Clock(founder, "+10y")
    founder.start()
    founder.do("kv", "set", "k", "v")
    expect(timestamp_error(founder, "k") > 86400, "the founder's clock was not ahead")
    agents = [founder, stage.started("starling", "second", join=[founder], key=key)]
    for agent in agents:
        agent.expect_logged("Clocks disagree")
    agents.append(stage.started("starling", "third", join=[founder], key=key))
    stage.expect_all_alive(agents)
    founder.expect_logged(WRONG, 20)
    expect_true_timestamp(stage, agents, "k")


@check(120, {"starts": (True,), "steps": (False,)})
def cell_with_wrong_clocks_stays_in_its_fleet(stage, from_the_start):
    """All clocks of one encrypted cell are eight hours behind. Events and KV writes still pass in both directions."""
    fleet = Fleet(stage)
    east = fleet.add_cell("east", 4, "-view=all")
    west = [fleet.agent(f"west-{number}", "west", "-view=all") for number in range(4)]
    clocks = [Clock(agent, "-8h" if from_the_start else "+0") for agent in west]
    for agent in west:
        fleet.start(agent)
    fleet.expect_formed()
    for clock in clocks:
        clock.set("-8h")
    stage.wait("an agent warns", lambda: (any("Clocks disagree" in agent.log() for agent in east + west), ""), 40)
    for sender, receiver in (east[-1], west[-1]), (west[-1], east[-1]):
        sender.do("event", "-coalesce=false", sender.name)
        sender.do("kv", "set", sender.name, "v")
        fleet.expect("the event arrives", lambda: sender.name in [each[1] for each in receiver.events("user")], True)
        fleet.expect("the write arrives", lambda: timestamp_error(receiver, sender.name) is not None, True)
    fleet.expect_formed()

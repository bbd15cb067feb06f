"""The KV store in a mixed cluster: writes, overwrites, deletes, a late joiner and persistence."""
import json
import signal

from harness import check, expect_equal


def keys_of(agent):
    """Returns the agent's replica as {key: value}."""
    entries = json.loads(agent.do("kv", "-format=json", "list"))["entries"]
    return {entry["key"]: entry["value"] for entry in entries}


def expect_entries(stage, agents, expected, seconds=15):
    for agent in agents:
        def probe():
            seen = keys_of(agent)
            return seen == expected, seen
        stage.wait(f"{agent.name} has {expected}", probe, seconds)


@check(90)
def kv_writes_replicate(stage):
    """Writes reach every starling agent, even if the agents joined through a Serf member."""
    one = stage.started("starling", "one")
    between = stage.started("serf", "between", join=[one])
    two = stage.started("starling", "two", join=[between])
    third = stage.started("starling", "three", join=[between])
    stage.expect_all_alive([one, between, two, third])
    one.do("kv", "set", "web/limit", "20")
    expect_entries(stage, [one, two, third], {"web/limit": "20"})
    two.do("kv", "set", "web/limit", "30")
    third.do("kv", "set", "hits/three", "4")
    two.do("kv", "set", "hits/two", "5")
    everything = {"web/limit": "30", "hits/three": "4", "hits/two": "5"}
    expect_entries(stage, [one, two, third], everything)
    expect_equal(one.do("kv", "sum", "hits/").strip(), "9", "the sum")
    one.do("kv", "delete", "hits/two")
    del everything["hits/two"]
    late = stage.started("starling", "late", join=[between])
    expect_entries(stage, [one, two, third, late], everything)


@check(60)
def kv_file_survives_cluster_restart(stage):
    """After a restart of all members, the entries in one member's KV file reach every member."""
    file = stage.directory / "map"
    one = stage.started("starling", "one", args=[f"-kv-file={file}"])
    two = stage.started("starling", "two", join=[one])
    stage.expect_all_alive([one, two])
    two.do("kv", "set", "colour", "blue")
    expect_entries(stage, [one, two], {"colour": "blue"})
    for agent in (two, one):
        agent.signal(signal.SIGINT)
        agent.expect_exit(0, 15)
    one.start()
    two.start(join=[one])
    expect_entries(stage, [one, two], {"colour": "blue"})

"""The rolling upgrade from the previous major version, whose agents have the kind "previous"."""
import json
import time

from basics import user_events
from harness import check, expect_equal, new_key
from kv_store import expect_entries
from ordered_events import total_order

NAMES = ("one", "two", "three", "four", "five")
SEQUENCER = "three"
# The time in each mix of versions. It exceeds the default detection time, so that a false failure can appear.
DWELL_SECONDS = 12


def start(stage, kind, name, args, address=None, join=()):
    """Starts a member with the same options and files under either version."""
    directory = stage.directory / name
    files = [f"-{option}={directory}/{option}" for option in ("keyring-file", "snapshot", "kv-file")]
    if name == SEQUENCER:
        files += ["-sequencer=all", f"-journal={directory}/journal"]
    return stage.started(kind, name, join, address=address, args=[*files, "-rejoin", *args])


def publish(agent, payload):
    agent.do("event", "-order=total", "-topic=bill", "-timeout=20s", "charge", payload)


def expect_reaches_all(stage, sender, agents, label):
    """Sends an event and a query. Each member must deliver the event once, and respond to the query."""
    sender.do("event", "-coalesce=false", label, "x")
    for agent in agents:
        stage.wait(
            f"{agent.name} delivers {label} once",
            lambda: ((seen := user_events(agent)).count((label, "x;")) == 1, seen),
            35,
        )
    output = sender.do("query", "-timeout=3s", "whoami")
    expect_equal([name for name in NAMES if f"i am {name}" not in output], [], f"members that ignored {sender.name}")


@check(240, {"defaults": ([],), "detect": (["-detect=1s"],)})
def rolling_upgrade(stage, args):
    """Five encrypted members leave and return upgraded, one at a time. None fails, and their data survives."""
    keyring = json.dumps([new_key()])
    agents = {}
    for name in NAMES:
        (stage.directory / name).mkdir()
        (stage.directory / name / "keyring-file").write_text(keyring)
        agents[name] = start(stage, "previous", name, args, join=list(agents.values())[:1])
    stage.expect_all_alive(list(agents.values()))
    entries = {"kept": "1"}
    agents["one"].do("kv", "set", "kept", "1")
    agents["one"].do("kv", "set", "deleted", "1")
    agents["one"].do("kv", "delete", "deleted")
    expect_entries(stage, agents.values(), entries)
    publish(agents["one"], "before")

    for name in NAMES:
        old = agents[name]
        # The versions have separate stores, so only the file carries this write.
        old.do("kv", "set", f"old/{name}", "1")
        old.do("leave")
        old.expect_exit(0, 12)
        stage.wait(f"the address of {name} is free", old.address_free, 10)
        agents[name] = start(stage, "starling", name, args, old.address)
        stage.expect_all_alive(list(agents.values()))
        agents[name].do("kv", "set", f"new/{name}", "1")
        entries |= {f"old/{name}": "1", f"new/{name}": "1"}
        for sender in {name, NAMES[-1]}:
            expect_reaches_all(stage, agents[sender], agents.values(), f"from-{sender}-after-{name}")
        time.sleep(DWELL_SECONDS)

    expect_entries(stage, agents.values(), entries)
    publish(agents["two"], "after")
    for agent in agents.values():
        expect_equal(total_order(agent, 2), ["before", "after"], f"ordered events at {agent.name}")
        failed = [name for kind, name in agent.member_events() if kind == "member-failed"]
        expect_equal(failed, [], f"failures that {agent.name} reported")
        events = user_events(agent)
        expect_equal({event for event in events if events.count(event) > 1}, set(), f"duplicates at {agent.name}")

    # The same handlers must record a real failure.
    agents.pop("five").kill()
    for agent in agents.values():
        stage.wait(
            f"{agent.name} reports the crash",
            lambda: (("member-failed", "five") in (seen := agent.member_events()), seen),
            10,
        )

"""The KV store in a mixed cluster: writes, overwrites, deletes, a late joiner, persistence, TTLs, watches and HTTP."""
import json
import signal
import struct
import zlib

from harness import BINARIES, check, expect_equal
from web import TOKEN, with_http


def keys_of(agent):
    """Returns the agent's replica as {key: value}, or None if the replica is not ready."""
    done = agent.cli("kv", "-format=json", "list")
    if "replica is not ready" in done.stdout + done.stderr:
        return None
    entries = json.loads(done.stdout)["entries"]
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


@check(60, {"agent": ([],), "gateway": (["-host-members=device:3"],)})
def kv_replica_that_only_serf_has_listed_is_awaited(stage, args):
    """Serf's push/pull passes on the abilities of a member, even beside 512 bytes of tags."""
    tags = {"k": "v" * 505}
    one = stage.started("starling", "one", tags=tags, args=args, profile="wan")
    between = stage.started("serf", "between", join=[one], profile="wan")
    expect_equal(between.members()["one"]["tags"], tags, "the tags that Serf lists")
    one.do("kv", "set", "key", "1")
    one.signal(signal.SIGSTOP)
    two = stage.started("starling", "two", join=[between], profile="wan")
    stage.hold("the replica is not ready", lambda: ((seen := keys_of(two)) is None, seen), 1)
    one.signal(signal.SIGCONT)
    expect_entries(stage, [two], {"key": "1"})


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


def write_kv_file(path, written, entries):
    """Writes a KV file without a history. `entries` is {key: timestamp}; times are microseconds since 1970."""
    content = b"STARMAP2" + struct.pack(">3Q", written, 0, 0)
    for key, timestamp in entries.items():
        content += bytes([len(key)]) + key.encode() + b"\1z" + struct.pack(">QH", timestamp, 1) + b"v"
    path.write_bytes(content + struct.pack(">I", zlib.crc32(content)))


@check(60)
def kv_stale_file_survives_write_to_new_store(stage):
    """After a long shutdown, a member without a file starts first and writes. The other member's file is still merged."""
    file = stage.directory / "map"
    write_kv_file(file, 1, {"old": 1})
    first = stage.started("starling", "first")
    first.do("kv", "set", "new", "1")
    second = stage.started("starling", "second", join=[first], args=[f"-kv-file={file}"])
    expect_entries(stage, [first, second], {"old": "v", "new": "1"})


@check(30)
def kv_deletes_free_space_whatever_the_clock(stage):
    """Deleted keys do not count towards the limit, and a key from a clock that is decades ahead can be deleted."""
    file = stage.directory / "map"
    write_kv_file(file, 4 * 10**15, {"future": 4 * 10**15})
    agent = stage.started("starling", args=[f"-kv-file={file}"], config={"kv_keys_max": 3})
    for number in range(5):
        agent.do("kv", "set", f"job/{number}", "1")
        agent.do("kv", "delete", f"job/{number}")
    agent.do("kv", "delete", "future")
    expect_equal(keys_of(agent), {}, "the keys")


@check(60)
def kv_watch_starts_with_current_values(stage):
    """Reads fail before the join. A watch then shows the peer's keys, `live`, a write and its expiry."""
    one = stage.started("starling", "one")
    one.do("kv", "set", "web/a", "1")
    two = stage.started("starling", "two", args=[f"-retry-join={stage.addresses.take()}"])
    expect_equal(keys_of(two), None, "the keys before the join")
    expect_equal(two.do("kv", "-stale", "list"), "", "a stale read")
    for agent in (one, two):
        stage.spawn([BINARIES["starling"], "kv", f"-rpc-addr={agent.rpc}", "watch", "web/"], f"{agent.name}.watch")

    def expect_watched(lines):
        for agent in (one, two):
            path = stage.directory / f"{agent.name}.watch"
            stage.wait(
                f"{agent.name} shows {lines}",
                lambda path=path: ((seen := path.read_text().splitlines()) == lines, seen),
                15,
            )

    two.do("join", one.address)
    expect_watched(["set web/a 1", "live"])
    one.do("kv", "set", "-ttl=3s", "web/b", "2")
    expect_watched(["set web/a 1", "live", "set web/b 2", "delete web/b"])


@check(30)
def kv_over_http(stage):
    """A binary value that is written over HTTP with the token reaches another agent, and survives its JSON output."""
    agent, client = with_http(stage)
    agent.start()
    other = stage.started("starling", join=[agent])
    stage.expect_all_alive([agent, other])
    value = stage.directory / "value"
    value.write_bytes(b"\xff\0z")
    put, token = ("--request", "PUT", "--data-binary", f"@{value}"), ("--header", f"Authorization: Bearer {TOKEN}")
    client.get("/v1/kv/web/a", *put, status=401)
    client.get("/v1/kv/web/a", *put, *token)
    expect_equal(
        [entry["value_base64"] for entry in client.json("/v1/kv?prefix=web/")["entries"]], ["/wB6"], "the list"
    )
    stage.wait(
        "the peer has the value",
        lambda: ('"value_base64":"/wB6"' in (seen := other.cli("kv", "-format=json", "get", "web/a").stdout), seen),
        10,
    )
    client.get("/v1/kv/web/a", "--request", "DELETE", status=401)
    client.get("/v1/kv/web/a", "--request", "DELETE", *token)
    client.get("/v1/kv/web/a", status=404)

"""An agent with default limits among members with 30-byte names and 150 to 500 bytes of distinct tags."""
import json
import pathlib
import re
import socket
import time

from harness import check, expect, expect_equal
from packed import pack
from readiness import expect_readyz, get, private_network, resolve, serving


def member_total(agent):
    return int(json.loads(agent.do("info", "-format=json"))["serf"]["members"])


def announce(agent, names, incarnation, first=0):
    """Sends an alive message for each name. The length of a member's tags depends on the incarnation."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as out:
        out.settimeout(60)
        out.connect((agent.address, 7946))
        for i, name in enumerate(names, first):
            tags = {"serial": (f"{i:08x}" * 64)[: 140 + (i + 120 * incarnation) % 350]}
            out.send(
                b"\x04"
                + pack(
                    {
                        "Incarnation": incarnation,
                        "Node": name,
                        "Addr": (0x7F010000 + i).to_bytes(4, "big"),
                        "Port": 7947,
                        "Meta": b"\xff" + pack(tags),
                        "Vsn": bytes([1, 5, 2, 2, 5, 4]),
                    }
                )
            )
            if i % 100 == 99:  # waiting for an ack keeps the socket buffer from overflowing
                out.send(b"\x00" + pack({"SeqNo": i, "Node": agent.name}))
                out.recv(2000)


def expect_same_members(agent, seed, count):
    listed, known = (
        {member["name"] for member in json.loads(each.do("members", "-format=json"))["members"]}
        for each in (agent, seed)
    )
    expect_equal(len(known), count, "the members of the seed")
    # No process runs the announced members, so the seed suspects one per probe. As in Serf, a push/pull adds no suspect member.
    expect_equal(
        [name for name in known - listed if "suspect for" not in seed.do("explain", name)],
        [],
        "the members that the agent lacks",
    )


def drop_datagrams(stage, match):
    chain = "add table ip t; add chain ip t in { type filter hook input priority 0; }"
    rule = f"add rule ip t in udp dport 7946 {match} drop"
    expect_equal(stage.run(["nft", f"{chain}; {rule}"]).returncode, 0, "the exit status of nft")


def cpu_ms(process):
    return sum(int(path.read_text().split()[0]) for path in process.glob("task/*/schedstat")) / 1e6


@check(600, {str(count): (count,) for count in (3, 1_000, 100_000)})
def default_limits_hold_a_cluster(stage, count):
    names = [f"machine-{i:022}" for i in range(count - 2)]
    with private_network(stage):
        seed = serving(stage, "seed", "-log-level=warn", profile="wan")
        for incarnation in (1, 2):
            announce(seed, names, incarnation)
        began = time.monotonic()
        agent = serving(stage, "new", "-log-level=warn", f"-retry-join={seed.address}", profile="wan")
        started = time.monotonic()
        stage.wait("the agent lists all members", lambda: ((seen := member_total(agent)) == count, seen), 300)
        joined = time.monotonic()
        expect_readyz(stage, agent, "ready", 120)
        sample = names[::1000]
        # No process runs these members, so a few may have failed by now.
        stage.wait(
            "DNS resolves the members",
            lambda: (
                (seen := sum(resolve(agent, f"{name}.node")[1] for name in sample)) >= len(sample) * 9 // 10,
                seen,
            ),
            60,
        )
        process = pathlib.Path(f"/proc/{agent.process.pid}")
        before = cpu_ms(process)
        time.sleep(3)
        busy = (cpu_ms(process) - before) / 3
        resident = re.search(r"RssAnon:\s+(\d+)", (process / "status").read_text())[1]
        for each in (seed, agent):
            counts = re.findall(
                r"^starling_(?:members_refused|metadata_rejected)_total (\S+)", get(each, "/metrics")[1], re.M
            )
            expect_equal(counts, ["0", "0"], f"the tags and members that {each.name} refused")
        return f"start {started - began:.2f} s, join {joined - started:.1f} s, {resident} kB anonymous, CPU {busy:.1f} ms/s"


@check(300, {"clean": (0,), "lossy": (10,)})
def join_completes_while_the_table_changes(stage, loss_percent):
    """The seed has 100,000 members, of which 1,000 change per second. One pull must load them."""
    names = [f"machine-{i:022}" for i in range(100_000)]
    with private_network(stage):
        seed = serving(stage, "seed", "-log-level=warn", profile="wan")
        announce(seed, names, 1)
        drop_datagrams(stage, f"udp sport 7946 numgen random mod 100 < {loss_percent}")
        agent = serving(stage, "new", "-log-level=warn", f"-retry-join={seed.address}", profile="wan")
        began = time.monotonic()
        for tenth in range(1_000):
            announce(seed, names[tenth * 100 :][:100], 2, first=tenth * 100)
            time.sleep(max(0, began + tenth / 10 - time.monotonic()))
            if get(agent, "/readyz")[0] == 200:
                break
        seconds = time.monotonic() - began
        expect_equal(get(agent, "/readyz")[0], 200, "the status of /readyz")
        expect_same_members(agent, seed, len(names) + 2)
        expect_equal(json.loads(agent.do("info", "-format=json"))["starling"]["syncs_failed"], 0, "the failed pulls")
        return f"ready after {seconds:.1f} s"


@check(180)
def large_table_loads_over_tcp_alone(stage):
    with private_network(stage):
        seed = serving(stage, "seed", "-log-level=warn", profile="wan")
        announce(seed, [f"machine-{i:022}" for i in range(2_000)], 1)
        drop_datagrams(stage, "")
        agent = serving(stage, "new", "-log-level=warn", f"-retry-join={seed.address}", profile="local")
        expect_readyz(stage, agent, "loading the KV store: no loaded peer has responded; check that UDP", 60)
        expect_same_members(agent, seed, 2_002)
        stage.run(["nft", "delete table ip t"])
        expect_readyz(stage, agent, "ready")


@check(120)
def large_table_loads_without_large_datagrams(stage):
    with private_network(stage):
        seed = serving(stage, "seed", "-log-level=warn", profile="wan")
        announce(seed, [f"machine-{i:022}" for i in range(5_000)], 1)
        drop_datagrams(stage, "udp length > 700")
        agent = serving(stage, "new", "-log-level=warn", f"-retry-join={seed.address}", profile="wan")
        expect_readyz(stage, agent, "loading the member list: a peer has not responded")
        expect_readyz(stage, agent, "ready")
        expect_same_members(agent, seed, 5_002)


@check(120, {"seed returns": (False,), "another peer is loaded": (True,)})
def joiners_do_not_load_from_each_other_while_their_seed_pauses(stage, has_loaded_peer):
    def joiner(name, *peers):
        return serving(stage, name, "-log-level=warn", *(f"-join={peer.address}" for peer in peers), profile="wan")

    with private_network(stage):
        seed = serving(stage, "seed", "-log-level=warn", "-host-members=device:20000", profile="wan")
        loaded = [joiner("loaded", seed)] if has_loaded_peer else []
        for peer in loaded:
            expect_readyz(stage, peer, "ready")
        drop_datagrams(stage, "udp length > 200")
        one = joiner("one", seed, *loaded)
        joiners = [one, joiner("two", seed, one)]
        seed.pause()
        stage.run(["nft", "delete table ip t"])
        if not loaded:

            def is_honest():
                seen = [(get(each, "/readyz")[0], member_total(each)) for each in joiners]
                return all(status == 503 or rows > 19_980 for status, rows in seen), seen

            stage.hold("a joiner with a partial table is loading", is_honest, 8)
            seed.resume()
        for agent in joiners:
            expect_readyz(stage, agent, "ready")
            # A pull adds no suspect member.
            expect(member_total(agent) > 19_980, f"{agent.name} is ready with {member_total(agent)} members")

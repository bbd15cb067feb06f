"""Restarts, replayed datagrams and forged incarnation numbers."""
import json
import os
import socket
import threading

from harness import EACH_KIND, check, needs, new_key
from packed import pack, raw


def engine_info(agent):
    return json.loads(agent.do("info", "-format=json"))["starling"]


def send(agents, *datagrams):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        for agent in agents:
            for datagram in datagrams:
                sender.sendto(datagram, (agent.address, 7946))


def message(prefix, **fields):
    return (
        prefix
        + bytes([0x80 | len(fields)])
        + b"".join(raw(key) + (pack(value) if isinstance(value, int) else raw(value)) for key, value in fields.items())
    )


def alive(name, address, incarnation):
    return message(
        b"\x04",
        Addr=socket.inet_aton(address),
        Incarnation=incarnation,
        Meta=b"",
        Node=name,
        Port=7946,
        Vsn=bytes([1, 5, 2, 2, 5, 5]),
    )


def left(name, incarnation):
    return message(b"\x05", From=name, Incarnation=incarnation, Node=name)


def record(stage, address):
    """Returns a list that receives every datagram from `address` until the stage ends."""
    tap = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP)
    tap.settimeout(0.1)
    datagrams, stop = [], threading.Event()

    def listen():
        with tap:
            while not stop.is_set():
                try:
                    packet, (source, _) = tap.recvfrom(70000)
                except OSError:
                    continue
                if source == address:
                    datagrams.append(packet[(packet[0] & 15) * 4 + 8 :])

    threading.Thread(target=listen, daemon=True).start()
    stage.at_end(stop.set)
    return datagrams


@check(60, EACH_KIND)
def replay_does_not_end_a_moved_member(stage, kind):
    """A member leaves and returns at another address without a snapshot. Its recorded datagrams then have no effect."""
    needs(os.geteuid() == 0, "recording datagrams needs root")
    key = new_key()
    peers = stage.pair(kind, kind, key=key)
    old = stage.agent("starling", "x", key=key)
    recorded = record(stage, old.address)
    old.start(peers[:1])
    stage.expect_all_alive([*peers, old])
    stage.wait("datagrams are recorded", lambda: (len(recorded) > 3, len(recorded)), 10)
    arrival = list(recorded)
    old.do("leave")
    old.expect_exit(0, 15)
    new = stage.started("starling", "x", peers[:1], key=key)
    stage.expect_all_alive([*peers, new])
    send(peers, *recorded[len(arrival) :], *arrival)
    send([new], *arrival)

    def unmoved():
        seen = {(row["status"], row["addr"]) for row in (peer.members()["x"] for peer in peers)}
        return new.process.poll() is None and seen == {("alive", f"{new.address}:7946")}, seen

    stage.hold("the member stays at its new address", unmoved, 5)


@check(40, EACH_KIND)
def incarnation_of_earlier_run_is_learned_at_join(stage, kind):
    """The earlier run had another address and a clock that was decades ahead."""
    peer, earlier = stage.started(kind), 2_000_000_000
    send([peer], alive("x", stage.addresses.take(), earlier))
    stage.expect_status([peer], "x", "alive", 10)
    send([peer], left("x", earlier))
    stage.expect_status([peer], "x", "failed", 10)
    new = stage.started("starling", "x", [peer])
    stage.expect_all_alive([peer, new])
    stage.wait(
        "x exceeds its earlier run", lambda: ((seen := int(engine_info(new)["incarnation"])) > earlier, seen), 10
    )


@check(40)
def incarnation_leap_changes_no_member(stage):
    """Forged updates with the highest incarnation neither move members nor remove their tags."""
    agents = stage.pair("starling", "starling", tags={"role": "db"})
    before, highest = agents[0].members(), 2**32 - 1
    for victim in agents:
        send(
            agents,
            alive(victim.name, victim.address, highest),
            left(victim.name, highest),
            alive(victim.name, stage.addresses.take(), highest),
        )
    stage.hold("the members are unchanged", lambda: ((seen := agents[0].members()) == before, seen), 1)
    for agent in agents:
        stage.wait("all are counted", lambda: ((seen := engine_info(agent)["incarnations_rejected"]) == 6, seen), 10)
        agent.expect_logged("Rejected an incarnation above the limit")


@check(40, {"streams": (False,), "datagrams": (True,)})
def query_from_before_the_join_runs_no_handler(stage, disable_streams):
    """A member ignores a query that the cluster had received before the member joined."""
    seed = stage.started("starling")

    def query(name, time):
        return message(
            b"\x08\x04",
            LTime=time,
            ID=time,
            Addr=socket.inet_aton(seed.address),
            Port=7946,
            Flags=2,
            Timeout=10**10,
            Name=name,
        )

    send([seed], query("old", 5))
    stage.wait("the seed handles the query", lambda: (seed.events("query"), None), 10)
    late = stage.started("starling", config={"disable_streams": disable_streams})
    late.do("join", seed.address)
    send([late], query("old", 5), query("new", 6))
    stage.wait("a query is handled", lambda: (late.events("query"), None), 10)
    stage.hold("only the new one is", lambda: ((seen := [row[1] for row in late.events("query")]) == ["new"], seen), 1)

"""Replay protection, and the choice of the envelope in clusters with and without Serf."""
import contextlib
import json
import socket
import time

from harness import BOTH_WAYS, check, expect, expect_equal, new_key

PORT = 7946


def counter(agent, name):
    sections = json.loads(agent.do("info", "-format=json")).values()
    return next(int(section[name]) for section in sections if name in section)


def record_at(address, on_bound):
    """Takes over the address of a failed member. Returns a datagram and a state that peers send to it."""
    with socket.socket(type=socket.SOCK_DGRAM) as udp, socket.create_server((address, PORT)) as tcp:
        udp.bind((address, PORT))
        on_bound()
        udp.settimeout(30)
        tcp.settimeout(30)
        datagram = udp.recv(65536)
        while True:
            with tcp.accept()[0] as stream:
                header = stream.recv(5, socket.MSG_WAITALL)
                frame = header + stream.recv(int.from_bytes(header[1:], "big"), socket.MSG_WAITALL)
            if len(frame) > 250:  # larger than a ping or a liveness hello
                return datagram, frame


@check(120)
def replay_after_the_window_has_no_effect(stage):
    """An agent with the same key learns no member from a recording that was made at a recycled address."""
    window = 2
    options = {
        "key": new_key(),
        "profile": "local",
        "config": {"replay_window": f"{window}s", "reconnect_interval": "1s"},
    }
    one, two = stage.pair("starling", "starling", **options)
    one.pause()  # it would soon stop sending datagrams to the failed member
    two.kill()
    datagram, frame = record_at(two.address, one.resume)
    expect_equal(counter(one, "serf_envelopes_out"), 0, "messages in Serf's envelope")
    one.kill()
    later = stage.started("starling", "later", **options)
    time.sleep(window + 2.1)  # envelope times are whole seconds, and so is the allowance for an open stream

    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.sendto(datagram, (later.address, PORT))
    with socket.create_connection((later.address, PORT), 30) as stream, contextlib.suppress(ConnectionResetError):
        stream.sendall(frame)
        stream.recv(65536)
    stage.hold("the agent stays alone", lambda: ((seen := list(later.members())) == ["later"], seen), 0.5)
    stage.wait("both replays are counted", lambda: ((seen := counter(later, "stale_envelopes")) == 2, seen), 10)
    later.expect_logged("Dropped a stale message")


@check(90, BOTH_WAYS)
def serf_can_decrypt_all_that_it_receives(stage, first, second):
    """Two starling agents and Serf log no decryption or decoding error, whichever kind is joined."""
    options = {"key": new_key(), "profile": "local"}
    agents = list(stage.pair(first, second, **options))
    agents.append(stage.started("starling", "third", join=agents[:1], **options))
    stage.expect_all_alive(agents)
    stage.wait("each peer is probed twice", lambda: ((seen := counter(agents[2], "probes_ended")) >= 4, seen), 30)
    for agent in agents:
        errors = [line for line in agent.log().splitlines() if "[ERR] memberlist" in line]
        expect_equal(errors, [], f"errors of {agent.name}")


@check(60)
def disabled_serf_envelope_admits_only_starling(stage):
    """With serf_envelope off, a starling agent with default settings joins and Serf does not."""
    key = new_key()
    strict = stage.started("starling", "strict", key=key, config={"serf_envelope": False})
    default = stage.started("starling", "default", join=[strict], key=key)
    expect(stage.started("serf", key=key).cli("join", strict.address).returncode != 0, "Serf has joined")
    strict.expect_logged("serf_envelope is false")
    stage.expect_all_alive([strict, default])

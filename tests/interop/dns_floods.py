"""A flood against the agent's DNS server. See floods.py."""
import contextlib
import socket
import struct
import threading
import time

from floods import RESPONSE_SECONDS_MAX, MEBIBYTE, Target, alive, compound, for_seconds
from harness import check, expect


def question(name, kind=1, number=1):
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    return (
        struct.pack(">HHHHHH", number, 0x0100, 1, 0, 0, 1)
        + labels
        + b"\0"
        + struct.pack(">HH", kind, 1)
        + b"\0"
        + struct.pack(">HHIH", 41, 65535, 0, 0)
    )


def time_legitimate_query(target):
    """Sends a legitimate DNS query over TCP. Returns the response time in seconds."""
    start = time.monotonic()
    with socket.create_connection((target.agent.address, 8600), timeout=60, source_address=(target.source, 0)) as peer:
        request = question("web.service.starling")
        peer.sendall(struct.pack(">H", len(request)) + request)
        expect(len(peer.recv(65536)) > 12, "no response to a legitimate DNS query")
    return time.monotonic() - start


@check(60)
def dns_flood_stays_within_bounds(stage):
    """Floods UDP with queries that have the largest responses, and TCP with connections that are idle or never read."""
    target = Target(stage, dns=True, members_max=4000)
    endpoint = (target.agent.address, 8600)
    for number in range(400):  # add many members with the role web, to make the responses large
        target.send(
            [
                compound(
                    [
                        alive(f"web-{number:05}-{i}", f"127.1.{number % 250}.{i + 1}", b"\xff\x81\xa4role\xa3web")
                        for i in range(8)
                    ]
                )
            ]
        )
        time.sleep(0.001)
    stopped, sent, answered = threading.Event(), [0], [0]
    stage.at_end(stopped.set)
    questions = [question("web.service.starling", kind, number) for number, kind in enumerate((1, 28, 33, 6, 255))] + [
        b"\xff" * 40
    ]

    def ask():
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.setblocking(False)
            client.bind((stage_source, 0))
            while not stopped.is_set():
                for one in questions:
                    with contextlib.suppress(OSError):
                        client.sendto(one, endpoint)
                        sent[0] += 1
                with contextlib.suppress(OSError):
                    while client.recv(65536):
                        answered[0] += 1

    stage_source = stage.addresses.take()
    threads = [threading.Thread(target=ask, daemon=True) for _ in range(2)]
    for thread in threads:
        thread.start()
    pipelined = (struct.pack(">H", len(questions[0])) + questions[0]) * 200
    slowest = 0.0

    def step(number):
        nonlocal slowest
        peers = []
        for each in range(100):
            peer = socket.socket()
            peer.settimeout(0.3)
            peer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            peer.bind((stage_source, 0))
            with contextlib.suppress(OSError):
                peer.connect(endpoint)
                peer.sendall(pipelined if each % 2 else b"\0")
            peers.append(peer)
        if number % 4 == 0:
            slowest = max(slowest, time_legitimate_query(target))
        for peer in peers:
            peer.close()

    for_seconds(5, step)
    stopped.set()
    for thread in threads:
        thread.join()
    expect(answered[0] > 100, f"only {answered[0]} of {sent[0]} DNS queries were answered")
    # The memory bound covers the members, 64 connections with a response and pending queries each, and kernel buffers.
    target.end(
        f"{sent[0]} DNS queries",
        {"s for the slowest legitimate response": (round(slowest, 3), RESPONSE_SECONDS_MAX)},
        32 * MEBIBYTE,
    )

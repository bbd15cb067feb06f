"""Floods against the HTTP server of a running agent, which must stay within its bounds and keep acking pings."""
import contextlib
import socket
import time

from floods import RESPONSE_SECONDS_MAX, MEBIBYTE, Target, alive, compound, for_seconds, user_event
from harness import check, expect


def time_request(target, path, seconds=60):
    """Sends a legitimate GET request. Returns the response time in seconds."""
    start = time.monotonic()
    with socket.create_connection(target.http, timeout=seconds, source_address=(target.source, 0)) as peer:
        peer.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n".encode())
        response = b"".join(iter(lambda: peer.recv(65536), b""))
    expect(response.startswith(b"HTTP/1.1 200"), f"unexpected response to {path}: {response[:60]!r}")
    return time.monotonic() - start


@check(60)
def http_client_flood_stays_within_bounds(stage):
    """Clients from several addresses request expensive resources as fast as possible, against a limit of 64 connections."""
    target = Target(stage, http=True, http_clients_max=64)
    sources = [stage.addresses.take() for _ in range(4)]
    paths = [
        "/metrics",
        "/v1/members?format=ndjson",
        "/v1/summary?by=role",
        "/v1/members?name=(a|b)*c",
        "/v1/coordinates?sample=500",
        "/no",
    ]
    served = 0

    def flood_step(number):
        nonlocal served
        peers = []
        for each in range(40):
            peer = socket.socket()
            peer.settimeout(0.3)
            peer.bind((sources[each % len(sources)], 0))
            try:
                peer.connect(target.http)
                peer.sendall(f"GET {paths[(number + each) % len(paths)]} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
                peers.append(peer)
            except OSError:
                peer.close()
        for peer in peers:
            with contextlib.suppress(OSError):
                served += peer.recv(100).startswith(b"HTTP/1.1")
            peer.close()

    for_seconds(4, flood_step)
    expect(served > 100, f"only {served} requests were served")
    stage.wait(
        "a legitimate client is served", lambda: (time_request(target, "/healthz") < RESPONSE_SECONDS_MAX, None), 20
    )
    target.end("HTTP clients", {"clients": (target.peaks["http_clients"], 64)}, 24 * MEBIBYTE)


@check(60)
def slow_http_request_flood_times_out(stage):
    """Requests that arrive one byte at a time and never end are disconnected after ten seconds."""
    target = Target(stage, http=True)
    sources = [stage.addresses.take() for _ in range(4)]
    peers = []
    for each in range(120):
        peer = socket.socket()
        peer.bind((sources[each % len(sources)], 0))
        peer.connect(target.http)
        peer.sendall(b"GET /metrics HTTP/1.1\r\nX-Slow: ")
        peers.append(peer)
    start = time.monotonic()
    left = list(peers)

    def drip():
        nonlocal left
        alive = []
        for peer in left:
            try:
                peer.sendall(b"x")
                alive.append(peer)
            except OSError:
                pass
        left = alive
        return not left, f"{len(left)} slow requests are still open"

    stage.wait("all slow requests are disconnected", drip, 15)
    took = time.monotonic() - start
    for peer in peers:
        peer.close()
    expect(took < 15, f"the last slow request was disconnected after {took:.0f} s")
    time_request(target, "/healthz")
    target.end("slow requests", {"clients": (target.peaks["http_clients"], 128)}, 24 * MEBIBYTE)


@check(60)
def unread_http_stream_flood_stays_within_bounds(stage):
    """Clients subscribe to busy stream topics and never read, while the agent receives many joins and events."""
    target = Target(stage, http=True, members_max=4000)
    peers = []
    for _ in range(24):
        peer = socket.socket()
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        peer.bind((target.source, 0))
        peer.connect(target.http)
        peer.sendall(
            b"GET /v1/stream?topics=members,events,suspicions,stats,counts&list=true HTTP/1.1\r\nHost: localhost\r\n\r\n"
        )
        peers.append(peer)

    def flood_step(number):
        target.send(
            [
                compound(
                    [
                        alive(f"spoofed-{number:05}-{i:02}", f"127.1.{number % 250}.{i + 1}", b"\xff\x80" + bytes(60))
                        for i in range(8)
                    ]
                ),
                compound([user_event(f"e{number}-{i}", number * 8 + i, bytes(300)) for i in range(3)]),
            ]
        )
        time.sleep(0.001)

    for_seconds(8, flood_step)
    for peer in peers:
        peer.close()
    stage.wait("the connections are closed", lambda: ((seen := target.counters()["http_clients"]) == 0, seen), 40)
    # The memory bound covers 1 MiB for each of 16 streams, kernel and library buffers, and the members.
    target.end(
        "unread streams", {"clients": (target.peaks["http_clients"], 32)}, 64 * MEBIBYTE, accepted_kinds=2
    )  # member joins and user events

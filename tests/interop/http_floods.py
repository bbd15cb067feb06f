"""Floods on the HTTP door of a live agent: it stays within its bounds, and goes on answering pings."""
import contextlib
import socket
import time

from floods import HONEST_SECONDS, MEBIBYTE, Target, alive, compound, for_seconds, user_event
from harness import check, expect


def read_by_http(target, path, seconds=60):
    """An honest request; the seconds it took."""
    start = time.monotonic()
    with socket.create_connection(target.http, timeout=seconds, source_address=(target.source, 0)) as peer:
        peer.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n".encode())
        answer = b"".join(iter(lambda: peer.recv(65536), b""))
    expect(answer.startswith(b"HTTP/1.1 200"), f"{path} was answered with {answer[:60]!r}")
    return time.monotonic() - start


@check(60)
def flood_of_http_clients(stage):
    """From many addresses, more than there are places for: each asks for all it can get."""
    target = Target(stage, http=True, http_clients_max=64)
    sources = [stage.addresses.take() for _ in range(4)]
    paths = ["/metrics", "/v1/members?format=ndjson", "/v1/summary?by=role", "/v1/members?name=(a|b)*c", "/v1/coordinates?sample=500", "/no"]
    served = 0

    def some(number):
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
    for_seconds(4, some)
    expect(served > 100, f"only {served} requests were served")
    with stage.about_time():
        stage.wait("an honest client is served", lambda: (read_by_http(target, "/healthz") < HONEST_SECONDS, None), 20)
    target.end("HTTP clients", {"clients": (target.most["http_clients"], 64)}, 24 * MEBIBYTE)


@check(60)
def flood_of_dripping_requests(stage):
    """Requests of which a byte comes now and then, forever: each is cut off after ten seconds."""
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
        return not left, f"{len(left)} requests still drip"
    stage.wait("all of them are cut off", drip, 15)
    took = time.monotonic() - start
    for peer in peers:
        peer.close()
    with stage.about_time():
        expect(took < 15, f"the last one after {took:.0f} s")
    read_by_http(target, "/healthz")
    target.end("dripping requests", {"clients": (target.most["http_clients"], 128)}, 24 * MEBIBYTE)


@check(60)
def flood_of_streams_that_do_not_read(stage):
    """Clients that want everything that happens and take none of it, while much happens."""
    target = Target(stage, http=True, members_max=4000)
    peers = []
    for _ in range(24):
        peer = socket.socket()
        peer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        peer.bind((target.source, 0))
        peer.connect(target.http)
        peer.sendall(b"GET /v1/stream?topics=members,events,suspicions,stats,counts&list=true HTTP/1.1\r\nHost: localhost\r\n\r\n")
        peers.append(peer)

    def some(number):
        target.send([compound([alive(f"spoofed-{number:05}-{i:02}", f"127.1.{number % 250}.{i + 1}", b"\xff\x80" + bytes(60))
                               for i in range(8)]), compound([user_event(f"e{number}-{i}", number * 8 + i, bytes(300)) for i in range(3)])])
        time.sleep(0.001)
    for_seconds(8, some)
    for peer in peers:
        peer.close()
    stage.wait("their places are free again", lambda: ((seen := target.counters()["http_clients"]) == 0, seen), 40)
    # A mebibyte for each of sixteen, what the kernel and the library hold, and the members.
    target.end("streams that nobody reads", {"clients": (target.most["http_clients"], 32)}, 64 * MEBIBYTE,
               told_kinds=2)  # members that join, and events

#!/usr/bin/env python3
"""Serves the agent's web page for a fake cluster of any size and state, to inspect and benchmark the page.

    tests/interop/made_up_cluster.py --members 1000000 --scene trouble --changes 1000

    tests/interop/made_up_cluster.py --pictures docs      # takes screenshots, in this system's fonts

Implements the part of the HTTP API that the page uses (docs/reference/http-api.md). Listens on loopback only.
"""
import argparse
import base64
import http.server
import importlib.util
import json
import math
import pathlib
import random
import re
import tempfile
import threading
import time
import urllib.parse

ROOT = pathlib.Path(__file__).parents[2]
ALIVE, LEAVING, LEFT, FAILED, SUSPECTED = range(1, 6)
STATUS_NAMES = ("none", "alive", "leaving", "left", "failed", "alive")
ZONES = (
    "ap-south-1a",
    "ap-south-1b",
    "eu-central-1a",
    "eu-central-1b",
    "eu-west-1a",
    "eu-west-1b",
    "us-east-1a",
    "us-east-1b",
    "us-west-2a",
)
ROLES = ("web", "db", "cache", "edge", "queue")
HOSTILE = "<img src=x onerror=alert(1)>"
ROWS_PER_BATCH = 49152


def embed():
    spec = importlib.util.spec_from_file_location("embed", ROOT / "agent/api/web/embed.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


class Cluster:
    """The fake members and a log of their state changes. Thread-safe."""

    def __init__(self, members, scene="quiet", changes=0, seed=1):
        self.rng = random.Random(seed)
        self.lock = threading.Condition()
        self.members, self.scene = members, scene
        self.by = "zone" if members > 12 else "role"
        self.groups = ZONES if self.by == "zone" else ("",)
        weights = [3, 2, 6, 5, 4, 4, 7, 6, 3]
        self.group = (
            bytes(self.rng.choices(range(len(ZONES)), weights, k=members)) if self.by == "zone" else bytes(members)
        )
        self.states = bytearray([ALIVE]) * members
        self.log = []  # [row, byte, name]
        self.accused = {}  # row: (since, accusers)
        self.changes = changes
        if scene == "cells":  # cells of 1,000 members; the last three are unreachable
            self.group = bytes(row // 1000 % 3 for row in range(members))
            self.states[-3000:] = [FAILED] * 3000
            self.states[7000:7030] = [FAILED] * 30
        self.down = []
        if scene == "trouble":
            for row in self.rng.sample(range(members), max(1, members // 1500)):
                self.states[row] = FAILED
            for row in range(members):
                if self.by == "zone" and self.group[row] == 6 and self.rng.random() < 0.02:
                    self.states[row] = FAILED
            for row in self.rng.sample(range(members), members // 90 if members < 5000 else members // 400):
                self.states[row] = LEFT
            for row in self.rng.sample(range(members), members // 300):
                self.states[row] = LEAVING
            for row in self.rng.sample(range(members), min(3, members // 3)):
                self.suspect(row)

    def name(self, row):
        if row == 1 and self.scene == "hostile":
            return HOSTILE
        return f"{ROLES[row * 7 % 5]}-{row // 5 + 1}"

    def row(self, name):
        for row in range(min(self.members, 1 << 20)):
            if self.name(row) == name:
                return row
        return None

    def byte(self, row):
        return self.group[row] << 3 | self.states[row]

    def change(self, row, state):
        with self.lock:
            self.states[row] = state
            if state != SUSPECTED:
                self.accused.pop(row, None)
            self.log.append([row, self.byte(row), self.name(row)])
            self.lock.notify_all()

    def suspect(self, row):
        self.accused[row] = (
            time.time(),
            [self.name(self.rng.randrange(self.members)) for _ in range(self.rng.randint(1, 3))],
        )
        self.change(row, SUSPECTED)

    def simulate(self):
        """Changes the state of `changes` members per second. The outage scene fails one zone after three seconds."""
        began = time.monotonic()
        outage_done = False
        while True:
            time.sleep(0.1)
            if self.scene == "outage" and not outage_done and time.monotonic() > began + 3:
                outage_done = True
                for row in range(self.members):
                    if self.group[row] == 4 and self.rng.random() < 0.995:
                        self.change(row, FAILED)
            for _ in range(round(self.changes / 10)):
                row = self.rng.randrange(self.members)
                self.change(row, ALIVE if self.states[row] == FAILED else FAILED)

    def info(self, row):
        zone = ZONES[self.group[row]]
        tags = {"role": self.name(row).split("-")[0], "release": "2026.12.3"}
        if self.by == "zone":
            tags["zone"] = zone
        return {
            "name": self.name(row),
            "addr": f"10.{row >> 16 & 255}.{row >> 8 & 255}.{row & 255}:7946",
            "port": 7946,
            "tags": tags,
            "status": STATUS_NAMES[self.states[row]],
            "protocol": {"min": 2, "max": 5, "version": 4},
        }

    def explain(self, row):
        accusers = self.accused.get(row, (0, []))[1]
        details = {"member": {"changed_s": 41.2}, "probe": {"ago_s": 3.1, "result": "unanswered"}}
        if self.states[row] < FAILED:
            details["probe"] |= {"result": "acked", "round_trip_ms": 0.41}
        happened = [[5210.0, "joined"], [5209.9, "is alive, incarnation 1"]]
        if self.states[row] >= FAILED:
            happened += [
                [62.0, "probe failed: no ack"],
                [61.6, "suspected by db-3, incarnation 1"],
                [55.1, "also suspected by web-20"],
            ]
        if self.states[row] == FAILED:
            happened += [[41.2, "declared dead by db-3, incarnation 1"], [41.2, "failed"]]
        if self.states[row] == SUSPECTED:
            details["suspicion"] = {"since_s": 4.1, "ends_in_s": 12.2, "accusers": accusers}
        details["history"] = [{"ago_s": ago, "message": what} for ago, what in happened]
        return {"member": self.info(row), "explain": details}

    def cells(self):
        def totals(some):
            return {
                "cells": len(some),
                "cells_unreachable": sum(not cell["bridges"] for cell in some),
                **{key: sum(cell[key] for cell in some) for key in ("alive", "failed", "unreachable")},
            }

        cells = []
        for row in range(0, self.members, 1000):
            alive, failed = (self.states.count(state, row, row + 1000) for state in (ALIVE, FAILED))
            counts = {"alive": alive, "failed": failed if alive else 0, "unreachable": 0 if alive else failed}
            status, bridges = ("unreachable", 0) if counts["unreachable"] else ("reachable", 3)
            cells.append(
                {
                    "name": f"c{row // 1000}",
                    "zone": ZONES[self.group[row]],
                    "status": status,
                    "bridges": bridges,
                    **counts,
                }
            )
        zones = [{"name": zone, **totals([cell for cell in cells if cell["zone"] == zone])} for zone in ZONES[:3]]
        return {"cell": "c0", "total": totals(cells), "zones": zones, "cells": cells}

    def history(self):
        points = []
        failed, suspected = self.states.count(FAILED), self.states.count(SUSPECTED)
        for i in range(2160):
            share = i / 2160
            value = (
                0
                if self.scene != "trouble"
                else (
                    failed * 0.2
                    + failed * 0.8 * (share > 0.86)
                    + failed * 1.6 * math.exp(-(((share - 0.45) / 0.02) ** 2)) * (share > 0.43)
                )
            )
            noise = self.rng.random() < 0.06 and self.scene == "trouble"
            points.append([self.members - round(value), round(value), suspected * noise])
        return {"every_s": 10, "last_s_ago": 3, "columns": ["alive", "failed", "suspicions"], "points": points}

    def incidents(self):
        """Returns one incident for each member in `down`."""
        cause, report = "it stopped acking heartbeats", {"open": [], "ended": [], "failures": []}
        now = time.time_ns() // 1000
        for number, name in enumerate(self.down):
            at = now - (number + 1) * 47 * 10**6
            texts = {"kind": "host-down", "subject": name, "severity": "warning", "summary": f"Host {name} is down"}
            report["open"].append(dict(texts, evidence=cause, members=[name], affected=1, started_us=at, ended_us=0))
            report["failures"].append({"member": name, "cause": cause, "at_us": at})
        return dict(report, incomplete="", now_us=now)

    def suspicions(self):
        now = time.time()
        with self.lock:
            running = [
                {"name": self.name(row), "row": row, "since_s": now - since, "accusers": accusers}
                for row, (since, accusers) in self.accused.items()
            ]
        by = [one["accusers"][0] for one in running]
        return {
            "running": len(running),
            "suspicions": running,
            "accusers_of_the_last_hour": [
                {"name": name, "times": 41 - 7 * i} for i, name in enumerate(dict.fromkeys(by))
            ],
        }

    def stats(self):
        return {
            "health_score": 0,
            "syncs": {"equal": 118, "completed": 2, "failed": 0},
            "queue_age_ms": {"membership": 104 if self.changes else 0},
            "per_second": {"bytes_out": 4100 + self.rng.random() * 300, "bytes_in": 3900 + self.rng.random() * 300},
            "packets_dropped": 0,
        }


class Handler(http.server.BaseHTTPRequestHandler):
    """Handles one HTTP request."""

    protocol_version = "HTTP/1.1"
    cluster = None
    token = None  # None disables authentication

    def log_message(self, *_):
        pass

    def respond(self, body, kind="application/json", status=200, **more):
        text = body.encode() if isinstance(body, str) else json.dumps(body).encode()
        self.send_response(status)
        for name, value in {"Content-Type": kind, "Content-Length": str(len(text)), **more}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text)

    def do_GET(self):  # the name is set by http.server
        url = urllib.parse.urlsplit(self.path)
        parameters = {
            name: values[0] for name, values in urllib.parse.parse_qs(url.query, keep_blank_values=True).items()
        }
        cluster = self.cluster
        if url.path != "/" and self.token and self.headers["Authorization"] != f"Bearer {self.token}":
            self.respond({"error": "token required"}, status=401)
        elif url.path == "/":
            page = (ROOT / "agent/api/web/page.html").read_text(encoding="utf-8")
            self.respond(page, "text/html; charset=utf-8", **{"Content-Security-Policy": embed().policy(page)})
        elif url.path == "/v1/stream":
            self.stream()
        elif url.path == "/v1/members":
            self.respond({"members": list(self.members(parameters))})
        elif url.path.startswith("/v1/members/"):
            row = cluster.row(urllib.parse.unquote(url.path.removeprefix("/v1/members/")))
            self.respond({"error": "no such member"}, status=404) if row is None else self.respond(cluster.explain(row))
        elif url.path == "/v1/incidents":
            self.respond(cluster.incidents())
        elif url.path in ("/v1/cells", "/v1/history", "/v1/suspicions"):
            self.respond(getattr(cluster, url.path.removeprefix("/v1/"))())
        elif url.path == "/v1/services":
            self.respond({"services": []})
        elif url.path == "/v1/agent":
            self.respond(
                {
                    "name": cluster.name(0),
                    "version": "1.0.0",
                    "io": "io_uring",
                    "encrypted": True,
                    "keys": 2,
                    "cell": "c0" if cluster.scene == "cells" else "",
                }
            )
        else:
            self.respond({"error": "no such page"}, status=404)

    def members(self, parameters):
        cluster, left = self.cluster, int(parameters.get("limit", 1000))
        name, status = re.compile(f".*{re.escape(parameters.get('search', ''))}.*"), re.compile(
            parameters.get("status", ".*")
        )
        for row in range(int(parameters.get("from", 0)), cluster.members):
            if not left:
                return
            if status.fullmatch(STATUS_NAMES[cluster.states[row]]) and name.fullmatch(cluster.name(row)):
                left -= 1
                yield cluster.info(row)

    def send_event(self, event, what):
        text = f"event: {event}\ndata: {json.dumps(what, separators=(',', ':'))}\n\n".encode()
        self.wfile.write(b"%x\r\n%s\r\n" % (len(text), text))

    def stream(self):
        cluster = self.cluster
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        try:
            with cluster.lock:
                at = len(cluster.log)
                rows = bytes(group << 3 | state for group, state in zip(cluster.group, cluster.states))
            few = {"names": [cluster.name(row) for row in range(cluster.members)]} if cluster.members <= 256 else {}
            self.send_event(
                "map",
                {
                    "rows": cluster.members,
                    "by": cluster.by if cluster.by == "zone" else "",
                    "tags": ["release", "role", "zone"],
                    "groups": list(cluster.groups),
                    **few,
                },
            )
            for begin in range(0, len(rows), ROWS_PER_BATCH):
                self.send_event("map-rows", base64.b64encode(rows[begin : begin + ROWS_PER_BATCH]).decode())
            for event, payload in (("deploy", "v42"), ("cache-flush", "")):
                self.send_event("preview", {"kind": "event", "name": event, "bytes": len(payload), "payload": payload})
            while True:
                self.send_event("stats", cluster.stats())
                until = time.monotonic() + 1
                while time.monotonic() < until:
                    time.sleep(0.25)
                    with cluster.lock:
                        changes, at = cluster.log[at:], len(cluster.log)
                    if changes:
                        self.send_event("map-changes", changes)
        except OSError:
            pass


class Server(http.server.ThreadingHTTPServer):
    """The fake agent's HTTP server. `port` 0 picks a free port."""

    daemon_threads = True

    def __init__(self, cluster, port=0, token=None):
        super().__init__(("127.0.0.1", port), type("BoundHandler", (Handler,), {"cluster": cluster, "token": token}))
        threading.Thread(target=cluster.simulate, daemon=True).start()

    @property
    def address(self):
        return f"http://127.0.0.1:{self.server_address[1]}/"


def take_screenshots(directory):
    """Saves screenshots of the page in the light and the dark theme."""
    import chromium  # pylint: disable=import-outside-toplevel  (nothing else here needs a browser)
    import consumers  # pylint: disable=import-outside-toplevel

    program = consumers.program("chromium-headless-shell", "usr/lib/chromium/chromium-headless-shell")
    for name, dark, members in (("page-light", False, 1000), ("page-dark", True, 1000)):
        cluster = Cluster(members, "trouble")
        cluster.down = [cluster.name(row) for row in range(members) if cluster.states[row] == FAILED]
        server = Server(cluster)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        with tempfile.TemporaryDirectory() as home, chromium.Browser(
            home, program.path, program.environment
        ) as browser:
            page = browser.page(width=1280, height=800, scale=1.5, dark=dark)
            page.open(server.address)
            page.wait("typeof ready !== 'undefined' && ready && past.length")
            failed_row = cluster.states.index(FAILED)
            for row, state in ((failed_row, ALIVE), (failed_row, FAILED), (cluster.rng.randrange(members), LEFT)):
                cluster.change(row, state)
                page.listen(1.5)
            page.picture(pathlib.Path(directory) / f"{name}.png")
        server.shutdown()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--members", type=int, default=1000)
    parser.add_argument("--scene", choices=("quiet", "trouble", "outage", "hostile", "cells"), default="quiet")
    parser.add_argument("--changes", type=int, default=0, help="state changes per second")
    parser.add_argument("--port", type=int, default=7380)
    parser.add_argument("--pictures", metavar="DIRECTORY")
    options = parser.parse_args()
    if options.pictures:
        return take_screenshots(options.pictures)
    server = Server(Cluster(options.members, options.scene, options.changes), options.port)
    print(server.address, flush=True)
    return server.serve_forever()


if __name__ == "__main__":
    main()

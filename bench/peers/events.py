"""Event broadcast beside NATS and Serf, on loopback. The client is bench/event_load.cc."""
import base64
import contextlib
import itertools
import json
import math
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time

from common import BUILD, accepts_connections, identity_flags, program, run

MEMBERS = (3, 8)
SIZES = {"rate": 64, "rate-1k": 1000}
NETWORKS = itertools.count(1)


class Cluster:
    """One server per member, on a loopback network of its own."""

    def __init__(self, system, members, *flags):
        self.system, self.flags, self.processes = system, flags, []
        self.defects = 0  # of all loads
        network = next(NETWORKS)
        self.hosts = [f"127.{1 + network // 250}.{network % 250}.{number + 1}" for number in range(members)]
        self.port = 4222 if system == "nats" else 7373
        self.key = base64.b64encode(os.urandom(32)).decode()

    def __enter__(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="events-"))
        try:
            for host in self.hosts:
                with open(self.directory / f"{host}.log", "wb") as log:
                    self.processes.append(
                        subprocess.Popen(self.command(host), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
                    )
                self.wait(f"start at {host}", lambda: accepts_connections(host, self.port))
            if self.system != "nats":  # the client's probes wait for the routes of NATS
                self.wait(
                    "join",
                    lambda: all(self.log(host).count("EventMemberJoin") >= len(self.hosts) for host in self.hosts),
                )
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.directory)

    def command(self, host):
        config = self.directory / f"{host}.json"
        earlier = self.hosts[: self.hosts.index(host)]
        if self.system == "nats":
            config.write_text(
                json.dumps(
                    {
                        "listen": f"{host}:4222",
                        "cluster": {
                            "name": "events",
                            "listen": f"{host}:6222",
                            "routes": [f"nats://{peer}:6222" for peer in earlier],
                        },
                    },
                    indent=1,
                )
            )
            return [program("nats-server"), "-c", config]
        config.write_text(json.dumps({"user_event_size_limit": 1200} if self.system == "serf" else {}))
        return [
            program(self.system),
            "agent",
            *identity_flags(len(earlier)),
            f"-bind={host}:7946",
            f"-rpc-addr={host}:7373",
            f"-encrypt={self.key}",
            f"-config-file={config}",
            *(f"-join={peer}" for peer in earlier),
            *self.flags,
        ]

    def log(self, host):
        return (self.directory / f"{host}.log").read_text(errors="replace")

    def wait(self, what, holds):
        deadline = time.monotonic() + 60
        while not holds():
            if time.monotonic() > deadline or any(process.poll() is not None for process in self.processes):
                raise RuntimeError(
                    f"{self.system} did not {what}:\n{self.log(self.hosts[len(self.processes) - 1])[-1000:]}"
                )
            time.sleep(0.02)

    def load(self, size, rate, seconds, publishers=1, first_subscriber=0):
        """Returns the client's result, with "intact" added. A rate of 0 saturates the cluster."""
        addresses = [f"{host}:{self.port}" for host in self.hosts]
        result = json.loads(
            run(
                BUILD / "bench/event_load",
                "nats" if self.system == "nats" else "serf",
                size,
                rate,
                seconds,
                ",".join(addresses[:publishers]),
                ",".join(addresses[first_subscriber:]),
            )
        )
        defects = result["lost"] + result["duplicates"] + result["corrupt"]
        self.defects += defects
        if defects and self.system == "starling":
            print(f"  starling: a load was not intact: size={size} rate={rate} {result}", file=sys.stderr)
        faulty = defects or result["refused"] or result["disconnects"]
        return result | {"intact": not faulty and result["accepted"] == result["offered"] > 0}

    def thread_nanoseconds(self, prefix=""):
        """Returns the CPU time of each thread whose name has the prefix, as one list per server."""
        return [
            [
                int((task / "schedstat").read_text().split()[0])
                for task in sorted(pathlib.Path(f"/proc/{process.pid}/task").iterdir())
                if (task / "comm").read_text().startswith(prefix)
            ]
            for process in self.processes
        ]


def highest_rate(cluster, size, seconds):
    result = cluster.load(size, 0, seconds)
    if result["intact"]:
        return result["throughput"]
    best, high = 0, max(result["accepted"] / seconds, 16)
    low = high / 16
    for _ in range(4):
        rate = round(math.sqrt(low * high))
        result = cluster.load(size, rate, seconds)
        if result["intact"]:
            best, low = max(best, result["throughput"]), rate
        else:
            high = rate
    return best


def steady_load(cluster, seconds):
    result = cluster.load(64, 1000, seconds)
    return {
        "p50": result["p50_ms"],
        "p99": result["p99_ms"],
        "delivered": 100 * (1 - result["lost"] / (len(cluster.hosts) * result["accepted"])),
    }


def time_for_large_event(cluster, seconds):
    result = cluster.load(1 << 20, 8, max(seconds, 0.5))
    return {"large": "refused" if result["refused"] else result["p50_ms"] if result["intact"] else "lost"}


def measure_loads(system, members, seconds):
    with Cluster(system, members) as cluster:
        values = steady_load(cluster, seconds) | time_for_large_event(cluster, seconds)
        values |= {row: highest_rate(cluster, size, seconds) for row, size in SIZES.items()}
    return values | {"defects": cluster.defects}


def measure_serf(row, members, seconds):
    with Cluster("serf", members) as cluster:
        time.sleep(3)  # the join's gossip would compete with the events
        if row == "latency":
            return {"p50-light": cluster.load(64, 10, 8 * seconds)["p50_ms"]} | time_for_large_event(cluster, seconds)
        if row == "delivered":
            return steady_load(cluster, seconds)
        # Gossip loses an occasional event at any rate, so only a backlog ends the search.
        best = 0
        for step in range(7):
            result = cluster.load(SIZES[row], round((20 if row == "rate" else 2) * 1.6**step), 4 * seconds)
            if result["p99_ms"] > 1500:
                break
            if result["intact"]:
                best = max(best, result["throughput"])
        return {row: best}


def measure_packet_loss(members, seconds):
    segments_max = json.loads(run("ip", "-d", "-j", "link", "show", "lo"))[0]["gso_max_segs"]
    with contextlib.ExitStack() as undo:
        run("ip", "link", "set", "lo", "gso_max_segs", 1)
        undo.callback(run, "ip", "link", "set", "lo", "gso_max_segs", segments_max)
        cluster = undo.enter_context(Cluster("starling", members))
        without_loss = highest_rate(cluster, 64, seconds)
        run(
            "nft",
            "-f",
            "-",
            text="""table ip loss { chain input {
            type filter hook input priority 0;
            meta l4proto udp ip length > 1500 counter;
            meta l4proto udp numgen random mod 10 0 counter drop; }; }""",
        )
        undo.callback(run, "nft", "delete", "table", "ip", "loss")
        rate = highest_rate(cluster, 64, seconds)
        rules = [
            entry["rule"]
            for entry in json.loads(run("nft", "-j", "list", "table", "ip", "loss"))["nftables"]
            if "rule" in entry
        ]
    batches, dropped = (part["counter"]["packets"] for rule in rules for part in rule["expr"] if "counter" in part)
    if batches or not dropped:
        raise RuntimeError(f"the loss did not apply to single packets: unsplit_batches={batches} dropped={dropped}")
    return {"loss": rate, "loss-share": rate / without_loss, "defects": cluster.defects}


def measure_false_failures(members, seconds):
    with Cluster("starling", members, "-detect=1s") as cluster:
        time.sleep(1)  # heartbeats must be running when the load starts
        cluster.load(64, 0, 3 * seconds)
        failed = {name for host in cluster.hosts for name in re.findall(r"EventMemberFailed: (\S+)", cluster.log(host))}
    return {"false": len(failed), "defects": cluster.defects}


def measure_shards(members, seconds):
    cost, defects = {}, 0
    for shards in (1, 2):
        with Cluster("starling", members, f"-shards={shards}") as cluster:
            before = cluster.thread_nanoseconds("shard")
            events = cluster.load(64, 0, seconds, publishers=members)["accepted"]
            busiest = [
                max(end - start for start, end in zip(*agent))
                for agent in zip(before, cluster.thread_nanoseconds("shard"))
            ]
        cost[shards] = statistics.mean(busiest) / events
        defects += cluster.defects
    return {"shards": cost[1] / cost[2], "defects": defects}


def cpu_per_delivery(system, members, seconds):
    with Cluster(system, members) as cluster:
        cluster.load(64, 0, seconds, first_subscriber=1)  # warm-up
        before = sum(map(sum, cluster.thread_nanoseconds()))
        result = cluster.load(64, 0, seconds, first_subscriber=1)
        used = sum(map(sum, cluster.thread_nanoseconds())) - before
    return {"cpu": used / (result["accepted"] * (members - 1) - result["lost"]), "defects": cluster.defects}


def measure_cpu(recorder, rounds, seconds):
    for _, members, system in itertools.product(range(rounds), MEMBERS, ("starling", "nats")):
        recorder.take(system, f"{members}/", cpu_per_delivery, system, members, seconds)


def measure(recorder, rounds, seconds):
    # Timers limit Serf, not the CPU, so its clusters run concurrently.
    recorder.side_by_side(
        [
            ("serf", f"{members}/", measure_serf, row, members, seconds)
            for row in (*SIZES, "delivered", "latency")
            for members in MEMBERS
            for _ in range(rounds)
        ],
        24,
    )
    for _, members in itertools.product(range(rounds), MEMBERS):
        for system in ("starling", "nats"):
            recorder.take(system, f"{members}/", measure_loads, system, members, seconds)
        for function in (measure_packet_loss, measure_false_failures, measure_shards):
            recorder.take("starling", f"{members}/", function, members, seconds)

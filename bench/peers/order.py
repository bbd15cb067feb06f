"""Total order beside etcd and Corosync. The client is bench/order_load.cc.

The systems are `etcd` itself, `shared` (three sequencers with their journal in etcd) and `file` (one sequencer with a file
journal). Journals are in TMPDIR, which should be on a disk. `corosync` stores nothing, so its counterpart `memory` has its
file journal on tmpfs.
"""
import base64
import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time

from common import BUILD, accepts_connections, identity_flags, program, run

MEMBERS = range(3)
HOSTS = [f"10.28.0.{member + 1}" for member in MEMBERS]
FAULT_SECONDS = 5
EVENT_BYTES = 256
WINDOW = 4096
COROSYNC_SETTINGS = {
    "totem": {"version": 2, "cluster_name": "order", "crypto_cipher": "aes256", "crypto_hash": "sha256"},
    "system": {"sched_rr": "no", "move_to_root_cgroup": "no", "state_dir": "/run"},
    "logging": {"to_syslog": "no"},
}


def corosync_section(name, values):
    return name + " {\n" + "".join(f"{key}: {value}\n" for key, value in values.items()) + "}\n"


class Cluster(contextlib.ExitStack):
    """Three namespaces on a bridge, with the servers of one system."""

    def __init__(self, system):
        super().__init__()
        self.system, self.namespaces, self.agents, self.etcds = system, [], [], []
        self.defects = 0  # of all loads

    def __enter__(self):
        with contextlib.ExitStack() as on_failure:
            on_failure.push(self)
            parent = "/dev/shm" if self.system == "memory" else None
            self.directory = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="order-", dir=parent)))
            self.connect_namespaces()
            if self.system in ("shared", "etcd"):
                self.start_etcd()
            if self.system == "corosync":
                self.start_corosync()
            elif self.system != "etcd":
                self.start_agents()
            on_failure.pop_all()
        return self

    def spawn(self, name, *command):
        with open(self.directory / f"{name}.log", "wb") as log:
            process = subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.callback(lambda: (process.kill(), process.wait()))
        return process

    def inside(self, member):
        return "nsenter", "--net", f"--target={self.namespaces[member].pid}"

    def wait(self, what, holds):
        deadline = time.monotonic() + 30
        while not holds():
            if time.monotonic() > deadline:
                logs = "\n".join(
                    path.read_text(errors="replace")[-600:] for path in sorted(self.directory.glob("*.log"))
                )
                raise RuntimeError(f"timed out waiting for {what}: system={self.system}\n{logs}")
            time.sleep(0.02)

    def connect_namespaces(self):
        run("ip", "-batch", "-", text="link add members up type bridge\naddress add 10.28.0.254/24 dev members\n")
        self.callback(run, "ip", "link", "delete", "members")
        for member in MEMBERS:
            holder = self.spawn(f"namespace{member}", "unshare", "--net", "sleep", "infinity")
            self.namespaces.append(holder)
            self.wait(
                "a namespace", lambda: os.readlink(f"/proc/{holder.pid}/ns/net") != os.readlink("/proc/self/ns/net")
            )
            run(
                "ip",
                "link",
                "add",
                f"m{member}",
                "up",
                "master",
                "members",
                "type",
                "veth",
                "peer",
                "eth0",
                "netns",
                holder.pid,
            )
            self.callback(run, "ip", "link", "delete", f"m{member}")
            run(
                *self.inside(member),
                "ip",
                "-batch",
                "-",
                text=f"link set lo up\nlink set eth0 up\naddress add {HOSTS[member]}/24 dev eth0\n",
            )

    def start_etcd(self):
        peers = ",".join(f"n{member}=http://{HOSTS[member]}:2380" for member in MEMBERS)
        for member, host in enumerate(HOSTS):
            self.etcds.append(
                self.spawn(
                    f"etcd{member}",
                    *self.inside(member),
                    program("etcd"),
                    f"--name=n{member}",
                    f"--initial-cluster={peers}",
                    f"--data-dir={self.directory}/etcd{member}",
                    f"--listen-peer-urls=http://{host}:2380",
                    f"--initial-advertise-peer-urls=http://{host}:2380",
                    f"--listen-client-urls=http://{host}:2379",
                    f"--advertise-client-urls=http://{host}:2379",
                )
            )
        self.wait(
            "etcd", lambda: all(accepts_connections(host, 2379) for host in HOSTS) and self.etcdctl("put", "ready", "1")
        )

    def start_corosync(self):
        settings = COROSYNC_SETTINGS | {"totem": COROSYNC_SETTINGS["totem"] | {"key": os.urandom(64).hex()}}
        nodes = "".join(
            corosync_section("node", {"nodeid": member + 1, "name": f"n{member}", "ring0_addr": HOSTS[member]})
            for member in MEMBERS
        )
        config = self.directory / "corosync.conf"
        config.write_text("".join(corosync_section(*each) for each in settings.items()) + f"nodelist {{\n{nodes}}}\n")
        # The lock file has a fixed path in /run. A killed daemon leaves its buffers in /dev/shm.
        private = "unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /run && exec "$0" -f -c "$1"'
        for member in MEMBERS:
            daemon = self.spawn(f"corosync{member}", *self.inside(member), *private, program("corosync"), config)
            self.callback(daemon.wait, 10)
            self.callback(daemon.terminate)

        def is_ready(member):
            log = (self.directory / f"corosync{member}.log").read_text()
            joined = {node for line in re.findall("Members joined:(.*)", log) for node in line.split()}
            return len(joined) == len(MEMBERS) and log.rfind("ready to provide service") > log.rfind("Members joined")

        self.wait("Corosync", lambda: all(map(is_ready, MEMBERS)))

    def etcdctl(self, *arguments):
        return subprocess.run(
            ["etcdctl", "--endpoints=" + ",".join(f"{host}:2379" for host in HOSTS), *arguments],
            env=os.environ | {"ETCDCTL_API": "3"},
            capture_output=True,
            text=True,
        ).stdout

    def make_etcd_leader(self, member):
        status = json.loads(self.etcdctl("endpoint", "status", "-w", "json"))[member]["Status"]
        if status["leader"] != status["header"]["member_id"] and not self.etcdctl(
            "move-leader", f"{status['header']['member_id']:x}"
        ):
            raise RuntimeError("failed to move the leadership of etcd")

    def start_agents(self):
        key = base64.b64encode(os.urandom(32)).decode()
        for member, host in enumerate(HOSTS):
            if self.system == "shared":
                servers = ",".join(f"http://{each}:2379" for each in HOSTS[member:] + HOSTS[:member])
                flags = ["-sequencer=all", f"-journal=etcd:{servers}"]
            else:
                flags = ["-sequencer=all", f"-journal={self.directory}/journal"] if member == 0 else []
            self.agents.append(
                self.spawn(
                    f"agent{member}",
                    *self.inside(member),
                    program("starling"),
                    "agent",
                    *identity_flags(member),
                    f"-bind={host}:7946",
                    f"-rpc-addr={host}:7373",
                    f"-encrypt={key}",
                    *flags,
                    *(f"-join={peer}" for peer in HOSTS[:member]),
                )
            )
            self.wait("an agent", lambda: accepts_connections(host, 7373))
        self.wait("a leader", lambda: all(self.leader(member) is not None for member in MEMBERS))

    def leader(self, asked=0):
        groups = json.loads(run(program("starling"), "topics", f"-rpc-addr={HOSTS[asked]}:7373", "-format=json"))[
            "groups"
        ]
        return int(groups[0]["leader"].split("-")[-1]) if groups and groups[0]["leader"] else None

    def addresses(self, members):
        if self.system == "corosync":
            return ",".join(f"/proc/{self.namespaces[member].pid}/ns/net" for member in members)
        return ",".join(f"{HOSTS[member]}:{2379 if self.system == 'etcd' else 7373}" for member in members)

    def load(self, seconds, rate=0, window=1, members=MEMBERS, publishers=None, fault=None):
        """Returns the client's result. A rate of 0 keeps the windows full. `fault` is called a second after the start."""
        spread = [members[number % len(members)] for number in range(publishers or len(members))]
        command = [
            BUILD / "bench/order_load",
            self.system if self.system in ("etcd", "corosync") else "starling",
            EVENT_BYTES,
            rate,
            window,
            seconds,
            self.addresses(spread),
            self.addresses(members),
        ]
        with subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, text=True) as client:
            if client.stdout.readline() and fault:
                time.sleep(1)
                fault()
            output = client.stdout.read()
        if client.returncode != 0:
            raise RuntimeError(f"the load failed: system={self.system}")
        result = json.loads(output)
        defects = sum(result[key] for key in ("lost", "duplicates", "misordered", "corrupt")) + (
            0 if fault else result["failed"]
        )
        self.defects += defects
        if defects:
            print(f"  {self.system}: a load was not intact: rate={rate} window={window} {result}", file=sys.stderr)
        return result


def measure_loads(system, seconds):
    with Cluster(system) as cluster:
        cluster.load(seconds, rate=200)  # warm-up
        result = cluster.load(seconds, rate=200)
        values = {
            "p50": result["p50_ms"],
            "p99": result["p99_ms"],
            "clients": cluster.load(seconds, publishers=64)["throughput"],
        }
        if system != "etcd":
            values["pipelined"] = cluster.load(seconds, window=WINDOW)["throughput"]
        if system == "file":
            everywhere = cluster.addresses(MEMBERS)
            unordered = json.loads(
                run(BUILD / "bench/event_load", "serf", EVENT_BYTES, 0, seconds, everywhere, everywhere)
            )
            values["share"] = values["pipelined"] / unordered["throughput"]
    return values | {"defects": cluster.defects}


def measure_volatile(system, seconds):
    with Cluster(system) as cluster:
        cluster.load(seconds, window=WINDOW)  # warm-up
        rate = cluster.load(seconds, window=WINDOW)["throughput"]
        result = cluster.load(seconds, rate=1000)
    return {"pipelined": rate, "p50": result["p50_ms"], "p99": result["p99_ms"], "defects": cluster.defects}


def measure_failover(system, row):
    with Cluster(system) as cluster:
        leader = cluster.leader() if system == "shared" else 0
        cluster.make_etcd_leader(leader)

        def fault():
            if row == "isolate":
                run("ip", "link", "set", f"m{leader}", "nomaster")
            else:
                for process in [*cluster.agents[leader : leader + 1], cluster.etcds[leader]]:
                    process.kill()

        result = cluster.load(
            1 + FAULT_SECONDS, rate=200, members=[each for each in MEMBERS if each != leader], fault=fault
        )
    return {row: result["stall_s"] if result["recovered"] else f"> {FAULT_SECONDS}", "defects": cluster.defects}


def measure(recorder, rounds, scale):
    for _ in range(rounds):
        for system in ("shared", "etcd", "file"):
            recorder.take(system, "", measure_loads, system, 1.5 * scale)


def measure_beside_corosync(recorder, rounds, scale):
    for system in ("memory", "corosync") * rounds:
        recorder.take(system, "", measure_volatile, system, scale)


def measure_failovers(recorder, rounds, scale):
    for _ in range(rounds):
        for row in ("kill", "isolate"):
            for system in ("shared", "etcd"):
                recorder.take(system, "", measure_failover, system, row)

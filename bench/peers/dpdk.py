"""DPDK: a ping to an idle agent beside sockets, and the balancer example with and without its member."""
import contextlib
import json
import os
import random
import socket
import subprocess
import time

from common import BUILD, percentile, program, run

TARGETS = ["agent/starling", "docs/examples/dpdk_balancer"]
CLIENT, AGENT = "10.81.0.1", "10.81.0.2"
PING = b"\x00\x82\xa4Node\xa1n\xa5SeqNo\x01"
# The recipes of docs/guides/dpdk.md.
TRANSPORTS = {
    "sockets": ["-io=sockets"],
    "af_packet": ["-io=dpdk", "-dpdk-args=--vdev=net_af_packet0,iface=eth0"],
    "af_xdp": ["-io=dpdk", "-dpdk-args=--vdev=net_af_xdp0,iface=eth0,busy_budget=0"],
}


@contextlib.contextmanager
def agent_behind_veth(flags, cpus):
    space = f"starling-bench-dpdk-{os.getpid()}"
    inside = "ip", "netns", "exec", space
    with contextlib.ExitStack() as stack:
        run("ip", "netns", "add", space)
        stack.callback(run, "ip", "netns", "del", space)
        run(*f"ip link add dpdk up type veth peer name eth0 netns {space}".split())
        stack.callback(run, "ip", "link", "del", "dpdk")
        run(*f"ip address add {CLIENT}/24 dev dpdk".split())
        run(*inside, "ip", "-batch", "-", text=f"address add {AGENT}/24 dev eth0\nlink set eth0 up\nlink set lo up\n")
        pinned = "taskset", "-c", ",".join(map(str, cpus))
        command = [*inside, *pinned, program("starling"), "agent", "-node=n", f"-bind={AGENT}", *flags]
        agent = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        stack.callback(agent.kill)
        if not any("EventMemberJoin" in line for line in agent.stdout):
            raise RuntimeError(f"the agent exited with status {agent.wait()}")
        yield


def round_trip(udp):
    time.sleep(random.uniform(0.002, 0.004))  # the agent is idle before each ping
    start = time.perf_counter()
    udp.sendto(PING, (AGENT, 7946))
    udp.recv(2000)
    return (time.perf_counter() - start) * 1e6


def ping(flags, count):
    """The client has its own CPU, as if it were another host."""
    own, *others = cpus = sorted(os.sched_getaffinity(0))
    with agent_behind_veth(flags, others or cpus), socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.settimeout(3)
        os.sched_setaffinity(0, [own])
        try:
            times = [round_trip(udp) for _ in range(50 + count)][-count:]
        finally:
            os.sched_setaffinity(0, cpus)
    return {"p50": percentile(times, 0.5), "p99": percentile(times, 0.99)}


def measure(recorder, rounds, scale):
    eal = f"--no-huge --no-shconf --no-pci --no-telemetry -m 64 -l {max(os.sched_getaffinity(0))}".split()
    rates = {}

    def forwarding(system):
        if system not in rates:  # one run measures both
            rates.update(json.loads(run(BUILD / TARGETS[1], *eal, "--", "bench", scale)))
        return {"rate": rates.pop(system)}

    for _ in range(rounds):
        for system, flags in TRANSPORTS.items():
            recorder.take(system, "", ping, flags, round(400 * scale))
        for system in ("member", "bare"):
            recorder.take(system, "", forwarding, system)

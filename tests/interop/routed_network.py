"""One network namespace per agent, behind a router whose nftables rules inject faults. Needs root.

A router needs two neighbour entries per agent. A bridge needs one per pair, and the kernel's limit of 1,024 entries applies
to all namespaces together.
"""
import os
import pathlib
import shutil
import signal
import sys
import time

from harness import Space, needs


class Router:
    """Routes between agents at 10.79.N.2. The addresses exist only inside the namespaces."""

    def __init__(self, stage):
        needs(shutil.which("nft"), "nft is not installed")
        self.stage = stage
        self.space = Space(stage, "router")
        self.space.run("sh", "-c", "cd /proc/sys/net/ipv4 && echo 1 > ip_forward && echo 0 > icmp_ratelimit")
        self._count = 0
        self._delay_lines = {}

    def agent(self, kind, name, round_trip=None, **options):
        """Returns a new agent in its own namespace, not yet started. `round_trip` is the latency that slow_down() adds, in seconds."""
        return self.stage.agent(kind, name, rpc="127.0.0.1:7373", **self.host(name, round_trip), **options)

    def host(self, name, round_trip=None):
        """Adds a namespace. Returns its address, and the prefix that runs a command in it."""
        self._count += 1
        port, network, space = f"port-{self._count}", f"10.79.{self._count}", Space(self.stage, name)
        if round_trip:
            self._delay_lines[name] = self._connect_by_delay_line(space, port, round_trip / 2)
        else:
            self.space.cable_to(space, port, "eth0")
        self.space.ip(f"addr add {network}.1/24 dev {port}")
        space.ip(f"addr add {network}.2/24 dev eth0")
        space.ip(f"route add default via {network}.1")
        # The router must see each datagram, not a batch that the kernel segments later.
        space.ip("link set eth0 gso_max_segs 1")
        return {"address": f"{network}.2", "prefix": space.prefix}

    def _connect_by_delay_line(self, space, port, seconds):
        needs(os.path.exists("/dev/net/tun"), "the kernel has no tun device")
        script = pathlib.Path(__file__).with_name("delay_line.py")
        process = self.stage.spawn(
            [*self.space.prefix, sys.executable, "-B", script, port, "eth0", str(seconds)], f"{port}.log"
        )

        def created():
            done = self.stage.run([*self.space.prefix, "ip", "link", "show", "eth0"])
            return done.returncode == 0, done.stderr

        self.stage.wait("the delay line creates its devices", created, 5)
        self.space.ip(f"link set eth0 netns {space.name}")
        self.space.ip(f"link set {port} up")
        space.ip("link set eth0 up")
        return process

    def slow_down(self, agent):
        """Adds the agent's `round_trip` to all of its paths."""
        self._delay_lines[agent.name].send_signal(signal.SIGUSR1)

    def apply(self, rules):
        """Replaces all rules atomically, and returns the time.monotonic() at which they applied. An empty list ends all faults."""
        file = self.stage.directory / "rules.nft"
        file.write_text(
            "\n".join(
                [
                    "flush ruleset",
                    "table ip faults {",
                    "chain forward {",
                    "type filter hook forward priority 0;",
                    *rules,
                    "}",
                    "}",
                    "",
                ]
            )
        )
        self.space.run("nft", "-f", str(file))
        return time.monotonic()


def address_set(agents):
    return "{ " + ", ".join(agent.address for agent in agents) + " }"


def one_way(senders, receivers, action="drop"):
    """Returns the rules that apply an nftables `action` to the packets from `senders` to `receivers`."""
    return [f"ip saddr {address_set(senders)} ip daddr {address_set(receivers)} {action}"]


def both_ways(some, others, action="drop"):
    return one_way(some, others, action) + one_way(others, some, action)

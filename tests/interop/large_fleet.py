"""250 real agents in five cells and three zones, with Serf members in one cell and nftables between the zones. Needs root.

The check asserts what was delivered and reported. It prints the times and costs, which depend on the machine.
"""
import pathlib
import re
import secrets
import statistics
import time

from answers import expect_responses
from fleet import Client, Fleet, bridges, info, inside, keys_of, ordinary, payloads, record, statuses
from harness import Space, check, expect_equal, new_key
from routed_network import Router

CELLS, CELL_SIZE, SERF_MEMBERS, ZONES = 5, 50, 10, 3
PARTITION_SECONDS = 120


def cpu_seconds(agent):
    return (
        sum(
            int(file.read_text().split()[0])
            for file in pathlib.Path(f"/proc/{agent.process.pid}/task").glob("*/schedstat")
        )
        / 1e9
    )


def pss_megabytes(agent):
    return (
        int(re.search(r"Pss:\s+(\d+)", pathlib.Path(f"/proc/{agent.process.pid}/smaps_rollup").read_text())[1])
        * 1024
        / 1e6
    )


def bytes_sent(agent):
    counters = info(agent)
    return int(counters["bytes_out"]) + 28 * int(counters["packets_out"])


class LargeFleet(Fleet):
    """Cell N is in zone N % ZONES. In each of the first three cells, agent 0 is a directory and agent 1 a subscriber."""

    def __init__(self, stage, router):
        super().__init__(stage)
        self.router, self.results = router, []
        self.zones = [self.add_zone(zone) for zone in range(ZONES)]
        self.cells = [[self.add_member(cell, number) for number in range(CELL_SIZE)] for cell in range(CELLS)]
        self.directories, self.subscriber = [cell[0] for cell in self.cells[:ZONES]], self.cells[0][1]
        self.expect_formed(viewers=self.directories)
        self.expect(
            "the former bridges leave",
            lambda: int(info(self.directories[0])["backbone_members"]) <= 3 * CELLS + ZONES,
            True,
        )
        self.client = ordinary(self.cells[0][2:])[0]
        self.events = {agent: record(agent, "user") for agent in self.agents}
        self.failures = {agent: record(agent, "member-failed") for agent in self.agents}
        self.sent = []

    def add_zone(self, zone):
        space = Space(self.stage, f"zone-{zone}")
        self.router.space.cable_to(space, f"zone-{zone}", "eth0")
        self.router.space.ip(f"addr add 10.80.{zone}.254/24 dev zone-{zone}")
        space.ip(f"addr add 10.80.{zone}.253/24 dev eth0")
        space.ip(f"route add default via 10.80.{zone}.254")
        return space

    def add_member(self, cell, number):
        zone, is_serf_cell = cell % ZONES, cell == CELLS - 1
        name, address = (
            f"worker-{cell}-{number:02}.prod.example.cloud",
            f"10.80.{zone}.{cell // ZONES * 100 + number + 1}",
        )
        self.zones[zone].ip(f"addr add {address}/24 dev eth0")
        options = {
            "address": address,
            "prefix": self.zones[zone].prefix,
            "handle": None,
            "key": self.key,
            "config": {"reconnect_interval": "30s"},
            "tags": {"svc.web": "8080", "build": secrets.token_hex(20), "instance": secrets.token_hex(20)},
        }
        if is_serf_cell and number >= CELL_SIZE - SERF_MEMBERS:
            return self.start(
                self.stage.agent("serf", name, args=["-log-level=info"], **options), join=self.agents[-1:]
            )
        role = (
            {0: ["-view=all"], 1: ["-subscribe=svc.web"]}.get(number, [])
            if cell < ZONES
            else ["-cell-serf"] * is_serf_cell
        )
        return self.add(name, f"cell-{cell}", "-detect=1s", "-log-level=info", *role, zone=f"zone-{zone}", **options)

    def starlings(self, agents):
        return [agent for agent in agents if agent.kind == "starling" and agent.process.poll() is None]

    def measure_idle(self, seconds=20):
        roles = {"ordinary": ordinary(self.cells[3])[:9], "bridge": bridges(self.cells[3])}
        before = {agent: (bytes_sent(agent), cpu_seconds(agent)) for agents in roles.values() for agent in agents}
        self.router.apply(["counter"])
        time.sleep(seconds)
        crossed = re.search(
            r"bytes (\d+)", self.stage.run([*self.router.space.prefix, "nft", "list", "ruleset"]).stdout
        )[1]
        for role, agents in roles.items():
            cpu = statistics.median(cpu_seconds(agent) - before[agent][1] for agent in agents) * 1000 / seconds
            sent = statistics.median(bytes_sent(agent) - before[agent][0] for agent in agents) / seconds
            self.results.append(
                f"{role}: {statistics.median(map(pss_megabytes, agents)):.1f} MB, {cpu:.1f} ms/s, {sent:.0f} B/s in its cell"
            )
        self.results.append(f"across zones: {int(crossed) / seconds:.0f} B/s")

    def send_event(self, payload):
        client, start = Client(self.client), time.monotonic()
        expect_equal(client.call("event", {"Name": "deploy", "Payload": payload}), "", "the error of an event")
        self.sent.append(payload)
        return start

    def await_events(self, start):
        """Waits until every running agent has delivered each event once."""
        self.expect(
            "agents with other events",
            lambda: {
                agent.name: payloads(self.events[agent])
                for agent in self.running()
                if payloads(self.events[agent]) != self.sent
            },
            {},
            40,
        )
        times = [
            (max(self.events[agent][-1][0] for agent in agents) - start) * 1000
            for agents in (self.starlings(self.agents), self.running())
        ]
        self.results.append(f"event, {self.sent[-1]}: {times[0]:.0f} ms, with Serf members {times[1]:.0f} ms")

    def measure_detection(self):
        victim = ordinary(self.cells[1][2:])[0]
        peers, start = [agent for agent in self.cells[1] if agent is not victim], time.monotonic()
        victim.pause()
        self.expect(
            "all report the failure", lambda: all(self.failures[agent] for agent in [*peers, self.subscriber]), True
        )
        self.results.append(
            f"silent machine reported in its cell: {max(self.failures[agent][0][0] for agent in peers) - start:.2f} s, "
            f"to a subscriber: {self.failures[self.subscriber][0][0] - start:.2f} s"
        )
        victim.kill()

    def kill_bridges(self):
        victims = [bridge for cell in self.cells for bridge in bridges(self.starlings(cell[2:]))[:2]]
        for victim in victims:
            victim.process.kill()
        self.await_events(self.send_event(f"{len(victims)} bridges killed"))
        self.expect_formed(viewers=self.directories)

    def partition(self):
        cut = [agent for cell in self.cells[1::ZONES] for agent in cell if agent in self.running()]
        self.cut = {agent.name for agent in cut}
        began = self.router.apply(['iifname "zone-1" drop', 'oifname "zone-1" drop'])
        self.expect(
            "the zone has failed",
            lambda: set(map(statuses(self.client).get, (agent.name for agent in cut))),
            {"failed"},
            60,
        )
        self.results.append(f"zone shown as failed: {time.monotonic() - began:.1f} s")
        self.send_event("after the partition")
        time.sleep(max(0, began + PARTITION_SECONDS - time.monotonic()))
        healed = self.router.apply([])
        self.expect_formed(viewers=self.directories)
        self.results.append(f"views converged: {time.monotonic() - healed:.1f} s")
        self.await_events(healed)

    def false_failures(self, cut):
        return {agent.name for agent in self.running()} & {
            row["Name"]
            for observer, records in self.failures.items()
            for _, event in list(records)
            for row in event["Members"]
            if (observer.name in cut) == (row["Name"] in cut)
        }

    def run_requests(self):
        names = [agent.name for agent in self.running()]
        expect_responses(self.client, ["_serf_ping"], names, [], "a query to all cells", seconds=5)
        old, self.key = self.key, new_key()
        for change in (f"-install={self.key}", f"-use={self.key}", f"-remove={old}"):
            self.client.do("keys", change)
        expect_equal(keys_of(self.client), {self.key: len(names)}, "the keys")
        expect_equal(
            self.dig(self.client, "web.service.starling", "+tcp"),
            ("NOERROR", sorted(agent.address for agent in self.running())),
            "DNS",
        )


@check(300)
def fleet_of_250_survives_lost_bridges_and_a_zone_partition(stage):
    router = Router(stage)
    with inside(router.space):
        fleet = LargeFleet(stage, router)
        fleet.measure_idle()
        fleet.await_events(fleet.send_event("no fault"))
        fleet.measure_detection()
        fleet.kill_bridges()
        expect_equal(fleet.false_failures(set()), set(), "healthy members that were reported as failed")
        fleet.partition()
        fleet.run_requests()
        expect_equal(fleet.false_failures(fleet.cut), set(), "members that their own side reported as failed")
    return "; ".join(fleet.results)

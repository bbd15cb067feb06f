"""A member returns under its name at a new address, or inherits the address of a dead member."""
import time

from harness import SLACK_SECONDS, check, expect, expect_equal
from routed_network import Router

NAME = "web-0"


class Site:
    """Three peers and the original member, behind a router."""

    def __init__(self, stage, third="starling", args=("-detect=1s",), **options):
        self.stage, self.router, self.args = stage, Router(stage), [f"-node={NAME}", "-http-addr=127.0.0.1:7380", *args]
        self.peers = [
            self.router.agent(kind, f"web-{i}", handle="", **options)
            for i, kind in enumerate(("starling", "starling", third), 1)
        ]
        self.original, self.new = (
            self.router.agent("starling", name, args=self.args, handle="") for name in ("original", "new")
        )
        self.original.start()
        for peer in self.peers:
            peer.start([self.original])
        stage.expect_all_alive([self.original, *self.peers], names=[NAME, *(peer.name for peer in self.peers)])
        time.sleep(3)  # incarnations count seconds, and the replacement needs a higher one

    def cut_off_original(self):
        self.router.apply([f"ip {field} {self.original.address} drop" for field in ("saddr", "daddr")])

    def is_ready(self):
        return (
            self.stage.run([*self.new.prefix, "curl", "-s", "--fail", "http://127.0.0.1:7380/readyz"]).returncode == 0
        )

    def moved(self, viewers):
        expect(self.new.process.poll() is None, f"the replacement exited: {self.new.log_tail()}")
        seen = {(row["status"], row["addr"]) for row in (viewer.members()[NAME] for viewer in viewers)}
        return seen == {("alive", f"{self.new.address}:7946")}, seen

    def expect_prompt_move(self):
        began, starlings = time.monotonic(), [peer for peer in self.peers if peer.kind == "starling"]
        joined = f"EventMemberJoin: {NAME} {self.new.address}"
        self.stage.wait(
            "peers log the new address",
            lambda: (all(joined in peer.log() for peer in starlings), self.new.log_tail()),
            2,
        )
        seconds = time.monotonic() - began
        expect(*self.moved(starlings))
        expect(seconds < 2 + SLACK_SECONDS, f"the move took {seconds:.1f} s")
        self.stage.wait("the replacement is ready", lambda: (self.is_ready(), self.new.log_tail()), 10)
        return f"moved {seconds:.1f} s after the verdict"


@check(60)
def replacement_wins_when_the_partitioned_original_returns(stage):
    site = Site(stage)
    site.cut_off_original()
    stage.expect_status(site.peers, NAME, "failed", 30)
    site.new.start(site.peers[:1], wait=False)
    result = site.expect_prompt_move()
    site.router.apply([])
    site.original.expect_exit(1, 45)
    stage.hold("the replacement keeps the name", lambda: site.moved(site.peers), 1)
    return result


@check(60, {"starlings": ("starling",), "with-serf": ("serf",)})
def replacement_before_the_verdict_becomes_alive(stage, third):
    """With default settings, the replacement loses the name vote before the peers detect the failure."""
    site = Site(stage, third, args=())
    site.cut_off_original()
    site.new.start(site.peers[:1])

    def failed():
        return f"EventMemberFailed: {NAME}" in site.peers[0].log(), site.peers[0].log_tail()

    expect(not site.is_ready() or failed()[0], "the replacement is ready before the verdict")
    stage.wait("the original is declared dead", failed, 30)
    result = site.expect_prompt_move()
    stage.hold("the replacement keeps the name", lambda: site.moved(site.peers[:2]), 8)
    return result


@check(40)
def replacement_is_not_ready_while_reclaim_is_disabled(stage):
    site = Site(stage, config={"dead_node_reclaim_time": "0s"})
    site.cut_off_original()
    stage.expect_status(site.peers, NAME, "failed", 30)
    site.new.start(site.peers[:1])
    stage.hold(
        "the name stays reserved",
        lambda: (not site.moved(site.peers[:1])[0] and not site.is_ready(), site.new.log_tail()),
        3,
    )


@check(40)
def inherited_address_logs_one_warning(stage):
    peers = stage.pair("starling", "starling", handle="")
    old = stage.started("starling", NAME, peers[:1], args=["-detect=1s"], handle="")
    stage.expect_all_alive([*peers, old])
    time.sleep(2)  # observers keep pinging only a member that has acked
    old.kill()
    new = stage.started("starling", "db-0", peers[:1], address=old.address, handle="")
    new.expect_logged("unexpected node")
    time.sleep(4)
    lines = [line for line in new.log().splitlines() if "unexpected node" in line or "[ERR]" in line]
    expect_equal(["[WARN]" in line for line in lines], [True], f"the levels of {lines[:3]}")

"""Ordered events with a wrong clock, a replaced or dead journal, and partitions that hide events or the leader."""
import shutil
import time

from clocks import Clock
from etcd import Etcd
from failures import PartitionedNetwork
from harness import SLACK_SECONDS, check, expect, expect_equal, new_key
from order import PAUSE_SECONDS, Follower, Members, Record, publication, publish, publish_all
from order_consumers import Http


@check(60)
def order_survives_wrong_clock_and_replaced_journal(stage):
    """A cluster runs once with its clocks two days ahead, then with the right ones, then with an empty journal."""
    members = Members(stage)
    sequencer, reader = members.sequencer("sequencer"), members.agent("reader")
    clocks = [Clock(agent, "+2d") for agent in (sequencer, reader)]
    members.start([sequencer, reader])
    record = Record(stage)
    record.follow([reader])
    record.must_publish(reader, "ahead")
    record.verify()
    timestamp = record.subscribers[reader].records("ordered")[0]["timestamp"]
    expect(timestamp / 1e6 > time.time() + 86400, "the sequencer's clock was not ahead")

    for agent in (sequencer, reader):
        agent.kill()
    for clock in clocks:
        clock.set("+0")
    members.start([sequencer])
    record.must_publish(sequencer, "missed")
    members.start([reader], others=[sequencer])
    record.follow([reader])
    record.must_publish(reader, "right")
    record.verify()

    sequencer.kill()
    shutil.rmtree(stage.directory / "journal")
    members.start([sequencer], others=[reader])
    record.expect_new_journal(reader)
    stale = Follower(sequencer, "stale", f"-after={record.published[0]['id']}", "bill")
    stage.wait(
        "an old cursor reaches the new journal", lambda: (stale.payloads() == ["new journal"], stale.records()), 20
    )
    expect_equal(
        [line["event"] for line in stale.records("gap", "ordered")],
        ["gap", "ordered"],
        "the records after an old cursor",
    )


def replace_leader_after_cut(stage, from_etcd):
    """Cuts the leader off, either from etcd or from the members, while a member publishes."""
    partitions, members = PartitionedNetwork(stage), Members(stage, new_key())
    a, b = partitions.spaces["a"], partitions.spaces["b"]
    a.ip("addr add 10.77.1.100/16 dev eth0")  # the first address, and so the source of the leader's connections to etcd
    b.ip("addr add 10.77.2.100/16 dev eth0")
    etcd = Etcd(stage, [("10.77.2.100", b.prefix)])
    leader, standby = (members.in_partition(partitions, side, 1, members.sequencer, etcd) for side in "ab")
    publisher = members.in_partition(partitions, "b", 2, members.agent)
    members.start([leader, publisher])
    members.wait_serving([leader])
    members.start([standby], others=[leader, publisher])
    record = Record(stage)
    record.follow([leader, standby, publisher])
    neighbors = [(a, standby.address), (a, publisher.address), (b, leader.address)]
    if from_etcd:
        neighbors = [(a, "10.77.2.100")]
    with record.publishing([publisher]):
        record.expect_progress("events are ordered")
        for space, address in neighbors:  # no interface has this hardware address
            space.ip(f"neigh replace {address} lladdr 02:ff:ff:ff:ff:ff dev eth0 nud permanent")
        record.expect_progress("the standby takes over")
        expect(members.wait_serving([leader, standby]) is standby, "the isolated leader is still serving")
        for space, address in neighbors:
            space.ip(f"neigh del {address} dev eth0")
    record.verify()
    pause = record.longest_pause()
    expect(pause < PAUSE_SECONDS + SLACK_SECONDS, f"no event was ordered for {pause:.1f} s")
    return f"longest pause {pause:.1f} s"


@check(90)
def standby_replaces_leader_that_reaches_only_etcd(stage):
    """The leader still renews its lease, but no member can reach it."""
    return replace_leader_after_cut(stage, from_etcd=False)


@check(90)
def standby_replaces_leader_that_loses_only_etcd(stage):
    """The leader stays a live member, so only the end of its lease frees the journal."""
    return replace_leader_after_cut(stage, from_etcd=True)


@check(40)
def dead_journal_shows_in_health_and_metrics(stage):
    """A sequencer that cannot open its journal is alive but not ready, until the journal is repaired."""
    members, obstacle = Members(stage), stage.directory / "disk"
    obstacle.touch()
    sequencer = members.sequencer("sequencer", str(obstacle / "journal"))
    http = Http(sequencer)
    members.start([sequencer])

    def not_ready():
        status, text = http.get("/readyz")
        return status == 503 and text.startswith("journal is failing") and str(obstacle) in text, text

    stage.wait("/readyz reports the journal's error", not_ready, 20)
    status, text = http.get("/healthz")
    expect(status == 200 and "journal is failing" in text, f"/healthz returns {status} {text!r}")
    expect(publish(sequencer, "bill", "total", "lost", seconds=1)[0], "an event was acknowledged without a journal")
    for series in ('sequencer_state{state="failing"}', "journal_errors_total", "order_publish_failures_total"):
        stage.wait(f"{series} is positive", lambda: (http.metric(series), http.metric(series)), 5)

    obstacle.unlink()
    obstacle.mkdir()
    publish_all(sequencer, [publication("bill", "total", "stored")])
    expect_equal((http.get("/readyz"), http.get("/healthz")), ((200, "ready\n"), (200, "ok\n")), "the health checks")
    for series in ('sequencer_state{state="serving"}', 'order_leader_known{group="all"}', "journal_events"):
        stage.wait(f"{series} is 1", lambda: (http.metric(series) == 1, http.metric(series)), 5)

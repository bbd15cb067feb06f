"""`starling inspect` against real clusters of Consul, Nomad, Alertmanager, Serf and starling."""
import json
import os
import re

import browser
from harness import BINARIES, EACH_KIND, Space, check, expect, expect_equal, new_key
from programs import Alertmanager, Consul, Nomad

INSPECT = [BINARIES["starling"], "inspect"]
# The source of connections to loopback addresses. Members also connect from it, but no member has this address.
SOURCE = "127.0.0.1:"


def report(stage, *arguments, prefix=(), **options):
    done = stage.run([*prefix, *INSPECT, "-format=json", *arguments], **options)
    expect(done.stdout, f"inspect failed: {done.stderr}")
    found = json.loads(done.stdout)
    expect_equal(done.returncode, 2 if found["problems"] else 0, "exit status")
    return found


def expect_diagnosis(stage, arguments, *texts):
    done = stage.run([*INSPECT, *arguments])
    expect(
        done.returncode == 1 and all(text in done.stderr for text in texts),
        f"{arguments}: {done.stderr!r} lacks {texts}",
    )


def gossip_log(peer):
    """Returns the lines above the debug level that concern gossip or name the inspector's address, except for RPC."""
    return [
        line
        for line in peer.log().splitlines()
        if re.search(f"memberlist|serf|component=cluster|{SOURCE}", line)
        and not re.search(r"\[DEBUG\]|agent\.ipc|gossip (not )?settled", line)
    ]


def expect_passive_inspection(stage, peers, arguments, members=lambda peer: peer.members(), **options):
    """Expects the report to equal the program's own member list, and the lists and logs to stay unchanged."""
    stage.wait(
        "the cluster forms", lambda: (all(len(members(peer)) == len(peers) for peer in peers), members(peers[0])), 30
    )
    lists = [members(peer) for peer in peers]
    logs = [gossip_log(peer) for peer in peers]
    found = report(stage, *arguments, **options)
    expect_equal(
        {one["name"]: (one["status"], one["addr"], one["meta"].get("tags", {})) for one in found["members"]},
        {name: (one["status"], one["addr"], one["tags"]) for name, one in lists[0].items()},
        "members",
    )
    expect_equal((len(found["views"]), found["problems"]), (len(peers), []), "views and problems")
    expect(all(one[kind]["rtt_ms"] > 0 for one in found["members"] for kind in ("udp", "tcp")), found)

    def unchanged():
        # A member may log a join after it lists the new member.
        added = [
            line
            for peer, old in zip(peers, logs)
            for line in gossip_log(peer)[len(old) :]
            if not any(f"EventMemberJoin: {other.name}" in line for other in peers)
        ]
        return not added and [members(peer) for peer in peers] == lists, added

    stage.hold("member lists and logs are unchanged", unchanged, 1)


@check(30)
def inspect_counts_a_member_with_two_addresses_once(stage):
    host = Space(stage, "host")
    arguments = ["-bind=0.0.0.0:7946", "-advertise=127.0.0.1:7946"]
    stage.started("serf", address="127.0.0.1", args=arguments, prefix=host.prefix)
    views = report(stage, "127.0.0.2", prefix=host.prefix)["views"]
    expect_equal([view["addr"] for view in views], ["127.0.0.1:7946"], "views")


@check(40)
def inspect_reads_consul_lan_and_wan(stage):
    key = new_key()
    # Without a third server there is no leader, whose election would change tags.
    one = Consul(stage, "server-1", server=True, servers=3, key=key)
    two = Consul(stage, "server-2", server=True, servers=3, key=key, join=[one])
    client = Consul(stage, "web-1", key=key, join=[one, two])
    expect_passive_inspection(stage, [one, two], [f"-encrypt={key}", one.wan], lambda peer: peer.members(wan=True))
    expect_passive_inspection(stage, [one, two, client], [f"-keyring-file={one.keyring_file}", client.gossip])
    before = gossip_log(one)
    expect_diagnosis(stage, [one.gossip], "key required")
    stage.wait("a rejected request is logged", lambda: (gossip_log(one) != before, before), 5)
    expect_diagnosis(stage, [f"-encrypt={new_key()}", one.gossip], "wrong key")
    expect_diagnosis(stage, [f"-encrypt={key}", "-label=prod", one.gossip], "-label")
    expect_diagnosis(stage, [f"-encrypt={key}", f"{one.address}:8300"], "not a gossip port", "8301")
    expect_diagnosis(stage, [f"-encrypt={key}", f"{one.address}:8500"], "HTTP server", "8301")
    expect_diagnosis(stage, [one.address], "connection refused", "8301")


@check(30)
def inspect_reads_nomad(stage):
    key = new_key()
    one = Nomad(stage, "server-1", servers=3, key=key)
    two = Nomad(stage, "server-2", servers=3, key=key, join=[one])
    keyring = f"-keyring-file={one.keyring_file}"
    expect_passive_inspection(stage, [one, two], [keyring, one.gossip])
    expect_diagnosis(stage, [keyring, "-label=prod", one.gossip], "-label is wrong")
    expect_diagnosis(stage, [keyring, f"{one.address}:4647"], "not a gossip port", "4648")


@check(30)
def inspect_reads_alertmanager(stage):
    one = Alertmanager(stage, "one")
    expect_passive_inspection(stage, [one, Alertmanager(stage, "two", join=[one])], [one.gossip])
    expect_diagnosis(stage, [f"-encrypt={new_key()}", one.gossip], "key not needed")
    expect_diagnosis(stage, [f"{one.address}:9093"], "HTTP server", "9094")


@check(20, EACH_KIND)
def inspect_reads_encrypted_agents(stage, kind):
    key = new_key()
    peers = stage.pair(kind, kind, key=key, tags={"role": "web\x1b[2J"})
    expect_passive_inspection(stage, peers, [peers[0].address], env=os.environ | {"STARLING_ENCRYPT_KEY": key})
    (stage.directory / "key").write_text(key + "\n")
    text = stage.run([*INSPECT, peers[0].address, f"-keyring-file={stage.directory / 'key'}"]).stdout
    expect(r"role=web\x1b[2J" in text and "\x1b" not in text, text)


@check(30)
def inspect_reads_3000_members_with_label_and_timed_encryption(stage):
    key = new_key()
    agent = stage.started(
        "starling",
        key=key,
        handle=None,
        args=["-label=prod", "-host-members=web:2999"],
        config={"serf_envelope": False},
    )
    stage.wait("all members are hosted", lambda: ((seen := len(agent.members())) == 3000, seen), 30)
    found = report(stage, f"-encrypt={key}", "-label=prod", agent.address)
    expect_equal((len(found["members"]), found["problems"]), (3000, []), "members and problems")
    expect_diagnosis(stage, [f"-encrypt={key}", agent.address], "requires -label")


@check(30)
def inspect_reports_split_cluster_and_blocked_udp(stage):
    space = Space(stage, "inspect")
    one, two = (stage.started("serf", name, prefix=space.prefix) for name in ("web-1", "web-2"))
    space.run(
        "nft",
        f"table ip test {{ chain in {{ type filter hook input priority 0; ip daddr {two.address} udp dport 7946 drop; }}; }}",
    )
    problems = report(stage, one.address, two.address, prefix=space.prefix)["problems"]
    expect_equal(
        [(problem["kind"], problem["subject"]) for problem in problems],
        [("disagreement", "web-1"), ("disagreement", "web-2"), ("udp", "web-2")],
        "problems",
    )
    expect_equal(problems[0]["detail"], f"alive at {one.address}:7946; not listed at {two.address}:7946", "detail")


def start_inspector(stage, *arguments):
    """Returns the process, its URL, and a function that waits for a text in its output."""
    address = f"{stage.addresses.take()}:7380"
    process = stage.spawn([*INSPECT, "-interval=1s", f"-http-addr={address}", *arguments], "inspect.log")

    def expect_printed(text):
        stage.wait(
            f"inspect prints {text!r}",
            lambda: (text in (seen := (stage.directory / "inspect.log").read_text()), seen),
            30,
        )

    expect_printed("Problems")
    return process, f"http://{address}", expect_printed


@check(40)
def inspect_follows_changes_through_rotation_and_loss_of_its_address(stage):
    old, new, keyring = new_key(), new_key(), stage.directory / "keyring"
    keyring.write_text(json.dumps([old]))
    one = stage.started("serf", "web-1", args=[f"-keyring-file={keyring}"])
    process, url, expect_printed = start_inspector(stage, "-follow", f"-keyring-file={keyring}", one.address)
    for step in (f"-install={new}", f"-use={new}", f"-remove={old}"):
        one.do("keys", step)
    two = stage.started("serf", "web-2", key=new, join=[one])
    expect_printed("joined  web-2")
    two.do("tags", "-set", "role=cache")
    expect_printed("role=cache")
    one.kill()
    expect_printed("failed  web-1")
    metrics = stage.run(["curl", "-s", "--noproxy", "*", f"{url}/metrics"]).stdout
    for line in ('members{status="failed"} 1', f'reachable{{address="{two.address}:7946",transport="udp"}} 1'):
        expect(f"starling_inspect_{line}\n" in metrics, metrics)
    process.terminate()
    expect_equal(process.wait(timeout=60), 0, "exit status")


@check(40)
def inspect_serves_the_page(stage):
    page = browser.browser_for(stage).page()
    one, two = stage.pair("serf", "serf", tags={"role": browser.HOSTILE})
    page.open(start_inspector(stage, one.address)[1])
    browser.expect_headline(stage, page, "Both members are alive", 20)
    one.kill()
    browser.expect_headline(stage, page, f"{one.name} has failed", 30)
    page.run(f"choose({{name: '{two.name}'}})")
    texts = (browser.HOSTILE, "versions 2/5", "connection refused", "read-only inspection")
    stage.wait(
        "the page shows details and problems",
        lambda: (all(map((seen := page.run("document.body.innerText")).count, texts)), seen),
        10,
    )
    page.picture(stage.directory / "inspect.png")
    two.kill()
    browser.expect_headline(stage, page, "No member has responded", 20)
    expect_equal(page.errors, [], "errors of the page")

"""Packet sizes on a network with an MTU of 1280 that drops fragments."""
import base64
import os
import re
import time

from harness import SLACK_SECONDS, check, expect, expect_equal, new_key
from routed_network import Router

PACKET_SIZE = 1232  # the limit for IPv6, which is stricter than these IPv4 links


def noise(length):
    """Returns text that LZW cannot compress."""
    return base64.b64encode(os.urandom(length)).decode()[:length]


def narrow_cluster(stage, router, key, arguments):
    router.apply(["ip frag-off & 0x3fff != 0 counter drop", f"udp length > {PACKET_SIZE + 8} counter drop"])
    agents = []
    for number in range(3):
        sequencer = [] if agents else ["-sequencer=all", f"-journal={stage.directory}/journal"]
        agent = router.agent(
            "starling",
            f"ip-10-79-{number}-2.eu-west-1.compute.internal",
            key=key,
            handle="user",
            tags={"build": noise(300)},
            args=[*arguments, *sequencer],
            config={"user_event_size_limit": 9216, "label": "production"},
        )
        done = stage.run([*agent.prefix, "ip", "link", "set", "eth0", "mtu", "1280"])
        expect_equal(done.stderr, "", "ip link set")
        agent.start(agents[:1])
        agents.append(agent)
    stage.expect_all_alive(agents)
    return agents


@check(
    60, {"plain": (None, []), "encrypted": (new_key(), []), "explicit": (new_key(), [f"-packet-size={PACKET_SIZE}"])}
)
def packet_size_bounds_every_datagram(stage, key, arguments):
    """Large events, bursts, tags, the KV store, total order and queries all work, and the router drops nothing."""
    router = Router(stage)
    _, sender, receiver = narrow_cluster(stage, router, key, arguments)
    events = [(rule, size) for rule in ("auto", "count") for size in [1000, 1100, 1240, 4000, 9000] + [300] * 15]
    for number, (rule, size) in enumerate(events):
        sender.do("event", "-coalesce=false", f"-gossip={rule}", f"deploy-{number}", noise(size))
    sent = time.monotonic()
    stage.wait("all events arrive", lambda: ((seen := len(receiver.events("user"))) == len(events), seen), 5)
    seconds = time.monotonic() - sent
    expect(seconds < SLACK_SECONDS, f"events waited for {seconds:.0f} s")

    sender.do("tags", "-set", f"build={noise(450)}")
    value = noise(1000)
    sender.do("kv", "set", "k" * 128, value)
    stage.wait("the entry arrives", lambda: (value in (seen := receiver.cli("kv", "get", "k" * 128).stdout), seen), 10)
    payload = noise(9000)
    sender.do("event", "-order=total", "-topic=orders", "-timeout=40s", "order", payload)
    expect(
        payload in receiver.do("follow", "-after=oldest", "-count=1", "-format=json", "orders"),
        "the ordered event is missing",
    )
    expect(
        f"Ack from '{receiver.name}'" in sender.do("query", "-relay-factor=1", "whoami", noise(800)),
        "the query is not acked",
    )
    rules = stage.run([*router.space.prefix, "nft", "list", "ruleset"]).stdout
    expect_equal(re.findall(r"packets (\d+)", rules), ["0", "0"], "dropped fragments and oversized datagrams")
    return f"all events arrived {seconds:.1f} s after the last was sent"

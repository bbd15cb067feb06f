"""Generates the tables of bench/README.md, and the picture of README.md, from the results of scripts/bench."""
import dataclasses
import html
import re

from common import ROOT, percentile, text_of

PICTURE = "docs/images/benchmarks.svg"
COUNTS = ("false", "defects", "allocations")  # reported for the worst round, which a median would hide


def value_of(results, part, key, system):
    """Returns a number, a text such as "refused", or None unless every round ended with a value."""
    rounds = results.get(part, {}).get("values", {}).get(key, {}).get(system)
    if not rounds or (len(rounds) < results[part]["rounds"] and key != "sync"):
        return None
    return percentile(rounds, 1 if key.endswith(COUNTS) else 0.5)


def is_number(value):
    return isinstance(value, (int, float))


def markdown(header, rows):
    lines = ["| " + " | ".join(row) + " |" for row in (header, *rows)]
    return "\n".join([lines[0], "|---" * len(header) + "|", *lines[1:]])


@dataclasses.dataclass
class Row:
    """`goal` is "≤ N" or "≥ N" for the values of `systems`, by default the first column, or the same after "ratio "."""

    title: str
    key: str
    goal: str = ""
    systems: tuple = ()
    peer_key: str = ""  # the measurement in the ratio's denominator, if it is not `key`


@dataclasses.dataclass
class Table:
    part: str
    columns: dict  # system: heading
    ratio: tuple  # the systems in the numerator and the denominator
    rows: list

    def operands(self, results, row):
        return [
            value_of(results, self.part, key, system)
            for key, system in zip((row.key, row.peer_key or row.key), self.ratio)
        ]

    def ratio_of(self, results, row):
        above, below = self.operands(results, row)
        return (
            above / below if is_number(above) and is_number(below) and below and not row.key.endswith(COUNTS) else None
        )

    def verdict(self, results, row):
        *of_ratio, relation, bound = row.goal.split()
        own = [value_of(results, self.part, row.key, system) for system in row.systems or list(self.columns)[:1]]
        if any(isinstance(value, str) for value in own):
            return "**missed**"
        values = [self.ratio_of(results, row)] if of_ratio else own
        if None in values:
            return "not measured"
        return (
            "met" if (max(values) <= float(bound) if relation == "≤" else min(values) >= float(bound)) else "**missed**"
        )

    def markdown(self, results):
        header = [
            "",
            *self.columns.values(),
            " ÷ ".join(self.columns[system] for system in self.ratio),
            "goal",
            "result",
        ]
        return markdown(
            header,
            [
                [
                    row.title,
                    *(text_of(value_of(results, self.part, row.key, system)) for system in self.columns),
                    text_of(self.ratio_of(results, row)),
                    "0" if row.goal == "≤ 0" else row.goal,
                    row.goal and self.verdict(results, row),
                ]
                for row in self.rows
            ],
        )


def scenario(title, name, time_goal="", false_goal="≤ 0"):
    return [
        Row(f"**{title}:** false failures", f"{name}/false", false_goal),
        Row("detection, s", f"{name}/detected", time_goal),
    ]


def broadcast(members, rate_goal):
    return Table(
        "events",
        {"starling": "starling", "nats": "NATS", "serf": "Serf"},
        ("starling", "nats"),
        [
            Row("highest loss-free rate, 64 B, events/s", f"{members}/rate", rate_goal),
            Row("highest loss-free rate, 1 KB, events/s", f"{members}/rate-1k", "ratio ≥ 0.7"),
            Row("delivered at 1,000 events/s, %", f"{members}/delivered"),
            Row("p50 at 1,000 events/s, ms", f"{members}/p50", "ratio ≤ 1.2"),
            Row("p99 at 1,000 events/s, ms", f"{members}/p99"),
            Row("p50 at 10 events/s, ms", f"{members}/p50-light"),
            Row("time for 1 MiB, ms", f"{members}/large", "ratio ≤ 2"),
            Row("rate with 10% packet loss, 64 B, events/s", f"{members}/loss"),
            Row("that rate ÷ the rate without loss", f"{members}/loss-share"),
            Row("speedup of two shards", f"{members}/shards"),
            Row("false failures at saturation, `-detect 1s`", f"{members}/false", "≤ 0"),
            Row("lost, duplicate or corrupt deliveries", f"{members}/defects", "≤ 0"),
        ],
    )


def library(columns, large_goal="", latency_goal=""):
    rows = [
        Row(f"{members} members: {title}", f"{members}/{key}", goal)
        for members in (3, 8)
        for title, key, goal in (
            ("CPU time per delivery, 64 B, ns", "64/cpu", "ratio ≤ 1"),
            ("CPU time per delivery, 1 KB, ns", "1024/cpu", large_goal),
            ("highest rate, 64 B, events/s", "64/rate", ""),
            ("p50 at 1,000 events/s, µs", "64/p50", latency_goal),
            ("breaks in the sequence, 64 B", "64/defects", "≤ 0"),
            ("breaks in the sequence, 1 KB", "1024/defects", "≤ 0"),
        )
    ]
    return Table("libraries", columns, tuple(columns), rows)


TABLES = {
    "polled": library({"polled": "polled node", "zeromq": "ZeroMQ"}),
    "managed": library({"managed": "managed node", "zenoh": "Zenoh"}, "ratio ≤ 1.5", "ratio ≤ 1.2"),
    "calls": Table(
        "libraries",
        {"10000": "10,000 members", "1024": "1,024 members"},
        ("10000", "1024"),
        [
            Row("longest budgeted call, µs", "call", "ratio ≤ 1.5"),
            Row("longest `starling_poll_budget()`, µs", "poll", "≤ 100"),
            Row("longest `starling_on_stream()`, µs", "stream", "≤ 100"),
            Row("allocations per event", "allocations", "≤ 0", systems=("10000", "1024")),
            Row("`starling_footprint()`, MB; goal for 10,000", "block", "≤ 48"),
            Row("the same; goal for 1,024", "block", "≤ 16", systems=("1024",)),
        ],
    ),
    "detection": Table(
        "detection",
        {"starling": "starling, `-detect 1s`", "default": "starling, default", "serf": "Serf"},
        ("starling", "serf"),
        [
            Row("a killed process is known to all, s", "detected", "≤ 0.02"),
            Row("a silent member is known to all, s", "silent", "≤ 0.75"),
            Row("false failures", "false", "≤ 0"),
            Row("idle CPU time per agent, ms/s", "cpu"),
            Row("idle traffic sent per agent, B/s", "sent"),
            Row("resident memory per agent, MB", "resident"),
            Row("the same without code and other mapped files, MB", "anonymous"),
        ],
    ),
    "degraded": Table(
        "degraded",
        {"starling": "starling", "serf": "Serf"},
        ("starling", "serf"),
        [
            *scenario("30% loss on all links of 5 members", "loss"),
            *scenario("Zones of 11, 5 and 4 with a broken link", "zones"),
            *scenario("6 of 18 cannot receive", "one-way"),
            *scenario("REJECT between 2 of 4", "reject"),
            *scenario("UDP blocked for 1 of 6, TCP open", "udp"),
            *scenario("The round trip to 1 of 5 rises to 600 ms", "latency", false_goal="≤ 1"),
            *scenario("6 of 18 vanish", "third", "≤ 2.5"),
            Row("detection of the next failure, s", "third/next failure", "≤ 1"),
            *scenario("9 of 18 vanish", "half", "ratio ≤ 1.25"),
            *scenario("6 of 9 are killed", "killed-majority"),
            *scenario("4 of 12 are cut off for 20 s", "partition"),
            Row("recovery, s", "partition/recovered"),
        ],
    ),
    "events-3": broadcast(3, "ratio ≥ 1.2"),
    "events-8": broadcast(8, "ratio ≥ 2"),
    "agents": Table(
        "agents",
        {"starling": "starling", "nats": "NATS"},
        ("starling", "nats"),
        [
            Row(f"{members} members: {title}", f"{members}/{key}", goal)
            for members in (3, 8)
            for title, key, goal in (
                ("CPU time per delivery, 64 B, ns", "cpu", "ratio ≤ 0.33"),
                ("lost, duplicate or corrupt deliveries", "defects", "≤ 0"),
            )
        ],
    ),
    "order": Table(
        "order",
        {"shared": "starling", "file": "starling, file journal", "etcd": "etcd"},
        ("shared", "etcd"),
        [
            Row("p50 at 200 events/s, ms", "p50", "ratio ≤ 1.5"),
            Row("p99 at 200 events/s, ms", "p99"),
            Row("64 publishers with one request each, events/s", "clients", "ratio ≥ 2"),
            Row("pipelined, events/s (ratio: to etcd's 64 publishers)", "pipelined", "ratio ≥ 10", peer_key="clients"),
            Row("pipelined ÷ unordered broadcast", "share", "≥ 0.25", systems=("file",)),
            Row("failed, lost, duplicate, reordered or corrupt events", "defects", "≤ 0", systems=("shared", "file")),
        ],
    ),
    "failover": Table(
        "failover",
        {"shared": "starling", "etcd": "etcd"},
        ("shared", "etcd"),
        [
            Row("failover, leader killed, s", "kill", "≤ 3"),
            Row("failover, leader isolated, s", "isolate", "≤ 3"),
            Row("lost, duplicate, reordered or corrupt events", "defects", "≤ 0"),
        ],
    ),
    "corosync": Table(
        "corosync",
        {"memory": "starling", "corosync": "Corosync"},
        ("memory", "corosync"),
        [
            Row("pipelined, events/s", "pipelined", "ratio ≥ 5"),
            Row("p50 at 1,000 events/s, ms", "p50", "ratio ≤ 1"),
            Row("p99 at 1,000 events/s, ms", "p99"),
            Row("failed, lost, duplicate, reordered or corrupt events", "defects", "≤ 0"),
        ],
    ),
    "micro": Table(
        "micro",
        {"starling": "starling", "memberlist": "memberlist"},
        ("memberlist", "starling"),
        [
            Row("encode a ping, ns", "ping_encode"),
            Row("decode a ping, ns", "ping_decode", "ratio ≥ 40"),
            Row("encode an alive message, ns", "alive_encode"),
            Row("decode an alive message, ns", "alive_decode", "ratio ≥ 40"),
            Row("ack a ping, without system calls, ns", "shard_poll_32_pings_per_packet"),
            Row("the same with AES-128-GCM, ns", "shard_poll_32_pings_sealed_per_packet"),
            Row("apply a duplicate alive message, ns", "alives_known_100000", "ratio ≥ 30"),
            Row("apply a higher incarnation, ns", "alives_newer_100000", "ratio ≥ 30"),
            Row("apply a new member, ns", "alives_new_100000", "ratio ≥ 30"),
            Row("compress 1,400 bytes with LZW, ns", "lzw_compress_1400"),
            Row("encrypt 1,400 bytes, ns", "aes128_gcm_encrypt_1400"),
            Row("decrypt 1,400 bytes, ns", "aes128_gcm_decrypt_1400"),
            Row("allocations in the rows above", "allocations", "≤ 0"),
            Row("push/pull: encode a member, ns", "push_pull_100000_encode_per_node"),
            Row("push/pull: merge a new member, ns", "push_pull_100000_decode_and_merge_new_per_node", "≤ 200"),
            Row("push/pull: merge a known member, ns", "push_pull_100000_decode_and_merge_known_per_node", "≤ 200"),
            Row("reconcile a million rows of which ten differ, bytes", "sync"),
        ],
    ),
    "dpdk-ping": Table(
        "dpdk",
        {"af_packet": "`net_af_packet`", "af_xdp": "`net_af_xdp`", "sockets": "sockets"},
        ("af_packet", "sockets"),
        [Row("ping, p50, µs", "p50", "ratio ≤ 1"), Row("ping, p99, µs", "p99")],
    ),
    "dpdk-balancer": Table(
        "dpdk",
        {"member": "with an idle member", "bare": "without"},
        ("member", "bare"),
        [Row("forwarding rate, packets/s", "rate", "ratio ≥ 0.98")],
    ),
    "kernels": Table(
        "micro",
        {"vector": "vector", "scalar": "scalar"},
        ("scalar", "vector"),
        [
            Row("rebuild 16 range checksums from 4,096 buckets, ns", "kernel_sum_parts", "ratio ≥ 3"),
            Row("compare 16 range checksums, ns", "kernel_compare", "ratio ≥ 3"),
        ],
    ),
}

# (title, table, measurement, unit). Only for events/s is more better.
PANELS = [
    ("Detect a killed process (-detect 1s)", "detection", "detected", "s"),
    ("Detect a silent member (-detect 1s)", "detection", "silent", "s"),
    ("Idle CPU time per agent (-detect 1s)", "detection", "cpu", "ms/s"),
    ("Idle traffic per agent (-detect 1s)", "detection", "sent", "B/s"),
    ("Broadcast rate, 64 B, 8 members", "events-8", "8/rate", "events/s"),
    ("Broadcast latency, p50, 8 members", "events-8", "8/p50", "ms"),
    ("Ordered rate, 64 publishers", "order", "clients", "events/s"),
    ("Ordered latency, p50", "order", "p50", "ms"),
]
# Legible on light and dark backgrounds.
TEXT, PEER, BETTER, WORSE = "#768390", "#8b949e", "#2a9d8f", "#d9772b"
PANEL_WIDTH, PANEL_HEIGHT, NAME_WIDTH, BAR_WIDTH = 420, 84, 64, 170


def panels(results):
    """Yields (title, bars). A bar is (name, length from 0 to 1, label, color)."""
    for title, name, key, unit in PANELS:
        table = TABLES[name]
        own, peer = values = table.operands(results, Row(title, key))
        comparable = is_number(own) and is_number(peer)
        better = comparable and (own >= peer if unit == "events/s" else own <= peer)
        labels = [f"{text_of(value)} {unit}" if is_number(value) else value or "not measured" for value in values]
        if comparable and not better:
            labels[0] += " (worse)"
        lengths = [value / max(values) if comparable and value else 0 for value in values]
        yield title, list(
            zip(("starling", table.columns[table.ratio[1]]), lengths, labels, (BETTER if better else WORSE, PEER))
        )


def picture(results):
    parts = []
    for index, (title, bars) in enumerate(panels(results)):
        x, y = index % 2 * PANEL_WIDTH, index // 2 * PANEL_HEIGHT
        parts.append(f'<text x="{x}" y="{y + 18}" font-weight="bold">{title}</text>')
        for top, (name, length, label, color) in zip((y + 28, y + 48), bars):
            width = max(2, round(BAR_WIDTH * length))
            parts += [
                f'<text x="{x}" y="{top + 12}">{name}</text>',
                f'<rect x="{x + NAME_WIDTH}" y="{top}" width="{width}" height="15" fill="{color}"/>',
                f'<text x="{x + NAME_WIDTH + width + 8}" y="{top + 12}">{html.escape(label)}</text>',
            ]
    width, height = 2 * PANEL_WIDTH, len(PANELS) // 2 * PANEL_HEIGHT - 12
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" width="{width}" height="{height}" '
        f'font-family="Helvetica, Arial, sans-serif" font-size="14" fill="{TEXT}">\n' + "\n".join(parts) + "\n</svg>\n"
    )


def alt_text(results):
    return "; ".join(
        f"{title}: " + ", ".join(f"{name} {label}" for name, _, label, _ in bars) for title, bars in panels(results)
    )


def goal_count(results):
    verdicts = [
        table.verdict(results, row)
        for table in TABLES.values()
        if table.part != "micro"
        for row in table.rows
        if row.goal
    ]
    return (
        "End-to-end goals: "
        + ", ".join(
            f"{verdicts.count(each)} {each}" for each in ("met", "**missed**", "not measured") if each in verdicts
        )
        + "."
    )


def conditions(results):
    return markdown(
        ["part", "commit", "machine", "compiler", "peers", "rounds", "seconds", "runs with an error"],
        [
            [
                name,
                part["commit"],
                part["machine"],
                part["compiler"],
                ", ".join(map(" ".join, part["peers"].items())),
                "1, short" if part["quick"] else str(part["rounds"]),
                str(part["seconds"]),
                str(len(part["errors"])),
            ]
            for name, part in results.items()
        ],
    )


def files(results):
    """Returns {path: new text}. In a page, only the text between `<!-- bench: NAME -->` and `<!-- end -->` changes."""
    blocks = {name: table.markdown(results) for name, table in TABLES.items()}
    blocks |= {
        "goals": goal_count(results),
        "conditions": conditions(results),
        "picture": f"![{alt_text(results)}]({PICTURE})",
    }
    return {ROOT / PICTURE: picture(results)} | {
        page: re.sub(
            r"(<!-- bench: (\S+) -->).*?(<!-- end -->)",
            lambda match: f"{match[1]}\n\n{blocks[match[2]]}\n\n{match[3]}",
            page.read_text(),
            flags=re.S,
        )
        for page in (ROOT / "README.md", ROOT / "bench/README.md")
    }

#!/usr/bin/env python3
"""Checks the layering: includes may only refer to the same or a lower layer.

A file belongs to the layer whose directory is the longest prefix of its path. It may include files of its own layer and of
layers earlier in LAYERS. It may include a sibling layer, one on the same line, only if the pair is in SIBLINGS_ALLOWED.
Of a layer in PUBLIC_HEADERS, other layers may include only the listed header. Tests may include any header.

    scripts/checks/layers.py [ROOT]     prints one line per violation and exits with status 1
"""
import pathlib
import re
import sys

# Lowest layer first. Directories on the same line are siblings.
LAYERS = [
    "wire/base",
    "wire",
    "core/base",
    "core/swim core/digest core/stream core/serf",
    "core/api",
    "core/node",
    "core/coordinates core/gossip",
    "core/membership core/event_gossip",
    "core/sync",
    "core/detector core/events core/direct core/keys core/messaging core/query core/stats",
    "core/shard",
    "core core/engine",
    "kv order",
    "member/base",
    "member/log member/mirror member/policy",
    "member/commands",
    "member/direct member/join member/query",
    "member/conflict member/keys",
    "member",
    "member/services",
    "fleet",
    "io",
    "io/sockets io/uring io/dpdk io/memory",
    "io/thread",
    "capi",
    "order/journals",
    "sim",
    "agent/base",
    "agent/loop",
    "agent/log",
    "agent/dns",
    "agent/members",
    "agent/events",
    "agent/config",
    "agent/cluster",
    "agent/snapshot",
    "agent/limits agent/metrics",
    "agent/access",
    "agent/rpc",
    "agent/bench",
    "agent/web",
    "agent/http",
    "agent/discovery",
    "agent/cells",
    "agent/render",
    "agent",
    "agent/decode",
    "agent/inspect",
    "agent/cli",
    "tools/swarm",
    "tools/lab",
    "tools",
    "tests bench examples",
]
RANK = {directory: rank for rank, row in enumerate(LAYERS) for directory in row.split()}
SIBLINGS_ALLOWED = {
    ("core/serf", "core/swim"),
    ("core/stream", "core/digest"),
    ("core/engine", "core"),
    ("core", "core/engine"),
}
# (file, higher layer) pairs that are allowed, with the reason.
UPWARD_INCLUDES_ALLOWED = {
    ("member/commands/logger.h", "member"): "member/host.h, which includes only lower layers",
    ("member/commands/timers.h", "member"): "member/host.h, which includes only lower layers",
    ("io/open.cc", "io/sockets"): "selects the transport to open",
    ("io/open.cc", "io/uring"): "selects the transport to open",
    ("io/open.cc", "io/dpdk"): "selects the transport to open",
    ("io/open.cc", "io/memory"): "selects the transport to open",
}
# Layers whose other headers are private.
PUBLIC_HEADERS = {
    "core/coordinates": "core/coordinates/coordinates.h",
    "core/detector": "core/detector/detector.h",
    "core/direct": "core/direct/direct_messages.h",
    "core/event_gossip": "core/event_gossip/event_gossip.h",
    "core/events": "core/events/sender_logs.h",
    "core/gossip": "core/gossip/gossip.h",
    "core/keys": "core/keys/keys.h",
    "core/membership": "core/membership/membership.h",
    "core/messaging": "core/messaging/messaging.h",
    "core/query": "core/query/query.h",
    "core/stats": "core/stats/stats.h",
    "core/sync": "core/sync/sync.h",
}
INCLUDE = re.compile(r'\s*#\s*include\s+"([^"]+)"')


def layer_of(path):
    """Returns the directory in LAYERS that contains this path, or None."""
    return max((directory for directory in RANK if path.startswith(directory + "/")), key=len, default=None)


def violations(root):
    """Yields (file, line, message) for each include of a higher or sibling layer, or of a private header."""
    for directory in sorted({name.split("/")[0] for name in RANK}):
        for file in sorted((root / directory).rglob("*")):
            if file.suffix not in {".h", ".cc", ".def"}:
                continue
            name = file.relative_to(root).as_posix()
            here = layer_of(name)
            for number, line in enumerate(file.read_text(errors="replace").splitlines(), 1):
                match = INCLUDE.match(line)
                if not match:
                    continue
                target = match[1]
                # Users build the examples outside the tree, so examples include their own headers by name.
                if here == "examples" and "/" not in target and (file.parent / target).is_file():
                    continue
                there = layer_of(target)
                if there is None:
                    if "/" in target and target.split("/")[0] in {f.split("/")[0] for f in RANK}:
                        yield name, number, f"{target} belongs to no layer; add its directory to LAYERS"
                    elif target.startswith("../") or not (root / target).is_file():
                        yield name, number, f'"{target}" is not a path from the root of the tree'
                    continue
                if (name, there) in UPWARD_INCLUDES_ALLOWED:
                    continue
                if RANK[there] > RANK[here]:
                    yield name, number, f"{here} must not include {target}: it is in a higher layer"
                elif (RANK[there] == RANK[here] and there != here
                      and (here, there) not in SIBLINGS_ALLOWED
                      and RANK[here] != len(LAYERS) - 1):
                    yield name, number, f"{here} must not include {target}: it is in a sibling layer"
                elif here not in (there, "tests") and target != PUBLIC_HEADERS.get(there, target):
                    yield name, number, f"{here} must not include {target}: it is private; include {PUBLIC_HEADERS[there]}"


def main():
    root = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else pathlib.Path(__file__).parents[2])
    bad = 0
    for name, number, message in violations(root):
        print(f"{name}:{number}: {message}")
        bad += 1
    if bad:
        print(f"{bad} includes violate the layering")
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())

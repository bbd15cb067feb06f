#!/usr/bin/env python3
"""Checks that dependencies point down.

    scripts/checks/layers.py [ROOT]     prints one line per violation and exits with status 1

The top-level directories and the directories of `core` have a fixed order. Elsewhere, subdirectories may include
each other and the files beside them in any way that forms no cycle.
"""
import collections
import pathlib
import re
import sys

# Each checked directory, and the other top-level directories that it may include.
MAY_INCLUDE = {
    "wire": "",
    "core": "wire",
    "node": "wire core",
    "io": "wire core node",
    "agent": "wire core node io",
    "lib": "wire core node io",
    "sim": "wire core node",
    "sim/lab/cli": "wire core node io agent",  # a command, with the flags and the output of the other commands
    "bench": "wire core node io agent lib sim tests",
}
# The directories of core, lowest first. Those on one line must not include each other.
CORE_LAYERS = [
    "base",
    "transport",
    "swim digest",
    "serf stream",
    "api",
    "state",
    "coordinates gossip",
    "membership event_gossip",
    "sync",
    "detector events direct keys messaging query stats",
    "cluster_time",
    "shard",
    "engine",
]
CORE_RANK = {name: rank for rank, row in enumerate(CORE_LAYERS) for name in row.split()}
# The components of core, and the only header of each that other directories may include.
PUBLIC_HEADERS = {
    "coordinates": "coordinates.h",
    "detector": "detector.h",
    "direct": "direct_messages.h",
    "event_gossip": "event_gossip.h",
    "events": "sender_logs.h",
    "gossip": "gossip.h",
    "keys": "keys.h",
    "membership": "membership.h",
    "messaging": "messaging.h",
    "query": "query.h",
    "stats": "stats.h",
    "sync": "sync.h",
}
INCLUDE = re.compile(r'\s*#\s*include\s+"([^"]+)"')
INTERNAL_INCLUDE = re.compile(rf'#\s*include\s+["<]((?:{"|".join(MAY_INCLUDE)})/[^">]+)')


def includes(root):
    """Yields (file, line number, included file) for the checked directories, with paths from the root."""
    for path in sorted({path for directory in MAY_INCLUDE for path in (root / directory).rglob("*")}):
        if path.suffix in {".h", ".hpp", ".cc", ".def"}:
            for number, line in enumerate(path.read_text(errors="replace").splitlines(), 1):
                if match := INCLUDE.match(line):
                    yield path.relative_to(root), number, pathlib.Path(match[1])


def order_violation(source, target):
    """Returns why `source` must not include `target`, or None."""
    layer = max((directory for directory in MAY_INCLUDE if source.is_relative_to(directory)), key=len)
    if target.parts[0] not in (source.parts[0], *MAY_INCLUDE[layer].split()):
        return f"it is not in a layer below {layer}"
    if target.parts[0] != "core" or source.parent == target.parent:
        return None
    here, there = source.parts[1], target.parts[1]
    if layer == "core":
        if unknown := {here, there} - CORE_RANK.keys():
            return f"core/{min(unknown)} belongs to no layer; add it to CORE_LAYERS"
        if CORE_RANK[there] >= CORE_RANK[here]:
            return f"it is not in a layer below core/{here}"
    if target.name != PUBLIC_HEADERS.get(there, target.name):
        return f"it is private; include core/{there}/{PUBLIC_HEADERS[there]}"
    return None


def siblings(source, target):
    """Returns the two entries of one directory that contain the files. A source and its header are one entry."""
    source, target = source.with_suffix(".*").parts, target.with_suffix(".*").parts
    depth = next((depth for depth, (a, b) in enumerate(zip(source, target), 1) if a != b), len(source))
    return "/".join(source[:depth]), "/".join(target[:depth])


def cycle_through(start, uses):
    """Returns the places of the includes of a shortest cycle through an entry, or None."""
    paths, queue = {start: []}, [start]
    for user in queue:
        for used, place in uses.get(user, {}).items():
            if used == start:
                return [*paths[user], place]
            if used not in paths:
                paths[used] = [*paths[user], place]
                queue.append(used)
    return None


def violations(root):
    uses = collections.defaultdict(dict)  # entry -> entry that it includes -> place of one such include
    for source, number, target in includes(root):
        place = f"{source}:{number}"
        if ".." in target.parts or not (root / target).is_file():
            yield f'{place}: "{target}" is not a path from the root of the tree'
        elif reason := order_violation(source, target):
            yield f"{place}: must not include {target}: {reason}"
        else:
            user, used = siblings(source, target)
            uses[user].setdefault(used, place)
    for path in sorted((root / "docs/examples").rglob("*")):
        if path.suffix in {".h", ".c", ".cc"} and (match := INTERNAL_INCLUDE.search(path.read_text())):
            yield f"{path.relative_to(root)}: must not include {match[1]}: examples use only <starling/...>"
    for directory in [entry for entry in uses if (root / entry).is_dir()]:
        if places := cycle_through(directory, uses):
            yield f"{directory} is in an include cycle; remove one of the includes at {', '.join(places)}"


def main():
    root = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else pathlib.Path(__file__).parents[2])
    found = list(violations(root))
    for violation in found:
        print(violation)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
"""Runs the simulator's campaigns in a build with gcov, and prints the share of the lines of node/ and core/ that ran.

    scripts/checks/sim_coverage.py BUILD

Exits 1 if a campaign fails or the share is below the goal. BUILD/uncovered.txt lists the other lines.
"""
import collections
import concurrent.futures
import json
import os
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
GOAL = 0.85
CAMPAIGNS = [
    "--operators --seeds 100",
    "--seeds 40",
    "--seeds 8 --everything --shards 3",
    "--seeds 30 --broadcast --short",
    "--replay --seeds 10",
    "--fleet --cells 3 --cell-size 12 --scenarios events,failure,rack,bridges,partition",
]


def line_counts(build):
    """Returns how often each line ran, by file. Code that the simulator does not link counts as not run."""
    counts = collections.defaultdict(collections.Counter)
    for notes in build.rglob("*.gcno"):
        output = subprocess.run(["gcov", "--json-format", "--stdout", notes], capture_output=True, check=True).stdout
        for file in json.loads(output)["files"]:
            path = os.path.relpath(build / file["file"], ROOT)
            if path.startswith(("node/", "core/")):
                for line in file["lines"]:
                    counts[path][line["line_number"]] += line["count"]
    return counts


def main():
    build = pathlib.Path(sys.argv[1]).resolve()
    for old in build.rglob("*.gcda"):
        old.unlink()

    def passes(options):
        done = subprocess.run([build / "sim/starling_sim", *options.split()], capture_output=True)
        print("ok  " if done.returncode == 0 else "FAIL", options, flush=True)
        return done.returncode == 0

    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        passed = all(list(pool.map(passes, CAMPAIGNS)))
    ran, total = collections.Counter(), collections.Counter()
    with open(build / "uncovered.txt", "w", encoding="utf-8") as report:
        for path, lines in sorted(line_counts(build).items()):
            missed = sorted(number for number, count in lines.items() if count == 0)
            print(path, *missed, file=report)
            for part in (path.split("/")[0], "total"):
                ran[part] += len(lines) - len(missed)
                total[part] += len(lines)
    for part in sorted(total):
        print(f"{part:6} {ran[part]:6} of {total[part]:6} lines  {ran[part] / total[part]:.1%}")
    return 0 if passed and ran["total"] >= GOAL * total["total"] else 1


if __name__ == "__main__":
    sys.exit(main())

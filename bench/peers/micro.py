"""Micro-benchmarks: starling_bench beside memberlist (codec/main.go), and the vector digest kernels beside the scalar ones."""
import json
import os

from common import BUILD, ROOT, run

# Both programs use these names.
BESIDE_MEMBERLIST = (
    "^((ping|alive)_(en|de)code|shard_poll_32_pings.*|alives_[a-z]+_100000|push_pull_100000_.*"
    "|lzw_.*_1400|aes128_gcm_.*_1400)($|/[0-9im])"
)
NANOSECONDS = {"ns": 1, "us": 1e3, "ms": 1e6}


def pinned(*command):
    return json.loads(run("taskset", "-c", max(os.sched_getaffinity(0)), *command))


def benchmarks(pattern, seconds):
    """Returns Google Benchmark's records by name, without the arguments that it appends to a name."""
    report = pinned(
        BUILD / "bench/starling_bench",
        f"--benchmark_filter={pattern}",
        f"--benchmark_min_time={seconds}",
        "--benchmark_format=json",
    )
    return {row["name"].split("/")[0]: row for row in report["benchmarks"]}


def starling(seconds):
    rows = benchmarks(BESIDE_MEMBERLIST, seconds)
    allocations = sum(row["allocations"] for name, row in rows.items() if not name.startswith("push_pull_"))
    return {name: 1e9 / row["items_per_second"] for name, row in rows.items()} | {"allocations": allocations}


def memberlist(seconds):
    return pinned(ROOT / "bench/peers/bin/codec", "-only", BESIDE_MEMBERLIST, "-rounds", 1, "-round", f"{seconds}s")


def kernels(vector, seconds):
    rows = benchmarks(f"^kernel_.*/vector:{vector}$", seconds)
    return {name: row["cpu_time"] * NANOSECONDS[row["time_unit"]] for name, row in rows.items()}


def sync_bytes(pattern):
    (row,) = benchmarks(pattern, 1).values()
    if not row.get("converged", True):
        raise RuntimeError("the tables did not converge")
    return {"sync": row["bytes"]}


def measure(recorder, rounds, scale):
    seconds = 0.1 * scale
    for _ in range(rounds):
        recorder.take("starling", "", starling, seconds)
        recorder.take("memberlist", "", memberlist, seconds)
        recorder.take("vector", "", kernels, 1, seconds)
        recorder.take("scalar", "", kernels, 0, seconds)
    # These sizes are the same in every round.
    recorder.take("starling", "", sync_bytes, "^sync_1000000/differing:10/")
    recorder.take("memberlist", "", sync_bytes, "^full_push_pull_1000000")

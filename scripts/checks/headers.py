#!/usr/bin/env python3
"""Checks that every header is self-contained: it compiles without any other include before it.

    scripts/checks/headers.py [--root ROOT] [--jobs N] [--skip PREFIX]... [--all] [--benchmarks]

A header passes if a file containing only its #include compiles with the project's warnings as errors. A header that is the
first include of its own .cc or _test.cc is already verified by a non-unity build (scripts/build), and is compiled here only
with --all. ccache, if installed, avoids repeated work. The headers of the DPDK transport are skipped if DPDK is not installed.

--benchmarks checks the sources in bench/ instead, which no other test compiles.
"""
import argparse
import concurrent.futures
import os
import pathlib
import re
import shutil
import subprocess
import sys

DIRECTORIES = ["wire", "core", "node", "io", "lib/c", "sim", "agent", "tests", "bench"]
FLAGS = [
    "-std=c++23",
    "-Wall",
    "-Wextra",
    "-Wpedantic",
    "-Wconversion",
    "-Wshadow",
    "-Wno-missing-field-initializers",
    "-Werror",
    "-fsyntax-only",
    # Macros that the build defines for some targets.
    '-DSTARLING_VERSION="0"',
    '-DSTARLING_SOURCE_DIR="/"',
]


def verified_by_build(root, header):
    """Whether the header's own source or test includes it first."""
    stem = header[: -len(".h")]
    for source in (root / f"{stem}.cc", root / "tests" / f"{stem}_test.cc"):
        if source.is_file():
            first = re.search(r"^\s*#\s*include\s+(\S+)", source.read_text(errors="replace"), re.M)
            if first and first[1] == f'"{header}"':
                return True
    return False


def installed(package):
    return subprocess.run(["pkg-config", "--exists", package], capture_output=True, check=False).returncode == 0


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--root", default=str(pathlib.Path(__file__).parents[2]))
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--skip", action="append", default=[], help="skip headers whose path starts with this prefix")
    parser.add_argument("--all", action="store_true", help="also compile the headers that the build verifies")
    parser.add_argument("--benchmarks", action="store_true", help="check the sources in bench/ instead")
    options = parser.parse_args()
    root = pathlib.Path(options.root).resolve()
    compiler = ["ccache"] if shutil.which("ccache") else []
    compiler.append(os.environ.get("HEADERS_CXX", "g++"))
    if not installed("libdpdk"):
        options.skip.append("io/dpdk/")
    if options.benchmarks and not installed("benchmark"):
        print("Google Benchmark is not installed")
        return 77

    headers = sorted(
        path.relative_to(root).as_posix() for directory in DIRECTORIES for path in (root / directory).rglob("*.h")
    )
    if options.benchmarks:
        options.all = True
        options.skip.append("bench/dpdk_")  # needs DPDK's compiler flags
        headers = sorted(path.relative_to(root).as_posix() for path in (root / "bench").glob("*.cc"))
    headers = [name for name in headers if not any(name.startswith(prefix) for prefix in options.skip)]
    everything = len(headers)
    if not options.all:
        headers = [name for name in headers if not verified_by_build(root, name)]

    def check(name):
        # A header is included twice, to test its include guard.
        source = [name] if options.benchmarks else ["-include", name, "-include", name, "-xc++", os.devnull]
        return subprocess.run(
            [*compiler, *FLAGS, "-I.", "-Ilib/include", "-c", *source], capture_output=True, text=True, cwd=root
        )

    failed = 0
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        for name, done in zip(headers, pool.map(check, headers)):
            if done.returncode != 0:
                failed += 1
                print(f"{name} does not compile alone:\n" + "\n".join(done.stderr.splitlines()[:12]))
    print(f"{everything} files, {everything - len(headers)} verified by the build, {failed} do not compile alone")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

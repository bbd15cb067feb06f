#!/usr/bin/env python3
"""Checks that every header is self-contained: it compiles without any other include before it.

    scripts/checks/headers.py --cache DIRECTORY [--root ROOT] [--jobs N] [--skip PREFIX]... [--all] [--benchmarks]

A header passes if a file containing only its #include compiles with the project's warnings as errors. A header that is the
first include of its own .cc or _test.cc is already verified by a non-unity build (scripts/build), and is compiled here only
with --all. Passing results are cached by the content of the header and of every project header that it includes. The
headers of the DPDK transport are skipped if DPDK is not installed.

--benchmarks checks the sources in bench/ instead, which no other test compiles.
"""
import argparse
import concurrent.futures
import hashlib
import os
import pathlib
import re
import subprocess
import sys

DIRECTORIES = ["wire", "core", "node", "io", "lib/c", "sim", "agent", "tests", "bench"]
FLAGS = ["-std=c++23", "-Wall", "-Wextra", "-Wpedantic", "-Wconversion", "-Wshadow",
         "-Wno-missing-field-initializers", "-Werror", "-fsyntax-only",
         # Macros that the build defines for some targets.
         '-DSTARLING_VERSION="0"', '-DSTARLING_SOURCE_DIR="/"']
INCLUDE = re.compile(r'^\s*#\s*include\s+"([^"]+)"', re.M)


def closure(root, header, texts):
    """Returns the header and every project file that it includes, directly or indirectly."""
    found, todo = set(), [header]
    while todo:
        name = todo.pop()
        if name in found:
            continue
        found.add(name)
        if name not in texts:
            path = root / name
            texts[name] = path.read_text(errors="replace") if path.is_file() else ""
        todo.extend(INCLUDE.findall(texts[name]))
    return sorted(found)


def verified_by_build(root, header):
    """Whether the header's own source or test includes it first."""
    stem = header[:-len(".h")]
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
    parser.add_argument("--cache", required=True)
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--skip", action="append", default=[], help="skip headers whose path starts with this prefix")
    parser.add_argument("--all", action="store_true", help="also compile the headers that the build verifies")
    parser.add_argument("--benchmarks", action="store_true", help="check the sources in bench/ instead")
    options = parser.parse_args()
    root = pathlib.Path(options.root).resolve()
    cache = pathlib.Path(options.cache)
    cache.mkdir(parents=True, exist_ok=True)
    compiler = os.environ.get("HEADERS_CXX", "g++")
    if not installed("libdpdk"):
        options.skip.append("io/dpdk/")
    if options.benchmarks and not installed("benchmark"):
        print("Google Benchmark is not installed")
        return 77
    version = subprocess.run([compiler, "--version"], capture_output=True, text=True).stdout

    texts = {}
    headers = sorted(path.relative_to(root).as_posix() for directory in DIRECTORIES for path in (root / directory).rglob("*.h"))
    if options.benchmarks:
        options.all = True
        options.skip.append("bench/dpdk_")  # needs DPDK's compiler flags
        headers = sorted(path.relative_to(root).as_posix() for path in (root / "bench").glob("*.cc"))
    headers = [name for name in headers if not any(name.startswith(prefix) for prefix in options.skip)]
    everything = len(headers)
    if not options.all:
        headers = [name for name in headers if not verified_by_build(root, name)]

    def check(name):
        key = hashlib.sha256((version + " ".join(FLAGS)).encode())
        for part in closure(root, name, texts):
            key.update(part.encode() + b"\0" + texts[part].encode() + b"\0")
        passed = cache / key.hexdigest()
        if passed.exists():
            return name, None, True
        source = f'#include "{name}"\n#include "{name}"  // included twice to test the include guard\n'
        if options.benchmarks:
            source = texts[name]
        run = subprocess.run([compiler, *FLAGS, f"-I{root}", f"-I{root}/lib/include", "-xc++", "-"], input=source, capture_output=True,
                             text=True, cwd=root)
        if run.returncode == 0:
            passed.touch()
            return name, None, False
        return name, run.stderr, False

    failed = cached = 0
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        for name, error, was_cached in pool.map(check, headers):
            cached += was_cached
            if error is not None:
                failed += 1
                print(f"{name} does not compile alone:\n" + "\n".join(error.splitlines()[:12]))
    print(f"{everything} {'sources' if options.benchmarks else 'headers'}, {everything - len(headers)} verified by the build, {cached} cached, "
          f"{failed} do not compile alone")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

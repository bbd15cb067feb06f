#!/usr/bin/env python3
"""Builds and runs the unit tests of one directory, or of one source; called by `scripts/test DIRECTORY [FILTER]`.

    scripts/checks/directory_tests.py BUILD DIRECTORY [FILTER]

BUILD is a configured build directory. Its meson introspection data lists the test programs and their sources. If a program
covers several directories, only the tests whose source is in DIRECTORY are run.
"""
import functools
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]


def sources_of(target):
    """Yields a target's sources relative to the root of the tree. Unity files are expanded to their sources."""
    for group in target["target_sources"]:
        for source in group.get("sources", []) + group.get("generated_sources", []):
            path = pathlib.Path(source)
            parts = [path]
            if "-unity" in path.name and path.is_file():
                parts = [pathlib.Path(part) for part in re.findall(r"#include\s*[<\"]([^>\"]+)", path.read_text())]
            for part in parts:
                part = pathlib.Path(os.path.normpath(part))
                if part.is_relative_to(ROOT):
                    yield part.relative_to(ROOT).as_posix()


def read_programs(build):
    """Returns (ninja target, command, sources under tests/) for each test that has such sources."""
    targets = {target["id"]: target for target in json.loads((build / "meson-info/intro-targets.json").read_text())}
    by_file = {
        os.path.normpath(target["filename"][0]): target for target in targets.values() if target["type"] == "executable"
    }

    @functools.cache
    def test_sources(identifier):
        return [name for name in sources_of(targets[identifier]) if name.startswith("tests/")]

    programs = []
    for test in json.loads((build / "meson-info/intro-tests.json").read_text()):
        target = by_file.get(os.path.normpath(test["cmd"][0]))
        if target and target["name"] == "fuzz":
            own = [f"tests/fuzz/{test['cmd'][1].removeprefix('--target=')}_fuzz.cc"]
        else:
            own = test_sources(target["id"]) if target else []
        if own:
            program = (os.path.relpath(target["filename"][0], build), test["cmd"], own)
            if program not in programs:  # the shards of a program differ only in their environment
                programs.append(program)
    return programs


def inside(source, directory):
    """Whether a test source belongs to a directory or module, such as core/swim, agent or core/swim/rules."""
    return source.startswith(f"tests/{directory}/") or source in (
        f"tests/{directory}_test.cc",
        f"tests/{directory}_fuzz.cc",
    )


def chosen_tests(command, directory, build):
    """Yields the names of the tests in this directory that a GoogleTest command runs."""
    with tempfile.NamedTemporaryFile(suffix=".json") as listed:
        subprocess.run(
            [*command, "--gtest_list_tests", f"--gtest_output=json:{listed.name}"],
            check=True,
            stdout=subprocess.DEVNULL,
            cwd=build,
        )
        suites = json.load(listed)["testsuites"]
    for suite in suites:
        for test in suite["testsuite"]:
            source = os.path.normpath(build / test["file"])
            if inside(os.path.relpath(source, ROOT), directory):
                yield f"{suite['name']}.{test['name']}"


def run_sharded(command, shards, build):
    """Runs a GoogleTest command as concurrent shards, and returns how many of them failed."""
    processes = [
        subprocess.Popen(
            command, cwd=build, env=os.environ | {"GTEST_TOTAL_SHARDS": str(shards), "GTEST_SHARD_INDEX": str(index)}
        )
        for index in range(shards)
    ]
    return sum(process.wait() != 0 for process in processes)


def main():
    build = pathlib.Path(sys.argv[1]).resolve()
    directory = re.sub(r"^(\./)?(tests/)?|/+$", "", sys.argv[2])
    directory = re.sub(r"(_test|_fuzz)?\.(cc|h)$", "", directory)
    pattern = sys.argv[3] if len(sys.argv) > 3 else "*"
    programs = read_programs(build)
    selected = [
        (target, command) for target, command, sources in programs if any(inside(name, directory) for name in sources)
    ]
    if not selected:
        there = sorted({os.path.dirname(name)[len("tests/") :] for _, _, sources in programs for name in sources})
        print(f"test: no tests in '{directory}'. Choose from: {' '.join(there)} lint interop", file=sys.stderr)
        return 2

    # Show the build output only if the build fails.
    built = subprocess.run(
        [ROOT / "scripts/build", *dict.fromkeys(target for target, _ in selected)],
        text=True,
        env=os.environ | {"BUILD_DIR": str(build)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    if built.returncode != 0:
        print("\n".join(line for line in built.stdout.splitlines() if not line.startswith("[")))
        return 1

    failed = ran = 0
    for target, command in selected:
        if target.endswith("/fuzz"):
            ran += 1
            failed += subprocess.run(command, cwd=build).returncode != 0
            continue
        # The command has its own filter, which keeps isolated tests in a separate process.
        names = set(chosen_tests(command, directory, build))
        names &= set(chosen_tests([command[0], f"--gtest_filter={pattern}"], directory, build))
        if not names:
            continue
        ran += len(names)
        # Pass the names in a flag file, because the length of a command-line argument is limited.
        with tempfile.NamedTemporaryFile("w", suffix=".flags") as flags:
            flags.write(f"--gtest_filter={':'.join(names)}\n")
            flags.flush()
            brief = [] if pattern != "*" else ["--gtest_brief=1"]
            # More shards than cores, because their durations differ.
            shards = min(len(names), 3 * len(os.sched_getaffinity(0))) if brief else 1
            failed += run_sharded([*command, f"--gtest_flagfile={flags.name}", *brief], shards, build)
    if ran == 0:
        print(f"test: no test in '{directory}' matches '{pattern}'", file=sys.stderr)
        return 2
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
"""Tests the lint scripts: a clean tree passes, and each kind of violation is reported in a generated tree."""
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

SCRIPTS = pathlib.Path(__file__).parents[2] / "scripts"
CLEAN = {
    "README.md": "# title\n\n```\n# not a title\n```\n",
    "wire/meson.build": "files('word.cc')\n",
    "wire/word.h": "#pragma once\n#include <cstddef>\nstd::size_t words();\n",
    "wire/word.cc": '#include "wire/word.h"\nstd::size_t words() { return 1\'000; }  // a new throw in a comment\n'
                    'const char* text = "throw new std::thread";\n',
    "core/swim/rules.h": '#pragma once\n#include "wire/word.h"\n',
    "core/serf/tags.h": '#pragma once\n#include "core/swim/rules.h"\n',
    "tests/meson.build": "foreach name : ['wire/word']\n  test(name, executable(name + '_test.cc'))\nendforeach\n",
    "tests/wire/word_test.cc": '#include "wire/word.h"\n',
}


def run(script, files, *arguments):
    """Runs a check on a tree of these files; returns (exit status, output)."""
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory) / "tree"
        for name, text in files.items():
            path = root / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        (root / ".clang-format").write_text((SCRIPTS.parent / ".clang-format").read_text())
        arguments = [argument.replace("ROOT", str(root)) for argument in arguments]
        done = subprocess.run([SCRIPTS / script, *arguments], capture_output=True, text=True)
        return done.returncode, done.stdout + done.stderr


class Layers(unittest.TestCase):
    def check(self, changes, expected):
        status, output = run("checks/layers.py", CLEAN | changes, "ROOT")
        self.assertEqual(status, 1 if expected else 0, output)
        self.assertIn(expected, output)

    def test_clean_tree_passes(self):
        self.check({}, "")

    def test_include_of_higher_layer_is_reported(self):
        self.check({"wire/word.h": '#include "core/swim/rules.h"\n'}, "wire/word.h:1: wire must not include core/swim")
        self.check({"core/base/time.h": '#include "core/engine/shard.h"\n'}, "higher layer")
        self.check({"io/port.h": '  #  include "sim/world/world.h"\n'}, "higher layer")

    def test_include_of_sibling_layer_is_reported(self):
        self.check({"core/swim/rules.h": '#include "core/serf/tags.h"\n'}, "sibling layer")
        self.check({"io/uring/transport.h": '#include "io/sockets/transport.h"\n'}, "sibling layer")

    def test_private_detector_header_is_reported_outside_the_detector_and_tests(self):
        private = '#include "core/detector/state.h"\n'
        self.check({"core/shard/explain.h": private}, "core/shard/explain.h:1: core/shard must not include core/detector/state.h")
        self.check({"bench/scale_bench.cc": private}, "it is private; include core/detector/detector.h")
        self.check({"core/shard/explain.h": '#include "core/detector/detector.h"\n'}, "")
        self.check({"core/detector/probe.h": private, "tests/core/detector/state_test.cc": private}, "")

    def test_tests_are_the_top_layer(self):
        self.check({"agent/agent.h": '#include "tests/support/pair.h"\n'}, "higher layer")
        self.check({"tests/wire/word_test.cc": '#include "agent/agent.h"\n'}, "")

    def test_include_paths_must_start_at_the_root(self):
        self.check({"wire/other.h": '#include "word.h"\n'}, "not a path from the root")
        self.check({"wire/other.h": '#include "core/unknown/word.h"\n'}, "higher layer")
        self.check({"core/swim/rules.h": '#include "order2/word.h"\n'}, "not a path from the root")


class Tidy(unittest.TestCase):
    def check(self, changes, expected):
        files = {name: text for name, text in (CLEAN | changes).items() if text is not None}
        status, output = run("checks/tidy.py", files, "ROOT")
        self.assertEqual(status, 1 if expected else 0, output)
        self.assertIn(expected, output)

    def test_clean_tree_passes(self):
        self.check({}, "")

    def test_banned_constructs_are_reported(self):
        for directory, line, expected in [
            ("core/swim", "auto now = std::chrono::steady_clock::now();", "a clock"),
            ("sim", "std::thread thread;", "a thread"),
            ("core/shard", "std::mutex mutex;", "a lock"),
            ("io", 'void f() { throw 1; }', "an exception"),
            ("core/base", "int x = rand();", "randomness"),
            ("wire", 'int f() { return printf("x"); }', "console output"),
            ("wire", "int* p = new int;", "an allocation"),
            ("core/base", "void* p = malloc(1);", "an allocation"),
            ("agent", "rte_mbuf* packet;", "a DPDK name"),
        ]:
            with self.subTest(line=line, directory=directory):
                self.check({f"{directory}/bad.h": f"// one\n{line}\n"}, f"{directory}/bad.h:2:")
                self.check({f"{directory}/bad.h": f"// one\n{line}\n"}, expected)

    def test_banned_constructs_are_accepted_where_allowed(self):
        self.check({"io/dpdk/eal.h": "rte_mbuf* packet;\n", "io/thread/pin.h": "std::thread thread;\n",
                    "agent/agent.h": "void f() { throw 1; }\n",
                    "core/base/arena.h": "void f(void* p) { ::new (p) int; }\nvoid* operator new(unsigned long);\n"}, "")

    def test_a_source_needs_a_test(self):
        self.check({"tests/wire/word_test.cc": None}, "wire/word.cc: no test at tests/wire/word_test.cc")

    def test_a_source_needs_a_build_file(self):
        self.check({"wire/meson.build": "files('sword.cc')\n"}, "wire/word.cc: no meson.build names it")
        self.check({"tests/meson.build": ""}, "tests/wire/word_test.cc: no meson.build names it")

    def test_control_characters_are_reported(self):
        self.check({"wire/word.h": "#pragma once\n\tint x;\n"}, "wire/word.h:2: control character 0x09")
        self.check({"README.md": "# title\x07\n"}, "control character 0x07")

    def test_a_page_needs_exactly_one_title(self):
        self.check({"README.md": "# one\n# two\n"}, "README.md: 2 level-1 titles")
        self.check({"core/NOTES.md": "## none\n"}, "core/NOTES.md: 0 level-1 titles")

    def test_shard_impl_is_limited_to_400_lines(self):
        files = {"core/shard/shard_impl.cc": "\n" * 401, "core/meson.build": "files('shard/shard_impl.cc')\n",
                 "tests/core/shard/shard_impl_test.cc": "", "tests/core/meson.build": "files('shard/shard_impl_test.cc')\n"}
        self.check(files, "401 lines")
        self.check(files | {"core/shard/shard_impl.cc": "\n" * 400}, "")

    def test_sources_are_limited_to_500_lines(self):
        files = {"core/long.h": "\n" * 501}
        self.check(files, "core/long.h: 501 lines")
        self.check({"core/long.h": "\n" * 500}, "")
        self.check({"tests/core/long.h": "\n" * 501}, "tests/core/long.h: 501 lines")
        self.check({"bench/long.h": "\n" * 501}, "bench/long.h: 501 lines")


class Headers(unittest.TestCase):
    def test_results_are_cached_until_a_header_changes(self):
        with tempfile.TemporaryDirectory() as cache:
            def check(files, *arguments):
                return run("checks/headers.py", files, "--root", "ROOT", "--cache", cache, *arguments)
            end = "do not compile alone\n"
            self.assertEqual(check(CLEAN), (0, f"3 headers, 1 verified by the build, 0 cached, 0 {end}"))
            self.assertEqual(check(CLEAN), (0, f"3 headers, 1 verified by the build, 2 cached, 0 {end}"))
            self.assertEqual(check(CLEAN, "--all"), (0, f"3 headers, 0 verified by the build, 2 cached, 0 {end}"))
            # Changing the lowest header recompiles every header that includes it.
            broken = CLEAN | {"wire/word.h": "#pragma once\nstd::size_t words();\n"}
            status, output = check(broken, "--all")
            self.assertEqual(status, 1)
            for name in ("wire/word.h", "core/swim/rules.h", "core/serf/tags.h"):
                self.assertIn(f"{name} does not compile alone", output)
            # An earlier include can hide a missing one, so such a source does not verify the header.
            broken |= {"wire/word.cc": '#include <cstddef>\n#include "wire/word.h"\n',
                       "tests/wire/word_test.cc": '#include <cstddef>\n#include "wire/word.h"\n'}
            self.assertIn("wire/word.h does not compile alone", check(broken)[1])

    def test_header_without_include_guard_is_reported(self):
        with tempfile.TemporaryDirectory() as cache:
            status, output = run("checks/headers.py", {"wire/word.h": "struct Word {};\n"}, "--root", "ROOT", "--cache", cache)
            self.assertEqual(status, 1)
            self.assertIn("redefinition", output)


class Format(unittest.TestCase):
    def test_check_accepts_formatted_and_rejects_unformatted_code(self):
        good = {"wire/word.h": "#pragma once\n\nstruct Word {};\n"}
        status, output = run("format", good, "--check", "--root", "ROOT")
        if status == 77:
            self.skipTest("clang-format is not installed")
        self.assertEqual(status, 0, output)
        status, output = run("format", {"wire/word.h": "struct   Word{ };\n"}, "--check", "--root", "ROOT")
        self.assertNotEqual(status, 0)
        self.assertIn("word.h", output)


class CountTests(unittest.TestCase):
    def check(self, records, expected):
        with tempfile.NamedTemporaryFile("w", suffix=".json") as log:
            log.write("".join(json.dumps({"name": "x"} | record) + "\n" for record in records))
            log.flush()
            done = subprocess.run([SCRIPTS / "checks/count_tests.py", log.name], capture_output=True, text=True)
            self.assertEqual(done.stdout.strip(), expected)
            return done.stderr

    def test_prints_failure_followed_by_many_passing_tests(self):
        output = ("[ RUN      ] A.b\na_test.cc:7: Failure\n[  FAILED  ] A.b (1 ms)\n" + "[ RUN      ] A.c\n[       OK ] A.c (1 ms)\n" * 50 +
                  "[  PASSED  ] 50 tests.\n[  FAILED  ] 1 test, listed below:\n")
        printed = self.check([{"result": "FAIL", "stdout": output}], "50 1 0")
        self.assertIn("a_test.cc:7", printed)
        self.assertNotIn("A.c", printed)

    def test_counts_passed_failed_and_skipped_tests(self):
        googletest = "[  PASSED  ] 12 tests.\n[  SKIPPED ] 2 tests, listed below:\n"
        self.check([], "0 1 0")
        self.check([{"result": "OK", "stdout": "fine"}], "1 0 0")
        self.check([{"result": "OK", "stdout": googletest}], "12 0 2")
        self.check([{"result": "FAIL", "stdout": "[  PASSED  ] 3 tests.\n[  FAILED  ] 2 tests, listed below:\n"}], "3 2 0")
        self.check([{"result": "FAIL", "stdout": googletest}], "12 1 2")
        self.check([{"result": "TIMEOUT"}, {"result": "SKIP"}], "0 1 1")
        self.check([{"result": "OK", "stdout": "", "stderr": "Ran 16 tests in 2s\n\nOK\n"}], "16 0 0")


class Progress(unittest.TestCase):
    def check(self, printed, steps, expected):
        with tempfile.TemporaryDirectory() as directory:
            log, output = pathlib.Path(directory) / "log", pathlib.Path(directory) / "output"
            output.write_text(printed)  # a file, because the script prints extra progress if a pipe is idle for a second
            with output.open() as source:
                done = subprocess.run([SCRIPTS / "checks/progress", "building", log, steps], stdin=source, capture_output=True, text=True)
            self.assertEqual([line.rsplit("  ", 1)[0].strip() for line in done.stdout.splitlines()], expected)
            self.assertEqual(log.read_text(), printed)

    def test_counts_ninja_and_apt_steps(self):
        self.check("[1/8] one\n[2/8] two\nwarning: odd\n[8/8] last\n", "0",
                   ["building  1 of 8", "building  2 of 8", "building  8 of 8"])
        self.check("Reading lists\nGet:1 x\nUnpacking x\nSetting up x\n", "3",
                   ["building  1 of 3", "building  2 of 3", "building  3 of 3"])
        self.check("nothing counted\n", "0", [])


class Setup(unittest.TestCase):
    def test_unknown_purpose_is_rejected(self):
        done = subprocess.run([SCRIPTS / "setup", "--check", "dinner"], capture_output=True, text=True)
        self.assertEqual((done.returncode, done.stdout), (2, ""))
        self.assertIn("unknown argument 'dinner': expected an option, library, demo, build, package, test or all", done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=1)

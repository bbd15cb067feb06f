#!/usr/bin/env python3
"""Tests the lint scripts: a clean tree passes, and each kind of violation is reported in a generated tree."""
import json
import pathlib
import subprocess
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
    "tests/meson.build": "files('wire/word_test.cc')\n",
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

    def check_include(self, source, target, expected):
        self.check({target: "", source: f'  #  include "{target}"\n'}, expected)

    def test_include_of_higher_layer_is_reported(self):
        self.check_include("wire/a.h", "core/swim/b.h", "wire/a.h:1: must not include core/swim/b.h")
        self.check_include("core/base/a.h", "core/engine/b.h", "not in a layer below core/base")
        self.check_include("node/a.h", "io/b.h", "not in a layer below node")

    def test_include_of_sibling_layer_is_reported(self):
        self.check_include("core/swim/a.h", "core/digest/b.h", "not in a layer below core/swim")
        self.check_include("agent/a.h", "lib/c/b.h", "not in a layer below agent")

    def test_only_the_command_of_the_simulator_may_use_io(self):
        self.check_include("sim/world/a.h", "io/b.h", "not in a layer below sim")
        self.check_include("sim/lab/cli/a.h", "io/b.h", "")

    def test_other_directories_may_have_any_order_without_a_cycle(self):
        chain = {
            "agent/a/x.h": '#include "agent/b/c/x.h"\n',
            "agent/b/c/x.h": '#include "agent/top.h"\n',
            "agent/top.h": "",
        }
        self.check(chain, "")
        self.check(chain | {"agent/b/y.h": '#include "agent/a/x.h"\n'}, "include cycle")
        self.check(chain | {"agent/top.cc": '#include "agent/a/x.h"\n'}, "agent/top.cc:1")
        self.check(
            chain | {"agent/top.cc": '#include "agent/z.h"\n', "agent/z.h": '#include "agent/a/x.h"\n'}, "include cycle"
        )

    def test_private_detector_header_is_reported_outside_the_detector_and_tests(self):
        for source in ("core/shard/a.h", "bench/a.cc"):
            self.check_include(source, "core/detector/state.h", "it is private; include core/detector/detector.h")
            self.check_include(source, "core/detector/detector.h", "")
        for source in ("core/detector/a.h", "tests/core/a.cc"):
            self.check_include(source, "core/detector/state.h", "")

    def test_tests_are_the_top_layer(self):
        self.check_include("agent/a.h", "tests/support/b.h", "not in a layer below agent")
        self.check_include("tests/wire/a.cc", "agent/b.h", "")

    def test_include_paths_must_start_at_the_root(self):
        self.check({"wire/other.h": '#include "word.h"\n'}, "not a path from the root")
        self.check({"wire/other.h": '#include "wire/../core/swim/rules.h"\n'}, "not a path from the root")

    def test_new_directory_of_core_needs_a_layer(self):
        self.check_include("core/shard/a.h", "core/unknown/b.h", "core/unknown belongs to no layer")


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
            ("io", "void f() { throw 1; }", "an exception"),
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
        self.check(
            {
                "io/dpdk/eal.h": "rte_mbuf* packet;\n",
                "io/thread/pin.h": "std::thread thread;\n",
                "agent/agent.h": "void f() { throw 1; }\n",
                "core/base/arena.h": "void f(void* p) { ::new (p) int; }\nvoid* operator new(unsigned long);\n",
            },
            "",
        )

    def test_a_source_needs_a_build_file(self):
        self.check({"wire/meson.build": "files('sword.cc')\n"}, "wire/word.cc: no meson.build names it")
        self.check({"tests/meson.build": ""}, "tests/wire/word_test.cc: no meson.build names it")


class Headers(unittest.TestCase):
    def check(self, files, *arguments):
        return run("checks/headers.py", files, "--root", "ROOT", *arguments)

    def test_missing_include_is_reported_for_each_affected_header(self):
        self.assertEqual(self.check(CLEAN), (0, "3 files, 1 verified by the build, 0 do not compile alone\n"))
        broken = CLEAN | {"wire/word.h": "#pragma once\nstd::size_t words();\n"}
        status, output = self.check(broken, "--all")
        self.assertEqual(status, 1)
        for name in ("wire/word.h", "core/swim/rules.h", "core/serf/tags.h"):
            self.assertIn(f"{name} does not compile alone", output)
        # An earlier include can hide a missing one, so such a source does not verify the header.
        broken |= dict.fromkeys(
            ["wire/word.cc", "tests/wire/word_test.cc"], '#include <cstddef>\n#include "wire/word.h"\n'
        )
        self.assertIn("wire/word.h does not compile alone", self.check(broken)[1])

    def test_header_without_include_guard_is_reported(self):
        status, output = self.check({"wire/word.h": "struct Word {};\n"})
        self.assertEqual(status, 1)
        self.assertIn("redefinition", output)


class Format(unittest.TestCase):
    def check(self, kind, name, good, *bad):
        status, output = run("format", {name: good}, "--check", "--root", "ROOT", kind)
        if status == 77:
            self.skipTest(output)
        self.assertEqual(status, 0, output)
        for text in bad:
            status, output = run("format", {name: text}, "--check", "--root", "ROOT", kind)
            self.assertEqual(status, 1, text)
            self.assertIn(name, output)

    def test_unformatted_cpp_is_reported(self):
        self.check("cpp", "wire/word.h", "struct Word {};\n", "struct   Word{ };\n")

    def test_unformatted_python_and_unknown_names_are_reported(self):
        self.check("python", "tests/a.py", "x = 1\n", "x=1\n", "x = y\n")
        self.check("python", "scripts/a", "#!/bin/sh\nx=1\n", "#!/usr/bin/env python3\nx=1\n")

    def test_a_page_needs_exactly_one_title(self):
        self.check("markdown", "README.md", CLEAN["README.md"], "# one\n\n# two\n", "## none\n")

    def test_control_characters_are_reported(self):
        self.check("text", "wire/word.h", "int x;\n", "\tint x;\n", "// \x07\n")


class CountTests(unittest.TestCase):
    def check(self, records, expected):
        with tempfile.NamedTemporaryFile("w", suffix=".json") as log:
            log.write("".join(json.dumps({"name": "x"} | record) + "\n" for record in records))
            log.flush()
            done = subprocess.run([SCRIPTS / "checks/count_tests.py", log.name], capture_output=True, text=True)
            self.assertEqual(done.stdout.strip(), expected)
            return done.stderr

    def test_prints_failure_followed_by_many_passing_tests(self):
        output = (
            "[ RUN      ] A.b\na_test.cc:7: Failure\n[  FAILED  ] A.b (1 ms)\n"
            + "[ RUN      ] A.c\n[       OK ] A.c (1 ms)\n" * 50
            + "[  PASSED  ] 50 tests.\n[  FAILED  ] 1 test, listed below:\n"
        )
        printed = self.check([{"result": "FAIL", "stdout": output}], "50 1 0")
        self.assertIn("a_test.cc:7", printed)
        self.assertNotIn("A.c", printed)

    def test_prints_each_skip_with_its_reason(self):
        output = "[ RUN      ] A.b\na_test.cc:7: Skipped\nno etcd\n[  SKIPPED ] A.b (0 ms)\n[  SKIPPED ] 1 test, listed below:\n"
        printed = self.check([{"result": "OK", "stdout": output}, {"result": "SKIP", "stderr": "no Go\n"}], "0 0 2")
        self.assertEqual(printed, "skip A.b: no etcd\nskip x: no Go\n")

    def test_counts_passed_failed_and_skipped_tests(self):
        googletest = "[  PASSED  ] 12 tests.\n[  SKIPPED ] 2 tests, listed below:\n"
        self.check([], "0 1 0")
        self.check([{"result": "OK", "stdout": "fine"}], "1 0 0")
        self.check([{"result": "OK", "stdout": googletest}], "12 0 2")
        self.check(
            [{"result": "FAIL", "stdout": "[  PASSED  ] 3 tests.\n[  FAILED  ] 2 tests, listed below:\n"}], "3 2 0"
        )
        self.check([{"result": "FAIL", "stdout": googletest}], "12 1 2")
        self.check([{"result": "TIMEOUT"}, {"result": "SKIP"}], "0 1 1")
        self.check([{"result": "OK", "stdout": "", "stderr": "Ran 16 tests in 2s\n\nOK\n"}], "16 0 0")


class Progress(unittest.TestCase):
    def check(self, printed, steps, expected):
        with tempfile.TemporaryDirectory() as directory:
            log, output = pathlib.Path(directory) / "log", pathlib.Path(directory) / "output"
            output.write_text(
                printed
            )  # a file, because the script prints extra progress if a pipe is idle for a second
            with output.open() as source:
                done = subprocess.run(
                    [SCRIPTS / "checks/progress", "building", log, steps], stdin=source, capture_output=True, text=True
                )
            self.assertEqual([line.rsplit("  ", 1)[0].strip() for line in done.stdout.splitlines()], expected)
            self.assertEqual(log.read_text(), printed)

    def test_counts_ninja_and_apt_steps(self):
        self.check(
            "[1/8] one\n[2/8] two\nwarning: odd\n[8/8] last\n",
            "0",
            ["building  1 of 8", "building  2 of 8", "building  8 of 8"],
        )
        self.check(
            "Reading lists\nGet:1 x\nUnpacking x\nSetting up x\n",
            "3",
            ["building  1 of 3", "building  2 of 3", "building  3 of 3"],
        )
        self.check("nothing counted\n", "0", [])


class Setup(unittest.TestCase):
    def test_unknown_purpose_is_rejected(self):
        done = subprocess.run([SCRIPTS / "setup", "--check", "dinner"], capture_output=True, text=True)
        self.assertEqual((done.returncode, done.stdout), (2, ""))
        self.assertIn(
            "unknown argument 'dinner': expected an option, library, demo, build, package, test or all", done.stderr
        )


if __name__ == "__main__":
    unittest.main(verbosity=1)

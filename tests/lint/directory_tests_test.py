#!/usr/bin/env python3
"""Tests that `scripts/test DIRECTORY [FILTER]` builds and runs a directory's tests, or lists the valid directories.

Uses the build directory given as the argument, and builds the test program of wire in it.
"""
import pathlib
import subprocess
import sys
import unittest

BUILD = None
SCRIPT = pathlib.Path(__file__).parents[2] / "scripts/checks/directory_tests.py"


class DirectoryTests(unittest.TestCase):
    def check(self, arguments, status, *expected):
        done = subprocess.run([sys.executable, SCRIPT, BUILD, *arguments], capture_output=True, text=True, timeout=1500)
        output = done.stdout + done.stderr
        self.assertEqual(done.returncode, status, output)
        for text in expected:
            self.assertIn(text, output)
        return output

    def test_unknown_directory_lists_valid_ones(self):
        output = self.check(["core/unknown"], 2, "no tests in 'core/unknown'", " core/swim ", " agent/api/rpc ")
        self.assertNotIn("tests/core", output)

    def test_equivalent_spellings_of_a_directory_are_accepted(self):
        for name in ("wire/base", "tests/wire/base/", "./wire/base"):
            self.check([name], 0, "[  PASSED  ]")

    def test_selects_by_source_file_and_by_filter(self):
        whole = self.check(["wire/base/types.cc", "*"], 0, "[  PASSED  ]")
        source = pathlib.Path(__file__).parents[1] / "wire/base/types_test.cc"
        passed = sum(int(line.split()[3]) for line in whole.splitlines() if line.startswith("[  PASSED  ]"))
        self.assertEqual(passed, source.read_text().count("\nTEST"))
        self.check(["wire/base", "Nothing.*"], 2, "no test in 'wire/base' matches 'Nothing.*'")


if __name__ == "__main__":
    BUILD = sys.argv.pop(1)
    unittest.main(verbosity=1)

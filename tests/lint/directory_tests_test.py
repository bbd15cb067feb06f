#!/usr/bin/env python3
"""`scripts/test DIRECTORY [FILTER]` builds and runs what belongs to a directory, and names the directories where there is nothing.

Works on the build directory that it is run from: it builds the small programs of wire/base there.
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

    def test_an_unknown_directory(self):
        output = self.check(["core/unknown"], 2, "no tests in 'core/unknown'", " core/swim ", " agent/rpc ")
        self.assertNotIn("tests/core", output)

    def test_a_directory_however_it_is_written(self):
        for name in ("wire/base", "tests/wire/base/", "./wire/base"):
            self.check([name], 0, "[  PASSED  ]")

    def test_one_source_and_a_filter(self):
        whole = self.check(["wire/base/types.cc", "*"], 0, "[  PASSED  ]")
        self.assertEqual(whole.count("[  PASSED  ]"), 1)
        self.check(["wire/base", "Nothing.*"], 2, "no test in 'wire/base' is called 'Nothing.*'")


if __name__ == "__main__":
    BUILD = sys.argv.pop(1)
    unittest.main(verbosity=1)

#!/usr/bin/env python3
"""Tests that the simulator is only in starling-lab, and that starling forwards `lab` to that program.

    program_test.py STARLING STARLING-LAB
"""
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

STARLING, LAB = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
SMALL_RUN = ("lab", "-members=50", "-gossip=auto", "-runs=2", "-format=json")


def run(*command, path="/nonexistent"):
    return subprocess.run(command, capture_output=True, text=True, env=os.environ | {"PATH": str(path)})


class LabProgram(unittest.TestCase):
    def test_only_starling_lab_contains_the_simulator(self):
        for program in (STARLING, LAB):
            symbols = subprocess.check_output(["nm", "-C", "--defined-only", program], text=True)
            self.assertTrue("starling::Engine::" in symbols, program)
            for namespace in ("sim::", "::lab::"):
                self.assertEqual(namespace in symbols, program == LAB, f"{namespace} in {program}")

    def test_arguments_output_and_status_are_forwarded(self):
        self.assertEqual(json.loads(run(STARLING, *SMALL_RUN).stdout)["results"][0]["members"], 50)
        done = run(STARLING, "lab", "-churn=1k")
        self.assertEqual(
            (done.returncode, done.stderr),
            (1, "Error: -churn: more than half of 1000 members would be down at the same time\n"),
        )

    def test_help_manual_page_and_completion_list_the_flags(self):
        self.assertIn("-churn=", run(STARLING, "lab", "-h").stdout)
        self.assertIn("-churn=", run(STARLING, "--help", "lab").stdout)
        self.assertIn("-churn", run(STARLING, "man", "lab").stdout)
        self.assertIn("-churn", run(STARLING, "completion", "bash").stdout)

    def test_program_elsewhere_is_found_in_path_or_reported(self):
        with tempfile.TemporaryDirectory() as directory:
            alone = shutil.copy(STARLING, directory)
            self.assertEqual(run(alone, *SMALL_RUN, path=LAB.parent).returncode, 0)
            done = run(alone, *SMALL_RUN)
            self.assertEqual(done.returncode, 127)
            self.assertIn("cannot run starling-lab: no such file or directory", done.stderr)
            self.assertIn("needs the program", run(alone, "man", "lab").stdout)


if __name__ == "__main__":
    unittest.main()

#!/usr/bin/env python3
"""Checks the flags, keys, commands and RPC commands in docs/reference/serf-compatibility.md against the programs.

  compatibility_test.py STARLING

STARLING is the path of the starling program. Serf is also checked if it is on the PATH or named by SERF.
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).parents[2]
STARLING = ""
SERF = os.environ.get("SERF", shutil.which("serf") or "")
VERDICTS = {"same", "more", "differs", "none", "own"}
# Flags that Serf's agent accepts but does not list in its help.
SERF_HIDDEN_FLAGS = {"-replay", "-tags-file"}


def tables():
    """Returns {section title: {name: (verdict, remark)}} for the table rows that start with a code span."""
    found, title = {}, ""
    for line in (ROOT / "docs/reference/serf-compatibility.md").read_text().splitlines():
        if line.startswith("## "):
            title = line[3:]
        row = re.fullmatch(r"\| `([^`]+)` \| (\w+) \| ?(.*?) ?\|", line)
        if row:
            names = found.setdefault(title, {})
            assert row[1] not in names, f"{title}: {row[1]} is listed twice"
            names[row[1]] = (row[2], row[3])
    return found


def text_of(*command):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)
    return done.stdout + done.stderr


def flags_of(program):
    return set(re.findall(r"^  (-[a-z0-9-]+)", text_of(program, "-help", "agent"), re.MULTILINE))


def commands_of(program):
    return set(re.findall(r"^    ([a-z-]+) ", text_of(program, "-help"), re.MULTILINE))


class Compatibility(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.tables = tables()

    def compare(self, title, ours):
        """Checks that the table lists exactly the names that starling supports."""
        claimed = {name for name, (verdict, _) in self.tables[title].items() if verdict != "none"}
        self.assertEqual(ours - claimed, set(), f"{title}: in the program, not in the table")
        self.assertEqual(claimed - ours, set(), f"{title}: in the table, not in the program")

    def compare_serf(self, title, theirs):
        """Checks that the table lists all of Serf's names, and marks exactly the others as "own"."""
        table = self.tables[title]
        self.assertEqual(theirs - set(table), set(), f"{title}: in Serf, not in the table")
        for name, (verdict, _) in table.items():
            if name not in theirs | SERF_HIDDEN_FLAGS:
                self.assertEqual(verdict, "own", f"{title}: {name} does not exist in Serf")
            if name in theirs:
                self.assertNotEqual(verdict, "own", f"{title}: {name} exists in Serf")

    def test_verdicts_are_valid_and_differences_have_a_reason(self):
        for title, rows in self.tables.items():
            for name, (verdict, remark) in rows.items():
                self.assertIn(verdict, VERDICTS, f"{title}: {name}")
                if verdict in ("differs", "none"):
                    self.assertTrue(remark, f"{title}: {name} needs a reason")

    def test_flags_match_starling(self):
        self.compare("Flags of the agent", flags_of(STARLING))

    def test_commands_match_starling(self):
        self.compare("Commands", commands_of(STARLING))

    @unittest.skipUnless(SERF, "serf is not installed")
    def test_flags_and_commands_match_serf(self):
        self.compare_serf("Flags of the agent", flags_of(SERF))
        self.compare_serf("Commands", commands_of(SERF))

    def test_keys_match_starling(self):
        """A key set to null has no effect, so the only possible error is an unknown key."""
        rows = self.tables["Keys of configuration files"]
        with tempfile.TemporaryDirectory() as directory:
            file = pathlib.Path(directory) / "all.json"

            def unknown(keys):
                file.write_text(json.dumps(dict.fromkeys(keys)))
                return set(re.findall(r': "(\w+)" is not a key', text_of(STARLING, "config", "check", str(file))))

            self.assertEqual(unknown(rows), set(), "in the table, not in the program")
            self.assertEqual(unknown(["no_such_key"]), {"no_such_key"})
        page = text_of(STARLING, "man", "agent").partition("SH CONFIGURATION FILES")[2]
        known = {key.partition(".")[0] for key in re.findall(r"^\\fB([\w.]+)\\fR", page, re.MULTILINE)}
        self.assertTrue(known)
        self.compare("Keys of configuration files", known)

    @unittest.skipUnless(SERF, "serf is not installed")
    def test_keys_match_serf(self):
        """Serf's decoder reports unknown keys before the agent starts."""
        rows = self.tables["Keys of configuration files"]
        with tempfile.TemporaryDirectory() as directory:
            file = pathlib.Path(directory) / "all.json"
            file.write_text(json.dumps(dict.fromkeys(rows)))
            # The invalid key ensures that Serf exits instead of starting.
            file.write_text(json.dumps(dict.fromkeys([*rows, "no_such_key"])))
            output = text_of(SERF, "agent", f"-config-file={file}")
        listed = re.search(r"has invalid keys: (.*)", output)
        self.assertTrue(listed, output)
        unknown = set(listed[1].split(", ")) - {"no_such_key"}
        for name, (verdict, _) in rows.items():
            self.assertEqual(verdict == "own", name in unknown, f"{name} is {verdict}")

    def test_rpc_commands_match_starling(self):
        table = (ROOT / "docs/reference/operations.md").read_text().partition("## RPC commands")[2]
        self.compare("RPC", set(re.findall(r"\n- `([a-z-]+)`", table)))


if __name__ == "__main__":
    STARLING = sys.argv.pop(1)
    unittest.main()

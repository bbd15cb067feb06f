#!/usr/bin/env python3
"""Checks the flags, keys, commands and RPC commands in docs/reference/serf-compatibility.md against the programs.

  compatibility_test.py STARLING

The page must list each one that Serf has, as unchanged or with a remark, and starling must have all that it lists.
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
PAGE = (ROOT / "docs/reference/serf-compatibility.md").read_text()
# Flags that Serf's agent accepts but does not list in its help.
SERF_HIDDEN_FLAGS = {"-replay", "-tags-file"}


def listed(title):
    """Returns the names of a section: those that begin an item "- `a`, `b`: remark", and its "Unchanged" paragraphs."""
    section = PAGE.split(f"\n## {title}\n")[1].split("\n## ")[0]
    lists = re.findall(r"^- ((?:`[^`]+`(?:, )?)+): \S", section, re.MULTILINE)
    lists += re.findall(r"^Unchanged[^:]*:((?:.+\n)+)", section, re.MULTILINE)
    names = re.findall(r"`([^`]+)`", " ".join(lists))
    assert names, f"{title}: no names"
    for name in names:
        assert names.count(name) == 1, f"{title}: {name} is listed twice"
    return set(names)


def text_of(*command):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)
    return done.stdout + done.stderr


def flags_of(program, command="agent"):
    return set(re.findall(r"^  (-[a-z0-9-]+)", text_of(program, "-help", command), re.MULTILINE))


def commands_of(program):
    return set(re.findall(r"^    ([a-z-]+) ", text_of(program, "-help"), re.MULTILINE))


def text_with_keys(keys, *command):
    """Runs the command on a file with these keys. They are null, so the only possible error is an unknown key."""
    with tempfile.TemporaryDirectory() as directory:
        file = pathlib.Path(directory) / "all.json"
        # The invalid key shows that errors are reported, and ensures that Serf exits instead of starting.
        file.write_text(json.dumps(dict.fromkeys([*keys, "no_such_key"])))
        return text_of(*command, str(file))


class Compatibility(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        options = listed("Flags and configuration keys")
        self.flags = {name for name in options if name.startswith("-")}
        self.keys = options - self.flags

    def test_flags_and_commands_exist_in_starling(self):
        self.assertEqual(self.flags - flags_of(STARLING), set())
        self.assertEqual(listed("Commands") - commands_of(STARLING), set())

    def test_flags_in_remarks_exist_in_starling(self):
        known = flags_of(STARLING).union(*(flags_of(STARLING, command) for command in listed("Commands")))
        self.assertEqual(set(re.findall(r"`(-[a-z0-9-]+)", PAGE)) - known, set())

    def test_keys_exist_in_starling(self):
        page = text_of(STARLING, "man", "agent").partition("SH CONFIGURATION FILES")[2]
        documented = {key.partition(".")[0] for key in re.findall(r"^\\fB([\w.]+)\\fR", page, re.MULTILINE)}
        self.assertEqual(self.keys - documented, set())
        output = text_with_keys(documented, STARLING, "config", "check")
        self.assertEqual(set(re.findall(r': "(\w+)" is not a key', output)), {"no_such_key"})

    def test_rpc_commands_exist_in_starling(self):
        section = (ROOT / "docs/reference/operations.md").read_text().partition("## RPC commands")[2]
        known = set(re.findall(r"\n- `([a-z-]+)`", section))
        self.assertEqual((listed("RPC") | listed("Additional RPC commands")) - known, set())

    @unittest.skipUnless(SERF, "serf is not installed")
    def test_flags_and_commands_match_serf(self):
        self.assertEqual(self.flags, flags_of(SERF) | SERF_HIDDEN_FLAGS)
        self.assertEqual(listed("Commands"), commands_of(SERF))

    @unittest.skipUnless(SERF, "serf is not installed")
    def test_keys_match_serf(self):
        """Serf's program contains a struct tag for each key, and its decoder reports unknown keys."""
        tags = re.findall(rb'mapstructure:"(\w+)"', pathlib.Path(shutil.which(SERF)).read_bytes())
        self.assertEqual(self.keys, {tag.decode() for tag in tags})
        output = text_with_keys(self.keys, SERF, "agent", "-config-file")
        self.assertEqual(re.findall(r"has invalid keys: (.*)", output), ["no_such_key"], output)

    def test_rpc_commands_match_serf(self):
        """Serf cannot list its RPC commands, so they come from the description of its protocol."""
        table = (ROOT / "docs/protocol/serf.md").read_text().split("| command | request body |")[1].split("\n\n")[0]
        theirs = {name for cell in re.findall(r"\n\| ([^|]+) \|", table) for name in cell.split(", ")}
        self.assertEqual(listed("RPC"), theirs)
        self.assertEqual(listed("Additional RPC commands") & theirs, set())


if __name__ == "__main__":
    STARLING = sys.argv.pop(1)
    unittest.main()

#!/usr/bin/env python3
"""Tests scripts/checks/wording.py on small generated trees."""
import pathlib
import subprocess
import sys
import tempfile
import unittest

CHECK = pathlib.Path(__file__).parents[2] / "scripts/checks/wording.py"


class Wording(unittest.TestCase):
    def violations(self, name, text):
        with tempfile.TemporaryDirectory() as root:
            path = pathlib.Path(root, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
            done = subprocess.run([sys.executable, "-B", CHECK, root], capture_output=True, text=True, check=False)
        self.assertEqual((done.returncode, done.stderr), (1 if done.stdout else 0, ""))
        return done.stdout

    def test_retired_word_is_rejected_in_every_kind_of_text(self):
        for name, text in [
            ("core/a.h", "// One lane."),
            ("core/a.h", "int lanes_max;"),
            ("core/a.h", "class RunLane;"),
            ("core/a.h", "class IOLane;"),
            ("core/a.h", "#define MAX_LANES 1"),
            ("agent/a.cc", r'log("one\nlane");'),
            ("docs/a.md", "Lanes are fast."),
            ("scripts/a", "run --lanes 2"),
            ("agent/api/web/page.html", "<p>lane</p>"),
        ]:
            with self.subTest(text):
                self.assertRegex(self.violations(name, "\n" + text), rf"^{name}:2: .* write shard\n$")

    def test_retired_word_is_rejected_in_a_file_name(self):
        self.assertIn("write quorum probe", self.violations("core/jury.h", ""))

    def test_longer_words_that_contain_a_retired_word_are_accepted(self):
        self.assertEqual(self.violations("core/a.h", "// data plane, kind, doorbell, Reporter, stale"), "")

    def test_pronouns_are_rejected_above_the_limit(self):
        for name, start, kind in [
            ("docs/a.md", "", "documentation"),
            ("core/a.h", "// ", "comments"),
            ("a.py", "# ", "comments"),
        ]:
            with self.subTest(name):
                self.assertEqual(self.violations(name, start + "who " + "word " * 999), "")
                self.assertIn(f"{kind}: 20.0", self.violations(name, start + "who someone " + "word " * 998))


if __name__ == "__main__":
    unittest.main()

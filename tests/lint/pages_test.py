#!/usr/bin/env python3
"""Tests that scripts/checks/pages.py accepts a clean tree and reports each kind of broken reference."""
import pathlib
import subprocess
import tempfile
import unittest

CHECK = pathlib.Path(__file__).parents[2] / "scripts/checks/pages.py"
CLEAN = {
    "README.md": "# Title\n\nSee `core/shard.h` and [the protocol](docs/protocol/serf.md#2-events--more).\n",
    "core/shard.h": "// protocol/memberlist sections 1 and 2.1, protocol/serf\n// section 2.\nclass Shard { int poll(); int packet_bytes_max; };\n",
    "core/shard_test.cc": "TEST(Shard, Turns) {\n",
    "core/meson.build": "executable('engine', files('main.cc'))\n",
    "scripts/test": "#!/bin/sh\n",
    "docs/protocol/memberlist.md": "# M\n\n## 1. Start\n\n## 2. Next\n\n### 2.1 Part\n\nSee section 1 and `Other::name`.\n",
    "docs/protocol/serf.md": "# S\n\n## 2. Events (+ more)\n",
}


class Pages(unittest.TestCase):
    def check(self, name, text, *expected):
        """Appends `text` to the file `name`, and expects the check to report exactly the `expected` errors."""
        files = CLEAN | {name: CLEAN.get(name, "") + text}
        with tempfile.TemporaryDirectory() as directory:
            for path, content in files.items():
                path = pathlib.Path(directory, "tree", path)
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(content)
            done = subprocess.run(
                [CHECK, f"{directory}/tree"], capture_output=True, text=True, timeout=120, check=False
            )
        self.assertEqual((done.returncode, done.stderr), (1 if expected else 0, ""), done.stdout)
        self.assertEqual(len(done.stdout.splitlines()), len(expected) + 1 if expected else 0, done.stdout)
        for error in expected:
            self.assertIn(error, done.stdout)

    def test_clean_tree_passes(self):
        self.check("README.md", "")

    def test_unknown_section_in_comment_is_reported(self):
        self.check(
            "core/shard.h",
            "// protocol/memberlist section 2.2\n",
            "core/shard.h:4: docs/protocol/memberlist has no section 2.2",
        )
        self.check("core/shard.h", "// protocol/memberlist 3\n", "memberlist has no section 3")
        self.check(
            "core/shard.h", "// protocol/serf sections 2, 4-5 and\n// 7.\n", "section 4", "section 5", "section 7"
        )
        self.check("core/shard.h", "// protocol/memberlist sections 1 step 3 and 9 step 2\n", "section 9")
        self.check("core/shard.h", "// (section 2.1), RFC 826, section 44\n")
        self.check("core/shard.h", "// Section 6: which\n", "no section 6")

    def test_bare_section_refers_to_a_document_cited_in_the_file(self):
        self.check("core/rules.h", "// protocol/serf section 2\n// Section 1.\n", "docs/protocol/serf has no section 1")
        self.check("core/rules.h", "// Section 1.\n")
        self.check("docs/protocol/serf.md", "see §1\n", "docs/protocol/serf has no section 1")

    def test_missing_path_is_reported(self):
        for name in ("README.md", "docs/more.md"):
            self.check(name, "`core/shard.cc`\n", "no such path: core/shard.cc")
            self.check(name, "```\nsh scripts/tests --all\n```\n", "no such path: scripts/tests")
            self.check(name, "`core/*.h`, `core/{shard,time}.h`\n", "no such path: core/{shard,time}.h")
            self.check(
                name,
                "`core/shard`, `core/`, `core/NAME.h`, `core/engine`, `build/core/x`, `/core/x`, `https://example.org/core/x`, core/x\n",
            )
        self.check("core/time.h", "int x;  // see core/clock.h\n", "core/time.h:1: no such path: core/clock.h")
        self.check("core/time.h", '#include "core/clock.h"\n')

    def test_unknown_file_or_identifier_is_reported(self):
        self.check(
            "README.md",
            "`shard.h` `Shard::poll` `poll()` `packet_bytes` `core/shard.h: Shard::poll` `core/shard.h: poll`\n",
        )
        self.check("README.md", "`line.h`\n", "no such file: line.h")
        self.check("README.md", "`Shard::turn`\n", "no such identifier: turn")
        self.check("README.md", "`turn()`\n", "no such identifier: turn")
        self.check("README.md", "`packet_words`\n", "no such identifier: packet_words")
        self.check("README.md", "`core/shard.h: turn`\n", "core/shard.h does not contain turn")
        self.check(
            "README.md", "`core/line.h: poll`\n", "no such path: core/line.h", "core/line.h does not contain poll"
        )

    def test_broken_link_is_reported(self):
        self.check("README.md", "[a](https://example.org/x) [b](#title)\n")
        self.check("README.md", "[a](docs/none.md)\n", "broken link: docs/none.md")
        self.check("docs/more.md", "[a](protocol/serf.md#3-none)\n", "no such heading")

    def test_unknown_test_name_is_reported(self):
        self.check("README.md", "`Shard.Turns`, `Shard.*`\n")
        self.check("README.md", "`Shard.Rests`\n", "no such test: Shard.Rests")
        self.check("README.md", "`Line.*`\n", "no such test: Line.*")

    def test_table_row_with_extra_cells_is_reported(self):
        self.check("README.md", "| a | b |\n|---|---|\n| `c\\|d` | e |\n\n| f |\n|---|\n")
        self.check("README.md", "| a | b |\n|---|---|\n| `c|d` | e |\n", "table row has 3 cells, expected 2")

    def test_quoted_code_must_match_its_file(self):
        self.check("README.md", "```cpp\n// core/shard.h\nclass Shard {```\n")
        self.check(
            "README.md",
            "```cpp\n// core/shard.h\nclass Shard  {\n```\n",
            "core/shard.h does not contain the quoted lines",
        )

    def test_decision_index_must_match_the_decisions(self):
        self.check("docs/decisions/README.md", "[a](a.md#one-thing)\n", "broken link: a.md#one-thing")
        self.check(
            "docs/decisions/a.md", "## One thing\n", "docs/decisions/a.md:1: docs/decisions/README.md has no link"
        )


if __name__ == "__main__":
    unittest.main()

#!/usr/bin/env python3
"""Tests what `meson install` installs: the program, a manual page per command, and completion for three shells.

Installs the existing build into a temporary directory, without rebuilding.
"""
import os
import pathlib
import pty
import select
import shutil
import subprocess
import sys
import tempfile
import time
import unittest

BUILD = None


def commands_of(program):
    """Returns the command names listed by --help."""
    shown = subprocess.run([program, "--help"], capture_output=True, text=True, timeout=60).stdout
    return sorted(line.split()[0] for line in shown.splitlines() if line.startswith("    ") and line.strip())


def typed(shell, setup, keys, expected, seconds=120):
    """Types `setup` and then `keys` into an interactive shell. Returns the output once it contains `expected`."""
    child, terminal = pty.fork()
    if child == 0:
        os.environ.update(TERM="dumb", PS1="$ ", HOME="/nonexistent")
        os.execvp(shell[0], shell)
    shown = b""

    def read_until(text):
        nonlocal shown
        end = time.monotonic() + seconds
        while text not in shown and time.monotonic() < end:
            if select.select([terminal], [], [], 0.2)[0]:
                try:
                    shown += os.read(terminal, 4096)
                except OSError:  # the shell has exited
                    break

    try:
        os.write(terminal, f"{setup}; echo re''ady\r".encode())
        read_until(b"ready")
        shown = b""
        os.write(terminal, keys.encode())
        read_until(expected.encode())
    finally:
        os.close(terminal)
        os.kill(child, 9)
        os.waitpid(child, 0)
    return shown.decode(errors="replace")


class Installed(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = tempfile.TemporaryDirectory()
        cls.root = pathlib.Path(cls.directory.name)
        done = subprocess.run(
            ["meson", "install", "-C", BUILD, "--no-rebuild", "--quiet", "--destdir", cls.root],
            capture_output=True,
            text=True,
            timeout=300,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        cls.files = {path.relative_to(cls.root).as_posix(): path for path in cls.root.rglob("*") if path.is_file()}

    @classmethod
    def tearDownClass(cls):
        cls.directory.cleanup()

    def one(self, ending):
        found = [path for name, path in self.files.items() if name.endswith(ending)]
        self.assertEqual(len(found), 1, f"{ending} in {sorted(self.files)}")
        return found[0]

    def test_installed_program_runs(self):
        done = subprocess.run([self.one("bin/starling"), "version"], capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("Agent Protocol", done.stdout)

    def test_installed_program_finds_starling_lab(self):
        done = subprocess.run([self.one("bin/starling"), "lab", "-h"], capture_output=True, text=True, timeout=60)
        self.assertIn("-churn", done.stdout)
        self.assertIn("-churn", self.one("starling-lab.1").read_text())

    def test_each_command_has_a_manual_page(self):
        commands = commands_of(self.one("bin/starling"))
        self.assertGreater(len(commands), 20)
        pages = sorted(pathlib.Path(name).name for name in self.files if "/man/man1/" in name)
        self.assertEqual(pages, sorted(["starling.1", *(f"starling-{name}.1" for name in commands)]))

    def test_manual_pages_render_without_warnings(self):
        if not shutil.which("man"):
            self.skipTest("man is not installed")
        for name, path in self.files.items():
            if "/man/man1/" not in name:
                continue
            done = subprocess.run(
                ["man", "--warnings", "-l", path],
                capture_output=True,
                text=True,
                timeout=60,
                env={"MANWIDTH": "80", "LC_ALL": "C.UTF-8", "PATH": "/usr/bin:/bin", "MANPAGER": "cat"},
            )
            self.assertEqual((done.returncode, done.stderr), (0, ""), name)
            self.assertIn("starling", done.stdout)

    def test_completion_scripts_are_in_standard_paths_and_parse(self):
        for shell, ending in (
            ("bash", "bash-completion/completions/starling"),
            ("zsh", "zsh/site-functions/_starling"),
            ("fish", "fish/vendor_completions.d/starling.fish"),
        ):
            path = self.one(ending)
            if shutil.which(shell):
                done = subprocess.run([shell, "-n", path], capture_output=True, text=True, timeout=60)
                self.assertEqual((done.returncode, done.stderr), (0, ""), shell)

    def test_zsh_completes(self):
        if not shutil.which("zsh"):
            self.skipTest("zsh is not installed")
        directory = self.one("zsh/site-functions/_starling").parent
        setup = f"fpath=({directory} $fpath); autoload -U compinit; compinit -D -u"
        for keys, expected in (
            ("starling memb\t", "members"),
            ("starling members -wat\t", "-watch"),
            ("starling members -format=j\t", "json"),
        ):
            self.assertIn(expected, typed(["zsh", "-f", "-i"], setup, keys, expected))

    def test_fish_completes(self):
        if not shutil.which("fish"):
            self.skipTest("fish is not installed")
        for words, expected in (("starling memb", ["members"]), ("starling members -wat", ["-watch"])):
            done = subprocess.run(
                ["fish", "--no-config", "-c", f"source {self.one('starling.fish')}; complete -C '{words}'"],
                capture_output=True,
                text=True,
                timeout=60,
                env=os.environ | {"HOME": self.directory.name},
            )
            self.assertEqual(([line.split("\t")[0] for line in done.stdout.splitlines()], done.stderr), (expected, ""))

    def test_nothing_else_is_installed(self):
        locations = (
            "/bin/",
            "/man/man1/",
            "/completions/",
            "/site-functions/",
            "/vendor_completions.d/",
            "/starling/",
            "/libstarling.",
            "/pkgconfig/starling",
        )
        self.assertEqual([name for name in self.files if not any(location in f"/{name}" for location in locations)], [])


if __name__ == "__main__":
    BUILD = sys.argv.pop(1)
    unittest.main(verbosity=1)

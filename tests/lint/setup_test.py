#!/usr/bin/env python3
"""Tests how scripts/setup, scripts/demo and scripts/test handle missing packages for a user other than root.

The scripts run with a PATH in which shell scripts imitate apt, sudo and the build tools. scripts/portability runs
scripts/setup on real distributions.
"""
import pathlib
import shutil
import subprocess
import tempfile
import unittest

SCRIPTS = pathlib.Path(__file__).resolve().parents[2] / "scripts"
REAL_PROGRAMS = "awk bash cat dirname env grep head mkdir mktemp nice nproc rm sed setsid sh tail true".split()
# $MISSING lists the packages and pkg-config modules that are not installed. apt lacks the package $UNAVAILABLE.
FAKE_PROGRAMS = {
    "id": "echo 1000",
    "sudo": 'AS_ROOT=1 "$@"',
    "dpkg-query": '[[ " $MISSING " = *" $4 "* ]] || echo ii',
    "pkg-config": '[[ " $MISSING " != *" $2 "* ]]',
    "apt-cache": '[[ ! -e $HOME/lists || $2 = "$UNAVAILABLE" ]] || echo "Candidate: 1.0"',
    "apt-get": """[[ $AS_ROOT ]] || exit 100
                  [[ $* != *update ]] || : >"$HOME/lists"
                  [[ -e $HOME/lists && " $* " != *" $UNAVAILABLE "* ]] || exit 100
                  [[ $4 != -y ]] || echo "${*:5}" >"$HOME/installed" """,
    "meson": ': >"$HOME/configured"; exit 1',
    "c++": "",
    "ninja": "",
    "python3": "",
}
APT = ("dpkg-query", "apt-get", "apt-cache")


class MissingPackages(unittest.TestCase):
    def run_script(self, *command, missing, unavailable="none", without=(), lists=True):
        """Returns the exit status, and sets `output`, `installed` and `configured`."""
        with tempfile.TemporaryDirectory() as directory:
            home = pathlib.Path(directory)
            for name in REAL_PROGRAMS:
                (home / name).symlink_to(shutil.which(name))
            for name in FAKE_PROGRAMS.keys() - without:
                (home / name).write_text(f"#!/bin/bash\n{FAKE_PROGRAMS[name]}\n")
                (home / name).chmod(0o755)
            (home / "installed").touch()
            if lists:
                (home / "lists").touch()
            done = subprocess.run(
                [SCRIPTS / command[0], *command[1:]],
                capture_output=True,
                text=True,
                env={
                    "PATH": home,
                    "HOME": home,
                    "TMPDIR": home,
                    "BUILD_DIR": home / "build",
                    "MISSING": missing,
                    "UNAVAILABLE": unavailable,
                },
            )
            self.output = done.stdout + done.stderr
            self.installed = (home / "installed").read_text().split()
            self.configured = (home / "configured").exists()
        return done.returncode

    def test_scripts_install_through_sudo_and_then_build(self):
        for script in ("demo", "test"):
            self.run_script(script, missing="libre2-dev serf")
            self.assertEqual((self.installed, self.configured), (["libre2-dev", "serf"], True), self.output)

    def test_without_sudo_or_apt_scripts_name_a_required_package_and_stop(self):
        for script in ("demo", "test"):
            for without in (["sudo"], APT):
                self.assertEqual(self.run_script(script, missing="libre2-dev re2", without=without), 1)
                self.assertIn("libre2-dev", self.output)
                self.assertNotIn("libfmt-dev", self.output)
                self.assertFalse(self.configured, self.output)

    def test_without_sudo_or_apt_scripts_build_without_an_optional_package(self):
        for script in ("demo", "test"):
            for without in (["sudo"], APT):
                self.run_script(script, missing="serf", without=without)
                self.assertTrue(self.configured, self.output)

    def test_unavailable_optional_package_is_reported_and_left_out(self):
        for lists in (True, False):
            status = self.run_script(
                "setup", missing="libipsec-mb-dev serf", unavailable="libipsec-mb-dev", lists=lists
            )
            self.assertEqual((status, self.installed), (0, ["serf"]), self.output)
            self.assertIn("not available on this system, and optional: libipsec-mb-dev", self.output)

    def test_unavailable_required_package_is_an_error(self):
        self.assertEqual(self.run_script("setup", missing="libre2-dev", unavailable="libre2-dev"), 1)

    def test_library_needs_no_package_of_the_agent(self):
        self.run_script("setup", "library", missing="libxxhash-dev liburing-dev libgtest-dev libisal-dev")
        self.assertEqual(self.installed, ["libxxhash-dev"])


if __name__ == "__main__":
    unittest.main()

"""Builds the documented examples against the installed library and the installed Python package, and runs them."""
import os
import re
import shutil

from conformance import eventually
from harness import ROOT, check, expect, needs, new_key
from member_kinds import BUILD, start

# The distribution's interpreter, whose setuptools and wheel make the installation work offline.
PYTHON = "/usr/bin/python3"
GUIDES = (ROOT / "docs/guides/embedding.md").read_text()
LINES_MAX = 25


class Installation:
    """A staged `meson install`, and a copy of the examples outside the source tree."""

    def __init__(self, stage):
        self.stage, self.directory, self.environment = stage, stage.directory / "installation", dict(os.environ)
        stage.at_end(lambda: shutil.rmtree(self.directory))
        shutil.copytree(ROOT / "docs/examples/managed", self.directory)
        for name in ("appliance.c", "socket_loop.h"):
            shutil.copy(ROOT / "docs/examples" / name, self.directory)
        shutil.copytree(ROOT / "lib/python", self.directory / "python")  # pip writes into the source directory
        root = self.directory / "root"
        self.run("meson", "install", "-C", BUILD, "--no-rebuild", "--destdir", root, "--tags", "devel,runtime")
        found = next(root.rglob("starling.pc"))
        self.environment |= {
            "PKG_CONFIG_PATH": str(found.parent),
            "PKG_CONFIG_SYSROOT_DIR": str(root),
            "LD_LIBRARY_PATH": str(found.parents[1]),
            "GOCACHE": str(self.directory / "go-cache"),
        }
        for name in ("STARLING_LIB", "PYTHONPATH"):
            self.environment.pop(name, None)

    def run(self, *command):
        done = self.stage.run(command, 240, cwd=self.directory, env=self.environment)
        expect(done.returncode == 0, f"{command} failed: {(done.stdout + done.stderr)[-600:]}")

    def compile(self, source):
        """Runs the guide's build command for `source`. Returns the command that starts the program."""
        command, program = re.search(
            rf"^((?=.* {re.escape(source)}\s)(?:cc|c\+\+|go|rustc) .*-o (\S+).*)$", GUIDES, re.M
        ).groups()
        self.run("sh", "-c", command)
        return ["stdbuf", "-oL", (self.directory / program).rename(self.directory / f"{source}.out")]

    def python(self):
        """Installs the package into a new virtual environment, and returns its interpreter."""
        self.run(PYTHON, "-m", "venv", "--system-site-packages", "--without-pip", "venv")
        python = self.directory / "venv/bin/python"
        self.run(python, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--no-cache-dir", "./python")
        expect(any((self.directory / "venv").rglob("starling/py.typed")), "py.typed is not installed")
        return python

    def spawn(self, name, *command):
        """Starts a program. Returns a function that returns the words of its output."""
        self.stage.spawn(command, f"{name}.log", cwd=self.directory, env=self.environment)
        return lambda: (self.stage.directory / f"{name}.log").read_text().split()


@check(180)
def documented_examples_run_against_installation(stage):
    """Each managed example joins an encrypted Serf, lists it, and responds to a query after a key rotation."""
    for name in ("member.c", "member.py", "member_asyncio.py"):
        text = (ROOT / "docs/examples/managed" / name).read_text()
        expect(text.count("\n") <= LINES_MAX, f"{name} has more than {LINES_MAX} lines")
        expect(text in GUIDES, f"the guides do not quote {name} in full")
    installation = Installation(stage)
    compilers = {"member.c": "cc", "member.cc": "c++", "member.go": "go", "member.rs": "rustc"}
    missing = [compiler for compiler in compilers.values() if not shutil.which(compiler)]
    commands = {
        source: installation.compile(source) for source, compiler in compilers.items() if compiler not in missing
    }
    if stage.run([PYTHON, "-c", "import setuptools, wheel, pip"]).returncode == 0:
        python = installation.python()
        commands |= {source: [python, source] for source in ("member.py", "member_asyncio.py")}
    else:
        missing.append("python3-pip")

    old, new = new_key(), new_key()
    serf = start(stage, "serf", "serf", encrypt_key=old)
    for name, command in commands.items():
        output = installation.spawn(name, *command, name, stage.addresses.take(), serf.address, old)
        stage.wait(f"{name} lists the members", lambda: ({name, "serf"} <= set(output()), output()), 20)
    for step in (("install", new), ("use", new), ("remove", old)):
        eventually(stage, f"keys -{step[0]}", lambda: serf.change_keys(*step))
    eventually(stage, "all members have only the new key", serf.list_keys, {new: len(commands) + 1})
    eventually(
        stage,
        "all examples respond",
        lambda: serf.query("role", ".*")[1],
        dict.fromkeys(commands, "pong") | {"serf": "i am serf"},
    )

    web = start(stage, "serf", "web", tags={"backend": "80"})
    output = installation.spawn(
        "appliance",
        *installation.compile("appliance.c"),
        "lamp",
        f"{stage.addresses.take()}:7946",
        f"{web.address}:7946",
    )
    stage.wait("the appliance joins Serf by TCP", lambda: (f"web={web.address}:80" in output(), output()), 20)
    needs(not missing, f"not installed: {', '.join(missing)}; the other examples work")

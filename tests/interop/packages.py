"""Installs, starts, removes and purges the Debian packages in a Debian 12 container with systemd.

The root file system is fetched with mmdebstrap (250 MB on disk) and cached in ~/.cache/starling-debian for a week. The
container (systemd-nspawn) has no network. PACKAGES names a directory with the files of scripts/release; by default they are built
from the programs under test.
"""
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time

from harness import BINARIES, ROOT, Skip, check, expect, expect_equal, needs

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "starling-debian"
WEEK = 7 * 86400
RELEASE = tempfile.TemporaryDirectory(prefix="starling-release-")
RELEASE_LOCK = threading.Lock()


def release_directory(stage):
    """Returns the directory with the files of scripts/release. The first check that needs them builds them."""
    needs(os.geteuid() == 0, "running a container needs root")
    for program in ("dpkg-buildpackage", "dh", "lintian", "mmdebstrap", "systemd-nspawn", "systemd-analyze"):
        needs(shutil.which(program), f"{program} is not installed")
    directory = pathlib.Path(os.environ.get("PACKAGES") or RELEASE.name).resolve()
    with RELEASE_LOCK:
        if "PACKAGES" not in os.environ and not (directory / "SHA256SUMS").exists():
            built = pathlib.Path(BINARIES["starling"]).resolve().parents[1]
            made = stage.run([ROOT / "scripts/release", built], 400, env=os.environ | {"RELEASE_DIR": str(directory)})
            expect(made.returncode == 0, f"scripts/release: {(made.stdout + made.stderr)[-500:]}")
    return directory


def fresh_root(stage, packages):
    """Returns a Debian root with systemd. The packages and their dependencies are downloaded but not installed."""
    image = CACHE / "root.tar"
    if not image.exists() or time.time() - image.stat().st_mtime > WEEK:
        CACHE.mkdir(parents=True, exist_ok=True)
        made = stage.run(
            [
                "mmdebstrap",
                "--quiet",
                "--variant=apt",
                "--include=systemd,systemd-sysv",
                "--skip=cleanup/apt/lists",
                "bookworm",
                image.with_suffix(".new.tar"),
            ],
            600,
        )
        if made.returncode != 0:
            raise Skip(f"failed to fetch Debian: {made.stderr.strip()[-200:]}")
        image.with_suffix(".new.tar").rename(image)
    root = stage.directory / "root"
    root.mkdir()
    stage.at_end(lambda: shutil.rmtree(root, ignore_errors=True))
    expect_equal(stage.run(["tar", "-xf", image, "-C", root], 60).returncode, 0, "unpacking Debian")
    (root / "packages").mkdir()
    for package in packages:
        shutil.copy(package, root / "packages")
    # The container has no network, so download the dependencies from outside it.
    fetched = stage.run(
        [
            "chroot",
            root,
            "apt-get",
            "install",
            "-y",
            "-q",
            "--no-install-recommends",
            "--download-only",
            f"/packages/{packages[0].name}",
        ],
        300,
    )
    if fetched.returncode != 0:
        raise Skip(f"failed to fetch the package's dependencies: {fetched.stderr.strip()[-200:]}")
    return root


class Machine:
    """A booted container."""

    def __init__(self, stage, root):
        self.stage = stage
        # Without these options, systemd-nspawn would wait for a terminal and set the clock.
        nspawn = stage.spawn(
            [
                "systemd-nspawn",
                f"--directory={root}",
                "--boot",
                "--private-network",
                "--register=no",
                "--keep-unit",
                "--console=pipe",
                "--quiet",
            ],
            "machine",
        )
        stage.at_end(self.end)
        children = pathlib.Path(f"/proc/{nspawn.pid}/task/{nspawn.pid}/children")
        self.pid, self.root = None, root

        def booted():
            if nspawn.poll() is not None:
                raise Skip(
                    f"systemd does not run in a container here: {(stage.directory / 'machine').read_text()[-200:]}"
                )
            self.pid = next(iter(children.read_text().split()), None)  # the first child is soon replaced by another
            output = self.run("systemctl is-system-running").stdout.strip() if self.pid else ""
            return output in ("running", "degraded"), output

        stage.wait("systemd has booted", booted, 30)

    def end(self):
        """Removes the leftovers of a killed systemd-nspawn: the container's processes and empty cgroups."""
        for location in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):  # the process has just exited
                if os.path.samefile(location / "root", self.root):
                    os.kill(int(location.name), signal.SIGKILL)
        for group in ("payload", "supervisor"):
            subprocess.run(
                f"find /sys/fs/cgroup/*/{group} -depth -type d -exec rmdir {{}} +",
                shell=True,
                capture_output=True,
                check=False,
            )

    def run(self, command, seconds=30):
        return self.stage.run(
            ["nsenter", f"--target={self.pid}", "--mount", "--uts", "--ipc", "--net", "--pid", "sh", "-c", command],
            seconds,
            env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive"},
        )

    def do(self, command, seconds=30):
        done = self.run(command, seconds)
        expect(done.returncode == 0, f"{command} exited with {done.returncode}: {(done.stdout + done.stderr)[-500:]}")
        return done.stdout.strip()

    def journal(self, options=""):
        """Returns the unit's log, after flushing journald if it supports that."""
        return self.do(f"journalctl --sync >/dev/null 2>&1; journalctl -u starling {options}")

    def fetch(self, path):
        """Fetches a path from the agent's HTTP server with the host's curl."""
        return self.stage.run(
            ["nsenter", f"--target={self.pid}", "--net", "curl", "-s", f"http://127.0.0.1:7380{path}"]
        ).stdout

    def show(self, what):
        return self.do(f"systemctl show starling -P {what}")


def starling_paths(root):
    """Returns the paths named after starling, except in the state directories of dpkg, apt and systemd."""
    found = set()
    for directory, directories, files in os.walk(root):
        location = "/" + os.path.relpath(directory, root)
        if re.match(r"/(proc|sys|run|dev|tmp|packages|var/(lib/(dpkg|apt|systemd)|cache|log))(/|$)", location):
            directories.clear()
            continue
        found |= {f"{location}/{name}" for name in directories + files if "starling" in name}
        if "starling" in os.path.basename(location):
            directories.clear()
    return found


@check(240)
def packages_install_upgrade_and_purge(stage):
    """Installing starts nothing. With a key, the unit starts, reloads, restarts on a hang, upgrades and leaves. A purge keeps only the state."""
    packages = sorted(release_directory(stage).glob("starling_*.deb"))
    unit = ROOT / "debian/starling.service"
    security = stage.run(["systemd-analyze", "security", "--offline=true", "--no-pager", "--threshold=20", unit])
    expect(security.returncode == 0, f"the unit's systemd exposure score is too high: {security.stdout[-100:]}")

    root = fresh_root(stage, packages)
    before = starling_paths(root)
    machine = Machine(stage, root)

    # Run the commands of the getting-started page, non-interactively and without a network.
    page = (ROOT / "docs/getting-started.md").read_text()
    install, *begin = re.search(r"## Install on three machines\n.*?```\n(.*?)```", page, re.DOTALL)[1].splitlines()
    (root / "etc/apt/apt.conf.d/test").write_text('APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";\n')
    output = machine.do(f"cd /packages; {install}", 120)
    expect("systemctl enable --now starling" in output, "the installation does not print how to start the agent")
    expect_equal(
        machine.run("systemctl is-enabled starling; systemctl is-active starling").stdout.split(),
        ["disabled", "inactive"],
        "the unit after the installation",
    )
    expect_equal(
        machine.do("stat -c '%a %U %G' /etc/starling /etc/starling/agent.json /var/lib/starling").splitlines(),
        ["750 root starling", "640 root starling", "750 starling starling"],
        "file modes and owners",
    )
    machine.run("systemctl start starling")
    expect(
        "keyring.json: no such file" in machine.journal(),
        "without a key, the agent starts or does not name the missing file",
    )
    machine.do("systemctl stop starling")

    machine.do(
        """echo '{"bind": "127.0.0.1", "event_handlers": ["user:who=id -un > /run/starling/who"]}' >/etc/starling/test.json
               mkdir -p /run/systemd/system/starling.service.d
               printf '[Service]\\nWatchdogSec=2\\nTimeoutAbortSec=1\\nRestartSec=0\\n' >/run/systemd/system/starling.service.d/test.conf
               systemctl daemon-reload"""
    )  # a short watchdog timeout detects a hang quickly
    machine.do("\n".join(begin))
    expect_equal(machine.show("ActiveState"), "active", "the unit")
    stage.wait(
        "the unit's status shows the member count",
        lambda: (machine.show("StatusText") == "1 member alive", machine.show("StatusText")),
        5,
    )
    expect_equal(machine.fetch("/healthz").strip(), "ok", "/healthz")
    for number in (2, 3):
        machine.do(
            f"""runuser -u starling -- starling agent -node=n{number} -bind=127.0.0.{number} -rpc-addr=127.0.0.{number}:7373 \\
                   -join=127.0.0.1 -keyring-file=/var/lib/starling/keyring.json >/dev/null 2>&1 &"""
        )
    stage.wait(
        "/v1/summary shows three alive members",
        lambda: (re.search(r'"alive": ?3\b', seen := machine.fetch("/v1/summary")), seen),
        10,
    )
    expect("<html" in machine.fetch("/"), "the web page is not served")
    machine.do("starling event -coalesce=false who")
    stage.wait(
        "a handler runs as the user starling",
        lambda: (machine.run("cat /run/starling/who").stdout == "starling\n", "no"),
        10,
    )
    log = machine.journal()
    transport = re.search(r"IO: '(\w+)", log)
    expect(transport, f"the log does not name the transport: {log[-500:]}")

    machine.do("systemctl reload starling")
    stage.wait("the agent reloads", lambda: ("Configuration unchanged" in machine.journal(), "no"), 5)
    expect_equal(machine.show("ActiveState"), "active", "the unit after the reload")

    def block_after(text):
        """The indented block that follows `text` in the installed README.Debian."""
        return (root / "usr/share/doc/starling/README.Debian").read_text().split(text)[1].split("\n\n")[1]

    def expect_detect_tag(value):
        """A peer sees this tag on the packaged agent, the only member that has one."""

        def has_tag():
            members = json.loads(machine.do("starling members -format=json -rpc-addr=127.0.0.2:7373"))["members"]
            seen = [member["tags"]["detect"] for member in members if "detect" in member["tags"]]
            return seen == ([value] if value else []), seen

        stage.wait(f"the packaged agent has detect={value}", has_tag, 10)

    # README.Debian's instructions for switching to dry-run mode and back.
    expect_detect_tag(None)
    machine.do(block_after("dry-run mode:"))
    expect_detect_tag("1s,dry-run")
    machine.do(block_after("To restore the default:"))
    expect_detect_tag(None)

    pid = machine.show("MainPID")
    machine.do(f"kill -STOP {pid}")
    stage.wait(
        "the watchdog restarts a hung agent",
        lambda: (machine.show("MainPID") not in (pid, "0"), machine.show("MainPID")),
        20,
    )
    stage.wait(
        "the restarted agent is active",
        lambda: (machine.show("ActiveState") == "active", machine.show("ActiveState")),
        10,
    )

    # This is the first of the page's three machines: its retry_join lists only itself.
    def has_rejoined():
        return (seen := machine.run("starling members -status=alive").stdout).count("alive") == 3, seen

    stage.wait("the restarted agent rejoins", has_rejoined, 20)
    pid = machine.show("MainPID")
    machine.do("touch /run/starling/kept; dpkg -i /packages/starling_*.deb", 90)
    expect(
        machine.show("MainPID") not in (pid, "0"),
        f"no new agent runs after the upgrade: ActiveState={machine.show('ActiveState')}",
    )
    stage.wait("the agent rejoins after the upgrade", has_rejoined, 20)
    machine.do("test -e /run/starling/kept")  # holds devices' pid files and the load balancer files that handlers write

    machine.do("systemctl stop starling")
    expect_equal(machine.show("Result"), "success", "the unit's result")
    expect("Gracefully shutting down agent" in machine.journal("-n 20"), "the agent did not leave gracefully")
    # README.Debian's instructions for access to RPC and for running handlers as root.
    machine.do("systemctl start starling")
    expect_equal(machine.do("stat -c '%a %U %G' /run/starling/rpc"), "660 starling starling", "the RPC socket")
    for address in ("/run/starling/rpc", "127.0.0.1:7373"):
        output = machine.run(f"runuser -u daemon -- starling keys -list -rpc-addr={address}")
        expect(
            "Error connecting" in output.stdout + output.stderr,
            f"an unprivileged user reaches RPC at {address}: {output.stdout}{output.stderr}",
        )
    machine.do(block_after("log in again:").replace("USER", "daemon") + " && runuser -u daemon -- starling members")
    machine.do(block_after("use TCP with\na token:") + " && starling members")
    expect(
        "Authentication required" in machine.run("starling members -rpc-addr=127.0.0.1:7373").stderr,
        "TCP needs no token",
    )
    machine.do("systemctl stop starling; rm /etc/starling/rpc.json /etc/starling/rpc-token")
    (root / "run-root.conf").write_text(block_after("If your handlers require root:"))
    machine.do(
        """echo '{"bind": "127.0.0.1", "event_handlers": ["user:who=id -u > /etc/starling/who"]}' >/etc/starling/test.json
               mv /run-root.conf /run/systemd/system/starling.service.d/; systemctl daemon-reload; systemctl start starling
               starling event -coalesce=false who"""
    )
    stage.wait("a handler runs as root", lambda: (machine.run("cat /etc/starling/who").stdout == "0\n", "no"), 10)

    pid = machine.show("MainPID")
    machine.do("apt-get remove -y -q starling", 60)
    expect(machine.run(f"kill -0 {pid}").returncode != 0, "the agent still runs after its package was removed")
    machine.do("cd /etc/starling; rm who local.json test.json; cd /; apt-get purge -y -q starling", 60)
    expect_equal(starling_paths(root) - before, {"/var/lib/starling"}, "files left after a purge")
    return f"transport in the container: {transport[1]}"

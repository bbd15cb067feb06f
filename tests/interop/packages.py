"""The Debian packages as users have them: installed into a Debian 12 of their own with systemd, started, removed and purged.

The Debian is fetched once (mmdebstrap, 250 MB on the disk) and kept in ~/.cache/starling-debian for a week. It runs in a
container without a network (systemd-nspawn). PACKAGES names a directory with packages to try; without it they are made of the
programs under test.
"""
import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

from harness import BINARIES, ROOT, Skip, check, expect, expect_equal, needs

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "starling-debian"
WEEK = 7 * 86400


def fresh_root(stage, packages):
    """A Debian with systemd and what the packages need, but without them."""
    image = CACHE / "root.tar"
    if not image.exists() or time.time() - image.stat().st_mtime > WEEK:
        CACHE.mkdir(parents=True, exist_ok=True)
        made = stage.run(["mmdebstrap", "--quiet", "--variant=apt", "--include=systemd,systemd-sysv", "--skip=cleanup/apt/lists",
                          "bookworm", image.with_suffix(".new.tar")], 600)
        if made.returncode != 0:
            raise Skip(f"no Debian could be fetched: {made.stderr.strip()[-200:]}")
        image.with_suffix(".new.tar").rename(image)
    root = stage.directory / "root"
    root.mkdir()
    stage.at_end(lambda: shutil.rmtree(root, ignore_errors=True))
    expect_equal(stage.run(["tar", "-xf", image, "-C", root], 60).returncode, 0, "unpacking Debian")
    (root / "packages").mkdir()
    for package in packages:
        shutil.copy(package, root / "packages")
    # The network is outside, so what they need is fetched from there.
    fetched = stage.run(["chroot", root, "apt-get", "install", "-y", "-q", "--no-install-recommends", "--download-only",
                         f"/packages/{packages[0].name}"], 300)
    if fetched.returncode != 0:
        raise Skip(f"what the package needs could not be fetched: {fetched.stderr.strip()[-200:]}")
    return root


class Machine:
    """A container that has booted."""

    def __init__(self, stage, root):
        self.stage = stage
        # It would wait for a terminal otherwise, and set the clock.
        nspawn = stage.spawn(["systemd-nspawn", f"--directory={root}", "--boot", "--private-network", "--register=no", "--keep-unit",
                              "--console=pipe", "--quiet"], "machine")
        stage.at_end(self.end)
        children = pathlib.Path(f"/proc/{nspawn.pid}/task/{nspawn.pid}/children")
        self.pid, self.root = None, root

        def booted():
            if nspawn.poll() is not None:
                raise Skip(f"systemd does not run in a container here: {(stage.directory / 'machine').read_text()[-200:]}")
            self.pid = next(iter(children.read_text().split()), None)  # its first child is soon followed by another
            said = self.run("systemctl is-system-running").stdout.strip() if self.pid else ""
            return said in ("running", "degraded"), said
        stage.wait("systemd has booted", booted, 30)

    def end(self):
        """What nspawn leaves behind when it is killed: the container itself, and empty control groups."""
        for place in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):  # it ends just now
                if os.path.samefile(place / "root", self.root):
                    os.kill(int(place.name), signal.SIGKILL)
        for group in ("payload", "supervisor"):
            subprocess.run(f"find /sys/fs/cgroup/*/{group} -depth -type d -exec rmdir {{}} +", shell=True, capture_output=True, check=False)

    def run(self, command, seconds=30):
        return self.stage.run(["nsenter", f"--target={self.pid}", "--mount", "--uts", "--ipc", "--net", "--pid", "sh", "-c", command],
                              seconds, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive"})

    def do(self, command, seconds=30):
        done = self.run(command, seconds)
        expect(done.returncode == 0, f"{command} ended with {done.returncode}: {(done.stdout + done.stderr)[-500:]}")
        return done.stdout.strip()

    def journal(self, options=""):
        """The unit's lines, also those that journald has yet to write, where it can be told to."""
        return self.do(f"journalctl --sync >/dev/null 2>&1; journalctl -u starling {options}")

    def fetch(self, path):
        """By HTTP, with a program from outside."""
        return self.stage.run(["nsenter", f"--target={self.pid}", "--net", "curl", "-s", f"http://127.0.0.1:7380{path}"]).stdout

    def show(self, what):
        return self.do(f"systemctl show starling -P {what}")


def ours(root):
    """What has our name, but in what dpkg, apt and systemd keep for themselves."""
    found = set()
    for directory, directories, files in os.walk(root):
        place = "/" + os.path.relpath(directory, root)
        if re.match(r"/(proc|sys|run|dev|tmp|packages|var/(lib/(dpkg|apt|systemd)|cache|log))(/|$)", place):
            directories.clear()
            continue
        found |= {f"{place}/{name}" for name in directories + files if "starling" in name}
        if "starling" in os.path.basename(place):
            directories.clear()
    return found


@check(240)
def packages(stage):
    """Installing starts nothing; with a key the unit starts, reloads, is watched, upgraded, leaves; a purge leaves only the state."""
    needs(os.geteuid() == 0, "only root can run a container")
    for program in ("dpkg-buildpackage", "dh", "lintian", "mmdebstrap", "systemd-nspawn", "systemd-analyze"):
        needs(shutil.which(program), f"{program} is not installed")
    unit = ROOT / "debian/starling.service"
    security = stage.run(["systemd-analyze", "security", "--offline=true", "--no-pager", "--threshold=20", unit])
    expect(security.returncode == 0, f"systemd thinks that the unit is exposed: {security.stdout[-100:]}")

    directory = pathlib.Path(os.environ.get("PACKAGES") or stage.directory / "packages")
    if "PACKAGES" not in os.environ:
        built = pathlib.Path(BINARIES["starling"]).resolve().parents[1]
        made = stage.run([ROOT / "scripts/package", built], 200, env=os.environ | {"PACKAGE_DIR": str(directory)})
        expect(made.returncode == 0, f"scripts/package: {(made.stdout + made.stderr)[-500:]}")
    packages = sorted(directory.glob("starling_*.deb"))
    root = fresh_root(stage, packages)
    before = ours(root)
    machine = Machine(stage, root)

    # The commands of the README, but that nobody is asked anything, and that there is no network.
    install, *begin = re.search(r"## Use it\n.*?```\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)[1].splitlines()
    (root / "etc/apt/apt.conf.d/test").write_text('APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";\n')
    said = machine.do(f"cd /packages; {install}", 120)
    expect("systemctl enable --now starling" in said, "the installation does not say how to go on")
    expect_equal(machine.run("systemctl is-enabled starling; systemctl is-active starling").stdout.split(), ["disabled", "inactive"],
                 "the unit after the installation")
    expect_equal(machine.do("stat -c '%a %U %G' /etc/starling /etc/starling/agent.json /var/lib/starling").splitlines(),
                 ["750 root starling", "640 root starling", "750 starling starling"], "whose the files are")
    machine.run("systemctl start starling")
    expect("keyring.json: no such file" in machine.journal(), "without a key it starts, or does not say what is missing")
    machine.do("systemctl stop starling")

    machine.do("""echo '{"bind": "127.0.0.1", "event_handlers": ["user:who=id -un > /run/starling/who"]}' >/etc/starling/test.json
               mkdir -p /run/systemd/system/starling.service.d
               printf '[Service]\\nWatchdogSec=2\\nTimeoutAbortSec=1\\nRestartSec=0\\n' >/run/systemd/system/starling.service.d/test.conf
               systemctl daemon-reload""")  # a hang is to be noticed soon
    key = machine.do("starling keygen")
    machine.do("\n".join(begin).replace("KEY", key).replace("10.0.0.1", "127.0.0.1"))
    expect_equal(machine.show("ActiveState"), "active", "the unit")
    stage.wait("systemd knows the members", lambda: (machine.show("StatusText") == "1 member alive", machine.show("StatusText")), 5)
    expect_equal(machine.fetch("/healthz").strip(), "ok", "/healthz")
    for number in (2, 3):
        machine.do(f"""runuser -u starling -- starling agent -node=n{number} -bind=127.0.0.{number} -rpc-addr=127.0.0.{number}:7373 \\
                   -join=127.0.0.1 -keyring-file=/var/lib/starling/keyring.json >/dev/null 2>&1 &""")
    stage.wait("the page's figures show three", lambda: (re.search(r'"alive": ?3\b', seen := machine.fetch("/v1/summary")), seen), 10)
    expect("<html" in machine.fetch("/"), "there is no page")
    machine.do("starling event -coalesce=false who")
    stage.wait("a handler runs as its user", lambda: (machine.run("cat /run/starling/who").stdout == "starling\n", "no"), 10)
    log = machine.journal()
    carrier = re.search(r"IO: '(\w+)", log)
    expect(carrier, f"the log does not say how packets go: {log[-500:]}")

    machine.do("systemctl reload starling")
    stage.wait("it has reloaded", lambda: ("Configuration is as it was" in machine.journal(), "no"), 5)
    expect_equal(machine.show("ActiveState"), "active", "the unit after the reload")
    pid = machine.show("MainPID")
    machine.do(f"kill -STOP {pid}")
    stage.wait("an agent that hangs is started anew", lambda: (machine.show("MainPID") not in (pid, "0"), machine.show("MainPID")), 20)
    stage.wait("it is ready again", lambda: (machine.show("ActiveState") == "active", machine.show("ActiveState")), 10)

    # It is the first of the README's three: its retry_join names only itself.
    def is_with_the_others():
        return (seen := machine.run("starling members -status=alive").stdout).count("alive") == 3, seen
    stage.wait("it has found the others again", is_with_the_others, 20)
    pid = machine.show("MainPID")
    machine.do("touch /run/starling/kept; dpkg -i /packages/starling_*.deb", 90)
    expect(machine.show("MainPID") not in (pid, "0"), f"after an upgrade no new agent runs: it is {machine.show('ActiveState')}")
    stage.wait("it is with the others after an upgrade", is_with_the_others, 20)
    machine.do("test -e /run/starling/kept")  # pid files of devices, and what handlers write for balancers

    machine.do("systemctl stop starling")
    expect_equal(machine.show("Result"), "success", "how it ended")
    expect("Gracefully shutting down agent" in machine.journal("-n 20"), "it did not leave")
    # The package's own words on machines with users, and on handlers that need more.
    def words_after(text):
        return (root / "usr/share/doc/starling/README.Debian").read_text().split(text)[1].split("\n\n")[1]
    private = words_after("the group starling:")
    machine.do(f"{private}\nsystemctl start starling && starling members")
    for address in ("/run/starling/rpc", "127.0.0.1:7373"):
        said = machine.run(f"runuser -u nobody -- starling keys -list -rpc-addr={address}")
        expect("Error connecting" in said.stdout + said.stderr, f"anybody reaches RPC at {address}: {said.stdout}{said.stderr}")
    machine.do("systemctl stop starling; rm /etc/starling/rpc.json")
    (root / "run-root.conf").write_text(words_after("Who has to have that:"))
    machine.do("""echo '{"bind": "127.0.0.1", "event_handlers": ["user:who=id -u > /etc/starling/who"]}' >/etc/starling/test.json
               mv /run-root.conf /run/systemd/system/starling.service.d/; systemctl daemon-reload; systemctl start starling
               starling event -coalesce=false who""")
    stage.wait("a handler runs as root", lambda: (machine.run("cat /etc/starling/who").stdout == "0\n", "no"), 10)

    pid = machine.show("MainPID")
    machine.do("apt-get remove -y -q starling", 60)
    expect(machine.run(f"kill -0 {pid}").returncode != 0, "the agent runs on when its package is removed")
    machine.do("rm /etc/starling/who /etc/starling/local.json /etc/starling/test.json; apt-get purge -y -q starling", 60)
    expect_equal(ours(root) - before, {"/var/lib/starling"}, "what a purge leaves")
    return f"packets go by {carrier[1]} there"

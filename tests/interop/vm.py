"""A virtual machine that runs starling under QEMU.

Needs root, QEMU, and the Debian kernel that scripts/setup unpacks into .cache/kernel. It does not need KVM.
"""
import os
import platform
import re
import shutil
import socket

from harness import BINARIES, ROOT, Space, expect, expect_equal, needs

KERNEL = ROOT / ".cache/kernel"
QEMU = "qemu-system-x86_64"
PCI, GUEST, HOST = "0000:00:05.0", "10.0.0.1", "10.0.0.2"
# Commands use the second serial port, so that kernel messages cannot mix with their output.
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mkdir -p /proc /sys /tmp /var/run
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev
for module in /modules/*; do insmod $module; done
ip() { /bin/ip "$@"; }
ip link set lo up
exec </dev/ttyS1 >/dev/ttyS1 2>&1
stty -echo -opost
while echo "@@$?" && read -r line; do eval "$line" </dev/null; done
"""


def build_initrd(stage, names, programs, plugins):
    root, initrd = stage.directory / "root", stage.directory / "initrd"
    stage.at_end(initrd.unlink)
    programs = [BINARIES["starling"], shutil.which("busybox"), shutil.which("ip"), *programs]
    files = {f"/bin/{os.path.basename(program)}": program for program in programs}
    dependencies = re.findall(r"(/\S+) \(0x", stage.run(["ldd", *programs, *plugins]).stdout)
    files |= {str(path): path for path in [*plugins, *dependencies, "/etc/ld.so.cache"]}
    modules = {path.name.split(".")[0]: path for path in KERNEL.rglob("*.ko*")}
    files |= {
        f"/modules/{at:02}{modules[name].name}": modules[name] for at, name in enumerate(names) if name in modules
    }
    copies = {}
    for name, source in files.items():
        target = root / name[1:]
        target.parent.mkdir(parents=True, exist_ok=True)
        # A plugin that is also a dependency must remain one file, or it is loaded twice.
        if (first := copies.setdefault(os.path.realpath(source), name)) == name:
            shutil.copy(source, target)
        else:
            target.symlink_to(first)
    (root / "init").write_text(INIT)
    (root / "init").chmod(0o755)
    packed = stage.run(["sh", "-c", "find . | busybox cpio -o -H newc >../initrd"], cwd=root)
    shutil.rmtree(root)
    expect_equal(packed.returncode, 0, "exit status of cpio")
    return initrd


class Vm:
    """A machine with huge pages and one NIC. The other end of its cable has the address HOST in `space`.

    It loads the kernel's `modules` in order. `programs` are copied to /bin, and `plugins` keep their paths. Snapshots need a
    qcow2 image as `disk`.
    """

    def __init__(self, stage, nic, modules, *, iommu=False, queues=1, programs=(), plugins=(), disk=None):
        needs(platform.machine() == "x86_64", "the emulated machine needs x86-64 programs")
        for program in (QEMU, "busybox"):
            needs(shutil.which(program), f"{program} is not installed; run scripts/setup")
        image = max(KERNEL.glob("boot/vmlinuz*"), default=None)
        needs(image, "no kernel in .cache/kernel; run scripts/setup")
        self.stage, self.space = stage, Space(stage, "host")
        self.space.ip(f"tuntap add wire mode tap {'multi_queue' * (queues > 1)}")
        self.space.ip(f"address add {HOST}/24 dev wire")
        self.space.ip("link set wire up")
        (self.shell, shell), (self.monitor, monitor) = socket.socketpair(), socket.socketpair()
        stage.at_end(self.shell.close)
        stage.at_end(self.monitor.close)
        machine = f"""{QEMU} -accel tcg -M q35 -cpu Westmere -smp 1 -m 1024 -nodefaults -display none -no-reboot
            -serial stdio -chardev socket,id=shell,fd={shell.fileno()} -serial chardev:shell
            -chardev socket,id=monitor,fd={monitor.fileno()} -mon monitor
            {'-device intel-iommu,intremap=on,aw-bits=48' * iommu} -device {nic},netdev=wire,addr=5,romfile=,id=nic
            -netdev tap,id=wire,ifname=wire,script=no,downscript=no,queues={queues}"""
        drive = ["-drive", f"if=none,format=qcow2,file={disk}"] if disk else []
        # Without no_timer_check, a guest on a busy host gets too few timer interrupts, and panics before its first
        # process: "timer doesn't work through Interrupt-remapped IO-APIC". With eight guests on two cores, 18 of 24
        # boots failed that way, and none with the option.
        boot = "console=ttyS0 quiet panic=-1 no_timer_check tsc=reliable mitigations=off cryptomgr.notests"
        boot += " hugepages=128 intel_iommu=on"
        with shell, monitor:
            stage.spawn(
                [
                    *self.space.prefix,
                    *machine.split(),
                    *drive,
                    "-kernel",
                    image,
                    "-initrd",
                    build_initrd(stage, modules, programs, plugins),
                    "-append",
                    boot,
                ],
                "console",
                pass_fds=(shell.fileno(), monitor.fileno()),
            )
        self.shell.settimeout(120)
        self._output("boot")
        self.monitor.settimeout(60)
        self._prompt()

    def _output(self, command):
        text = ""
        while not (end := re.search(r"@@(\d+)\n", text)):
            try:
                more = self.shell.recv(65536)
            except OSError:
                more = b""
            console = "" if more else (self.stage.directory / "console").read_text(errors="replace")
            expect(more, f"the VM did not finish {command!r}: output={text[-300:]!r} console={console[-600:]!r}")
            text += more.decode(errors="replace")
        with open(self.stage.directory / "commands", "a") as log:
            log.write(f"$ {command}\n{text}")
        expect_equal(end[1], "0", f"exit status of {command!r} with output {text[-600:]!r}")
        return text[: end.start()]

    def run(self, command):
        """Runs a shell command, which must succeed. Returns its output."""
        self.shell.sendall(f"{command}\n".encode())
        return self._output(command)

    def _prompt(self):
        text = b""
        while not text.endswith(b"(qemu) "):
            more = self.monitor.recv(65536)
            expect(more, f"QEMU has closed its monitor: {text[-300:]!r}")
            text += more
        expect(b"Error" not in text, f"QEMU's monitor reports: {text[-300:]!r}")

    def control(self, command):
        """Runs a command of QEMU's monitor, which must succeed."""
        self.monitor.sendall(f"{command}\n".encode())
        self._prompt()

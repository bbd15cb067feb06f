"""The PCI recipe of docs/guides/dpdk.md on NICs that QEMU emulates, against Serf on the host.

Needs root, QEMU, and the Debian kernel that scripts/setup unpacks into .cache/kernel. It does not need KVM.
"""
import os
import pathlib
import platform
import re
import shutil
import socket
import time

from harness import BINARIES, ROOT, Space, check, expect, expect_equal, needs, new_key

KERNEL = ROOT / ".cache/kernel"
QEMU = "qemu-system-x86_64"
PCI, GUEST, HOST = "0000:00:05.0", "10.0.0.1", "10.0.0.2"
# In the order of their dependencies. A kernel may lack some or have them built in.
MODULES = "tun irqbypass vfio vfio_iommu_type1 vfio_virqfd vfio-pci-core vfio-pci uio uio_pci_generic".split()
PLUGINS = "bus_pci bus_vdev mempool_ring net_tap net_e1000 net_virtio net_vmxnet3".split()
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


def recipe():
    """Returns the guide's commands for a PCI device. The last one starts the agent."""
    section = (ROOT / "docs/guides/dpdk.md").read_text().split("## Give a device to DPDK")[1]
    return section.split("```")[1].replace("0000:3b:00.0", PCI).strip().splitlines()


def build_initrd(stage):
    root, initrd = stage.directory / "root", stage.directory / "initrd"
    stage.at_end(initrd.unlink)
    starling = pathlib.Path(BINARIES["starling"])
    programs = [starling, starling.with_name("libstarling_dpdk.so"), shutil.which("busybox"), shutil.which("ip")]
    needs(programs[1].exists(), "this build has no DPDK")
    libraries = pathlib.Path(stage.run(["pkg-config", "--variable=libdir", "libdpdk"]).stdout.strip())
    plugins = [max(libraries.glob(f"dpdk/pmds-*/librte_{name}.so.*"), default=None) for name in PLUGINS]
    needs(all(plugins), "a DPDK driver is not installed; run scripts/setup")
    files = {f"/bin/{os.path.basename(program)}": program for program in programs}
    dependencies = re.findall(r"(/\S+) \(0x", stage.run(["ldd", *programs, *plugins]).stdout)
    files |= {str(path): path for path in plugins + dependencies}
    modules = {path.name.split(".")[0]: path for path in KERNEL.rglob("*.ko*")}
    files |= {
        f"/modules/{at:02}{modules[name].name}": modules[name] for at, name in enumerate(MODULES) if name in modules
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
    """A machine with huge pages and one unbound NIC. The other end of its cable has the address HOST in `space`."""

    def __init__(self, stage, nic, iommu, queues):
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
        # The kernel's check of the timer interrupt can fail on a busy host.
        boot = "console=ttyS0 quiet panic=-1 no_timer_check tsc=reliable mitigations=off cryptomgr.notests"
        boot += " hugepages=128 intel_iommu=on"
        with shell, monitor:
            stage.spawn(
                [
                    *self.space.prefix,
                    *machine.split(),
                    "-kernel",
                    image,
                    "-initrd",
                    build_initrd(stage),
                    "-append",
                    boot,
                ],
                "console",
                pass_fds=(shell.fileno(), monitor.fileno()),
            )
        self.shell.settimeout(120)
        self._output("boot")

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

    def set_link(self, state):
        self.monitor.sendall(f"set_link nic {state}\n".encode())


VIRTIO = "virtio-net-pci,disable-legacy=on,iommu_platform=on,mq=on,vectors=6"


@check(
    120,
    {"e1000": ("e1000", "vfio-pci", 1), "e1000e": ("e1000e", "uio_pci_generic", 1), "virtio": (VIRTIO, "vfio-pci", 2)},
)
def pci_recipe_joins_serf(stage, nic, driver, queues):
    """The agent rejects the unbound device. After the recipe, it waits for a late link, joins, acks queries and leaves."""
    vm, key = Vm(stage, nic, driver == "vfio-pci", queues), new_key()
    serf = stage.started("serf", "serf", address=HOST, prefix=vm.space.prefix, key=key)
    *preparation, agent = recipe()
    agent += f" -node vm -encrypt {key} -shards {queues} -join {HOST}"
    error = vm.run(f"! {agent}")
    expect("vfio-pci" in error and "net_af_packet" not in error, f"wrong advice for an unbound device: {error!r}")

    for command in preparation:
        if not command.startswith("modprobe"):  # INIT has loaded the modules
            vm.run(command.replace("vfio-pci", driver))
    vm.set_link("off")
    vm.run(f"{agent} >/log 2>&1 &")
    # The TAP device takes the NIC's MAC address once both have started.
    stage.wait("the devices start", lambda: ("52:54:00" in (seen := vm.run("ip link show tap0; cat /log")), seen), 30)
    time.sleep(5)  # ARP fails after 3 s
    vm.set_link("on")
    stage.wait("the agent joins", lambda: ("EventMemberJoin: serf" in (log := vm.run("cat /log")), log), 20)
    stage.expect_status([serf], "vm", "alive", 10)
    log = vm.run("cat /log")
    expect(
        "Failed to send" not in log and re.search(r"huge pages[^(\n]*\n", log), f"misleading startup output: {log!r}"
    )
    for _ in range(3):
        stage.wait(
            "a query is acked", lambda: ("Ack from 'vm'" in (seen := serf.do("query", "-timeout=1s", "q")), seen), 5
        )
    received = re.search(r"transport_kernel_received\D+(\d+)", vm.run("starling info | grep transport_"))
    expect_equal(received[1], "0", "datagrams received by the kernel")
    vm.run("starling leave && wait $!")
    stage.expect_status([serf], "vm", "left", 10)

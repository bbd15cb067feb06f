"""The PCI recipe of docs/guides/dpdk.md on NICs that QEMU emulates, against Serf on the host."""
import pathlib
import re
import time

from harness import BINARIES, ROOT, check, expect, expect_equal, needs, new_key
from vm import HOST, PCI, Vm

# In the order of their dependencies. A kernel may lack some or have them built in.
MODULES = "tun irqbypass vfio vfio_iommu_type1 vfio_virqfd vfio-pci-core vfio-pci uio uio_pci_generic".split()
PLUGINS = "bus_pci bus_vdev mempool_ring net_tap net_e1000 net_virtio net_vmxnet3".split()


def recipe():
    """Returns the guide's commands for a PCI device. The last one starts the agent."""
    section = (ROOT / "docs/guides/dpdk.md").read_text().split("## Give a device to DPDK")[1]
    return section.split("```")[1].replace("0000:3b:00.0", PCI).strip().splitlines()


def dpdk_files(stage):
    """Returns starling's DPDK module and DPDK's plugins."""
    module = pathlib.Path(BINARIES["starling"]).with_name("libstarling_dpdk.so")
    needs(module.exists(), "this build has no DPDK")
    libraries = pathlib.Path(stage.run(["pkg-config", "--variable=libdir", "libdpdk"]).stdout.strip())
    plugins = [max(libraries.glob(f"dpdk/pmds-*/librte_{name}.so.*"), default=None) for name in PLUGINS]
    needs(all(plugins), "a DPDK driver is not installed; run scripts/setup")
    return {"programs": [module], "plugins": plugins}


VIRTIO = "virtio-net-pci,disable-legacy=on,iommu_platform=on,mq=on,vectors=6"


@check(
    120,
    {"e1000": ("e1000", "vfio-pci", 1), "e1000e": ("e1000e", "uio_pci_generic", 1), "virtio": (VIRTIO, "vfio-pci", 2)},
)
def pci_recipe_joins_serf(stage, nic, driver, queues):
    """The agent rejects the unbound device. After the recipe, it waits for a late link, joins, acks queries and leaves."""
    vm, key = Vm(stage, nic, MODULES, iommu=driver == "vfio-pci", queues=queues, **dpdk_files(stage)), new_key()
    serf = stage.started("serf", "serf", address=HOST, prefix=vm.space.prefix, key=key)
    *preparation, agent = recipe()
    agent += f" -node vm -encrypt {key} -shards {queues} -join {HOST}"
    error = vm.run(f"! {agent}")
    expect("vfio-pci" in error and "net_af_packet" not in error, f"wrong advice for an unbound device: {error!r}")

    for command in preparation:
        if not command.startswith("modprobe"):  # the VM has loaded the modules
            vm.run(command.replace("vfio-pci", driver))
    vm.control("set_link nic off")
    vm.run(f"{agent} >/log 2>&1 &")
    # The TAP device takes the NIC's MAC address once both have started.
    stage.wait("the devices start", lambda: ("52:54:00" in (seen := vm.run("ip link show tap0; cat /log")), seen), 30)
    time.sleep(5)  # ARP fails after 3 s
    vm.control("set_link nic on")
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

"""An agent whose virtual machine returns to a QEMU snapshot, with its memory and its files."""
import json
import shutil

from harness import BINARIES, check, expect, expect_equal, needs, new_key
from vm import GUEST, HOST, Vm


@check(180)
def reverted_vm_loses_no_event_and_reuses_no_id(stage):
    """The guest is a sender and the sequencer. It returns to one snapshot twice, and publishes in each of its three histories."""
    needs(shutil.which("qemu-img"), "qemu-img is not installed; run scripts/setup")
    disk, key = stage.directory / "snapshots.qcow2", new_key()
    expect_equal(stage.run(["qemu-img", "create", "-f", "qcow2", disk, "1M"]).returncode, 0, "exit status of qemu-img")
    stage.at_end(disk.unlink)
    vm = Vm(stage, "e1000", ["e1000"], disk=disk)
    host = stage.started("starling", "host", address=HOST, prefix=vm.space.prefix, key=key, handle="user")
    follow = [*host.prefix, BINARIES["starling"], "follow", f"-rpc-addr={host.rpc}", "-after=oldest", "-format=json"]
    stage.spawn(follow, "followed")
    vm.run(f"ip address add {GUEST}/24 dev eth0 && ip link set eth0 up")
    vm.run(f"""echo '{json.dumps({"sequencer": "all", "journal": "/journal"})}' >/config.json""")
    flags = f"-node vm -bind {GUEST} -encrypt {key} -retry-join {HOST} -data-dir /data -config-file /config.json"
    vm.run(f"starling agent {flags} >/log 2>&1 &")
    stage.expect_status([host], "vm", "alive", 40)
    sent, published = [], []

    def followed():
        records = map(json.loads, (stage.directory / "followed").read_text().rpartition("\n")[0].splitlines())
        return [record for record in records if record["event"] in ("ordered", "gap")]

    def send(history):
        for number in range(10):
            sent.append(f"{history}-{number}")
            vm.run(f"starling event {sent[-1]}")
        for number in range(2):
            published.append(f"{history}-total-{number}")
            vm.run(f"starling event -order total -timeout 30s {published[-1]}")

        def arrived():
            handled = [name for _, name, _, _ in host.events("user") if "total" not in name]
            ordered = [record["name"] for record in followed() if record["event"] == "ordered"]
            return (handled, ordered) == (sent, published), (handled, followed())

        stage.wait(f"the events of {history} arrive once and in order", arrived, 30)

    send("common")
    vm.control("savevm image")
    send("first")
    for history in ("second", "third"):
        vm.control("loadvm image")
        send(history)
        expect("Starting a new run" in (log := vm.run("cat /log")), f"the revert was not logged: {log[-600:]!r}")
    ids = [record["id"] for record in followed() if record["event"] == "ordered"]
    expect_equal(len(set(ids)), len(published), f"the number of distinct ids in {ids}")
    return f"{len(sent)} events and {len(published)} in total order"

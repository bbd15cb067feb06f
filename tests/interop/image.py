"""The container image that scripts/image makes, run in a root that has nothing else."""
import gzip
import hashlib
import io
import json
import os
import signal
import tarfile

from harness import BINARIES, ROOT, check, expect, expect_equal, needs


def blob(archive, entry):
    """What an entry of a manifest stands for; it must be what its digest says."""
    content = archive.extractfile(f"blobs/sha256/{entry['digest'][7:]}").read()
    expect_equal((len(content), hashlib.sha256(content).hexdigest()), (entry["size"], entry["digest"][7:]), "size and digest")
    return content


@check(90)
def image_in_an_empty_root(stage):
    """An agent of the image joins, answers from its root, and leaves when the container is to stop; the image is the same each time."""
    needs(os.geteuid() == 0, "only root can change the root")
    files = [stage.directory / name for name in ("one.tar", "two.tar")]
    for file in files:
        made = stage.run([ROOT / "scripts/image", BINARIES["starling"], file], 60)
        expect_equal((made.returncode, made.stderr), (0, ""), "scripts/image")
    expect(files[0].read_bytes() == files[1].read_bytes(), "two images of one program differ")

    root = stage.directory / "root"
    with tarfile.open(files[0]) as archive:
        index = json.load(archive.extractfile("index.json"))
        manifest = json.loads(blob(archive, index["manifests"][0]))
        settings = json.loads(blob(archive, manifest["config"]))
        layer = gzip.decompress(blob(archive, manifest["layers"][0]))
        older = json.load(archive.extractfile("manifest.json"))[0]  # what Docker read before version 25
        expect_equal(json.load(archive.extractfile(older["Config"])), settings, "the settings for older programs")
        expect_equal(gzip.decompress(archive.extractfile(older["Layers"][0]).read()) == layer, True, "their layer")
    expect_equal(settings["rootfs"]["diff_ids"], [f"sha256:{hashlib.sha256(layer).hexdigest()}"], "what is in the layer")
    with tarfile.open(fileobj=io.BytesIO(layer)) as content:
        content.extractall(root, numeric_owner=True)

    other = stage.started("starling", "other")
    address = stage.addresses.take()
    run = settings["config"]
    chroot = ["chroot", f"--userspec={run['User']}", root]
    inside = stage.spawn([*chroot, *run["Entrypoint"], "-node=inside", f"-bind={address}", f"-rpc-addr={address}:7373",
                          f"-join={other.address}", "-snapshot=/var/lib/starling/snapshot"], "inside")
    stage.expect_status([other], "inside", "alive", 20)
    asked = stage.run([*chroot, "/usr/bin/starling", "members", f"-rpc-addr={address}:7373"])
    expect("other" in asked.stdout, f"the image's own client says {asked.stdout + asked.stderr}")
    inside.send_signal(getattr(signal, run["StopSignal"]))
    stage.wait("the agent ends", lambda: (inside.poll() is not None, "still there"), 10)
    expect_equal(inside.returncode, 0, "its exit status")
    stage.expect_status([other], "inside", "left", 10)

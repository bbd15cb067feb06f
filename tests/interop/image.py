"""Runs the container image built by scripts/image in an otherwise empty root directory."""
import gzip
import hashlib
import io
import json
import os
import signal
import tarfile

from harness import BINARIES, ROOT, check, expect, expect_equal, needs


def blob(archive, entry):
    """Returns the blob that a manifest entry refers to, after verifying its size and digest."""
    content = archive.extractfile(f"blobs/sha256/{entry['digest'][7:]}").read()
    expect_equal(
        (len(content), hashlib.sha256(content).hexdigest()), (entry["size"], entry["digest"][7:]), "size and digest"
    )
    return content


def dockerfile_settings():
    """Returns the settings of the Dockerfile's last stage, as in an image configuration."""
    stage = (ROOT / "Dockerfile").read_text().split("FROM scratch\n")[1]
    lines = dict(line.split(" ", 1) for line in stage.splitlines())
    return {
        "User": lines["USER"],
        "WorkingDir": lines["WORKDIR"],
        "Env": lines["ENV"].split(),
        "StopSignal": lines["STOPSIGNAL"],
        "Entrypoint": json.loads(lines["ENTRYPOINT"]),
        "ExposedPorts": {port: {} for port in lines["EXPOSE"].split()},
    }


@check(90)
def image_runs_in_an_empty_root(stage):
    """The image is reproducible. Its agent joins, serves the image's own client, and leaves on the stop signal."""
    needs(os.geteuid() == 0, "chroot needs root")
    files = [stage.directory / name for name in ("one.tar", "two.tar")]
    for file in files:
        built = stage.run([ROOT / "scripts/image", BINARIES["starling"], file], 60)
        expect_equal((built.returncode, built.stderr), (0, ""), "scripts/image")
    expect(files[0].read_bytes() == files[1].read_bytes(), "two builds of the image from the same program differ")

    root = stage.directory / "root"
    with tarfile.open(files[0]) as archive:
        index = json.load(archive.extractfile("index.json"))
        manifest = json.loads(blob(archive, index["manifests"][0]))
        settings = json.loads(blob(archive, manifest["config"]))
        layer = gzip.decompress(blob(archive, manifest["layers"][0]))
        legacy = json.load(archive.extractfile("manifest.json"))[0]  # the format of Docker before version 25
        expect_equal(
            json.load(archive.extractfile(legacy["Config"])), settings, "the configuration in the legacy format"
        )
        expect_equal(
            gzip.decompress(archive.extractfile(legacy["Layers"][0]).read()) == layer,
            True,
            "the layer in the legacy format matches",
        )
    expect_equal(settings["rootfs"]["diff_ids"], [f"sha256:{hashlib.sha256(layer).hexdigest()}"], "the layer's digest")
    with tarfile.open(fileobj=io.BytesIO(layer)) as content:
        content.extractall(root, numeric_owner=True)

    other = stage.started("starling", "other")
    address = stage.addresses.take()
    run = settings["config"]
    expect_equal(dockerfile_settings() | {"Labels": run["Labels"]}, run, "the Dockerfile's settings")
    chroot = ["chroot", f"--userspec={run['User']}", root]
    inside = stage.spawn(
        [
            *chroot,
            *run["Entrypoint"],
            "-node=inside",
            f"-bind={address}",
            f"-join={other.address}",
        ],
        "inside",
    )
    stage.expect_status([other], "inside", "alive", 20)
    listed = stage.run([*chroot, "/usr/bin/starling", "members"])
    expect("other" in listed.stdout, f"unexpected output of the image's client: {listed.stdout + listed.stderr}")
    inside.send_signal(getattr(signal, run["StopSignal"]))
    stage.wait("the agent exits", lambda: (inside.poll() is not None, "still running"), 10)
    expect_equal(inside.returncode, 0, "the agent's exit status")
    stage.expect_status([other], "inside", "left", 10)

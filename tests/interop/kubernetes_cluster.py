"""A one-node Kubernetes cluster in private namespaces, which consecutive checks share."""
import atexit
import hashlib
import io
import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import tarfile

from harness import BINARIES, ROOT, expect, expect_equal, needs

NODE = "node-1"
BUSYBOX = "docker.io/library/busybox:test"
RUNTIME = ROOT / ".cache/containerd/usr"
PATH = f"{ROOT}/.cache/kubernetes/bin:{RUNTIME}/bin:{RUNTIME}/sbin:{os.environ['PATH']}"
# The caller's proxies and Kubernetes credentials must not apply.
ENVIRONMENT = {"PATH": PATH, "HOME": "/run", "TMPDIR": "/run", "KUBECONFIG": "/run/kubeconfig"}
NAMESPACES = ["--net", "--mount", "--pid", "--uts", "--ipc"]
UNSHARE = ["unshare", *NAMESPACES, "--kill-child", "--mount-proc"]


def check_prerequisites(stage, family):
    needs(os.geteuid() == 0, "Kubernetes needs root")
    for program in "kube-apiserver kubelet kubectl coredns helm containerd runc etcd busybox nft curl openssl".split():
        needs(shutil.which(program, path=PATH), f"{program} is not installed; run scripts/setup with micromamba")
    needs((RUNTIME / "lib/cni/ptp").exists(), "the CNI plugins are not installed; run scripts/setup")
    for path in (ROOT, stage.directory):
        needs(not re.match("/(run|var/lib|var/log)/", str(path)), f"the cluster's mounts would hide {path}")
    features = [
        "mount -n -t tmpfs none /run && cd /run && mkdir lower upper work",
        "mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work none lower",
        "ip link add one type veth peer name two",
        "nft 'add table inet t; add chain inet t c { type nat hook output priority 0; }'",
        "true </dev/kmsg",
        "ip address add fd00::1 dev one" if family == "ipv6" else "true",
    ]
    done = stage.run([*UNSHARE, "sh", "-c", " && ".join(features)])
    needs(done.returncode == 0, f"this system cannot run containers: {done.stderr.strip()[:200]}")


def archive(files):
    """Returns a tar archive of {path: content}."""
    result = io.BytesIO()
    with tarfile.open(fileobj=result, mode="w") as tar:
        for path, content in files.items():
            entry = tarfile.TarInfo(path.lstrip("/"))
            entry.size, entry.mode = len(content), 0o755
            tar.addfile(entry, io.BytesIO(content))
    return result.getvalue()


def busybox_image(stage):
    """Returns the image of the pod sandboxes, the init container and the applications."""
    program = shutil.which("busybox")
    sources = {path: path for path in re.findall(r"(/\S+) \(0x", stage.run(["ldd", program]).stdout)}
    sources |= {f"/bin/{name}": program for name in ("chmod", "chown", "sh", "sleep", "wget")}
    layer = archive({path: pathlib.Path(source).read_bytes() for path, source in sources.items()})
    config = {
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "os": "linux",
        "config": {"Entrypoint": ["/bin/sleep", "86400"], "Env": ["PATH=/bin"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config", "RepoTags": [BUSYBOX], "Layers": ["layer"]}]
    return archive(
        {"layer": layer, "config": json.dumps(config).encode(), "manifest.json": json.dumps(manifest).encode()}
    )


class Cluster:
    """The cluster ends when a pipe from this process closes, so it does not outlast even a killed test run."""

    _running = None

    @classmethod
    def shared(cls, stage, family="ipv4"):
        """Returns a ready cluster for the check of `stage`. Only one check may use it at a time."""
        if cls._running and cls._running.family != family:
            cls._running.stop()
        cls._running = cls._running or cls(stage, family)
        cls._running.stage = stage
        return cls._running

    def __init__(self, stage, family):
        check_prerequisites(stage, family)
        self.stage, self.family = stage, family
        self.logs = stage.directory.parent / f"cluster-{family}"
        self.logs.mkdir(exist_ok=True)
        with open(self.logs / "node.log", "w") as log:
            self.process = subprocess.Popen(
                [*UNSHARE, ROOT / "tests/interop/kubernetes_node.sh", family, RUNTIME / "lib/cni"],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                cwd=self.logs,
                env=ENVIRONMENT,
                start_new_session=True,
            )
        atexit.register(self.stop)
        try:
            self._wait_ready()
        except BaseException:
            self.stop()
            raise

    def _wait_ready(self):
        expect(self.process.stdout.readline(), f"the node did not start: {(self.logs / 'node.log').read_text()}")
        self.init = int(self.stage.run(["pgrep", "-P", str(self.process.pid)]).stdout)
        images = [self.logs / "starling.tar", self.logs / "busybox.tar"]
        built = self.stage.run([ROOT / "scripts/image", BINARIES["starling"], images[0]], 60)
        expect_equal(built.returncode, 0, f"scripts/image: {built.stderr}")
        images[1].write_bytes(busybox_image(self.stage))
        for image in images:
            self.retry("ctr", "--namespace=k8s.io", "images", "import", image)
            image.unlink()
        self.retry("kubectl", "wait", "--for=condition=Ready", f"node/{NODE}")

    def stop(self):
        Cluster._running = None
        self.process.stdin.close()
        self.process.wait(60)

    def run(self, *command):
        """Runs a command on the node and returns its CompletedProcess."""
        expect(self.process.poll() is None, "the cluster has stopped")
        return self.stage.run(["nsenter", f"--target={self.init}", *NAMESPACES, *command], 180, env=ENVIRONMENT)

    def do(self, *command):
        """Like run(), but the command must succeed. Returns its standard output."""
        done = self.run(*command)
        expect(done.returncode == 0, f"{' '.join(map(str, command))[:200]}: {(done.stdout + done.stderr)[-400:]}")
        return done.stdout

    def retry(self, *command):
        """Repeats a command until it succeeds."""
        what = " ".join(map(str, command))
        self.stage.wait(what, lambda: ((done := self.run(*command)).returncode == 0, done.stderr), 120)

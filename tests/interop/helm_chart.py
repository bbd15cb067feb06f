"""Runs the rendered Helm chart without Kubernetes.

Each pod has a network namespace, the image's files as a read-only root, and the chart's user, volumes, arguments,
environment and probes. dnsmasq serves the headless Service.
"""
import json
import os
import re
import shlex
import shutil
import signal
import time

try:
    import yaml
except ImportError:
    yaml = None

from harness import BINARIES, ROOT, SLACK_SECONDS, Space, check, expect, expect_equal, needs, new_key
from image import dockerfile_settings

CHART = ROOT / "docs/examples/kubernetes"
DOMAIN = "cluster.test"


def helm(stage, *arguments):
    needs(shutil.which("helm"), "helm is not installed")
    needs(yaml, "Python has no YAML (python3-yaml)")
    return stage.run(
        ["helm", *arguments, CHART, "--namespace=infra", "--set=image.repository=registry.example/starling"]
    )


def render(stage, *arguments):
    """Returns the chart's objects by kind."""
    done = helm(stage, "template", "gossip", *arguments)
    expect_equal(done.returncode, 0, f"helm template: {done.stderr}")
    return {item["kind"]: item for item in yaml.safe_load_all(done.stdout)}


class Cluster:
    """A routed pod network with a DNS server. `pods` holds the latest Pod of each name."""

    def __init__(self, stage, ipv6):
        needs(shutil.which("dnsmasq"), "dnsmasq is not installed (dnsmasq-base)")
        self.stage, self.ipv6, self.objects = stage, ipv6, render(stage)
        self.pods, self.links = {}, 0
        self.secrets = {"starling": {"secrets.json": json.dumps({"encrypt_key": new_key()}), "token": new_key()}}
        self.node = Space(stage, "node")
        self.node.run("sysctl", "net.ipv6.conf.all.forwarding=1" if ipv6 else "net.ipv4.ip_forward=1")
        self.node.ip(f"addr add {self.address(0, 10)} dev lo")
        self.root, self.hosts = stage.directory / "root", stage.directory / "hosts"
        built = stage.run([ROOT / "scripts/image", "--root", BINARIES["starling"], self.root], 60)
        expect_equal(built.returncode, 0, f"scripts/image: {built.stderr}")
        (self.root / "etc/resolv.conf").write_text(
            f"nameserver {self.address(0, 10)}\nsearch infra.svc.{DOMAIN} svc.{DOMAIN} {DOMAIN}\noptions ndots:5\n"
        )
        self.hosts.touch()
        self.dns = stage.spawn(
            [
                *self.node.prefix,
                "dnsmasq",
                "--no-daemon",
                "--conf-file=/dev/null",
                "--no-resolv",
                "--no-hosts",
                "--local=/#/",
                f"--addn-hosts={self.hosts}",
            ],
            "dnsmasq",
        )
        self._expect_reads(1)

    def address(self, link, host):
        return f"fd00:79:{link}::{host}" if self.ipv6 else f"10.79.{link}.{host}"

    def _reads(self):
        return (self.stage.directory / "dnsmasq").read_text().count(f"read {self.hosts}")

    def _expect_reads(self, count):
        self.stage.wait("dnsmasq reads its records", lambda: (self._reads() >= count, self.dns.poll()), 10)

    def publish(self):
        """Updates the records of the Service."""
        service = self.objects["Service"]
        name = f"{service['metadata']['name']}.{service['metadata']['namespace']}.svc.{DOMAIN}"
        listed = [
            pod
            for pod in self.pods.values()
            if service["spec"].get("publishNotReadyAddresses") or pod.passes("readinessProbe")
        ]
        self.hosts.write_text("".join(f"{pod.address} {name}\n" for pod in listed))
        reads = self._reads()
        self.dns.send_signal(signal.SIGHUP)
        self._expect_reads(reads + 1)

    def replace(self, name):
        pod = Pod(self, name)
        self.publish()
        pod.start()
        return pod

    def expect_converged(self):
        """Waits until every pod passes its probes and lists every pod as alive at its current address."""
        expected = {name: ("alive", f"{pod.host}:7946") for name, pod in self.pods.items()}
        for pod in self.pods.values():
            pod.expect_passes("readinessProbe")
            pod.expect_passes("livenessProbe")
            self.stage.wait(
                f"{pod.name} lists {expected}",
                lambda: (
                    (seen := {name: (row["status"], row["addr"]) for name, row in pod.members().items()}) == expected,
                    seen,
                ),
                10,
            )


class Pod:
    """A pod of the StatefulSet, with a new address. Only its claimed volumes outlast it."""

    def __init__(self, cluster, name):
        cluster.links += 1
        cluster.pods[name] = self
        self.cluster, self.stage, self.name = cluster, cluster.stage, name
        self.spec = cluster.objects["StatefulSet"]["spec"]["template"]["spec"]
        self.container = self.spec["containers"][0]
        self.link, self.address = f"pod-{cluster.links}", cluster.address(cluster.links, 2)
        self.host = f"[{self.address}]" if cluster.ipv6 else self.address
        self.space = Space(self.stage, self.link)
        self._connect(cluster.address(cluster.links, 1))
        self.prefix = self._container_prefix()
        self.process = None

    def _connect(self, gateway):
        node, length = self.cluster.node, 64 if self.cluster.ipv6 else 24
        for space in (node, self.space) if self.cluster.ipv6 else ():
            space.run("sysctl", "net.ipv6.conf.default.accept_dad=0")
        node.cable_to(self.space, self.link, "eth0")
        node.ip(f"addr add {gateway}/{length} dev {self.link}")
        self.space.ip(f"addr add {self.address}/{length} dev eth0")
        self.space.ip(f"route add default via {gateway}")

    def _volume(self, name):
        claims = self.cluster.objects["StatefulSet"]["spec"].get("volumeClaimTemplates", [])
        if any(claim["metadata"]["name"] == name for claim in claims):
            directory = self.stage.directory / f"claim-{name}-{self.name}"
            directory.mkdir(exist_ok=True)
            os.chown(directory, 0, self.spec["securityContext"]["fsGroup"])
            directory.chmod(0o2770)
            return directory
        volume = next(volume for volume in self.spec["volumes"] if volume["name"] == name)
        directory, files, mode = self.stage.directory / f"{self.link}-{name}", {}, 0o644
        directory.mkdir()
        directory.chmod(0o777 if "emptyDir" in volume else 0o755)
        if "secret" in volume:
            files, mode = self.cluster.secrets[volume["secret"]["secretName"]], volume["secret"]["defaultMode"]
        elif "configMap" in volume:
            config = self.cluster.objects["ConfigMap"]
            expect_equal(volume["configMap"]["name"], config["metadata"]["name"], "the name of the ConfigMap")
            files = config["data"]
        for file, text in files.items():
            (directory / file).write_text(text)
            (directory / file).chmod(mode)
            os.chown(directory / file, 0, self.spec["securityContext"]["fsGroup"])
        return directory

    def _container_prefix(self):
        """Returns the words that run a command in the container. `ip netns exec` keeps the mounts private."""
        root, user = self.cluster.root, self.spec["securityContext"]
        steps = [["mount", "-o", "bind,ro", root, root]]
        for mount in self.container["volumeMounts"]:
            target = root / mount["mountPath"].lstrip("/")
            target.mkdir(parents=True, exist_ok=True)
            steps.append(["mount", "--bind", self._volume(mount["name"]), target])
        steps.append(["exec", "chroot", f"--userspec={user['runAsUser']}:{user['runAsGroup']}", root])
        return [
            *self.space.prefix,
            "sh",
            "-c",
            " && ".join(shlex.join(map(str, step)) for step in steps) + ' "$@"',
            "sh",
        ]

    def start(self):
        fields = {"metadata.name": self.name, "status.podIP": self.address}
        env = {item["name"]: fields[item["valueFrom"]["fieldRef"]["fieldPath"]] for item in self.container["env"]}
        arguments = [re.sub(r"\$\((\w+)\)", lambda match: env[match[1]], word) for word in self.container["args"]]
        self.process = self.stage.spawn(
            [*self.prefix, *dockerfile_settings()["Entrypoint"], *arguments],
            f"{self.link}.log",
            env=env | {"PATH": os.environ["PATH"]},
        )

    def log(self):
        return (self.stage.directory / f"{self.link}.log").read_text()

    def do(self, *words):
        done = self.stage.run([*self.prefix, "starling", *words])
        expect_equal(done.returncode, 0, f"starling {words[0]} in {self.name}: {done.stdout + done.stderr}")
        return done.stdout

    def members(self):
        return {row["name"]: row for row in json.loads(self.do("members", "-format=json"))["members"]}

    def passes(self, probe):
        expect(self.process.poll() is None, f"{self.name} exited: {self.log()[-400:]}")
        request = self.container[probe]["httpGet"]
        port = next(port["containerPort"] for port in self.container["ports"] if port["name"] == request["port"])
        url = f"http://{self.host}:{port}{request['path']}"
        return (
            self.stage.run([*self.cluster.node.prefix, "curl", "-gs", "--noproxy", "*", "--fail", url]).returncode == 0
        )

    def expect_passes(self, probe):
        self.stage.wait(f"{self.name} passes its {probe}", lambda: (self.passes(probe), self.log()[-400:]), 15)


def cold_start(cluster):
    """All pods start before DNS lists any of them."""
    pods = cluster.objects["StatefulSet"]
    for number in range(pods["spec"]["replicas"]):
        Pod(cluster, f"{pods['metadata']['name']}-{number}").start()
    for pod in cluster.pods.values():
        pod.expect_passes("livenessProbe")
        expect(not pod.passes("readinessProbe"), f"{pod.name} is ready without peers")
        expect("Encrypted: true" in pod.log(), f"{pod.name} does not use the Secret's key")
    cluster.publish()
    cluster.expect_converged()


def rolling_update(cluster):
    for name, old in reversed(list(cluster.pods.items())):
        old.process.send_signal(getattr(signal, dockerfile_settings()["StopSignal"]))
        expect_equal(old.process.wait(old.spec["terminationGracePeriodSeconds"]), 0, f"the exit status of {name}")
        cluster.stage.expect_status([pod for pod in cluster.pods.values() if pod is not old], name, "left", 5)
        cluster.replace(name).expect_passes("readinessProbe")
    cluster.expect_converged()


def lost_node(cluster):
    """Returns the seconds from the creation of the replacement until all pods list it."""
    *others, lost = cluster.pods.values()
    cluster.node.ip(f"route add blackhole {lost.address}")
    lost.space.ip("link set eth0 down")
    lost.process.kill()
    cluster.stage.expect_status(others, lost.name, "failed", 30)
    began = time.monotonic()
    cluster.replace(lost.name)
    cluster.expect_converged()
    return time.monotonic() - began


def restart_of_all_pods(cluster):
    pods = list(cluster.pods.values())
    pods[0].do("kv", "set", "key", "kept")
    for pod in pods:
        pod.process.send_signal(getattr(signal, dockerfile_settings()["StopSignal"]))
    for pod in pods:
        pod.process.wait(pod.spec["terminationGracePeriodSeconds"])
    for pod in pods:
        cluster.replace(pod.name)
    cluster.expect_converged()
    for pod in cluster.pods.values():
        cluster.stage.wait("the key is kept", lambda: ("kept" in (seen := pod.do("kv", "list")), seen), 10)


@check(120, {"ipv4": (False,), "ipv6-only": (True,)})
def chart_survives_cold_start_update_and_lost_node(stage, ipv6):
    cluster = Cluster(stage, ipv6)
    cold_start(cluster)
    rolling_update(cluster)
    seconds = lost_node(cluster)
    expect(seconds < 2 + SLACK_SECONDS, f"the replacement took {seconds:.1f} s")
    restart_of_all_pods(cluster)
    return f"the lost pod was replaced in {seconds:.1f} s"


@check(30)
def chart_passes_lint_and_rejects_invalid_values(stage):
    linted = helm(stage, "lint", "--strict")
    expect_equal(linted.returncode, 0, f"helm lint: {linted.stdout}")
    for setting, text in {
        "replica=5": "replica",
        "config.packet_size=9000": "packet_size",
        "config.encrypt_key=x": "Secret",
    }.items():
        done = helm(stage, "template", "gossip", f"--set={setting}")
        expect(done.returncode != 0 and text in done.stderr, f"{setting} is not rejected: {done.stderr}")
    ephemeral = render(stage, "--set=persistence.enabled=false")["StatefulSet"]["spec"]
    expect({"name": "state", "emptyDir": {}} in ephemeral["template"]["spec"]["volumes"], "no volume for the state")
    objects = render(stage)
    template = objects["StatefulSet"]["spec"]["template"]
    expect_equal(objects["Service"]["spec"]["selector"], template["metadata"]["labels"], "the Service's selector")
    expect(
        render(stage, "--set=config.detect=5s")["StatefulSet"]["spec"]["template"] != template,
        "a new configuration restarts no pod",
    )

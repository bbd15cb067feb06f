"""Installs and operates the Helm chart on a one-node Kubernetes cluster, as docs/guides/kubernetes.md describes."""
import base64
import hashlib
import json
import re
import secrets

from harness import check, expect, expect_equal, new_key
from helm_chart import CHART
from kubernetes_cluster import BUSYBOX, NODE, Cluster

SECONDS = 150  # the same for all checks, so that they run in this order and each cluster starts once
TIMEOUT = "--timeout=150s"
AGENTS = "--selector=app.kubernetes.io/name=starling"
PODS = ["starling-0", "starling-1", "starling-2"]
NO_VOLUMES = {"enabled": False}


class Namespace:
    """A Kubernetes namespace with the chart's Secret. It is deleted when the check ends."""

    def __init__(self, stage, family="ipv4", pod_security="restricted", name=None):
        self.stage, self.cluster = stage, Cluster.shared(stage, family)
        self.name, self.key = name or f"test-{secrets.token_hex(3)}", new_key()
        self.prefix = ["kubectl", f"--namespace={self.name}"]
        self.create("v1", "Namespace", self.name, labels={"pod-security.kubernetes.io/enforce": pod_security})
        stage.at_end(lambda: self.kubectl("delete", "namespace", self.name, "--wait=false"))
        stage.at_end(self._save_logs)
        self.tokens = {name: secrets.token_hex(32) for name in ("read-token", "write-token")}
        self.create("v1", "Secret", "starling", stringData=self.tokens | {"keyring": json.dumps([self.key])})
        self.cluster.retry(*self.prefix, "get", "serviceaccount/default")

    def _save_logs(self):
        (self.stage.directory / "events").write_text(self.kubectl("get", "pods,events", "--output=wide"))
        (self.stage.directory / "agents").write_text(self.logs())

    def logs(self):
        return self.kubectl("logs", AGENTS, "--prefix", "--tail=-1", "--ignore-errors")

    def kubectl(self, *words):
        return self.cluster.do(*self.prefix, *words)

    def _file(self, name, value):
        file = self.stage.directory / f"{name}.json"
        file.write_text(json.dumps(value))
        return file

    def create(self, version, kind, name, labels=None, **fields):
        item = {"apiVersion": version, "kind": kind, "metadata": {"name": name, "labels": labels}} | fields
        self.kubectl("create", "--filename", self._file(f"{kind}-{name}", item))

    def create_volumes(self):
        """Creates a local volume for each pod of the StatefulSet, because the cluster has no provisioner."""
        on_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}
        for pod in PODS:
            name = f"{self.name}-{pod}"
            self.cluster.do("mkdir", f"/var/lib/{name}")
            spec = {
                "accessModes": ["ReadWriteOnce"],
                "capacity": {"storage": "1Gi"},
                "claimRef": {"namespace": self.name, "name": f"state-{pod}"},
                "local": {"path": f"/var/lib/{name}"},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
            }
            self.create("v1", "PersistentVolume", name, spec=spec)

    def update_secret(self, entry, value):
        self.kubectl("patch", "secret/starling", "--patch", f"stringData: {{{entry}: '{json.dumps(value)}'}}")

    def install(self, release="starling", **values):
        """Installs or upgrades a release, and waits for its rollout."""
        file = self._file(release, values | {"image": {"repository": "docker.io/library/starling"}})
        self.cluster.do("helm", "upgrade", "--install", release, CHART, f"--namespace={self.name}", f"--values={file}")
        self.kubectl("rollout", "status", f"{values.get('kind', 'StatefulSet')}/{release}", TIMEOUT)

    def pods(self):
        """Returns the agents' pods by name."""
        items = json.loads(self.kubectl("get", "pods", AGENTS, "--output=json"))["items"]
        return {item["metadata"]["name"]: item for item in items}

    def wait_ready(self, *pods):
        for pod in pods:
            self.cluster.retry(*self.prefix, "wait", "--for=condition=Ready", f"pod/{pod}")

    def starling(self, pod, *words):
        return self.kubectl("exec", pod, "--", "starling", *words)

    def expect_output(self, pod, command, pattern):
        self.stage.wait(
            f"{command} in {pod} prints {pattern}",
            lambda: (re.search(pattern, seen := self.starling(pod, *command.split())), " ".join(seen.split())),
            10,
        )

    def expect_converged(self):
        """Waits until every pod of the StatefulSet is ready, and lists every pod as alive at its current address."""
        self.wait_ready(*PODS)
        rows = [rf"(?=.*{name} +\[?{pod['status']['podIP']}\]?:7946 +alive)" for name, pod in self.pods().items()]
        for pod in PODS:
            self.expect_output(pod, "members", "(?s)" + "".join(rows))

    def store_value(self, pod=PODS[0]):
        self.starling(pod, "kv", "set", "key", "kept")

    def expect_value(self, pods=PODS):
        for pod in pods:
            self.expect_output(pod, "kv list", "kept")


class Application:
    """An unprivileged pod that uses the HTTP API through a Service."""

    def __init__(self, space, service):
        self.space, self.url = space, f"http://{service}:7380"
        security = {
            "runAsNonRoot": True,
            "runAsUser": 1000,
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "seccompProfile": {"type": "RuntimeDefault"},
        }
        containers = [{"name": "application", "image": BUSYBOX, "securityContext": security}]
        space.create("v1", "Pod", "application", spec={"containers": containers, "terminationGracePeriodSeconds": 1})
        space.wait_ready("application")
        self.wget = [*space.prefix, "exec", "application", "--", "wget", "-qO-"]
        space.cluster.retry(*self.wget, f"{self.url}/readyz")

    def request(self, token, path, body=None):
        """Returns the body of the response, or an error message with its status."""
        options = [f"--header=Authorization: Bearer {self.space.tokens[token]}"] if token else []
        if body:
            options += ["--header=Content-Type: application/json", f"--post-data={json.dumps(body)}"]
        done = self.space.cluster.run(*self.wget, *options, self.url + path)
        return done.stdout + done.stderr

    def expect_publishes(self):
        """Sends an event, and waits until every agent has received it."""
        response = self.request("write-token", "/v1/event", {"name": "deploy", "payload": "v42"})
        agents = len(self.space.pods())
        self.space.stage.wait(
            f"{agents} agents receive the event",
            lambda: ((seen := self.space.logs().count("user-event: deploy")) == agents, (seen, response)),
            10,
        )


@check(SECONDS)
def application_publishes_only_with_write_token(stage):
    space = Namespace(stage)
    space.install(persistence=NO_VOLUMES)
    space.expect_converged()
    application = Application(space, "starling-api")
    application.expect_publishes()
    for token, path, body, text in [
        ("read-token", "/v1/members", None, PODS[2]),
        ("read-token", "/v1/event", {"name": "denied"}, " 403 "),
        (None, "/v1/members", None, " 401 "),
    ]:
        response = application.request(token, path, body)
        expect(text in response, f"{path} with {token}: expected {text!r} in {response!r}")


@check(SECONDS)
def daemon_set_serves_its_node_and_keeps_data(stage):
    space = Namespace(stage, pod_security="privileged")
    space.install(kind="DaemonSet", persistence={"chownImage": BUSYBOX}, priorityClassName="system-node-critical")
    [(first, pod)] = space.pods().items()
    expect(pod["spec"]["priority"] > 0, "the priority class does not apply")
    space.store_value(first)
    space.kubectl("rollout", "restart", "daemonset/starling")
    space.kubectl("rollout", "status", "daemonset/starling", TIMEOUT)
    [second] = space.pods().keys() - {first}
    space.expect_value([second])

    # The cluster has one node, so the Service gets an agent of a second release as its endpoint on another node.
    space.install("starling-remote", replicas=1, persistence=NO_VOLUMES, join=[f"starling.{space.name}.svc"])
    space.create(
        "discovery.k8s.io/v1",
        "EndpointSlice",
        "remote",
        labels={"kubernetes.io/service-name": "starling-api"},
        addressType="IPv4",
        ports=[{"name": "http", "port": 7380}],
        endpoints=[{"addresses": [space.pods()["starling-remote-0"]["status"]["podIP"]], "nodeName": "node-2"}],
    )
    application = Application(space, "starling-api")
    application.expect_publishes()
    for _ in range(10):
        expect_equal(json.loads(application.request("read-token", "/v1/agent"))["name"], NODE, "the responding agent")


@check(SECONDS)
def drain_evicts_one_pod_and_keeps_kv_store(stage):
    space = Namespace(stage)
    space.install(persistence=NO_VOLUMES)
    space.store_value()
    original = f"original={space.name}"
    space.kubectl("label", "pods", AGENTS, original)
    stage.at_end(lambda: space.kubectl("uncordon", NODE))
    done = space.cluster.run(
        "kubectl", "drain", NODE, f"--pod-selector={original}", "--delete-emptydir-data", "--timeout=12s"
    )
    expect("disruption budget" in done.stderr, f"no eviction was refused: {done.stdout + done.stderr}")
    space.kubectl("uncordon", NODE)
    space.expect_converged()
    expect_equal(len(space.kubectl("get", "pods", "-l", original, "--output=name").split()), 2, "the remaining pods")
    space.expect_value()


def fingerprint(key):
    return "sha256:" + hashlib.sha256(base64.b64decode(key)).hexdigest()[:16]


@check(SECONDS)
def key_rotation_survives_new_pods_with_empty_volumes(stage):
    space = Namespace(stage)
    space.install(persistence=NO_VOLUMES)
    space.store_value()
    old, new = space.key, new_key()
    for flag in ("-install", "-use"):
        done = space.cluster.run(*space.prefix, "exec", PODS[0], "--", "starling", "keys", flag, new)
        output = done.stdout + done.stderr
        expect(done.returncode != 0 and "key queries are disabled" in output, f"keys {flag} is not refused: {output}")
    for step, keys in enumerate([[old, new], [new, old], [new]]):
        space.update_secret("keyring", keys)
        # The new pod is one step ahead of its peers until the kubelet updates their volumes.
        space.kubectl("delete", "pod", PODS[1])
        space.expect_converged()
        space.kubectl("annotate", "pods", AGENTS, "--overwrite", f"keyring={step}")
        for pod in PODS:
            space.expect_output(pod, "info", "key_fingerprints = " + r"\W+".join(map(fingerprint, keys)) + r"\n")
    space.expect_value()
    expect("EventMemberFailed" not in space.logs(), "a member failed during the rotation")


@check(SECONDS)
def args_check_passes_without_shell(stage):
    """The definition is in the Secret, which tests its optional configuration files too."""
    space = Namespace(stage)
    service = {"name": "web", "port": 80, "check": {"args": ["/usr/bin/starling", "version"], "interval": "1s"}}
    space.update_secret("services.json", {"services": [service]})
    space.install(kind="DaemonSet", persistence=NO_VOLUMES)
    space.expect_output("daemonset/starling", "services", r":80 +up")


@check(SECONDS)
def cold_start_does_not_wait_for_dns_cache(stage):
    """In this namespace, the headless Service has no address. Without a volume, a new first pod knows no peer either."""
    space = Namespace(stage, name="outdated-dns")
    space.install(persistence=NO_VOLUMES)
    space.expect_converged()
    expect("Failed to resolve starling.outdated-dns" in space.logs(), "the headless Service was resolved")
    space.store_value()
    space.kubectl("delete", "pod", PODS[0])
    space.expect_converged()
    space.expect_value()


def update_without_dns(space):
    """An unreachable DNS server is the worst case of an outdated DNS cache."""
    rule = "type filter hook input priority 0; meta l4proto { tcp, udp } th dport 53 reject;"
    space.cluster.do("nft", f"add table inet outage; add chain inet outage input {{ {rule} }}")
    try:
        space.install(config={"tags": {"revision": "2"}})
    finally:
        space.cluster.do("nft", "delete table inet outage")
    space.expect_output(PODS[0], "members", "(?s)(revision=2.*){3}")
    expect(f"EventMemberLeave: {PODS[0]}" in space.logs(), f"{PODS[0]} did not leave")


def replace_failed_pod(space):
    address = space.pods()[PODS[2]]["status"]["podIP"]
    space.cluster.do("kill", "-STOP", space.cluster.do("pgrep", "-f", f" -bind={address} ").strip())
    space.expect_output(PODS[0], "members", rf"{PODS[2]} .* failed")
    space.kubectl("delete", "pod", PODS[2], "--now")


def restart_all_pods(space):
    space.kubectl("scale", "statefulset/starling", "--replicas=0")
    space.stage.wait("all pods stop", lambda: (not (seen := list(space.pods())), seen), 30)
    space.kubectl("scale", "statefulset/starling", f"--replicas={len(PODS)}")


@check(SECONDS, {"ipv4": ("ipv4",), "ipv6-only": ("ipv6",)})
def kv_store_survives_update_failure_and_restart(stage, family):
    space = Namespace(stage, family)
    space.create_volumes()
    space.install()
    space.expect_converged()
    space.store_value()
    for disrupt in (update_without_dns, replace_failed_pod, restart_all_pods):
        disrupt(space)
        space.expect_converged()
        space.expect_value()

"""Lints and renders the Helm chart. kubernetes_chart.py runs it on a cluster."""
import json
import shutil

try:
    import yaml
except ImportError:
    yaml = None

from harness import ROOT, check, expect, expect_equal, needs

CHART = ROOT / "docs/examples/kubernetes"
WORKLOADS = {kind: (kind,) for kind in ("StatefulSet", "DaemonSet")}


def helm(stage, command, *settings):
    needs(shutil.which("helm"), "helm is not installed")
    values = ",".join(["image.repository=registry.example/starling", *settings])
    return stage.run(["helm", *command.split(), CHART, "--namespace=infra", f"--set={values}"])


def render(stage, *settings):
    """Returns the chart's objects by kind and the suffix of their name, such as Service-api."""
    needs(yaml, "Python has no YAML (python3-yaml)")
    done = helm(stage, "template gossip", *settings)
    expect_equal(done.returncode, 0, f"helm template: {done.stderr}")
    return {
        item["kind"] + item["metadata"]["name"].removeprefix("gossip-starling"): item
        for item in yaml.safe_load_all(done.stdout)
    }


@check(30)
def chart_rejects_invalid_values(stage):
    for setting, text in {
        "replica=5": "replica",
        "kind=Deployment": "kind",
        "config.packet_size=9000": "packet_size",
        "config.encrypt_key=x": "Secret",
        "config.key_queries=true": "Secret",
    }.items():
        done = helm(stage, "template gossip", setting)
        expect(done.returncode != 0 and text in done.stderr, f"{setting} is not rejected: {done.stderr}")


@check(30, WORKLOADS)
def chart_passes_lint_and_applies_values(stage, kind):
    linted = helm(stage, "lint --strict", f"kind={kind}")
    expect_equal(linted.returncode, 0, f"helm lint: {linted.stdout}")
    objects = render(stage, f"kind={kind}")
    template = objects[kind]["spec"]["template"]
    for service in ("Service", "Service-api"):
        expect_equal(objects[service]["spec"]["selector"], template["metadata"]["labels"], f"the selector of {service}")
    expect_equal("PodDisruptionBudget" in objects, kind == "StatefulSet", "a disruption budget exists")

    objects = render(
        stage, f"kind={kind}", "persistence.enabled=false", "disruptionBudget.enabled=false", "httpWrites=false"
    )
    changed = objects[kind]["spec"]["template"]
    expect({"name": "state", "emptyDir": {}} in changed["spec"]["volumes"], "no volume for the state")
    expect("initContainers" not in changed["spec"], "a container runs as root without a hostPath")
    expect("PodDisruptionBudget" not in objects, "the disruption budget remains")
    expect("http_auth_file" not in json.loads(objects["ConfigMap"]["data"]["config.json"]), "writes remain enabled")
    expect(changed["metadata"] != template["metadata"], "a new configuration restarts no pod")

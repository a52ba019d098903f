"""What the chart's tests against the API server share."""

from containers import REPOSITORY, WORK, attempt, run, until
from control_plane import api, create

CHART = REPOSITORY / "deploy/helm/dunlin"
NAMESPACE = "push"
REQUIRED = ["--set=image.repository=localhost/dunlin,image.tag=test,existingSecret=dunlin"]
HELM = ["helm", "--namespace", NAMESPACE]


def helm(*words):
    result = attempt(*HELM, *words)
    assert result.returncode == 0 and "warning" not in result.stderr.lower(), result.stderr
    return result.stdout


def previous_chart(commit=None):
    """Unpacks the chart of a commit, by default that of the previous release."""
    commit = commit or (REPOSITORY / "tests/release/previous_release").read_text().strip()
    folder = WORK / f"chart-{commit}"
    folder.mkdir(exist_ok=True)
    run("git", "-C", REPOSITORY, "archive", f"--output={folder}.tar", f"{commit}:deploy/helm/dunlin")
    run("tar", "-xf", f"{folder}.tar", "-C", folder)
    return folder


def define_kind(kind):
    """Only the kind: the Prometheus Operator's own schema is not here."""
    group, plural = "monitoring.coreos.com", f"{kind.lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}}
    spec["versions"] = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    definition = {"metadata": {"name": f"{plural}.{group}"}, "spec": spec}
    create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    until(f"{kind} is known", lambda: api(f"/apis/{group}/v1/{plural}")[0] == 200)


def create_namespace():
    """It admits only pods that meet the restricted Pod Security Standard."""
    labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
    create("/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": labels}})
    define_kind("ServiceMonitor")
    define_kind("PrometheusRule")

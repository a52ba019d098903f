"""Installs the chart, and does to it what docs/kubernetes.md describes. tests/platform/helm starts this."""

import contextlib
import json
import os
import re
import ssl
import threading
import time
import urllib.request

import yaml
from containers import REPOSITORY, ROOT, WORK, attempt, run, start_network, unpack_image, until
from control_plane import api, create, get, start_control_plane
from kubelet import ZONE, Kubelet

CHART = REPOSITORY / "deploy/helm/dunlin"
NAMESPACE = "push"
SECRETS = {}
REQUIRED = ["--set=image.repository=localhost/dunlin,image.tag=test,existingSecret=dunlin"]
HELM = ["helm", "--namespace", NAMESPACE]
OPTIONAL = {
    "drainSeconds": 1,
    "voters": {"persistence": {"enabled": False}, "nodeSelector": {"a": "b"}, "tolerations": [{"operator": "Exists"}]},
    "edges": {"env": [{"name": "DUNLIN_LOG_LEVEL", "value": "info"}], "podAnnotations": {"a": "b"}},
    "image": {"pullSecrets": ["registry"]},
    "config": {
        "client": {"connection_limit": 1000000},
        "namespaces": [{"name": "", "history_size": 100000, "history_ttl": "1h", "force_recovery": True}],
    },
    "ingress": {"enabled": True, "className": "any", "host": "push.example", "tlsSecret": "certificate"},
    "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
}


def check_values():
    run("helm", "lint", "--strict", CHART, *REQUIRED)
    documented = re.search(r"```yaml\n(.*?)```", (REPOSITORY / "docs/kubernetes.md").read_text(), re.S)[1]
    assert "kind: Ingress" in run("helm", "template", CHART, "--values=-", input=documented)
    assert "existingSecret" in attempt("helm", "template", CHART).stderr
    for wrong in ("voters.count=2", "voters.cuont=3", "config.voters=3", "config.store.dir=/a", "ingress.enabled=true"):
        refused = attempt("helm", "template", CHART, *REQUIRED, f"--set={wrong}")
        assert "schema" in refused.stderr, f"{wrong} was accepted"
    parts = yaml.safe_load_all(run("helm", "template", "r" * 53, CHART, *REQUIRED))
    assert max(len(part["metadata"]["name"]) for part in parts) <= 46, "an edge's name would be cut"
    print("the schema refuses wrong values")


def prepare_namespace():
    """It admits only pods that meet the restricted Pod Security Standard."""
    labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
    create("/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": labels}})
    keygen = ["chroot", ROOT, "/usr/bin/dunlin", "keygen"]
    SECRETS["DUNLIN_CLUSTER_KEY"] = run(*keygen).strip()
    SECRETS["DUNLIN_API_KEY"] = run(*keygen, "--secret").strip()
    SECRETS["DUNLIN_TOKEN_HMAC_SECRET"] = run(*keygen, "--secret").strip()
    lines = "".join(f"{name}={value}\n" for name, value in SECRETS.items())
    run("kubectl", "-n", NAMESPACE, "create", "secret", "generic", "dunlin", "--from-env-file=/dev/stdin", input=lines)
    # Only the kind: the operator's own schema is not here.
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {"group": "monitoring.coreos.com", "scope": "Namespaced"}
    spec["names"] = {"kind": "ServiceMonitor", "plural": "servicemonitors"}
    spec["versions"] = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    definition = {"metadata": {"name": "servicemonitors.monitoring.coreos.com"}, "spec": spec}
    create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
    until("ServiceMonitor is known", lambda: api("/apis/monitoring.coreos.com/v1/servicemonitors")[0] == 200)


def helm(*words):
    result = attempt(*HELM, *words)
    assert result.returncode == 0 and "warning" not in result.stderr.lower(), result.stderr
    return result.stdout


def is_settled(release, voters, edges):
    wanted = {f"statefulsets/{release}-voter": voters} | ({f"deployments/{release}-edge": edges} if edges else {})
    kubelet.running("voter")  # raises the stand-in's error
    for path, count in wanted.items():
        found = get(f"/apis/apps/v1/namespaces/{NAMESPACE}/{path}")
        status = found["status"]
        counts = {status.get(key) for key in ("replicas", "readyReplicas", "updatedReplicas")}
        if status.get("observedGeneration") != found["metadata"]["generation"] or counts != {count}:
            return False
    return len(kubelet.running("voter")) == voters and len(kubelet.running("edge")) == edges


def settle(voters, edges, release="dunlin"):
    until(f"{voters} voters and {edges} edges are ready", lambda: is_settled(release, voters, edges), 240)


def status_of(pod):
    with urllib.request.urlopen(pod.url("admin", "/status"), timeout=10) as response:
        return json.load(response)


def call(method, body, service="dunlin", trust=None):
    """Calls the API at any endpoint of the client service, until one succeeds."""
    results = []

    def succeeds():
        for address in [at for name, at in kubelet.endpoints() if name == service]:
            url = f"{'https' if trust else 'http'}://{address}:8000/api/{method}"
            request = urllib.request.Request(url, json.dumps(body).encode(), {"X-API-Key": SECRETS["DUNLIN_API_KEY"]})
            with contextlib.suppress(OSError, KeyError), urllib.request.urlopen(request, timeout=5, context=trust) as r:
                results.append(json.load(r)["result"])
                return True
        return False

    until(f"{method} succeeds", succeeds)
    return results[0]


@contextlib.contextmanager
def nothing_is_lost(channel):
    """Publishes meanwhile. Afterwards, the history must be exactly what was acknowledged, in one epoch."""
    done, acknowledged, failures = threading.Event(), [], []

    def publish():
        try:
            while not done.wait(0.2):
                number = len(acknowledged) + 1
                body = {"channel": channel, "data": number, "idempotency_key": f"{channel}{number}"}
                acknowledged.append(call("publish", body))
        except Exception as error:  # the test's own thread reports it
            failures.append(error)

    thread = threading.Thread(target=publish, daemon=True)
    thread.start()
    until("a publish is acknowledged", lambda: acknowledged)
    yield
    done.set()
    thread.join()
    assert not failures, failures
    history = call("history", {"channel": channel, "limit": -1})
    numbers = list(range(1, len(acknowledged) + 1))
    assert [(p["offset"], p["epoch"]) for p in acknowledged] == [(n, history["epoch"]) for n in numbers]
    assert [p["data"] for p in history["publications"]] == numbers
    print(f"{channel}: all {len(numbers)} publishes are there, in one epoch")


def check_install():
    (WORK / "values.json").write_text(json.dumps(OPTIONAL))
    helm("install", "dunlin", CHART, *REQUIRED, "--values", WORK / "values.json")
    settle(3, 2)  # the second edge comes from the autoscaler
    voters, edges = kubelet.running("voter"), kubelet.running("edge")
    until("the edges are edges", lambda: all(status_of(pod)["role"] == "edge" for pod in edges))
    assert status_of(edges[0])["cluster"]["names"] == [pod.name for pod in voters]
    assert [voter.get("zone") or None for voter in status_of(voters[0])["voters"]] == [ZONE, None, None]
    for service, pods in {"dunlin": edges, "dunlin-voter": voters, "dunlin-admin": voters + edges}.items():
        wanted = {(service, pod.address) for pod in pods}
        until(f"{service} has its pods", lambda s=service, w=wanted: {e for e in kubelet.endpoints() if e[0] == s} == w)
    print(voters[0].exec("dunlin", "status"), end="")


def evict(name):
    body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    return api(f"{kubelet.path}/{name}/eviction", "POST", body)[0]


def check_eviction():
    kubelet.held = {"dunlin-voter-0"}
    until("one voter may be evicted", lambda: evict("dunlin-voter-0") == 201)
    until("it has stopped", lambda: len(kubelet.running("voter")) == 2)
    assert evict("dunlin-voter-1") == 429, "the budget lets a second voter go"
    kubelet.held = set()
    settle(3, 2)


def check_rolling_update():
    old, stopped = kubelet.running("voter") + kubelet.running("edge"), []

    def others_have_state(pod):
        if "-voter-" in pod.name:
            stopped.append(pod.name)
            for other in kubelet.running("voter"):
                assert status_of(other)["cluster"]["spare"] == 1, f"{pod.name} stops too soon for {other.name}"

    kubelet.before_stop = others_have_state
    kubelet.held = {"dunlin-voter-2"}
    helm("upgrade", "dunlin", CHART, "--reuse-values", "--set=config.client.ping_interval=20s")
    until("the first voter has stopped", lambda: len(kubelet.running("voter")) == 2)
    time.sleep(3)  # nothing may happen
    assert stopped == ["dunlin-voter-2"]
    kubelet.held = set()
    settle(3, 2)
    kubelet.before_stop = lambda _pod: None
    assert stopped == [f"dunlin-voter-{n}" for n in (2, 1, 0)]
    assert not {pod.address for pod in old} & {pod.address for pod in kubelet.pods.values()}


def run_printed(text, voters):
    """Runs the command that the chart has printed, which must lead to so many voters."""
    name, command = re.search(r"exec (\S+) -- (dunlin voters set [\w,-]+)", text).groups()
    (pod,) = (pod for pod in kubelet.running("voter") if pod.name == name)
    pod.exec(*command.split())
    until(f"there are {voters} voters", lambda: len(status_of(pod)["cluster"]["names"]) == voters)


def check_resize():
    notes = helm("upgrade", "dunlin", CHART, "--reuse-values", "--set=voters.count=5")
    settle(5, 2)
    run_printed(notes, 5)
    shrink = ["upgrade", "dunlin", CHART, "--reuse-values", "--set=voters.count=3"]
    refused = attempt(*HELM, *shrink)
    assert refused.returncode != 0, "voters may be stopped while they vote"
    run_printed(refused.stderr, 3)
    helm(*shrink, "--set=voters.shrunkTo=3")
    settle(3, 2)


def make_certificate():
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-noenc", "-subj", "/CN=push.example"]
    run("openssl", "req", "-x509", *key, "-keyout", "key.pem", "-out", "cert.pem", cwd=WORK)
    run("kubectl", "-n", NAMESPACE, "create", "secret", "tls", "tls", "--cert=cert.pem", "--key=key.pem", cwd=WORK)
    trust = ssl.create_default_context(cafile=WORK / "cert.pem")
    trust.check_hostname = False
    return trust


def check_volumes():
    """Default voters, without edges and with TLS. All of them are killed at once."""
    helm("uninstall", "dunlin")
    until("all pods are gone", lambda: not kubelet.running("voter") + kubelet.running("edge"))
    through = {"service": "kept-dunlin", "trust": make_certificate()}
    helm("install", "kept", CHART, *REQUIRED, "--set=edges.enabled=false,tlsSecret=tls,service.type=LoadBalancer")
    settle(3, 0, "kept-dunlin")
    before = call("publish", {"channel": "news", "data": "before"}, **through)
    kubelet.cut_power(kubelet.running("voter"))
    history = call("history", {"channel": "news", "limit": -1}, **through)
    assert history["epoch"] == before["epoch"], history
    assert [p["data"] for p in history["publications"]] == ["before"]
    settle(3, 0, "kept-dunlin")
    print("with volumes and TLS: all voters were killed, and came back at new addresses with their history")


os.umask(0o022)
check_values()
image = unpack_image()
start_network()
start_control_plane()
prepare_namespace()
kubelet = Kubelet(NAMESPACE, image)
try:
    check_install()
    with nothing_is_lost("eviction"):
        check_eviction()
    with nothing_is_lost("update"):
        check_rolling_update()
    with nothing_is_lost("resize"):
        check_resize()
    check_volumes()
except BaseException:
    for failed in kubelet.all[-8:]:
        print(f"--- {failed.name} {failed.address}:", *failed.log().splitlines()[-20:], sep="\n")
    print(attempt("kubectl", "-n", NAMESPACE, "get", "pods,statefulsets,deployments").stdout, kubelet.error or "")
    raise
finally:
    kubelet.lock.acquire()
    for left in kubelet.pods.values():
        left.remove()
print("no kubelet ran: tests/platform/kubelet.py started the pods")

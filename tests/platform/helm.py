"""Installs the chart, and does to it what docs/kubernetes.md describes. tests/platform/helm starts this."""

import contextlib
import json
import os
import re
import shutil
import ssl
import subprocess
import threading
import time
import urllib.request

import yaml
from containers import REPOSITORY, ROOT, WORK, attempt, host_of, run, start_network, unpack_image, until
from control_plane import api, create, get, start_control_plane
from kubelet import ZONE, Kubelet

CHART = REPOSITORY / "deploy/helm/dunlin"
NAMESPACE = "push"
SECRETS = {}
REQUIRED = ["--set=image.repository=localhost/dunlin,image.tag=test,existingSecret=dunlin"]
HELM = ["helm", "--namespace", NAMESPACE]
OPTIONAL = {
    "drainSeconds": 1,
    "clientDrainSeconds": 1,
    "stopWaitSeconds": 2,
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


def check_drain_time():
    def stops(*values):
        parts = yaml.safe_load_all(run("helm", "template", CHART, *REQUIRED, *values))
        pods = {p["kind"]: p["spec"]["template"]["spec"] for p in parts if p["kind"] in ("Deployment", "StatefulSet")}
        drains = "--set=client.drain_time=30s"
        return {k: (drains in p["containers"][0]["args"], p["terminationGracePeriodSeconds"]) for k, p in pods.items()}

    assert stops() == {"Deployment": (True, 60), "StatefulSet": (False, 60)}
    assert stops("--set=edges.enabled=false") == {"StatefulSet": (True, 90)}
    in_config = attempt("helm", "template", CHART, *REQUIRED, "--set=config.client.drain_time=5m")
    assert "set clientDrainSeconds" in in_config.stderr


def check_values():
    run("helm", "lint", "--strict", CHART, *REQUIRED)
    documented = re.search(r"```yaml\n(.*?)```", (REPOSITORY / "docs/kubernetes.md").read_text(), re.S)[1]
    assert "kind: Ingress" in run("helm", "template", CHART, "--values=-", input=documented)
    assert "existingSecret" in attempt("helm", "template", CHART).stderr
    for wrong in ("voters.count=2", "voters.cuont=3", "config.voters=3", "config.store.dir=/a", "ingress.enabled=true"):
        refused = attempt("helm", "template", CHART, *REQUIRED, f"--set={wrong}")
        assert "schema" in refused.stderr, f"{wrong} was accepted"
    no_volumes = "--set=voters.stopped=true,voters.persistence.enabled=false"
    assert "would lose their history" in attempt("helm", "template", CHART, *REQUIRED, no_volumes).stderr
    check_drain_time()
    parts = yaml.safe_load_all(run("helm", "template", "r" * 53, CHART, *REQUIRED))
    assert max(len(part["metadata"]["name"]) for part in parts) <= 46, "an edge's name would be cut"
    print("the schema refuses wrong values")


def check_names_and_families():
    chosen = "--set=clusterDomain=corp.test.,service.ipFamilyPolicy=PreferDualStack,config.client.listen=0.0.0.0:8000"
    for more, domain, client in (([], "cluster.local", ":8000"), ([chosen], "corp.test", "0.0.0.0:8000")):
        text = run("helm", "template", CHART, *REQUIRED, *more)
        assert text.count(f".svc.{domain}.:7946\n") == 2, "a search domain could capture the join name"
        assert ("ipFamilyPolicy: PreferDualStack" in text) == bool(more)
        (files,) = (part["data"] for part in yaml.safe_load_all(text) if part["kind"] == "ConfigMap")
        config = yaml.safe_load(files["dunlin.yaml"])
        assert (config["admin"]["listen"], config["client"]["listen"]) == (":7948", client)
    print("the join name is absolute, and the listeners serve both families")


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
            url = f"{'https' if trust else 'http'}://{host_of(address)}:8000/api/{method}"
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
    for pod in old[:3]:
        assert pod.hook_output.startswith(f"{pod.name} may stop"), pod.hook_output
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
    uninstall("dunlin")
    through = {"service": "kept-dunlin", "trust": make_certificate()}
    values = "--set=edges.enabled=false,tlsSecret=tls,service.type=LoadBalancer,clientDrainSeconds=1"
    helm("install", "kept", CHART, *REQUIRED, values)
    settle(3, 0, "kept-dunlin")
    before = call("publish", {"channel": "news", "data": "before"}, **through)
    kubelet.cut_power(kubelet.running("voter"))
    history = call("history", {"channel": "news", "limit": -1}, **through)
    assert history["epoch"] == before["epoch"], history
    assert [p["data"] for p in history["publications"]] == ["before"]
    settle(3, 0, "kept-dunlin")
    print("with volumes and TLS: all voters were killed, and came back at new addresses with their history")


def run_documented(phrase):
    """Gives a shell the block of docs/data-directory.md that has this phrase."""
    page = (REPOSITORY / "docs/data-directory.md").read_text()
    (block,) = (block for block in re.findall(r"```sh\n(.*?)```", page, re.S) if phrase in block)
    options = {"cwd": WORK, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "timeout": 300}
    return subprocess.run(["sh"], input=block, check=False, **options)


def expect_history(data):
    """Asks every peer, and returns the epoch."""
    epochs, headers = set(), {"X-API-Key": SECRETS["DUNLIN_API_KEY"]}
    for pod in kubelet.running("voter") + kubelet.running("edge"):
        body = json.dumps({"channel": "news", "limit": -1}).encode()
        request = urllib.request.Request(pod.url("client", "/api/history"), body, headers)
        with urllib.request.urlopen(request, timeout=10) as response:
            history = json.load(response)["result"]
        assert [p["data"] for p in history["publications"]] == data, f"{pod.name} has another history"
        epochs.add(history["epoch"])
    (epoch,) = epochs
    return epoch


def install_with_volumes():
    values = ["--values", WORK / "values.json", "--set=voters.persistence.enabled=true"]
    helm("install", "dunlin", CHART, *REQUIRED, *values)
    settle(3, 2)


def uninstall(release):
    helm("uninstall", release)
    until("all pods are gone", lambda: not kubelet.running("voter") + kubelet.running("edge"))


def restore(data):
    """Returns the new epoch."""
    restored = run_documented("voters.stopped=true")
    assert restored.returncode == 0 and restored.stdout.count("restored /var/lib/dunlin") == 3, restored.stdout
    settle(3, 2)
    until("the idle pods are gone", lambda: not kubelet.running("volume"))
    return expect_history(data)


def check_refused_backup(data, epoch):
    """With a backup that is cut, the voters stay stopped, and can then go on as they were."""
    backup = WORK / "dunlin.backup"
    whole = backup.read_bytes()
    backup.write_bytes(whole[:-1])
    refused = run_documented("voters.stopped=true")
    assert refused.returncode == 1 and "cut short" in refused.stdout, refused.stdout
    assert not kubelet.running("voter") and "ALL VOTERS ARE STOPPED" in refused.stdout
    until("the edges are not ready", lambda: not any(pod.ready for pod in kubelet.running("edge")))
    start = ["upgrade", "dunlin", CHART, "--reuse-values", "--set=voters.stopped=false"]
    assert "can cost the majority" in attempt(*HELM, *start, "--set=voters.count=1").stderr
    helm(*start)
    settle(3, 2)
    assert expect_history(data) == epoch
    backup.write_bytes(whole)


def check_backup_and_restore():
    run("kubectl", "config", "set-context", "--current", f"--namespace={NAMESPACE}")
    (WORK / "deploy").symlink_to(REPOSITORY / "deploy")
    install_with_volumes()
    saved = [f"{number} {'x' * 50_000}" for number in range(20)]
    for data in saved:
        epoch = call("publish", {"channel": "news", "data": data})["epoch"]
    taken = run_documented("kubectl exec dunlin-voter-0")
    assert taken.returncode == 0 and "intact" in taken.stdout, taken.stdout
    assert (WORK / "dunlin.backup").stat().st_mode & 0o777 == 0o600
    call("publish", {"channel": "news", "data": "later"})
    (WORK / "dunlin.backup").rename(WORK / "elsewhere")
    assert run_documented("voters.stopped=true").returncode != 0 and is_settled("dunlin", 3, 2), "no backup, no stop"
    (WORK / "elsewhere").rename(WORK / "dunlin.backup")
    check_refused_backup([*saved, "later"], epoch)

    edges = kubelet.running("edge")
    assert restore(saved) != epoch
    assert kubelet.running("edge") == edges
    assert call("publish", {"channel": "news", "data": "next"})["offset"] == len(saved) + 1
    print("the manual's commands take a backup, refuse a cut one, and take voters and edges back to a whole one")

    uninstall("dunlin")
    run("kubectl", "delete", "persistentvolumeclaims", "--all")
    shutil.rmtree(WORK / "claims")
    install_with_volumes()
    call("publish", {"channel": "news", "data": "in the new cluster"})
    restore(saved)
    print("the same commands restore a new installation on new volumes")


os.umask(0o022)
check_values()
check_names_and_families()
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
    uninstall("kept")
    check_backup_and_restore()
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

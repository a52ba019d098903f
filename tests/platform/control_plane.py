"""etcd, kube-apiserver and kube-controller-manager, on the test's own loopback, and a client for them."""

import json
import os
import secrets
import ssl
import subprocess
import urllib.error
import urllib.request

from containers import DEADLINE_S, IPV6, WORK, run, until

SERVER = "https://127.0.0.1:6443"
FOLDER = WORK / "control"
TOKEN = secrets.token_hex(16)
CONTROLLERS = (
    "statefulset,deployment,replicaset,serviceaccount,endpointslice,disruption,"
    "horizontalpodautoscaling,garbagecollector,pvc-protection"
)


def api(path, method="GET", body=None):
    """Returns the status and the parsed reply. A PATCH is a merge patch."""
    kind = "merge-patch+json" if method == "PATCH" else "json"
    headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": f"application/{kind}"}
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(SERVER + path, data, headers, method=method)
    trust = ssl.create_default_context(cafile=FOLDER / "apiserver.crt")
    try:
        with urllib.request.urlopen(request, timeout=DEADLINE_S, context=trust) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        # Until a new kind of resource is served, its path gets a 404 in plain text.
        is_json = error.headers.get_content_type() == "application/json"
        return error.code, json.load(error) if is_json else {"message": error.read().decode()}


def get(path):
    status, reply = api(path)
    assert status == 200, f"{path}: {reply}"
    return reply


def create(path, body):
    status, reply = api(path, "POST", body)
    assert status == 201, f"{path}: {reply}"


def launch(program, **options):
    words = [f"--{name.replace('_', '-')}={value}" for name, value in options.items()]
    with (FOLDER / f"{program}.log").open("w") as log:
        return subprocess.Popen([program, *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def serves(server):
    assert server.poll() is None, (FOLDER / "kube-apiserver.log").read_text()[-3000:]
    try:
        return api("/api/v1/namespaces/default")[0] == 200
    except OSError:
        return False


def start_control_plane():
    """Its processes end with the test's namespaces. Helm and kubectl find it by KUBECONFIG."""
    FOLDER.mkdir()
    os.environ.update(no_proxy="*", NO_PROXY="*", HOME=str(FOLDER), KUBECONFIG=str(FOLDER / "config"))
    key = FOLDER / "accounts.key"
    run("openssl", "genrsa", "-out", key, "2048")
    (FOLDER / "tokens").write_text(f"{TOKEN},admin,1,system:masters\n")
    launch("etcd", data_dir=FOLDER / "etcd")
    server = launch(
        "kube-apiserver",
        etcd_servers="http://127.0.0.1:2379",
        cert_dir=FOLDER,
        bind_address="127.0.0.1",
        advertise_address="::1" if IPV6 else "127.0.0.1",
        endpoint_reconciler_type="none",
        token_auth_file=FOLDER / "tokens",
        service_account_key_file=key,
        service_account_signing_key_file=key,
        service_account_issuer=SERVER,
        service_cluster_ip_range="fd96::/112" if IPV6 else "10.96.0.0/24",
        # The WebSocket of `kubectl exec` then reaches the node as it is, and not as SPDY.
        feature_gates="TranslateStreamCloseWebsocketRequests=false",
    )
    until("the API server is up", lambda: serves(server))
    authority = f"--certificate-authority={FOLDER / 'apiserver.crt'}"
    run("kubectl", "config", "set-cluster", "test", f"--server={SERVER}", authority)
    run("kubectl", "config", "set-credentials", "admin", f"--token={TOKEN}")
    run("kubectl", "config", "set-context", "test", "--cluster=test", "--user=admin")
    run("kubectl", "config", "use-context", "test")
    launch(
        "kube-controller-manager",
        kubeconfig=FOLDER / "config",
        controllers=CONTROLLERS,
        leader_elect="false",
        secure_port=0,
    )

"""What the chart refuses in its values, what it warns of, and the way to it from Centrifugo. helm_api.py runs this."""

import base64
import json
import os
import re

import yaml
from containers import REPOSITORY, WORK, attempt, run
from control_plane import get
from helm_common import CHART, HELM, NAMESPACE, REQUIRED, helm
from helm_files import BIN, SCHEMA

SECRET = "5f0c7a52-8d1e-4b7b-a0c3-6e2f91d4b8aa"
# Keys of each kind. Whether a value is right is for dunlind to say; none is out of range.
SAMPLES = {
    "client.metrics": ["none", "NONE", "nonee", "", 1, "${WORD}", "no${END}"],
    "client.tls.ktls": [False, "off", "False", "auto", True],
    "token.leeway": [0, "00", "1m 30s", "1.5 min ", ".5s", "${NUMBER}s", "banana", 30, "30", "1M", "auto"],
    "edge.cache_memory": ["auto", "1.5 gib", "64M", "70000000B", "lots", 70000000, "1GiBs"],
    "client.max_per_user": [0, 1000000, "10_000", "7", -1, 1.5, "auto", True],
    "workers": ["auto", "many"],
    "client.compression": [True, "YES", "off", 1, "0", 2, "ture"],
    "log.level": ["WARN", "warning", "debug", "trace"],
}


def nested(key, value):
    first, _, rest = key.partition(".")
    return {first: nested(rest, value) if rest else value}


def template(values, *options):
    return attempt(*HELM, "template", "dunlin", CHART, *REQUIRED, "--values=-", *options, input=json.dumps(values))


def file_in(manifest):
    (data,) = (part["data"] for part in yaml.safe_load_all(manifest) if part["kind"] == "ConfigMap")
    return data["dunlin.yaml"]


def ask_dunlind(config, variables):
    return attempt(BIN / "dunlind", "--config=/dev/stdin", "--print-config", input=config, env=variables)


def check_values_of_config():
    variables = {"WORD": "all", "END": "ne", "NUMBER": "5"}
    for key, samples in SAMPLES.items():
        for sample in samples:
            rendered = template({"config": nested(key, sample)})
            accepted = rendered.returncode == 0
            assert accepted or key.split(".")[-1] in rendered.stderr, rendered.stderr
            asked = ask_dunlind(file_in(rendered.stdout) if accepted else json.dumps(nested(key, sample)), variables)
            assert accepted == (asked.returncode == 0), (key, sample, rendered.stderr, asked.stderr)
    assert "history_ttl" in template({"config": {"namespaces": [{"name": "", "history_ttl": "banana"}]}}).stderr
    print("the chart and dunlind agree on words, durations, sizes, numbers and switches")


def check_routes():
    mqtt = {
        "namespace": "@mqtt",
        "to_kafka": [{"name": "gps", "filter": "cars/+/gps", "topic": "gps", "key": "{level:2}", "direct": True}],
        "from_kafka": [{"name": "commands", "topic": "commands", "to": "cars/{key}/command", "expiry": "1d"}],
    }
    config = {"kafka": {"brokers": ["kafka:9092"]}, "namespaces": [{"name": "@mqtt"}], "mqtt": mqtt}
    rendered = template({"config": config})
    assert rendered.returncode == 0, rendered.stderr
    asked = ask_dunlind(file_in(rendered.stdout), {})
    assert "{level:2}" in asked.stdout and "cars/{key}/command" in asked.stdout, asked.stderr
    print("routes reach dunlind with the braces of their templates")


def check_fields_of_kubernetes():
    for wrong in ("edges.resources.limit", "voters.resources.limits.memroy", "podSecurityContext.runAsUsr"):
        assert wrong.split(".")[-1] in template(nested(wrong, 1)).stderr, wrong
    limits = {"example.com/card": 1, "hugepages-2Mi": "2Mi", "ephemeral-storage": "1Gi", "memory": None}
    right = template({"edges": {"resources": {"limits": limits}}, "podSecurityContext": {"runAsUser": None}})
    assert right.returncode == 0, right.stderr
    known = get("/openapi/v3/api/v1")["components"]["schemas"]
    for ours, theirs in {"resources": "ResourceRequirements", "podSecurityContext": "PodSecurityContext"}.items():
        assert set(SCHEMA["definitions"][ours]["properties"]) == set(
            known[f"io.k8s.api.core.v1.{theirs}"]["properties"]
        )
    print("resources and podSecurityContext take exactly the API server's fields")


def warnings_of(values):
    """Returns the comments in the manifest, and checks that the notes and `helm lint` say the same."""
    release = "test-release"  # the name that `helm lint` gives it
    (WORK / "warned.json").write_text(json.dumps(values))
    text = helm("install", release, CHART, *REQUIRED, "--dry-run=client", "--values", WORK / "warned.json")
    manifest, notes = text.split("\nNOTES:\n")
    comments = re.sub(r"(?m)^ *# ", "", "".join(re.findall(r"(?m)^ *# WARNING.*\n(?: *#.*\n)*", manifest)))
    assert comments.strip() == "".join(notes.partition("WARNING")[1:]).strip(), text
    linted = attempt(*HELM, "lint", "--strict", CHART, *REQUIRED, "--values", WORK / "warned.json")
    logged = [json.loads(message) for message in re.findall(r'message=("WARNING.*")', linted.stderr)]
    assert linted.returncode == 0 and " ".join(logged).split() == comments.split(), linted.stderr
    return comments


def check_warnings():
    config = {
        "cluster": {"key": SECRET},
        "client": {"tls": {"key_pem": SECRET}},
        "api": {"key": SECRET, "keys": {"shop": SECRET, "crm_file": "/crm", "mail": "${MAIL}"}},
        "token": {"hmac_secret": 1234567890123456, "hmac_secret_previous": "$${ESCAPED}"},
        "backend": {"key": SECRET, "static_headers": {"X-Auth": SECRET, "Authorization": "Bearer ${TOKEN}"}},
        "kafka": {"librdkafka": {"sasl.password": SECRET, "sasl.username": "app", "ssl.key.password.file": "/key"}},
    }
    config["backend"] |= {"connect_url": f"http://app/?v=2&ApiKey={SECRET}", "rpc_url": "http://app/key?v=2"}
    config["token"]["jwks_url"] = f"https://ann:{SECRET}@login/keys"
    warned = warnings_of({"config": config})
    secrets = "api.key api.keys.shop backend.connect_url backend.key backend.static_headers.X-Auth client.tls.key_pem"
    secrets += " cluster.key kafka.librdkafka.sasl.password token.hmac_secret token.hmac_secret_previous token.jwks_url"
    assert re.findall(r"config\.(\S+)", warned) == secrets.split() and SECRET not in warned, warned
    assert not warnings_of({"config": {"api": {"key": "${KEY}", "keys": None}, "token": None}})
    for count, scaling in ((12, {}), (12, {"max": 8}), (10, {})):
        assert f"cannot scale, and there are always {count}" in warnings_of(
            {"edges": {"count": count, "autoscaling": scaling}}
        )
    for scaling in ({"max": 13}, {"enabled": False}):
        assert not warnings_of({"edges": {"count": 12, "autoscaling": scaling}})
    print("the notes, the manifest and lint warn of secrets in config, and of edges that cannot scale")


def check_import():
    """Runs the manual's commands, and gives dunlind what a pod would get."""
    folder = WORK / "import"
    folder.mkdir()
    (folder / "deploy").symlink_to(REPOSITORY / "deploy")
    connect = {"enabled": True, "endpoint": f"http://app/connect?key={SECRET}"}
    connect["http"] = {"static_headers": {"X-Auth": SECRET}}
    config = {"client": {"proxy": {"connect": connect}}, "channel": {"namespaces": [{"name": "no", "presence": True}]}}
    (folder / "values.yaml").write_text(json.dumps({"existingSecret": "old", "config": config}))
    (folder / "my-values.yaml").write_text("image: {repository: localhost/dunlin, tag: test}")
    old = {"apiKey": f"api-{SECRET}", "tokenHmacSecretKey": f"{SECRET}\n"}
    (folder / "secrets.yaml").write_text(
        json.dumps({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "old"}, "stringData": old})
    )
    blocks = re.findall(r"```sh\n(.*?)```", (REPOSITORY / "docs/reference/importer.md").read_text(), re.S)
    (block,) = (block for block in blocks if "helm install" in block)
    run("kubectl", "config", "set-context", "--current", f"--namespace={NAMESPACE}")
    printed = run("sh", "-e", input=block, cwd=folder, env=os.environ | {"PATH": f"{BIN}:{os.environ['PATH']}"})
    manifest = helm("get", "manifest", "dunlin")
    assert SECRET not in manifest and "WARNING" not in printed + manifest
    data = get(f"/api/v1/namespaces/{NAMESPACE}/secrets/dunlin")["data"]
    variables = {name: base64.b64decode(value).decode() for name, value in data.items()}
    assert [variables["DUNLIN_API_KEY"], variables["DUNLIN_TOKEN_HMAC_SECRET"]] == list(old.values())
    asked = ask_dunlind(file_in(manifest), variables)
    assert asked.returncode == 0 and "x-auth: hidden" in asked.stdout, asked.stdout + asked.stderr
    assert yaml.safe_load(file_in(manifest))["namespaces"] == [{"name": ""}, {"name": "no", "presence": True}]
    helm("uninstall", "dunlin")
    run("kubectl", "delete", "secret", "dunlin")
    print("the manual's import puts Centrifugo's secrets into the Secret, and none into the ConfigMap")

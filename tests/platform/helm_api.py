"""What the chart renders, and what a real API server makes of it. No pod runs. tests/platform/helm starts this."""

import copy
import json
import re

import yaml
from containers import IPV6, REPOSITORY, WORK, attempt, run, until
from control_plane import api, create, get, start_control_plane
from helm_common import CHART, HELM, NAMESPACE, REQUIRED, create_namespace, helm, previous_chart
from helm_config import check_fields_of_kubernetes, check_import, check_routes, check_values_of_config, check_warnings
from helm_files import EVERY_VALUE, changed_by, value_at

APPS = f"/apis/apps/v1/namespaces/{NAMESPACE}"
BEFORE_MQTT = "456406fb"  # release 0.3.0
BEFORE_POLICY = "f263adf9"  # the last chart without the values for platform teams
INGRESS = "--set=ingress.enabled=true,ingress.host=push.example"


def render(kind, *values):
    parts = yaml.load_all(helm("template", "dunlin", CHART, *REQUIRED, *values), yaml.CSafeLoader)
    return next(part for part in parts if part["kind"] == kind)


def refusal(*words):
    result = attempt(*HELM, *words)
    assert result.returncode != 0, f"{words} was accepted"
    return result.stderr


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
    documented = re.search(r"```yaml\n(.*?)```", (REPOSITORY / "docs/run/kubernetes.md").read_text(), re.S)[1]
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


def check_refusals():
    for wrong, says in {
        "config.client.alowed_origins={a}": "alowed_origins",
        "config.clients.metrics=none": "clients",
        "config.client.tls.crt=a": "crt",
        "config.namespaces[0].name=a,config.namespaces[0].history_sise=1": "history_sise",
        "config.store.max_memory={1,2}": "max_memory",
        "image.digest=latest": "digest",
        "image.tag=": "tag",
        r"podLabels.app\.kubernetes\.io/name=other": "podLabels",
        "service.loadBalancerSourceRanges={192.0.2.0/24}": "unless service.type is LoadBalancer",
        "service.nodePort=30000": "needs service.type",
        "serviceAccount.annotations.a=b": "without serviceAccount.create",
        "prometheusRule.enabled=true": "needs serviceMonitor.enabled",
        "prometheusRule.enabled=true,serviceMonitor.enabled=true,prometheusRule.disabled={Typo}": "no alert Typo",
    }.items():
        assert says in refusal("template", CHART, *REQUIRED, f"--set={wrong}"), wrong
    print("misspelt keys of config, and values without an effect, are refused")


def check_mqtt():
    def ports(*values):
        """Returns what the Service, the edges and the policy's rule for clients have beyond their usual ports."""
        parts = list(yaml.safe_load_all(helm("template", "dunlin", CHART, *REQUIRED, *values)))
        spec = {part["kind"]: part.get("spec") for part in parts if part["metadata"]["name"] != "dunlin-voter"}
        (service,) = (part for part in parts if (part["kind"], part["metadata"]["name"]) == ("Service", "dunlin"))
        (container,) = spec["Deployment"]["template"]["spec"]["containers"]
        return (
            {port["targetPort"]: port["port"] for port in service["spec"]["ports"][1:]},
            {port["name"]: port["containerPort"] for port in container["ports"][4:]},
            [port["port"] for port in spec["NetworkPolicy"]["ingress"][1]["ports"][1:]],
        )

    on = "--set=config.mqtt.namespace=@mqtt"
    assert ports() == ports(on, "--set=config.mqtt.listen=none") == ({}, {}, [])
    assert ports(on) == ({"mqtt": 1883}, {"mqtt": 1883}, [1883])
    more = "--set=config.mqtt.listen=[::]:1900,config.mqtt.tls_listen=:8883,config.mqtt.proxy_protocol=:8884"
    published = {"mqtt": 1900, "mqtt-tls": 8883}
    assert ports(on, more) == (published, published | {"mqtt-proxy": 8884}, [1900, 8884, 8883])
    notes = helm("install", "dunlin", CHART, *REQUIRED, "--dry-run=client", on, more).split("\nNOTES:\n")[1]
    assert f"mqtts://dunlin.{NAMESPACE}.svc:8883\n" in notes, notes
    print("the ports of MQTT follow config, and are closed without it")


def check_documented_examples():
    pages = "".join((REPOSITORY / page).read_text() for page in ("docs/run/kubernetes.md", "docs/reference/chart.md"))
    examples = re.findall(r"```yaml\n(.*?)```", pages, re.S)
    for example in examples:
        (WORK / "example.yaml").write_text(example)
        apply_dry(helm("template", "example", CHART, *REQUIRED, "--values", WORK / "example.yaml"))
    print(f"the API server accepts the manual's {len(examples)} examples")


def check_ingress():
    def paths(*values):
        return {path["path"] for path in render("Ingress", INGRESS, *values)["spec"]["rules"][0]["http"]["paths"]}

    public = {"/connection", "/emulation", "/events", "/poll", "/healthz"}
    assert paths() == public
    assert paths("--set=ingress.api=true") == public | {"/api"}
    assert paths("--set=config.client.path_prefix=/rt") == public | {f"/rt{path}" for path in public}
    assert "/events" not in paths("--set=config.client.path_prefix=/events"), "that publishes /events/api"
    print("the Ingress leaves /api out unless asked")


def check_cloud_balancers():
    def parts(*values):
        text = helm("template", "dunlin", CHART, *REQUIRED, *values)
        return {(part["kind"], part["metadata"]["name"]): part for part in yaml.load_all(text, yaml.CSafeLoader)}

    plain = parts(INGRESS)

    def annotations(kind, *values):
        rendered = parts(INGRESS, *values)
        for pods in (("Deployment", "dunlin-edge"), ("StatefulSet", "dunlin-voter")):
            assert rendered[pods] == plain[pods], f"{values} changes the pods"
        return rendered[kind, "dunlin"]["metadata"].get("annotations", {})

    def own(kind, entries):
        return f"--set-json={kind}.annotations={json.dumps(entries)}"

    on_gke, link = "--api-versions=cloud.google.com/v1/BackendConfig", "cloud.google.com/backend-config"
    for google in (on_gke, own("ingress", {"kubernetes.io/ingress.class": "gce-internal"})):
        name = json.loads(annotations("Service", google)[link])["default"]
        assert parts(INGRESS, google)["BackendConfig", name]["spec"]["healthCheck"] == {"requestPath": "/healthz"}
    mine = {link: '{"default": "mine"}'}
    assert annotations("Service", on_gke, own("service", mine)) == mine
    traefik = "--set=ingress.className=traefik"
    for other in ([INGRESS], [on_gke], [INGRESS, on_gke, traefik], [INGRESS, on_gke, own("service", mine)]):
        assert ("BackendConfig", "dunlin") not in parts(*other), other

    azure, aws = "appgw.ingress.kubernetes.io/health-probe-", "alb.ingress.kubernetes.io/"
    probe = {f"{azure}path": "/healthz", f"{azure}port": "8000"}
    assert annotations("Ingress", "--set=ingress.className=azure-application-gateway") == probe
    for mine in ({"kubernetes.io/ingress.class": "azure/application-gateway"}, {f"{azure}interval": "5"}):
        assert annotations("Ingress", own("ingress", mine)) == mine | probe
    assert annotations("Ingress", "--set=ingress.className=alb") == {f"{aws}healthcheck-path": "/healthz"}
    for mine in ({f"{azure}port": "7948"}, {f"{aws}success-codes": "404"}):
        assert annotations("Ingress", own("ingress", mine)) == mine
    assert annotations("Ingress", traefik) == annotations("Service", traefik) == {}
    print("the balancers of Google, Azure and AWS get a health check, unless the user has defined one")


def check_probes_and_image():
    def container(kind, *values):
        return render(kind, *values)["spec"]["template"]["spec"]["containers"][0]

    def readiness(kind, *values):
        return container(kind, *values)["readinessProbe"]["httpGet"]["path"]

    assert (readiness("Deployment"), readiness("StatefulSet")) == ("/readyz?for=any", "/readyz")
    assert readiness("StatefulSet", "--set=edges.enabled=false") == "/readyz?for=any"
    assert readiness("Deployment", "--set=service.keepKafkaPods=false") == "/readyz"
    digest = f"sha256:{'0' * 64}"
    assert container("Deployment", f"--set=image.tag=,image.digest={digest}")["image"] == f"localhost/dunlin@{digest}"


def check_autoscaler():
    def memory(*values):
        metrics = render("HorizontalPodAutoscaler", *values)["spec"]["metrics"]
        return [metric["containerResource"]["target"]["averageValue"] for metric in metrics[1:]]

    spec = render("HorizontalPodAutoscaler", "--set=edges.count=12")["spec"]
    assert (spec["minReplicas"], spec["maxReplicas"]) == (12, 12)
    assert memory() == ["1572864Ki"]
    for limit in ("4096M", "4096000000", "4.096e9"):
        assert memory(f"--set=edges.resources.limits.memory={limit}") == ["3000000Ki"]
    assert memory("--set=edges.autoscaling.memoryPercent=0") == memory("--set=edges.resources.limits=null") == []


def check_alerts():
    """They are those of deploy/alerts.yaml, and see only their own release."""
    spec = render("PrometheusRule", "--set=prometheusRule.enabled=true,serviceMonitor.enabled=true")["spec"]
    (WORK / "rules.yaml").write_text(json.dumps(spec))
    own = f'job="dunlin-admin",namespace="{NAMESPACE}"'
    for rule in spec["groups"][0]["rules"]:
        assert rule["expr"].count("dunlin_") == rule["expr"].count(own), rule
        rule["expr"] = rule["expr"].replace(f"{{{own}}}", "").replace(f"{own},", "")
        assert (rule["labels"].pop("namespace"), rule["labels"].pop("dunlin")) == (NAMESPACE, "dunlin")
    assert spec == yaml.safe_load((REPOSITORY / "deploy/alerts.yaml").read_text())
    states = {own: "0x9", 'job="dunlin-admin",namespace="other"': "1x9"}
    series = [{"series": f"dunlin_ready{{{labels}}}", "values": values} for labels, values in states.items()]
    firing = {"expr": 'count(ALERTS{alertname="DunlinNoPeerServes",alertstate="firing"})', "eval_time": "5m"}
    firing["exp_samples"] = [{"labels": "{}", "value": 1}]
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [firing]}
    (WORK / "test.yaml").write_text(json.dumps({"rule_files": ["rules.yaml"], "tests": [test]}))
    run("promtool", "test", "rules", "test.yaml", cwd=WORK)
    print("the PrometheusRule has the alerts, and a healthy release does not hide another's outage")


def apply_dry(manifest):
    strictly = ["--validate=strict", "--warnings-as-errors"]
    run("kubectl", "apply", "--server-side", "--dry-run=server", *strictly, "-f", "-", input=manifest)


def values_options(*documents):
    for number, values in enumerate(documents):
        (WORK / f"values{number}.json").write_text(json.dumps(values))
    return [f"--values={WORK}/values{number}.json" for number in range(len(documents))]


def check_effects(*documents):
    """Without any one value of the last document, the chart renders something else, or refuses."""
    whole = helm("template", "every", CHART, *values_options(*documents))
    for path in changed_by(documents[-1]):
        less = copy.deepcopy(documents[-1])
        del value_at(less, path[:-1])[path[-1]]
        without = attempt(*HELM, "template", "every", CHART, *values_options(*documents[:-1], less))
        assert without.stdout != whole, f"{'.'.join(path)} has no effect"
    return whole


def check_pod(pod, role):
    """The values for all pods come first, and those of the role win."""
    spec, both = pod["spec"], ["all", role]
    peer = spec["containers"][0]
    for found in (pod["metadata"]["labels"], pod["metadata"]["annotations"], spec["nodeSelector"]):
        assert (found["whose"], found["all"]) == (role, "true")
    assert (spec["serviceAccountName"], spec["priorityClassName"]) == ("peers", role)
    assert pod["metadata"]["labels"]["team"] == "web" and set(spec["affinity"]) == {"podAffinity", "podAntiAffinity"}
    assert [toleration["key"] for toleration in spec["tolerations"][:2]] == both
    assert [container["name"] for container in spec["containers"]] == ["dunlin", *both]
    assert [container["name"] for container in spec["initContainers"]] == [f"init-{name}" for name in both]
    for found in (spec["volumes"], peer["volumeMounts"]):
        assert [volume["name"] for volume in found if volume["name"] in both] == both
    assert peer["args"][-2:] == [f"--set=zone={name}" for name in both]
    assert [source["configMapRef"]["name"] for source in peer["envFrom"][1:]] == both
    variables = {variable["name"]: variable["value"] for variable in peer["env"] if "value" in variable}
    assert variables == {"CLIENTS": "1000", "WHOSE": role, "DUNLIN_ZONE": role}
    assert peer["image"] == f"registry.example/dunlin:7@{EVERY_VALUE[0]['image']['digest']}"


def check_every_value():
    first, *others = EVERY_VALUE
    if IPV6:
        first["service"]["ipFamilies"] = ["IPv6"]
    for name in ("all", "voters", "edges"):
        create("/apis/scheduling.k8s.io/v1/priorityclasses", {"metadata": {"name": name}, "value": 1})
    create(f"/api/v1/namespaces/{NAMESPACE}/serviceaccounts", {"metadata": {"name": "peers"}})  # a dry run makes none
    for documents in ([first], *([first, other] for other in others)):
        apply_dry(check_effects(*documents))
    api(f"/api/v1/namespaces/{NAMESPACE}/serviceaccounts/peers", "DELETE")

    helm("install", "every", CHART, *values_options(first))
    pods = f"/api/v1/namespaces/{NAMESPACE}/pods?labelSelector=app.kubernetes.io/name=push"
    until("the API server has admitted five voters and four edges", lambda: len(get(pods)["items"]) == 9)
    for pod in get(pods)["items"]:
        check_pod(pod, pod["metadata"]["labels"]["app.kubernetes.io/component"] + "s")
    scaler = get(f"/apis/autoscaling/v2/namespaces/{NAMESPACE}/horizontalpodautoscalers/realtime-edge")["spec"]
    assert scaler["metrics"][2]["pods"]["target"]["averageValue"] == "2M"
    policy = get(f"/apis/networking.k8s.io/v1/namespaces/{NAMESPACE}/networkpolicies/realtime")["spec"]
    ports = [[port["port"] for port in rule["ports"]] for rule in policy["ingress"][1:]]
    assert ports == [[8000, 8001], [7948], [9100]]
    helm("uninstall", "every")
    print("every value has an effect, and the API server accepts them all")


def upgrade(release, *values):
    helm("upgrade", release, CHART, "--reuse-values", *values)


def edges_of(release):
    return get(f"{APPS}/deployments/{release}-dunlin-edge")["spec"]["replicas"]


def check_upgrade(release, chart, mode):
    """--reuse-values brings none of the new defaults along, so the templates must know them."""

    def identities():
        paths = (f"statefulsets/{release}-dunlin-voter", f"deployments/{release}-dunlin-edge")
        return [get(f"{APPS}/{path}")["metadata"]["uid"] for path in paths]

    values = [*REQUIRED, INGRESS, "--set=serviceMonitor.enabled=true"]
    values.append("--set=config.client.forwarded_header=none")  # the first chart had another default
    helm("install", release, chart, mode, *values)
    before = identities()
    upgrade(release)
    reused = helm("get", "manifest", release)
    helm("upgrade", release, CHART, "--reset-values", *values)
    assert helm("get", "manifest", release) == reused, "a template's default differs from values.yaml"
    assert identities() == before
    assert "empty volumes" in refusal("upgrade", release, CHART, "--reuse-values", "--set=fullnameOverride=other")
    helm("uninstall", release)


def check_turning_the_autoscaler_on(release, mode):
    """With count=1, the autoscaler cannot hide a reset to one edge by raising the number again."""
    fixed = "--set=edges.autoscaling.enabled=false,edges.count=6"
    helm("install", release, previous_chart(BEFORE_POLICY), mode, *REQUIRED, fixed)
    upgrade(release, "--set=edges.autoscaling.enabled=true,edges.count=1")
    assert edges_of(release) == 6
    upgrade(release)
    assert edges_of(release) == 6
    api(f"{APPS}/deployments/{release}-dunlin-edge/scale", "PATCH", {"spec": {"replicas": 8}})  # as the autoscaler does
    for _ in range(2):
        upgrade(release)
        assert edges_of(release) == 8
    takes_back = ["--force-conflicts"] if mode.endswith("true") else []
    upgrade(release, "--set=edges.autoscaling.enabled=false,edges.count=3", *takes_back)
    assert edges_of(release) == 3
    helm("uninstall", release)


def check_every_shrink_is_guarded():
    helm("install", "twice", CHART, *REQUIRED, "--set=voters.count=5")
    shrink = ["upgrade", "twice", CHART, "--reuse-values", "--set=voters.count=3"]
    assert "can cost the majority" in refusal(*shrink)
    helm(*shrink, "--set=voters.shrunkTo=3")
    upgrade("twice", "--set=voters.count=5")
    upgrade("twice", "--set", re.search(r"upgrade of its own: --set (\S+)\. ", refusal(*shrink))[1])
    assert "can cost the majority" in refusal(*shrink)
    helm(*shrink, "--set=voters.shrunkTo=3")
    assert get(f"{APPS}/statefulsets/twice-dunlin-voter")["spec"]["replicas"] == 3
    print("a second shrink needs its own confirmation")


check_values()
check_names_and_families()
check_mqtt()
check_refusals()
check_ingress()
check_cloud_balancers()
check_probes_and_image()
check_autoscaler()
check_alerts()
start_control_plane()
create_namespace()
check_values_of_config()
check_routes()
check_fields_of_kubernetes()
check_warnings()
check_import()
check_every_value()
check_documented_examples()
for name, apply_mode in {"server": "--server-side=true", "client": "--server-side=false"}.items():
    check_upgrade(f"{name}-released", previous_chart(), apply_mode)
    check_upgrade(f"{name}-older", previous_chart(BEFORE_MQTT), apply_mode)
    check_upgrade(f"{name}-later", previous_chart(BEFORE_POLICY), apply_mode)
    check_turning_the_autoscaler_on(name, apply_mode)
    print(f"{apply_mode}: earlier charts upgrade in place, and turning the autoscaler on stops no edge")
check_every_shrink_is_guarded()

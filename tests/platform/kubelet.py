"""A stand-in for the scheduler, the kubelet and the cluster's DNS, for the pods of one namespace.

It runs each pod with runc, exactly as the API server describes it, under an address that no pod had before. It
asks the pod's probes and reports the result, so the real controllers decide what happens next. It ignores
resources and the seccomp profile, and replaces a pod where a kubelet would restart its container.
A volume claim is a folder, which any number of pods can mount.
"""

import base64
import json
import os
import re
import signal
import subprocess
import threading
import time
import urllib.request
from pathlib import Path

from containers import GATEWAY, NETWORK, ROOT, RUNC, WORK, attempt, host_of, on_network, run
from control_plane import api, create, get
from kubelet_exec import serve_exec
from kubelet_policy import firewall_of

NODE = "node"
ZONE = "zone-a"


class Pod:
    def __init__(self, described, number, image):
        self.described, self.image = described, image
        self.name, self.namespace = described["metadata"]["name"], described["metadata"]["namespace"]
        self.spec = described["spec"]
        (self.container,) = self.spec["containers"]
        self.id = f"{WORK.name}-{number}"  # it names a cgroup, so it must be unique on this machine
        self.link, self.address = f"pod{number}", f"{NETWORK}{number}"
        self.bundle = WORK / self.link
        self.process = self.ready = self.stop_at = None
        self.started = self.signalled = False
        self.alive_at = 0.0  # when the last liveness probe that passed began
        self.hook, self.hook_output = None, ""
        self.firewall = None

    def read(self, kind, name):
        found = get(f"/api/v1/namespaces/{self.namespace}/{kind}/{name}")["data"]
        if kind == "secrets":
            return {key: base64.b64decode(value).decode() for key, value in found.items()}
        return found

    def variables(self):
        metadata = self.described["metadata"]
        fields = {f"metadata.labels['{key}']": value for key, value in metadata["labels"].items()}
        fields["metadata.name"] = self.name
        found = {}
        for source in self.container.get("envFrom", []):
            found |= self.read("secrets", source["secretRef"]["name"])
        for variable in self.container.get("env", []):
            source = variable.get("valueFrom", {})
            if "fieldRef" in source:
                value = fields.get(source["fieldRef"]["fieldPath"], "")
            elif "secretKeyRef" in source:
                value = self.read("secrets", source["secretKeyRef"]["name"])[source["secretKeyRef"]["key"]]
            else:
                value = variable["value"]
            found[variable["name"]] = value
        return found

    def volume(self, name):
        """The volume's folder, which belongs to root and to the pod's fsGroup."""
        (volume,) = (v for v in self.spec["volumes"] if v["name"] == name)
        group = self.spec["securityContext"]["fsGroup"]
        if "persistentVolumeClaim" in volume:
            folder = WORK / "claims" / self.namespace / volume["persistentVolumeClaim"]["claimName"]
            if not folder.exists():
                (folder / "lost+found").mkdir(parents=True)
                os.chown(folder, 0, group)
                folder.chmod(0o2775)
            return folder
        source = volume.get("configMap") or volume["secret"]
        kind, key = ("configmaps", "name") if "configMap" in volume else ("secrets", "secretName")
        folder = self.bundle / name
        (folder / "..data").mkdir(parents=True)
        for file, text in self.read(kind, source[key]).items():
            path = folder / "..data" / file
            path.write_text(text)
            os.chown(path, 0, group)
            path.chmod(source["defaultMode"])
            (folder / file).symlink_to(f"..data/{file}")
        return folder

    def write_spec(self):
        run("runc", "spec", cwd=self.bundle)
        spec = json.loads((self.bundle / "config.json").read_text())
        variables, user = self.variables(), self.spec["securityContext"]
        limits = self.container["securityContext"]
        arguments = [re.sub(r"\$\((\w+)\)", lambda m: variables[m[1]], a) for a in self.container.get("args", [])]
        assert limits["capabilities"] == {"drop": ["ALL"]}
        spec["process"].update(
            terminal=False,
            user={"uid": user["runAsUser"], "gid": user["runAsGroup"], "additionalGids": [user["fsGroup"]]},
            args=[*self.container.get("command", self.image["Entrypoint"]), *arguments],
            env=[*self.image["Env"], *(f"{name}={value}" for name, value in variables.items())],
            noNewPrivileges=not limits["allowPrivilegeEscalation"],
            capabilities={},
            rlimits=[],
        )
        spec["root"] = {"path": str(ROOT), "readonly": limits["readOnlyRootFilesystem"]}
        spec["hostname"] = self.name
        resolver = self.bundle / "resolv.conf"
        search = f"{self.namespace}.svc.cluster.local svc.cluster.local cluster.local"
        resolver.write_text(f"search {search}\nnameserver {GATEWAY}\noptions ndots:5\n")
        mounts = [("/etc/resolv.conf", resolver, True)]
        wanted = self.container.get("volumeMounts", [])
        mounts += [(m["mountPath"], self.volume(m["name"]), m.get("readOnly")) for m in wanted]
        for target, source, read_only in mounts:
            options = ["bind", "ro" if read_only else "rw"]
            spec["mounts"].append({"destination": target, "source": str(source), "options": options})
        for namespace in spec["linux"]["namespaces"]:
            if namespace["type"] == "network":
                namespace["path"] = f"/run/netns/{self.link}"
        (self.bundle / "config.json").write_text(json.dumps(spec))

    def start(self):
        self.bundle.mkdir()
        self.write_spec()
        run("ip", "netns", "add", self.link)
        veth = ["type", "veth", "peer", "name", "eth0", "netns", self.link]
        run("ip", "link", "add", self.link, "up", "master", "containers", *veth)
        run("ip", "-n", self.link, "address", "add", *on_network(self.address), "dev", "eth0")
        for device in ("lo", "eth0"):
            run("ip", "-n", self.link, "link", "set", device, "up")
        with (self.bundle / "log").open("w") as log:
            words = [*RUNC, "run", "--bundle", self.bundle, self.id]
            self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def set_firewall(self, rules):
        if rules != self.firewall:
            run("ip", "netns", "exec", self.link, "nft", "-f", "-", input=rules)
            self.firewall = rules

    def is_running(self):
        return '"running"' in attempt(*RUNC, "state", self.id).stdout

    def url(self, port, path):
        (number,) = (p["containerPort"] for p in self.container["ports"] if p["name"] == port)
        return f"http://{host_of(self.address)}:{number}{path}"

    def passes(self, probe):
        if probe not in self.container:
            return self.is_running()
        asks = self.container[probe]["httpGet"]
        try:
            with urllib.request.urlopen(self.url(asks["port"], asks["path"]), timeout=10):
                return True
        except OSError:
            return False

    def stop_gently(self):
        """Returns whether the pod has ended."""
        if self.stop_at is None:
            hook = self.container.get("lifecycle", {}).get("preStop", {"sleep": {"seconds": 0}})
            self.stop_at = time.monotonic() + hook.get("sleep", {"seconds": 0})["seconds"]
            if "exec" in hook:
                words = [*RUNC, "exec", self.id, *hook["exec"]["command"]]
                self.hook = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
        if self.hook and not self.signalled:
            if self.hook.poll() is None:
                assert time.monotonic() < self.stop_at + self.spec["terminationGracePeriodSeconds"], "the hook hangs"
                return False
            self.hook_output = self.hook.communicate()[0]
        if not self.signalled and time.monotonic() >= self.stop_at:
            self.signalled = True
            run(*RUNC, "kill", self.id, "TERM")
        if "command" in self.container:  # no peer, so it may need the SIGKILL with which its removal begins
            return time.monotonic() >= self.stop_at + self.spec["terminationGracePeriodSeconds"]
        assert self.process.poll() in (None, 0), f"{self.name} ended with {self.process.returncode}"
        return self.process.poll() == 0

    def remove(self):
        attempt(*RUNC, "delete", "--force", self.id)
        attempt("ip", "link", "delete", self.link)

    def exec(self, *words):
        return run(*RUNC, "exec", self.id, *words)

    def log(self):
        return (self.bundle / "log").read_text() if self.process else ""


class Kubelet:
    def __init__(self, namespace, image):
        self.namespace, self.image = namespace, image
        self.path = f"/api/v1/namespaces/{namespace}/pods"
        self.pods = {}  # by uid, while they run
        self.all = []
        self.names = ""
        self.held = set()  # names of pods that cannot start, as if their image did not arrive
        self.before_stop = lambda _pod: None
        self.hung = set()  # pods whose liveness probe may fail; for any other, that fails the test
        self.error = None
        self.lock = threading.Lock()
        status = {"addresses": [{"type": "InternalIP", "address": "127.0.0.1"}]}
        status["daemonEndpoints"] = {"kubeletEndpoint": {"Port": serve_exec(self.exec)}}
        create("/api/v1/nodes", {"metadata": {"name": NODE}, "status": status})
        threading.Thread(target=self.loop, daemon=True).start()

    def loop(self):
        try:
            while True:
                with self.lock:
                    self.sync()
                time.sleep(0.3)
        except Exception as error:  # the test's own thread reports it
            self.error = error

    def running(self, role):
        if self.error:
            raise self.error
        pods = [pod for pod in list(self.pods.values()) if f"-{role}-" in pod.name]
        return sorted(pods, key=lambda pod: pod.name)

    def exec(self, name, words, stdin):
        (pod,) = (pod for pod in list(self.pods.values()) if pod.name == name)
        return subprocess.run([*RUNC, "exec", pod.id, *words], input=stdin, capture_output=True, check=False)

    def sync(self):
        described = {pod["metadata"]["uid"]: pod for pod in get(self.path)["items"]}
        for uid in self.pods.keys() - described.keys():
            self.pods.pop(uid).remove()
        for uid, pod in described.items():
            name = pod["metadata"]["name"]
            if "deletionTimestamp" in pod["metadata"]:
                self.stop(uid, name)
            elif "nodeName" not in pod["spec"]:
                self.schedule(name)
            elif uid in self.pods:
                self.probe(self.pods[uid])
            elif name not in self.held:
                self.all.append(Pod(pod, 10 + len(self.all), self.image))
                self.update_firewalls([*self.pods.values(), self.all[-1]])
                self.all[-1].start()
                self.pods[uid] = self.all[-1]
        self.update_firewalls(list(self.pods.values()))
        self.publish_names()

    def update_firewalls(self, pods):
        policies = get(f"/apis/networking.k8s.io/v1/namespaces/{self.namespace}/networkpolicies")["items"]
        namespace = get(f"/api/v1/namespaces/{self.namespace}")
        for pod in pods:
            if pod.process:
                pod.set_firewall(firewall_of(pod, pods, policies, namespace))

    def schedule(self, name):
        if name.endswith("-0"):  # some clusters copy the node's zone to the pod, and some do not
            api(f"{self.path}/{name}", "PATCH", {"metadata": {"labels": {"topology.kubernetes.io/zone": ZONE}}})
        api(f"{self.path}/{name}/binding", "POST", {"metadata": {"name": name}, "target": {"name": NODE}})

    def stop(self, uid, name):
        pod = self.pods.get(uid)
        if pod and pod.stop_at is None:
            self.before_stop(pod)
        if pod is None or pod.stop_gently():
            api(f"{self.path}/{name}", "DELETE", {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})

    def probe(self, pod):
        assert pod.process.poll() is None, f"{pod.name} ended with {pod.process.returncode}"
        pod.started = pod.started or pod.passes("startupProbe")
        began = time.monotonic()
        if pod.started and not pod.passes("livenessProbe"):
            assert pod in self.hung, f"{pod.name} failed its liveness probe"
            self.replace([pod])
            return
        if pod.started:
            pod.alive_at = began
        ready = pod.started and pod.passes("readinessProbe")
        if ready == pod.ready:
            return
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        status = {"phase": "Running", "podIP": pod.address, "podIPs": [{"ip": pod.address}]}
        status["conditions"] = [{"type": "Ready", "status": str(ready), "lastTransitionTime": now}]
        api(f"{self.path}/{pod.name}/status", "PATCH", {"status": status})
        pod.ready = ready

    def endpoints(self):
        """Service and address of each endpoint that the real controller calls ready."""
        slices = get(f"/apis/discovery.k8s.io/v1/namespaces/{self.namespace}/endpointslices")["items"]
        return [
            (piece["metadata"]["labels"]["kubernetes.io/service-name"], endpoint["addresses"][0])
            for piece in slices
            for endpoint in piece["endpoints"] or []
            if endpoint["conditions"]["ready"]
        ]

    def publish_names(self):
        names = "".join(f"{at} {name}.{self.namespace}.svc.cluster.local\n" for name, at in self.endpoints())
        if names != self.names:
            self.names = names
            (WORK / "names/services").write_text(names)
            os.kill(int(Path("/run/dnsmasq.pid").read_text()), signal.SIGHUP)  # so that it forgets old ones

    def cut_power(self, pods):
        with self.lock:
            self.replace(pods)

    def replace(self, pods):
        """Kills the pods at once. Their controllers make new ones."""
        for pod in pods:
            run(*RUNC, "kill", pod.id, "KILL")
        for pod in pods:
            self.pods.pop(pod.described["metadata"]["uid"]).remove()
            api(f"{self.path}/{pod.name}", "DELETE", {"gracePeriodSeconds": 0})

"""Runs the services of compose.yaml from the built image, with runc in place of a Docker engine.

Usage: compose.py WORK_DIR, where WORK_DIR/image is the image in buildah's `dir:` format.
tests/platform/image starts this in namespaces of its own, which end with it.
"""

import json
import os
import re
import shutil
import ssl
import subprocess
import urllib.request
from pathlib import Path

import yaml
from containers import (
    DEADLINE_S,
    NETWORK,
    REPOSITORY,
    ROOT,
    RUNC,
    WORK,
    attempt,
    run,
    start_network,
    unpack_image,
    until,
)


def read_compose(secrets, files=("compose.yaml",)):
    """Returns the services as Compose resolves them from these files, with these secrets in .env."""
    has_plugin = shutil.which("docker") and attempt("docker", "compose", "version").returncode == 0
    command = ["docker", "compose", "config"] if has_plugin else ["docker-compose", "config"]
    project = WORK / f"project-{len(files)}"
    project.mkdir()
    for file in files:
        shutil.copy(REPOSITORY / file, project)
    env = {name: value for name, value in os.environ.items() if not name.startswith("DUNLIN_")}
    env["COMPOSE_FILE"] = ":".join(files)
    for missing in secrets:
        others = {name: value for name, value in secrets.items() if name != missing}
        refused = attempt(*command, cwd=project, env=env | others)
        assert refused.returncode != 0, f"compose.yaml has a default for {missing}"
        assert "docs/start/install.md" in refused.stderr, refused.stderr
    (project / ".env").write_text("".join(f"{name}={value}\n" for name, value in secrets.items()))
    return yaml.safe_load(run(*command, cwd=project, env=env))["services"]


class Container:
    """One service of compose.yaml, in a network namespace of its own."""

    def __init__(self, name, number, service, image):
        self.name, self.service, self.image = name, service, image
        self.id = f"{WORK.name}-{name}"  # it names a cgroup, so it must be unique on this machine
        self.address = f"{NETWORK}{10 + number}"
        self.bundle = WORK / name
        self.bundle.mkdir()
        self.process = None
        run("ip", "netns", "add", name)
        veth = ["type", "veth", "peer", "name", "eth0", "netns", name]
        run("ip", "link", "add", name, "up", "master", "containers", *veth)
        run("ip", "-n", name, "address", "add", f"{self.address}/24", "dev", "eth0")
        for device in ("lo", "eth0"):
            run("ip", "-n", name, "link", "set", device, "up")

    def write_spec(self, arguments, mounts):
        file = self.bundle / "config.json"
        file.unlink(missing_ok=True)
        run("runc", "spec", cwd=self.bundle)
        spec = json.loads(file.read_text())
        uid, gid = map(int, self.image["User"].split(":"))
        variables = [f"{name}={value}" for name, value in self.service["environment"].items()]
        assert self.service["cap_drop"] == ["ALL"]
        spec["process"].update(
            terminal=False,
            user={"uid": uid, "gid": gid},
            args=[*(self.service.get("entrypoint") or self.image["Entrypoint"]), *self.service["command"], *arguments],
            env=[*self.image["Env"], *variables],
            capabilities={},
            rlimits=[],
        )
        spec["root"] = {"path": str(ROOT), "readonly": self.service["read_only"]}
        spec["hostname"] = self.service["hostname"]
        for target, source in {"/etc/resolv.conf": WORK / "resolv.conf", **mounts}.items():
            mount = {"destination": target, "source": str(source), "options": ["bind", "ro"]}
            spec["mounts"].append(mount)
        # As an engine makes a new volume: a copy of the image's directory, with its owner.
        data = self.bundle / "data"
        if not data.exists():
            run("cp", "-a", ROOT / "var/lib/dunlin", data)
        assert "/var/lib/dunlin" in str(self.service["volumes"])
        spec["mounts"].append({"destination": "/var/lib/dunlin", "source": str(data), "options": ["bind", "rw"]})
        for namespace in spec["linux"]["namespaces"]:
            if namespace["type"] == "network":
                namespace["path"] = f"/run/netns/{self.name}"
        file.write_text(json.dumps(spec))

    def start(self, arguments=(), mounts=None):
        self.write_spec(arguments, mounts or {})
        (WORK / "names" / self.name).write_text(f"{self.address} {self.name}\n")
        with (self.bundle / "log").open("w") as log:
            self.process = subprocess.Popen(
                [*RUNC, "run", "--bundle", self.bundle, self.id],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def run_once(self, words, given):
        """As `docker compose run --entrypoint`, with the bytes `given` on standard input."""
        self.write_spec((), {})
        file = self.bundle / "config.json"
        spec = json.loads(file.read_text())
        spec["process"]["args"] = words
        file.write_text(json.dumps(spec))
        command = [*RUNC, "run", "--bundle", self.bundle, self.id]
        result = subprocess.run(command, input=given, capture_output=True, check=False)
        assert result.returncode == 0, result.stderr

    def stop(self, signal):
        """Returns the exit status."""
        run(*RUNC, "kill", self.id, signal)
        return self.process.wait(DEADLINE_S)

    def exec(self, *words):
        return run(*RUNC, "exec", self.id, *words)

    def passes(self, healthcheck):
        assert self.process.poll() is None, f"{self.name} has ended"
        kind, *words = healthcheck
        assert kind == "CMD", "the image has no shell"
        return attempt(*RUNC, "exec", self.id, *words).returncode == 0

    def is_alive(self):
        return self.passes(self.image["Healthcheck"]["Test"])

    def is_ready(self):
        return self.passes(self.service["healthcheck"]["test"])

    def log(self):
        return (self.bundle / "log").read_text() if self.process else ""


def check_confinement(peer):
    proc = Path("/proc") / str(json.loads(run(*RUNC, "state", peer.id))["pid"])
    status = dict(line.split(":", 1) for line in (proc / "status").read_text().splitlines())
    assert "0" not in status["Uid"].split(), "the peer runs as root"
    assert int(status["CapEff"], 16) == 0
    assert os.statvfs(proc / "root").f_flag & os.ST_RDONLY, "the root can be written"


def published_ports(service):
    """Maps each published port of a container to its address on the host. Compose 2 prints objects, Compose 1 texts."""
    ports = service["ports"]
    texts = [p if isinstance(p, str) else f"{p.get('host_ip', '')}:{p['published']}:{p['target']}" for p in ports]
    return {int(target): host for host, target in (text.removesuffix("/tcp").rsplit(":", 1) for text in texts)}


def check_dashboard(peer):
    """Opens it in the host's browser. socat publishes the port, as an engine's proxy does."""
    host, port = published_ports(peer.service)[7948].split(":")
    assert host == "127.0.0.1", "the admin port has no password"
    proxy = subprocess.Popen(["socat", f"TCP-LISTEN:{port},bind={host},fork", f"TCP:{peer.address}:7948"])
    flags = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking", "--no-proxy-server"]
    show = ["chromium", *flags, f"--user-data-dir={WORK / 'chromium'}", "--virtual-time-budget=900", "--dump-dom"]
    try:
        until("the dashboard opens", lambda: f"Live from {peer.name}" in attempt(*show, f"http://{host}:{port}/").stdout)
        headers = {"Origin": f"http://{host}:{port}", "X-API-Key": peer.service["environment"]["DUNLIN_API_KEY"]}
        request = urllib.request.Request(f"http://{host}:{port}/dashboard/api/some_channels", b"{}", headers)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=DEADLINE_S) as response:
            assert "news" in json.load(response)["result"]["channels"]
    finally:
        proxy.kill()
    print(f"the dashboard of {peer.name} opens at http://{host}:{port}/")


def check_cluster(n1, n2, n3):
    n1.start()
    until("n1 is alive", n1.is_alive)
    assert not n1.is_ready(), "a peer without a majority must not be ready"
    check_confinement(n1)
    n2.start()
    n3.start()
    for peer in (n1, n2, n3):
        until(f"{peer.name} is ready", peer.is_ready)
    until("all are in contact", lambda: n1.passes(["CMD", "dunlin", "status"]))
    print(n1.exec("dunlin", "status"), end="")

    epoch = json.loads(n1.exec("dunlin", "pub", "news", '"before"', "--json"))["epoch"]
    assert len({published_ports(peer.service)[7948] for peer in (n1, n2, n3)}) == 3
    for peer in (n1, n2, n3):
        assert all(host.startswith("127.0.0.1:") for host in published_ports(peer.service).values())
    check_dashboard(n2)
    assert n1.stop("KILL") != 0
    n2.exec("dunlin", "pub", "news", '"after"', "--timeout", "50000")
    for peer in (n2, n3):
        until(f"{peer.name} is ready without n1", peer.is_ready)
    token = n3.exec("dunlin", "token", "--user", "ann").strip()
    read = ["dunlin", "sub", "news", "--token", token, "--since", f"{epoch}:0", "--count", "2"]
    assert n3.exec(*read) == '1 "before"\n2 "after"\n'
    print("n1 killed: n2 and n3 are healthy, and n3 has both messages")
    return read


def check_tls_and_return(n1, read):
    """n1 comes back with a mounted certificate, and has the messages again."""
    tls = WORK / "tls"
    tls.mkdir()
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-noenc"]
    names = ["-subj", "/CN=n1", "-addext", f"subjectAltName=DNS:n1,IP:{n1.address}"]
    run("openssl", "req", "-x509", *key, *names, "-keyout", "key.pem", "-out", "cert.pem", cwd=tls)
    run("chown", "-R", n1.image["User"], tls)
    files = ["--set=client.tls.cert=/etc/dunlin/cert.pem", "--set=client.tls.key=/etc/dunlin/key.pem"]
    # The certificate also replaces the image's authorities, to show that the programs read that file.
    n1.start(files, {"/etc/dunlin": tls, "/etc/ssl/certs/ca-certificates.crt": tls / "cert.pem"})
    until("n1 is ready again", n1.is_ready)
    assert n1.exec(*read, "--server", "https://n1:8000") == '1 "before"\n2 "after"\n'
    trust = ssl.create_default_context(cafile=tls / "cert.pem")
    outside = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust)
    )
    with outside.open(f"https://{n1.address}:8000/readyz", timeout=DEADLINE_S) as response:
        assert json.load(response)["ready"]
    assert n1.stop("TERM") == 0
    print("n1 is back with TLS, has both messages, and ends with status 0 on SIGTERM")


def documented(command):
    """The words after `command` in docs/run/data-directory.md, up to a redirection."""
    page = (REPOSITORY / "docs/run/data-directory.md").read_text()
    return re.search(re.escape(command) + r" ([^<>`\n]+)", page).group(1).split()


def check_backup_and_restore(peers):
    """As the manual does it. n1 is stopped when this begins and when it ends."""
    n1, n2, _ = peers
    n1.start()
    until("n1 is ready again", n1.is_ready)
    taken = [*RUNC, "exec", n1.id, *documented("docker compose exec -T n1")]
    backup = subprocess.run(taken, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=True).stdout
    n2.exec("dunlin", "pub", "news", '"later"')
    for peer in peers:
        assert peer.stop("TERM") == 0
    for peer in peers:
        peer.run_once(["dunlin", *documented('--entrypoint dunlin "$peer"')], backup)
    for peer in peers:
        peer.start()
    for peer in peers:
        until(f"{peer.name} is ready after the restore", peer.is_ready)
    history = n2.exec("dunlin", "history", "news")
    assert '"after"' in history and '"later"' not in history, history
    assert n1.stop("TERM") == 0
    print("a backup of the running n1 takes all three back to its two messages")


def check_kafka(n1):
    """No broker listens there. Only a librdkafka that runs can report the refused connection."""
    n1.start(["--set=kafka.brokers=n2:9092", "--set=kafka.topics=prices"])
    until("librdkafka has tried the broker", lambda: re.search("n2:9092.*refused", n1.log()))
    assert n1.stop("TERM") == 0
    print("librdkafka runs and resolves the broker's name")


def check_mqtt(peers, secrets):
    """The same peers and volumes, with compose.mqtt.yaml. All run with it when this ends."""
    assert all(set(published_ports(peer.service)) == {8000, 7948} for peer in peers), "MQTT is opt-in"
    password = "a-password-for-devices"
    services = read_compose(secrets | {"MQTT_PASSWORD": password}, ("compose.yaml", "compose.mqtt.yaml"))
    for port, peer in enumerate(peers, 1883):
        if peer.process.poll() is None:
            assert peer.stop("TERM") == 0
        peer.service = services[peer.name]
        assert published_ports(peer.service)[1883] == f"127.0.0.1:{port}"
        assert all(path in str(peer.service["volumes"]) for path in ("container/mqtt.yaml", "/etc/dunlin/mqtt.yaml"))
        (peer.bundle / "etc").mkdir(mode=0o755)
        shutil.copy(REPOSITORY / "deploy/container/mqtt.yaml", peer.bundle / "etc")
        run("chown", "-R", peer.image["User"], peer.bundle / "etc")
        peer.start(mounts={"/etc/dunlin": peer.bundle / "etc"})
    for peer in peers:
        until(f"{peer.name} is ready with MQTT", peer.is_ready)

    def client(program, peer, *words):
        return attempt(program, "-h", peer.address, "-u", "device", "-t", "door", *words)

    kept = ["-m", "open", "-q", "1", "-r"]
    until("n1 takes a message", lambda: client("mosquitto_pub", peers[0], "-P", password, *kept).returncode == 0)
    read = ["-P", password, "-C", "1", "-W", "5"]
    until("n3 has it", lambda: client("mosquitto_sub", peers[2], *read).stdout == "open\n")
    assert client("mosquitto_pub", peers[0], "-P", "wrong", *kept).returncode != 0
    print("with compose.mqtt.yaml, n3 serves a retained message that n1 took")


def main():
    image = unpack_image()
    tool = ["chroot", ROOT, "/usr/bin/dunlin"]
    print(run(*tool, "--version"), end="")
    secrets = {
        "DUNLIN_CLUSTER_KEY": run(*tool, "keygen").strip(),
        "DUNLIN_API_KEY": run(*tool, "keygen", "--secret").strip(),
        "DUNLIN_TOKEN_HMAC_SECRET": run(*tool, "keygen", "--secret").strip(),
    }
    services = sorted(read_compose(secrets).items())
    start_network()
    peers = [Container(name, i, service, image) for i, (name, service) in enumerate(services)]
    try:
        read = check_cluster(*peers)
        check_tls_and_return(peers[0], read)
        check_backup_and_restore(peers)
        check_kafka(peers[0])
        check_mqtt(peers, secrets)
    except BaseException:
        for peer in peers:
            print(f"--- {peer.name}:", *peer.log().splitlines()[-30:], sep="\n")
        raise
    finally:
        for peer in peers:
            attempt(*RUNC, "delete", "--force", peer.id)


main()

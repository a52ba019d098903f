"""What the tests that run the image share. Their first argument is the work directory."""

import json
import os
import subprocess
import sys
import time
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
WORK = Path(sys.argv[1])
ROOT = WORK / "root"
IPV6 = os.environ.get("DUN_TEST_IPV6") == "1"  # containers then have no IPv4 address besides their loopback
NETWORK = "fd77::" if IPV6 else "192.168.77."
GATEWAY = f"{NETWORK}1"
RUNC = ["runc", "--root", WORK / "runc"]
DEADLINE_S = 60


def attempt(*words, **options):
    return subprocess.run(
        words, capture_output=True, text=True, timeout=DEADLINE_S, check=False, **options
    )


def run(*words, **options):
    result = attempt(*words, **options)
    assert result.returncode == 0, f"{words}: {result.returncode}\n{result.stdout}{result.stderr}"
    return result.stdout


def until(what, condition, seconds=DEADLINE_S):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"gave up waiting until {what}"
        time.sleep(0.1)


def host_of(address):
    """The address as it stands in a URL."""
    return f"[{address}]" if IPV6 else address


def on_network(address):
    """The words that give `ip address add` this address, ready for use at once."""
    return [f"{address}/64", "nodad"] if IPV6 else [f"{address}/24"]


def unpack_image():
    """Unpacks the image into ROOT, prints its size and returns its configuration."""

    def blob(entry):
        return WORK / "image" / entry["digest"].removeprefix("sha256:")

    manifest = json.loads((WORK / "image/manifest.json").read_text())
    ROOT.mkdir()
    for layer in manifest["layers"]:
        run("tar", "-xf", blob(layer), "-C", ROOT)
    size = sum(path.lstat().st_size for path in ROOT.rglob("*") if path.is_file())
    packed = len(subprocess.check_output(["tar", "-cz", "-C", ROOT, "."]))
    print(f"image: {size / 1e6:.1f} MB, {packed / 1e6:.1f} MB with gzip")
    return json.loads(blob(manifest["config"]).read_text())["config"]


def start_network():
    """A bridge with a name server, which knows only the running containers, as Docker's does."""
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    run("ip", "link", "add", "containers", "up", "type", "bridge")
    run("ip", "address", "add", *on_network(GATEWAY), "dev", "containers")
    (WORK / "names").mkdir()
    (WORK / "resolv.conf").write_text(f"nameserver {GATEWAY}\noptions ndots:0\n")
    (WORK / "resolv.conf").chmod(0o644)
    options = ["--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/", "--user=root"]
    run("dnsmasq", *options, f"--hostsdir={WORK / 'names'}")

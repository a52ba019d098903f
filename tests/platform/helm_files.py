"""The chart's files agree with dunlind and with each other. It needs no Helm."""

import json
import os
import re
import subprocess
from pathlib import Path

import yaml

REPOSITORY = Path(__file__).resolve().parents[2]
CHART = REPOSITORY / "deploy/helm/dunlin"
BIN = Path(os.environ.get("DUN_BIN", REPOSITORY / "build/release")).resolve()
SCHEMA = json.loads((CHART / "values.schema.json").read_text())
DEFAULTS = yaml.safe_load((CHART / "values.yaml").read_text())
EVERY_VALUE = list(yaml.safe_load_all((REPOSITORY / "tests/platform/helm_every_value.yaml").read_text()))


def paths_in(values, schema=SCHEMA, defaults=DEFAULTS):
    """The path of each value. What the schema takes as a whole, such as `resources`, is one value."""
    for key, value in values.items():
        if "properties" in schema["properties"][key] and defaults[key]:
            yield from ((key, *rest) for rest in paths_in(value, schema["properties"][key], defaults[key]))
        else:
            yield (key,)


def value_at(values, path):
    for key in path:
        values = values.get(key) if values else None
    return values


def changed_by(values):
    return [path for path in paths_in(values) if value_at(values, path) != value_at(DEFAULTS, path)]


def check_defaults_are_listed(schema=SCHEMA, defaults=DEFAULTS):
    """The other checks take the list of values from values.yaml. A parent chart sets the two exceptions."""
    assert set(schema["properties"]) ^ set(defaults) <= {"global", "enabled"}, set(schema["properties"]) ^ set(defaults)
    for key, value in defaults.items():
        if "properties" in schema["properties"][key] and value:
            check_defaults_are_listed(schema["properties"][key], value)


def check_every_value_is_tested():
    tested = {path for values in EVERY_VALUE for path in changed_by(values)}
    missing = [".".join(path) for path in paths_in(DEFAULTS) if path not in tested]
    assert not missing, f"tests/platform/helm_every_value.yaml must set {missing}"
    print(f"all {len(tested)} values have a test")


def keys_in(schema):
    for key, inner in schema.get("items", schema)["properties"].items():
        yield key
        if "properties" in inner.get("items", inner):
            yield from (f"{key}.{rest}" for rest in keys_in(inner))


def check_config_keys():
    """The chart takes the keys that --print-config shows, except those that it sets itself."""
    with_feed = ["--set=kafka.brokers=127.0.0.1:9092", "--set=namespaces.feed.kafka_topic=feed"]
    with_tree = ["--set=namespaces.@tree.last_value=true"]
    # A route is printed with only the fields that were given.
    routes = [f"to_kafka.a.{field}" for field in ("filter=a", "topic=a", "key=a", "direct=true")]
    routes += [f"from_kafka.b.{field}" for field in ("to=b", "topic=b", "expiry=1s", "retain=true", "start=oldest")]
    with_routes = ["--set=mqtt.namespace=@tree", *(f"--set=mqtt.{field}" for field in routes)]
    command = [BIN / "dunlind", "--dev", "--print-config", *with_feed, *with_tree, *with_routes]
    text = subprocess.check_output(command, text=True)
    printed, path = set(), []
    text = re.sub(r"(?m)^( *)# ", r"\1", text).replace("  - ", "    ")  # an unset key is printed as a comment
    for indent, key in re.findall(r"^( *)(\w+):", text, re.M):
        depth = len(indent) // 2
        # The entries of a list are indented once more than their place in the path.
        path[min(depth, {"namespaces": 1, "mqtt": 2}.get(path[0], depth)) if path else 0 :] = [key]
        printed.add(".".join(path))
    accepted = set(keys_in(SCHEMA["definitions"]["config"]))
    assert printed ^ accepted == {"name", "voters", "join", "store.dir"}, printed ^ accepted
    print(f"config accepts the {len(accepted)} keys and sections of dunlind that the chart does not set")


if __name__ == "__main__":
    check_config_keys()
    check_defaults_are_listed()
    check_every_value_is_tested()

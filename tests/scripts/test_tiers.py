#!/usr/bin/env python3
"""The lists of scripts/test: no test drops out of the gate, and every test has an area and its measured time."""

import json
import re
import subprocess
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
AREAS = set(re.findall(r"(?m)^[a-z]+", (ROOT / "tests/harness/areas.txt").read_text()))


def run(*command):
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)


def listed(*options):
    done = run("scripts/test", "--list", *options)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


def registered():
    """The properties of every test that CMake knows, by preset and name. scripts/test --list has configured them."""
    tests = {}
    for preset in ["release", "asan", "tsan"]:
        shown = run("ctest", "--test-dir", f"build/lists/{preset}", "--show-only=json-v1").stdout
        for test in json.loads(shown)["tests"]:
            tests[f"{preset} {test['name']}"] = {one["name"]: one["value"] for one in test["properties"]}
    return tests


class Tiers(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.first, cls.second = listed("--before-second"), listed("--second")
        cls.tests = registered()

    def labelled(self, *labels):
        return {name for name, test in self.tests.items() if set(labels) & set(test["LABELS"])}

    def test_each_test_that_is_not_long_is_in_exactly_one_tier(self):
        self.assertCountEqual(self.first + self.second, set(self.tests) - self.labelled("long"))
        print(f"{len(self.first)} tests in the first tier, {len(self.second)} in the second, {len(self.tests)} in all")

    def test_the_gate_runs_both_tiers(self):
        calls = re.findall(r"(?m)^(scripts/test\b[^_].*?)\s*\|\| failed", (ROOT / ".ci/run").read_text())
        self.assertEqual([call.strip() for call in calls], ["scripts/test --before-second", "scripts/test --second"])

    def test_the_first_tier_has_the_unit_tests_and_no_sanitizer(self):
        units = {name for name in self.labelled("unit") if name.startswith("release ")}
        self.assertLess(units | {"release sim/short"}, set(self.first))
        self.assertEqual({name.split()[0] for name in self.first}, {"release"})

    def test_every_test_has_an_area(self):
        without = set(self.tests) - self.labelled(*(f"area:{area}" for area in AREAS))
        self.assertEqual(without, set(), "add these to tests/harness/areas.txt")
        self.assertEqual([area for area in AREAS if not self.labelled(f"area:{area}")], [])

    def test_areas_choose_their_tests_with_the_long_ones(self):
        chosen = listed("--full", "kafka", "edges")
        self.assertCountEqual(chosen, self.labelled("area:kafka", "area:edges"))
        self.assertLess({"release kafka/reader", "asan e2e/edge_ops", "release e2e/sse_at_edge"}, set(chosen))
        self.assertNotIn("release e2e/sse", chosen)

    def test_an_unknown_area_lists_the_known_ones(self):
        done = run("scripts/test", "--full", "kafkas")
        self.assertEqual(done.returncode, 64)
        self.assertIn(f"Unknown area: kafkas. The areas are: {' '.join(sorted(AREAS))}\n", done.stderr)

    def test_the_cost_is_the_measured_time(self):
        times = dict(re.findall(r"(?m)^(\w+ \S+) (\d+)$", (ROOT / "tests/harness/times.txt").read_text()))
        measured = {name: float(seconds) for name, seconds in times.items() if name in self.tests}
        self.assertTrue(measured)
        self.assertEqual({name: self.tests[name]["COST"] for name in measured}, measured)


unittest.main()

#!/usr/bin/env python3
"""scripts/test --previous tolerates exactly the failures that are listed."""

import runpy
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

SCRIPT = runpy.run_path(str(Path(__file__).resolve().parents[2] / "scripts/test_previous"))
ENTRY = """[[difference]]
tests = ["e2e/a"]
says = "4 !== 1"
gain = "It comes once."
upgrade = "None."
story = "a/#"
"""
STEP = """[[step]]
file = "a.mjs"
after = "'add'"
insert = ", '--force'"
gain = "It stops."
upgrade = "Add --force."
"""
LISTED = "not ok 1 - a/\\#\n  ---\n  error: |-\n\n    4 !== 1\n  ...\n"


def passes(status: str, printed: str, *, test: str = "e2e/a", ended: bool = True, entry: str = ENTRY) -> bool:
    case = ElementTree.Element("testcase", name=test, status=status)
    ElementTree.SubElement(case, "system-out").text = printed
    SCRIPT["apply_differences"](case, SCRIPT["read_differences"](entry, ["e2e/a"]), {test} if ended else set())
    return case.get("status") == "run"


class Differences(unittest.TestCase):
    def test_a_listed_failure_is_tolerated(self) -> None:
        self.assertTrue(passes("fail", f"{LISTED}ok 2 - b\n"))
        self.assertTrue(passes("run", "ok 1 - b\n", test="e2e/b"))

    def test_an_entry_covers_no_other_test_story_or_error(self) -> None:
        self.assertFalse(passes("fail", LISTED, test="e2e/a_at_edge"))
        self.assertFalse(passes("fail", f"{LISTED}not ok 2 - b\n  4 !== 1\n"))
        self.assertFalse(passes("fail", LISTED.replace("4", "0") + "ok 2 - 4 !== 1\n"))
        self.assertFalse(passes("fail", "4 !== 1\n"))

    def test_an_entry_covers_no_timeout(self) -> None:
        self.assertFalse(passes("fail", LISTED, ended=False))

    def test_an_entry_without_a_story_covers_no_story(self) -> None:
        entry = ENTRY.partition("story")[0]
        self.assertTrue(passes("fail", "4 !== 1\n", entry=entry))
        self.assertFalse(passes("fail", LISTED, entry=entry))

    def test_a_stale_entry_fails(self) -> None:
        self.assertFalse(passes("run", "ok 1 - a/\\#\n"))

    def test_a_malformed_entry_is_refused(self) -> None:
        for old, new in (("e2e/a", "e2e/gone"), ("4 !== 1", ""), ("gain", "why"), ("None.", ""), ("]]", "]")):
            with self.subTest(old), self.assertRaisesRegex(SystemExit, "previous_differences.toml"):
                passes("run", "", entry=ENTRY.replace(old, new))


def after_step(source: str, step: str = STEP) -> str:
    with tempfile.TemporaryDirectory() as tree:
        (Path(tree) / "a.mjs").write_text(source)
        SCRIPT["take_steps"](step, Path(tree))
        return (Path(tree) / "a.mjs").read_text()


class Steps(unittest.TestCase):
    def test_a_step_adds_its_text(self) -> None:
        self.assertEqual(after_step("tool('add');"), "tool('add', '--force');")

    def test_a_step_needs_exactly_one_place(self) -> None:
        for source in ("tool('remove');", "tool('add'); tool('add');"):
            with self.subTest(source), self.assertRaisesRegex(SystemExit, "exactly once"):
                after_step(source)

    def test_a_malformed_step_is_refused(self) -> None:
        for old, new in (("a.mjs", "gone.mjs"), ("It stops.", ""), ("insert", "replace")):
            with self.subTest(old), self.assertRaisesRegex(SystemExit, "previous_differences.toml"):
                after_step("tool('add');", STEP.replace(old, new))


if __name__ == "__main__":
    unittest.main()

#!/usr/bin/env python3
"""scripts/test_report judges the results of a real ctest."""

import subprocess
import tempfile
import unittest
from pathlib import Path

REPORT = Path(__file__).resolve().parents[2] / "scripts/test_report"
SKIPS = '[[skip]]\ntest = "listed*"\nsays = "no ruby"\nreason = "It is optional."\n'


def report(name, command):
    """The exit status and the last line for a run of one test."""
    with tempfile.TemporaryDirectory() as temp:
        Path(temp, "skips.toml").write_text(SKIPS)
        Path(temp, "CTestTestfile.cmake").write_text(
            f"add_test({name} {command})\nset_tests_properties({name} PROPERTIES SKIP_RETURN_CODE 77)\n"
        )
        subprocess.run(["ctest", "--output-junit", "run.xml"], cwd=temp, capture_output=True, check=False)
        done = subprocess.run([REPORT, "skips.toml", "run.xml"], cwd=temp, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout.splitlines()[-1]


class Report(unittest.TestCase):
    def test_outcomes(self):
        passed = (0, "1 passed, 0 failed, 0 skipped")
        skipped = (0, "0 passed, 0 failed, 1 skipped")
        failed = (1, "0 passed, 1 failed, 0 skipped")
        for name, script, expected in [
            ("other", "echo '# skipped 0'", passed),
            ("other", "exit 1", failed),
            ("listed", "echo 'skipped: no ruby'; exit 77", skipped),
            ("listed", "echo 'skipped: no ruby'", passed),
            ("listed", "echo 'skipped: no perl'; exit 77", failed),
            ("listed", "exit 77", failed),
            ("other", "echo 'skipped: no ruby'; exit 77", failed),
            ("other", "echo 'Skipped, for want of an overlay'", failed),
            ("other", "echo '[  SKIPPED ] a_cmocka_test'", failed),
            ("other", "echo 'ok 1 - a node test # SKIP'", failed),
        ]:
            with self.subTest(name=name, script=script):
                self.assertEqual(report(name, f"sh -c [=[{script}]=]"), expected)

    def test_a_missing_program_is_a_failure(self):
        self.assertEqual(report("listed", "/no/such/program"), (1, "0 passed, 1 failed, 0 skipped"))

    def test_times_are_renewed_only_for_tests_that_passed(self):
        cases = [("quick", "run", 0.0), ("slow", "run", 11.2), ("broken", "fail", 0.1)]
        xml = "".join(f'<testcase name="{name}" status="{status}" time="{s}"/>' for name, status, s in cases)
        with tempfile.TemporaryDirectory() as temp:
            Path(temp, "asan-tests.xml").write_text(f"<testsuite>{xml}</testsuite>")
            Path(temp, "times").write_text("# Old.\nasan broken 40\nasan slow 99\nrelease slow 5\n")
            subprocess.run([REPORT, "--times", "times", "asan-tests.xml"], cwd=temp, check=True)
            lines = [line for line in Path(temp, "times").read_text().splitlines() if not line.startswith("#")]
        self.assertEqual(lines, ["asan broken 40", "asan quick 1", "asan slow 12", "release slow 5"])


unittest.main()

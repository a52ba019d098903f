#!/usr/bin/env python3
"""scripts/hunt keeps and reports what fails, in a repository of its own.

The disk simulator is the real one, with a deliberate bug. The other parts would take minutes, so
scripts stand in for them and print what they print after a failure.
"""

import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

HUNT = Path(__file__).resolve().parents[2] / "scripts/hunt"
DISK = Path(os.environ.get("DUN_BIN", HUNT.parent.parent / "build/release"), "dunlin-sim-disk")
SIM = {"seeds": 1200, "faults": 7, "publishes": 9, "changes": 3, "failures": []}
CHAOS = {"faults": 4, "acked": 50, "changes": 2, "lost": 0, "duplicated": 0, "reordered": 0, "misled": 0, "crashes": 0}
FUZZ = """
case $1 in
--list) printf 'json\\nws\\n'; exit ;;
--build-only) exit ;;
esac
printf '[[' >build/json-crash
echo 'SUMMARY: AddressSanitizer: heap-buffer-overflow' >build/json-report
echo 'json                 12 runs       - /s     40 edges  CRASH build/json-crash, report: build/json-report'
echo 'ws                 1000 runs     500 /s     30 edges  clean'
exit 1
"""


class Hunt(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ["scripts", "tests/sim", "build/bin"]:
            (self.root / folder).mkdir(parents=True)
        shutil.copy(HUNT, self.root / "scripts")
        (self.root / ".gitignore").write_text("build\n")
        (self.root / "tests/sim/open.txt").write_text("# chaos/kill | no | A comment.\nchaos/far | command | Known.\n")
        self.script("scripts/fuzz", FUZZ)
        self.script("scripts/chaos", "exec build/chaos")
        self.script("scripts/soak", "exec build/soak")
        self.script("build/soak", "exit 0")
        self.script("build/bin/dunlind", "exit 1")
        self.script("build/bin/dunlin-sim-disk", f'exec {DISK} --mutate ack_before_sync "$@"')
        self.register()
        self.sim([], 0)
        self.chaos([CHAOS], 0)
        commit = "git -c user.name=test -c user.email=test@example.com commit -qm one"
        subprocess.run(f"git init -q && git add . && {commit}", shell=True, cwd=self.root, check=True)

    def script(self, name, text):
        (self.root / name).write_text(f"#!/bin/bash\n{text}\n")
        (self.root / name).chmod(0o755)

    def sim(self, failures, status):
        result = json.dumps({**SIM, "failures": failures})
        self.script("build/bin/dunlin-sim", f"echo '{result}' >\"${{@: -1}}\"; exit {status}")

    def chaos(self, lines, status):
        self.script("build/chaos", "".join(f"echo '{json.dumps(line)}'\n" for line in lines) + f"exit {status}")

    def hunt(self, *words, status, minutes="0.01"):
        command = ["scripts/hunt", minutes, "--seed", "1", "--bin", "build/bin", *words]
        done = subprocess.run(command, cwd=self.root, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def kept(self, pattern):
        return sorted(self.root.glob(f"build/hunt/*/{pattern}"))

    def test_failures_are_kept_and_end_no_part(self):
        output = self.hunt(status=1)
        self.assertRegex(output, r"`scripts/hunt 0.01 --seed 1` on commit [0-9a-f]{12} ")
        self.assertRegex(output, r"\| fault injection \| [\d.]+ \| 1 \| 4 \| 2 \| 50 \| n/a \| 0 \| 0 \|")
        self.assertRegex(output, r"\| fuzzing, 2 targets \| [\d.]+ \| n/a \| n/a \| n/a \| n/a \| 1,012 \| 1 \| 0 \|")
        self.assertRegex(output, r"\| simulator \| [\d.]+ \| 1,200 \| 7 \| 3 \| 9 \| n/a \| 0 \| 0 \|")

        self.assertIn("FAILED: AddressSanitizer: heap-buffer-overflow", output)
        reproducer = re.search(r"replay: build/fuzz/fuzz-json (\S+)", output)[1]
        self.assertTrue(reproducer.startswith("build/hunt/"))
        self.assertEqual((self.root / reproducer).read_text(), "[[")

        folder = self.kept("disk-*")[0]
        message = (folder / "failure.txt").read_text()
        self.assertIn(f"FAILED: {message}", output)
        again = subprocess.run([folder / "replay"], cwd=self.root, capture_output=True, text=True, check=False)
        self.assertIn(f"seed {folder.name.removeprefix('disk-')} {message}", again.stdout)

    def test_only_a_failure_that_is_not_open_fails_the_hunt(self):
        seed = {"seed": 5, "check": "ready", "message": "late", "replay": "dunlin-sim --seed 5"}
        for is_open, status in [(True, 0), (False, 1)]:
            self.sim([{**seed, "open": is_open}], status)
            self.assertIn("replay: build/bin/dunlin-sim --seed 5\n", self.hunt("--only", "sim", status=status))
        for broken, counts, status in [
            (["far: not ready"], {}, 0),
            (["far: not ready", "kill: closed its client"], {}, 1),
            (["far: not ready"], {"lost": 1}, 1),
            (["far: edge1 ended by itself"], {"crashes": 1}, 1),
            ([], {}, 1),
        ]:
            self.chaos([*({"broken": text} for text in broken), {**CHAOS, **counts, "broken": len(broken)}], 1)
            self.assertIn("replay: scripts/chaos --except-open --seed 1 ", self.hunt("--only", "chaos", status=status))

    def test_a_part_without_a_verdict_fails_the_hunt(self):
        self.script("build/bin/dunlin-sim", "echo out of memory; exit 2")
        self.script("build/bin/dunlin-sim-disk", "kill -KILL $$")
        self.script("build/chaos", "echo only root may; exit 77")
        for part, said in [("sim", "2: out of memory"), ("disk", "-9"), ("chaos", "77: only root may")]:
            self.assertIn(f"FAILED: ended with status {said}", self.hunt("--only", part, status=1))

    def test_a_peer_that_grows_fails_the_hunt(self):
        self.script("build/soak", "echo 'grown: n1 grew from 9 to 900 kib in 30 s'; echo '# fail 1'; exit 1")
        output = self.hunt("--only", "soak", status=1)
        self.assertIn("FAILED: n1 grew from 9 to 900 kib in 30 s", output)
        self.assertIn("replay: scripts/soak 1\n", output)

    def register(self, **tests):
        """Each test is a script, with the arguments of its pick() and what it does."""
        lines = []
        for name, (sizes, text) in tests.items():
            self.script(f"build/{name}.mjs", f"# pick({sizes})\n{text}")
            lines.append(f"add_test(e2e/{name} {self.root}/build/{name}.mjs)\n")
        (self.root / "build/bin/CTestTestfile.cmake").write_text("".join(lines))

    def test_the_tests_with_a_soak_size_run_at_that_size(self):
        self.register(
            good=("1, 2, 3, 4", "[[ $DUN_SOAK == 1 ]]"),
            bad=("1, 2, 3, 4", "echo 'not ok 2 - nothing is lost'; exit 1"),
            small=("1, 2, 3", "exit 1"),
        )
        output = self.hunt("--only", "rounds", status=1, minutes="10")
        self.assertRegex(output, r"\| many rounds, 2 of 2 tests finished \|.* 1 \| 0 \|")
        self.assertIn("FAILED: e2e/bad: nothing is lost", output)
        self.assertIn("replay: env DUN_SOAK=1 ", output)

    def test_a_test_that_outlasts_the_hunt_fails_only_by_what_it_found_before(self):
        endless = "trap 'echo not ok 2 - interrupted; exit 1' TERM; sleep 1000 & wait"
        self.register(endless=("1, 2, 3, 4", endless))
        self.assertIn("many rounds, 0 of 1 tests finished", self.hunt("--only", "rounds", status=0))
        self.register(endless=("1, 2, 3, 4", f"echo 'not ok 1 - in order'; {endless}"))
        self.assertIn("FAILED: e2e/endless: in order\n", self.hunt("--only", "rounds", status=1, minutes="0.1"))

    def test_uncommitted_changes_are_refused_or_marked(self):
        (self.root / "tests/sim/open.txt").write_text("# changed\n")
        self.assertIn("tests/sim/open.txt", self.hunt("--only", "sim", status=64))
        self.assertIn("**with uncommitted changes**", self.hunt("--only", "sim", "--dirty", status=0))
        self.assertIn("+# changed", self.kept("uncommitted.diff")[0].read_text())

    def test_bad_usage(self):
        self.assertIn("invalid choice", self.hunt("--only", "model", status=64))
        self.assertIn("--jobs is 1 to 64", self.hunt("--jobs", "0", status=64))


if __name__ == "__main__":
    unittest.main()

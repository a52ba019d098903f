#!/usr/bin/env python3
"""The real scripts/test, CMake and ctest in a project of stand-ins: what runs, in which order, and what is resumed."""

import fcntl
import os
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COPIED = [".ci/run", "CMakePresets.json", "scripts/test", "scripts/test_report", "scripts/lib/build.sh",
          "scripts/lib/passed.sh", "tests/harness/register.cmake", "tests/harness/resumable"]
# Every build, test and job is this program. It logs its name, and runs the commands that a test case has left for it.
STEP = """#!/bin/sh
cd "$(dirname "$0")"
await() { until grep -qx "$1" build/log; do sleep 0.05; done; }
echo "$1" >>build/log
[ ! -f "build/on-$1" ] || . "build/on-$1"
"""
TESTS = """
include(harness/register.cmake)
set(step ${CMAKE_SOURCE_DIR}/step)
get_filename_component(build ${CMAKE_BINARY_DIR} NAME)
add_custom_target(dunlind ALL ${step} ${build}-build)
add_custom_target(dunlin)
add_custom_target(dunlin-bench)
dun_test(unit unit 200 COMMAND ${step} ${build}-unit)
dun_test(sim sim 200 COMPUTE COMMAND ${step} ${build}-sim)
if(NOT DUN_SANITIZE)
  dun_test(early e2e 203 LOAD 2 LOCK order COMMAND ${step} early)
  dun_test(late e2e 202 LOAD 2 LOCK order COMMAND ${step} late)
  dun_test(busy e2e 201 LOAD 4 LONG COMMAND ${step} busy)
  dun_test(measure e2e 204 MEASURES COMMAND ${step} measure)
endif()
"""
FILES = {
    ".gitignore": "build/\n",
    "CMakeLists.txt": "cmake_minimum_required(VERSION 4.4)\nproject(p NONE)\nenable_testing()\n"
    "add_subdirectory(tests)\n",
    "step": STEP,
    "source": "first\n",
    "scripts/check_new": "#!/bin/sh\n",
    "scripts/coverage": "#!/bin/sh\n./step coverage\n",
    "scripts/python": "#!/bin/sh\n",
    "scripts/lib/toolchain.sh": "toolchain_need() { :; }\n",
    "scripts/lint": '#!/bin/sh\n./step "lint$1"\n',
    "scripts/lib/packages.sh": "packages_ensure() { :; }; packages_here() { :; }; packages_test_here() { :; }\n"
    'packages_die() { echo "$*"; exit 1; }; nproc() { echo 2; }; . scripts/lib/toolchain.sh\n',
    "scripts/lib/tools.sh": "tools_node_modules() { :; }; tools_first() { :; }; tools_all() { ./step tools; }\n",
    "tests/CMakeLists.txt": TESTS,
    "tests/harness/areas.txt": "one early\ntwo late\n",
    "tests/isolated": '#!/bin/sh\nexec "$@"\n',
    "tests/harness/skips.toml": '[[skip]]\ntest = "early"\nsays = "no ruby"\nreason = "It is optional."\n',
    "tests/harness/times.txt": "",
}
GATE = [f"{preset}-{test}" for preset in ("release", "asan", "tsan") for test in ("unit", "sim")]
GATE += ["early", "late", "measure", "lint"]
FULL = [*GATE, "busy", "coverage"]
ONE = "scripts/test --full one --preset release"
ENV = {name: value for name, value in os.environ.items() if not name.startswith(("DUN_", "GIT_"))}


class Runs(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in {**FILES, **{name: (ROOT / name).read_text() for name in COPIED}}.items():
            self.write(name, text)
        # At the lowest priority, the jobs would starve beside the other tests of the gate.
        self.write("build/bin/chrt", "#!/bin/sh\n")
        self.checks("git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm first")

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def on(self, step, commands):
        self.write(f"build/on-{step}", commands)

    def log(self):
        return (self.root / "build/log").read_text().split()

    def start(self, command):
        self.write("build/log", "")
        env = {**ENV, "PATH": f"{self.root}/build/bin:{ENV['PATH']}"}
        return subprocess.Popen(command, shell=True, cwd=self.root, env=env, process_group=0, text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def checks(self, command, status=0):
        """Runs the command, and returns the tests and the checking jobs that really ran."""
        process = self.start(command)
        self.output = process.communicate()[0]
        self.assertEqual(process.returncode, status, self.output)
        return [step for step in self.log() if step != "tools" and not step.endswith("-build")]

    def test_the_gate_runs_everything_once_and_builds_first(self):
        # This build never ends in the first tier, which has to stop it.
        self.on("tsan-build", "echo 'await late; echo end-build >>build/log' >build/on-tsan-build\n"
                "echo hung-build >>build/log; await never")
        self.on("release-unit", "await hung-build")
        self.assertCountEqual(self.checks(".ci/run"), GATE)
        after_builds = set(self.log()[self.log().index("end-build") :])
        self.assertLess({"release-sim", "asan-sim", "lint", "no-kafka-build"}, after_builds)
        self.assertFalse((self.root / "build/passed").exists())

    def test_the_first_tier_alone_has_the_lint_and_no_sanitizer(self):
        self.checks("scripts/test")
        self.assertCountEqual(self.log(), ["release-build", "release-unit", "lint--changed"])

    def test_only_failures_run_again_and_only_what_measures_is_alone(self):
        self.on("busy", "await late")
        self.on("late", "await busy")
        failing = ["coverage", "asan-unit", "release-sim", "measure"]
        for step in failing:
            self.on(step, "exit 1")
        ran = self.checks("scripts/test --full", 1)
        self.assertCountEqual(ran, FULL)
        self.assertLess({"early", "late", "busy", "tsan-unit"}, set(ran[: ran.index("measure")]))
        for step in failing:
            self.on(step, "")
        self.assertCountEqual(self.checks("scripts/test --full"), failing)
        self.assertIn("Passes taken from earlier runs: 7\n10 passed, 0 failed", self.output)
        self.assertEqual(self.checks("scripts/test --full one two"), [])
        # A sanitizer that is named has the full sizes.
        self.assertEqual(self.checks("scripts/test --full --preset asan --filter unit"), ["asan-unit"])

    def test_a_killed_run_leaves_its_passes_and_no_job(self):
        self.on("late", "await never")
        self.on("lint", "exec 8>build/alive; flock 8; echo locked >>build/log; await never")
        with self.start("scripts/test --full --preset release") as process:
            while not {"late", "locked"} <= set(self.log()):
                self.assertIsNone(process.poll())
                time.sleep(0.05)
            os.killpg(process.pid, signal.SIGKILL)
        with (self.root / "build/alive").open() as alive:
            fcntl.flock(alive, fcntl.LOCK_EX)
        self.on("late", "")
        self.on("lint", "")
        ran = set(self.checks("scripts/test --full --preset release"))
        self.assertEqual(ran - {"busy", "release-sim"}, {"late", "lint", "measure"})

    def test_a_pass_is_valid_only_for_its_files_and_settings(self):
        for change in ["", "echo second >source;", "touch new;", "rm source;", "DUN_SOAK=1"]:
            self.assertEqual(self.checks(f"{change} {ONE}"), ["early"], change)
        self.assertEqual(self.checks(f"rm new; git checkout source; {ONE}"), [])
        self.assertEqual(self.checks(f"cmake --preset release -DDUN_KAFKA=OFF; {ONE}"), ["early"])

    def test_an_edit_during_the_run_voids_a_pass_even_if_it_is_undone(self):
        self.on("early", "echo second >source; echo first >source")
        self.checks(ONE)
        self.assertIn("Files changed during this run", self.output)
        self.assertEqual(self.checks(ONE), ["early"])

    def test_nothing_is_recorded_after_a_failed_build_or_download(self):
        self.on("tools", "exit 1")
        self.checks(ONE, 1)
        self.on("tools", "")
        self.on("asan-build", "exit 1")
        ran = self.checks("scripts/test --full --filter 'early|unit|sim'", 1)
        self.assertCountEqual(ran, ["early", "release-unit", "release-sim", "lint"])

    def test_skips_are_judged_in_every_run(self):
        for step in ["early", "late"]:
            self.on(step, "echo 'skipped: no ruby'")
        self.checks(f"{ONE} two", 1)
        self.assertEqual(self.checks(f"{ONE} two", 1), ["late"])
        self.assertIn("It is optional.", self.output)
        self.assertIn("NOT ALLOWED", self.output)

    def test_without_git_nothing_is_recorded(self):
        shutil.rmtree(self.root / ".git")
        self.assertEqual(self.checks(ONE), ["early"])
        self.assertFalse((self.root / "build/passed").exists())


unittest.main()

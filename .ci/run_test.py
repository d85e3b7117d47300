"""Checks that the steps of `.ci/run`, the markers of the tests and the lists that name steps agree."""

import re
import subprocess
import unittest

from affected import CHECKS_BY_PATTERN, ROOT, find_marked_steps, run

SCRIPT = (ROOT / ".ci/run").read_text()
STEPS = re.findall(r"(?m)^  (\w+) ", run(".ci/run", "--help"))


class StepsTest(unittest.TestCase):
    def test_no_name_has_two_steps(self) -> None:
        self.assertEqual(sorted(STEPS), sorted(set(STEPS)))

    def test_lists_name_only_steps(self) -> None:
        lists = re.findall(r"(?m)^\w+_steps=\((.*)\)", SCRIPT) + re.findall(r"(?:side_by_side \d|run_queues) ([a-z_ ]+)", SCRIPT)
        affected = {check for checks in CHECKS_BY_PATTERN.values() for check in checks if not check.startswith("test:")}
        self.assertEqual({*" ".join(lists).split(), *affected} - set(STEPS), set())

    def test_a_step_runs_each_test_module(self) -> None:
        for path in run("git", "grep", "--untracked", "-l", "^def test_", "--", "tests/*.py").splitlines():
            self.assertTrue(find_marked_steps((ROOT / path).read_text()) or path in SCRIPT, f"{path} needs a marker of pytest.ini")

    def test_other_names_are_refused(self) -> None:
        for name in ["cpu_seconds", "needs", "web.*", ""]:
            result = subprocess.run([ROOT / ".ci/run", name], capture_output=True, text=True)
            self.assertEqual(result.returncode, 64, name)


if __name__ == "__main__":
    unittest.main()

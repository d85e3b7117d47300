#!/usr/bin/env python3
"""Prints the checks that the changes since a commit can affect: `.ci/affected.py [BASE]`. `.ci/run changed` runs them.

A check is a step of `.ci/run`, `real` for all steps that run the program, `test:PACKAGE`, `test:PACKAGE/PROGRAM`, or `all`.
"""

import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
TIDY = "test:ouro-tests/tidy"
CLUSTER_TESTS = "ouro-tests"
# The packages whose programs the real steps run.
PROGRAMS = {"ouro", "loadtest"}
# What neither Cargo nor imports reveal. The first match counts.
CHECKS_BY_PATTERN = {
    # The step `kubernetes` runs the queries of a shipped dashboard, and tidy reads their metric names.
    "crates/web/ui/src/dashboards/*": {"javascript", "web", "kubernetes", TIDY},
    "crates/web/ui/*": {"javascript", "web"},
    "crates/web/dist/*": {"web", "sign_in", "test:ouro-web"},
    "docs/guides/*": {"guides"},
    "helm/*": {"helm", "kubernetes", "kubernetes_chart"},
    "loadtest/*.py": {"python"},
    "tests/conftest.py": {"javascript", "real"},
    "tests/deploy/*": {"helm"},
    "tests/kubernetes/*": {"kubernetes", "kubernetes_chart"},
    "tests/real/browser/*": {"javascript", "sign_in"},
    "tests/released/*.py": {"python"},
    "tests/released/*": {f"test:{CLUSTER_TESTS}/cluster"},
    "deny.toml": {"licences"},
}


@dataclass
class CargoPackage:
    name: str
    folder: str
    dependencies: set[str]
    dev_dependencies: set[str]


def find_reachable(start: str, find_next: Callable[[str], Iterable[str]]) -> set[str]:
    found: set[str] = set()
    pending = {start}
    while pending:
        found |= pending
        pending = {following for one in pending for following in find_next(one)} - found
    return found


def find_marked_steps(text: str) -> set[str]:
    """Returns the markers of a test module that are steps. `marked_tests` in `.ci/run` reads the same lines."""
    lines = re.findall(r"(?m)^(?:pytestmark = |@).*", text)
    return set(re.findall(r"\bmark\.(\w+)", "\n".join(lines))) - {"needs"}


@dataclass
class SourceTree:
    packages: list[CargoPackage]
    # The texts of programs and tests, by their paths.
    sources: dict[str, str]

    def select_checks(self, paths: Iterable[str]) -> set[str]:
        checks = set()
        for path in paths:
            checks |= self.checks_of_file(path) or {"all"}
            # Scripts also read pages and the files of other tests.
            ending = re.escape("/".join(path.split("/")[-2:]))
            for reader in self.search(ending + r'(\?raw)?"'):
                checks |= self.checks_of_script(reader)
            if path.endswith(".py"):
                checks.add("python")

        if "all" in checks:
            return {"all"}
        if any(check.startswith("test:") for check in checks):
            checks.add("tests")
        if checks - {"python", "javascript", "licences"}:
            checks.add("build")
        return checks

    def checks_of_file(self, path: str) -> set[str]:
        """Returns none if the file is unknown."""
        package = self.find_package(path)
        if path.startswith(".ci/"):
            return set()
        if path.startswith("docs/") or (path.endswith(".md") and "/" not in path):
            readers = [self.find_package(reader) for reader in self.search(r'\.\./docs\b|join\("docs') if reader.endswith(".rs")]
            return {TIDY, *self.checks_of_script(path), *(f"test:{reader.name}" for reader in readers if reader)}
        if checks := self.checks_of_script(path):
            return checks
        # A manifest can change the features of other packages' dependencies.
        if package is None or path.startswith("tests/real/") or path.endswith("Cargo.toml"):
            return set()
        return self.checks_of_package(package, path.removeprefix(package.folder))

    def checks_of_package(self, package: CargoPackage, inner_path: str) -> set[str]:
        users = find_reachable(package.name, lambda name: (user.name for user in self.packages if name in user.dependencies))
        tested = users | {user.name for user in self.packages if user.dev_dependencies & users}
        checks = {"format", "rustdoc", TIDY, "engine_cases", "full_disks"}

        if re.search(r"/(tests|examples|benches)(/|\.rs$)", inner_path):
            # Other crates include such files in their tests, but no program has them.
            tested = (tested - {CLUSTER_TESTS}) | {package.name}
        elif users & PROGRAMS:
            checks.add("real")
        return checks | {f"test:{name}" for name in tested}

    def checks_of_script(self, path: str) -> set[str]:
        checks: set[str] = set()
        steps = re.findall(r"(?m)^(\w+)\(\) +\{(.+|(?:\n .*)+)", self.sources[".ci/run"])
        for script in find_reachable(path, self.find_importers):
            checks |= next((listed for pattern, listed in CHECKS_BY_PATTERN.items() if fnmatch(script, pattern)), set())
            checks |= {step for step, body in steps if script in re.split(r"[\s;:]", body)}
            checks |= find_marked_steps(self.sources.get(script, ""))
        return checks

    def find_importers(self, path: str) -> list[str]:
        if not fnmatch(path, "tests/real/*.py"):
            return []
        module = path.removesuffix(".py").replace("/", ".")
        folder, _, name = module.rpartition(".")
        return self.search(rf"(?m)^ *((from|import) {module}\b|from {folder} import (\([^)]*|.*)\b{name}\b)")

    def find_package(self, path: str) -> CargoPackage | None:
        around = [package for package in self.packages if path.startswith(f"{package.folder}/")]
        return max(around, key=lambda package: len(package.folder), default=None)

    def search(self, pattern: str) -> list[str]:
        return [path for path, text in self.sources.items() if re.search(pattern, text)]


def run(*command: str) -> str:
    result = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True)
    if result.returncode:
        sys.exit(f"`{' '.join(command)}` failed")
    return result.stdout


def read_tree() -> SourceTree:
    packages = []
    for package in json.loads(run("cargo", "metadata", "--no-deps", "--format-version=1"))["packages"]:
        folder = Path(package["manifest_path"]).parent.relative_to(ROOT)
        dependencies = {used["name"] for used in package["dependencies"] if used["kind"] != "dev"}
        dev_dependencies = {used["name"] for used in package["dependencies"] if used["kind"] == "dev"}
        packages.append(CargoPackage(package["name"], str(folder), dependencies, dev_dependencies))

    grep = ["git", "grep", "--untracked", "-lI"]
    paths = (run(*grep, "", "--", "*.py", "*.ts", ".ci") + run(*grep, "docs", "--", "*.rs")).splitlines()
    return SourceTree(packages, {path: (ROOT / path).read_text() for path in paths})


def main(base: str = "origin/main") -> None:
    changed = run("git", "diff", "--name-only", "--no-renames", "--merge-base", base, "--")
    untracked = run("git", "ls-files", "--others", "--exclude-standard")
    print(*sorted(read_tree().select_checks((changed + untracked).splitlines())))


if __name__ == "__main__":
    main(*sys.argv[1:])

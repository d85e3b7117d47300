"""Runs the commands of a section of the manual against a release, as an operator would paste them."""

import os
import re
import textwrap

from tests.kubernetes.cluster_release import ClusterRelease
from tests.real.harness import ROOT, Failed
from tests.real.operations.manual import ReaderShell, read_examples


def read_steps(page: str, heading: str) -> list[str]:
    """Returns the blocks of commands between a heading and the next one. `page` is below docs/operating."""
    text = (ROOT / "docs/operating" / page).read_text()
    section = re.search(rf"(?ms)^#+ {re.escape(heading)}$(.*?)(?=^#+ |\Z)", text)
    if not section:
        raise Failed(f"{page} has no section {heading!r}")
    return [textwrap.dedent(example.commands).strip() for example in read_examples(section[1])]


def follow(release: ClusterRelease, steps: list[str], names: dict[str, str] | None = None) -> str:
    """Runs the steps in one shell, and returns what they print. Only the namespace, the values and `names` are replaced."""
    folder = release.folder / "shell"
    if not folder.exists():
        folder.mkdir()
        (folder / "helm").symlink_to(ROOT / "helm")
        (folder / "ouro").symlink_to(release.program)
    values = " ".join(release.chart_arguments()[2:])
    replacements = {"-n ouro ": f"-n {release.namespace} ", "-f ouro-values.yaml": values, **(names or {})}

    shell = ReaderShell(folder, os.environ | {"PATH": f"{folder}:{os.environ['PATH']}"})
    printed = ""
    try:
        for step in steps:
            commands = step
            for old, new in replacements.items():
                commands = commands.replace(old, new)
            output = shell.run(commands + "\n")
            printed += output
            with (release.folder / "manual.log").open("a") as log:
                print(commands, shell.read_output(), sep="\n", file=log)
            release.check(f"$ {step.splitlines()[0]}", True)
    finally:
        shell.close()
    return printed

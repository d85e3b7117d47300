#!/usr/bin/env python3
"""Runs all commands of the tutorial in one shell, with other ports, and compares their output with the page."""

import os
import re
import signal
import subprocess
import sys
from contextlib import closing, suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from harness import ROOT, Failed, Story, free_ports, install, wait_for
from operations.manual import PageExample, make_search_path, read_examples

PAGE = ROOT / "docs/get-started/tutorial.md"
PORTS = ["3100", "8000", "8001"]
# For each line of input, runs a file of commands, and then creates another file.
SHELL_LOOP = "set -e; while read -r; do . ./commands </dev/null >stdout 2>stderr; : >finished; done"


class ReaderShell:
    """Keeps variables and background jobs from one example to the next, as the reader's terminal does."""

    def __init__(self, folder: Path, env: dict[str, str]) -> None:
        self.folder = folder
        self.process = subprocess.Popen(["bash", "-c", SHELL_LOOP], cwd=folder, env=env, stdin=subprocess.PIPE, bufsize=0, process_group=0)

    def run(self, commands: str) -> str:
        finished = self.folder / "finished"
        finished.unlink(missing_ok=True)
        (self.folder / "commands").write_text(commands)
        assert self.process.stdin
        self.process.stdin.write(b"\n")

        wait_for(commands, lambda: finished.exists() or self.process.poll() is not None, 300)
        if not finished.exists():
            raise Failed(f"{commands}exited with code {self.process.returncode}: {self.read_output()}")
        return (self.folder / "stdout").read_text()

    def read_output(self) -> str:
        return (self.folder / "stdout").read_text() + (self.folder / "stderr").read_text()

    def close(self) -> None:
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


def check_output(story: Story, shell: ReaderShell, example: PageExample) -> None:
    """Repeats the commands, because data and alerts take a moment to arrive."""
    title = example.commands.splitlines()[0]
    try:
        wait_for(title, lambda: example.matches(shell.run(example.commands)))
    except Failed as error:
        raise Failed(f"{error}\nThe page has:\n{example.output}The output is:\n{shell.read_output()}") from None
    story.check(title, True)


def main() -> None:
    story = Story("tutorial", __doc__)
    install({"curl": "curl"})
    ports = dict(zip(PORTS, map(str, free_ports(len(PORTS)))))
    page = re.sub(rf"\b({'|'.join(PORTS)})\b", lambda port: ports[port[0]], PAGE.read_text())
    examples = read_examples(page)

    address = f"127.0.0.1:{ports['3100']}"
    # Compiling all modules would double the time of pip.
    env = os.environ | {"PATH": make_search_path(story), "OURO_LISTEN": address, "OURO_ADDRESS": address, "PIP_COMPILE": "false"}
    with story, closing(ReaderShell(story.folder, env)) as shell:
        blocks = sum(2 if example.output else 1 for example in examples)
        story.check(f"all {blocks} blocks of the page are commands or their output", 0 < 2 * blocks == page.count("```"))
        for example in examples:
            if example.output:
                check_output(story, shell, example)
            else:
                shell.run(example.commands)


if __name__ == "__main__":
    main()

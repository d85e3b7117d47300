"""Reads the examples of a page of the manual, so that tests can run them."""

import os
import re
import signal
import subprocess
import textwrap
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from tests.real.harness import Failed, Story, wait_for

# Times, trace ids and durations differ in each run.
VARYING = re.compile(r"\d{4}-\d\d-\d\d [\d:.+-]+|\b[0-9a-f]{32}\b|\b[\d.]+[mµ]?s\b")
# For each line of input, runs a file of commands, and then creates another file.
SHELL_LOOP = "set -e; while read -r; do . ./commands </dev/null >stdout 2>stderr; : >finished; done"


@dataclass
class PageExample:
    """A block of `sh`, and the block of `text` right after it, if there is one."""

    commands: str
    output: str

    def matches(self, printed: str) -> bool:
        """In the page, `…` stands for any text within a line."""
        pattern = re.escape(normalize(self.output)).replace("…", ".*")
        return re.fullmatch(pattern, normalize(printed)) is not None


def normalize(output: str) -> str:
    return re.sub(" +", " ", VARYING.sub("_", output)).strip()


def read_examples(page: str) -> list[PageExample]:
    return [PageExample(*blocks) for blocks in re.findall(r"(?s)```sh\n(.*?)```(?:\s*```text\n(.*?)```)?", page)]


@dataclass
class PageBlock:
    """A fenced block in any language."""

    page: str
    line: int
    language: str
    text: str
    # The file in which the page tells its reader to save the block.
    file: str | None

    def __str__(self) -> str:
        return f"{self.page}:{self.line}"


def read_blocks(page: Path) -> list[PageBlock]:
    text = page.read_text()
    blocks = []
    for fence in re.finditer(r"(?ms)^( *)```(\w*)\n(.*?)^\1```$", text):
        before = text[:fence.start()]
        names = re.findall(r"`([\w/.-]+\.ya?ml)`", before.rstrip().rpartition("\n\n")[2])
        blocks.append(PageBlock(page.name, before.count("\n") + 1, fence[2], textwrap.dedent(fence[3]), names[0] if names else None))

    if 2 * len(blocks) != len(re.findall("```|~~~", text)):
        raise Failed(f"{page.name} has a fence that tests cannot read")
    return blocks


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


def make_search_path(story: Story) -> str:
    """Returns a PATH in which `ouro` is the program under test."""
    folder = story.folder.resolve() / "bin"
    folder.mkdir()
    (folder / "ouro").symlink_to(story.ouro_path)
    return f"{folder}:{os.environ['PATH']}"

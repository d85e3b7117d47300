"""Reads the examples of a page of the manual, so that tests can run them."""

import os
import re
from dataclasses import dataclass

from harness import Story

# Times, trace ids and durations differ in each run.
VARYING = re.compile(r"\d{4}-\d\d-\d\d [\d:.+-]+|\b[0-9a-f]{32}\b|\b[\d.]+[mµ]?s\b")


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


def make_search_path(story: Story) -> str:
    """Returns a PATH in which `ouro` is the program under test."""
    folder = story.folder.resolve() / "bin"
    folder.mkdir()
    (folder / "ouro").symlink_to(story.ouro_path)
    return f"{folder}:{os.environ['PATH']}"

"""Runs all commands of the tutorial in one shell, with other ports, and compares their output with the page."""

import os
import re
from contextlib import closing

from tests.real.harness import ROOT, Failed, Story, free_ports, install, wait_for
from tests.real.marks import mark
from tests.real.operations.manual import PageExample, ReaderShell, make_search_path, read_examples

pytestmark = mark.tutorial

PAGE = ROOT / "docs/get-started/tutorial.md"
PORTS = ["3100", "8000", "8001"]


def check_output(story: Story, shell: ReaderShell, example: PageExample) -> None:
    """Repeats the commands, because data and alerts take a moment to arrive."""
    title = example.commands.splitlines()[0]
    try:
        wait_for(title, lambda: example.matches(shell.run(example.commands)))
    except Failed as error:
        raise Failed(f"{error}\nThe page has:\n{example.output}The output is:\n{shell.read_output()}") from None
    story.check(title, True)


def test_tutorial() -> None:
    story = Story("tutorial")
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

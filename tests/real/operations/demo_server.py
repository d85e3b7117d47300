"""Starts `ouro demo` for a test."""

import json
import os
import re
import urllib.parse
from typing import Any

from tests.real.harness import Failed, Story, request

# For a debug build beside other tests.
READY_SECONDS = 240


class Demo:
    """A demo with a temporary folder of its own. `wait_until_ready` sets `url`."""

    def __init__(self, story: Story, name: str, *args: str, env: dict[str, str] | None = None) -> None:
        self.story = story
        self.url = ""
        self.temporary = story.folder / f"{name}-tmp"
        self.temporary.mkdir()
        variables = {**os.environ, "TMPDIR": str(self.temporary), **(env or {})}
        self.child = story.start(name, story.ouro_path, "demo", *args, env=variables)

    def wait_for_output(self, pattern: str) -> re.Match[str]:
        found: re.Match[str] = self.story.ready(self.child, pattern, lambda: re.search(pattern, self.child.output()), READY_SECONDS)
        return found

    def wait_until_ready(self) -> None:
        self.url = self.wait_for_output(r"The demo is ready at (http://[^/]+)/")[1]

    def get(self, tenant: str, path: str, **params: str | int) -> Any:
        """Returns the JSON of a successful response."""
        status, text = request(f"{self.url}{path}?{urllib.parse.urlencode(params)}", headers={"X-Scope-OrgID": tenant})
        if status != 200:
            raise Failed(f"{path} {params} answered {status}: {text[:500]}")
        return json.loads(text)


def start_demo(story: Story) -> Demo:
    """Returns once all stories show. The demo ends with the story."""
    demo = Demo(story, "demo", "--listen", "127.0.0.1:0")
    demo.wait_until_ready()
    return demo

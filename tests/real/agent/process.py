"""Runs `ouro agent` in a test, and reads its status."""

import json
import re
import signal
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from tests.real.harness import Failed, Story, meter, request


class Agent:
    """The agent with the given arguments. Its queue is in the test's folder, and survives `start`."""

    def __init__(self, story: Story, *args: str | Path, name: str = "agent", listen: str = "127.0.0.1:0",
                 env: Mapping[str, str] | None = None) -> None:
        self.story = story
        self.args = args
        self.name = name
        self.listen = listen
        self.env = env
        self.starts = 0
        self.start()

    def start(self) -> None:
        self.starts += 1
        own = ["--data", self.story.folder / f"{self.name}-data", "--listen", self.listen]
        command = [self.story.ouro_path, "agent", *own, *self.args]
        self.child = self.story.start(f"{self.name}-{self.starts}", *command, env=self.env)
        banner = r"status at (http://127\.0\.0\.1:\d+)"
        self.url: str = self.story.ready(self.child, "the agent", lambda: re.search(banner, self.child.output()))[1]

    def kill(self) -> None:
        self.child.end(signal.SIGKILL)

    def stop(self) -> None:
        code = self.child.end()
        if code != 0:
            raise Failed(f"the agent exited with code {code} after SIGTERM")

    def status(self) -> dict[str, Any]:
        """The lists `sources`, `queues` and `losses` of the status page."""
        status: dict[str, Any] = json.loads(request(f"{self.url}/status.json")[1])
        return status

    def meter(self, name: str) -> float | None:
        value: float | None = meter(self.url, name)
        return value

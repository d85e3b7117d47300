"""Upgrades a server whose figures release 0.3.0, $OURO_PREVIOUS, has counted.

Its hours keep their figures and take late lines as before. Later hours leave out health checks, and a report says so.
"""

import csv
import json
import os
import time
from pathlib import Path
from typing import Any

from tests.real.harness import Child, Failed, Story, free_ports, request, wait_for

DAY = (int(time.time()) // 86400 - 2) * 86400
JSON = {"Content-Type": "application/json"}


class Server:
    def __init__(self, story: Story) -> None:
        self.story = story
        self.address = f"127.0.0.1:{free_ports(1)[0]}"

    def start(self, name: str, program: Path) -> Child:
        child = self.story.start(name, program, "--data", self.story.folder / "data", "--listen", self.address)
        self.story.ready(child, "the server is ready", lambda: request(f"http://{self.address}/ready")[0] == 200)
        return child

    def call(self, path: str, body: Any = None) -> str:
        encoded = None if body is None else json.dumps(body).encode()
        status, text = request(f"http://{self.address}{path}", headers=JSON, body=encoded)
        assert status < 300, f"{path}: {status} {text}"
        return text

    def serve(self, hour: int, minutes: range) -> None:
        """Logs a visitor and a health check in each minute."""
        values = []
        for minute in minutes:
            for second, path in [(10, "/"), (20, "/healthz")]:
                values.append([str((DAY + hour * 3600 + minute * 60 + second) * 10**9), f"GET {path} 200 9ms"])
        self.call("/loki/api/v1/push", {"streams": [{"stream": {"service_name": "shop"}, "values": values}]})
        self.call("/flush?wait=true", {})

    def wait_for_hours(self, what: str, expected: dict[int, tuple[int, float]]) -> None:
        """`expected` has the requests and the known seconds of each hour with requests."""
        day = time.strftime("%F", time.gmtime(DAY))

        def read_hours() -> dict[int, tuple[int, float]]:
            tenant = json.loads(self.call(f"/api/v1/ouro/figures?step=hour&from={day}&to={day}"))["tenants"][0]
            steps = [step for application in tenant["applications"] for step in application["steps"]]
            return {hour: (step["requests"], step["known_seconds"]) for hour, step in enumerate(steps) if step["requests"]}

        wait_for(what, lambda: read_hours() == expected)
        self.story.check(what, True)


def test_figures() -> None:
    story = Story("upgrade_figures")
    previous = Path(os.environ.get("OURO_PREVIOUS", "")).resolve()
    if not previous.is_file():
        raise Failed("set OURO_PREVIOUS to the program of release 0.3.0; `.ci/run upgrade` builds it")
    with story:
        server = Server(story)
        released = server.start("released", previous)
        server.serve(1, range(30))
        server.wait_for_hours("the release counts health checks", {1: (60, 3600)})
        released.end()

        server.start("new", story.ouro_path)
        server.serve(1, range(30, 40))
        server.serve(5, range(30))
        server.wait_for_hours("each hour has one method", {1: (80, 3600), 5: (30, 1800)})

        month = time.strftime("%Y-%m", time.gmtime(DAY))
        definition = {"month": month, "title": "Thanks", "projects": [{"name": "Shop", "tenants": ["anonymous"]}]}
        draft = json.loads(server.call("/api/v1/ouro/reports/draft", definition))
        row = next(csv.DictReader(draft["csv"].splitlines()))
        story.check("a report has both, and says so", row["requests"] == "110" and "an earlier method" in row["notes"], str(row))

"""A cluster of `ouro dev`, whose members a benchmark can stop or slow down."""

import json
import subprocess
import tempfile
import time
import urllib.request
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from loadtest.server import LoadtestError, process_cpu_seconds

RETRY_SECONDS = 0.1
REQUEST_TIMEOUT_SECONDS = 120


def send(url: str, tenant: str, body: Any = None, content_type: str = "application/json") -> bytes:
    """Retries until the request succeeds. A body that is not bytes is sent as JSON."""
    data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    headers = {"X-Scope-OrgID": tenant, "Content-Type": content_type, "Cache-Control": "no-store"}
    deadline = time.monotonic() + REQUEST_TIMEOUT_SECONDS
    while True:
        try:
            with urllib.request.urlopen(urllib.request.Request(url, data, headers), timeout=REQUEST_TIMEOUT_SECONDS) as response:
                content: bytes = response.read()
                return content
        except OSError as error:
            if time.monotonic() > deadline:
                raise LoadtestError(f"{url}: {error}") from None
            time.sleep(RETRY_SECONDS)


class DevCluster:
    def __init__(self, ouro: Path, base_port: int, stack: ExitStack, *flags: str) -> None:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        command = [str(ouro), "dev", "--json", "--data", folder, "--base-port", str(base_port), *flags]
        process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        stack.callback(process.terminate)
        line = process.stdout.readline() if process.stdout else b""
        if not line:
            raise LoadtestError("`ouro dev` did not start; try another --base-port")

        started = json.loads(line)
        self.ouro = ouro
        self.push_url: str = started["push"]
        self.query_url: str = started["query"]
        self.members: list[dict[str, Any]] = started["members"]
        self.pids: dict[str, int] = {member["name"]: member["pid"] for member in started["members"]}

    def wait_until_idle(self) -> None:
        for _ in range(REQUEST_TIMEOUT_SECONDS):
            before = sum(map(process_cpu_seconds, self.pids.values()))
            time.sleep(1)
            if sum(map(process_cpu_seconds, self.pids.values())) - before < 0.2:
                return

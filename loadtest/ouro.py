"""Runs an Ouro process for measurements."""

import json
import time
import urllib.parse
from pathlib import Path
from typing import Any

from loadtest.server import Server, free_port


class Ouro(Server):
    """An Ouro process with its data in a folder. Requests are sent as `tenant`, or without a tenant if it is None.

    Queries skip the cache of results unless `caches` is set, because most measurements repeat a query.
    """

    def __init__(
        self, binary: str | Path, folder: str | Path, tenant: str | None = None,
        *, caches: bool = False, settings: dict[str, Any] | None = None,
    ) -> None:
        port = free_port()
        command = [str(binary), "--data", str(folder), "--listen", f"127.0.0.1:{port}"]
        if settings:
            Path(f"{folder}.yaml").write_text(json.dumps(settings))
            command += ["--config", f"{folder}.yaml"]
        headers = {"Content-Type": "application/json", **({"X-Scope-OrgID": tenant} if tenant else {})}
        if not caches:
            headers["Cache-Control"] = "no-store"
        super().__init__(command, port, Path(f"{folder}.log"), headers=headers)

    def metric(self, name: str) -> float:
        """Returns one of the process's own metrics. `name` includes its labels."""
        return float(self.send("/metrics").decode().split(f"\n{name} ")[1].split()[0])

    def ask(self, path: str, **parameters: str | int) -> tuple[Any, float]:
        """Sends a request to Loki's API. Returns the data of the response, and the milliseconds."""
        begun = time.monotonic()
        data = json.loads(self.send(f"/loki/api/v1/{path}?{urllib.parse.urlencode(parameters)}"))["data"]
        return data, (time.monotonic() - begun) * 1e3

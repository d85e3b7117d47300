"""Runs an Ouro process for measurements."""

import json
import time
import urllib.parse
from pathlib import Path
from typing import Any

from server import Server, free_port


class Ouro(Server):
    """An Ouro process with its data in a folder. Requests are sent as `tenant`, or without a tenant if it is None.

    Queries skip the cache of results unless `caches` is set, because most measurements repeat a query.
    """

    def __init__(self, binary: str | Path, folder: str | Path, tenant: str | None = None, *, caches: bool = False) -> None:
        port = free_port()
        command = [str(binary), "--data", str(folder), "--listen", f"127.0.0.1:{port}"]
        headers = {"Content-Type": "application/json", **({"X-Scope-OrgID": tenant} if tenant else {})}
        if not caches:
            headers["Cache-Control"] = "no-store"
        super().__init__(command, port, Path(f"{folder}.log"), headers=headers)

    def ask(self, path: str, **parameters: str | int) -> tuple[Any, float]:
        """Sends a request to Loki's API. Returns the data of the response, and the milliseconds."""
        begun = time.monotonic()
        data = json.loads(self.send(f"/loki/api/v1/{path}?{urllib.parse.urlencode(parameters)}"))["data"]
        return data, (time.monotonic() - begun) * 1e3

"""A folder of objects for scale.py, and the processes that work on it."""

import json
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from loadtest.server import LoadtestError, Server, free_port

TENANT = "load-0"
# The compactor looks for sources without derived objects every ten seconds.
QUIET_SECONDS = 12
MAX_IDLE_THREADS = 0.25
# No merge takes a block of this level.
FINAL_LEVEL = 5

Json = dict[str, Any]


def read_metric(server: Server, name: str) -> float:
    return float(server.send("/metrics").decode().split(f"\n{name} ")[1].split()[0])


def read_busy_seconds(server: Server) -> float:
    """The time that the compactor's jobs ran. Unlike CPU time, it also grows on an overloaded machine."""
    return sum(read_metric(server, f'ouro_pool_busy_seconds_total{{pool="{pool}"}}') for pool in ("compactions", "derived_objects"))


class ScaleBucket:
    """`scale` is a factor for the sizes of objects."""

    def __init__(self, programs: Path, folder: Path, scale: float) -> None:
        self.programs = programs
        self.folder = folder
        self.scale = scale
        self.objects = folder / "objects"

    def scaled_size(self, mib: int) -> str:
        return f"{round(mib * 2**20 * self.scale)}B"

    def forget_installation(self) -> None:
        """The next process takes the bucket over at once, with the newest copy of the catalog."""
        for folder in (self.folder / "process", self.objects / "control"):
            shutil.rmtree(folder, ignore_errors=True)

    @contextmanager
    def run(self, store: Json, shards: int = 4, **compactor: str | int) -> Iterator[Server]:
        """Runs a process whose compactor does only what the arguments turn on. Queries have the default limits."""
        idle: Json = {"interval": "1d", "segment_age": "3650d", "derive_bytes": "0B", "scrub_rate": "0B"}
        settings = {
            "objects": store,
            # Their reads would count as those of a request.
            "observe": {"enabled": False},
            "ruler": {"health": {"enabled": False}},
            "web": {"usage_by_application": False},
            "limits": {"shards": shards, "deletion": True},
            "ingester": {"flush": {"bytes": self.scaled_size(512)}},
            "compactor": {**idle, "block_bytes": self.scaled_size(2048), "job_bytes": self.scaled_size(2048), **compactor},
        }
        config = self.folder / "ouro.yaml"
        config.write_text(json.dumps(settings))

        port = free_port()
        command = [str(self.programs / "ouro"), f"--config={config}", f"--data={self.folder / 'process'}", f"--listen=127.0.0.1:{port}"]
        server = Server(command, port, self.folder / "ouro.log", headers={"X-Scope-OrgID": TENANT, "Content-Type": "application/json"})
        try:
            yield server
        finally:
            server.stop()

    @contextmanager
    def change(self, shards: int = 4, **compactor: str | int) -> Iterator[Server]:
        """Runs a process on the folder itself."""
        self.objects.mkdir(parents=True, exist_ok=True)
        self.forget_installation()
        with self.run({"url": self.objects.as_uri()}, shards, **compactor) as server:
            yield server

    def newest_copy(self) -> Path:
        return max((self.objects / "catalog").glob("*.json.zst"))

    def read_catalog(self) -> Json:
        return {"derived": {}, **json.loads(subprocess.check_output(["zstd", "-dcq", self.newest_copy()]))}

    @contextmanager
    def edit_catalog(self) -> Iterator[Json]:
        """No process may run meanwhile."""
        catalog = self.read_catalog()
        yield catalog
        self.newest_copy().write_bytes(subprocess.check_output(["zstd", "-cq"], input=json.dumps(catalog).encode()))

    def wait_for_compactor(self, server: Server, is_done: Callable[[Json], bool] = lambda _: False) -> None:
        """Waits until a new copy of the catalog meets the condition, or nothing happens any more."""
        begun = time.time()
        known = None
        busy = [read_busy_seconds(server)]
        while len(busy) <= QUIET_SECONDS or busy[-1] - busy[-1 - QUIET_SECONDS] > MAX_IDLE_THREADS * QUIET_SECONDS:
            time.sleep(1)
            if any(read_metric(server, f"ouro_compactor_{name}_total") for name in ("failures", "derived_failures")):
                raise LoadtestError(f"the compactor failed: with --data, {self.folder}/ouro.log says why")
            busy.append(read_busy_seconds(server))
            if not any(self.objects.glob("catalog/*.json.zst")):
                continue

            is_new = self.newest_copy().stat().st_mtime > begun
            catalog = self.read_catalog()
            if is_new and is_done(catalog):
                return
            names = {*catalog["segments"], *catalog["blocks"], *catalog["derived"]}
            if names != known:
                known = names
                busy = busy[-1:]

    def merge_segments(self, **compactor: str | int) -> float:
        """Returns the CPU seconds. The blocks are final, and count as flushed at the time of their rows."""
        with self.change(4, interval="2s", grace="2s", segment_age="0s", fan_in=2, **compactor) as server:
            self.wait_for_compactor(server, lambda catalog: not catalog["segments"] and not catalog["origins"])
            cpu: float = server.cpu()
        with self.edit_catalog() as catalog:
            for block in catalog["blocks"].values():
                block.update(level=FINAL_LEVEL, created=block["max"] // 10**6)
        return cpu

    def derive_objects(self) -> float:
        """Covers all blocks. Returns the CPU seconds."""
        with self.change(interval="5s", grace="2s", derive_bytes="1B") as server:
            self.wait_for_compactor(server)
            return float(server.cpu())

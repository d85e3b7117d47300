"""An S3 server that serves a folder with a delay, and counts the reads of its segments, blocks and derived objects."""

import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from loadtest.server import Server

Figures = dict[str, float]


class DistantStore:
    def __init__(self, process: "subprocess.Popen[str]") -> None:
        assert process.stdin and process.stdout
        self.input = process.stdin
        self.output = process.stdout
        url, name, key, secret = self.output.readline().split()
        options = {"endpoint": url, "region": "local", "allow_http": "true", "access_key_id": key, "secret_access_key": secret}
        self.settings = {"url": f"s3://{name}", "options": options}

    def take_reads(self) -> Figures:
        """Returns the reads since the last call. Waits until they have ended, so that reads ahead count too."""
        reads = {"GETs": 0.0, "MB": 0.0}
        while True:
            time.sleep(0.5)
            print(file=self.input, flush=True)
            requests, size = map(int, self.output.readline().split())
            if not requests:
                return reads
            reads["GETs"] += requests
            reads["MB"] += size / 1e6

    def measure(self, server: Server, action: Callable[[], object]) -> Figures:
        cpu = server.cpu()
        begun = time.monotonic()
        action()
        return {"s": time.monotonic() - begun, "CPU s": server.cpu() - cpu, **self.take_reads(), "peak MiB": server.memory("VmHWM")}


@contextmanager
def serve_folder(program: Path, objects: Path, latency_ms: int) -> Iterator[DistantStore]:
    """`program` is `s3-far-away` of the package ouro-tests. It keeps changes in memory, so the folder stays as it is."""
    command = [str(program), f"--latency={latency_ms}", f"--objects={objects}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield DistantStore(process)

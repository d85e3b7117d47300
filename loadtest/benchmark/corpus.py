"""Corpus files of `loadtest corpus`, and the queries of the benchmark for them."""

import io
import json
import struct
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from string import Template
from typing import Any

from loadtest.server import LoadtestError

QUERIES = Path(__file__).parent / "queries.json"
# The options of `loadtest corpus push --kind`.
PUSH_APIS = {"logs": "loki", "metrics": "prometheus"}

# The options of corpora for one small tenant. 500 of them have about as many rows as a default corpus.
SMALL_TENANT_OPTIONS = {"logs": ["--mb=2", "--batch-kb=64"], "metrics": ["--series=200"]}
# Precedes each body in a file (src/corpus_files/body_file.rs): its length, rows, raw bytes, and the length of the tenant.
BODY_HEADER = struct.Struct("<IIIH")
POST_TIMEOUT_SECONDS = 600


class Corpus:
    """The files of one signal (`logs` or `metrics`) in a folder. `loadtest` is the program that writes and pushes them."""

    def __init__(self, loadtest: str | Path, folder: str | Path, signal: str) -> None:
        self.loadtest, self.folder, self.signal = Path(loadtest).resolve(), Path(folder), signal

    def exists(self) -> bool:
        return self._manifest_file().exists()

    def generate(self, tenants: int = 1) -> None:
        """Writes the files: of one large tenant without a name, or of small ones with equal rows, named 1, 2 and so on."""
        if tenants == 1:
            self._run_loadtest(self.signal, "--out", self.folder)
            return
        self._run_loadtest(self.signal, "--out", self.folder, *SMALL_TENANT_OPTIONS[self.signal])
        for file in self._body_files():
            repeat_for_tenants(file, tenants)

    def generate_pypi(self, mb: int, *, as_delivered: bool = False) -> None:
        """Writes the lines of a package index. Their signal is `logs`."""
        self._run_loadtest("pypi", "--out", self.folder, f"--mb={mb}", *(["--as-delivered"] if as_delivered else []))

    def manifest(self) -> dict[str, Any]:
        """Returns the number of rows, their bytes, and the time of the first and last one in Unix seconds."""
        if not self.exists():
            raise LoadtestError(f"{self.folder} has no corpus: run {self.loadtest} corpus {self.signal} --out {self.folder}")
        manifest: dict[str, Any] = json.loads(self._manifest_file().read_text())
        return manifest

    def push(self, url: str) -> None:
        """Pushes all files. Raises `LoadtestError` if a body was not acknowledged."""
        self._run_loadtest("push", "--url", url, "--kind", PUSH_APIS[self.signal], *self._body_files())

    def post_lines(self, url: str) -> None:
        """Posts the plain lines of a corpus that was generated as delivered, to the Ouro at `url`."""
        for file in sorted((self.folder / "posts").iterdir()):
            service = file.name.split(".")[1]
            post_patiently(f"{url}/ingest/lines?label=job=fastly&label=service_name={service}", file.read_bytes())

    def queries(self, api: str, file: Path = QUERIES) -> Iterator[tuple[str, str]]:
        """Yields the title and the path of each query for an API, which is a section of the file."""
        manifest = self.manifest()
        start, end = manifest["start"], manifest["end"]
        values = {"START": start, "END": end, "STARTNS": start * 10**9, "ENDNS": end * 10**9, "RANGE": end - start + 1}
        if needles := manifest.get("needles"):
            values["NEEDLE"] = needles[len(needles) // 2]["id"]
        for title, (path, parameters) in json.loads(file.read_text())[api].items():
            filled = {name: Template(text).substitute(values) for name, text in parameters.items()}
            yield title, f"{path}?{urllib.parse.urlencode(filled)}"

    def _run_loadtest(self, *arguments: str | Path) -> None:
        """Runs `loadtest corpus`. Its output is part of the error if it fails."""
        try:
            result = subprocess.run([self.loadtest, "corpus", *arguments], stdout=subprocess.PIPE, text=True)
        except FileNotFoundError:
            raise LoadtestError(f"{self.loadtest} does not exist: run cargo build --release -p loadtest") from None
        if result.returncode != 0:
            raise LoadtestError(f"loadtest corpus {arguments[0]} failed: {result.stdout}")

    def _body_files(self) -> list[Path]:
        return sorted(self.folder.glob(f"{self.signal}-*.blk"))

    def _manifest_file(self) -> Path:
        return self.folder / f"{self.signal}-manifest.json"


def post_patiently(url: str, body: bytes) -> None:
    """Posts lines that zstd has compressed, and obeys `Retry-After`."""
    request = urllib.request.Request(url, body, {"Content-Type": "text/plain", "Content-Encoding": "zstd"})
    deadline = time.monotonic() + POST_TIMEOUT_SECONDS
    while True:
        try:
            urllib.request.urlopen(request, timeout=POST_TIMEOUT_SECONDS).close()
            return
        except urllib.error.HTTPError as error:
            if "Retry-After" not in error.headers or time.monotonic() > deadline:
                raise LoadtestError(f"a post was refused: {error.read().decode()}") from None
            time.sleep(float(error.headers["Retry-After"]))


def repeat_for_tenants(file: Path, tenants: int) -> None:
    """Rewrites a file so that all tenants push its first body, then all push the second, and so on."""
    bodies = io.BytesIO(file.read_bytes())
    with open(file, "wb") as output:
        while header := bodies.read(BODY_HEADER.size):
            length, rows, raw_bytes, tenant_length = BODY_HEADER.unpack(header)
            bodies.seek(tenant_length, io.SEEK_CUR)
            body = bodies.read(length)
            for tenant in range(1, tenants + 1):
                name = str(tenant).encode()
                output.write(BODY_HEADER.pack(length, rows, raw_bytes, len(name)) + name + body)

"""Counts the requests of an idle installation to its bucket, by kind and key, and reports them for a day.

    python3 -m loadtest idle_requests target/release/ouro [--cluster]

Two installations run side by side, and store only what they observe of themselves. The first never flushes or compacts.
The second does so --speed times as often as by default, so that minutes show hours. A day has the requests of the first,
plus the difference to the second divided by the speed. Hourly work is counted right only in whole hours.
"""

import argparse
import os
import re
import subprocess
import tempfile
import threading
import time
from collections import Counter
from contextlib import ExitStack
from datetime import UTC, datetime
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, unquote

from loadtest.server import LoadtestError, free_port

DAY_SECONDS = 86_400
BUCKET = "ouro"
STANDSTILL_SPEED = 0.001
# The defaults of the settings that --speed divides, in seconds.
SCALED_SETTINGS = {
    "INGESTER__FLUSH__AGE": 900,
    "COMPACTOR__INTERVAL": 600,
    "COMPACTOR__GRACE": 3600,
    "COMPACTOR__SEGMENT_AGE": 3600,
    "COMPACTOR__WINDOW": DAY_SECONDS,
}

# The kind of a request, and its key or prefix.
Request = tuple[str, str]


class CountingBucket(ThreadingHTTPServer):
    """As much of S3 as small objects need, in memory."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), BucketHandler)
        self.objects: dict[str, tuple[bytes, float]] = {}
        self.requests: list[Request] = []

    def handle_error(self, *_: Any) -> None:
        """Processes that stop break their connections."""


class BucketHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: CountingBucket

    def do_PUT(self) -> None:
        self.server.objects[self.count_key()] = (self.rfile.read(int(self.headers["Content-Length"])), time.time())
        self.reply(200)

    def do_DELETE(self) -> None:
        self.server.objects.pop(self.count_key(), None)
        self.reply(204)

    def do_GET(self) -> None:
        query = dict(parse_qsl(self.path.partition("?")[2]))
        if "list-type" in query:
            return self.list_objects(query.get("prefix", ""))
        stored = self.server.objects.get(self.count_key())
        if stored is None:
            return self.reply(404)
        data = stored[0]
        if "Range" not in self.headers:
            return self.reply(200, data)

        first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
        part = data[first : last + 1]
        self.reply(206, part, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(data)}"})

    do_HEAD = do_GET

    def list_objects(self, prefix: str) -> None:
        self.server.requests.append(("LIST", prefix))
        rows = []
        for key, (data, written) in sorted(self.server.objects.copy().items()):
            if key.startswith(prefix):
                modified = datetime.fromtimestamp(written, UTC).isoformat()
                rows.append(f"<Contents><Key>{key}</Key><Size>{len(data)}</Size><LastModified>{modified}</LastModified></Contents>")
        self.reply(200, f"<ListBucketResult>{''.join(rows)}</ListBucketResult>".encode())

    def count_key(self) -> str:
        key = unquote(self.path.partition("?")[0]).removeprefix(f"/{BUCKET}/")
        self.server.requests.append((self.command, key))
        return key

    def reply(self, status: int, body: bytes = b"", more: dict[str, str] | None = None) -> None:
        self.send_response(status)
        headers = {"Content-Length": str(len(body)), "ETag": '"1"', "Last-Modified": formatdate(usegmt=True)}
        for name, value in (headers | (more or {})).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def log_message(self, *_: Any, **__: Any) -> None:
        pass


class IdleInstallation:
    """A single process, or with a `base_port` the cluster of `ouro dev`, on a bucket of its own."""

    def __init__(self, ouro: Path, speed: float, base_port: int | None, stack: ExitStack) -> None:
        self.bucket = CountingBucket()
        threading.Thread(target=self.bucket.serve_forever, daemon=True).start()
        settings = {
            "OBJECTS__URL": f"s3://{BUCKET}",
            "OBJECTS__OPTIONS__ENDPOINT": f"http://127.0.0.1:{self.bucket.server_port}",
            "OBJECTS__OPTIONS__ALLOW_HTTP": "true",
            "OBJECTS__OPTIONS__ACCESS_KEY_ID": "key",
            "OBJECTS__OPTIONS__SECRET_ACCESS_KEY": "secret",
        }
        settings |= {name: f"{round(seconds * 1000 / speed)}ms" for name, seconds in SCALED_SETTINGS.items()}
        if speed > 1:
            # Rows must arrive soon after each flush.
            settings["OBSERVE__INTERVAL"] = "2s"

        folder = stack.enter_context(tempfile.TemporaryDirectory())
        mode = [f"--listen=127.0.0.1:{free_port()}"] if base_port is None else ["dev", f"--base-port={base_port}"]
        variables = os.environ | {f"OURO_{name}": value for name, value in settings.items()}
        command = [str(ouro), *mode, f"--data={folder}"]
        self.process = stack.enter_context(subprocess.Popen(command, env=variables, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        stack.callback(self.process.terminate)

    def take_requests(self) -> list[Request]:
        if self.process.poll() is not None:
            raise LoadtestError("ouro has ended; for a cluster, try another --base-port")
        requests, self.bucket.requests = self.bucket.requests, []
        return requests


def count_by_pattern(requests: list[Request]) -> Counter[Request]:
    """Keys count together if they differ only from the first part with a digit on."""
    return Counter((kind, re.sub(r"[^/]*\d.*", "*", key)) for kind, key in requests)


def print_report(still: list[Request], fast: list[Request], speed: int, seconds: float) -> None:
    still_counts = count_by_pattern(still)
    fast_counts = count_by_pattern(fast)
    daily: Counter[Request] = Counter()
    for request in still_counts | fast_counts:
        scheduled = (fast_counts[request] - still_counts[request]) / speed
        daily[request] = round((still_counts[request] + scheduled) * DAY_SECONDS / seconds)

    for (kind, pattern), count in daily.most_common():
        print(f"{count:7}  {kind:6}  {pattern}")
    writes = sum(count for (kind, _), count in daily.items() if kind in ("PUT", "LIST"))
    print(f"{daily.total():7}  requests a day, of which {writes} are writes and listings")
    for key, count in Counter(key for kind, key in fast if kind == "PUT").most_common(1):
        print(f"written most often: {key}, {count} times in {seconds / 60:.0f} minutes at speed {speed}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("ouro", type=Path)
    parser.add_argument("--cluster", action="store_true", help="run `ouro dev` instead of a single process")
    parser.add_argument("--base-port", type=int, default=3200, help="the clusters use 400 ports from here on")
    parser.add_argument("--speed", type=int, default=30)
    parser.add_argument("--warm-up", type=float, default=16, help="minutes until the work of a first start is done")
    parser.add_argument("--minutes", type=float, default=60, help="the time in which requests are counted")
    args = parser.parse_args()

    with ExitStack() as stack:
        installations: list[IdleInstallation] = []
        for speed in (STANDSTILL_SPEED, args.speed):
            base_port = args.base_port + 200 * len(installations) if args.cluster else None
            installations.append(IdleInstallation(args.ouro, speed, base_port, stack))

        time.sleep(args.warm_up * 60)
        for installation in installations:
            installation.take_requests()
        time.sleep(args.minutes * 60)
        requests = [installation.take_requests() for installation in installations]
    print_report(requests[0], requests[-1], args.speed, args.minutes * 60)


if __name__ == "__main__":
    main()

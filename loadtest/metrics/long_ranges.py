"""Measures the memory of queries over years of metrics that lie in one object a day.

    python3 -m loadtest metrics.long_ranges [--bin target/release] [--long-days 1825] [--wide-days 365] [--wide-series 100000]
        [--wide-samples 1]

*Long* is one series with a sample every 10 s. Its queries may take 100 MiB above the idle process. *Wide* has many series
with few samples a day, and its process must stay within a `memory.limit` of 2 GiB. Zero days skip a case.

Each query has a new process. Exits with 1 if an answer is wrong or takes more memory.
"""

import argparse
import dataclasses
import json
import math
import os
import struct
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from loadtest.benchmark.measurement import run_query
from loadtest.benchmark.tables import format_number, markdown_table
from loadtest.ouro import Ouro

DAY = 86_400
MIDNIGHT = int(time.time()) // DAY * DAY
GRAPH_STEP = 6 * 3600
SCRAPE_SECONDS = 10
SERIES_PER_PUSH = 5000
MAX_LONG_MIB = 100
MEMORY_LIMIT_MIB = 2048
SETTINGS = {"OURO_MEMORY__LIMIT": f"{MEMORY_LIMIT_MIB}MiB", "OURO_OBSERVE__ENABLED": "false", "OURO_COMPACTOR__SEGMENT_AGE": "1d"}


@dataclasses.dataclass
class CheckedQuery:
    """A request to Prometheus's API. `expected` has the values of its only series, or the length of its list."""

    route: str
    parameters: dict[str, str | int]
    expected: list[float]
    caches: bool = False

    def title(self) -> str:
        text = self.parameters.get("query") or self.parameters["match[]"]
        return f"{self.route} `{text}`" + (", with the result cache" if self.caches else "")

    def is_answered_by(self, body: bytes) -> bool:
        data = json.loads(body)["data"]
        if isinstance(data, list):
            return [len(data)] == self.expected
        values = [float(value) for series in data["result"] for _, value in series.get("values") or [series["value"]]]
        return len(values) == len(self.expected) and all(map(math.isclose, values, self.expected))


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def field(number: int, content: bytes) -> bytes:
    return bytes([number << 3 | 2]) + varint(len(content)) + content


def encode_labels(**labels: str) -> bytes:
    return b"".join(field(1, field(1, name.encode()) + field(2, value.encode())) for name, value in labels.items())


def encode_samples(seconds: range) -> bytes:
    """Encodes a counter of seconds. Times since 1971 are varints of six bytes."""
    pack = struct.Struct("<3sd7B").pack
    times = range(seconds.start * 1000, seconds.stop * 1000, seconds.step * 1000)
    return b"".join([
        pack(b"\x12\x10\x09", t / 1000, 0x10,
             t & 127 | 128, t >> 7 & 127 | 128, t >> 14 & 127 | 128, t >> 21 & 127 | 128, t >> 28 & 127 | 128, t >> 35)
        for t in times
    ])


def daily_bodies(label_sets: list[bytes], days: int, interval: int) -> Iterator[list[bytes]]:
    """Yields the bodies of remote write for each day. Its last sample is at midnight."""
    sample_bytes = len(encode_samples(range(interval, DAY + 1, interval)))
    prefixes = [b"\x0a" + varint(len(labels) + sample_bytes) + labels for labels in label_sets]
    for start in range(MIDNIGHT - days * DAY, MIDNIGHT, DAY):
        samples = encode_samples(range(start + interval, start + DAY + 1, interval))
        bodies = [samples.join(prefixes[first : first + SERIES_PER_PUSH]) + samples for first in range(0, len(prefixes), SERIES_PER_PUSH)]
        # Snappy with a single literal.
        yield [varint(len(body)) + b"\xfc" + struct.pack("<I", len(body) - 1) + body for body in bodies]


def store_days(binary: Path, folder: Path, days: Iterable[list[bytes]]) -> None:
    begun = time.monotonic()
    ouro = Ouro(binary, folder)
    ouro.headers["Content-Type"] = "application/x-protobuf"
    try:
        for bodies in days:
            for body in bodies:
                ouro.send("/api/v1/push", body)
            ouro.send("/flush?wait=true", b"")
    finally:
        ouro.stop()
    print(f"{folder.name}: stored in {time.monotonic() - begun:.0f} s", file=sys.stderr)


def long_queries(days: int) -> list[CheckedQuery]:
    start = MIDNIGHT - days * DAY + GRAPH_STEP
    graph: dict[str, str | int] = {"query": "rate(seconds_total[5m])", "start": start, "end": MIDNIGHT, "step": GRAPH_STEP}
    points = [1.0] * (days * DAY // GRAPH_STEP)
    return [
        CheckedQuery("query_range", graph, points),
        CheckedQuery("query_range", graph, points, caches=True),
        CheckedQuery("query", {"query": f"increase(seconds_total[{days}d])", "time": MIDNIGHT}, [days * DAY]),
        CheckedQuery("query", {"query": f"sum_over_time(rate(seconds_total[5m])[{days}d:1h])", "time": MIDNIGHT}, [days * 24]),
        CheckedQuery("series", {"match[]": "seconds_total", "start": 0}, [1]),
    ]


def wide_queries(days: int, series: int, samples: int) -> list[CheckedQuery]:
    steps = range(MIDNIGHT - (days - 1) * DAY, MIDNIGHT + 1, DAY)
    graph: dict[str, str | int] = {"query": "sum(seconds_total)", "start": steps.start, "end": MIDNIGHT, "step": DAY}
    return [
        CheckedQuery("query_range", graph, [second * series for second in steps]),
        CheckedQuery("query", {"query": f"sum(count_over_time(seconds_total[{days}d]))", "time": MIDNIGHT}, [days * series * samples]),
        CheckedQuery("label/pod/values", {"match[]": "seconds_total", "start": 0}, [series]),
    ]


def measure(binary: Path, folder: Path, query: CheckedQuery, max_added_mib: float) -> list[str]:
    """Returns a row of the table, which ends with the verdict."""
    ouro = Ouro(binary, folder, caches=query.caches)
    try:
        idle = ouro.memory("VmRSS")
        run = run_query(ouro, f"/prometheus/api/v1/{query.route}?{urllib.parse.urlencode(query.parameters)}")
        peak = ouro.memory("VmHWM")
    finally:
        ouro.stop()

    fits = peak - idle <= max_added_mib and peak <= MEMORY_LIMIT_MIB
    verdict = "WRONG" if not query.is_answered_by(run.body) else "ok" if fits else "TOO LARGE"
    return [f"{folder.name}: {query.title()}", *map(format_number, (peak - idle, peak, run.cpu_ms / 1e3)), verdict]


def measure_long(args: argparse.Namespace, folder: Path) -> list[list[str]]:
    store_days(args.bin / "ouro", folder, daily_bodies([encode_labels(__name__="seconds_total")], args.long_days, SCRAPE_SECONDS))
    return [measure(args.bin / "ouro", folder, query, MAX_LONG_MIB) for query in long_queries(args.long_days)]


def measure_wide(args: argparse.Namespace, folder: Path) -> list[list[str]]:
    label_sets = [encode_labels(__name__="seconds_total", job=f"job-{n % 100}", pod=f"pod-{n}") for n in range(args.wide_series)]
    store_days(args.bin / "ouro", folder, daily_bodies(label_sets, args.wide_days, DAY // args.wide_samples))
    queries = wide_queries(args.wide_days, args.wide_series, args.wide_samples)
    return [measure(args.bin / "ouro", folder, query, MEMORY_LIMIT_MIB) for query in queries]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, default=Path("target/release"))
    parser.add_argument("--long-days", type=int, default=1825)
    parser.add_argument("--wide-days", type=int, default=365)
    parser.add_argument("--wide-series", type=int, default=100_000)
    parser.add_argument("--wide-samples", type=int, default=1, help="of each series a day")
    args = parser.parse_args()
    if args.wide_samples < 1 or DAY % args.wide_samples:
        parser.error(f"--wide-samples must divide {DAY}")
    os.environ.update(SETTINGS)

    cases = [(measure_long, "long", args.long_days), (measure_wide, "wide", args.wide_days)]
    with tempfile.TemporaryDirectory() as scratch, ThreadPoolExecutor() as pool:
        running = [pool.submit(measure_case, args, Path(scratch, name)) for measure_case, name, days in cases if days]
        rows = [row for case in running for row in case.result()]
    print(markdown_table(["Query", "MiB above idle", "peak MiB", "CPU s", ""], rows))
    sys.exit(0 if all(row[-1] == "ok" for row in rows) else 1)


if __name__ == "__main__":
    main()

"""Measures queries over the last 15 minutes while lines arrive at one process.

    python3 -m loadtest logs.beside_load [--minutes 30] [--rate 58000] [--refresh 5] [--width 1] [--programs target/release]

Build first: `cargo build --release -p ouro -p loadtest`. `loadtest logs` pushes the streams of the profile `pypi` at a
constant rate, with current times. At each refresh, the panels of a dashboard are queried as Grafana does it, and a request
id from the last 15 minutes is searched for in all streams. The queries reach their full size after 15 minutes.

Prints a table with a column for every five minutes: wall times of the queries, cores used, and memory. Exits with 1 if a
query or the generator fails, or if a search does not return exactly one line.
"""

import argparse
import collections
import contextlib
import dataclasses
import math
import os
import random
import re
import subprocess
import sys
import tempfile
import time
import urllib.error
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from loadtest.benchmark.tables import format_number, markdown_table
from loadtest.ouro import Ouro
from loadtest.server import LoadtestError, process_cpu_seconds

RANGE_SECONDS = 900
STEP_SECONDS = 15
ALL_STREAMS = '{cluster=~".+"}'
ACCESS_LOG = '{service_name="simple-api", app="traefik"}'
NEWEST_LINES = "newest 100 lines"
LINE_PANELS = {
    NEWEST_LINES: ALL_STREAMS,
    "newest 100 tracebacks of a namespace": '{namespace="pycon"} |= "Traceback" != "ValueError"',
}
METRIC_PANELS = {
    "all lines by namespace": f"sum by (namespace) (count_over_time({ALL_STREAMS} [{STEP_SECONDS}s]))",
    "5xx by service, from labels": 'sum by (service_name) (rate({app="traefik", status_class="5xx"} [1m]))',
    "errors of a service, by a word": 'sum(count_over_time({service_name="docs-web"} |= "ERROR" [1m]))',
    "JSON field of a service by status": f'sum by (status) (rate({ACCESS_LOG} | json status="DownstreamStatus" [1m]))',
    "p99 of a JSON field of a service":
        f'quantile_over_time(0.99, {ACCESS_LOG} | json took="Duration" | unwrap took [1m]) by (service_name)',
}
SEARCH = "request id in all streams"
REQUEST_ID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")


@dataclasses.dataclass
class Period:
    """The measurements of one column. `figures` are formatted."""

    title: str
    query_ms: dict[str, list[float]]
    figures: dict[str, str]


class Dashboard:
    """Sends the queries of one refresh after another, at most `width` at a time."""

    def __init__(self, server: Ouro, width: int) -> None:
        self.server = server
        self.pool = ThreadPoolExecutor(width)
        # One id from the newest lines of each refresh, with its time in Unix seconds.
        self.request_ids: list[tuple[float, str]] = []

    def refresh(self) -> dict[str, float]:
        """Returns the milliseconds of each query."""
        pending = {title: self.pool.submit(self.query_lines, query) for title, query in LINE_PANELS.items()}
        pending |= {title: self.pool.submit(self.query_steps, query) for title, query in METRIC_PANELS.items()}
        answers = {title: future.result() for title, future in pending.items()}
        query_ms = {title: ms for title, (_, ms) in answers.items()}
        self.remember_request_id(answers[NEWEST_LINES][0])
        if self.request_ids:
            query_ms[SEARCH] = self.search(random.choice(self.request_ids)[1])
        return query_ms

    def query_lines(self, query: str) -> tuple[list[Any], float]:
        end = time.time_ns()
        data, ms = self.server.ask("query_range", query=query, start=end - RANGE_SECONDS * 10**9, end=end, limit=100)
        return [entry for stream in data["result"] for entry in stream["values"]], ms

    def query_steps(self, query: str) -> tuple[list[Any], float]:
        """Aligns the range to the step. The last step includes the newest lines."""
        end = math.ceil(time.time() / STEP_SECONDS) * STEP_SECONDS
        data, ms = self.server.ask("query_range", query=query, start=end - RANGE_SECONDS, end=end, step=STEP_SECONDS)
        return data["result"], ms

    def remember_request_id(self, entries: list[Any]) -> None:
        """Also forgets the ids that are about to leave the range."""
        for nanoseconds, line, *_ in entries[:1]:
            self.request_ids += [(int(nanoseconds) / 1e9, found) for found in REQUEST_ID.findall(line)]
        oldest = time.time() - RANGE_SECONDS + STEP_SECONDS
        self.request_ids = [(seconds, found) for seconds, found in self.request_ids if seconds > oldest]

    def search(self, request_id: str) -> float:
        entries, ms = self.query_lines(f'{ALL_STREAMS} |= "{request_id}"')
        if len(entries) != 1:
            raise LoadtestError(f"the search for {request_id} returned {len(entries)} lines instead of one")
        return ms


def cpu_seconds(server: Ouro, generator_pid: int) -> dict[str, float]:
    idle_ticks = sum(map(int, Path("/proc/stat").read_text().split()[4:6]))
    return {
        "Ouro": server.cpu(),
        "generator": process_cpu_seconds(generator_pid),
        "idle": idle_ticks / os.sysconf("SC_CLK_TCK"),
    }


def count_recent_lines(server: Ouro, seconds: int) -> float:
    data, _ = server.ask("query", query=f"sum(count_over_time({ALL_STREAMS} [{seconds}s]))")
    return sum(float(series["value"][1]) for series in data["result"])


def measure_period(title: str, seconds: float, dashboard: Dashboard, generator_pid: int, refresh_seconds: float) -> Period:
    server = dashboard.server
    query_ms = collections.defaultdict(list)
    memory_mib = []
    cpu_before = cpu_seconds(server, generator_pid)
    begun = time.monotonic()
    while (refreshed := time.monotonic()) < begun + seconds:
        for query, ms in dashboard.refresh().items():
            query_ms[query].append(ms)
        memory_mib.append(server.memory("VmRSS"))
        time.sleep(max(0, refreshed + refresh_seconds - time.monotonic()))
    elapsed = time.monotonic() - begun
    cpu_after = cpu_seconds(server, generator_pid)
    whole_seconds = math.ceil(elapsed)
    figures = {
        "refreshes": str(len(memory_mib)),
        "lines/s stored": format_number(count_recent_lines(server, whole_seconds) / whole_seconds),
        **{f"cores: {name}": f"{(cpu_after[name] - before) / elapsed:.2f}" for name, before in cpu_before.items()},
        "memory, median / peak so far, MiB": f"{percentile(memory_mib, 50):.0f} / {server.memory('VmHWM'):.0f}",
    }
    return Period(title, query_ms, figures)


def percentile(values: list[float], percent: int) -> float:
    """Returns the lowest value that is at least as high as `percent` of the values."""
    return sorted(values)[math.ceil(len(values) * percent / 100) - 1]


def period_table(periods: list[Period]) -> str:
    rows = []
    for query in [*LINE_PANELS, *METRIC_PANELS, SEARCH]:
        samples = [period.query_ms[query] for period in periods]
        rows.append([f"{query}, p50 / p95 ms", *(f"{percentile(ms, 50):,.0f} / {percentile(ms, 95):,.0f}" if ms else "–" for ms in samples)])
    rows += [[name, *(period.figures[name] for period in periods)] for name in periods[0].figures]
    return markdown_table(["Minutes", *(period.title for period in periods)], rows)


def start_generator(server: Ouro, args: argparse.Namespace, log: Path) -> subprocess.Popen[bytes]:
    """Starts pushes that go on until the generator is ended."""
    options = [f"--target={server.url}", f"--rate={args.rate}", "--streams=500", "--lanes=20", "--batch=500", "--for=30d"]
    with open(log, "wb") as output:
        return subprocess.Popen([args.loadtest or args.programs / "loadtest", "logs", *options], stdout=output, stderr=output)


def measure_periods(args: argparse.Namespace, folder: Path, periods: list[Period]) -> None:
    """Appends to `periods`, so that those before an error can be printed."""
    with contextlib.ExitStack() as running:
        server = Ouro(args.programs / "ouro", folder / "data", tenant="load-0", caches=True)
        running.callback(server.kill)
        log = folder / "generator.log"
        generator = running.enter_context(start_generator(server, args, log))
        running.callback(generator.kill)
        dashboard = Dashboard(server, args.width)
        for number in range(math.ceil(args.minutes / args.period)):
            first = number * args.period
            last = min(first + args.period, args.minutes)
            period = measure_period(f"{first:g}–{last:g}", (last - first) * 60, dashboard, generator.pid, args.refresh)
            if generator.poll() is not None:
                raise LoadtestError(f"the generator ended: {log.read_text()[-1000:]}")
            periods.append(period)
            print(f"minutes {period.title}: {period.figures}", file=sys.stderr)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--period", type=float, default=5, help="the minutes of a column")
    parser.add_argument("--rate", type=int, default=58_000, help="lines per second")
    parser.add_argument("--refresh", type=float, default=5, help="seconds between two refreshes")
    parser.add_argument("--width", type=int, default=1, help="panels that are queried at a time")
    parser.add_argument("--programs", type=Path, default=Path("target/release"))
    parser.add_argument("--loadtest", type=Path, help="the generator, if it is not in --programs")
    parser.add_argument("--data", type=Path, help="where the temporary data folder is made")
    args = parser.parse_args()
    if min(args.minutes, args.period, args.rate, args.refresh, args.width) <= 0:
        parser.error("all numbers must be above 0")
    random.seed(1)
    periods: list[Period] = []
    try:
        with tempfile.TemporaryDirectory(dir=args.data) as folder:
            measure_periods(args, Path(folder), periods)
    except urllib.error.HTTPError as error:
        raise LoadtestError(f"{error.url}: {error}: {error.read()[:300].decode(errors='replace')}") from None
    finally:
        if periods:
            print(period_table(periods))


if __name__ == "__main__":
    main()

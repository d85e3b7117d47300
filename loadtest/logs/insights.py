"""Measures the home page and "What changed?" over a day of one tenant, with and without lines that wait for a flush.

    python3 -m loadtest logs.insights [--gb 10] [--programs target/release]

Nothing changes in that day, so every change found is false. Then it plants new errors and counts how often they come first.
For comparison, it also times the LogQL and the patterns API that give similar answers. Last, it adds HTTP metrics.
"""

import argparse
import contextlib
import itertools
import json
import random
import statistics
import subprocess
import tempfile
import time
import urllib.error
import urllib.parse
from collections.abc import Callable
from pathlib import Path

from loadtest.benchmark.corpus import Corpus
from loadtest.ouro import Ouro
from loadtest.server import Server

HOUR = 3600
DAY = 24 * HOUR
FLUSH_SECONDS = 900
MAX_FLUSH_REQUESTS = 10
REPEATS = 40
SITES = 20
ROUTES = 10
BOUNDS = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10]
ALL_STREAMS = '{service_name=~".+"}'

Params = dict[str, str | int]


def push(server: Ouro, args: argparse.Namespace, start: int, seconds: int) -> None:
    with tempfile.TemporaryDirectory() as folder:
        corpus = Corpus(args.programs / "loadtest", folder, "logs")
        options = [f"--out={folder}", f"--start={start}", f"--span={seconds}s", f"--mb={round(args.gb * 1000 * seconds / DAY)}"]
        subprocess.run([corpus.loadtest, "corpus", "logs", *options], check=True, stdout=subprocess.DEVNULL)
        corpus.push(f"{server.url}/loki/api/v1/push")


def flush(server: Server) -> None:
    """A request waits 45 s, which can be too short after a day of lines was pushed in minutes."""
    for _ in range(MAX_FLUSH_REQUESTS - 1):
        with contextlib.suppress(urllib.error.HTTPError):
            server.send("/flush?wait=true", b"")
            return
    server.send("/flush?wait=true", b"")


def push_http_metrics(server: Ouro, end: int) -> None:
    """Sends OpenTelemetry's histogram of each site and route, once a minute for a day."""
    for site, route in itertools.product(range(SITES), range(ROUTES)):
        labels = {"http.route": f"/page{route}", "http.response.status_code": "200"}
        attributes = [{"key": key, "value": {"stringValue": value}} for key, value in labels.items()]
        points = [
            {"attributes": attributes, "timeUnixNano": f"{second}000000000", "count": len(BOUNDS) * minute, "sum": 27.0 * minute}
            | {"explicitBounds": BOUNDS, "bucketCounts": [minute] * len(BOUNDS) + [0]}
            for minute, second in enumerate(range(end - DAY, end, 60))
        ]
        metric = {"name": "http.server.request.duration", "unit": "s", "histogram": {"aggregationTemporality": 2, "dataPoints": points}}
        resource = {"attributes": [{"key": "service.name", "value": {"stringValue": f"site-{site}"}}]}
        body = {"resourceMetrics": [{"resource": resource, "scopeMetrics": [{"metrics": [metric]}]}]}
        server.send("/otlp/v1/metrics", json.dumps(body).encode())


def measure(server: Ouro, title: str, endpoint: str, params: Callable[[], Params]) -> None:
    times, rows = [], []
    for _ in range(1 + REPEATS):
        begun = time.monotonic()
        body = server.send(f"/api/v1/ouro/{endpoint}?{urllib.parse.urlencode(params())}")
        times.append((time.monotonic() - begun) * 1e3)
        rows.append(sum(len(json.loads(body).get(kind, [])) for kind in ("patterns", "fields")))
    median, p95 = statistics.median(times[1:]), statistics.quantiles(times[1:], n=20)[-1]
    changes = f"; changes: {statistics.mean(rows):.2f} on average, at most {max(rows)}" if endpoint == "changes" else ""
    print(f"  {title:28} first {times[0]:6.0f} ms, then median {median:4.0f}, p95 {p95:4.0f}{changes}", flush=True)


def measure_pages(server: Ouro, end: int) -> None:
    def drawn() -> Params:
        last = end - random.randrange(DAY // 2)
        return {"start": last - random.randrange(300, 2 * HOUR), "end": last}

    measure(server, "home, last hour", "overview", lambda: {"start": end - HOUR, "end": end})
    measure(server, "home, whole day", "overview", lambda: {"start": end - DAY, "end": end})
    measure(server, "changes, found in last hour", "changes", lambda: {"start": end - HOUR, "end": end, "find": "true"})
    measure(server, "changes, found in the day", "changes", lambda: {"start": end - DAY, "end": end, "find": "true"})
    measure(server, "changes, random selections", "changes", drawn)


def measure_stages(server: Ouro, end: int) -> None:
    """Counts the last hour as the page Logs does, and with Loki's nearest stages."""
    for level, stage in (("line_level", "| classify"), ("detected_level", ""), ("", '| search "timeout"'), ("", '|~ "(?i)timeout"')):
        query = f"sum by ({level}) (count_over_time({ALL_STREAMS} {stage} [1m]))"
        print(f"{query}: {server.ask('query_range', query=query, start=end - HOUR, end=end, step=60)[1]:.0f} ms")


def plant_errors(server: Ouro, end: int) -> None:
    """Adds three lines of another error to every ten minutes of half a day."""
    services = server.ask("label/service_name/values", start=end - DAY, end=end)[0]
    starts, first = range(end - DAY // 2, end, 600), 0
    for start in starts:
        line = f"LookupError: {''.join(random.choices('ghijklmnop', k=9))}"
        values = [[f"{start + second}000000000", line] for second in random.sample(range(60, 540), 3)]
        stream = {"stream": {"service_name": random.choice(services)}, "values": values}
        server.send("/loki/api/v1/push", json.dumps({"streams": [stream]}).encode())
        changes = json.loads(server.send(f"/api/v1/ouro/changes?start={start}&end={start + 600}&find=true"))["patterns"]
        first += any(change["title"] == line for change in changes[:1])
    print(f"planted errors: first in {first} of {len(starts)} cases")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--gb", type=float, default=10)
    parser.add_argument("--programs", type=Path, default=Path("target/release"))
    args = parser.parse_args()
    random.seed(1)
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as running:
        server = Ouro(args.programs / "ouro", f"{folder}/data", caches=True)
        end = int(time.time()) - HOUR
        running.callback(server.stop)
        push(server, args, end - DAY, DAY)
        flush(server)
        server.wait_until_idle()
        print("all lines flushed")
        measure_pages(server, end)
        print("15 minutes of lines in heads")
        push(server, args, end, FLUSH_SECONDS)
        measure_pages(server, end + FLUSH_SECONDS)
        cached = server.send("/metrics").decode().split("\nouro_querier_summary_bytes ")[1].split()[0]
        print(f"summaries {float(cached) / 2**20:.0f} MiB, process {server.memory('VmRSS'):.0f} MiB")
        errors = f'sum by (service_name) (count_over_time({ALL_STREAMS} |~ "ERROR|Error:" [30m]))'
        for endpoint, query in (("patterns", ALL_STREAMS), ("query_range", errors)):
            print(f"{endpoint} {query}: {server.ask(endpoint, query=query, start=end - DAY, end=end, step=1800)[1]:.0f} ms")
        measure_stages(server, end)
        plant_errors(server, end)
        push_http_metrics(server, end)
        print(f"with HTTP metrics of {SITES * ROUTES} routes")
        measure(server, "home, last hour", "overview", lambda: {"start": end - HOUR, "end": end})


if __name__ == "__main__":
    main()

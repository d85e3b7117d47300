"""Measures the CPU time of each way into and out of Ouro, with a small input and with one that is ten times as large.

    python3 -m loadtest benchmark.interfaces [--peer VICTORIA_LOGS] [--lines 200000] [--bin target/release]

The time of a command includes that of the server. Intake includes the flush, and for the peer its merges. `growth` is
large / small, so 10 is linear. `ratio` compares the large input with the peer's nearest feature.

Exits with 1 if a count or an export differs from what was sent.
"""

import argparse
import dataclasses
import gzip
import itertools
import json
import random
import resource
import statistics
import subprocess
import tempfile
import time
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

from loadtest.benchmark.answers import parse_rows
from loadtest.benchmark.systems import read_systems
from loadtest.benchmark.tables import MISSING, format_number, markdown_table
from loadtest.logs.shapes import SETTLE_SECONDS, SHAPES
from loadtest.ouro import Ouro
from loadtest.server import LoadtestError, Server

HOUR = 3600
END = int(time.time()) // 60 * 60 - 120
START = END - HOUR
SELECTOR = '{job="bench"}'
LINES_PER_POD = 500
LINES_PER_PUSH = 5000
QUERY_RUNS = 5
JSON = {"Content-Type": "application/json"}


@dataclasses.dataclass(slots=True)
class SentLine:
    time_ns: int
    pod: int
    text: str


# By row of the table: the CPU seconds of the small input, of the large one, and of the peer.
Costs = dict[str, dict[str, float]]


def generate_lines(count: int) -> list[SentLine]:
    """Each service has twenty pods, and one of three formats."""
    rng = random.Random(count)
    formats = [SHAPES[name].make_line for name in ("access", "logfmt", "nested")]
    lines = []
    for number in range(count):
        time_ns = START * 10**9 + (number + 1) * HOUR * 10**9 // (count + 1)
        pod = rng.randrange(count // LINES_PER_POD)
        lines.append(SentLine(time_ns, pod, formats[pod // 20 % 3](rng, time.gmtime(time_ns // 10**9)).text))
    return lines


def group_by_pod(lines: list[SentLine]) -> Iterator[tuple[dict[str, str], list[SentLine]]]:
    for pod, own in itertools.groupby(sorted(lines, key=lambda line: line.pod), lambda line: line.pod):
        yield {"job": "bench", "service_name": f"app{pod // 20}", "pod": f"pod{pod}"}, list(own)


def to_attributes(labels: dict[str, str]) -> list[dict[str, Any]]:
    return [{"key": name, "value": {"stringValue": value}} for name, value in labels.items()]


def encode_loki(lines: list[SentLine]) -> bytes:
    streams = [{"stream": labels, "values": [[str(line.time_ns), line.text] for line in own]} for labels, own in group_by_pod(lines)]
    return json.dumps({"streams": streams}).encode()


def encode_otlp(lines: list[SentLine]) -> bytes:
    resources = []
    for labels, own in group_by_pod(lines):
        records = [{"timeUnixNano": str(line.time_ns), "body": {"stringValue": line.text}} for line in own]
        attributes = to_attributes({"service.name": labels["service_name"], "k8s.pod.name": labels["pod"]})
        resources.append({"resource": {"attributes": attributes}, "scopeLogs": [{"logRecords": records}]})
    return json.dumps({"resourceLogs": resources}).encode()


def encode_plain(lines: list[SentLine]) -> bytes:
    return "".join(f"{line.text}\n" for line in lines).encode()


def encode_zipkin(lines: list[SentLine]) -> bytes:
    """Has a trace with one span for each line."""
    return json.dumps([
        {"traceId": f"{line.time_ns:032x}", "id": f"{line.time_ns:016x}", "name": "GET /", "kind": "SERVER", "duration": len(line.text),
         "timestamp": line.time_ns // 1000, "localEndpoint": {"serviceName": f"app{line.pod // 20}"}}
        for line in lines
    ]).encode()


def encode_counters(pods: int, seconds: range) -> bytes:
    points = [
        {"attributes": to_attributes({"app": f"app{pod % 10}", "pod": str(pod)}), "timeUnixNano": f"{second}000000000",
         "asDouble": second % 10**6 * (pod % 7 + 1)}
        for pod in range(pods) for second in seconds
    ]
    metric = {"name": "requests", "sum": {"aggregationTemporality": 2, "isMonotonic": True, "dataPoints": points}}
    return json.dumps({"resourceMetrics": [{"scopeMetrics": [{"metrics": [metric]}]}]}).encode()


def encode_batches(encode: Callable[[list[SentLine]], bytes], lines: list[SentLine], size: int = LINES_PER_PUSH) -> list[bytes]:
    return [encode(lines[first:first + size]) for first in range(0, len(lines), size)]


def measure_cpu(server: Server, work: Callable[[], object]) -> float:
    """Includes the commands that `work` runs."""

    def read_clocks() -> float:
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return server.cpu() + commands.ru_utime + commands.ru_stime

    before = read_clocks()
    work()
    return read_clocks() - before


def measure_get(server: Server, path: str, **parameters: str | int) -> float:
    request = partial(server.send, f"{path}?{urllib.parse.urlencode(parameters)}")
    return statistics.median(measure_cpu(server, request) for _ in range(QUERY_RUNS))


def post_and_flush(server: Server, path: str, bodies: list[bytes], headers: dict[str, str]) -> None:
    for body in bodies:
        urllib.request.urlopen(urllib.request.Request(server.url + path, body, server.headers | headers)).close()
    if isinstance(server, Ouro):
        server.send("/flush?wait=true", method="POST")
    else:
        server.send("/internal/force_flush")
        server.wait_until_idle(SETTLE_SECONDS)


def require_count(what: str, found: int, expected: int) -> None:
    if found != expected:
        raise LoadtestError(f"{what} has {found} lines instead of {expected}")


class OuroRun:
    """Measures one size. Each way in has a tenant of its own."""

    def __init__(self, program: Path, server: Ouro, folder: Path, lines: list[SentLine]) -> None:
        self.program, self.server, self.folder, self.lines = program, server, folder, lines

    def use_tenant(self, tenant: str) -> None:
        self.server.headers["X-Scope-OrgID"] = tenant

    def run_command(self, *words: str | Path) -> None:
        connection = ["--address", self.server.url, "--tenant", self.server.headers["X-Scope-OrgID"]]
        subprocess.run([self.program, *words, *connection], check=True, capture_output=True)

    def check_stored(self, title: str) -> None:
        query = urllib.parse.urlencode({"query": f'sum(count_over_time({{service_name=~".+"}}[{2 * HOUR}s]))'})
        rows = parse_rows(self.server.send(f"/loki/api/v1/query?{query}"))
        require_count(title, sum(round(samples[0][1]) for _, samples in rows), len(self.lines))

    def push_file(self, file: Path) -> None:
        self.run_command("push", file, "--label", "job=bench")
        self.server.send("/flush?wait=true", method="POST")

    def measure_intake(self) -> Iterator[tuple[str, float]]:
        plain = encode_batches(encode_plain, self.lines)
        text, lines_path = {"Content-Type": "text/plain"}, "/ingest/lines?label=job=bench"
        ways = [
            ("Loki, JSON", "/loki/api/v1/push", encode_batches(encode_loki, self.lines), JSON),
            ("pushes of 50 lines", "/loki/api/v1/push", encode_batches(encode_loki, self.lines, 50), JSON),
            ("OTLP logs, JSON", "/otlp/v1/logs", encode_batches(encode_otlp, self.lines), JSON),
            ("plain lines", lines_path, plain, text),
            ("plain lines, gzip", lines_path, [gzip.compress(body, 1) for body in plain], text | {"Content-Encoding": "gzip"}),
        ]
        for number, (title, path, bodies, headers) in enumerate(ways):
            self.use_tenant(f"lines{number}")
            yield title, measure_cpu(self.server, partial(post_and_flush, self.server, path, bodies, headers))
            self.check_stored(title)

        self.use_tenant("command")
        file = self.folder / "lines.log"
        file.write_bytes(b"".join(plain))
        yield "`ouro push`", measure_cpu(self.server, partial(self.push_file, file))
        self.check_stored("ouro push")

        self.use_tenant("spans")
        spans = encode_batches(encode_zipkin, self.lines)
        yield "as many spans, Zipkin", measure_cpu(self.server, partial(post_and_flush, self.server, "/api/v2/spans", spans, JSON))

    def measure_reading(self) -> Iterator[tuple[str, float]]:
        self.use_tenant("lines0")
        hour = partial(measure_get, self.server, start=START, end=END)
        yield "series", hour("/loki/api/v1/series", **{"match[]": SELECTOR})
        yield "values of a label", hour("/loki/api/v1/label/pod/values")
        yield "newest 1,000 lines", hour("/loki/api/v1/query_range", query=SELECTOR, limit=1000)
        yield "volume by service", hour("/loki/api/v1/index/volume", query=SELECTOR, targetLabels="service_name")
        yield "patterns of a service", hour("/loki/api/v1/patterns", query='{service_name="app0"}')
        for title, page in {"Home": "overview", "Errors": "errors", "What changed?": "changes"}.items():
            yield title, hour(f"/api/v1/ouro/{page}")

        for form in ("jsonl", "csv"):
            yield f"download of all lines, {form}", hour("/loki/api/v1/export", query=SELECTOR, format=form)
        for form in ("jsonl", "parquet"):
            export = partial(self.run_command, "export", SELECTOR, "--since=2h", f"--{form}", self.folder / form)
            yield f"`ouro export --{form}`", measure_cpu(self.server, export)
        exported = [json.loads(row)["line"] for row in (self.folder / "jsonl").read_text().splitlines()]
        if exported != [line.text for line in self.lines]:
            raise LoadtestError("the export differs from the lines that were sent")

    def measure_graph(self) -> Iterator[tuple[str, float]]:
        """Six hours of a counter for each pod, of which the last is not flushed. A sample arrives before each refresh."""
        self.use_tenant("samples")
        pods, end = len(self.lines) // LINES_PER_POD, END - 60 * QUERY_RUNS
        hours = [encode_counters(pods, range(end - (ago + 1) * HOUR + 30, end - ago * HOUR + 1, 30)) for ago in reversed(range(6))]
        yield "720 samples a pod, OTLP", measure_cpu(self.server, partial(post_and_flush, self.server, "/otlp/v1/metrics", hours[:-1], JSON))
        self.server.send("/otlp/v1/metrics", hours[-1])

        def ask(last: int, seconds: int) -> bytes:
            parameters = {"query": "sum by (app) (rate(requests_total[2m]))", "start": last - seconds, "end": last, "step": 60}
            return self.server.send(f"/prometheus/api/v1/query_range?{urllib.parse.urlencode(parameters)}")

        for title, seconds in {"graph of six hours, first load": 6 * HOUR, "its last two steps alone": 60}.items():
            yield title, statistics.median(measure_cpu(self.server, partial(ask, end, seconds)) for _ in range(QUERY_RUNS))
        uncached = self.server.headers.pop("Cache-Control")
        ask(end, 6 * HOUR)
        refreshes = []
        for last in range(end + 60, END + 1, 60):
            self.server.send("/otlp/v1/metrics", encode_counters(pods, range(last - 30, last + 1, 30)))
            refreshes.append(measure_cpu(self.server, partial(ask, last, 6 * HOUR)))
        yield "its refresh a step later", statistics.median(refreshes)
        self.server.headers["Cache-Control"] = uncached


def measure_ouro(program: Path, folder: Path, lines: list[SentLine]) -> Iterator[tuple[str, float]]:
    folder.mkdir()
    # Rounds of health and merges would count for whatever is measured meanwhile.
    server = Ouro(program, folder / "data", settings={"ruler": {"health": {"enabled": False}}, "compactor": {"interval": "1h"}})
    try:
        run = OuroRun(program, server, folder, lines)
        yield from run.measure_intake()
        server.wait_until_idle()
        yield from run.measure_reading()
        yield from run.measure_graph()
    finally:
        server.kill()


def measure_peer(program: str, folder: Path, lines: list[SentLine]) -> Iterator[tuple[str, float]]:
    folder.mkdir()
    server = read_systems()["victoria-logs"].start(program, folder, folder / "log")
    try:
        push = partial(post_and_flush, server, "/insert/loki/api/v1/push?disable_message_parsing=1")
        seconds = measure_cpu(server, partial(push, encode_batches(encode_loki, lines), JSON))
        for title in ("Loki, JSON", "OTLP logs, JSON", "plain lines", "plain lines, gzip", "`ouro push`"):
            yield title, seconds

        hour = partial(measure_get, server, start=START, end=END)
        yield "series", hour("/select/logsql/streams", query="*")
        yield "values of a label", hour("/select/logsql/stream_field_values", query="*", field="pod")
        yield "newest 1,000 lines", hour("/select/logsql/query", query="*", limit=1000)
        yield "volume by service", hour("/select/logsql/query", query="* | stats by (service_name) sum_len(_msg)")
        # The peer does not sort them.
        seconds = hour("/select/logsql/query", query="*")
        for title in ("download of all lines, jsonl", "download of all lines, csv", "`ouro export --jsonl`", "`ouro export --parquet`"):
            yield title, seconds
        yield "pushes of 50 lines", measure_cpu(server, partial(push, encode_batches(encode_loki, lines, 50), JSON | {"AccountID": "1"}))
    finally:
        server.kill()


def format_table(costs: Costs, lines: int) -> str:
    rows = []
    for title, cost in costs.items():
        own = [format_number(cost[size] * 1e3) for size in ("small", "large")]
        peer = [format_number(cost["peer"] * 1e3), f"{cost['large'] / cost['peer']:.2f}"] if "peer" in cost else [MISSING] * 2
        rows.append([title, *own, f"{cost['large'] / cost['small']:.1f}", *peer])
    return markdown_table(["CPU ms", f"{lines // 10:,} lines", f"{lines:,} lines", "growth", "VictoriaLogs", "ratio"], rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, default=Path("target/release"), help="the folder with ouro")
    parser.add_argument("--peer", metavar="PROGRAM", help="VictoriaLogs")
    parser.add_argument("--lines", type=int, default=200_000, help="of the large input")
    args = parser.parse_args()
    if args.lines < 10 * LINES_PER_POD:
        parser.error(f"--lines must be at least {10 * LINES_PER_POD}")

    costs: Costs = {}
    with tempfile.TemporaryDirectory() as scratch:
        small, large = generate_lines(args.lines // 10), generate_lines(args.lines)
        runs = {
            "small": measure_ouro(args.bin / "ouro", Path(scratch, "small"), small),
            "large": measure_ouro(args.bin / "ouro", Path(scratch, "large"), large),
        }
        if args.peer:
            runs["peer"] = measure_peer(args.peer, Path(scratch, "peer"), large)
        for column, run in runs.items():
            for title, seconds in run:
                costs.setdefault(title, {})[column] = seconds
    print(format_table(costs, args.lines))


if __name__ == "__main__":
    main()

"""Measures what spans cost to take in, to store and to query.

    python3 -m loadtest traces.costs FOLDER [--bin target/release] [--parts store far large month] [--copies 1 56] [--far-objects 30 300]
        [--victoria-traces PROGRAM]

FOLDER has files of OTLP requests in protobuf, in the order of their names. `loadtest corpus traces --out FOLDER` writes
such files. The parts are:

  store   pushes the spans `--copies` times, as other traces at other times, to one system after the other. Queries them
          when the system is idle (fresh), and again after a flush.
  far     lookups by id in 30 days of objects behind an S3 server that waits 20 ms (`s3-far-away` of the package ouro-tests).
          Each object has a row group of the spans, and bare traces that make its trace index as large as a full block's.
  large   opens one trace of a million spans after a restart. Its copies of the spans share their span ids.
  month   the p95 of 30 days, in PromQL and TraceQL. The first request is pushed for every six hours.

Each query runs several times: `first` is the first run, the others are medians. Exits with 1 if an answer is wrong.
"""

import argparse
import collections
import json
import math
import statistics
import subprocess
import tempfile
import time
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from loadtest.benchmark.tables import format_number, markdown_table
from loadtest.server import LoadtestError, Server, free_port
from loadtest.traces.span_files import bare_traces, copied_id, read_request

RUNS = 7
FAR_RANGE_NS = 30 * 86_400 * 10**9
FAR_REQUESTS = 32
MONTH_COPIES = 120
# 512 MiB of spans with 350 bytes, 18 a trace.
TRACES_PER_BLOCK = 85_000
LARGE_TRACE_SPANS = 1_000_000
STEP_SECONDS = 15
SLOW_NS = 1_234_000
# The part `far` needs a known number of objects.
NO_MERGES: dict[str, object] = {"compactor": {"interval": "1d"}}

# Sends a query, and returns whether its answer is right. It gets the number of the run.
Query = Callable[[int], object]


@dataclass
class QueryTimes:
    first_ms: float
    wall_ms: float
    cpu_ms: float


class Workload:
    """Copies of the spans, and values in them that queries look for. The newest copy ends before now."""

    def __init__(self, folder: Path) -> None:
        self.requests = [read_request(path) for path in sorted(folder.iterdir())]
        self.spans = [span for request in self.requests for span in request.spans]
        self.first_ns = min(span.start_ns for span in self.spans)
        self.length_ns = max(span.end_ns for span in self.spans) - self.first_ns
        self.now_ns = time.time_ns()
        self.copies = 1
        self.failing_service = collections.Counter(span.service for span in self.spans if span.has_failed).most_common(1)[0][0]
        pairs = collections.Counter(pair for span in self.spans for pair in span.attributes.items() if not pair[1].isdigit())
        self.rare_key, self.rare_value = pairs.most_common()[-1][0]
        self.rare_service = next(span.service for span in self.spans if span.attributes.get(self.rare_key) == self.rare_value)
        self.slow_count = sum(span.end_ns - span.start_ns > SLOW_NS for span in self.spans)
        self.trace_ids = list(dict.fromkeys(span.trace_id for span in self.spans))

    def shift_ns(self, copy: int) -> int:
        """Copy 0 is the newest."""
        return self.now_ns - (copy + 1) * self.length_ns - self.first_ns

    def bodies(self, copy: int) -> Iterable[bytes]:
        return (request.shifted(copy, self.shift_ns(copy)) for request in self.requests)

    def seconds(self) -> dict[str, int]:
        return {"start": (self.now_ns - self.copies * self.length_ns) // 10**9 - STEP_SECONDS, "end": self.now_ns // 10**9 + STEP_SECONDS}

    def trace_id(self, run: int) -> str:
        return copied_id(self.trace_ids[run * 997 % len(self.trace_ids)], run * 7 % self.copies)


def get(server: Server, path: str, **parameters: object) -> Any:
    return json.loads(server.send(f"{path}?{urllib.parse.urlencode(parameters)}"))


def start_ouro(options: argparse.Namespace, folder: Path, settings: dict[str, object] | None = None) -> Server:
    config = folder / "ouro.yaml"
    config.write_text(json.dumps(settings or {}))
    port = free_port()
    command = [str(options.bin / "ouro"), "--config", str(config), "--data", str(folder / "data"), "--listen", f"127.0.0.1:{port}"]
    return Server(command, port, folder / "log", headers={"Cache-Control": "no-store"})


def ouro_queries(ouro: Server, workload: Workload) -> dict[str, Query]:
    seconds = workload.seconds()

    def search(query: str) -> Any:
        return get(ouro, "/tempo/api/search", q=query, **seconds).get("traces")

    def metrics(query: str) -> Any:
        return get(ouro, "/tempo/api/metrics/query_range", q=query, step=STEP_SECONDS, exemplars=0, **seconds)["series"]

    def count(query: str) -> float:
        """Returns the spans of one copy."""
        total: float = sum(sample.get("value", 0) for series in metrics(query) for sample in series["samples"])
        return total / workload.copies

    def with_rare_key(value: str) -> Any:
        service = json.dumps(workload.rare_service)
        return search(f"{{ resource.service.name = {service} && span.{json.dumps(workload.rare_key)} = {json.dumps(value)} }}")

    failed = f"{{ resource.service.name = {json.dumps(workload.failing_service)} && status = error }}"
    graph = "sum by (client, server) (rate(traces_service_graph_request_total[1h]))"
    return {
        "a trace by its id": lambda run: get(ouro, f"/tempo/api/traces/{workload.trace_id(run)}")["batches"],
        "newest 20 of a service with errors": lambda _: search(failed),
        "a rare value": lambda _: with_rare_key(workload.rare_value),
        "an absent value": lambda _: not with_rare_key("absent"),
        "count by service": lambda _: count("{} | count_over_time() by (resource.service.name)") == len(workload.spans),
        "p90 by service": lambda _: metrics("{} | quantile_over_time(duration, .9) by (resource.service.name)"),
        "count of slow spans by name": lambda _: count(f"{{ duration > {SLOW_NS}ns }} | count_over_time() by (name)") == workload.slow_count,
        "errors below a slow root": lambda _: search("{ nestedSetParent < 0 && duration > 1ms } >> { status = error }"),
        "service graph": lambda _: get(ouro, "/prometheus/api/v1/query", query=graph)["data"]["result"],
        "database queries of each operation": lambda _: get(ouro, "/api/v1/ouro/traces/operations", **seconds)["operations"],
    }


def start_victoria_traces(options: argparse.Namespace, folder: Path) -> Server:
    port = free_port()
    command = [str(options.victoria_traces), f"-storageDataPath={folder}/data", f"-httpListenAddr=127.0.0.1:{port}"]
    return Server(command, port, folder / "log", ready="/health")


def victoria_traces_queries(server: Server, workload: Workload) -> dict[str, Query]:
    """Its searches are those of Jaeger's API, which return whole traces. It has no structural queries."""
    seconds = workload.seconds()
    microseconds = {name: value * 10**6 for name, value in seconds.items()}

    def search(service: str, tags: dict[str, str]) -> Any:
        return get(server, "/select/jaeger/api/traces", service=service, tags=json.dumps(tags), limit=20, **microseconds)["data"]

    def metrics(query: str) -> Any:
        return get(server, "/select/logsql/stats_query_range", query=query, step=f"{STEP_SECONDS}s", **seconds)["data"]["result"]

    def count(query: str) -> float:
        return sum(float(value) for series in metrics(query) for _, value in series["values"]) / workload.copies

    by_service = 'name:* | stats by ("resource_attr:service.name")'
    return {
        "a trace by its id": lambda run: get(server, f"/select/jaeger/api/traces/{workload.trace_id(run)}")["data"],
        "newest 20 of a service with errors": lambda _: search(workload.failing_service, {"error": "true"}),
        "a rare value": lambda _: search(workload.rare_service, {workload.rare_key: workload.rare_value}),
        "an absent value": lambda _: not search(workload.rare_service, {workload.rare_key: "absent"}),
        "count by service": lambda _: count(f"{by_service} count()") == len(workload.spans),
        "p90 by service": lambda _: metrics(f"{by_service} quantile(0.9, duration)"),
        "count of slow spans by name": lambda _: count(f"duration:>{SLOW_NS} | stats by (name) count()") == workload.slow_count,
    }


@dataclass
class TraceSystem:
    name: str
    start: Callable[[argparse.Namespace, Path], Server]
    queries: Callable[[Server, Workload], dict[str, Query]]
    push_path: str
    flush_path: str
    stored_folder: str

    def push(self, server: Server, bodies: Iterable[bytes]) -> None:
        for body in bodies:
            request = urllib.request.Request(server.url + self.push_path, body, {"Content-Type": "application/x-protobuf"})
            urllib.request.urlopen(request, timeout=120).read()

    def flush(self, server: Server) -> None:
        server.send(self.flush_path, method="POST")


OURO = TraceSystem("Ouro", start_ouro, ouro_queries, "/otlp/v1/traces", "/flush?wait=true", "data/objects")
VICTORIA_TRACES = TraceSystem("VictoriaTraces", start_victoria_traces, victoria_traces_queries,
                              "/insert/opentelemetry/v1/traces", "/internal/force_flush", "data")


def disk_bytes(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


def time_query(server: Server, title: str, query: Query) -> QueryTimes:
    walls = []
    cpus = []
    for run in range(RUNS):
        cpu = server.cpu()
        begun = time.perf_counter()
        if not query(run):
            raise LoadtestError(f"{title}: the answer is wrong")
        walls.append((time.perf_counter() - begun) * 1e3)
        cpus.append((server.cpu() - cpu) * 1e3)
    return QueryTimes(walls[0], statistics.median(walls[1:]), statistics.median(cpus[1:]))


def time_queries(server: Server, queries: dict[str, Query]) -> dict[str, QueryTimes]:
    return {title: time_query(server, title, query) for title, query in queries.items()}


def print_times(name: str, states: dict[str, dict[str, QueryTimes]]) -> None:
    header = [f"{name}, ms", *(f"{state}: {column}" for state in states for column in ("first", "wall", "CPU"))]
    titles = next(iter(states.values()))
    rows = [[title, *(format_number(ms) for times in states.values() for ms in vars(times[title]).values())] for title in titles]
    print(markdown_table(header, rows), end="\n\n", flush=True)


def measure_system(system: TraceSystem, options: argparse.Namespace, workload: Workload, folder: Path) -> None:
    server = system.start(options, folder)
    try:
        queries = system.queries(server, workload)
        before_push = server.cpu()
        for copy in reversed(range(workload.copies)):
            system.push(server, workload.bodies(copy))
        server.wait_until_idle(2)
        push_seconds = server.cpu() - before_push
        push_peak = server.memory("VmHWM")
        fresh = time_queries(server, queries)
        before_flush = server.cpu()
        system.flush(server)
        server.wait_until_idle(2)
        cpu_seconds = push_seconds + server.cpu() - before_flush
        flushed = time_queries(server, queries)
        peak = server.memory("VmHWM")
    finally:
        server.stop()
    spans = workload.copies * len(workload.spans)
    sent = workload.copies * sum(len(request.body) for request in workload.requests)
    print(f"{system.name}: {spans:,} spans of {sent / spans:.0f} bytes, {cpu_seconds / sent * 1e9:.1f} CPU s per GB with the flush, "
          f"{disk_bytes(folder / system.stored_folder) / spans:.1f} bytes a span stored, "
          f"peak {push_peak:.0f} MiB after the push and {peak:.0f} after the queries\n")
    print_times(system.name, {"fresh": fresh, "flushed": flushed})


def measure_store(options: argparse.Namespace, workload: Workload) -> None:
    for copies in options.copies:
        workload.copies = copies
        for system in [OURO, VICTORIA_TRACES] if options.victoria_traces else [OURO]:
            with tempfile.TemporaryDirectory() as folder:
                measure_system(system, options, workload, Path(folder))


def measure_far(options: argparse.Namespace, workload: Workload) -> None:
    for objects in options.far_objects:
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            ouro = start_ouro(options, folder, NO_MERGES)
            try:
                for copy in range(objects):
                    shift_ns = workload.shift_ns(0) - copy * FAR_RANGE_NS // objects
                    OURO.push(ouro, (request.shifted(copy, shift_ns) for request in workload.requests[:FAR_REQUESTS]))
                    OURO.push(ouro, [bare_traces(copy, TRACES_PER_BLOCK, workload.first_ns + shift_ns)])
                    OURO.flush(ouro)
            finally:
                ouro.stop()
            look_up_far_away(options, workload, folder, objects)


def look_up_far_away(options: argparse.Namespace, workload: Workload, folder: Path, objects: int) -> None:
    def look_up(run: int) -> Any:
        trace_id = workload.requests[run].spans[0].trace_id
        return get(ouro, f"/tempo/api/traces/{copied_id(trace_id, run * objects // RUNS)}")["batches"]

    command = [options.bin / "s3-far-away", "--latency", "20", "--objects", folder / "data/objects"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as store:
        assert store.stdout
        url, bucket, key, secret = store.stdout.readline().split()
        access = {"endpoint": url, "region": "local", "allow_http": "true", "access_key_id": key, "secret_access_key": secret}
        ouro = start_ouro(options, folder, NO_MERGES | {"objects": {"url": f"s3://{bucket}", "options": access}})
        try:
            ouro.wait_until_idle(1)
            stored = len(list((folder / "data/objects").rglob("*.seg")))
            print_times("Ouro", {f"{stored} distant objects": time_queries(ouro, {"a trace by its id": look_up})})
        finally:
            ouro.kill()


def measure_large(options: argparse.Namespace, workload: Workload) -> None:
    trace_id = workload.trace_ids[0]
    requests = [request.in_trace(trace_id) for request in workload.requests]
    copies = math.ceil(LARGE_TRACE_SPANS / len(workload.spans))
    with tempfile.TemporaryDirectory() as folder:
        ouro = start_ouro(options, Path(folder))
        try:
            OURO.push(ouro, (request.shifted(0, workload.shift_ns(copy)) for copy in range(copies) for request in requests))
            OURO.flush(ouro)
            ouro.stop()
            ouro = start_ouro(options, Path(folder))
            begun = time.perf_counter()
            answer = ouro.send(f"/tempo/api/v2/traces/{trace_id.hex()}")
            seconds = time.perf_counter() - begun
            spans = answer.count(b'"startTimeUnixNano"')
            if spans != copies * len(workload.spans):
                raise LoadtestError(f"the trace has {spans} spans")
            print(f"one trace of {spans:,} spans: {len(answer) >> 20} MiB of JSON in {seconds:.1f} s, peak {ouro.memory('VmHWM'):.0f} MiB\n")
        finally:
            ouro.kill()


def measure_month(options: argparse.Namespace, workload: Workload) -> None:
    request = workload.requests[0]
    steps = {"start": (workload.now_ns - FAR_RANGE_NS) // 10**9, "end": workload.now_ns // 10**9, "step": 7200}
    promql = "histogram_quantile(0.95, sum by (le) (rate(traces_spanmetrics_latency_bucket[2h])))"
    traceql = "{} | quantile_over_time(duration, .95)"
    queries: dict[str, Query] = {
        "p95 in PromQL": lambda _: get(ouro, "/prometheus/api/v1/query_range", query=promql, **steps)["data"]["result"],
        "p95 in TraceQL": lambda _: get(ouro, "/tempo/api/metrics/query_range", q=traceql, **steps)["series"],
    }

    with tempfile.TemporaryDirectory() as folder:
        ouro = start_ouro(options, Path(folder))
        try:
            for copy in range(MONTH_COPIES):
                OURO.push(ouro, [request.shifted(copy, workload.shift_ns(0) - copy * FAR_RANGE_NS // MONTH_COPIES)])
            OURO.flush(ouro)
            print_times("Ouro", {f"{MONTH_COPIES * len(request.spans):,} spans in 30 days": time_queries(ouro, queries)})
        finally:
            ouro.kill()


def main() -> None:
    parts = {"store": measure_store, "far": measure_far, "large": measure_large, "month": measure_month}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--bin", type=Path, default=Path("target/release"))
    parser.add_argument("--parts", nargs="*", choices=parts, default=list(parts))
    parser.add_argument("--copies", type=int, nargs="*", default=[1, 56])
    parser.add_argument("--far-objects", type=int, nargs="*", default=[30, 300])
    parser.add_argument("--victoria-traces", type=Path)
    options = parser.parse_args()
    workload = Workload(options.folder)
    for name in options.parts:
        parts[name](options, workload)


if __name__ == "__main__":
    main()

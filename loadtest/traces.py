#!/usr/bin/env python3
"""Measures what spans cost to take in, to store and to query.

    loadtest/traces.py FOLDER [--bin target/release] [--parts fresh many far] [--copies 50] [--jaeger PROGRAM]

FOLDER has files of OTLP requests in protobuf, in the order of their names. The parts are:

  fresh   the queries before and after the first flush.
  many    the spans `--copies` times, as other traces at later times: ingest, size and queries.
  far     lookups by id in 30 objects behind an S3 server that waits 20 ms (`s3-far-away` of the package ouro-tests).

With `--jaeger`, both systems also get the spans as Zipkin's JSON. PROGRAM is jaeger-all-in-one 1.x, and stores in Badger.
Each query runs several times: `first` is the first run, the others are medians. Exits with 1 if an answer is wrong.
"""

import argparse
import collections
import json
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

from server import LoadtestError, Server, free_port
from span_files import copied_id, read_request
from tables import format_number, markdown_table

RUNS = 7
FAR_OBJECTS = 30
PROTOBUF = "application/x-protobuf"


@dataclass
class QueryTimes:
    first_ms: float
    wall_ms: float
    cpu_ms: float


class Workload:
    """The spans, and values in them that queries look for. The last copy ends before now."""

    def __init__(self, folder: Path) -> None:
        self.requests = [read_request(path) for path in sorted(folder.iterdir())]
        self.spans = [span for request in self.requests for span in request.spans]
        self.first_ns = min(span.start_ns for span in self.spans)
        self.length_ns = max(span.end_ns for span in self.spans) - self.first_ns
        self.now_ns = time.time_ns()
        self.service = collections.Counter(span.service for span in self.spans if span.has_failed).most_common(1)[0][0]
        pairs = collections.Counter(pair for span in self.spans for pair in span.attributes.items() if not pair[1].isdigit())
        self.rare_attribute = pairs.most_common()[-1][0]
        self.trace_ids = list(dict.fromkeys(span.trace_id for span in self.spans))

    def shift_ns(self, copy: int) -> int:
        """Copy 0 is the newest."""
        return self.now_ns - (copy + 1) * self.length_ns - self.first_ns

    def bodies(self, copies: Iterable[int]) -> Iterable[bytes]:
        return (request.shifted(copy, self.shift_ns(copy)) for copy in copies for request in self.requests)

    def seconds(self, copies: int) -> dict[str, int]:
        return {"start": (self.now_ns - copies * self.length_ns) // 10**9 - 15, "end": self.now_ns // 10**9 + 15}

    def trace_id(self, run: int, copies: int) -> str:
        return copied_id(self.trace_ids[run * 997 % len(self.trace_ids)], run * 7 % copies)


def start_ouro(options: argparse.Namespace, folder: Path, settings: dict[str, object] | None = None) -> Server:
    folder.mkdir(exist_ok=True)
    config = folder / "ouro.yaml"
    config.write_text(json.dumps({"observe": {"enabled": False}, "compactor": {"interval": "1d"}, **(settings or {})}))
    port = free_port()
    command = [str(options.bin / "ouro"), "--config", str(config), "--data", str(folder / "data"), "--listen", f"127.0.0.1:{port}"]
    return Server(command, port, folder / "log", headers={"Cache-Control": "no-store"})


def push(url: str, content_type: str, bodies: Iterable[bytes]) -> int:
    """Returns the bytes."""
    total = 0
    for body in bodies:
        urllib.request.urlopen(urllib.request.Request(url, body, {"Content-Type": content_type}), timeout=120).read()
        total += len(body)
    return total


def flush(ouro: Server) -> None:
    ouro.send("/flush?wait=true", method="POST")


def disk_bytes(folder: Path) -> int:
    return sum(path.stat().st_blocks * 512 for path in folder.rglob("*") if path.is_file())


def get(server: Server, path: str, **parameters: object) -> Any:
    return json.loads(server.send(f"{path}?{urllib.parse.urlencode(parameters)}"))


def time_query(server: Server, title: str, is_right: Callable[[int], object]) -> QueryTimes:
    """`is_right` gets the number of the run, and sends the query."""
    walls = []
    cpus = []
    for run in range(RUNS):
        cpu = server.cpu()
        begun = time.perf_counter()
        if not is_right(run):
            raise LoadtestError(f"{title}: the answer is wrong")
        walls.append((time.perf_counter() - begun) * 1e3)
        cpus.append((server.cpu() - cpu) * 1e3)
    return QueryTimes(walls[0], statistics.median(walls[1:]), statistics.median(cpus[1:]))


def time_ouro(ouro: Server, workload: Workload, copies: int) -> dict[str, QueryTimes]:
    seconds = workload.seconds(copies)

    def search(query: str) -> Any:
        return get(ouro, "/tempo/api/search", q=query, **seconds).get("traces")

    def metrics(query: str) -> Any:
        return get(ouro, "/tempo/api/metrics/query_range", q=query, step=15, **seconds)["series"]

    def count(query: str) -> float:
        return sum(sample.get("value", 0) for series in metrics(query) for sample in series["samples"])

    key, value = workload.rare_attribute
    service = f"resource.service.name = {json.dumps(workload.service)}"
    total = copies * len(workload.spans)
    graph = "sum by (client, server) (rate(traces_service_graph_request_total[1h]))"
    queries: dict[str, Callable[[int], object]] = {
        "a trace by its id": lambda run: get(ouro, f"/tempo/api/traces/{workload.trace_id(run, copies)}")["batches"],
        "newest 20 of a service with errors": lambda _: search(f"{{ {service} && status = error }}"),
        "a rare value": lambda _: search(f"{{ span.{json.dumps(key)} = {json.dumps(value)} }}"),
        "an absent value": lambda _: not search(f'{{ span.{json.dumps(key)} = "absent" }}'),
        "errors below a slow root": lambda _: search("{ nestedSetParent < 0 && duration > 1ms } >> { status = error }"),
        "count by service": lambda _: count("{} | count_over_time() by (resource.service.name)") == total,
        "p90 of roots by service": lambda _: metrics("{ nestedSetParent < 0 } | quantile_over_time(duration, .9) by (resource.service.name)"),
        "count of slow spans by name": lambda _: count("{ duration > 1234us } | count_over_time() by (name)"),
        "service graph": lambda _: get(ouro, "/prometheus/api/v1/query", query=graph)["data"]["result"],
        "database queries of each operation": lambda _: get(ouro, "/api/v1/ouro/traces/operations", **seconds)["operations"],
    }
    return {title: time_query(ouro, title, is_right) for title, is_right in queries.items()}


def time_jaeger(jaeger: Server, workload: Workload) -> dict[str, QueryTimes]:
    microseconds = {name: seconds * 10**6 for name, seconds in workload.seconds(1).items()}
    key, value = workload.rare_attribute
    owner = next(span.service for span in workload.spans if span.attributes.get(key) == value)

    def search(service: str, tags: dict[str, str]) -> Any:
        return get(jaeger, "/api/traces", service=service, tags=json.dumps(tags), limit=20, **microseconds)["data"]

    queries: dict[str, Callable[[int], object]] = {
        "a trace by its id": lambda run: get(jaeger, f"/api/traces/{workload.trace_id(run, 1)}")["data"],
        "newest 20 of a service with errors": lambda _: search(workload.service, {"error": "true"}),
        "a rare value": lambda _: search(owner, {key: value}),
        "an absent value": lambda _: not search(owner, {key: "absent"}),
    }
    return {title: time_query(jaeger, title, is_right) for title, is_right in queries.items()}


def print_times(states: dict[str, dict[str, QueryTimes]]) -> None:
    header = ["ms", *(f"{state}: {column}" for state in states for column in ("first", "wall", "CPU"))]
    titles = [title for title in next(iter(states.values())) if all(title in times for times in states.values())]
    rows = [[title, *(format_number(ms) for times in states.values() for ms in vars(times[title]).values())] for title in titles]
    print(markdown_table(header, rows), end="\n\n", flush=True)


def measure_fresh(options: argparse.Namespace, workload: Workload, folder: Path) -> None:
    ouro = start_ouro(options, folder)
    try:
        push(f"{ouro.url}/otlp/v1/traces", PROTOBUF, workload.bodies([0]))
        fresh = time_ouro(ouro, workload, 1)
        flush(ouro)
        print(f"{len(workload.spans):,} spans\n")
        print_times({"fresh": fresh, "flushed": time_ouro(ouro, workload, 1)})
    finally:
        ouro.kill()


def measure_many(options: argparse.Namespace, workload: Workload, folder: Path) -> None:
    ouro = start_ouro(options, folder)
    try:
        before = ouro.cpu()
        sent = push(f"{ouro.url}/otlp/v1/traces", PROTOBUF, workload.bodies(reversed(range(options.copies))))
        flush(ouro)
        spans = options.copies * len(workload.spans)
        print(f"{spans:,} spans of {sent / spans:.0f} bytes: {(ouro.cpu() - before) / sent * 1e9:.1f} CPU s per GB with the flush, "
              f"{disk_bytes(folder / 'data/objects') / spans:.1f} bytes a span stored, peak {ouro.memory('VmHWM'):.0f} MiB\n")
        print_times({"flushed": time_ouro(ouro, workload, options.copies)})
        print(f"peak after the queries: {ouro.memory('VmHWM'):.0f} MiB\n")
    finally:
        ouro.kill()


def measure_far(options: argparse.Namespace, workload: Workload, folder: Path) -> None:
    ouro = start_ouro(options, folder)
    try:
        for copy in range(FAR_OBJECTS):
            push(f"{ouro.url}/otlp/v1/traces", PROTOBUF, workload.bodies([copy]))
            flush(ouro)
    finally:
        ouro.stop()
    command = [options.bin / "s3-far-away", "--latency", "20", "--objects", folder / "data/objects"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as store:
        assert store.stdout
        url, bucket, key, secret = store.stdout.readline().split()
        access = {"endpoint": url, "region": "local", "allow_http": "true", "access_key_id": key, "secret_access_key": secret}
        ouro = start_ouro(options, folder, {"objects": {"url": f"s3://{bucket}", "options": access}})
        try:
            ouro.wait_until_idle(1)
            times = time_query(ouro, "by id", lambda run: get(ouro, f"/tempo/api/traces/{workload.trace_id(run, FAR_OBJECTS)}")["batches"])
            print_times({f"{FAR_OBJECTS} distant objects": {"another trace by its id, without a range": times}})
        finally:
            ouro.kill()


def start_jaeger(program: Path, folder: Path) -> tuple[Server, str]:
    """Returns the server, and its address for Zipkin's spans."""
    port = free_port()
    zipkin = f"127.0.0.1:{free_port()}"
    listeners = ["admin.http.host-port", "collector.grpc-server.host-port", "collector.http-server.host-port", "http-server.host-port",
                 "query.grpc-server.host-port", "processor.jaeger-binary.server-host-port", "processor.jaeger-compact.server-host-port",
                 "processor.zipkin-compact.server-host-port"]
    command = ["env", "SPAN_STORAGE_TYPE=badger", "JAEGER_DISABLED=true", str(program), "--badger.ephemeral=false",
               f"--badger.directory-key={folder}/data", f"--badger.directory-value={folder}/data", "--collector.queue-size=10000000",
               f"--query.http-server.host-port=127.0.0.1:{port}", f"--collector.zipkin.host-port={zipkin}",
               *(f"--{listener}=127.0.0.1:{free_port()}" for listener in listeners)]
    return Server(command, port, folder / "jaeger.log", ready="/api/services"), f"http://{zipkin}"


def measure_beside_jaeger(options: argparse.Namespace, workload: Workload, folder: Path) -> None:
    bodies = [request.zipkin(workload.shift_ns(0)) for request in workload.requests]
    rows = []
    times = {}
    for name in ("Ouro", "Jaeger"):
        if name == "Ouro":
            server = start_ouro(options, folder / name)
            url = server.url
        else:
            (folder / name).mkdir()
            server, url = start_jaeger(options.jaeger, folder / name)
        try:
            before = server.cpu()
            push(f"{url}/api/v2/spans", "application/json", bodies)
            if name == "Ouro":
                flush(server)
            server.wait_until_idle()
            cost = [(server.cpu() - before) / len(workload.spans) * 1e6, server.memory("VmHWM")]
            times[name] = time_ouro(server, workload, 1) if name == "Ouro" else time_jaeger(server, workload)
        finally:
            server.stop()
        stored = disk_bytes(folder / name / ("data/objects" if name == "Ouro" else "data")) / len(workload.spans)
        rows.append([name, *map(format_number, [*cost, stored])])
    print(markdown_table([f"{len(workload.spans):,} spans from Zipkin", "CPU µs a span", "peak MiB", "bytes a span"], rows), end="\n\n")
    print_times(times)


def main() -> None:
    parts = {"fresh": measure_fresh, "many": measure_many, "far": measure_far}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--bin", type=Path, default=Path("target/release"))
    parser.add_argument("--parts", nargs="*", choices=parts, default=list(parts))
    parser.add_argument("--copies", type=int, default=50)
    parser.add_argument("--jaeger", type=Path)
    options = parser.parse_args()
    workload = Workload(options.folder)
    for measure in [*(parts[name] for name in options.parts), *([measure_beside_jaeger] if options.jaeger else [])]:
        with tempfile.TemporaryDirectory() as folder:
            measure(options, workload, Path(folder))


if __name__ == "__main__":
    main()

"""Pushes a corpus to one system, and measures its queries before and after a flush."""

import dataclasses
import statistics
import sys
import tempfile
import time
import urllib.error
from pathlib import Path

from loadtest.benchmark.answers import is_same_answer, parse_rows
from loadtest.benchmark.corpus import Corpus
from loadtest.benchmark.systems import System
from loadtest.server import Server

# Between the last push and the first query. Some systems need that long before they return new rows.
PAUSE_SECONDS = 2
# An idle system removes its spare files within this time.
CLEANUP_SECONDS = 15


@dataclasses.dataclass
class QueryRun:
    """One request. The CPU time is that of the whole server meanwhile."""

    wall_ms: float
    cpu_ms: float
    body: bytes


@dataclasses.dataclass
class QueryCost:
    """The cost of one query: in its first run, and as the median of the others. `rows` are the series or lines of its answer."""

    first_wall_ms: float
    first_cpu_ms: float
    wall_ms: float
    cpu_ms: float
    rows: int


@dataclasses.dataclass
class Measurement:
    """What storing and querying one signal costs a system. Queries that failed are left out. Memory is the peak."""

    system: str
    signal: str
    tenants: int
    time: str
    push_seconds: float
    push_memory_mib: float
    # The cores that the server used in the last second before the fresh queries. Such work adds to their CPU time.
    background_cores: float
    ingest_cpu_seconds: float
    disk_bytes: int
    written_bytes: int
    memory_mib: float
    fresh: dict[str, QueryCost]
    flushed: dict[str, QueryCost]
    failed_queries: list[str]
    changed_answers: list[str]


def run_query(server: Server, path: str) -> QueryRun:
    cpu_before = server.cpu()
    begun = time.perf_counter()
    body = server.send(path)
    wall_seconds = time.perf_counter() - begun
    return QueryRun(wall_seconds * 1e3, (server.cpu() - cpu_before) * 1e3, body)


def run_queries(server: Server, paths: dict[str, str], rounds: int) -> dict[str, list[QueryRun]]:
    """Runs the queries in turn, so that a burst of background work does not spoil all runs of one. Drops those that fail."""
    runs: dict[str, list[QueryRun]] = {title: [] for title in paths}
    for _ in range(rounds):
        for title in list(runs):
            try:
                runs[title].append(run_query(server, paths[title]))
            except OSError as error:
                text = error.read()[:300].decode(errors="replace") if isinstance(error, urllib.error.HTTPError) else ""
                print(f"{title}: {error} {text}", file=sys.stderr)
                del runs[title]
    return runs


def query_cost(runs: list[QueryRun]) -> QueryCost:
    first, *others = runs
    wall_ms = statistics.median(run.wall_ms for run in others)
    cpu_ms = statistics.median(run.cpu_ms for run in others)
    return QueryCost(first.wall_ms, first.cpu_ms, wall_ms, cpu_ms, len(parse_rows(first.body)))


def pause_after_push(server: Server) -> float:
    """Returns the cores that the server used in the last second of the pause."""
    time.sleep(PAUSE_SECONDS - 1)
    cpu_before = server.cpu()
    time.sleep(1)
    return server.cpu() - cpu_before


def folder_bytes(folder: Path) -> int:
    return sum(file.stat().st_size for file in folder.rglob("*") if file.is_file())


def measure(system: System, program: str, corpus: Corpus, tenants: int, runs: int) -> Measurement:
    """Starts the system with an empty folder beside the corpus, which is removed afterwards. Its log is kept."""
    log = corpus.folder / f"{system.name}-{corpus.signal}.log"
    log.unlink(missing_ok=True)
    queried_tenant = str(tenants // 2) if tenants > 1 else None
    with tempfile.TemporaryDirectory(dir=corpus.folder) as folder:
        server = system.start(program, Path(folder), log, queried_tenant)
        try:
            return measure_server(system, server, Path(folder, "data"), corpus, tenants, runs)
        finally:
            server.kill()


def measure_server(system: System, server: Server, data: Path, corpus: Corpus, tenants: int, runs: int) -> Measurement:
    paths = system.paths(corpus.signal)
    assert paths
    queries = {title: paths.prefix + path for title, path in corpus.queries(paths.api)}
    server.wait_until_idle(quiet_seconds=1)

    cpu_before = server.cpu()
    begun = time.monotonic()
    corpus.push(server.url + paths.push)
    push_seconds = time.monotonic() - begun
    background_cores = pause_after_push(server)
    push_memory_mib = server.memory("VmHWM")
    fresh_runs = run_queries(server, queries, 1 + runs)
    fresh = {title: query_cost(each) for title, each in fresh_runs.items()}

    if system.flush:
        method, path = system.flush
        server.send(path, method=method)
    server.wait_until_idle(quiet_seconds=2)
    # Subtracting only the medians leaves background work, and what a first query prepares for later ones, to the ingest.
    query_cpu_seconds = sum(cost.cpu_ms for cost in fresh.values()) * (1 + runs) / 1e3
    ingest_cpu_seconds = server.cpu() - cpu_before - query_cpu_seconds
    flushed_runs = run_queries(server, queries, 1 + runs)
    time.sleep(CLEANUP_SECONDS)

    answered = [title for title in fresh_runs if title in flushed_runs]
    return Measurement(
        system=system.name,
        signal=corpus.signal,
        tenants=tenants,
        time=time.strftime("%F %T"),
        push_seconds=push_seconds,
        push_memory_mib=push_memory_mib,
        background_cores=background_cores,
        ingest_cpu_seconds=ingest_cpu_seconds,
        disk_bytes=folder_bytes(data),
        written_bytes=server.written_bytes(),
        memory_mib=server.memory("VmHWM"),
        fresh=fresh,
        flushed={title: query_cost(each) for title, each in flushed_runs.items()},
        failed_queries=[title for title in queries if title not in answered],
        changed_answers=[title for title in answered if not is_same_answer(fresh_runs[title][0].body, flushed_runs[title][0].body)],
    )

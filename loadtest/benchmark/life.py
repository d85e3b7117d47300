#!/usr/bin/env python3
"""Measures the whole life of a GB of a package index's lines, and what counting one package by version costs.

    loadtest/benchmark/life.py [--peer VICTORIA_LOGS] [--mb 1000] [--bin target/release]

loadtest/README.md says how to build the programs. The lines are those of `loadtest run pypi`, at their true rate. Both
systems receive the same bodies, by Loki's push API.

Ouro goes through each phase in a new process, whose settings allow only that phase. They remove the waits, and treat the
tenant as a large one. Segments, blocks and row groups have their default sizes, unless --mb is below two segments. Each
run of a query meets a new process too, which reads from an S3 server that is 20 ms away. The peer reads its own disk,
merges while it ingests, and has no scrub.

Exits with 1 if a count differs from the generated lines, or if lines were not merged.
"""

import argparse
import dataclasses
import json
import shutil
import statistics
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from benchmark.answers import parse_rows
from benchmark.corpus import Corpus
from benchmark.measurement import folder_bytes, run_query
from benchmark.systems import read_systems
from benchmark.tables import MISSING, format_number, markdown_table
from distant_store import DistantStore, serve_folder
from ouro import Ouro
from server import LoadtestError, Server

DEFAULT_SEGMENT_BYTES = 512 * 2**20
# Twice the compactor's interval.
QUIET_SECONDS = 4
PHASE_TIMEOUT_SECONDS = 3600
STORE_LATENCY_MS = 20
IDLE_COMPACTOR = {"interval": "2s", "lease": "10s", "segment_age": "3650d", "derive_bytes": "0B", "scrub_rate": "0B"}
INGEST = "ingest and flush"
SCRUB = "one scrub"
# What the compactor may do between these two.
COMPACTOR_PHASES: dict[str, dict[str, Any]] = {
    "indexes and rollups of segments": {"derive_bytes": "1B"},
    "merges": {"segment_age": "0s", "fan_in": 2},
    # Small blocks get no index before their window is over.
    "indexes and rollups of blocks": {"derive_bytes": "1B", "segment_age": "0s", "window": "1s"},
}
DOWNLOADS = '{service_name="downloads"}'
COUNT_TITLES = ("count one package by version", "the same without a line filter")

Json = dict[str, Any]


@dataclasses.dataclass
class CountCost:
    cpu_ms: float
    # From the object store. The peer has none.
    fetched_mb: float | None
    downloads_by_version: dict[str, int]


@dataclasses.dataclass
class LifeCost:
    cpu_seconds: dict[str, float]
    stored_bytes: float
    peak_mib: float
    counts: list[CountCost]

    def total_cpu_seconds(self) -> float:
        return sum(self.cpu_seconds.values())


class OuroLife:
    """One data folder, and the processes that work on it one after the other."""

    def __init__(self, program: Path, folder: Path, corpus: Corpus) -> None:
        self.program = program
        self.folder = folder
        self.corpus = corpus
        self.cost = LifeCost({}, 0, 0, [])

    @contextmanager
    def run_process(self, compactor: Json, store: DistantStore | None = None) -> Iterator[Ouro]:
        segment_bytes = min(DEFAULT_SEGMENT_BYTES, self.corpus.manifest()["raw_bytes"] * 6 // 10)
        settings: Json = {
            "observe": {"enabled": False},
            "web": {"usage_by_application": False},
            "ingester": {"flush": {"bytes": f"{segment_bytes}B"}},
            "compactor": IDLE_COMPACTOR | compactor,
        }
        if store:
            server = Ouro(self.program, f"{self.folder}-reader", settings=settings | {"objects": store.settings})
        else:
            server = Ouro(self.program, self.folder, settings=settings)
        try:
            yield server
        finally:
            server.stop()

    @contextmanager
    def run_phase(self, title: str, compactor: Json) -> Iterator[Ouro]:
        print(f"ouro: {title}", file=sys.stderr)
        with self.run_process(compactor) as server:
            yield server
            self.cost.cpu_seconds[title] = server.cpu()
            self.cost.peak_mib = max(self.cost.peak_mib, server.memory("VmHWM"))
            if server.metric("ouro_compactor_failures_total") or server.metric("ouro_compactor_derived_failures_total"):
                raise LoadtestError(f"the compactor failed: with --keep, {self.folder}.log says why")

    def measure(self, s3_server: Path, runs: int) -> LifeCost:
        with self.run_phase(INGEST, {}) as server:
            self.corpus.push(f"{server.url}/loki/api/v1/push")
            server.send("/flush?wait=true", method="POST")
        for title, compactor in COMPACTOR_PHASES.items():
            with self.run_phase(title, compactor) as server:
                server.wait_until_idle(QUIET_SECONDS, PHASE_TIMEOUT_SECONDS)
        with self.run_phase(SCRUB, {"scrub_rate": "1GiB"}) as server:
            self.cost.stored_bytes = scrub_once(server)

        # Without the marks of its owner, another installation takes the objects over.
        shutil.rmtree(self.folder / "objects/control")
        with serve_folder(s3_server, self.folder / "objects", STORE_LATENCY_MS) as store:
            for path in count_paths(self.corpus.manifest()):
                self.cost.counts.append(median_cost([self.count_once(store, path) for _ in range(runs)]))
        return self.cost

    def count_once(self, store: DistantStore, path: str) -> CountCost:
        with self.run_process({"interval": "1d"}, store) as server:
            if any(level["kind"] == "segments" for level in json.loads(server.send("/compactor/status"))["objects"]):
                raise LoadtestError("the compactor has not merged all segments")
            server.wait_until_idle(quiet_seconds=1)
            store.take_reads()
            run = run_query(server, path)
            fetched_mb = store.take_reads()["MB"]
        downloads = {labels["version"]: round(samples[0][1]) for labels, samples in parse_rows(run.body)}
        return CountCost(run.cpu_ms, fetched_mb, downloads)


def scrub_once(server: Ouro) -> float:
    """Returns the bytes of all objects in the catalog, derived ones included."""
    deadline = time.monotonic() + PHASE_TIMEOUT_SECONDS
    while not server.metric("ouro_compactor_scrub_passes_total"):
        if time.monotonic() > deadline:
            raise LoadtestError(f"the scrub has not ended after {PHASE_TIMEOUT_SECONDS} s")
        time.sleep(0.25)
    return server.metric("ouro_compactor_scrubbed_bytes_total")


def count_paths(manifest: Json) -> list[str]:
    """Returns Ouro's request for each of `COUNT_TITLES`."""
    package = manifest["counted_package"]
    paths = []
    for line_filter in (f'|= "|{package}|"', ""):
        lines = f'{DOWNLOADS} {line_filter} {manifest["download_parser"]} | project="{package}"'
        query = f"sum by (version) (count_over_time({lines} [{manifest['end'] - manifest['start']}s]))"
        paths.append("/loki/api/v1/query?" + urllib.parse.urlencode({"query": query, "time": manifest["end"]}))
    return paths


def median_cost(runs: list[CountCost]) -> CountCost:
    return dataclasses.replace(runs[0], cpu_ms=statistics.median(run.cpu_ms for run in runs))


def measure_peer(program: str, folder: Path, corpus: Corpus, runs: int) -> LifeCost:
    print("victoria-logs", file=sys.stderr)
    system = read_systems()["victoria-logs"]
    assert system.logs and system.flush
    folder.mkdir()
    server = system.start(program, folder, folder / "log")
    try:
        corpus.push(server.url + system.logs.push)
        method, path = system.flush
        server.send(path, method=method)
        server.wait_until_idle(2 * QUIET_SECONDS, PHASE_TIMEOUT_SECONDS)
        cost = LifeCost({"all": server.cpu()}, folder_bytes(folder / "data"), server.memory("VmHWM"), [])
        # Its cheapest query stands for both of Ouro's.
        count = median_cost([count_in_peer(server, corpus.manifest()["counted_package"]) for _ in range(runs)])
        return dataclasses.replace(cost, counts=[count] * len(COUNT_TITLES))
    finally:
        server.kill()


def count_in_peer(server: Server, package: str) -> CountCost:
    query = f'{DOWNLOADS} "|{package}|" | extract "|{package}|<version>|" | stats by (version) count() downloads'
    run = run_query(server, "/select/logsql/query?" + urllib.parse.urlencode({"query": query}))
    return CountCost(run.cpu_ms, None, {row["version"]: int(row["downloads"]) for row in parse_rows(run.body)})


def list_figures(cost: LifeCost, manifest: Json) -> dict[str, float]:
    gb = manifest["raw_bytes"] / 1e9
    figures = {f"{phase}, CPU s per GB": seconds / gb for phase, seconds in cost.cpu_seconds.items()}
    figures["**the whole life**, CPU s per GB"] = cost.total_cpu_seconds() / gb
    figures["stored with indexes, bytes a line"] = cost.stored_bytes / manifest["lines"]
    figures["peak memory, MiB"] = cost.peak_mib
    for title, count in zip(COUNT_TITLES, cost.counts):
        figures[f"{title}, CPU ms per GB"] = count.cpu_ms / gb
        if count.fetched_mb is not None:
            figures[f"{title}, MB fetched per GB"] = count.fetched_mb / gb
    return figures


def format_table(manifest: Json, own: LifeCost, peer: LifeCost | None) -> str:
    header = [f"{manifest['raw_bytes'] / 1e9:.2f} GB, {manifest['lines']:,} lines", "Ouro"]
    rows = {title: [title, f"{value:.1f}"] for title, value in list_figures(own, manifest).items()}
    if peer:
        header += ["VictoriaLogs", "ratio"]
        of_peer = list_figures(peer, manifest)
        for title, value in list_figures(own, manifest).items():
            other = of_peer.get(title)
            rows[title] += [f"{other:.1f}", format_number(value / other)] if other else [MISSING, MISSING]
    return markdown_table(header, list(rows.values()))


def print_plan_constants(manifest: Json, own: LifeCost) -> None:
    gb = manifest["raw_bytes"] / 1e9
    print("\ncosts for `ouro plan`:")
    print(f"  LIFE_CPU_SECONDS_PER_GB = {own.total_cpu_seconds() / gb:.1f}")
    print(f"  INGEST_CPU_SECONDS_PER_GB = {own.cpu_seconds[INGEST] / gb:.1f}")
    print(f"  STORED_BYTES_PER_RAW_BYTE = {own.stored_bytes / manifest['raw_bytes']:.3f}")


def check_counts(manifest: Json, counts: list[CountCost]) -> None:
    for count in counts:
        downloads = sum(count.downloads_by_version.values())
        if downloads != manifest["counted_downloads"]:
            raise LoadtestError(f"a query counted {downloads} downloads instead of {manifest['counted_downloads']}")
        if count.downloads_by_version != counts[0].downloads_by_version:
            raise LoadtestError("the queries disagree about the downloads of each version")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, default=Path("target/release"), help="the folder with ouro and loadtest")
    parser.add_argument("--s3-server", type=Path, metavar="PROGRAM", help="s3-far-away, if not in --bin; a debug build will do")
    parser.add_argument("--peer", metavar="PROGRAM", help="VictoriaLogs")
    parser.add_argument("--mb", type=int, default=1000, help="the size of all lines")
    parser.add_argument("--runs", type=int, default=3, help="of each query")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="leave the data and the logs in this new folder")
    args = parser.parse_args()
    if args.mb < 1 or args.runs < 1:
        parser.error("--mb and --runs must be at least 1")
    if args.keep and args.keep.exists():
        parser.error(f"{args.keep} exists")
    s3_server = args.s3_server or args.bin / "s3-far-away"
    if not s3_server.exists():
        parser.error(f"{s3_server} does not exist: build it with -p ouro-tests --bin s3-far-away")

    with tempfile.TemporaryDirectory() as scratch:
        folder = args.keep or Path(scratch)
        corpus = Corpus(args.bin / "loadtest", folder / "corpus", "logs")
        corpus.generate_pypi(args.mb)
        manifest = corpus.manifest()
        own = OuroLife(args.bin / "ouro", folder / "ouro", corpus).measure(s3_server, args.runs)
        peer = measure_peer(args.peer, folder / "peer", corpus, args.runs) if args.peer else None

    print(format_table(manifest, own, peer))
    print_plan_constants(manifest, own)
    check_counts(manifest, own.counts + (peer.counts if peer else []))


if __name__ == "__main__":
    main()

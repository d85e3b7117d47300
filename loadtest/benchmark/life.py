"""Measures the whole life of a GB of a package index's lines, and what counting one package by version costs.

    python3 -m loadtest benchmark.life [--peer VICTORIA_LOGS] [--mb 1000] [--bin target/release]

loadtest/README.md says how to build the programs. The batches are those of `loadtest run pypi`, with late and repeated
ones. Ouro receives them as plain lines, and must find their times. The peer has no such route, so it receives them by
Loki's push API.

Ouro keeps figures, judges health and observes itself, as by default. It goes through each phase in a new process, whose
compactor may not begin later phases. The settings remove the waits, and treat the tenant as a large one. Row groups have
their default size, and so have segments and blocks if --mb fills them. Each query meets a new process too, which reads
from an S3 server that is 20 ms away. The peer reads its own disk, merges while it ingests, keeps repeated lines, and has
no scrub.

Exits with 1 if a count or the figures differ from the generated lines, or if lines were not merged.
"""

import argparse
import dataclasses
import json
import shutil
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from loadtest.benchmark.answers import parse_rows
from loadtest.benchmark.corpus import Corpus
from loadtest.benchmark.measurement import folder_bytes, run_query
from loadtest.benchmark.systems import read_systems
from loadtest.benchmark.tables import MISSING, markdown_table
from loadtest.distant_store import DistantStore, serve_folder
from loadtest.ouro import Ouro
from loadtest.server import LoadtestError, Server

DEFAULT_SEGMENT_BYTES = 512 * 2**20
DEFAULT_BLOCK_BYTES = 2 * 2**30
# Twice the compactor's interval.
QUIET_SECONDS = 4
PHASE_TIMEOUT_SECONDS = 3600
STORE_LATENCY_MS = 20
IDLE_COMPACTOR = {"interval": "2s", "lease": "10s", "segment_age": "3650d", "derive_bytes": "0B", "scrub_rate": "0B"}
INGEST = "ingest and flush"
BLOCKS = "figures, merges, indexes and rollups of blocks"
DERIVING = {"derive_bytes": "1B"}
# Without this wait, figures also count the unfinished hour at once.
MERGING = DERIVING | {"segment_age": "0s", "fan_in": 2}
# The last segments and small blocks wait until their window is over.
FINISHING = MERGING | {"window": "1s"}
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
        raw_bytes = self.corpus.manifest()["raw_bytes"]
        segment_bytes = min(DEFAULT_SEGMENT_BYTES, raw_bytes * 6 // 10)
        # A block of half this size is final, as those of a large tenant are.
        block_bytes = min(DEFAULT_BLOCK_BYTES, raw_bytes * 3 // 2)
        settings: Json = {
            "ingester": {"flush": {"bytes": f"{segment_bytes}B"}},
            "compactor": IDLE_COMPACTOR | {"block_bytes": f"{block_bytes}B"} | compactor,
        }
        if store:
            # A round of health would warm the caches, and its reads would count as the query's.
            settings |= {"objects": store.settings, "ruler": {"health": {"enabled": False}}}
            server = Ouro(self.program, f"{self.folder}-reader", settings=settings)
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
            self.cost.cpu_seconds[title] = self.cost.cpu_seconds.get(title, 0) + server.cpu()
            self.cost.peak_mib = max(self.cost.peak_mib, server.memory("VmHWM"))
            if server.metric("ouro_compactor_failures_total") or server.metric("ouro_compactor_derived_failures_total"):
                raise LoadtestError(f"the compactor failed: with --keep, {self.folder}.log says why")

    def measure(self, s3_server: Path) -> LifeCost:
        with self.run_phase(INGEST, {}) as server:
            self.corpus.post_lines(server.url)
            server.send("/flush?wait=true", method="POST")
        for title, compactor in (("indexes and rollups of segments", DERIVING), (BLOCKS, MERGING), (BLOCKS, FINISHING)):
            with self.run_phase(title, compactor) as server:
                server.wait_until_idle(QUIET_SECONDS, PHASE_TIMEOUT_SECONDS)
        with self.run_phase("one scrub", DERIVING | {"scrub_rate": "1GiB"}) as server:
            check_work_is_done(server, self.corpus.manifest())
            self.cost.stored_bytes = scrub_once(server)

        # Without the marks of its owner, another installation takes the objects over.
        shutil.rmtree(self.folder / "objects/control")
        with serve_folder(s3_server, self.folder / "objects", STORE_LATENCY_MS) as store:
            for path in count_paths(self.corpus.manifest()):
                self.cost.counts.append(self.count_once(store, path))
        return self.cost

    def count_once(self, store: DistantStore, path: str) -> CountCost:
        with self.run_process({"interval": "1d"}, store) as server:
            server.wait_until_idle(quiet_seconds=1)
            store.take_reads()
            run = run_query(server, path)
            fetched_mb = store.take_reads()["MB"]
        downloads = {labels["version"]: round(samples[0][1]) for labels, samples in parse_rows(run.body)}
        return CountCost(run.cpu_ms, fetched_mb, downloads)


def check_work_is_done(server: Ouro, manifest: Json) -> None:
    levels = json.loads(server.send("/compactor/status"))["objects"]
    if sum(level["rows"] for level in levels if level["signal"] == "logs" and level["kind"] != "segments") < manifest["lines"]:
        raise LoadtestError("the compactor has not merged all lines")

    parameters = {"query": "sum(sum_over_time(ouro_application_lines[2d]))", "time": manifest["end"] + 3600}
    rows = parse_rows(server.send("/prometheus/api/v1/query?" + urllib.parse.urlencode(parameters)))
    lines = sum(round(samples[0][1]) for _, samples in rows)
    if lines != manifest["lines"]:
        raise LoadtestError(f"the figures have {lines} lines instead of {manifest['lines']}")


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


def measure_peer(program: str, folder: Path, corpus: Corpus) -> LifeCost:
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
        count = count_in_peer(server, corpus.manifest()["counted_package"])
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
    size = f"{manifest['raw_bytes'] / 1e9:.2f} GB, {manifest['lines']:,} lines"
    header = [size, "Ouro", *(["VictoriaLogs", "ratio"] if peer else [])]
    peer_figures = list_figures(peer, manifest) if peer else {}
    rows = []
    for title, value in list_figures(own, manifest).items():
        row = [title, f"{value:.1f}"]
        if other := peer_figures.get(title):
            row += [f"{other:.1f}", f"{value / other:.2f}"]
        rows.append(row + [MISSING] * (len(header) - len(row)))
    return markdown_table(header, rows)


def print_plan_constants(manifest: Json, own: LifeCost) -> None:
    gb = manifest["raw_bytes"] / 1e9
    print("\ncosts for `ouro plan`:")
    print(f"  LIFE_CPU_SECONDS_PER_GB = {own.total_cpu_seconds() / gb:.1f}")
    print(f"  INGEST_CPU_SECONDS_PER_GB = {own.cpu_seconds[INGEST] / gb:.1f}")
    print(f"  STORED_BYTES_PER_RAW_BYTE = {own.stored_bytes / manifest['raw_bytes']:.3f}")


def check_counts(counts: list[CountCost], expected: int) -> None:
    for count in counts:
        downloads = sum(count.downloads_by_version.values())
        if downloads != expected:
            raise LoadtestError(f"a query counted {downloads} downloads instead of {expected}")
        if count.downloads_by_version != counts[0].downloads_by_version:
            raise LoadtestError("the queries disagree about the downloads of each version")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, default=Path("target/release"), help="the folder with ouro and loadtest")
    parser.add_argument("--s3-server", type=Path, metavar="PROGRAM", help="s3-far-away, if not in --bin; a debug build will do")
    parser.add_argument("--peer", metavar="PROGRAM", help="VictoriaLogs")
    parser.add_argument("--mb", type=int, default=1000, help="the size of all lines")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="leave the data and the logs in this new folder")
    args = parser.parse_args()
    if args.mb < 1:
        parser.error("--mb must be at least 1")
    if args.keep and args.keep.exists():
        parser.error(f"{args.keep} exists")
    s3_server = args.s3_server or args.bin / "s3-far-away"
    if not s3_server.exists():
        parser.error(f"{s3_server} does not exist: build it with -p ouro-tests --bin s3-far-away")

    with tempfile.TemporaryDirectory() as scratch:
        folder = args.keep or Path(scratch)
        corpus = Corpus(args.bin / "loadtest", folder / "corpus", "logs")
        corpus.generate_pypi(args.mb, as_delivered=True)
        manifest = corpus.manifest()
        own = OuroLife(args.bin / "ouro", folder / "ouro", corpus).measure(s3_server)
        peer = measure_peer(args.peer, folder / "peer", corpus) if args.peer else None

    print(format_table(manifest, own, peer))
    print_plan_constants(manifest, own)
    check_counts(own.counts, manifest["counted_downloads"])
    if peer:
        check_counts(peer.counts, manifest["counted_downloads"] + manifest["repeated_downloads"])


if __name__ == "__main__":
    main()

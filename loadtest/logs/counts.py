"""Measures an exact rule by package, version and day, at 5 billion lines a day and 750,000 packages.

    cargo build --release -p ouro -p loadtest --bins --example stand_in_counts
    python3 -m loadtest logs.counts [--mb 6000] [--max-versions N]

Queries read a stand-in for a year: see loadtest/examples/stand_in_counts.rs. Each meets a new process, which reads from
an S3 server that is 20 ms away. So does the look-up of a status page, which needs wrk.

Keeping the rule has three parts, which are extrapolated to a day: counting real lines, rewriting the stand-in's open day
at each step, and counting the same lines for the figures of applications. life.py measures what the lines cost anyway.

Exits with 1 if a count differs from the generated one.
"""

import argparse
import json
import shutil
import subprocess
import tempfile
import time
import urllib.parse
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import Any

from loadtest.benchmark.corpus import Corpus
from loadtest.benchmark.tables import format_number, markdown_table
from loadtest.distant_store import DistantStore, serve_folder
from loadtest.ouro import Ouro
from loadtest.server import LoadtestError
from loadtest.status_page import measure as measure_views

DAY_SECONDS = 86_400
LINES_A_DAY = 5e9
# `MAX_STEP_ROWS` of the crate counts.
LINES_A_STEP = 2**25
STORE_LATENCY_MS = 20
# Longer than a round of counting.
QUIET_SECONDS = 6
TIMEOUT_SECONDS = 1800
TOP_PACKAGES = "topk(100, sum by (project) (sum_over_time(downloads[1d])))"

Json = dict[str, Any]


class CountBenchmark:
    def __init__(self, programs: Path, folder: Path, mb: int, max_versions: int | None) -> None:
        self.program = programs / "ouro"
        self.folder = folder
        self.year = folder / "year"
        if not self.year.with_suffix(".json").exists():
            limit = [f"--max-versions={max_versions}"] if max_versions else []
            subprocess.run([str(programs / "examples/stand_in_counts"), f"--data={self.year}", *limit], check=True)
        self.stand_in: Json = json.loads(self.year.with_suffix(".json").read_text())
        self.corpus = Corpus(programs / "loadtest", folder / "corpus", "logs")
        if not self.corpus.exists():
            self.corpus.generate_pypi(mb)
        package = self.corpus.manifest()["counted_package"]
        self.of_package = f'downloads{{project="{package}"}}'

        rules = [{"record": "downloads", "expr": self.stand_in["expr"]}]
        group = {"name": "downloads", "interval": "1d", "exact": True, "rules": rules}
        (folder / "rules/anonymous").mkdir(parents=True, exist_ok=True)
        (folder / "rules/anonymous/index.yaml").write_text(json.dumps({"groups": [group]}))

    @contextmanager
    def run_process(self, data: Path, *, has_rule: bool = True, more: Json | None = None) -> Iterator[Ouro]:
        settings: Json = {
            "observe": {"enabled": False},
            "web": {"usage_by_application": False},
            "ruler": {"health": {"enabled": False}, **({"folder": str(self.folder / "rules")} if has_rule else {})},
            # Lines of the open day wait for at most half of `segment_age`.
            "compactor": {"interval": "1d", "segment_age": "0s", "derive_bytes": "0B"},
        }
        server = Ouro(self.program, data, settings=settings | (more or {}))
        try:
            server.wait_until_idle(QUIET_SECONDS, TIMEOUT_SECONDS)
            yield server
        finally:
            server.kill()

    def run_query(self, store: DistantStore, route: str, **parameters: str | int) -> tuple[list[str], list[Json]]:
        result: list[Json] = []
        with tempfile.TemporaryDirectory() as scratch, self.run_process(Path(scratch, "data"), more={"objects": store.settings}) as server:
            store.take_reads()
            figures = store.measure(server, lambda: result.extend(query(server, route, **parameters)))
        return [format_number(figures[name]) for name in ("CPU s", "s", "GETs", "MB", "peak MiB")], result

    def measure_queries(self, s3_server: Path) -> str:
        yesterday = self.stand_in["today"] - DAY_SECONDS
        start = yesterday - 364 * DAY_SECONDS
        by_version = f"sum by (version) (sum_over_time({self.of_package}[1d]))"
        with serve_folder(s3_server, self.year / "objects", STORE_LATENCY_MS) as store:
            figures, result = self.run_query(store, "query_range", query=by_version, start=start, end=yesterday, step="1d")
        by_day = {int(day): count for day, count in self.stand_in["counted_by_day"].items()}
        found = sum(float(value) for series in result for _, value in series["values"])
        check_count(found, sum(count for day, count in by_day.items() if start <= day <= yesterday))
        rows = [["one package by version and day, a year", *figures]]

        for title, day in (("yesterday", yesterday), ("an older day", self.stand_in["joined_day"])):
            with serve_folder(s3_server, self.year / "objects", STORE_LATENCY_MS) as store:
                figures, result = self.run_query(store, "query", query=TOP_PACKAGES, time=day)
            top = {series["metric"]["project"]: float(series["value"][1]) for series in result}
            check_count(top[self.corpus.manifest()["counted_package"]], by_day[day])
            rows.append([f"top 100 packages of {title}", *figures])
        return markdown_table([f"{self.stand_in['series_a_day']:,} series a day", "CPU s", "s", "GETs", "MB", "peak MiB"], rows)

    def measure_lookups(self, s3_server: Path) -> str:
        lookup = {"tenant": "anonymous", "title": "Downloads", "metric": "downloads", "label": "project"}
        page = {"title": "Index", "lookup": lookup | {"breakdowns": [{"label": "version"}]}}
        path = f"/status/index/lookup?name={self.corpus.manifest()['counted_package']}"
        with (
            serve_folder(s3_server, self.year / "objects", STORE_LATENCY_MS) as store,
            tempfile.TemporaryDirectory() as scratch,
            self.run_process(Path(scratch, "data"), more={"objects": store.settings}) as server,
        ):
            server.send("/api/v1/ouro/status-pages/index", json.dumps(page).encode(), "PUT")
            store.take_reads()
            figures = store.measure(server, lambda: server.send(path))
            shown = json.loads(server.send(f"{path}&format=json"))
            first_end = datetime.fromisoformat(f"{min(shown['days'])}T00:00Z").timestamp() + DAY_SECONDS
            counted = [count for day, count in self.stand_in["counted_by_day"].items() if int(day) >= first_end]
            check_count(sum(shown["months"].values()), sum(counted))
            repeated = measure_views(server, ["Accept-Encoding: gzip"], 5, path)
        first = f"{figures['s'] * 1000:.0f} ms, {figures['CPU s'] * 1000:.0f} CPU ms, {figures['GETs']:.0f} GETs"
        return f"the first look-up, of {len(shown['days'])} days: {first}\nrepeated: {repeated}"

    def count_package(self, server: Ouro) -> float:
        result = query(server, "query", query=f"sum(sum_over_time({self.of_package}[3d]))", time=int(time.time()) + DAY_SECONDS)
        return sum(float(series["value"][1]) for series in result)

    def push_lines(self, server: Ouro) -> None:
        self.corpus.push(f"{server.url}/loki/api/v1/push")
        server.send("/flush?wait=true", method="POST")

    def measure_keeping(self, scratch: Path) -> str:
        manifest = self.corpus.manifest()
        runs_a_day = LINES_A_DAY / manifest["lines"]
        rows = []
        with self.run_process(scratch / "lines", has_rule=False) as server:
            self.push_lines(server)
            rows.append(keeping_row("for comparison: ingest and flush", server, runs_a_day))
        with self.run_process(scratch / "lines") as server:
            rows.append(keeping_row("the rule: count the lines", server, runs_a_day))
            check_count(self.count_package(server), manifest["counted_downloads"])
        with self.run_process(scratch / "lines", more={"web": {"usage_by_application": True}}) as server:
            of_figures = keeping_row("the figures of applications", server, runs_a_day)

        shutil.copytree(self.year, scratch / "year")
        with self.run_process(scratch / "year") as server:
            before = self.count_package(server)
            # Enough packages to touch all blocks of the day.
            names = [manifest["counted_package"], *(f"new-{number}" for number in range(5000))]
            values = [[str(time.time_ns()), f"download|-|-|-|-|-|{name}|1.0|sdist"] for name in names]
            server.send("/loki/api/v1/push", json.dumps({"streams": [{"stream": {"service_name": "downloads"}, "values": values}]}).encode())
            server.send("/flush?wait=true", method="POST")
            server.wait_until_idle(QUIET_SECONDS, TIMEOUT_SECONDS)
            rows.append(keeping_row("the rule: rewrite the open day", server, LINES_A_DAY / LINES_A_STEP))
            check_count(self.count_package(server), before + 1)
        title = f"{manifest['raw_bytes'] / 1e9:.1f} GB, {manifest['lines']:,} lines"
        return markdown_table([title, "CPU s", "times a day", "CPU s a day", "peak MiB"], [*rows, of_figures])


def keeping_row(title: str, server: Ouro, runs_a_day: float) -> list[str]:
    return [title, *map(format_number, (server.cpu(), runs_a_day, server.cpu() * runs_a_day, server.memory("VmHWM")))]


def query(server: Ouro, route: str, **parameters: str | int) -> list[Json]:
    parameters["uncounted_lines"] = "false"
    result: list[Json] = json.loads(server.send(f"/prometheus/api/v1/{route}?{urllib.parse.urlencode(parameters)}"))["data"]["result"]
    return result


def check_count(found: float, expected: float) -> None:
    if found != expected:
        raise LoadtestError(f"a query counted {found} downloads instead of {expected}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, default=Path("target/release"), help="the folder with ouro and loadtest")
    parser.add_argument("--s3-server", type=Path, metavar="PROGRAM", help="s3-far-away, if not in --bin; a debug build will do")
    parser.add_argument("--mb", type=int, default=6000, help="the size of the real lines")
    parser.add_argument("--max-versions", type=int, help="of a package in the stand-in; 1 is like a rule by package alone")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="keep the stand-in and the lines for further runs of this day")
    parser.add_argument("--only", choices=["queries", "lookups", "keeping"])
    args = parser.parse_args()

    with tempfile.TemporaryDirectory() as scratch:
        benchmark = CountBenchmark(args.bin, args.keep or Path(scratch, "inputs"), args.mb, args.max_versions)
        print(f"a day takes {benchmark.stand_in['bytes_a_day'] / 1e6:.1f} MB in the bucket\n")
        if args.only in (None, "queries"):
            print(benchmark.measure_queries(args.s3_server or args.bin / "s3-far-away"), end="\n\n", flush=True)
        if args.only in (None, "lookups"):
            print(benchmark.measure_lookups(args.s3_server or args.bin / "s3-far-away"), end="\n\n", flush=True)
        if args.only in (None, "keeping"):
            print(benchmark.measure_keeping(Path(scratch)))


if __name__ == "__main__":
    main()

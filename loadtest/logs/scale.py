"""Measures what the requests of a tenant with 5 billion lines a day cost, each in a new process behind a distant S3 server.

    python3 -m loadtest logs.scale [--gb 10] [--days 7] [--data DIR] [--bin target/release]

loadtest/README.md describes the data, and how to build the programs. Needs `zstd`.
Exits with 1 for a wrong answer, and with 3 for a missed goal. Goals are judged from 10 GB on.
"""

import argparse
import json
import re
import statistics
import sys
import tempfile
import time
import urllib.error
import urllib.parse
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

from loadtest.benchmark.tables import format_spread
from loadtest.distant_store import DistantStore, Figures, serve_folder
from loadtest.logs.insights import ALL_STREAMS
from loadtest.logs.scale_bucket import Json, ScaleBucket, read_metric
from loadtest.logs.scale_data import DAY, PACKAGE, RARE_WORD, add_stand_in, fill_bucket
from loadtest.server import LoadtestError, Server

FULL_SCALE_GB = 10
COUNT_STEP = 1800
MAX_DELETE_SECONDS = 3600
UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")

DECIMALS = {"GETs": 0, "MB": 1, "CPU s": 2, "s": 2, "peak MiB": 0}
SEARCH_GOAL: Figures = {"GETs": 1000, "MB": 200, "CPU s": 2, "s": 1}
HOME_GOAL: Figures = {"GETs": 300, "CPU s": 1}
COUNT_GOAL: Figures = {"GETs": 100}


def require_equal(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise LoadtestError(f"WRONG: {what}: {str(found)[:600]}, expected {str(wanted)[:600]}")


def ask(server: Server, path: str, method: str = "GET", **parameters: str | int) -> Any:
    try:
        return json.loads(server.send(f"{path}?{urllib.parse.urlencode(parameters)}", method=method) or "null")
    except urllib.error.HTTPError as error:
        raise LoadtestError(f"{path} {parameters} answered {error.code}: {error.read().decode()}") from None


class CheckedRequests:
    """Each request ends the script unless its answer agrees with what was pushed."""

    def __init__(self, data: Json) -> None:
        self.data = data
        # Those of the home page. They miss a goal, although its counts are right.
        self.warnings: set[str] = set()
        self.end: int = data["end"]
        self.minutes = [(int(minute), counts) for push in data["pushes"] for minute, counts in push["counts"].items()
                        if int(minute) >= self.end - DAY - COUNT_STEP]

    def search(self, server: Server, text: str, start: int, wanted: list[tuple[int, str]]) -> None:
        answer = ask(server, "/loki/api/v1/query_range", query=f'{ALL_STREAMS} |= "{text}"', start=start, end=self.end, limit=1000)
        found = [(int(value[0]), value[1]) for stream in answer["data"]["result"] for value in stream["values"]]
        require_equal(f"warnings for {text}", answer.get("warnings") or [], [])
        require_equal(f"lines with {text}", sorted(found), sorted(wanted))

    def search_id(self, server: Server, start: int, run: int) -> None:
        at, line = self.data["samples"][run % len(self.data["samples"])]
        self.search(server, UUID.findall(line)[0], start, [(at, line)])

    def search_name(self, server: Server, name: str, start: int) -> None:
        watched = (row for push in self.data["pushes"] for row in push["watched"])
        self.search(server, name, start, [(at, line) for at, line in watched if name in line and at >= start * 10**9])

    def load_home(self, server: Server) -> None:
        answer = ask(server, "/api/v1/ouro/overview", start=self.end - 3600, end=self.end)
        wanted = sum(sum(counts.values()) for minute, counts in self.minutes if minute >= self.end - 3600)
        require_equal("lines on the home page", sum(application["lines"] for application in answer["applications"]), wanted)
        self.warnings.update(answer["warnings"])

    def list_pods(self, server: Server) -> None:
        answer = ask(server, "/loki/api/v1/label/pod/values", start=self.end - DAY, end=self.end)
        require_equal("pods", sorted(answer["data"]), sorted({pod for push in self.data["pushes"] for pod in push["pods"]}))

    def count_by(self, server: Server, label: str) -> None:
        """Checks the sum of each service and step, but not its division by the label."""
        # As Grafana does, this aligns the steps.
        end = -(-self.end // COUNT_STEP) * COUNT_STEP
        query = f"sum by (service_name, {label}) (count_over_time({ALL_STREAMS} [{COUNT_STEP}s]))"
        answer = ask(server, "/loki/api/v1/query_range", query=query, start=end - DAY + COUNT_STEP, end=end, step=COUNT_STEP)

        excess: Counter[tuple[str, int]] = Counter()
        for series in answer["data"]["result"]:
            excess.update({(series["metric"]["service_name"], int(at)): round(float(value)) for at, value in series["values"]})
        for minute, counts in self.minutes:
            if minute >= end - DAY:
                excess.subtract({(service, (minute // COUNT_STEP + 1) * COUNT_STEP): count for service, count in counts.items()})
        require_equal(f"excess in counts by {label}", {key: count for key, count in excess.items() if count}, {})


def print_row(title: str, runs: list[Figures], remark: str = "") -> None:
    cells = [format_spread([run[name] for run in runs], decimals) if name in runs[0] else "" for name, decimals in DECIMALS.items()]
    print(f"| {title} | {' | '.join(cells)} | {remark} |", flush=True)


def measure_queries(bucket: ScaleBucket, store: DistantStore, requests: CheckedRequests, runs: int) -> tuple[dict[str, Figures], bool]:
    """Returns the medians of each request, and whether all meet their goals."""
    first = requests.data["first"]
    rows: list[tuple[str, Figures, Callable[[Server, int], None]]] = [
        ("a UUID, one day", SEARCH_GOAL, lambda server, run: requests.search_id(server, requests.end - DAY, run)),
        ("a UUID, all days", SEARCH_GOAL, lambda server, run: requests.search_id(server, first, run)),
        ("a rare word, all days", SEARCH_GOAL, lambda server, _: requests.search_name(server, RARE_WORD, first)),
        ("a package name, ten minutes", SEARCH_GOAL, lambda server, _: requests.search_name(server, PACKAGE, requests.end - 600)),
        ("Home, last hour", HOME_GOAL, lambda server, _: requests.load_home(server)),
        ("label values, one day", COUNT_GOAL, lambda server, _: requests.list_pods(server)),
        ("counts by stream, one day", COUNT_GOAL, lambda server, _: requests.count_by(server, "pod")),
        ("counts by level, one day", COUNT_GOAL, lambda server, _: requests.count_by(server, "detected_level")),
    ]
    # The first process also rebuilds the catalog.
    with bucket.run(store.settings) as server:
        server.wait_until_idle(1)
        print_row("the start of a process", [{**store.take_reads(), "CPU s": server.cpu(), "peak MiB": server.memory("VmHWM")}])

    medians = {}
    meets_goals = True
    for title, goal, request in rows:
        measured = []
        for run in range(runs):
            with bucket.run(store.settings) as server:
                server.wait_until_idle(1)
                store.take_reads()
                measured.append(store.measure(server, lambda: request(server, run)))
        medians[title] = {name: statistics.median(figures[name] for figures in measured) for name in DECIMALS}
        misses = [f"MISSES {limit} {name}" for name, limit in goal.items() if bucket.scale == 1 and medians[title][name] > limit]
        misses += [f"WARNS: {text}" for text in sorted(requests.warnings)]
        requests.warnings.clear()
        meets_goals = meets_goals and not misses
        print_row(title, measured, ", ".join(misses))
    return medians, meets_goals


def delete_line(server: Server, data: Json, text: str) -> float:
    """Deletes within the real blocks. Returns the jobs that the compactor completed while the request was open."""
    ask(server, "/loki/api/v1/delete", "POST", query=f'{ALL_STREAMS} |= "{text}"', start=data["start"], end=data["middle"] - 1)
    jobs = read_metric(server, "ouro_compactor_jobs_total")
    deadline = time.monotonic() + MAX_DELETE_SECONDS
    while {request["status"] for request in ask(server, "/loki/api/v1/delete")} != {"processed"}:
        if time.monotonic() > deadline:
            raise LoadtestError(f"the delete request is not processed after {MAX_DELETE_SECONDS} s")
        time.sleep(0.5)
    return float(read_metric(server, "ouro_compactor_jobs_total") - jobs)


def measure_deletes(bucket: ScaleBucket, store: DistantStore, requests: CheckedRequests) -> bool:
    """Deletes one line alone, and one while segments are merged. Returns whether the first rewrote only one block."""
    data = requests.data
    first, second = (UUID.findall(line)[0] for _, line in data["samples"][:2])
    with bucket.run(store.settings, interval="2s", delete_delay="0s") as server:
        # This compactor first catches up with the derived objects of the stand-in.
        server.wait_until_idle()
        store.take_reads()
        figures = store.measure(server, lambda: delete_line(server, data, first))
        rewritten = read_metric(server, "ouro_compactor_inputs_total")
        searched = read_metric(server, "ouro_compactor_unaffected_blocks_total")
        print_row("a delete of one line, in the real blocks", [figures], f"blocks: {rewritten:.0f} rewritten, {searched:.0f} only searched")
        requests.search(server, first, data["start"], [])
        requests.search_id(server, data["start"], 1)

    with bucket.run(store.settings, interval="2s", delete_delay="0s", segment_age="0s", fan_in=2) as server:
        print(f"\nmerges during a second delete: {delete_line(server, data, second) - 1:.0f}")
        requests.search(server, second, data["start"], [])
    return bool(rewritten == 1)


def load_data(bucket: ScaleBucket, gb: float, days: float) -> Json:
    real, saved = (bucket.folder / f"pushed-{gb:g}-gb-{count:g}-days.json" for count in (0, days))
    if not saved.exists() and not real.exists():
        if any(bucket.folder.glob("*")):
            raise LoadtestError(f"{bucket.folder} has other or incomplete data: remove it, or choose another --data")
        real.write_text(json.dumps(fill_bucket(bucket, gb)))
    if not saved.exists():
        data = json.loads(real.read_text())
        real.unlink()
        saved.write_text(json.dumps(add_stand_in(bucket, data, days)))
    return dict(json.loads(saved.read_text()))


def describe_objects(catalog: Json) -> None:
    sources = {*catalog["segments"], *catalog["blocks"]}
    print(f"{len(catalog['segments']):,} segments, {len(catalog['blocks']):,} blocks")
    for kind in ("index3", "rollup6"):
        entries = [entry for entry in catalog["derived"].values() if entry["kind"] == kind]
        uncovered = sources.difference(*(entry["sources"] for entry in entries))
        print(f"{kind}: {len(entries)} objects, {sum(entry['bytes'] for entry in entries) / 1e6:,.0f} MB; {len(uncovered)} sources have none")


def print_costs(costs: Figures, medians: dict[str, Figures], catalog: Json) -> None:
    derived = costs["INDEX_BYTES_PER_GB"] + costs["bytes of rollups"]
    print(f"derived objects are {derived / (derived + costs['bytes of blocks']):.1%} of the stored bytes of real blocks")
    indexes = sum(entry["kind"] == "index3" for entry in catalog["derived"].values())
    of_queries = {"SEARCH_CPU_SECONDS_PER_INDEX": medians["a UUID, all days"]["CPU s"] / max(indexes, 1),
                  "HOME_CPU_SECONDS": medians["Home, last hour"]["CPU s"]}
    print("costs, in capitals for `ouro plan`; those of the compactor and the bucket are for a GB of real lines:")
    for name, value in (costs | of_queries).items():
        print(f"  {name} = {value:.3g}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, default=Path("target/release"))
    parser.add_argument("--gb", type=float, default=FULL_SCALE_GB, help="lines that are really pushed")
    parser.add_argument("--days", type=float, default=0, help="the length of the stand-in before them")
    parser.add_argument("--data", type=Path, help="keeps the data in this folder, or continues with that of a run without --days")
    parser.add_argument("--latency", type=int, default=20, help="ms before each answer of the store")
    parser.add_argument("--runs", type=int, default=3)
    args = parser.parse_args()
    if args.gb < 0.01 or args.days < 0 or args.runs < 1:
        parser.error("the lowest values are --gb 0.01 --days 0 --runs 1")

    with tempfile.TemporaryDirectory() as scratch:
        bucket = ScaleBucket(args.bin.resolve(), Path(args.data or scratch).resolve(), min(1, args.gb / FULL_SCALE_GB))
        data = load_data(bucket, args.gb, args.days)
        catalog = bucket.read_catalog()
        print(f"really pushed: {data['real_gb']:.2f} GB, {data['end'] - data['start']} s of traffic; stand-in: {args.days:g} days")
        describe_objects(catalog)

        print(f"\n| Request | {' | '.join(DECIMALS)} | |\n|{'---|' * (len(DECIMALS) + 2)}")
        requests = CheckedRequests(data)
        bucket.forget_installation()
        with serve_folder(bucket.programs / "s3-far-away", bucket.objects, args.latency) as store:
            medians, meets_goals = measure_queries(bucket, store, requests, args.runs)
            meets_goals &= measure_deletes(bucket, store, requests)
        print_costs(data["costs"], medians, catalog)
    sys.exit(0 if meets_goals else 3)


if __name__ == "__main__":
    main()

"""Counts a package index's downloads in Ouro and in ClickHouse, and compares their CPU time and their answers.

    python3 -m loadtest benchmark.warehouse [--mb 600] [--runs 5] [--bin target/release]

It needs the Python package `chdb`, which runs ClickHouse inside this process. ClickHouse gets a table with a typed column
for each field, merged into one part, and no repeated batches. Ouro gets the plain lines as a CDN delivers them, with no
schema. The systems take turns, without caches of results, and each figure is the median of the runs after a first one.

Exits with 1 if the answers differ.
"""

import argparse
import dataclasses
import statistics
import tempfile
import time
import urllib.parse
from pathlib import Path
from typing import TYPE_CHECKING, Any

from loadtest.benchmark.answers import parse_rows
from loadtest.benchmark.corpus import Corpus
from loadtest.benchmark.measurement import run_query
from loadtest.benchmark.tables import format_number, markdown_table
from loadtest.ouro import Ouro
from loadtest.server import LoadtestError

if TYPE_CHECKING:
    from chdb.session import Session

DOWNLOADS = '{service_name="downloads"} | pattern `<_>|<_>|<country>|<path>|<_>|<_>|<project>|<version>|<_>|<agent>`'
REQUESTS = '{service_name="requests"} | pattern `<client> "<_>" - "<_>" <_> <status> <bytes> <_>`'
PYTHON_VERSION = '"python":"(?P<python>[0-9]+[.][0-9]+)'

# The columns of each table, by the expression that takes them out of a line.
FEW_VALUES = "LowCardinality(String)"
TABLES = {
    "downloads": [
        (name, kind, f"splitByChar('|', line)[{position}]")
        for name, kind, position in [
            ("country", FEW_VALUES, 3), ("path", "String", 4), ("project", FEW_VALUES, 7),
            ("version", FEW_VALUES, 8), ("agent", FEW_VALUES, 10),
        ]
    ],
    "requests": [
        ("client", "String", "splitByChar(' ', line)[1]"),
        ("status", "UInt16", "extract(line, 'HTTP/1.1 ([0-9]+)')"),
        ("bytes", "UInt64", "extract(line, 'HTTP/1.1 [0-9]+ ([0-9]+)')"),
    ],
}


@dataclasses.dataclass
class CountQuery:
    title: str
    # RANGE stands for the time of all lines.
    logql: str
    sql: str


def count_by(labels: str, lines: str = DOWNLOADS) -> str:
    return f"sum by ({labels}) (count_over_time({lines} [RANGE]))"


def sum_bytes_by(labels: str) -> str:
    return f"sum by ({labels}) (sum_over_time({REQUESTS} | unwrap bytes [RANGE]))"


TOP = "ORDER BY 1 DESC LIMIT 10"
QUERIES = [
    CountQuery("one package by version", count_by("version", f'{DOWNLOADS} | project="requests"'),
               "count() FROM downloads WHERE project = 'requests' GROUP BY version"),
    CountQuery("by country", count_by("country"), "count() FROM downloads GROUP BY country"),
    CountQuery("top packages", f"topk(10, {count_by('project')})", f"count() FROM downloads GROUP BY project {TOP}"),
    CountQuery("top by three fields", f"topk(10, {count_by('project, version, country')})",
               f"count() FROM downloads GROUP BY project, version, country {TOP}"),
    CountQuery("distinct files", f"count({count_by('path')})", "uniqExact(path) FROM downloads"),
    CountQuery("by Python version", count_by("python", f"{DOWNLOADS} | regexp `{PYTHON_VERSION}`"),
               f"count() FROM downloads GROUP BY extract(agent, '{PYTHON_VERSION}')"),
    CountQuery("names like a package", count_by("", f'{DOWNLOADS} | project=~"django-.*"'),
               "count() FROM downloads WHERE match(project, '^django-.*$')"),
    CountQuery("bytes", sum_bytes_by(""), "sum(bytes) FROM requests"),
    CountQuery("top addresses by bytes", f"topk(10, {sum_bytes_by('client')})", f"sum(bytes) FROM requests GROUP BY client {TOP}"),
    CountQuery("large responses", count_by("", f"{REQUESTS} | bytes > 100000"), "count() FROM requests WHERE bytes > 100000"),
]


def load_tables(session: "Session", posts: Path) -> None:
    session.query("SET use_query_condition_cache = 0")
    for table, columns in TABLES.items():
        definitions = ", ".join(f"{name} {kind} CODEC(ZSTD(1))" for name, kind, _ in columns)
        session.query(f"CREATE TABLE {table} ({definitions}) ENGINE MergeTree ORDER BY tuple()")
        values = ", ".join(expression for *_, expression in columns)
        session.query(f"INSERT INTO {table} SELECT {values} FROM file('{posts}/*-first.{table}.zst', LineAsString)")
        session.query(f"OPTIMIZE TABLE {table} FINAL")


def ask_clickhouse(session: "Session", query: CountQuery) -> tuple[float, list[float]]:
    """Returns the CPU milliseconds, and the sorted values."""
    before = time.process_time()
    text = session.query(f"SELECT {query.sql}", "TSV").bytes()
    return (time.process_time() - before) * 1e3, sorted(map(float, text.split()))


def ask_ouro(ouro: Ouro, manifest: dict[str, Any], query: CountQuery) -> tuple[float, list[float]]:
    # Late batches lie before the start.
    logql = query.logql.replace("RANGE", f"{manifest['end'] - manifest['start'] + 3600}s")
    run = run_query(ouro, "/loki/api/v1/query?" + urllib.parse.urlencode({"query": logql, "time": manifest["end"] + 1}))
    return run.cpu_ms, sorted(samples[0][1] for _, samples in parse_rows(run.body))


def compare(ouro: Ouro, session: "Session", manifest: dict[str, Any], runs: int) -> None:
    rows, ratios, wrong = [], [], []
    for query in QUERIES:
        turns = [(ask_ouro(ouro, manifest, query), ask_clickhouse(session, query)) for _ in range(runs + 1)]
        own_ms = statistics.median(own[0] for own, _ in turns[1:])
        peer_ms = statistics.median(peer[0] for _, peer in turns[1:])
        ratios.append(own_ms / peer_ms)
        rows.append([query.title, format_number(own_ms), format_number(peer_ms), f"{ratios[-1]:.2f}"])
        if any(own[1] != peer[1] for own, peer in turns):
            wrong.append(query.title)

    print(markdown_table([f"{manifest['lines']:,} lines; CPU ms", "Ouro", "ClickHouse", "ratio"], rows))
    print(f"\nThe median ratio is {statistics.median(ratios):.2f}, and the highest {max(ratios):.2f}.")
    if wrong:
        raise LoadtestError(f"the answers differ: {', '.join(wrong)}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, default=Path("target/release"), help="the folder with ouro and loadtest")
    parser.add_argument("--mb", type=int, default=600, help="the size of all lines")
    parser.add_argument("--runs", type=int, default=5)
    args = parser.parse_args()

    # Imported here, so that --help works without it.
    from chdb.session import Session

    with tempfile.TemporaryDirectory() as folder:
        corpus = Corpus(args.bin / "loadtest", f"{folder}/corpus", "logs")
        corpus.generate_pypi(args.mb, as_delivered=True)
        session = Session(f"{folder}/clickhouse")
        ouro = Ouro(args.bin / "ouro", f"{folder}/ouro")
        try:
            load_tables(session, corpus.folder / "posts")
            corpus.post_lines(ouro.url)
            ouro.send("/flush?wait=true", method="POST")
            ouro.wait_until_idle(quiet_seconds=10)
            compare(ouro, session, corpus.manifest(), args.runs)
        finally:
            ouro.stop()
            session.close()


if __name__ == "__main__":
    main()

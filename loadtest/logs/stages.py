"""Measures each stage of LogQL in front of a line filter and of a count, to find those that make a query dear.

    python3 -m loadtest logs.stages [--ouro target/release/ouro] [--mb 100]

The lines are the nested JSON of shapes.py. Every stage passes all of them, and keeps their message. A stage that makes
a label calls it `x`, by which the count groups. Exits with 1 if a query fails or an answer is wrong.
"""

import argparse
import sys
import time
from collections import Counter

from loadtest.benchmark.systems import read_systems
from loadtest.benchmark.tables import format_number, markdown_table
from loadtest.logs import shapes

STAGES = [
    "",
    '|= "status"',
    '!= "absent"',
    '|~ "status.: [0-9]+"',
    '|~ "(?i)STATUS"',
    '|> "<_>status<_>"',
    '!= ip("10.0.0.0/8")',
    '| search "status"',
    '| where "response.status>=200"',
    "| json | label_format x=response_status",
    '| json x="response.status"',
    '| logfmt x="status"',
    '| pattern `<_>"status": <x>,<_>`',
    '| regexp `"status": (?P<x>[0-9]+)`',
    "| unpack",
    "| classify | label_format x=line_level",
    "| decolorize",
    '| json | response_status!="418"',
    "| json | response_timing_seconds>=0",
    '| json x="response.status" | drop x="404"',
    '| json x="response.status" | keep x',
    '| json | label_format x=`{{trunc 1 .response_status}}`',
    "| json | line_format `{{.response_status}} {{.event}}`",
    "| line_format `{{.job}} {{__line__}}`",
    "| json | line_format `{{trunc 1 .response_status}} {{.event}}`",
    "| line_format `{{trim __line__}}`",
]
COLUMNS = ["a rare word", "a common word, counted", "a count"]


def list_queries(lines: list[shapes.Line]) -> dict[str, shapes.Query]:
    """Returns the queries of all stages, each under its column followed by its stage."""
    rare = lines[len(lines) // 2].text.split(" no", 1)[1][:6]
    rare_lines = sum(f"no{rare}" in line.text for line in lines)
    common_lines = Counter({"": sum("cached" in line.text for line in lines)})

    queries: dict[str, shapes.Query] = {}
    for stage in STAGES:
        count = f"sum by (x) (count_over_time({shapes.SELECTOR} {stage} [{shapes.RANGE_SECONDS}s]))"
        own = [
            shapes.newest_query(f'{stage} |= "no{rare}"', "", rare_lines),
            shapes.count_query(f'{stage} |= "cached"', "", common_lines),
            shapes.Query(count, "", Counter({"": len(lines)}), is_instant=True),
        ]
        queries |= {column + stage: query for column, query in zip(COLUMNS, own, strict=True)}
    return queries


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--ouro", default="target/release/ouro", help="the program to measure")
    parser.add_argument("--mb", type=float, default=100, help="the size of all lines")
    parser.add_argument("--runs", type=int, default=3, help="runs of each query after a first one; the median counts")
    args = parser.parse_args()

    start = int(time.time()) // shapes.STEP_SECONDS * shapes.STEP_SECONDS - shapes.RANGE_SECONDS
    lines = list(shapes.generate_lines(shapes.SHAPES["nested"], args.mb * 1e6, 1, start))
    bodies = list(shapes.push_bodies(lines, start))
    costs = shapes.measure(read_systems()["ouro"], args.ouro, bodies, list_queries(lines), start, args.runs)

    rows = []
    for stage in STAGES:
        cells = [costs[column + stage] for column in COLUMNS]
        rows.append([stage.replace("|", "\\|"), *(cell if isinstance(cell, str) else format_number(cell) for cell in cells)])
    print(markdown_table([f"{len(lines):,} lines; CPU ms of a stage before", *COLUMNS], rows))
    sys.exit(any(isinstance(cost, str) for cost in costs.values()))


if __name__ == "__main__":
    main()

"""Reads the answers of Loki and Ouro into one form, and finds the first difference between them."""

import json
from collections import Counter
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from tests.real.harness import near
from tests.real.queries.loki_comparison.cases import Case

# Sorted by name.
LabelPairs = tuple[tuple[str, str], ...]


class Entry(NamedTuple):
    time: int
    line: str
    # The name of a categorized label begins with its category and a dot.
    labels: LabelPairs


class Point(NamedTuple):
    labels: LabelPairs
    time: float
    value: float


@dataclass(frozen=True)
class Answer:
    status: int
    error: str = ""
    # `resultType`, and whether the lines of each stream are in the query's direction.
    shape: str = ""
    entries: list[Entry] = field(default_factory=list)
    points: list[Point] = field(default_factory=list)
    # Label names, label values, or label sets as JSON.
    names: list[str] = field(default_factory=list)

    def has_results(self) -> bool:
        return bool(self.entries or self.points or self.names)


def read_streams(case: Case, streams: list[dict[str, Any]]) -> Answer:
    entries = []
    shape = "streams"
    for stream in streams:
        times = [int(value[0]) for value in stream["values"]]
        if times != sorted(times, reverse=case.params["direction"] == "backward"):
            shape = "streams out of order"
        for time, line, *categories in stream["values"]:
            labels = dict(stream["stream"])
            for category, pairs in (categories[0] if categories else {}).items():
                labels |= {f"{category}.{name}": value for name, value in pairs.items()}
            entries.append(Entry(int(time), line, tuple(sorted(labels.items()))))
    return Answer(200, shape=shape, entries=entries)


def read_answer(case: Case, status: int, text: str) -> Answer:
    if status != 200:
        return Answer(status, error=text)

    # Loki leaves out an empty list.
    data = json.loads(text).get("data", [])
    if isinstance(data, list):
        return Answer(status, names=[item if isinstance(item, str) else json.dumps(item, sort_keys=True) for item in data])
    if data["resultType"] == "streams":
        return read_streams(case, data["result"])

    points = []
    for series in data["result"]:
        labels = tuple(sorted(series["metric"].items()))
        points += [Point(labels, time, float(value)) for time, value in series.get("values") or [series["value"]]]
    return Answer(status, shape=data["resultType"], points=points)


def set_difference(want: list[Any], got: list[Any]) -> str | None:
    missing, extra = Counter(want) - Counter(got), Counter(got) - Counter(want)
    if not missing and not extra:
        return None
    return f"only Loki has {min(missing, default=None)}, only Ouro has {min(extra, default=None)}"


def is_same_number(one: float, other: float) -> bool:
    """The variance of equal values can be a rounding error instead of 0."""
    return bool(near(one, other)) or abs(one - other) < 1e-9


def point_order(point: Point) -> tuple[LabelPairs, float, str]:
    """Has the value as text, because NaN cannot be sorted."""
    return point.labels, point.time, f"{point.value + 0.0:.6e}"


def points_difference(case: Case, want: list[Point], got: list[Point]) -> str | None:
    if why := set_difference([point[:2] for point in want], [point[:2] for point in got]):
        return why

    for wanted, found in zip(sorted(want, key=point_order), sorted(got, key=point_order)):
        if not is_same_number(wanted.value, found.value):
            return f"{dict(wanted.labels)} at {wanted.time}: Loki has {wanted.value}, Ouro has {found.value}"

    if case.route == "query" and case.query.startswith("sort"):
        wanted_order, order = [point.value for point in want], [point.value for point in got]
        if wanted_order != order:
            return f"Loki has the order {wanted_order}, Ouro has {order}"
    return None


def find_difference(case: Case, want: Answer, got: Answer) -> str | None:
    """`want` is Loki's answer. The texts of errors are not compared."""
    if (want.status, want.shape) != (got.status, got.shape):
        return f"Loki answers {want.status} {want.shape}{want.error[:300]}, Ouro answers {got.status} {got.shape}{got.error[:300]}"
    why = set_difference(want.names, got.names) or set_difference(want.entries, got.entries)
    return why or points_difference(case, want.points, got.points)

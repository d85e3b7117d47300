"""Counts and compares the responses of the APIs that compare.py queries."""

import json
import math
from typing import Any

# Sums of floating-point numbers depend on their order.
RELATIVE_TOLERANCE = 1e-9


def parse_rows(body: bytes) -> list[Any]:
    """Returns the series, lines or label values of a response in a fixed order, without its statistics."""
    documents = [json.loads(line) for line in body.splitlines() if line.strip()]
    response = documents[0] if len(documents) == 1 else {}
    data = response.get("data", response.get("values"))
    if data is None:
        return sorted(documents, key=canonical_text)  # VictoriaLogs returns a JSON object for each row.
    if isinstance(data, list):
        return sorted(data, key=canonical_text)
    if data["resultType"] == "streams":
        lines = [[stream["stream"], entry] for stream in data["result"] for entry in stream["values"]]
        return sorted(lines, key=canonical_text)
    series = [[each["metric"], parse_samples(each)] for each in data["result"]]
    return sorted(series, key=lambda each: canonical_text(each[0]))


def parse_samples(series: dict[str, Any]) -> list[list[Any]]:
    samples = series["values"] if "values" in series else [series["value"]]
    return [[str(time), float(value)] for time, value in samples]


def canonical_text(value: Any) -> str:
    return json.dumps(value, sort_keys=True)


def is_same_answer(left: bytes, right: bytes) -> bool:
    return are_equal(parse_rows(left), parse_rows(right))


def are_equal(left: Any, right: Any) -> bool:
    """Compares results of `parse_rows`, or parts of them."""
    if isinstance(left, list) and isinstance(right, list):
        return len(left) == len(right) and all(map(are_equal, left, right))
    if isinstance(left, float) and isinstance(right, float):
        return math.isclose(left, right, rel_tol=RELATIVE_TOLERANCE) or (math.isnan(left) and math.isnan(right))
    return bool(left == right)

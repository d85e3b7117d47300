"""Generates lines that are hard to import, and sends them as their agents would."""

import json
import random
import time
from collections.abc import Iterable
from typing import NamedTuple

from tests.real.harness import Failed, request

SECOND = 10**9
HOUR = 3600 * SECOND
START = (time.time_ns() // (24 * HOUR) - 3) * 24 * HOUR
END = START + 12 * HOUR
PUSH_LINES = 500

Pairs = tuple[tuple[str, str], ...]


class Line(NamedTuple):
    time: int
    text: str
    stream: Pairs
    metadata: Pairs = ()
    # What Loki detects, except that only senders set "critical".
    level: str = "unknown"

    def fields(self) -> dict[str, str]:
        return dict(self.stream + self.metadata, detected_level=self.level)


def stream_of(service: str, **labels: str) -> Pairs:
    return tuple(sorted({"service_name": service, **labels}.items()))


def generate_lines(rng: random.Random, page_lines: int, max_series: int) -> list[Line]:
    """The sizes exceed both limits. No stream lasts long enough for Loki to begin a second chunk."""
    def choose_time(unit: int) -> int:
        return rng.randrange(START + HOUR, END - HOUR, unit)

    # Pods with whole seconds, which end where pages, windows and Loki's own splits start.
    lines = []
    busy = choose_time(SECOND)
    for pod in range(60):
        end = rng.choice([busy + pod * SECOND, busy + pod * SECOND, choose_time(HOUR // 4), START + 6 * HOUR])
        for number in range(page_lines // 20 + 2):
            lines.append(Line(end - number % 5 * SECOND, f"step {number} \"é\"\n", stream_of("build", pod=f"p-{pod}")))

    hour = choose_time(HOUR)
    for job in range(max_series + 3):
        stream = stream_of("cron", task=str(job))
        lines += [Line(hour - SECOND, "begun", stream), Line(hour, "level=info done", stream, (("run", str(job)),), "info")]
        lines += [Line(hour - age, f"réport {job}", stream_of("report")) for age in (SECOND, 0)]

    # Crowds in neighbouring nanoseconds, which differ only in their text, their stream or their metadata.
    crowd = choose_time(60 * SECOND) + SECOND
    for number in range(page_lines * 6 // 5):
        lines.append(Line(crowd - 1, f"{'x' * 1200} {number}", stream_of("dump")))
        lines.append(Line(crowd, f"GET /{number // 40}", stream_of("edge", host=str(number % 40))))
        lines.append(Line(crowd + 1, "tick", stream_of("clock"), (("worker", str(number)),)))
        lines.append(Line(busy + number * SECOND // 100, f"{number} {'y' * 1200}", stream_of("long")))

    first = choose_time(1)
    for number in range(30):
        at = first + number * SECOND
        lines.append(Line(at, "cart opened", stream_of("otlp")))
        lines.append(Line(at, "card declined", stream_of("otlp"), (("severity_number", "17"), ("user", str(number))), "error"))
        lines.append(Line(at, "till closed", stream_of("till"), level="critical"))
    return lines


def send_lines(url: str, tenant: str, lines: Iterable[Line]) -> None:
    ordered = sorted(lines, key=lambda line: line.time)
    for first in range(0, len(ordered), PUSH_LINES):
        streams: dict[Pairs, list[object]] = {}
        records = []
        for line in ordered[first:first + PUSH_LINES]:
            metadata = dict(line.metadata)
            if line.stream == stream_of("otlp"):
                records.append({"timeUnixNano": str(line.time), "body": {"stringValue": line.text},
                                "severityNumber": int(metadata.pop("severity_number", 0)), "attributes": to_attributes(metadata)})
                continue
            if line.level == "critical":
                metadata["detected_level"] = line.level
            streams.setdefault(line.stream, []).append([str(line.time), line.text, metadata])

        if streams:
            pushed = [{"stream": dict(stream), "values": values} for stream, values in streams.items()]
            post_patiently(f"{url}/loki/api/v1/push", tenant, {"streams": pushed})
        if records:
            resource = {"attributes": to_attributes({"service.name": "otlp"})}
            post_patiently(f"{url}/otlp/v1/logs", tenant, {"resourceLogs": [{"resource": resource, "scopeLogs": [{"logRecords": records}]}]})


def to_attributes(pairs: dict[str, str]) -> list[object]:
    return [{"key": name, "value": {"stringValue": value}} for name, value in pairs.items()]


def post_patiently(url: str, tenant: str, body: object) -> None:
    headers = {"Content-Type": "application/json", "X-Scope-OrgID": tenant}
    for _ in range(100):
        status, text = request(url, body=json.dumps(body).encode(), headers=headers)
        if status != 429:
            break
        time.sleep(0.3)
    if status >= 300:
        raise Failed(f"{url} answered {status}: {text}")

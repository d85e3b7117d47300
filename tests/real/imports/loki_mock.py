"""Loki's query API over flushed chunks, with the limits and faults that an import meets.

With LOKI set, `logs.py` sends the recorded requests to a real Loki too, and compares the answers.
"""

import base64
import json
import random
import re
import threading
import urllib.parse
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from tests.real.imports.log_history import HOUR, SECOND, Line, Pairs

Form = dict[str, str]
# A status, and the JSON. Status 0 closes the connection.
Reply = tuple[int, Any]
MILLISECOND = 10**6
# A matcher, a label filter or a line filter.
CONDITION = re.compile(r'(\w*) *([|=!]~|[|!]?=) *("(?:[^"\\]|\\.)*"|`[^`]*`)')


@dataclass(frozen=True)
class LokiLimits:
    """The defaults are Loki's."""

    lines: int = 5000
    message_bytes: int = 4 << 20
    series: int = 500
    split_interval: int = HOUR
    # Older versions lack the route.
    are_published: bool = True


class MockLoki:
    def __init__(self, limits: LokiLimits) -> None:
        self.limits = limits
        self.lines: list[Line] = []
        # The lines with the last time of a chunk that has earlier ones too.
        self.chunk_ends: set[Line] = set()
        # Where chunks overlap, counts can include a resent line twice, although pages have it once.
        self.resent: set[Line] = set()
        self.requests: list[tuple[str, Form]] = []
        # Gets the route of each request, and may answer instead.
        self.intercept: Callable[[str], Reply | None] = lambda _: None
        self.url = serve(self.receive)

    def flush(self, lines: Iterable[Line]) -> None:
        """Stores one chunk for each stream."""
        chunks: dict[Pairs, list[Line]] = {}
        for line in sorted(lines, key=lambda line: line.time):
            chunks.setdefault(line.stream, []).append(line)
        for chunk in chunks.values():
            self.lines += chunk
            # The index has milliseconds, so a later nanosecond never equals the end of its chunk.
            if chunk[0].time < chunk[-1].time and chunk[-1].time % MILLISECOND == 0:
                self.chunk_ends.update(line for line in chunk if line.time == chunk[-1].time)

    def receive(self, route: str, form: Form) -> Reply:
        self.requests.append((route, form))
        return self.intercept(route) or self.answer(route, form)

    def answer(self, route: str, form: Form) -> Reply:
        if route == "drilldown-limits" and self.limits.are_published:
            return 200, {"limits": {"max_entries_limit_per_query": self.limits.lines}}
        handlers = {"query_range": self.answer_page, "query": self.answer_count, "series": self.answer_series}
        return handlers[route](form) if route in handlers else (404, "not found")

    def select(self, query: str, times: range) -> list[Line]:
        lines = [line for line in self.lines if line.time in times]
        for name, operator, literal in CONDITION.findall(query):
            text = literal[1:-1] if literal[0] == "`" else json.loads(literal)
            pattern = re.sub(r"\\x\{(\w+)\}", lambda code: f"\\U{int(code[1], 16):08x}", text).replace("$", r"\Z")
            regex = re.compile(pattern if "~" in operator else re.escape(text))
            matches = [regex.fullmatch(line.fields().get(name, "")) if name else regex.search(line.text) for line in lines]
            lines = [line for line, match in zip(lines, matches, strict=True) if bool(match) != operator.startswith("!")]
        return lines

    def answer_page(self, form: Form) -> Reply:
        start, end = parse_time(form["start"]), parse_time(form["end"])
        limit = int(form["limit"])
        if limit > self.limits.lines:
            return 400, "too many entries"

        # Each part of a split query has a start of its own.
        page = [line for line in self.select(form["query"], range(start, end))
                if not ((line.time == start or line.time % self.limits.split_interval == 0) and line in self.chunk_ends)]
        # The order of streams within one time changes between requests.
        rng = random.Random(str(form))
        ranks = {line.stream: rng.random() for line in page}
        page.sort(key=lambda line: (line.time, ranks[line.stream]))
        if form["direction"] == "backward":
            page.reverse()
        del page[limit:]
        if sum(len(line.text) for line in page) > self.limits.message_bytes:
            return 0, None

        streams: dict[Pairs, list[object]] = {}
        for line in page:
            metadata = {"detected_level": line.level, **dict(line.metadata)}
            streams.setdefault(line.stream, []).append([str(line.time), line.text, {"structuredMetadata": metadata}])
        return to_reply("streams", [{"stream": dict(stream), "values": values} for stream, values in streams.items()])

    def answer_count(self, form: Form) -> Reply:
        selection, milliseconds = re.findall(r"count_over_time\((.*)\[(\d+)ms\]", form["query"])[0]
        selector, _, formats = selection.partition("| label_format")
        grouping = re.match(r"sum(?: by \((.*?)\))?", form["query"])
        end = int(form["time"])
        counts: Counter[Pairs] = Counter()
        for line in self.select(selector, range(end + 1 - int(milliseconds) * MILLISECOND, end + 1)):
            labels = {name: value for name, value in line.fields().items() if not grouping or name in (grouping[1] or "").split(",")}
            labels |= {name: render(template, line) for name, template in re.findall(r'(\w+)="{{(.*?)}}"', formats)}
            counts[tuple(labels.items())] += 2 if line in self.resent else 1

        if len(counts) > self.limits.series:
            return 400, "too many series"
        if sum(len(value) for labels in counts for _, value in labels) > self.limits.message_bytes:
            return 0, None
        return to_reply("vector", [{"metric": dict(labels), "value": [end / SECOND, str(count)]} for labels, count in counts.items()])

    def answer_series(self, form: Form) -> Reply:
        # The index rounds the times of a chunk outwards.
        begun = {line.stream for line in self.select(form["match[]"], range(int(form["end"]) + MILLISECOND))}
        not_ended = {line.stream for line in self.lines if line.time > int(form["start"]) - MILLISECOND}
        return 200, {"data": [dict(stream) for stream in sorted(begun & not_ended)]}


def to_reply(kind: str, result: object) -> Reply:
    return 200, {"status": "success", "data": {"resultType": kind, "result": result}}


def parse_time(text: str) -> int:
    return int(text) if text.isdigit() else int(datetime.fromisoformat(text).timestamp()) * SECOND


def render(template: str, line: Line) -> str:
    if template.startswith("__timestamp__"):
        return str(line.time)
    length = re.search(r"trunc (\d+)", template)
    return base64.b64encode(line.text.encode()[:int(length[1]) if length else None]).decode()


def serve(receive: Callable[[str, Form], Reply]) -> str:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            url = urllib.parse.urlsplit(self.path)
            status, body = receive(url.path.removeprefix("/loki/api/v1/"), dict(urllib.parse.parse_qsl(url.query)))
            if not status:
                return
            try:
                self.send_response(status)
                self.end_headers()
                self.wfile.write(json.dumps(body).encode())
            except ConnectionError:
                # The import cancels requests, and is killed.
                pass

        def log_message(self, *_: object) -> None:
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.socket.listen(128)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}"

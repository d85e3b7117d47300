"""Measures what several shapes of logs cost Ouro, and optionally VictoriaLogs beside it.

    python3 -m loadtest logs.shapes --ouro target/release/ouro [--peer victoria-logs] [--mb 100] [--shape logfmt] [--file PATH]

Each shape goes to new processes and is flushed. The lines are seeded, or come from a file. The counts of every answer
are compared with those of the pushed lines. Exits with 1 if a query fails or an answer differs.

The rows in GB/s are for Ouro alone: the size of all lines divided by the CPU time, which is the speed of one core.
"""

import argparse
import dataclasses
import json
import random
import re
import sys
import tempfile
import time
import urllib.parse
import uuid
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

from loadtest.benchmark.answers import parse_rows
from loadtest.benchmark.measurement import folder_bytes, query_cost, run_queries
from loadtest.benchmark.systems import System, read_systems
from loadtest.server import LoadtestError

SELECTOR = '{job="shapes"}'
RANGE_SECONDS = 3000
STEP_SECONDS = 30
LINE_LIMIT = 1000
STREAMS = 4
# VictoriaLogs can keep flushed rows in memory for two of its intervals of 5 seconds.
SETTLE_SECONDS = 11
PUSH_BYTES = 500_000
NOUNS = ["invoice", "account", "basket", "parcel", "coupon", "review", "payment", "address"]
EVENTS = ["was loaded", "was saved", "is not cached", "waits for a lock", "hit a Timeout", "was retried after a timeout"]
EXCEPTIONS = ["KeyError", "ValueError", "PermissionError"]


@dataclasses.dataclass(slots=True)
class Line:
    """`group` and `key` repeat two fields of a generated line: one with few values, and an id."""

    text: str
    group: str = ""
    key: str = ""
    metadata: dict[str, str] | None = None


def random_status(rng: random.Random) -> int:
    return rng.choices([200, 304, 404, 502], [85, 8, 5, 2])[0]


def random_path(rng: random.Random) -> str:
    return f"/{rng.choice(NOUNS)}/{int(rng.paretovariate(0.4))}"


def random_message(rng: random.Random) -> str:
    return f"{rng.choice(NOUNS)} no{rng.randrange(1_000_000):06} {rng.choices(EVENTS, [50, 30, 10, 6, 2, 2])[0]}"


def random_level(rng: random.Random) -> str:
    return rng.choices(["debug", "info", "warn", "error"], [20, 70, 6, 4])[0]


def access_line(rng: random.Random, clock: time.struct_time) -> Line:
    client = ".".join(map(str, rng.randbytes(4)))
    status = random_status(rng)
    agent = rng.choice(["curl/8.5.0", "Googlebot/2.1", f"Mozilla/5.0 (X11; Linux x86_64) Firefox/{rng.randrange(110, 140)}.0"])
    request = f'"GET {random_path(rng)} HTTP/1.1" {status} {int(rng.lognormvariate(8, 2))}'
    return Line(f'{client} - - [{time.strftime("%d/%b/%Y:%T +0000", clock)}] {request} "-" "{agent}"', str(status), client)


def logfmt_line(rng: random.Random, clock: time.struct_time) -> Line:
    level = random_level(rng)
    trace = rng.randbytes(16).hex()
    more = rng.choice(["", f" path={random_path(rng)}", f" took={rng.expovariate(0.02):.2f}ms"])
    return Line(f'ts={time.strftime("%FT%TZ", clock)} level={level} msg="{random_message(rng)}"{more} trace={trace}', level, trace)


def nested_line(rng: random.Random, clock: time.struct_time) -> Line:
    status = random_status(rng)
    request_id = str(uuid.UUID(bytes=rng.randbytes(16), version=4))
    event = {
        "at": time.strftime("%FT%TZ", clock),
        "event": random_message(rng),
        "request": {"id": request_id, "path": random_path(rng), "scopes": rng.sample(NOUNS, rng.randrange(4))},
        "response": {"status": status, "timing": {"seconds": round(rng.expovariate(20), 4)}},
    }
    return Line(json.dumps(event), str(status), request_id)


def text_line(rng: random.Random, clock: time.struct_time) -> Line:
    level = random_level(rng)
    task = rng.randbytes(6).hex()
    text = f"{time.strftime('%F %T', clock)} {level.upper()} [task {task}] shop.{rng.choice(NOUNS)}: {random_message(rng)}"
    if level != "error":
        return Line(text, "", task)

    exception = rng.choice(EXCEPTIONS)
    frames = [f'  File "/srv/{noun}.py", line {rng.randrange(900)}, in load_{noun}' for noun in rng.choices(NOUNS, k=rng.randrange(3, 20))]
    return Line("\n".join([text, "Traceback (most recent call last):", *frames, f"{exception}: {random_path(rng)}"]), exception, task)


def irregular_line(rng: random.Random, _: time.struct_time) -> Line:
    """Hardly any two lines have the same keys in the same order, so they are stored whole."""
    level = random_level(rng)
    trace = rng.randbytes(16).hex()
    pairs = [f"{rng.choice(NOUNS)}_{rng.choice(NOUNS)}={random_path(rng)}" for _ in range(rng.randrange(3, 9))]
    pairs += [f"level={level}", f"trace={trace}", f'msg="{random_message(rng)}"']
    rng.shuffle(pairs)
    return Line(" ".join(pairs), level, trace)


def metadata_line(rng: random.Random, _: time.struct_time) -> Line:
    level = random_level(rng)
    trace = rng.randbytes(16).hex()
    metadata = {"severity_text": level, "trace_id": trace, "span_id": rng.randbytes(8).hex(), "url_path": random_path(rng)}
    return Line(random_message(rng), level, trace, metadata)


@dataclasses.dataclass
class Shape:
    """`group` and `key` name the fields of `Line`. `logql` and `logsql` are the stages that extract them."""

    make_line: Callable[[random.Random, time.struct_time], Line]
    group: str
    key: str
    logql: str = ""
    logsql: str = ""
    text_field: str = "_msg"


ACCESS_PATTERN = "`<client> - <_> HTTP/1.1\" <status> <_>`"
TEXT_REGEX = r"`(?s)task (?P<task>\w+)(?:.*\n(?P<exception>\w+Error):)?`"
SHAPES = {
    "access": Shape(access_line, "status", "client", f"| pattern {ACCESS_PATTERN}", f"| extract {ACCESS_PATTERN}"),
    "logfmt": Shape(logfmt_line, "level", "trace", "| logfmt", "| unpack_logfmt"),
    "nested": Shape(nested_line, "response.status", "request.id", "| json", text_field="event"),
    "text": Shape(text_line, "exception", "task", f"| regexp {TEXT_REGEX}", f"| extract_regexp {TEXT_REGEX}"),
    "irregular": Shape(irregular_line, "level", "trace", "| logfmt", "| unpack_logfmt"),
    "metadata": Shape(metadata_line, "severity_text", "trace_id"),
}


def generate_lines(shape: Shape, size: float, seed: int, start: int) -> Iterator[Line]:
    rng = random.Random(seed)
    written = 0
    while written < size:
        line = shape.make_line(rng, time.gmtime(start + RANGE_SECONDS * written / size))
        written += line_bytes(line)
        yield line


def read_lines(path: Path, size: float) -> Iterator[Line]:
    with path.open(encoding="utf-8", errors="replace") as file:
        return (Line(text.rstrip("\n")) for text in file.readlines(int(size)) if text.strip())


def line_bytes(line: Line) -> int:
    return len(line.text.encode()) + sum(len(name) + len(value) for name, value in (line.metadata or {}).items())


def push_bodies(lines: list[Line], start: int) -> Iterator[bytes]:
    """Spreads the lines over the range. No two have the same time, and none lies on an end of the range."""
    streams: dict[int, list[object]] = {}
    size = 0
    for number, line in enumerate(lines, 1):
        time_ns = start * 10**9 + number * RANGE_SECONDS * 10**9 // (len(lines) + 1)
        streams.setdefault(number % STREAMS, []).append([str(time_ns), line.text, *([line.metadata] if line.metadata else [])])
        size += line_bytes(line)
        if size >= PUSH_BYTES or number == len(lines):
            batch = [{"stream": {"job": "shapes", "replica": str(replica)}, "values": values} for replica, values in streams.items()]
            yield json.dumps({"streams": batch}).encode()
            streams = {}
            size = 0


@dataclasses.dataclass
class Query:
    """`expected` has the number of lines for each value of the field `by`, or their total under the empty text."""

    logql: str
    logsql: str
    expected: Counter[str]
    by: str = ""
    is_instant: bool = False
    # If set, only Ouro runs the query, and its cost is given as a speed.
    scanned_bytes: int = 0

    def path(self, api: str, start: int) -> str:
        end = start + RANGE_SECONDS
        if api != "loki":
            return "/select/logsql/query?" + urllib.parse.urlencode({"query": self.logsql, "start": start, "end": end})
        if self.is_instant:
            return "/loki/api/v1/query?" + urllib.parse.urlencode({"query": self.logql, "time": end})
        parameters = {"query": self.logql, "start": start, "end": end, "step": STEP_SECONDS, "limit": LINE_LIMIT}
        return "/loki/api/v1/query_range?" + urllib.parse.urlencode(parameters)

    def count_answer(self, body: bytes) -> Counter[str]:
        counts: Counter[str] = Counter()
        for row in parse_rows(body):
            if isinstance(row, dict):
                counts[row.get(self.by, "")] += int(row.get("line_count", 1))
            elif self.logql.startswith(SELECTOR):
                counts[""] += 1
            else:
                labels, samples = row
                counts[labels.get(label_name(self.by), "")] += round(sum(value for _, value in samples))
        return counts


def label_name(field: str) -> str:
    return field.replace(".", "_")


def newest_query(logql: str, logsql: str, matches: int) -> Query:
    newest = f"{SELECTOR} {logsql} | sort by (_time desc) limit {LINE_LIMIT}"
    return Query(f"{SELECTOR} {logql}", newest, Counter({"": min(matches, LINE_LIMIT)}))


def count_query(logql: str, logsql: str, expected: Counter[str], by: str = "") -> Query:
    own = f"sum by ({label_name(by)}) (count_over_time({SELECTOR} {logql} [{RANGE_SECONDS}s]))"
    peer = f"{SELECTOR} {logsql} | stats {f'by ({by}) ' if by else ''}count() line_count"
    return Query(own, peer, expected, by, is_instant=True)


def choose_words(texts: list[str]) -> tuple[str, str]:
    """Returns a rare and a common word. LogQL matches substrings and LogsQL words, so neither is a part of another word."""
    counts = Counter(word for text in texts for word in set(re.findall(r"\w+", text)))
    vocabulary = "\n".join({word.lower() for word in counts})
    words = [word for word in counts if 5 <= len(word) <= 40 and word.isascii()]
    words.sort(key=lambda word: (counts[word], word.isdigit(), word))
    selective = [word for word in reversed(words) if counts[word] <= len(texts) / 2]
    rare, common = (next((word for word in each if vocabulary.count(word.lower()) == 1), "") for each in (words, selective))
    if not rare or not common:
        raise LoadtestError("the lines have too few different words to search for")
    return rare, common


def text_queries(lines: list[Line], field: str) -> dict[str, Query]:
    """Returns the queries that suit any lines. The peer has the searched text in `field`."""
    rare, common = choose_words([line.text if field == "_msg" else json.loads(line.text)[field] for line in lines])
    exact = {word: sum(word in line.text for line in lines) for word in (rare, common)}
    any_case = sum(common.lower() in line.text.lower() for line in lines)
    searched = sum(rare.lower() in " ".join([line.text, *(line.metadata or {}).values()]).lower() for line in lines)
    return {
        "newest lines": newest_query("", "", len(lines)),
        f"a rare word ({rare})": newest_query(f'|= "{rare}"', f'{field}:"{rare}"', exact[rare]),
        f"a common word ({common}), counted": count_query(f'|= "{common}"', f'{field}:"{common}"', Counter({"": exact[common]})),
        "the same in any case": count_query(f'|~ "(?i){common}"', f'{field}:i("{common}")', Counter({"": any_case})),
        "Logs page: search the rare word": newest_query(f'| search "{rare}" | classify', f'{field}:i("{rare}")', searched),
        # The peer does not detect levels, so it only counts.
        "Logs page: histogram": Query(
            f"sum by (line_level) (count_over_time({SELECTOR} | classify [{STEP_SECONDS}s] offset 1ns))",
            f"{SELECTOR} | stats by (_time:{STEP_SECONDS}s) count() line_count",
            Counter({"": len(lines)}),
        ),
    }


def field_queries(lines: list[Line], shape: Shape) -> dict[str, Query]:
    middle = lines[len(lines) // 2]
    groups = Counter(line.group for line in lines)
    # The peer uses its index only for filters before a parser.
    word_filter = f'"{middle.key}"' if shape.logsql else ""
    return {
        f"count by {shape.group}": count_query(shape.logql, shape.logsql, groups, shape.group),
        "the same after an empty filter": count_query(f'|= "" {shape.logql}', shape.logsql, groups, shape.group),
        f"one {shape.key}": newest_query(
            f'{shape.logql} | {label_name(shape.key)}="{middle.key}"',
            f'{word_filter} {shape.logsql} | filter {shape.key}:="{middle.key}"',
            sum(line.key == middle.key for line in lines),
        ),
    }


def scan_queries(lines: list[Line], shape: Shape | None) -> dict[str, Query]:
    """Returns queries that read whole lines, and that no index can help."""
    word_and_number = re.compile(r"(?P<initial>[a-z])[a-z]+\W+\d\d", re.ASCII)
    initials = Counter(found["initial"] if (found := word_and_number.search(line.text)) else "" for line in lines)
    queries = {
        "a regexp filter without literals": count_query(f"|~ `{word_and_number.pattern}`", "", Counter({"": len(lines) - initials[""]})),
        "the same as a parser": count_query(f"| regexp `{word_and_number.pattern}`", "", initials, "initial"),
    }
    if shape and shape.logql:
        groups = Counter(line.group for line in lines)
        templates = {"a parser after line_format": "{{__line__}} {{.job}}", "the same with a function": "{{trim __line__}}"}
        for title, template in templates.items():
            queries[title] = count_query(f"| line_format `{template}` {shape.logql}", "", groups, shape.group)

    size = sum(len(line.text.encode()) for line in lines)
    return {f"GB/s: {title}": dataclasses.replace(query, scanned_bytes=size) for title, query in queries.items()}


def measure(system: System, program: str, bodies: list[bytes], queries: dict[str, Query], start: int, runs: int) -> dict[str, float | str]:
    """Returns a column of the table. A query that failed or has a wrong answer gets a text instead of its cost."""
    assert system.logs and system.flush
    queries = {title: query for title, query in queries.items() if system.name == "ouro" or not query.scanned_bytes}
    column: dict[str, float | str] = {}
    with tempfile.TemporaryDirectory() as folder:
        server = system.start(program, Path(folder), Path(tempfile.gettempdir(), f"log-shapes-{system.name}.log"))
        try:
            server.headers["Content-Type"] = "application/json"
            server.wait_until_idle(quiet_seconds=1)
            cpu_before = server.cpu()
            for body in bodies:
                server.send(system.logs.push, body)
            method, path = system.flush
            server.send(path, method=method)
            server.wait_until_idle(quiet_seconds=SETTLE_SECONDS)
            column["ingest with the flush, CPU s"] = server.cpu() - cpu_before
            # Ouro's journal reserves space, whatever is stored.
            column["stored MB"] = folder_bytes(Path(folder, "data/objects" if system.name == "ouro" else "data")) / 1e6
            column["peak MiB after the flush"] = server.memory("VmHWM")

            answers = run_queries(server, {title: query.path(system.logs.api, start) for title, query in queries.items()}, 1 + runs)
            column["peak MiB after the queries"] = server.memory("VmHWM")
        finally:
            server.kill()

    for title, query in queries.items():
        if title not in answers:
            column[title] = "FAILED"
        elif (found := query.count_answer(answers[title][0].body)) != query.expected:
            column[title] = f"WRONG: {dict(found)}, not {dict(query.expected)}"
        else:
            cpu_ms = query_cost(answers[title]).cpu_ms
            column[title] = query.scanned_bytes / 1e6 / cpu_ms if query.scanned_bytes else cpu_ms
    return column


def print_table(title: str, columns: dict[str, dict[str, float | str]]) -> None:
    names = [*columns, "ratio"] if len(columns) == 2 else [*columns]
    print(f"\n| {title}; queries in CPU ms | {' | '.join(names)} |\n|---|{'--:|' * len(names)}")
    for row in columns["ouro"]:
        cells = [column.get(row, "") for column in columns.values()]
        if len(cells) == 2:
            own, peer = cells
            cells.append(own / peer if isinstance(own, float) and isinstance(peer, float) and peer else "")
        print(f"| {row} | {' | '.join(cell if isinstance(cell, str) else f'{cell:,.2f}' for cell in cells)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--ouro", default="target/release/ouro", help="the program to measure")
    parser.add_argument("--peer", help="a victoria-logs program")
    parser.add_argument("--mb", type=float, default=100, help="the size of each shape, and the most that is read of a file")
    parser.add_argument("--shape", action="append", default=[], choices=SHAPES, help="repeatable; all if there is no --file")
    parser.add_argument("--file", action="append", default=[], type=Path, help="a log file; repeatable")
    parser.add_argument("--runs", type=int, default=3, help="runs of each query after a first one; the median counts")
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    if args.runs < 1 or args.mb <= 0:
        parser.error("--runs and --mb must be positive")

    programs = {"ouro": args.ouro} | ({"victoria-logs": args.peer} if args.peer else {})
    has_failed = False
    for source in args.shape + args.file or SHAPES:
        start = int(time.time()) // STEP_SECONDS * STEP_SECONDS - RANGE_SECONDS
        systems = read_systems()
        if shape := SHAPES.get(source):
            lines = list(generate_lines(shape, args.mb * 1e6, args.seed, start))
            queries = text_queries(lines, shape.text_field) | field_queries(lines, shape)
        else:
            lines = list(read_lines(Path(source), args.mb * 1e6))
            queries = text_queries(lines, "_msg")
            # The words may be in any field of a JSON line, so the peer must keep it whole.
            systems["victoria-logs"].arguments.append("-loki.disableMessageParsing")

        queries |= scan_queries(lines, shape)
        bodies = list(push_bodies(lines, start))
        columns = {name: measure(systems[name], program, bodies, queries, start, args.runs) for name, program in programs.items()}
        print_table(f"{source}: {sum(map(line_bytes, lines)) / 1e6:,.1f} MB, {len(lines):,} lines", columns)
        has_failed |= any(isinstance(cell, str) for column in columns.values() for cell in column.values())
    sys.exit(int(has_failed))


if __name__ == "__main__":
    main()

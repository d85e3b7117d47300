"""Imports seeded logs from a mock of Loki, through failures, kills, pushed copies, deletions and changed retentions.

After each import that succeeds, Ouro must return every line of the source once. With a real Loki, the test also imports
from it, and checks that it answers each request of an import as the mock does:

    LOKI=/path/to/loki pytest tests/real/imports/logs.py --seeds 20
"""

import json
import os
import random
import signal
import threading
import time
import urllib.parse
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from tests.real.harness import Ouro, Story, ask, request, wait_for
from tests.real.imports.command import check_output, delete_rows, iso_time, run_command
from tests.real.imports.log_history import END, HOUR, SECOND, START, Line, Pairs, generate_lines, send_lines, stream_of
from tests.real.imports.loki_mock import Form, LokiLimits, MockLoki, Reply
from tests.real.marks import mark
from tests.real.operations.moving_logs import HoldingHandler, HoldingProxy
from tests.real.queries.loki_comparison.servers import flush_loki, start_loki

pytestmark = mark.imports

SELECTOR = '{service_name=~".+"}'
TIME_FLAGS = ["--from", iso_time(START // 10**6), "--to", iso_time(END // 10**6)]
CATEGORIZED = {"X-Loki-Response-Encoding-Flags": "categorize-labels"}
SETTINGS = {
    "limits": {"deletion": True, "max_log_rows": 100_000},
    "querier": {"catalog_age": "500ms"},
    "compactor": {"interval": "200ms", "grace": "3s", "segment_age": "0s", "delete_delay": "0s", "fan_in": 2},
}


@dataclass
class TenantMove:
    story: Story
    ouro: Ouro
    tenant: str
    source: str

    def arguments(self) -> list[str]:
        return ["--loki", self.source, "--source-tenant", self.tenant, "--match", SELECTOR, "--window", "3h", *TIME_FLAGS]

    def run(self, *args: str, code: int = 0) -> str:
        return run_command(self.story, "import", self.ouro.url, *self.arguments(), *args, code=code)

    def compare(self, text: str, code: int = 0) -> None:
        output = run_command(self.story, "compare", self.ouro.url, "--old-logs-url", self.source, "--tenant", self.tenant,
                             "--query", SELECTOR, *TIME_FLAGS, code=code)
        check_output(self.story, f"{self.tenant}: the comparison says: {text}", output, text)

    def check_lines(self, when: str, lines: list[Line]) -> None:
        headers = {"X-Scope-OrgID": self.tenant, **CATEGORIZED}
        form = {"query": SELECTOR, "start": START, "end": END, "limit": 100_000}
        surplus = Counter(read_lines(ask(f"{self.ouro.url}/loki/api/v1/query_range", form, headers)["result"]))
        surplus.subtract(lines)
        wrong = [item for item in surplus.items() if item[1]]
        count = ask(f"{self.ouro.url}/loki/api/v1/query", {"query": f"sum(count_over_time({SELECTOR}[1d]))", "time": END}, headers)
        is_right = not wrong and count["result"][0]["value"][1] == str(len(lines))
        self.story.check(f"{self.tenant}: each line once {when}", is_right, (count["result"], len(wrong), wrong[:3]))

    def run_and_check(self, when: str, lines: list[Line], *texts: str) -> None:
        check_output(self.story, f"{self.tenant}: the report {when}", self.run(), f"Ouro has {len(lines)}\n", *texts)
        self.check_lines(when, lines)


def read_lines(streams: list[Any]) -> Iterable[Line]:
    for stream in streams:
        labels = tuple(sorted(stream["stream"].items()))
        for at, text, others in stream["values"]:
            metadata = dict(others["structuredMetadata"])
            level = metadata.pop("detected_level")
            yield Line(int(at), text, labels, tuple(sorted(metadata.items())), level)


def kill_in_the_middle(move: TenantMove, loki: MockLoki, request_count: int) -> None:
    is_due = threading.Event()
    is_killed = threading.Event()

    def hold(_: str) -> None:
        if len(loki.requests) >= request_count:
            is_due.set()
            is_killed.wait()

    loki.requests.clear()
    loki.intercept = hold
    child = move.story.start("import", move.story.ouro_path, "import", "--address", move.ouro.url, *move.arguments())
    wait_for("the middle of the import", is_due.is_set)
    child.end(signal.SIGKILL)
    is_killed.set()


def check_seed(story: Story, ouro: Ouro, seed: int) -> None:
    rng = random.Random(seed)
    # Omitted lines are divided at one character, so an answer must hold a series for each digit.
    limits = LokiLimits(rng.randint(30, 150), rng.randint(10_000, 40_000), rng.randint(12, 20), HOUR // rng.choice([1, 4]), seed % 2 == 0)
    lines = generate_lines(rng, limits.lines, limits.series)
    loki = MockLoki(limits)
    loki.flush(lines)
    # Resent lines can reach another shard of their stream.
    loki.flush(line._replace(stream=(("__stream_shard__", "1"), *line.stream)) for line in rng.sample(lines, 5))
    loki.resent.update(rng.sample(lines, 4))
    move = TenantMove(story, ouro, f"seed{seed}", loki.url)

    pushed = rng.sample(lines, len(lines) // 3)
    send_lines(ouro.url, move.tenant, pushed)
    if rng.random() < 0.5:
        ouro.flush()
    check_output(story, "a dry run counts what is missing", move.run("--dry-run"), f"would add {len(lines) - len(pushed)};")
    move.check_lines("before the import", pushed)

    kill_in_the_middle(move, loki, int(len(loki.requests) * rng.uniform(0.3, 0.7)))
    faults = random.Random(seed)
    loki.intercept = lambda route: (faults.choice([0, 500, 502]), "") if route == "query_range" and faults.random() < 0.02 else None
    move.run_and_check("after a kill", lines, f"of {len(lines) + 9} in the source; 9 were")
    loki.intercept = lambda _: None
    move.compare("The answers agree.")

    # Nothing tells that a record without any metadata came by OTLP.
    send_lines(ouro.url, move.tenant, [line for line in lines if line.text != "cart opened"])
    move.run_and_check("after an agent has emptied its queue", lines, "added 0;")

    late = [Line(rng.randrange(START, END), "late", stream_of("build")) for _ in range(3)]
    loki.flush(late)
    move.run_and_check("after late lines in the source", lines + late, "added 3;")

    ouro.flush()
    # No page of Loki has the lines with "done".
    deleted = "card|1" if seed % 2 else "done"
    delete_rows(f"{ouro.url}/loki/api/v1/delete", move.tenant, {"query": f'{SELECTOR} |~ "{deleted}"', "start": START // SECOND})
    move.compare("Ouro has nothing", code=1)
    move.run_and_check("after a deletion", lines + late)


def hourly_source() -> MockLoki:
    loki = MockLoki(LokiLimits())
    loki.flush(Line(at + SECOND, text, stream_of("shop")) for at in range(START, END, HOUR) for text in ("order", "probe"))
    return loki


class UploadDropper(HoldingHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(200)
        self.end_headers()


def check_unproven_imports(story: Story, ouro: Ouro) -> None:
    loki = hourly_source()
    move = TenantMove(story, ouro, "unproven", loki.url)
    proxy = HoldingProxy(ouro.url)
    proxy.RequestHandlerClass = UploadDropper
    output = run_command(story, "import", proxy.url, *move.arguments(), code=1)
    check_output(story, "an acknowledgement is no proof", output, "does not return 6 of the uploaded lines", "Ouro has 0")

    cases: list[tuple[dict[str, Reply], str]] = [
        ({"query": (200, {"data": {"result": [{"value": [0, "7"]}]}})}, "counts 7 lines but returned"),
        ({"query": (400, "")}, "cannot count"),
    ]
    for faults, text in cases:
        loki.intercept = faults.get
        check_output(story, f"the import fails: {text}", move.run(code=1), text)
        move.compare(text, code=2)
    loki.intercept = lambda _: None
    move.run_and_check("when the source has recovered", loki.lines, "4 of 4 windows to read")

    loki.intercept = {"drilldown-limits": (200, {"limits": {"max_query_lookback": "1d"}})}.get
    check_output(story, "a lookback that hides lines is an error", move.run(code=1), "max_query_lookback")


def check_odd_imports(story: Story, ouro: Ouro) -> None:
    loki = MockLoki(LokiLimits(message_bytes=20_000))
    hour = START + 9 * HOUR
    lines = [Line(hour - SECOND, "begun", stream_of("odd"), (("env", "dev"),), level) for level in ("info", "error")]
    lines += [Line(hour, f"{number} {'x' * 8000}", stream_of("odd")) for number in range(5)]
    loki.flush([*lines, Line(hour + 500_000, "too late", stream_of("other"))])

    end = iso_time(hour // 10**6).replace("+", ".0005+")
    flags = ["--loki", loki.url, "--match", SELECTOR, "--from", iso_time(START // 10**6), "--to", end, "--window", "3h"]
    run_command(story, "import", ouro.url, *flags, "--tenant", "odd")
    TenantMove(story, ouro, "odd", loki.url).check_lines("if long ones end a chunk in the last millisecond", lines)
    output = run_command(story, "import", ouro.url, *flags, "--tenant", "labeled", "--label", "env=prod")
    check_output(story, "a label can have the name of metadata", output, "added 7; Ouro has 7")


def check_retentions(story: Story, ouro: Ouro) -> None:
    def restart(retention: object) -> None:
        ouro.child.end(signal.SIGKILL)
        story.write("ouro.yaml", json.dumps({**SETTINGS, "tenants": {"aging": {"retention": retention}}}))
        ouro.start()

    def reach_back_to(hour: int) -> str:
        return f"{(time.time_ns() - START - hour * HOUR + HOUR * 9 // 10) // SECOND}s"

    loki = hourly_source()
    move = TenantMove(story, ouro, "aging", loki.url)
    restart({"logs": reach_back_to(4), "shorter": [{"logs": '{service_name="shop"} |= "probe"', "keep": reach_back_to(10)}]})
    kept = [line for line in loki.lines if line.time > START + (10 if line.text == "probe" else 4) * HOUR]
    move.run_and_check("within the retentions", kept, "limits.retention.logs", "limits.retention.shorter")
    restart({})
    move.run_and_check("after they were lifted", loki.lines, f"added {len(loki.lines) - len(kept)};")
    move.run_and_check("after a repeat", loki.lines, "0 of 4 windows to read")


def check_redaction(story: Story, ouro: Ouro) -> None:
    lines = [Line(START + HOUR + offset, f"{name}=hush{number}", stream_of(service), (("url", f"{name}=hush"),))
             for offset in (0, SECOND + 7) for service in ("web", "otlp") for name in ("token", "user") for number in range(40)]
    loki = MockLoki(LokiLimits())
    loki.flush(lines)
    send_lines(ouro.url, "earlier", lines[::2])

    rules = [{"expression": r"token=(\w+)", "replace": "***"}, {"expression": r"user=(\w+)", "hash": True}]
    limits = {"redact": {"key_file": str(story.write("redact.key", "k" * 32)), "rules": rules}}
    ouro.child.end(signal.SIGKILL)
    story.write("ouro.yaml", json.dumps({**SETTINGS, "tenants": {"empty": limits, "pushed": limits, "earlier": limits}}))
    ouro.start()
    send_lines(ouro.url, "pushed", lines[::2])

    for tenant, added, unredacted in [("empty", 320, 0), ("pushed", 160, 0), ("earlier", 160, 160)]:
        move = TenantMove(story, ouro, tenant, loki.url)
        check_output(story, f"{tenant}: redacted lines are added", move.run(), f"added {added}; Ouro has 320", "limits.redact: 640")
        # With another option, no receipt lets the command skip the window.
        check_output(story, f"{tenant}: a repeat adds none", move.run("--drop-label", "absent"), "added 0; Ouro has 320")
        form = {"query": SELECTOR, "start": START, "end": END, "limit": 1000}
        stored = list(read_lines(ask(f"{ouro.url}/loki/api/v1/query_range", form, {"X-Scope-OrgID": tenant, **CATEGORIZED})["result"]))
        counts = (len(stored), sum("hush" in str(line) for line in stored))
        story.check(f"{tenant}: each line once, and no new secret", counts == (320, unredacted), counts)

    for key, text in [(story.write("other.key", "o" * 32), "another key"), ("absent.key", "cannot be read")]:
        check_output(story, f"the import needs the key: {text}", move.run("--redact-key-file", str(key), code=1), text)


def without_shard(labels: dict[str, str]) -> Pairs:
    return tuple(sorted(pair for pair in labels.items() if pair[0] != "__stream_shard__"))


def summarize(route: str, form: Form, reply: Reply) -> object:
    """Leaves out what Loki may choose freely, and how it divides streams."""
    status, body = reply
    if status != 200:
        return status
    if route == "drilldown-limits":
        return body["limits"]["max_entries_limit_per_query"]
    if route == "series":
        return {without_shard(labels) for labels in body["data"]}
    if route == "query":
        return sorted((without_shard(series["metric"]), series["value"][1]) for series in body["data"]["result"])

    lines = [line._replace(stream=without_shard(dict(line.stream))) for line in read_lines(body["data"]["result"])]
    lines.sort(reverse=form["direction"] == "backward")
    is_full = len(lines) == int(form["limit"])
    return [line.time if is_full and line.time == lines[-1].time else line for line in lines]


def ask_real_loki(url: str, route: str, form: Form) -> Reply:
    try:
        status, text = request(f"{url}/loki/api/v1/{route}?{urllib.parse.urlencode(form)}", headers={"X-Scope-OrgID": "real", **CATEGORIZED})
    except OSError:
        return 0, None
    return status, json.loads(text) if status == 200 else text


def check_real_loki(story: Story, ouro: Ouro, program: str, seed: int) -> None:
    url = start_loki(story, program, default_limits=True)
    mock = MockLoki(LokiLimits())
    lines = generate_lines(random.Random(seed), mock.limits.lines, mock.limits.series)
    mock.flush(lines)
    send_lines(url, "real", lines)
    flush_loki(url)

    send_lines(ouro.url, "real", lines[::7])
    move = TenantMove(story, ouro, "real", url)
    move.run_and_check("from a real Loki", lines)
    move.compare("The answers agree.")
    TenantMove(story, ouro, "mock", mock.url).run_and_check("from its mock", lines)

    # The import avoids these: a start at the end of a chunk, too many lines, and too many bytes.
    page = {"query": SELECTOR, "start": str(START), "end": str(END), "limit": "1000", "direction": "forward"}
    changes = [{"start": str(at)} for at in sorted({line.time for line in mock.chunk_ends})]
    changes += [{"limit": "5001"}, {"limit": "5000", "query": '{service_name="long"}'}]
    requests = mock.requests + [("query_range", page | change) for change in changes]
    different = [(route, form) for route, form in requests
                 if summarize(route, form, mock.answer(route, form)) != summarize(route, form, ask_real_loki(url, route, form))]
    story.check(f"the mock answers {len(requests)} requests as Loki does", not different, (len(different), different[:5]))


def test_logs(options) -> None:
    seeds = options.seeds or 2
    with Story("import-logs") as story:
        ouro = story.ouro("--config", story.write("ouro.yaml", json.dumps(SETTINGS)))
        for seed in range(seeds):
            check_seed(story, ouro, seed)
        check_unproven_imports(story, ouro)
        check_odd_imports(story, ouro)
        check_retentions(story, ouro)
        check_redaction(story, ouro)
        if program := os.environ.get("LOKI"):
            check_real_loki(story, ouro, program, seeds)
        else:
            print("skipped: the comparison with a real Loki needs LOKI")

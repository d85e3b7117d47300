"""The costliest requests that a tenant's token can send to each route, and requests just past each limit."""

import gzip
import json
import re
import struct
import time
import urllib.parse
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from tests.real.queries.streamed import field as proto
from tests.real.queries.streamed import snappy, varint

MIB = 1 << 20
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
JSON = {"Content-Type": "application/json"}
PROTOBUF = {"Content-Type": "application/x-protobuf"}
GRPC = {"Content-Type": "application/grpc"}
GZIP = {"Content-Encoding": "gzip"}
ROUTE_TABLE = Path(__file__).parents[2] / "tests/cluster/access_routes.rs"


@dataclass
class WorstRequest:
    name: str
    method: str
    # Routes as the server spells them. The first one gets many requests at once, the others one each.
    routes: list[str]
    query: dict[str, str] | list[tuple[str, str]] = field(default_factory=dict)
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)
    # Words of the refusal, if the request is past a limit.
    refusal: str | None = None
    # Whether the server must accept the request: it is large, but ordinary.
    is_ordinary: bool = False
    # Whether the server must answer it, or else name a limit. A mistaken parameter would make it cheap.
    is_valid: bool = False
    # Whether it needs no permit for queries, so that many more copies run at once.
    is_listing: bool = False
    # The values of the route's parameters. The default is the parameter's name.
    path: dict[str, str] = field(default_factory=dict)


def list_routes() -> dict[str, str]:
    """Returns every route of the server, and who may call it. Another test keeps that table complete."""
    source = ROUTE_TABLE.read_text()
    constants = dict(re.findall(r'const (\w+): &str = "(.*)";', source))
    rows = re.findall(r'(?m)^    \(\s*(\w+|".*?"),\s+"(.*?)",\s+(\w+|".*"),?\s*\),$', source)
    if len(rows) != source.split("const ROUTES")[1].split("\n];")[0].count("\n    ("):
        raise ValueError(f"{ROUTE_TABLE} has rows in an unknown form")

    routes: dict[str, str] = {}
    for row in rows:
        callers, prefix, rest = (constants.get(cell, cell.strip('"')) for cell in row)
        routes |= {prefix + route: callers for route in rest.split()}
    return routes


def under(prefix: str, names: str) -> list[str]:
    return [prefix + name for name in names.split()]


def matchers(pattern: str, count: int) -> str:
    return ",".join(f"a!~`{pattern}{number}`" for number in range(count))


def selector(pattern: str, count: int) -> str:
    return f'{{app="a",{matchers(pattern, count)}}}'


def call(arguments: int) -> str:
    return 'label_join(up, "a", ""' + ',"a"' * arguments + ")"


def form(**fields: str | list[str]) -> bytes:
    return urllib.parse.urlencode(fields, doseq=True).encode()


def nest(template: str, innermost: str, depth: int) -> str:
    for _ in range(depth):
        innermost = template.replace("INNER", innermost)
    return innermost


def queries() -> Iterator[WorstRequest]:
    now = int(time.time())
    span = {"start": str(now - 600), "end": str(now + 60), "step": "60", "time_ns": str(now * 10**9)}

    def post(name: str, routes: list[str], refusal: str | None = None, **fields: str | list[str]) -> WorstRequest:
        return WorstRequest(name, "POST", routes, span, form(**fields), FORM, refusal)

    promql = under("/prometheus/api/v1/", "query query_range query_exemplars format_query parse_query")
    metadata = under("/prometheus/api/v1/", "series labels label/{name}/values")
    logql = under("/loki/api/v1/", "query_range export format_query labels label label/{name}/values patterns tail")
    logql += under("/loki/api/v1/", "index/stats index/volume index/volume_range detected_labels detected_fields")
    logql += ["/loki/api/v1/detected_field/{name}/values", *under("/api/v1/ouro/", "overview errors changes outline")]
    # By the parameter that has the selector.
    selector_routes = [("query", promql + logql), ("match[]", [*metadata, "/loki/api/v1/series"]), ("stream", ["/api/v1/ouro/event"]),
                       ("selector", under("/prometheus/api/v1/cardinality/", "label_names label_values active_series"))]
    for key, routes in selector_routes:
        parameters = span | {"label_names[]": "a"}
        yield WorstRequest("400 regexes", "GET", routes, parameters | {key: selector(r"\w{30}", 400)})
        yield WorstRequest("too many regexes", "GET", routes, parameters | {key: selector(r"\w{60}", 1000)}, refusal="8 MiB")
    for name, query, refusal in [("a wide regex", selector(r"\pL{50}", 1), None), ("too wide regexes", selector(r"\pL{50}", 40), "8 MiB"),
                                 ("folded classes", selector(r"(?i)[a\W]", 500), "8 MiB")]:
        yield WorstRequest(name, "GET", [promql[0], logql[0]], span | {"query": query}, refusal=refusal)
    names = "|".join(f"web-{number}-7d4b9c8f6d-x2x9z.shop.svc" for number in range(1000))
    variable = " + ".join(f'sum(rate(m{number}{{instance=~"({names}):.*"}}[5m]))' for number in range(8))
    yield WorstRequest("a variable with 1,000 values", "POST", promql[:2], span, form(query=variable), FORM, is_ordinary=True)
    yield WorstRequest("a variable with 1,000 values", "POST", logql[:1], span, form(query=f'{{app=~"{names}"}} |~ "{names}"'),
                       FORM, is_ordinary=True)
    yield post("many arguments", [promql[4], *promql[:4]], query="\n" * 500_000 + nest("(INNER)", call(9000), 60))
    yield post("too many arguments", promql[:5], "words and symbols", query=call(100_000))
    yield post("a long string", [promql[3], promql[0]], query=nest("abs(INNER)", f'up{{a="{"x" * 1_000_000}"}}', 60))
    growing = nest('label_replace(INNER, "a", "x' + "$1" * 100 + '", "a", "(.*)")', "vector(1)", 30)
    yield post("a label that grows", [promql[0], "/loki/api/v1/query"], "longer than", query=growing)
    yield post("many selectors", metadata[:2], None, **{"match[]": [f"m{number}" for number in range(1900)]})
    yield WorstRequest("too many parameters", "POST", [metadata[0], logql[2]], {}, b"a&" * MIB, FORM, "parameters")
    yield post("many stages", [*logql[:2], "/api/v1/ouro/outline"], query='{app="a"}' + "|json" * 25_000)
    yield post("many formats", [*logql[:2], "/api/v1/ouro/outline"],
               query='{app="a"}|label_format ' + ",".join(f"a{number}=b" for number in range(13_000)))
    yield post("a line that grows", logql[:1], query='{app="a"}|line_format `{{$a := repeat 900000 "x"}}{{regexReplaceAll "" $a $a}}`')
    growing = '{app="a"}|line_format `{{repeat 1000000 "\\x01"}}`'
    yield post("lines that grow", logql[:1], query=growing, limit="150")
    # It never fits, whether its own text or its lines take the last of the memory.
    yield post("lines that grow, in a long query", logql[:1], "(memory.limit", query=growing + " " * 100_000, limit="2000")
    yield WorstRequest("lines that grow", "GET", ["/loki/api/v1/tail"], {"query": growing, "limit": "2000"})
    labels = '{app="a"}|label_format a=`{{repeat 1000000 "x"}}`'
    yield post("a line of many labels", logql[:1], query=labels + "|line_format `" + "{{.a}}" * 20_000 + "`", limit="10")
    yield post("many labels of a label", logql[:1], limit="10",
               query=labels + "|label_format " + ",".join(f"b{number}=`{{{{.a}}}}`" for number in range(7000)))
    yield tool_call("400 regexes", "query", {"query": selector(r"\w{30}", 400)})
    yield tool_call("too large", "search", {"text": "x" * MIB}, "limit of this route")
    yield WorstRequest("completion", "GET", ["/api/v1/ouro/complete"], {"query": "{" + matchers(r"\pL{3}", 20) + "} "})
    read = proto(1, b"".join(proto(3, proto(1, 2) + proto(2, b"a") + proto(3, rb"\w{60}%d" % number)) for number in range(499)))
    yield WorstRequest("too many regexes", "POST", ["/prometheus/api/v1/read"], {}, snappy(read * 90), PROTOBUF, "8 MiB")
    for path, name in [("/loki/api/v1/delete", "query"), ("/prometheus/api/v1/admin/tsdb/delete_series", "match[]")]:
        parameters = {"start": span["start"], name: selector("[a-z]{900}", 70)}
        yield WorstRequest("too many regexes", "POST", [path], parameters, refusal="256 KiB")
    spans = "{" + "||".join(f".a=~`[a-z]{{900}}{number}`" for number in range(70)) + "}"
    yield WorstRequest("too many regexes", "POST", ["/tempo/api/delete"], {"query": spans}, refusal="256 KiB")


def trace_queries() -> Iterator[WorstRequest]:
    searches = under("/tempo/api/", "search v2/search/tags")

    def post(name: str, routes: list[str], refusal: str | None = None, **fields: str) -> WorstRequest:
        return WorstRequest(name, "POST", routes, {}, form(**fields), FORM, refusal)

    def regexes(pattern: str, count: int) -> str:
        return "{" + " || ".join(f".a !~ `{pattern}{number}`" for number in range(count)) + "}"

    yield post("400 regexes", searches, q=regexes(r"\w{30}", 400))
    yield post("too wide regexes", searches[:1], "8 MiB", q=regexes(r"\pL{50}", 40))
    yield post("too deep", searches[:1], "invalid TraceQL", q=nest("(INNER)", "{}", 30_000))
    yield post("an unfinished query", searches[1:], q="{" + ".a = && (" * 10_000)
    yield post("too many tags", searches[:1], "more than 32", tags=" ".join(f"k{number}" for number in range(200_000)))
    yield post("many steps", ["/tempo/api/metrics/query_range"], q="{} | rate() by (span:id)", since="9000s", step="1")
    message = zstd_of_one_byte(b"x", 64 * MIB)
    call = struct.pack(">BI", 1, len(message)) + message
    headers = GRPC | {"grpc-encoding": "zstd"}
    yield WorstRequest("too much in zstd", "POST", ["/tempopb.StreamingQuerier/Search"], {}, call, headers)


def tool_call(name: str, tool: str, arguments: dict[str, str], refusal: str | None = None) -> WorstRequest:
    message = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": tool, "arguments": arguments}}
    return WorstRequest(name, "POST", ["/mcp"], {}, json.dumps(message).encode(), JSON, refusal)


def fill(start: bytes, unit: bytes, end: bytes, size: int) -> bytes:
    return start + unit * ((size - len(start) - len(end)) // len(unit)) + end


def zstd_of_one_byte(byte: bytes, size: int) -> bytes:
    """A frame with a window of 8 MiB, of blocks that repeat a byte (RFC 8878)."""
    block, last_block = (struct.pack("<I", (128 << 10) << 3 | 2 | is_last)[:3] + byte for is_last in (0, 1))
    return b"\x28\xb5\x2f\xfd\x00\x68" + block * (size // (128 << 10) - 1) + last_block


def pack(body: bytes) -> bytes:
    return gzip.compress(body, 1)


def label(name: bytes, value: bytes) -> bytes:
    """A label of remote write."""
    return bytes(proto(1, proto(1, name) + proto(2, value)))


def attribute(name: bytes, value: bytes) -> bytes:
    """An attribute of an OTLP resource."""
    return label(name, proto(1, value))


def shared_labels(name: str, count: int, sample: bytes, refusal: str | None = None) -> WorstRequest:
    """Series of remote write 2.0 that each refer to 150 kB of labels."""
    names = [b"l%02d" % number for number in range(38)]
    symbols = [b"", b"__name__", b"x" * 4000, *names, *(b"m%d" % number for number in range(count))]
    shared = b"".join(bytes([3 + number, 2]) for number in range(len(names)))
    references = (proto(1, b"\x01" + varint(number) + shared) + sample for number in range(3 + len(names), len(symbols)))
    series = b"".join(proto(4, symbol) for symbol in symbols) + b"".join(proto(5, one) for one in references)
    version_2 = {"Content-Type": "application/x-protobuf;proto=io.prometheus.write.v2.Request", "Content-Encoding": "snappy"}
    return WorstRequest(name, "POST", ["/api/v1/push"], {}, snappy(series), version_2, refusal)


def pushes(size: int) -> Iterator[WorstRequest]:
    """`size` is `limits.max_push_inflated`."""
    now = time.time_ns()
    loki = ["/loki/api/v1/push", "/api/prom/push"]
    entry = b'["%d","x"]' % now
    lines = fill(b'{"streams":[{"stream":{"app":"lines"},"values":[', entry + b",", entry + b"]}]}", size)
    yield WorstRequest("short lines", "POST", loki, {}, pack(lines), JSON | GZIP)
    stream = b'{"stream":{"app":"%d"},"values":[' + entry + b"]}"
    streams = b'{"streams":[' + b",".join(stream % number for number in range(size // 70)) + b"]}"
    yield WorstRequest("a stream for each line", "POST", loki[:1], {}, pack(streams), JSON | GZIP)
    bomb = zstd_of_one_byte(b" ", 4 * size)
    yield WorstRequest("too much in zstd", "POST", ["/otlp/v1/logs"], {}, bomb, JSON | {"Content-Encoding": "zstd"}, "max_push_inflated")
    yield WorstRequest("too large", "POST", loki, {}, b" " * (16 * MIB), JSON, "max_push_body")
    for name, body in [("empty lines", zstd_of_one_byte(b"\n", size)), ("one line", zstd_of_one_byte(b"x", 4 * size)),
                       ("short lines", pack(b"x\n" * (size // 200)))]:
        yield WorstRequest(name, "POST", ["/ingest/lines"], {"label": "app=plain"}, body)

    writes = under("/api/v1/", "push write") + under("/prometheus/api/v1/", "push write")
    sample = proto(2, b"\x09" + struct.pack("<d", 1) + proto(2, now // 10**6))
    series = b"".join(proto(1, label(b"__name__", b"m") + label(b"n", b"%d" % number) + sample) for number in range(size // 400))
    yield WorstRequest("new series", "POST", writes, {}, snappy(series), PROTOBUF | {"Content-Encoding": "snappy"})

    yield shared_labels("long labels for many series", size // 160_000, sample)
    yield shared_labels("too many long labels", size // 4000, sample, "max_push_inflated")

    resource = proto(1, b"".join(attribute(b"a%d" % number, b"x" * 1000) for number in range(30)))
    logs = proto(1, resource + proto(2, proto(2, proto(5, proto(1, b"x"))) * 25_000))
    routes = ["/otlp/v1/logs", "/v1/logs"]
    yield WorstRequest("a resource for many records", "POST", routes, {}, logs, PROTOBUF)
    point = proto(1, b"\x19" + struct.pack("<Q", now) + b"\x21" + struct.pack("<d", 1))
    points = b"".join(proto(2, proto(1, b"m%d" % number) + proto(5, point)) for number in range(6000))
    metrics = proto(1, proto(1, attribute(b"service.name", b"x" * 4000)) + proto(2, points))
    routes = ["/otlp/v1/metrics", "/v1/metrics", "/api/v1/otlp/v1/metrics", "/prometheus/api/v1/otlp/v1/metrics"]
    yield WorstRequest("a resource for many series", "POST", routes, {}, metrics, PROTOBUF)
    for service, body in [("logs.v1.LogsService", logs), ("metrics.v1.MetricsService", metrics)]:
        message = struct.pack(">BI", 0, len(body)) + body
        route = f"/opentelemetry.proto.collector.{service}/Export"
        yield WorstRequest("a resource for many rows", "POST", [route], {}, message, GRPC)


def span_pushes(size: int) -> Iterator[WorstRequest]:
    """`size` is `limits.max_push_inflated`."""
    now = time.time_ns()

    def span(trace: int, number: int, more: bytes = b"") -> bytes:
        ids = proto(1, struct.pack(">QQ", 1, trace)) + proto(2, struct.pack(">Q", number + 1))
        return bytes(proto(2, ids + b"\x39" + struct.pack("<Q", now) + more))

    def request(spans: Iterable[bytes], resource: bytes = b"") -> bytes:
        return bytes(proto(1, proto(1, resource) + proto(2, b"".join(spans))))

    numbers = range(size // 100)
    chain = request(span(0, number, proto(4, struct.pack(">Q", number))) for number in numbers)
    for name, body in [
        ("a trace for each span", request(span(number, 0) for number in numbers)),
        ("a chain of spans", chain),
        ("one id for all spans", request(span(1, 0, proto(5, b"%d" % number)) for number in numbers)),
        ("a key for each span", request(span(2, number, proto(9, proto(1, b"%d" % number))) for number in numbers)),
        ("a resource for each span", b"".join(request([span(3, number)], attribute(b"n", b"%d" % number)) for number in numbers)),
        ("empty links", request([span(4, 0, proto(13, b"") * (size // 3))])),
        ("empty spans", request([proto(2, b"") * (size // 3)])),
    ]:
        yield WorstRequest(name, "POST", ["/otlp/v1/traces", "/v1/traces"], {}, pack(body), PROTOBUF | GZIP)
    packed = pack(chain)
    yield WorstRequest("a chain of spans", "POST", ["/opentelemetry.proto.collector.trace.v1.TraceService/Export"], {},
                       struct.pack(">BI", 1, len(packed)) + packed, GRPC | {"grpc-encoding": "gzip"})
    untimed = b"[" + b",".join(b'{"traceId":"%x","id":"1"}' % (number + 1) for number in numbers) + b"]"
    yield WorstRequest("spans without times", "POST", ["/api/v2/spans", "/zipkin/api/v2/spans"], {}, pack(untimed), JSON | GZIP)


def sentry_pushes(size: int) -> Iterator[WorstRequest]:
    envelopes = ["/sentry/api/{project}/envelope/"]
    event = fill(b'{"exception":{"values":[{"stacktrace":{"frames":[', b"0,", b"0]}}]}}", min(MIB, size // 11) - 100)
    yield WorstRequest("many frames", "POST", envelopes, {}, pack(b"{}" + (b'\n{"type":"event"}\n' + event) * 10), GZIP, is_ordinary=True)
    yield WorstRequest("many frames", "POST", ["/sentry/api/{project}/store/"], {}, pack(event), GZIP, is_ordinary=True)
    yield WorstRequest("many items", "POST", envelopes, {}, pack(fill(b"{}\n", b"{}\n\n", b"", size)), GZIP, "1000 items")
    yield WorstRequest("too much in zstd", "POST", envelopes, {}, zstd_of_one_byte(b" ", 4 * size), {"Content-Encoding": "zstd"},
                       "max_push_inflated")
    schedule = fill(b"status=ok&schedule=", b"1,", b"1 * * * *", 100_000)
    yield WorstRequest("a long schedule", "POST", ["/sentry/{project}/cron/{monitor}"], {}, schedule, FORM, "200 bytes")
    name = fill(b'{"application":"', b"a", b'"}', 256 << 10)
    yield WorstRequest("a long name", "POST", ["/api/v1/ouro/sentry-keys"], {}, name, refusal="256 bytes")


def growing_pushes(size: int) -> Iterator[WorstRequest]:
    """Bodies of `size` bytes that would be several times as large after their translation."""
    buckets = b'{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"histogram":{"dataPoints":[{"bucketCounts":['
    for name, route, parts in [
        ("short spans", "/api/v2/spans", (b"[", b'{"traceId":"1","id":"1"},', b"{}]")),
        ("short tags", "/api/v2/spans", (b'[{"traceId":"1","id":"1","tags":{', b'"":0,', b'"":0}}]')),
        ("invalid UTF-8", "/api/v2/spans", (b'[{"traceId":"1","id":"1","name":"', b"\xff", b'"}]')),
        ("short buckets", "/v1/metrics", (buckets, b"0,", b"0]}]}}]}]}]}")),
        ("short metadata", "/loki/api/v1/push", (b'{"streams":[{"values":[["1","a",{', b'"":0,', b'"":0}]]}]}')),
    ]:
        yield WorstRequest(name, "POST", [route], {}, pack(fill(*parts, size)), JSON | GZIP, "max_push_inflated")

    span = proto(1, b"1" * 16) + proto(2, b"1" * 8) + b"\x39" + struct.pack("<Q", time.time_ns()) + proto(5, b"\xff" * 50_000)
    spans = fill(b"", proto(1, proto(2, proto(2, span))), b"", size)
    yield WorstRequest("invalid UTF-8", "POST", ["/v1/traces"], {}, pack(spans), PROTOBUF | GZIP, "max_push_inflated")


def status_pages() -> Iterator[WorstRequest]:
    name = '"' * 100
    applications = [{"tenant": "hostile", "application": str(number), "name": name, "group": name} for number in range(100)]
    panel = {"tenant": "hostile", "title": name, "metric": "up", "top": {"label": "job", "days": 31, "limit": 100}}
    page = json.dumps({"title": name, "applications": applications, "panels": [panel] * 12}).encode()
    yield WorstRequest("a large status page", "POST", ["/api/v1/ouro/status-page/preview"], {}, page, is_ordinary=True)
    yield WorstRequest("a large status page", "PUT", ["/api/v1/ouro/status-pages/{id}"], {}, page)
    notice = json.dumps({"text": "https://a " * 200}).encode()
    yield WorstRequest("a long notice", "PUT", ["/api/v1/ouro/status-pages/{id}/notice"], {}, notice)
    plan = json.dumps({"text": "https://a " * 200, "start": 0, "end": 60, "applications": ["a"] * 50_000}).encode()
    yield WorstRequest("a large maintenance", "POST", ["/api/v1/ouro/status-pages/{id}/notice"], {}, plan)
    yield WorstRequest("a long update", "POST", ["/api/v1/ouro/status-pages/{id}/updates"], {}, notice)
    yield WorstRequest("a long address", "POST", ["/status/{id}/subscribe"], {}, b"address=" + b"a" * 4000)
    for method in ("GET", "POST"):
        yield WorstRequest("a guessed link", method, under("/status/{id}/", "confirm unsubscribe"), {"key": "a" * 60_000})
    yield WorstRequest("a large status page", "GET", under("/status/", "{id} {id}/ {id}/{file}"), path={"file": "status.json"})
    yield WorstRequest("all status pages", "GET", under("/api/v1/ouro/", "status-pages status-pages/{id} status-page/choices"))
    yield WorstRequest("a large status page", "DELETE", ["/api/v1/ouro/status-pages/{id}"])


def documents() -> Iterator[WorstRequest]:
    yield from status_pages()
    dashboard = fill(b'{"title":"t","panels":[', b"{},", b"{}]}", 2 * MIB)
    yield WorstRequest("a large dashboard", "PUT", ["/api/v1/ouro/dashboards/{id}"], {}, dashboard, is_ordinary=True)
    query = {"language": "promql", "query": "{" + matchers(r"\w{30}", 200) + "}"}
    link = {"title": "t", "dashboard": {}, "queries": [query] * 500, "range_seconds": 60, "expires": int(time.time()) + 3600}
    yield WorstRequest("a large link", "POST", ["/api/v1/ouro/links"], {}, json.dumps(link).encode())
    yield WorstRequest("all documents", "GET", under("/api/v1/ouro/", "links dashboards dashboards/{id}"), is_ordinary=True)
    for method in ("GET", "DELETE"):
        yield WorstRequest("a search of all links", method, ["/api/v1/ouro/people/{id}/creations"], is_ordinary=True)
    yield WorstRequest("the health of all tenants", "GET", under("/api/v1/ouro/", "health health/all"), is_ordinary=True)
    reports = under("/api/v1/ouro/", "usage usage/applications")
    yield WorstRequest("a long report", "GET", reports, {"from": time.strftime("%F", time.gmtime(time.time() - 3e7))})
    hours = {"from": time.strftime("%F", time.gmtime(time.time() - 3e7)), "step": "hour", "application": "x" * 2048}
    yield WorstRequest("a year by the hour", "GET", ["/api/v1/ouro/figures"], hours | {"format": "csv"})
    source = b'{"tenant":"hostile","services":{"a":{"requests":{"source":"lines","tenant":"hostile","sites":['
    sites = fill(source, b'"a",', b'"a"]}}}}', 256 << 10)
    yield WorstRequest("a long list of sites", "POST", ["/api/v1/ouro/services/changes"], {}, sites, refusal="1 to 20")
    token = fill(b'{"name":"t","rights":["read"],"tenants":[', b'"hostile",', b'"hostile"]}', 256 << 10)
    yield WorstRequest("a long list of tenants", "POST", under("/api/v1/ouro/", "tokens people"), {}, token)
    usage = fill(b'{"title":"t","days":366,"expires":1,"tenants":[', b'"hostile",', b'"hostile"]}', 2 * MIB)
    yield WorstRequest("a long list of tenants", "POST", ["/api/v1/ouro/usage/links"], {}, usage)
    monthly = under("/api/v1/ouro/", "reports/draft reports")
    report = {"month": time.strftime("%Y-%m", time.gmtime()), "title": "<" * 200, "message": "<" * 1000}
    for names, refusal in [(["hostile"], None), ([f"t{number}" for number in range(20_000)], "500 tenants")]:
        definition = json.dumps({**report, "projects": [{"name": "<" * 80, "tenants": names}]}).encode()
        yield WorstRequest(f"a report on {len(names)} tenants", "POST", monthly, {}, definition, refusal=refusal)
    yield WorstRequest("a long id", "DELETE", under("/api/v1/ouro/reports/", "{id} {id}/link"), path={"id": "-" * 60_000})
    yield WorstRequest("a guessed link", "GET", ["/reports/{secret}"], path={"secret": "a" * 60_000})
    tabs = fill(b'{"title":"t","elements":{},"layout":{"spec":{"tabs":[', b'{"spec":{"":0}},', b"{}]}}}", MIB // 2)
    yield WorstRequest("a large dashboard to convert", "PUT", ["/api/v1/ouro/dashboards/{id}"], {}, tabs)
    wrapped = fill(b'{"dashboard":{"title":"t","panels":[', b"{},", b"{}]}}", 2 * MIB)
    yield WorstRequest("a title among all dashboards", "POST", ["/api/dashboards/db"], {}, wrapped)
    yield WorstRequest("too large", "PUT", ["/api/v1/ouro/searches/{id}"], {}, dashboard, refusal="the limit is")
    yield WorstRequest("a long id", "DELETE", under("/api/v1/ouro/", "links/{id} tokens/{id} people/{id}"), path={"id": "x" * 60_000})


def sign_ins() -> Iterator[WorstRequest]:
    """The server has no identity provider."""
    names = ["token", "secret", "code", "state", "next"]
    posts = under("/auth/", "token link invitation invitation/accept handover logout")
    yield WorstRequest("long secrets", "POST", posts, {}, form(**dict.fromkeys(names, "x" * 50_000)), FORM)
    yield WorstRequest("long secrets", "GET", under("/auth/", "login callback github github/callback"), dict.fromkeys(names, "x" * 12_000))


def fixed_answers() -> Iterator[WorstRequest]:
    """For routes whose answers depend on nothing that a tenant sends or stores."""
    routes = under("", "/ /graph /ready /.well-known/fastly/logging/challenge /ui /ui/ /ui/{*path} /auth /auth/page.js /auth/page.css")
    routes += ["/openapi.json"]
    routes += under("/prometheus/api/v1/", "features status/buildinfo status/config status/flags")
    routes += under("/loki/api/v1/", "status/buildinfo drilldown-limits") + under("/tempo/api/", "status/buildinfo echo")
    yield filler([*routes, "/config/tenant/v1/limits"], "GET")


def alerting(inhibitions: int) -> Iterator[WorstRequest]:
    def send(name: str, method: str, routes: list[str], document: object = None, refusal: str | None = None) -> WorstRequest:
        body = b"" if document is None else document if isinstance(document, bytes) else json.dumps(document).encode()
        return WorstRequest(name, method, routes, {}, body, JSON, refusal)

    def group(number: int, expr: str, **more: object) -> dict[str, object]:
        return {"name": f"g{number}", "interval": "1d", "rules": [{"record": "r", "expr": expr, **more}]}

    bases = ["/prometheus/config/v1/rules", "/loki/api/v1/rules", "/api/prom/rules"]
    namespaces = [f"{base}/{{namespace}}" for base in bases]
    yield send("brackets in texts", "POST", namespaces, b"name: " + b'["]",' * 15_000, "deep")
    yield send("too many regexes", "POST", namespaces[:1], group(0, "up{" + matchers(r"\pL{50}", 100) + "}"), "8 MiB")
    exprs = [f"up{{a=~'[ab]{{900}}{number}'}}" if number < 300 else "up" for number in range(2000)]
    groups = [group(number, expr, labels={"l": "x" * 400}) for number, expr in enumerate(exprs)]
    yield send("2,000 groups", "PUT", bases[:1], {"namespace": groups})
    lists = [*under("/prometheus/api/v1/", "rules alerts"), *bases, *namespaces, *(route + "/{group}" for route in namespaces)]
    yield WorstRequest("2,000 groups", "GET", lists, is_listing=True, path={"group": "g0"})
    routes = [{"matchers": [f"x!={number}"], "continue": True} for number in range(20)]
    routes += [{"match_re": {"a": f"[ab]{{900}}{number}"}} for number in range(38)]
    config = {"route": {"receiver": "r", "group_by": ["..."], "routes": routes}, "receivers": [{"name": "r"}],
              "inhibit_rules": [{"equal": ["i"]}] * inhibitions}
    templates = {"a": '{{define "a"}}' + "{{.}}" * 20_000 + "{{end}}"}
    yield send("many routes", "POST", ["/api/v1/alerts"], {"alertmanager_config": json.dumps(config), "template_files": templates})
    yield send("many routes", "GET", ["/api/v1/alerts/config"])
    yield send("many routes", "POST", ["/api/v1/alerts/test"], {"receiver": "r", "config": config})
    subscriptions = "/api/v1/alerts/subscriptions"
    changes = [subscriptions, *under(subscriptions, "/{id}/switch /{id}/confirm")]
    yield send("a long name", "POST", changes, {"application": "x" * 1_000_000}, "limit")
    yield send("many routes", "GET", [subscriptions])
    yield send("no such subscription", "DELETE", [subscriptions + "/{id}"], refusal="no subscription")
    for method in ("GET", "POST"):
        yield WorstRequest("a guessed link", method, ["/api/v1/alerts/unsubscribe"], {"tenant": "hostile", "key": "a" * 60_000})
    api = "/alertmanager/api/v2/"
    times = {"startsAt": time.strftime("%FT%TZ", time.gmtime()), "endsAt": time.strftime("%FT%TZ", time.gmtime(time.time() + 3600))}
    silence = {"matchers": [{"name": "a", "value": "[ab]*b[ab]{14}", "isRegex": True, "isEqual": False}], "createdBy": "x",
               "comment": "x" * 3700, **times}
    yield send("200 silences", "POST", [api + "silences"] * 200, silence)
    yield WorstRequest("200 silences", "GET", under(api, "silences silences/ silence/{id}"), is_listing=True)
    alerts = [{"labels": {"alertname": "A", "i": str(number)}, "annotations": {"a": "x" * 700}} for number in range(5000)]
    yield send("5,000 alerts", "POST", [api + "alerts/", "/api/v2/alerts"], alerts)
    yield send("5,000 alerts", "GET", [*under(api, "alerts/groups alerts silences status receivers"), "/api/v2/alerts", "/api/v1/alerts"])
    yield send("all that is saved", "DELETE", [namespaces[0], "/api/v1/alerts"])


def filler(routes: list[str], method: str) -> WorstRequest:
    """For every route: a URL and a body of the largest size, of parameters that it does not know."""
    return WorstRequest("filler", method, routes, [("x", "y" * 30)] * 1900, b"x" * (64 << 10), FORM)

"""The costliest data that the limits let a tenant store, and the requests that read all of it.

Each kind has a function that stores it, and one that reads it.
With a `divisor` of 1, rows and documents are as large and as many as their limits allow.
Labels always have their largest size, because that costs much memory and little time.
"""

import json
import struct
import time
from collections.abc import Iterable, Iterator
from dataclasses import replace

from tests.real.limits.worst_requests import GRPC, JSON, MIB, PROTOBUF, WorstRequest, attribute, fill, label, tool_call, under
from tests.real.queries.streamed import field as proto
from tests.real.queries.streamed import snappy

OURO = "/api/v1/ouro/"
LINE_BYTES = 256 << 10
LABEL_BYTES = 4096
# It takes six bytes in JSON.
ESCAPED = "\x01"
TRACE_ID = b"\x07" * 16
# Span metrics have samples only for intervals that have ended.
STORED_AT = int(time.time()) - 120
RANGE = {"start": str(STORED_AT), "end": str(STORED_AT + 80), "time": str(STORED_AT + 80), "step": "15"}


def store(method: str, route: str, document: object, headers: dict[str, str] = JSON, **path: str) -> WorstRequest:
    body = document if isinstance(document, bytes) else json.dumps(document, separators=(",", ":")).encode()
    return WorstRequest("stored data", method, [route], {}, body, headers, is_valid=True, path=path)


def read(name: str, routes: list[str], query: dict[str, str], /, **path: str) -> WorstRequest:
    return WorstRequest(name, "GET", routes, query, is_valid=True, path=path)


def share(limit: int, divisor: int) -> range:
    return range(max(1, limit // divisor))


def size(limit: int, divisor: int) -> int:
    return limit // min(divisor, 32)


def word(number: int) -> str:
    """Patterns of lines mask words with digits."""
    return "".join(chr(ord("a") + int(digit)) for digit in str(number))


def store_lines(divisor: int) -> Iterator[WorstRequest]:
    def push(labels: dict[str, str], entries: Iterable[list[object]]) -> WorstRequest:
        return store("POST", "/loki/api/v1/push", {"streams": [{"stream": labels, "values": list(entries)}]})

    fields = ",".join(f'"k{number:05}":1' for number in reversed(range(size(LINE_BYTES, divisor) // 11 - 1)))
    metadata = {f"m{number}": "1" for number in range(size(2000, divisor))}
    numbers = share(1000, divisor)
    for number in numbers:
        yield push({"app": "wide"}, [[str(STORED_AT * 10**9 + number * 80 * 10**9 // len(numbers)), "{" + fields + "}", metadata]])

    at = str(STORED_AT * 10**9)
    nested = {"x" * size(LINE_BYTES // 2, divisor): {f"k{number}": 1 for number in range(size(10_000, divisor))}}
    yield push({"app": "nested"}, [[at, json.dumps(nested)]])

    labels = {"app": "errors"} | {f"l{number}": ESCAPED * LABEL_BYTES for number in range(38)}
    yield push(labels, ([at, f"A{word(number)}Error: {word(number)}"] for number in share(5000, divisor)))
    # As a stream each, these take more memory than the server has.
    yield push(labels | {"app": "labels"}, ([at, str(number)] for number in range(1200)))
    for number in share(2000, divisor):
        releases: Iterator[list[object]] = ([str(int(at) + n), "a", {"service_version": str(n)}] for n in range(100))
        yield push({"app": str(number).ljust(LABEL_BYTES, "x")}, releases)


def read_lines() -> Iterator[WorstRequest]:
    ranges = RANGE | {"baseline_start": RANGE["start"], "baseline_end": RANGE["end"]}
    for app in ("wide", "nested"):
        selector = f'{{app="{app}"}}'
        yield read(f"{app} lines", [OURO + "changes/fields"], ranges | {"query": selector})
        yield read(f"{app} lines", under("/loki/api/v1/", "detected_fields detected_field/{name}/values patterns"),
                   RANGE | {"query": selector}, name="k00001")
        parsed = read(f"{app} lines", ["/loki/api/v1/query_range"], RANGE | {"query": selector + "|json"})
        yield replace(parsed, headers={"X-Loki-Response-Encoding-Flags": "categorize-labels"})
    yield read("wide lines", ["/loki/api/v1/query"], RANGE | {"query": 'count_over_time({app="wide"}|json [5m])'})
    yield read("wide lines", [OURO + "event"], {"stream": '{app="wide"}', "time_ns": str(STORED_AT * 10**9)})
    streams = {"query": '{app="labels"} | label_format line=`{{__line__}}`', "limit": "5000"}
    yield read("a stream with long labels for each line", ["/loki/api/v1/query_range"], RANGE | streams)
    yield read("all errors with their history", under(OURO, "errors"), RANGE | {"limit": "5000", "history": "true"})
    yield read("all errors and releases", under(OURO, "errors overview changes health health/all"), RANGE | {"limit": "5000"})
    lists = under("/loki/api/v1/", "series labels label/{name}/values detected_labels index/stats index/volume index/volume_range")
    yield read("all streams", lists, RANGE | dict.fromkeys(["query", "match[]"], '{app=~".+"}'), name="app")


def store_series(divisor: int) -> Iterator[WorstRequest]:
    sample = proto(2, b"\x09" + struct.pack("<d", 1) + proto(2, STORED_AT * 1000))
    for number in share(500, divisor):
        value = str(number).ljust(LABEL_BYTES, ESCAPED).encode()
        labels = label(b"__name__", b"long") + b"".join(label(b"l%02d" % name, value) for name in range(39))
        yield store("POST", "/api/v1/push", snappy(proto(1, labels + sample)), PROTOBUF)


def read_series() -> Iterator[WorstRequest]:
    lists = under("/prometheus/api/v1/", "cardinality/active_series cardinality/label_names series query status/tsdb metadata")
    yield read("long labels", lists, RANGE | {"limit": "500"} | dict.fromkeys(["selector", "match[]", "query"], "long"))
    yield WorstRequest("one label many times", "GET", ["/prometheus/api/v1/cardinality/label_values"],
                       [("limit", "500"), *[("label_names[]", "l00")] * 200], is_valid=True)


def store_spans(divisor: int) -> Iterator[WorstRequest]:
    """One trace, in which each span has a series of span metrics."""
    start = struct.pack("<Q", (STORED_AT + 1) * 10**9)
    numbers = share(20_000, divisor)
    for first in numbers[::1000]:
        spans = (proto(1, TRACE_ID) + proto(2, struct.pack(">Q", number + 1)) + proto(5, (b"%d" % number).ljust(1024, b"x"))
                 + proto(6, 2) + b"\x39" + start + b"\x41" + start for number in numbers[first:first + 1000])
        resource = proto(1, attribute(b"service.name", service_name(first).encode()))
        yield store("POST", "/v1/traces", proto(1, resource + proto(2, b"".join(proto(2, span) for span in spans))), PROTOBUF)


def service_name(number: int) -> str:
    return str(number).ljust(1024, "s")


def read_spans() -> Iterator[WorstRequest]:
    api = "/prometheus/api/v1/"
    buckets = RANGE | dict.fromkeys(["query", "match[]"], "traces_spanmetrics_latency_bucket")
    yield read("span metrics", under(api, "label/{name}/values labels"), {}, name="span_name")
    yield read("span metrics", under(api, "series query_exemplars"), buckets)
    yield read("span metrics", under(api, "query_range query"), buckets)

    yield read("a large trace", [*under("/tempo/api/", "traces/{id} v2/traces/{id}"), "/jaeger/api/traces/{id}"], {}, id=TRACE_ID.hex())
    yield read("all spans", ["/tempo/api/search", *under(OURO, "traces/export traces/operations")], RANGE | {"q": "{} | by(name)"})
    tags = under("/tempo/api/", "search/tag/{name}/values v2/search/tag/{name}/values search/tags v2/search/tags")
    yield read("all names of spans", tags, {}, name="name")
    histograms = "{} | histogram_over_time(duration) by (name, resource.service.name)"
    yield read("all names of spans", under("/tempo/api/metrics/", "query_range query"), RANGE | {"q": histograms})
    for methods, text in [("MetricsQueryRange MetricsQueryInstant", histograms), ("SearchTags SearchTagsV2", "all"),
                          ("SearchTagValues SearchTagValuesV2", "name")]:
        message = proto(1, text.encode())
        call = struct.pack(">BI", 0, len(message)) + message
        yield WorstRequest("all names of spans", "POST", under("/tempopb.StreamingQuerier/", methods), {}, call, GRPC, is_valid=True)

    service = dict.fromkeys(["service", "query.serviceName"], service_name(0))
    lists = "traces v3/trace-summaries services v3/services services/{name}/operations operations v3/operations dependencies"
    yield read("all spans of a service", under("/jaeger/api/", lists), service, name=service_name(0))
    monitor = service | {"groupByOperation": "true", "quantile": "0.9", "step": "60000"}
    yield read("all spans of a service", ["/jaeger/api/metrics/{name}"], monitor, name="latencies")


def link(divisor: int) -> dict[str, object]:
    queries = [{"language": "promql", "query": "long"}] * 500
    dashboard = "x" * size(2 * MIB - 50_000, divisor)
    return {"title": "t", "dashboard": dashboard, "queries": queries, "range_seconds": 60, "expires": STORED_AT + 86_400}


def store_documents(divisor: int) -> Iterator[WorstRequest]:
    """Leaves room for one more dashboard, and for the links that the test opens."""
    for number in share(13, divisor):
        yield store("PUT", OURO + "dashboards/{id}", {"title": "t", "text": "x" * size(2 * MIB - 100, divisor)}, id=f"large{number}")
        yield store("POST", OURO + "links", link(divisor))
    for number in share(20, divisor):
        version = fill(b'{"title":"%d",' % number, b'"":0,', b'"":0}', size(2 * MIB, divisor))
        yield store("PUT", OURO + "dashboards/{id}", version, id="large0")

    for number in share(180, divisor):
        yield store("PUT", OURO + "dashboards/{id}", {"title": ESCAPED * 200, "tags": ["a"] * 1023}, id=str(number))
    for number in share(200, divisor):
        yield store("PUT", OURO + "searches/{id}", fill(b'{"title":"t","query":"","columns":[', b'"a",', b'""]}', 16 << 10), id=str(number))
    for number in share(500, divisor):
        yield store("POST", OURO + "dismissals", {"application": str(number).ljust(2048, ESCAPED), "is_dismissed": True})
    for number in share(200, divisor):
        yield store("POST", OURO + "errors/marks", {"application": "a", "title": "<_> " * 490 + str(number), "status": "ignored"})
        objective = {"application": str(number).ljust(256, ESCAPED), "objective": {"percent": 99.9, "days": 90}}
        yield store("POST", OURO + "objectives", objective)
        names = [f"{number}-{index}".ljust(256, "x") for index in range(20)]
        service = {"requests": {"source": "lines", "tenant": "hostile", "sites": names}, "probe": {"tenant": "hostile", "targets": names}}
        yield store("POST", OURO + "services/changes", {"tenant": "hostile", "services": {names[0]: service}})

    for number in share(90, divisor):
        for route in under(OURO, "tokens people"):
            yield store("POST", route, {"name": str(number).ljust(256, "x"), "tenants": ["hostile"], "rights": ["read"]})


def read_documents() -> Iterator[WorstRequest]:
    routes = under(OURO, "searches dashboards links dismissals errors/marks dashboards/{id}/versions dashboards/{id}/versions/{number}")
    for route in [*routes, "/api/search", "/api/dashboards/uid/{uid}"]:
        yield replace(read("all documents", [route], {}, id="large0", uid="large0", number="2"), is_listing=True)
    yield read("all objectives", under(OURO, "objectives/budgets objectives"), {})
    yield read("all services", under(OURO, "services services/candidates"), {})
    yield read("all figures", [OURO + "figures"], {"step": "hour"})
    yield read("all applications", under(OURO, "status-page/choices status-pages"), {})
    report = {"month": time.strftime("%Y-%m", time.gmtime()), "title": "t", "projects": [{"name": "a", "tenants": ["hostile"]}]}
    yield replace(read("all figures of a month", [OURO + "reports/draft"], {}), method="POST", body=json.dumps(report).encode())
    yield read("all reports", [OURO + "reports"], {})
    yield read("all credentials", under(OURO, "people/{id}/creations tokens people whoami session refused"), {}, id="hostile")


def read_with_tools() -> Iterator[WorstRequest]:
    most = {"from": RANGE["start"], "to": RANGE["end"], "limit": "200"}
    yield tool_call("long lines", "query", most | {"query": '{app=~".+"}'})
    yield tool_call("long labels", "query", most | {"query": "long"})
    yield tool_call("a large trace", "trace", most | {"id": TRACE_ID.hex()})


def read_links(dashboard_secret: str, usage_secret: str) -> Iterator[WorstRequest]:
    for routes, secret in [("dashboard query", dashboard_secret), ("usage", usage_secret)]:
        yield WorstRequest("a large link", "GET", under(OURO + "public/", routes), {"index": "0"}, headers={"X-Ouro-Link": secret},
                           is_listing=True)


def store_all(divisor: int) -> Iterator[WorstRequest]:
    for store_kind in (store_lines, store_series, store_spans, store_documents):
        yield from store_kind(divisor)


def read_all() -> list[WorstRequest]:
    return [*read_lines(), *read_series(), *read_spans(), *read_documents(), *read_with_tools()]

"""Traces are read as clients do: by gRPC, as protobuf, through Jaeger's API, from their logs, and with the commands."""

import json
import subprocess
import time
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

from tests.real.harness import Failed, Ouro, Story, ask, request, virtual_environment
from tests.real.marks import mark
from tests.real.queries.streamed import field as proto
from tests.real.senders.otlp import REQUIREMENTS

pytestmark = mark.trace_queries

TENANT = "shop"
# The first is also the name of a metric in PromQL.
TRACE = "abcdef0123456789abcdef0123456789"
LARGE_TRACE = "0123456789abcdef0123456789abcdef"
LARGE_SPANS = 3000
START = (int(time.time()) - 300) * 10**9

Json = Any


def span(trace: str, number: int, parent: int, name: str, kind: int, **more: Json) -> Json:
    ids = {"traceId": trace, "spanId": f"{number:016x}"} | ({"parentSpanId": f"{parent:016x}"} if parent else {})
    times = {"startTimeUnixNano": str(START + number * 10**6), "endTimeUnixNano": str(START + (number + 5) * 10**6)}
    return ids | {"name": name, "kind": kind, "status": {}} | times | more


def of_service(name: str, spans: list[Json]) -> Json:
    resource = {"attributes": [{"key": "service.name", "value": {"stringValue": name}}]}
    return {"resource": resource, "scopeSpans": [{"scope": {"name": "test"}, "spans": spans}]}


def spans_to_send() -> Json:
    attributes = [{"key": "http.route", "value": {"stringValue": "/a/b"}}, {"key": "ratio", "value": {"doubleValue": 1.0}},
                  {"key": "ids", "value": {"arrayValue": {"values": [{"intValue": "-1"}, {"bytesValue": "AP8="}]}}}]
    root = span(TRACE, 1, 0, "GET /cart", 2, attributes=attributes, events=[{"timeUnixNano": str(START), "name": "retry"}])
    failed = span(TRACE, 3, 2, "charge", 2, status={"message": "declined", "code": 2})
    large = [span(LARGE_TRACE, number, number // 2, "step", 1) for number in range(1, LARGE_SPANS + 1)]
    services = {"web": [root, span(TRACE, 2, 1, "POST", 3)], "pay": [failed], "batch": large}
    return {"resourceSpans": [of_service(name, spans) for name, spans in services.items()]}


def push(ouro: Ouro, path: str, tenant: str, body: str) -> None:
    status, text = request(ouro.url + path, headers={"X-Scope-OrgID": tenant, "Content-Type": "application/json"}, body=body.encode())
    if status not in (200, 204) or "rejected" in text:
        raise Failed(f"{path} answered {status}: {text}")


def get(ouro: Ouro, path: str, accept: str = "*/*", /, **params: object) -> bytes:
    url = f"{ouro.url}{path}?{urllib.parse.urlencode(params)}"
    with urllib.request.urlopen(urllib.request.Request(url, headers={"X-Scope-OrgID": TENANT, "Accept": accept}), timeout=60) as answer:
        return bytes(answer.read())


def read_varint(data: bytes) -> tuple[int, bytes]:
    length = next(at for at, byte in enumerate(data) if byte < 128) + 1
    return sum((byte & 127) << 7 * at for at, byte in enumerate(data[:length])), data[length:]


def select(message: bytes, *path: int) -> list[Any]:
    """Returns the values at a path of field numbers."""
    found: list[Any] = []
    while message:
        key, message = read_varint(message)
        number, message = read_varint(message) if key & 7 in (0, 2) else ({1: 8, 5: 4}[key & 7], message)
        value, message = (number, message) if key & 7 == 0 else (message[:number], message[number:])
        if key >> 3 == path[0]:
            found += select(value, *path[1:]) if path[1:] and isinstance(value, bytes) else [value]
    return found


def check_streaming(story: Story, ouro: Ouro, python: Path) -> None:
    errors = proto(8, b"{status=error}")
    count = proto(1, b"{} | count_over_time() by (resource.service.name)") + proto(2, START) + proto(3, START + 60 * 10**9)
    services = [b"batch", b"pay", b"web"]
    cases: list[tuple[str, str, bytes, tuple[int, ...], object]] = [
        ("Search", TENANT, errors, (1, 1), [TRACE.encode()]),
        ("Search", "other", proto(4, 1), (1, 1), []),
        ("Search", TENANT, proto(8, b"{"), (), "INVALID_ARGUMENT"),
        ("SearchTags", TENANT, proto(1, b"resource"), (1,), [b"service.name"]),
        ("SearchTagsV2", TENANT, b"", (1, 1), [b"resource", b"span", b"intrinsic"]),
        ("SearchTagValues", TENANT, proto(1, b"service.name"), (1,), services),
        ("SearchTagValuesV2", TENANT, proto(1, b"span.http.route"), (1, 2), [b"/a/b"]),
        ("MetricsQueryRange", TENANT, count + proto(4, 15 * 10**9), (1, 1, 2, 1), services),
        ("MetricsQueryInstant", TENANT, count, (1, 1, 2, 1), services),
    ]
    calls = json.dumps([(f"/tempopb.StreamingQuerier/{method}", tenant, message.hex()) for method, tenant, message, _, _ in cases])
    command = [python, Path(__file__).parents[1] / "service/grpc_calls.py", ouro.listen]
    answers = json.loads(subprocess.run(command, input=calls, stdout=subprocess.PIPE, text=True, check=True).stdout)
    for (method, tenant, _, path, want), (status, responses) in zip(cases, answers):
        got = select(bytes.fromhex("".join(responses)), *path) if status == "OK" else status
        story.check(f"{method} for {tenant} answers {want}", got == want, responses)


def check_whole_traces(story: Story, ouro: Ouro) -> None:
    for path, names in [("/tempo/api/v2/traces/", (1, 1, 2, 2, 5)), ("/tempo/api/traces/", (1, 2, 2, 5))]:
        got = select(get(ouro, path + TRACE, "application/protobuf"), *names)
        story.check(f"{path} has the spans as protobuf", sorted(got) == [b"GET /cart", b"POST", b"charge"], got)
    [batch] = json.loads(get(ouro, "/tempo/api/traces/" + LARGE_TRACE.lstrip("0")))["batches"]
    story.check("a large trace is whole as JSON", len(batch["scopeSpans"][0]["spans"]) == LARGE_SPANS)
    statuses = [request(f"{ouro.url}/{path}/{TRACE}")[0] for path in ("tempo/api/v2/traces", "tempo/api/traces", "jaeger/api/traces")]
    story.check("another tenant does not find the trace", statuses == [200, 404, 404], statuses)


def check_jaeger(story: Story, ouro: Ouro) -> None:
    def answer(path: str, name: str = "data", /, **params: object) -> Json:
        return json.loads(get(ouro, f"/jaeger/api/{path}", **params))[name]

    def monitor(metric: str, service: str) -> Json:
        """Returns the last value of each operation, over ten minutes with its only span."""
        end_ms = START // 10**6 + 240_000
        found = answer(f"metrics/{metric}", "metrics", service=service, groupByOperation="true", quantile=1, endTs=end_ms, step=60_000)
        return {one["labels"][1]["value"]: round(one["metricPoints"][-1]["gaugeValue"]["doubleValue"], 3) for one in found}

    summaries = answer("v3/trace-summaries", "summaries", **{"query.serviceName": "web"})
    for what, got, want in [
        ("services", answer("v3/services", "services"), ["batch", "pay", "web"]),
        ("operations", answer("services/web/operations"), ["GET /cart", "POST"]),
        ("operations of a kind", answer("operations", service="web", spanKind="client"), [{"name": "POST", "spanKind": "client"}]),
        ("traces", [len(trace["spans"]) for trace in answer("traces", service="pay", tags='{"error":"true"}')], [3]),
        ("summaries", [(one["traceId"], one["spanCount"], one["errorSpanCount"]) for one in summaries], [(TRACE, 3, 1)]),
        ("dependencies", answer("dependencies"), [{"parent": "web", "child": "pay", "callCount": 1}]),
        ("rates of calls", monitor("calls", "web"), {"GET /cart": 0.002}),
        ("shares of errors", monitor("errors", "web") | monitor("errors", "pay"), {"GET /cart": 0, "charge": 1}),
        ("latencies", monitor("latencies", "pay"), {"charge": 8}),
    ]:
        story.check(f"Jaeger's API has {what}", got == want, got)


def check_logs_of_trace(story: Story, ouro: Ouro) -> None:
    """This is the query of Grafana's link from a span to its logs."""
    query = ('{service_name="web"} | label_format log_line_contains_trace_id=`{{ contains "ID" __line__ }}`'
             ' | log_line_contains_trace_id="true" OR trace_id="ID"').replace("ID", TRACE)
    streams = ask(f"{ouro.url}/loki/api/v1/query_range", {"query": query}, {"X-Scope-OrgID": TENANT})["result"]
    lines = sorted(value[1] for stream in streams for value in stream["values"])
    story.check("a trace leads to its lines", lines == ["in metadata", f"served {TRACE}"], lines)


def check_commands(story: Story, ouro: Ouro) -> None:
    for query, text in [("{status=error}", TRACE), (TRACE, "    pay  charge  [error: declined]"), (LARGE_TRACE, f"{LARGE_SPANS} spans"),
                        ("{status=error} | select(resource.service.name)", 'service.name="pay"'),
                        ("{} | rate() by (name)", '{name="step"}'), ('{service_name="web"} |= "in m"', "in metadata")]:
        output = ouro.client("query", query, tenant=TENANT)
        story.check(f"ouro query {query}", text in output, output[:1000])


def check_export(story: Story, ouro: Ouro) -> None:
    def spans_of(bodies: list[Json]) -> list[str]:
        scopes = [(one["resource"], scope) for body in bodies for one in body["resourceSpans"] for scope in one["scopeSpans"]]
        return sorted(json.dumps([resource, scope["scope"], one], sort_keys=True) for resource, scope in scopes for one in scope["spans"])

    def export(tenant: str) -> list[str]:
        return str(ouro.client("export", "--since", "1h", "--otlp", "-", tenant=tenant)).splitlines()

    for line in export(TENANT):
        push(ouro, "/otlp/v1/traces", "copy", line)
    story.check("an export can be pushed again, and loses nothing",
                spans_of([json.loads(line) for line in export("copy")]) == spans_of([spans_to_send()]))


def test_trace_queries() -> None:
    python = virtual_environment(*REQUIREMENTS)
    with Story("trace_queries") as story:
        ouro = story.ouro()
        push(ouro, "/otlp/v1/traces", TENANT, json.dumps(spans_to_send()))
        lines: list[list[object]] = [["served " + TRACE], ["in metadata", {"trace_id": TRACE}], ["other", {"span_id": TRACE}]]
        lines += [[f"served {number * 7**36:032x}"] for number in range(2000)]
        stream = {"stream": {"service_name": "web"}, "values": [[str(START + at), *line] for at, line in enumerate(lines)]}
        push(ouro, "/loki/api/v1/push", TENANT, json.dumps({"streams": [stream]}))
        check_streaming(story, ouro, python)
        check_logs_of_trace(story, ouro)
        ouro.flush()
        for check in (check_logs_of_trace, check_whole_traces, check_jaeger, check_commands, check_export):
            check(story, ouro)

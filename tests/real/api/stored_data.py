"""Pushes the logs, metrics and traces that the examples of the description ask for."""

import json
import struct
import time

from tests.real.api.checked_client import CheckedClient
from tests.real.queries.streamed import field, snappy

TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736"
LINE_COUNT = 40


def recent_seconds() -> range:
    now = int(time.time())
    return range(now - 15 * LINE_COUNT, now, 15)


def push_lines(api: CheckedClient) -> None:
    values = []
    for index, second in enumerate(recent_seconds()):
        line = {"level": "error" if index % 4 == 0 else "info", "msg": f"GET /cart/{index}", "status": 500 if index % 4 == 0 else 200}
        values.append([f"{second}000000000", json.dumps(line), {"trace_id": TRACE_ID}])
    api.call("POST /loki/api/v1/push", body={"streams": [{"stream": {"app": "web"}, "values": values}]})


def push_metrics(api: CheckedClient) -> None:
    points = [{"timeUnixNano": f"{second}000000000", "asDouble": index} for index, second in enumerate(recent_seconds())]
    points[-1]["exemplars"] = [points[-1] | {"traceId": TRACE_ID}]
    buckets = {"count": 3, "sum": 7, "positive": {"bucketCounts": [1, 2]}}
    metrics = [
        {"name": "http_requests", "sum": {"aggregationTemporality": 2, "isMonotonic": True, "dataPoints": points}},
        {"name": "latency", "exponentialHistogram": {"aggregationTemporality": 2, "dataPoints": [buckets]}},
    ]
    api.call("POST /v1/metrics", body={"resourceMetrics": [{"resource": resource("web"), "scopeMetrics": [{"metrics": metrics}]}]})


def push_trace(api: CheckedClient) -> None:
    """A failed request of `web` that calls `stock`."""
    start = (int(time.time()) - 120) * 10**9
    values = {"intValue": "500", "doubleValue": 0.5, "boolValue": True, "bytesValue": "AQI=", "arrayValue": {"values": []}}
    shared = {
        "traceId": TRACE_ID,
        "name": "GET /cart",
        "startTimeUnixNano": str(start),
        "endTimeUnixNano": str(start + 250_000_000),
        "attributes": [{"key": kind, "value": {kind: value}} for kind, value in values.items()],
        "events": [{"timeUnixNano": str(start), "name": "retry"}],
        "links": [{"traceId": "1" * 32, "spanId": "1" * 16}],
        "status": {"code": 2, "message": "out of stock"},
    }

    batches = []
    for index, (service, kind) in enumerate([("web", 2), ("web", 3), ("stock", 2)]):
        span = shared | {"spanId": f"{index + 1:016x}", "parentSpanId": f"{index:016x}" if index else "", "kind": kind}
        batches.append({"resource": resource(service), "scopeSpans": [{"scope": {"name": "flask"}, "spans": [span]}]})
    api.call("POST /v1/traces", body={"resourceSpans": batches})


def resource(service: str) -> dict:
    return {"attributes": [{"key": "service.name", "value": {"stringValue": service}}]}


def binary_examples() -> dict[str, bytes]:
    """Returns the bodies that a description cannot show, by the id of their operation."""
    now_ms = int(time.time() * 1000)
    series = field(1, field(1, b"__name__") + field(2, b"up")) + field(2, field(2, now_ms))
    selector = field(2, now_ms) + field(3, field(2, b"__name__") + field(3, b"http_requests_total"))
    return {
        "pushMetrics": snappy(field(1, series)),
        "readMetrics": snappy(field(1, selector)),
        "pushOtlpLogsByGrpc": grpc_frame(b""),
        "pushOtlpMetricsByGrpc": grpc_frame(b""),
        "pushOtlpSpansByGrpc": grpc_frame(b""),
        "searchTracesByGrpc": grpc_frame(b""),
        "listSpanTagsByGrpc": grpc_frame(b""),
        "listSpanTagsV1ByGrpc": grpc_frame(b""),
        "listSpanTagValuesByGrpc": grpc_frame(field(1, b"name")),
        "listSpanTagValuesV1ByGrpc": grpc_frame(field(1, b"name")),
        "querySpanMetricsByGrpc": grpc_frame(field(1, b"{} | rate()")),
        "querySpanMetricsInstantByGrpc": grpc_frame(field(1, b"{} | rate()")),
    }


def grpc_frame(message: bytes) -> bytes:
    return struct.pack(">BI", 0, len(message)) + message

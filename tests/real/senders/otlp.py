"""OpenTelemetry's SDK for Python sends metrics, logs and spans over HTTP and gRPC, and queries must return them.

Metrics are sent once as cumulative values, and once as deltas. Spans are also sent by
the exporter for Zipkin. agent/applications.py sends the same through the agent.
"""

import json
import os
import time
import urllib.parse
from pathlib import Path

from tests.real.harness import Failed, Story, ask, request, virtual_environment, wait_for
from tests.real.marks import mark

pytestmark = mark.otlp

# Later versions deprecate the module names for logs.
REQUIREMENTS = ("opentelemetry-sdk>=1.40,<1.46", "opentelemetry-exporter-otlp>=1.40,<1.46",
                "opentelemetry-exporter-zipkin-json>=1.40,<1.46")
SPAN_PROTOCOLS = ("http", "grpc", "zipkin")
LABELS = 'job="tests/shop",instance="i-1"'


def metrics(ouro, query, tenant):
    return ask(f"{ouro.url}/prometheus/api/v1/query", {"query": query}, {"X-Scope-OrgID": tenant})["result"]


def lines(ouro, query, tenant):
    form = {"query": query, "limit": 100, "direction": "forward", "start": time.time_ns() - 3600 * 10**9}
    streams = ask(f"{ouro.url}/loki/api/v1/query_range", form, {"X-Scope-OrgID": tenant})["result"]
    return sorted((value[1], stream["stream"]) for stream in streams for value in stream["values"])


def check_numbers(story, ouro, tenant, where, numbers):
    def number(query):
        found = metrics(ouro, query, tenant)
        return float(found[0]["value"][1]) if len(found) == 1 else None

    for query, want in numbers:
        got = wait_for(f"{query} of {tenant} {where}", lambda: (number(query),) if number(query) is not None else None)[0]
        story.check(f"{query} is {want} for {tenant} {where}", got == want, f"got {got}")


def check_deltas(story, ouro, tenant, where):
    def sum_of(series):
        return f"increase({series}[1h])"
    sizes = sum_of(f"size_bytes{{{LABELS}}}")
    check_numbers(story, ouro, tenant, where, [
        (sum_of(f'orders_total{{{LABELS},payment_kind="card"}}'), 7),
        (sum_of(f'orders_total{{{LABELS},payment_kind="cash"}}'), 2),
        (f'count_over_time(orders_total{{{LABELS},payment_kind="cash"}}[1h])', 2),
        (sum_of(f"latency_seconds_count{{{LABELS}}}"), 4),
        (sum_of(f'latency_seconds_bucket{{{LABELS},le="1"}}'), 2),
        (f"histogram_count({sizes})", 3),
        (f"histogram_sum({sizes})", 1110),
    ])


def check_answers(story, ouro, tenant, where):
    check_numbers(story, ouro, tenant, where, [
        (f'orders_total{{{LABELS},payment_kind="card"}}', 7),
        (f'orders_total{{{LABELS},payment_kind="cash"}}', 2),
        (f"queue_length{{{LABELS}}}", -1),
        (f"latency_seconds_count{{{LABELS}}}", 4),
        (f"latency_seconds_sum{{{LABELS}}}", 6.5),
        (f'latency_seconds_bucket{{{LABELS},le="1"}}', 2),
        (f'latency_seconds_bucket{{{LABELS},le="+Inf"}}', 4),
        (f"histogram_count(size_bytes{{{LABELS}}})", 3),
        (f"histogram_sum(size_bytes{{{LABELS}}})", 1110),
        (f'target_info{{{LABELS},deployment_flavour="green"}}', 1),
    ])

    found = lines(ouro, '{service_name="shop"}', tenant)
    story.check(f"there are two lines of {tenant} {where}", [line for line, _ in found] == ["it broke", "sold"], found)
    (_, broke), (_, sold) = found
    for labels, want in [(broke, {"detected_level": "error", "severity_text": "ERROR", "order_id": "5"}),
                         (sold, {"detected_level": "info", "scope_name": "shop.log", "service_namespace": "tests"})]:
        got = {name: labels.get(name) for name in want}
        story.check(f"the line has the labels {want} {where}", got == want, labels)


def ask_tempo(ouro, path, tenant):
    status, text = request(f"{ouro.url}/tempo/api/{path}", headers={"X-Scope-OrgID": tenant})
    if status != 200:
        raise Failed(f"{path} answered {status}: {text[:500]}")
    return json.loads(text)


def send_spans(story, python, protocol, url, tenant):
    sender = story.start(f"spans-{protocol}", python, "-B", "-W", "ignore::DeprecationWarning",
                         Path(__file__).parents[1] / "service/span_sender.py", protocol, url, tenant)
    code = sender.process.wait(60)
    story.check(f"the SDK sends spans by {protocol} without errors", code == 0 and not sender.output().strip(), sender.output())


def check_spans(story, ouro, protocol, tenant, where):
    root = '{resource.service.name="shop" && kind=server && span.http.route="/cart" && instrumentation:version="1.2"}'
    queries = [root + ' > {name="SELECT größe" && kind=client && status=error && statusMessage="timed out"}']
    if protocol == "zipkin":
        queries += ['{span.items="3"}', '{event:name=~".*exception.*"}']
    else:
        queries += ['{span.items=3 && span.share=0.5 && span.cached=false && span.sizes="m"}',
                    '{event.exception.type="TimeoutError" && link.why="retry"}']
    for query in queries:
        found = ask_tempo(ouro, f"search?q={urllib.parse.quote(query)}", tenant).get("traces", [])
        story.check(f"{query} finds the trace of {tenant} {where}", len(found) == 1, found)
    trace = ask_tempo(ouro, f"v2/traces/{found[0]['traceID']}", tenant)["trace"]
    names = sorted(span["name"] for resource in trace["resourceSpans"] for scope in resource["scopeSpans"] for span in scope["spans"])
    story.check(f"its id opens both spans {where}", names == ["GET /cart", "SELECT größe"], trace)


def test_otlp() -> None:
    story = Story("otlp")
    python = virtual_environment(*REQUIREMENTS)
    with story:
        ouro = story.ouro()
        checks = {"http": check_answers, "grpc": check_answers, "delta": check_deltas}
        for name in checks:
            preference = "delta" if name == "delta" else "cumulative"
            env = {**os.environ, "OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE": preference}
            sender = story.start(f"sender-{name}", python, "-B", "-W", "ignore::DeprecationWarning",
                                 Path(__file__).parents[1] / "service/otlp_sender.py",
                                 "grpc" if name == "grpc" else "http", ouro.url, f"real-otlp-{name}", env=env)
            code = sender.process.wait(60)
            text = sender.output()
            story.check(f"the SDK sends {name} without errors", code == 0 and not text.strip(), text)
        for protocol in SPAN_PROTOCOLS:
            send_spans(story, python, protocol, ouro.url, f"real-otlp-{protocol}")
        for where in ("from heads", "from segments"):
            for name, check in checks.items():
                check(story, ouro, f"real-otlp-{name}", where)
            for protocol in SPAN_PROTOCOLS:
                check_spans(story, ouro, protocol, f"real-otlp-{protocol}", where)
            ouro.flush()

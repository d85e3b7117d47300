"""Runs a folder of Alloy's files. OpenTelemetry's SDK and a second agent send to its receivers, and it probes the server."""

import gzip
import json
import subprocess
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

from tests.real.agent.process import Agent
from tests.real.harness import Ouro, Story, ask, free_ports, request, virtual_environment, wait_for
from tests.real.marks import mark
from tests.real.senders.otlp import REQUIREMENTS, ask_tempo, check_answers, check_spans, send_spans

pytestmark = mark.agent_alloy

WRITERS = """
loki.write "main" {
  endpoint {
    url       = "http://" + sys.env("SERVER") + "/loki/api/v1/push"
    tenant_id = "converted"
  }
}
prometheus.remote_write "main" {
  endpoint {
    url     = "http://" + sys.env("SERVER") + "/api/v1/push"
    headers = {"X-Scope-OrgID" = "converted"}
  }
  external_labels = {site = "berlin"}
}
"""
OTLP = """
otelcol.receiver.otlp "KIND" {
  KIND { endpoint = "127.0.0.1:PORT" }
  output {
    logs    = [otelcol.processor.batch.KIND.input, otelcol.processor.attributes.KIND.input]
    metrics = [otelcol.processor.batch.KIND.input, otelcol.processor.attributes.KIND.input]
    traces  = [otelcol.processor.attributes.KIND.input]
  }
}
otelcol.processor.batch "KIND" {
  output {
    logs    = [otelcol.exporter.otlphttp.KIND.input]
    metrics = [otelcol.exporter.otlphttp.KIND.input]
  }
}
otelcol.exporter.otlphttp "KIND" {
  client {
    endpoint = "http://" + sys.env("SERVER") + "/otlp"
    auth     = otelcol.auth.headers.KIND.handler
  }
}
otelcol.auth.headers "KIND" {
  header {
    key   = "X-Scope-OrgID"
    value = "otlp-KIND"
  }
}
otelcol.processor.attributes "KIND" {
  action {
    action = "insert"
    key    = "via"
    value  = "KIND"
  }
  output {
    logs    = [otelcol.exporter.loki.KIND.input]
    metrics = [otelcol.exporter.prometheus.KIND.input]
    traces  = [otelcol.exporter.otlp.KIND.input]
  }
}
otelcol.exporter.otlp "KIND" {
  client {
    endpoint = sys.env("SERVER")
    headers  = {"X-Scope-OrgID" = "otlp-KIND"}
    tls { insecure = true }
  }
}
otelcol.exporter.prometheus "KIND" { forward_to = [prometheus.remote_write.main.receiver] }
otelcol.exporter.loki "KIND" { forward_to = [loki.process.KIND.receiver] }
loki.process "KIND" {
  stage.drop { expression = "sold" }
  forward_to = [loki.write.main.receiver]
}
"""
PUSHES_AND_PROBES = """
loki.source.api "relay" {
  http {
    listen_address = "127.0.0.1"
    listen_port    = PORT
  }
  labels     = {via = "relay"}
  forward_to = [loki.write.main.receiver]
}
prometheus.exporter.blackbox "web" {
  config_file = "modules.yml"
  targets     = [
    {name = "ready", address = sys.env("SERVER") + "/ready"},
    {name = "teapot", address = sys.env("SERVER") + "/ready", module = "teapot"},
    {name = "port", address = sys.env("SERVER"), module = "port"},
  ]
}
prometheus.scrape "web" {
  targets         = prometheus.exporter.blackbox.web.targets
  scrape_interval = "2s"
  scrape_timeout  = "2s"
  forward_to      = [prometheus.remote_write.main.receiver]
}
"""
SENDER = """
local.file_match "app" { path_targets = [{__path__ = sys.env("LOGS") + "/*.txt"}] }
discovery.relabel "app" {
  targets = local.file_match.app.targets
  rule {
    source_labels = ["__path__"]
    regex         = ".*/(.+).txt"
    target_label  = "app"
  }
}
loki.source.file "app" {
  targets    = discovery.relabel.app.output
  forward_to = [loki.write.relay.receiver]
}
loki.write "relay" {
  endpoint {
    url       = "http://" + sys.env("RELAY") + "/loki/api/v1/push"
    tenant_id = "shop"
  }
}
"""
CREDENTIALS = """
otelcol.receiver.otlp "all" {
  http { endpoint = sys.env("LISTEN") }
  output { traces = [otelcol.processor.memory_limiter.all.input] }
}
otelcol.processor.memory_limiter "all" {
  check_interval = "1s"
  limit          = "1GiB"
  output { traces = [otelcol.processor.resourcedetection.all.input] }
}
otelcol.processor.resourcedetection "all" {
  detectors = ["system"]
  output { traces = [otelcol.processor.transform.all.input] }
}
otelcol.processor.transform "all" {
  trace_statements {
    context    = "resource"
    statements = [`delete_key(attributes, "os.type")`]
  }
  output { traces = [otelcol.exporter.otlphttp.basic.input, otelcol.exporter.otlphttp.bearer.input] }
}
otelcol.auth.basic "all" {
  username = "u"
  password = "p"
}
otelcol.auth.bearer "all" { token = "t" }
"""
EXPORTER = """
otelcol.exporter.otlphttp "KIND" {
  client {
    endpoint = sys.env("STORE")
    auth     = otelcol.auth.KIND.all.handler
  }
}
"""
MODULES = """
modules:
  http_2xx: {prober: http, http: {headers: {Accept: text/plain}}}
  teapot: {prober: http, http: {valid_status_codes: [418]}}
  port: {prober: tcp}
"""


def expect_series(story: Story, ouro: Ouro, query: str) -> None:
    url = f"{ouro.url}/prometheus/api/v1/query"
    found = wait_for(query, lambda: ask(url, {"query": query}, {"X-Scope-OrgID": "converted"})["result"])
    story.check(query, len(found) == 1, found)


def wait_for_lines(ouro: Ouro, query: str, tenant: str) -> list[Any]:
    url = f"{ouro.url}/loki/api/v1/query_range"
    streams = wait_for(query, lambda: ask(url, {"query": query}, {"X-Scope-OrgID": tenant})["result"])
    return [entry[1] for stream in streams for entry in stream["values"]]


def check_converted(story: Story, ouro: Ouro, kind: str) -> None:
    labels = f'job="tests/shop", instance="i-1", otel_scope_name="shop.metrics", site="berlin", via="{kind}"'
    expect_series(story, ouro, f"sum(orders_total{{{labels}}}) == 9")
    expect_series(story, ouro, f'latency_seconds_bucket{{{labels}, le="1"}} == 2')
    expect_series(story, ouro, f"histogram_sum(size_bytes{{{labels}}}) == 1110")

    lines = wait_for_lines(ouro, f'{{exporter="OTLP", job="tests/shop"}} | json | attributes_via="{kind}"', "converted")
    found = [(record["body"], record["attributes"]) for record in map(json.loads, lines)]
    story.check("records are JSON, and pass the stages", found == [("it broke", {"order.id": 5, "via": kind})], lines)


def check_credentials(story: Story, python: Path) -> None:
    bodies: dict[str, bytes] = {}

    class BusyStore(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            bodies[self.headers["Authorization"]] = gzip.decompress(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response_only(503)
            self.end_headers()

    listen_port, store_port = free_ports(2)
    config = story.write("credentials.alloy", CREDENTIALS + EXPORTER.replace("KIND", "basic") + EXPORTER.replace("KIND", "bearer"))
    env = {"LISTEN": f"127.0.0.1:{listen_port}", "STORE": f"http://127.0.0.1:{store_port}"}
    with HTTPServer(("127.0.0.1", store_port), BusyStore) as store:
        def has_both() -> bool:
            store.handle_request()
            return len(bodies) == 2

        store.timeout = 1
        agent = Agent(story, "--alloy", config, name="credentials", env=env)
        send_spans(story, python, "http", f"http://{env['LISTEN']}", "unused")
        wait_for("both exporters", has_both)
        agent.kill()
    story.check("each exporter has its credentials", sorted(bodies) == ["Basic dTpw", "Bearer t"], list(bodies))
    story.check("the processors run in order", all(b"host.name" in body and b"os.type" not in body for body in bodies.values()))


def test_alloy_receivers() -> None:
    python = virtual_environment(*REQUIREMENTS)
    with Story("agent-alloy-receivers") as story:
        ouro = story.ouro()
        ports = dict(zip(["http", "grpc"], free_ports(2), strict=True))
        (story.folder / "alloy").mkdir()
        story.write("alloy/writers.alloy", WRITERS)
        for kind, port in ports.items():
            story.write(f"alloy/{kind}.alloy", OTLP.replace("KIND", kind).replace("PORT", str(port)))
        agent = Agent(story, "--alloy", story.folder / "alloy", env={"SERVER": ouro.listen})

        [push_port] = free_ports(1)
        story.write("modules.yml", MODULES)
        story.write("alloy/more.alloy", PUSHES_AND_PROBES.replace("PORT", str(push_port)))
        changed = story.folder / "alloy/http.alloy"
        changed.write_text(changed.read_text().replace('"insert"', '"upsert"'))
        status, text = request(f"{agent.url}/-/reload", method="POST")
        story.check("a reload takes a new and a changed file", status == 200, text)

        for kind, port in ports.items():
            url = f"http://127.0.0.1:{port}"
            sender = Path(__file__).parents[1] / "service/otlp_sender.py"
            subprocess.run([python, "-B", "-W", "ignore", sender, kind, url, "unused"], check=True, timeout=60)
            send_spans(story, python, kind, url, "unused")
        wait_for("empty queues", lambda: not any(queue["rows"] for queue in agent.status()["queues"]))
        for kind in ports:
            check_converted(story, ouro, kind)
            check_answers(story, ouro, f"otlp-{kind}", "as OTLP")
            check_spans(story, ouro, kind, f"otlp-{kind}", "as OTLP")
            story.check("spans get the attribute", ask_tempo(ouro, f"search?tags=via%3D{kind}", f"otlp-{kind}").get("traces"))

        for name, success in [("ready", 1), ("teapot", 0), ("port", 1)]:
            expect_series(story, ouro, f'probe_success{{job="integrations/blackbox/{name}"}} == {success} and up == 1')

        log = story.write("cart.txt", "relayed\n")
        env = {"LOGS": str(story.folder), "RELAY": f"127.0.0.1:{push_port}"}
        Agent(story, "--alloy", story.write("sender.alloy", SENDER), "--alloy-storage", story.folder, name="sender", env=env)
        lines = wait_for_lines(ouro, f'{{via="relay", app="cart", filename="{log}"}}', "shop")
        story.check("a push keeps its tenant, and the label from its file's path", lines == ["relayed"], lines)
        agent.stop()
        check_credentials(story, python)

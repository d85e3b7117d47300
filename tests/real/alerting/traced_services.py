"""Three services in Python and Node.js send only spans. A bank that they depend on hangs, and a shipped alert must fire for each.

Traefik begins each trace and reports to another tenant, so the services' traces have no root. The test takes about
seven minutes, because the rule waits for five.
"""

import json
import os
import socket
import threading
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from tests.real.agent.applications import install_traefik
from tests.real.harness import Ouro, Story, ask, free_ports, install, node_modules, repeating, request, virtual_environment, wait_for
from tests.real.marks import mark

pytestmark = [mark.traced_services, mark.needs("micromamba")]

SOURCES = Path(__file__).resolve().parents[1] / "service/traced"
TENANT = "shop"
PROXY_TENANT = "platform"
HEADERS = {"X-Scope-OrgID": TENANT}
REQUIREMENTS = ("flask>=3,<4", "celery[redis]>=5.5,<6", "opentelemetry-distro==0.66b2", "opentelemetry-exporter-otlp-proto-http==1.45.2",
                *(f"opentelemetry-instrumentation-{name}==0.66b2" for name in ("celery", "flask", "requests", "sqlite3")))
NODE_PACKAGES = ("@opentelemetry/sdk-node@0.303.0", "@opentelemetry/instrumentation-http@0.303.0",
                 "@opentelemetry/instrumentation-undici@0.37.0")
ROUTES = """
http:
  routers: {{shop: {{rule: "PathPrefix(`/`)", service: shop}}}}
  services: {{shop: {{loadBalancer: {{servers: [{{url: "http://127.0.0.1:{port}"}}]}}}}}}
"""
VISITS = (("GET", "/products/1"), ("GET", "/products/2"), ("POST", "/orders"), ("POST", "/returns"))
ALERTS = {("ApplicationErrorRateHigh", "shop"), ("ApplicationErrorRateHigh", "payments"), ("ApplicationTasksFailing", "refunds")}
CALLS = {("shop", "payments"), ("shop", "refunds"), ("refunds", "payments")}


class Bank(BaseHTTPRequestHandler):
    hangs = False

    def do_GET(self) -> None:
        if self.hangs and self.path == "/balance":
            # Returns when the caller gives up.
            self.rfile.read()
        else:
            self.send_response_only(204)
            self.end_headers()


def start_services(story: Story, ouro: Ouro) -> int:
    """Returns the port of the shop."""
    install({"redis-server": "redis-server"})
    programs = virtual_environment(*REQUIREMENTS).absolute().parent
    modules = node_modules(*NODE_PACKAGES).absolute()

    bank = ThreadingHTTPServer(("127.0.0.1", 0), Bank)
    threading.Thread(target=bank.serve_forever, daemon=True).start()
    shop, payments, redis = free_ports(3)
    story.start("redis", "redis-server", "--bind", "127.0.0.1", "--port", redis, "--save", "")

    env = {
        "PATH": f"{programs}:{os.environ['PATH']}", "PYTHONPATH": str(SOURCES), "PYTHONDONTWRITEBYTECODE": "1", "NODE_PATH": str(modules),
        "PORT": str(payments), "PAYMENTS_URL": f"http://127.0.0.1:{payments}",
        "BANK_URL": f"http://127.0.0.1:{bank.server_port}", "BROKER_URL": f"redis://127.0.0.1:{redis}",
        "OTEL_EXPORTER_OTLP_ENDPOINT": ouro.url, "OTEL_EXPORTER_OTLP_PROTOCOL": "http/protobuf",
        "OTEL_EXPORTER_OTLP_HEADERS": f"x-scope-orgid={TENANT}",
        "OTEL_METRICS_EXPORTER": "none", "OTEL_LOGS_EXPORTER": "none", "OTEL_NODE_RESOURCE_DETECTORS": "env",
    }
    for name, command, port in (
        ("payments", ["node", str(SOURCES / "payments.cjs")], payments),
        ("refunds", "opentelemetry-instrument celery --app shop:queue worker --pool threads --concurrency 32".split(), None),
        ("shop", f"opentelemetry-instrument flask --app shop run --host 127.0.0.1 --port {shop}".split(), shop),
    ):
        child = story.start(name, *command, env=env | {"OTEL_SERVICE_NAME": name})
        if port:
            story.ready(child, name, lambda: socket.create_connection(("127.0.0.1", port)))
    return shop


def start_traefik(story: Story, ouro: Ouro, shop_port: int) -> str:
    """Returns its address."""
    program = install_traefik()
    [port] = free_ports(1)
    routes = story.write("routes.yaml", ROUTES.format(port=shop_port))
    traefik = story.start("traefik", program, "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false",
                          f"--entrypoints.web.address=127.0.0.1:{port}", f"--providers.file.filename={routes}",
                          f"--tracing.otlp.http.endpoint={ouro.url}/v1/traces", f"--tracing.otlp.http.headers.X-Scope-OrgID={PROXY_TENANT}",
                          # With the variables of a pod, it would ask Kubernetes for attributes.
                          env={"USER": "traefik"})
    url = f"http://127.0.0.1:{port}"
    story.ready(traefik, "Traefik's route", lambda: request(f"{url}/products/1")[0] == 200)
    return url


def find_calls(ouro: Ouro, metric: str) -> set[tuple[str, str]]:
    result = ask(f"{ouro.url}/prometheus/api/v1/query", {"query": f"increase({metric}[5m]) >= 20"}, HEADERS)["result"]
    return {(series["metric"]["client"], series["metric"]["server"]) for series in result}


def find_firing_alerts(ouro: Ouro) -> set[tuple[str, str]]:
    alerts = ask(f"{ouro.url}/prometheus/api/v1/alerts", None, HEADERS)["alerts"]
    return {(alert["labels"]["alertname"], alert["labels"]["job"]) for alert in alerts if alert["state"] == "firing"}


def check_traces(story: Story, ouro: Ouro) -> None:
    def search(tenant: str, query: str) -> list[dict]:
        # The newest traces may still lack spans.
        now = int(time.time())
        form = urllib.parse.urlencode({"q": query, "start": now - 3600, "end": now - 60})
        return json.loads(request(f"{ouro.url}/tempo/api/search?{form}", headers={"X-Scope-OrgID": tenant})[1]).get("traces", [])

    found = search(TENANT, '{name = "POST /orders"} >> {resource.service.name = "payments" && kind = client && duration > 9s}')
    names = {trace.get("rootTraceName") for trace in found}
    story.check("the hanging call is found below its request, which names the trace", names == {"POST /orders"}, names)

    [of_proxy] = search(PROXY_TENANT, f'{{trace:id = "{found[0]["traceID"]}"}}')
    services = [set(trace["serviceStats"]) for trace in (found[0], of_proxy)]
    story.check("each tenant has only its own part of the trace", services == [{"shop", "payments"}, {"traefik"}], services)


def test_traced_services() -> None:
    with Story("traced_services") as story:
        ouro = story.ouro("--config", story.write("ouro.yaml", json.dumps({"tenants": {TENANT: {"rules": {"shipped": ["application"]}}}})))
        url = start_traefik(story, ouro, start_services(story, ouro))

        def visit() -> None:
            for method, path in VISITS:
                visitors.submit(request, url + path, method=method)

        with ThreadPoolExecutor(32) as visitors, repeating(visit):
            wait_for("the service graph", lambda: find_calls(ouro, "traces_service_graph_request_total") >= CALLS, 120)
            failed = find_calls(ouro, "traces_service_graph_request_failed_total")
            story.check("the service graph has the calls, and they succeed", not failed, failed)

            Bank.hangs = True
            wait_for("an alert for each service", lambda: find_firing_alerts(ouro) >= ALERTS, 600)
            failed = find_calls(ouro, "traces_service_graph_request_failed_total")
            story.check("a shipped alert fires for each service, and the graph has the failures", failed >= CALLS, failed)
            check_traces(story, ouro)

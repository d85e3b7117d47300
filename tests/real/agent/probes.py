"""Debian's blackbox exporter and the agent probe the same servers, and must report the same values."""

import contextlib
import json
import re
import ssl
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlencode

from tests.real.agent.process import Agent
from tests.real.harness import Story, ask, free_ports, install, request, wait_for
from tests.real.marks import mark

pytestmark = mark.agent_probes

TENANT = {"X-Scope-OrgID": "shop"}


def start_https(story: Story, port: int) -> Path:
    """Returns the server's certificate, which expires in five days."""
    certificate = story.folder / "tls.crt"
    key = story.folder / "tls.key"
    create = "openssl req -x509 -newkey rsa:2048 -nodes -days 5 -subj /CN=shop -addext subjectAltName=IP:127.0.0.1".split()
    subprocess.run([*create, "-keyout", key, "-out", certificate], check=True, capture_output=True)

    class Page(BaseHTTPRequestHandler):
        """States no length, and has the same body for every client."""

        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b"Welcome to the shop\n")

        def finish(self) -> None:
            super().finish()
            # Without a length, only the end of TLS shows that the body is whole.
            with contextlib.suppress(OSError):
                self.connection.unwrap()

        def log_message(self, format: str, *args: object) -> None:
            pass

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server = ThreadingHTTPServer(("127.0.0.1", port), Page)
    # A probe of TCP sends nothing, so the handshake must not hold up the thread that accepts.
    server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    server.handle_error = lambda request, client_address: None  # type: ignore[method-assign]
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return certificate


def start_exporter(story: Story, port: int, tls: dict[str, str]) -> str:
    http = {"prober": "http", "http": {"tls_config": tls}}
    modules = {"http": http, "https": http, "tcp": {"prober": "tcp"}, "tls": {"prober": "tcp", "tcp": {"tls": True, "tls_config": tls}}}
    config = story.write("blackbox.yml", json.dumps({"modules": modules}))
    exporter = story.start("blackbox", "prometheus-blackbox-exporter", f"--config.file={config}", f"--web.listen-address=127.0.0.1:{port}")
    url = f"http://127.0.0.1:{port}"
    story.ready(exporter, "the exporter", lambda: request(url)[0] == 200)
    return url


def start_site(port: int) -> list[str]:
    """Returns its access log, which has no user agents. Its redirect drops the query."""
    lines: list[str] = []

    class Site(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200 if self.path.startswith("/en/") else 302)
            self.send_header("Location", "/en/")
            self.end_headers()

        def log_message(self, format: str, *args: object) -> None:
            lines.append(f"127.0.0.1 - - [{self.log_date_time_string()}] {format % args}")

    threading.Thread(target=HTTPServer(("127.0.0.1", port), Site).serve_forever, daemon=True).start()
    return lines


def check_access_log(story: Story, ouro: str, lines: list[str]) -> None:
    wait_for("a probe and its redirect", lambda: len(lines) >= 2)
    streams = [{"stream": {"job": "site"}, "values": [[str(time.time_ns()), line] for line in lines[:2]]}]
    headers = {"Content-Type": "application/json"} | TENANT
    request(f"{ouro}/loki/api/v1/push", headers=headers, body=json.dumps({"streams": streams}).encode())
    query = {"query": 'sum by (line_kind) (count_over_time({job="site"} | classify [1h]))'}
    series = wait_for("the access log", lambda: ask(f"{ouro}/loki/api/v1/query", query, TENANT)["result"])
    kinds = [one["metric"]["line_kind"] for one in series]
    story.check("a log without user agents shows the probes as checks", kinds == ["check"], f"{kinds} for {lines[:2]}")


def compare(story: Story, ouro: str, exporter: str, target: str) -> None:
    # The exporter has no counterpart of these. A trial follows a refusal, which the probe's mark may have caused.
    query = {"query": f'{{instance="{target}", __name__!~"probe_failure_info|probe_http_trial_.+"}}'}
    series = wait_for(target, lambda: ask(f"{ouro}/prometheus/api/v1/query", query, TENANT)["result"])
    ours = {one["metric"]["__name__"]: float(one["value"][1]) for one in series}

    scheme, _, address = target.partition("://")
    parameters = urlencode({"module": scheme, "target": target if scheme.startswith("http") else address})
    theirs = {name: float(value) for name, value in re.findall(r"(?m)^(\w+) (\S+)$", request(f"{exporter}/probe?{parameters}")[1])}
    different = [name for name in ours if name not in theirs or (ours[name] != theirs[name] and not name.endswith("_seconds"))]
    missing = {"probe_success", "probe_http_status_code", "probe_ssl_earliest_cert_expiry"} & theirs.keys() - ours.keys()
    story.check(f"{target} has the same {len(ours)} metrics", not different and not missing, f"{ours} instead of {theirs}")


def test_probes() -> None:
    with Story("agent_probes") as story:
        install({name: name for name in ("openssl", "prometheus-blackbox-exporter")})
        https_port, exporter_port, closed_port, site_port = free_ports(4)
        tls = {"ca_file": str(start_https(story, https_port))}
        exporter = start_exporter(story, exporter_port, tls)
        access_log = start_site(site_port)
        ouro = story.ouro().url

        # Without a target, the exporter responds with 400.
        targets = [f"{exporter}/-/healthy", f"{exporter}/probe"]
        targets += [f"{scheme}://127.0.0.1:{port}" for port in (https_port, closed_port) for scheme in ("https", "tcp", "tls")]
        probes = [{"targets": targets, "interval": "1s", "timeout": "30s", "tls_config": tls},
                  {"targets": [f"http://127.0.0.1:{site_port}/?a=b"], "interval": "1s", "timeout": "30s"}]
        Agent(story, "--config", story.write("agent.yaml", json.dumps({"address": ouro, "tenant": "shop", "probes": probes})))
        for target in targets:
            compare(story, ouro, exporter, target)
        check_access_log(story, ouro, access_log)
        for sentence in ("fails: status 400", "fails: connection refused", "expires in 5 days"):
            wait_for(f"Home to say {sentence!r}", lambda: sentence in request(f"{ouro}/api/v1/ouro/overview", headers=TENANT)[1])

"""Measures how Ouro and Alertmanager notify a webhook of many alerts, one after the other.

    python3 -m loadtest alerting.alerts [--ouro target/release/ouro] [--alerts 5000] [--groups 200] [--batch 500] [--tenants 1]

The alerts are posted in batches, posted again unchanged, left alone, and resolved. The CPU time of each phase is that of the
whole process. Times run from the first post to the last delivery, and include a `group_wait` or `group_interval` of 5 s.
Tenants have equal shares of the groups; Alertmanager tells them apart by a label.
Exits with 1 if a notification is missing.
"""

import argparse
import json
import shutil
import tempfile
import threading
import time
from collections.abc import Callable
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from loadtest.server import LoadtestError, Server, free_port

WAIT_SECONDS = 5
IDLE_SECONDS = 10
# Ouro saves its log within a second of a delivery, which belongs to the phase.
SETTLE_SECONDS = 1.5
TIMEOUT_SECONDS = 300
ALERTMANAGER = "prometheus-alertmanager"


class Webhook(ThreadingHTTPServer):
    """Remembers the fingerprints of the alerts that it was told of, by their status."""

    request_queue_size = 1024

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), WebhookHandler)
        self.changed = threading.Condition()
        self.told: dict[str, set[str]] = {"firing": set(), "resolved": set()}
        self.deliveries = 0
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def wait_for(self, status: str, count: int) -> None:
        with self.changed:
            if not self.changed.wait_for(lambda: len(self.told[status]) == count, TIMEOUT_SECONDS):
                raise LoadtestError(f"only {len(self.told[status])} of {count} alerts were notified as {status}")


class WebhookHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Webhook

    def do_POST(self) -> None:
        alerts = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["alerts"]
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()
        with self.server.changed:
            self.server.deliveries += 1
            for alert in alerts:
                self.server.told[alert["status"]].add(alert["fingerprint"])
            self.server.changed.notify_all()

    def log_message(self, format: str, *args: Any) -> None:
        pass


def write_config(file: Path, webhook: Webhook) -> None:
    wait = f"{WAIT_SECONDS}s"
    file.write_text(json.dumps({
        "route": {"receiver": "hook", "group_by": ["tenant", "service"], "group_wait": wait, "group_interval": wait},
        "receivers": [{"name": "hook", "webhook_configs": [{"url": f"http://127.0.0.1:{webhook.server_port}/"}]}],
        "inhibit_rules": [{"source_matchers": ["severity=critical"], "target_matchers": ["severity=info"], "equal": ["service"]}],
    }))


def start_ouro(program: str, folder: Path, config: Path, alerts: int) -> Server:
    port, file = free_port(), folder / "ouro.yaml"
    limits = {"notifications": {"max_alerts": alerts, "max_per_minute": 2 * alerts}}
    file.write_text(json.dumps({"data": f"{folder}/data", "ruler": {"notifications": {"file": str(config)}}, "limits": limits}))
    return Server([program, f"--config={file}", f"--listen=127.0.0.1:{port}"], port, folder / "ouro.log")


def start_alertmanager(folder: Path, config: Path) -> Server:
    port = free_port()
    command = [ALERTMANAGER, f"--config.file={config}", f"--storage.path={folder}/alertmanager",
               f"--web.listen-address=127.0.0.1:{port}", "--cluster.listen-address="]
    return Server(command, port, folder / "alertmanager.log", "/-/ready")


def post_alerts(server: Server, args: argparse.Namespace, are_resolved: bool = False) -> None:
    """Consecutive alerts belong to different groups."""
    end = {"endsAt": datetime.now(UTC).isoformat()} if are_resolved else {}
    by_tenant: dict[str, list[Any]] = {}
    for number in range(args.alerts):
        group = number % args.groups
        tenant = f"team-{group % args.tenants}"
        labels = {"alertname": "InstanceDown", "tenant": tenant, "service": f"service-{group}", "instance": f"host-{number}:9100",
                  "severity": "warning" if number % 10 else "critical"}
        by_tenant.setdefault(tenant, []).append({"labels": labels, "annotations": {"summary": f"host-{number} is down"}} | end)
    for tenant, alerts in by_tenant.items():
        server.headers = {"X-Scope-OrgID": tenant, "Content-Type": "application/json"}
        for first in range(0, len(alerts), args.batch):
            server.send("/api/v2/alerts", json.dumps(alerts[first:first + args.batch]).encode())


def measure(server: Server, *steps: Callable[[], None]) -> tuple[float, float]:
    """Returns the CPU seconds and the elapsed seconds."""
    cpu, begun = server.cpu(), time.monotonic()
    for step in steps:
        step()
    elapsed = time.monotonic() - begun
    time.sleep(SETTLE_SECONDS)
    return server.cpu() - cpu, elapsed


def report(name: str, server: Server, webhook: Webhook, args: argparse.Namespace) -> None:
    """Runs all phases, and prints a row of the table."""
    server.wait_until_idle(quiet_seconds=2)
    fire_cpu, fire_seconds = measure(server, lambda: post_alerts(server, args), lambda: webhook.wait_for("firing", args.alerts))
    repost_cpu, _ = measure(server, lambda: post_alerts(server, args))
    idle_cpu, _ = measure(server, lambda: time.sleep(IDLE_SECONDS - SETTLE_SECONDS))
    resolve_cpu, _ = measure(server, lambda: post_alerts(server, args, True), lambda: webhook.wait_for("resolved", args.alerts))
    print(f"| {name} | {fire_cpu:.2f} | {fire_seconds:.1f} | {repost_cpu:.2f} | {idle_cpu:.2f} | {resolve_cpu:.2f} "
          f"| {webhook.deliveries} | {server.memory('VmHWM'):.0f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--ouro", default="target/release/ouro")
    parser.add_argument("--alerts", type=int, default=5000)
    parser.add_argument("--groups", type=int, default=200)
    parser.add_argument("--batch", type=int, default=500, help="alerts in a request")
    parser.add_argument("--tenants", type=int, default=1)
    args = parser.parse_args()
    if not all(map(shutil.which, [args.ouro, ALERTMANAGER])):
        raise LoadtestError(f"needs {args.ouro} and {ALERTMANAGER}")
    scratch = Path(tempfile.mkdtemp())
    config = scratch / "alertmanager.yml"
    print(f"| System | Notify, CPU s | Last delivery, s | Post again, CPU s | {IDLE_SECONDS} s idle, CPU s | Resolve, CPU s "
          "| Deliveries | Peak MiB |\n" + "|---" * 8 + "|")
    for name in ("Ouro", "Alertmanager"):
        with Webhook() as webhook:
            write_config(config, webhook)
            server = start_ouro(args.ouro, scratch, config, args.alerts) if name == "Ouro" else start_alertmanager(scratch, config)
            try:
                report(name, server, webhook, args)
            finally:
                server.kill()
                webhook.shutdown()
    shutil.rmtree(scratch)


if __name__ == "__main__":
    main()

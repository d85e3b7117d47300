"""Gives each tenant a rule that raises a new alert every few seconds, and receives their notifications."""

import json
import socket
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.kubernetes.addresses import url_host
from tests.kubernetes.cluster_release import ClusterRelease
from tests.kubernetes.commands import wait_for
from tests.kubernetes.line_writer import TENANTS

PERIOD_SECONDS = 5
# The label `time` says when the rule ran. The selector makes it read from the ingesters.
RULE = {"alert": "Probe", "expr": 'count_values("time", floor(vector(time()))) unless on () up'}


class AlertProbe:
    """Adds to the values of a release that is not installed yet."""

    def __init__(self, release: ClusterRelease, host: str) -> None:
        # By tenant, when the newest alert was raised that has arrived.
        self.newest = dict.fromkeys(TENANTS, 0.0)
        newest = self.newest

        class Webhook(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                for alert in json.loads(self.rfile.read(int(self.headers["Content-Length"])))["alerts"]:
                    tenant = alert["labels"]["tenant"]
                    if alert["labels"]["alertname"] == "Probe":
                        newest[tenant] = max(newest[tenant], float(alert["labels"]["time"]))
                self.send_response(204)
                self.end_headers()

            def log_message(self, *_: object) -> None:
                pass

        class Server(ThreadingHTTPServer):
            address_family = socket.AF_INET6 if ":" in host else socket.AF_INET

        self.server = Server((host, 0), Webhook)
        webhook = {"url": f"http://{url_host(host)}:{self.server.server_port}/", "send_resolved": False}
        route = {"receiver": "probe", "group_by": ["..."], "group_wait": "0s"}
        config = {"route": route, "receivers": [{"name": "probe", "webhook_configs": [webhook]}]}
        release.kubectl("create secret generic ouro-notifications", f"--from-literal=alertmanager.yml={json.dumps(config)}")
        release.values["ruler"] = {
            "pod": {"secrets": ["ouro-notifications"]},
            "settings": {"ruler": {"notifications": {"file": "/secrets/ouro-notifications/alertmanager.yml"}}},
            "rules": {tenant: [{"name": "probe", "interval": f"{PERIOD_SECONDS}s", "rules": [RULE]}] for tenant in TENANTS},
        }

    def __enter__(self) -> "AlertProbe":
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.server.shutdown()
        self.server.server_close()

    def wait_for_alerts(self) -> float:
        """Waits until each tenant was notified of an alert that was raised after this call. Returns the seconds."""
        begun = time.time()
        wait_for("a new alert of each tenant", lambda: min(self.newest.values()) > begun)
        return time.time() - begun

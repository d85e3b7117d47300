"""Starts Ouro, or Prometheus with Alertmanager, with the rules and routes in `alerting`."""

import dataclasses
import json
import shutil
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from string import Template
from typing import Any

from tests.real.harness import Failed, Story, free_ports, request

FIXTURES = Path(__file__).resolve().parent / "fixtures"
TENANT = "team"


class MockReceivers:
    """Stands in for webhooks, Slack and PagerDuty. Keeps the bodies by path, with some of their headers."""

    def __init__(self) -> None:
        received: dict[str, list[Any]] = {name: [] for name in ("default", "platform", "chat", "pager")}

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"])).decode().replace(url, "MOCK")
                headers = {name: self.headers[name] for name in ("Authorization", "Content-Type")}
                received[self.path[1:]].append(json.loads(body) | headers)
                self.send_response(200)
                self.end_headers()
                self.wfile.write(b"ok")

            def log_message(self, format: str, *args: Any) -> None:
                pass

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        url = f"http://127.0.0.1:{server.server_port}"
        self.received = received
        self.config = Template((FIXTURES / "alertmanager.yml").read_text()).safe_substitute(MOCK=url, FIXTURES=FIXTURES)
        threading.Thread(target=server.serve_forever, daemon=True).start()


@dataclasses.dataclass
class AlertSystem:
    name: str
    prometheus_url: str
    alertmanager_url: str
    received: dict[str, list[Any]]
    token: str = "unused"

    @property
    def headers(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.token}"}

    def amtool(self, *args: str) -> str:
        url = self.alertmanager_url.replace("://", f"://amtool:{self.token}@")
        done = subprocess.run(["amtool", f"--alertmanager.url={url}", *args], capture_output=True, text=True, timeout=60)
        if done.returncode != 0:
            raise Failed(f"amtool {args} against {self.name}: {done.stderr}")
        return done.stdout.strip()

    def amtool_json(self, *args: str) -> Any:
        return json.loads(self.amtool(*args, "--output=json"))


def start_reference(story: Story) -> AlertSystem:
    def start(program: str, config: str, *args: str) -> str:
        address = f"127.0.0.1:{free_ports(1)[0]}"
        child = story.start(program, program, f"--config.file={story.write(f'{program}.yml', config)}",
                            f"--web.listen-address={address}", *args)
        story.ready(child, program, lambda: request(f"http://{address}/-/ready")[0] == 200)
        return address

    mock = MockReceivers()
    manager = start("prometheus-alertmanager", mock.config, "--storage.path=alertmanager", "--cluster.listen-address=")
    config = {"global": {"external_labels": {"tenant": TENANT}}, "rule_files": [str(FIXTURES / "rules.yaml")],
              "alerting": {"alertmanagers": [{"static_configs": [{"targets": [manager]}]}]}}
    # A resolved alert that is sent again would return to its group, at a time that depends on the machine's speed.
    address = start("prometheus", json.dumps(config), "--storage.tsdb.path=tsdb", "--web.enable-remote-write-receiver",
                    "--rules.alert.resend-delay=1h")
    story.ready(story.children[-1], "discovery", lambda: manager in request(f"http://{address}/api/v1/alertmanagers")[1])
    return AlertSystem("Alertmanager", f"http://{address}", f"http://{manager}", mock.received)


def start_ouro(story: Story) -> AlertSystem:
    mock, folder = MockReceivers(), story.folder / "rules" / TENANT
    folder.mkdir(parents=True)
    shutil.copy(FIXTURES / "rules.yaml", folder)
    token = subprocess.run([story.ouro_path, "tokens", "generate"], capture_output=True, text=True, check=True).stdout.strip()
    grant = {"file": str(story.write("token", token)), "tenants": [TENANT], "rights": ["read", "write", "manage"]}
    settings = {
        "access": {"mode": "tokens", "tokens": {"platform": grant}},
        "ruler": {"folder": "rules", "notifications": {"file": str(story.write("alertmanager.yml", mock.config))}},
        "limits": {"rules": {"min_interval": "1s"}},
    }
    url = story.ouro("--config", story.write("ouro.yaml", json.dumps(settings))).url
    system = AlertSystem("Ouro", f"{url}/prometheus", f"{url}/alertmanager", mock.received, token)
    story.ready(story.children[-1], "alerts", lambda: request(f"{url}/api/v2/alerts", headers=system.headers)[0] == 200)
    return system

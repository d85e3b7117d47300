"""A cluster with mutual TLS and tokens, in which each member runs either the previous release or the current program."""

import json
import subprocess
from pathlib import Path
from typing import Any

from tests.real.harness import Child, Failed, Story, meter, request, reserve_range, wait_for

INGESTERS = ["ingester-0", "ingester-1", "ingester-2"]
DISTRIBUTORS = ["distributor-0", "distributor-1"]
QUERIERS = ["querier-0", "querier-1"]
RULERS = ["ruler-0", "ruler-1"]
COMPACTOR = "compactor-0"
MEMBERS = [*INGESTERS, *DISTRIBUTORS, *QUERIERS, *RULERS, COMPACTOR]
# Statuses after which a client should try again.
RETRYABLE = {429, 502, 503, 504}


def role_of(name: str) -> str:
    return name.split("-")[0]


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


class MixedCluster:
    def __init__(self, story: Story, previous: Path, webhook_url: str) -> None:
        """Starts all members with the previous release, which also makes their certificates."""
        self.story = story
        self.previous = previous
        self.children: dict[str, Child] = {}
        self.programs: dict[str, Path] = {}
        first_port = reserve_range().start
        self.http_ports = {name: first_port + index for index, name in enumerate(MEMBERS)}
        self.admin_token = self.run_previous("tokens", "generate")
        story.write("admin.token", self.admin_token)
        route = {"receiver": "mock", "group_by": ["..."], "group_wait": "0s", "group_interval": "1s", "repeat_interval": "1d"}
        receiver = {"name": "mock", "webhook_configs": [{"url": webhook_url, "send_resolved": True}]}
        story.write("alertmanager.yml", json.dumps({"route": route, "receivers": [receiver]}))
        self.run_previous("certs", "init")
        for name in MEMBERS:
            self.run_previous("certs", "issue", role_of(name), name)
            story.write(f"{name}.yaml", json.dumps(self.settings(name)))
            self.spawn(name, previous)
        for name in MEMBERS:
            self.wait_until_ready(name)

    def run_previous(self, *args: str) -> str:
        return subprocess.run([self.previous, *args], cwd=self.story.folder, check=True, capture_output=True, text=True).stdout.strip()

    def url(self, name: str) -> str:
        return f"http://127.0.0.1:{self.http_ports[name]}"

    def member_address(self, name: str) -> str:
        return f"127.0.0.1:{self.http_ports[name] + len(MEMBERS)}"

    def settings(self, name: str) -> dict[str, Any]:
        """Both programs get the same settings. Flushes and merges happen every few seconds."""
        seeds = [self.member_address(ingester) for ingester in INGESTERS]
        admin = {"file": "admin.token", "admin": True}
        return {
            "listen": f"127.0.0.1:{self.http_ports[name]}",
            "data": name,
            "cluster": {"member": name, "zone": f"zone-{name[-1]}", "listen": self.member_address(name), "seeds": seeds},
            "tls": {"ca": "certs/ca.crt", "certificate": f"certs/{name}.crt", "key": f"certs/{name}.key"},
            "access": {"mode": "tokens", "tokens": {"admin": admin}, "public_metrics": True, "max_failures_per_minute": 100_000},
            "objects": {"url": (self.story.folder / "objects").as_uri()},
            "shards": {"logs": 2, "metrics": 2},
            "ingester": {"placement": {"control": INGESTERS}, "flush": {"age": "5s"}},
            "compactor": {"interval": "2s", "segment_age": "5s", "fan_in": 2, "lease": "6s"},
            "ruler": {"lease": "10s", "notifications": {"file": "alertmanager.yml"}},
            "limits": {"rules": {"min_interval": "1s"}, "max_log_rows": 1_000_000},
        }

    def spawn(self, name: str, program: Path) -> None:
        release = "previous" if program == self.previous else "current"
        self.programs[name] = program
        self.children[name] = self.story.start(f"{name}-{release}", program, "run", role_of(name), "--config", f"{name}.yaml")

    def wait_until_ready(self, name: str) -> None:
        self.story.ready(self.children[name], f"{name} to be ready", lambda: request(f"{self.url(name)}/ready")[0] == 200, 120)

    def start(self, name: str, program: Path) -> None:
        self.spawn(name, program)
        self.wait_until_ready(name)

    def stop(self, name: str) -> None:
        code = self.children.pop(name).end(seconds=60)
        if code != 0:
            raise Failed(f"{name} exited with code {code}")

    def replace(self, names: list[str], program: Path) -> None:
        """Restarts members with a program, each when the one before it is ready."""
        for name in names:
            self.stop(name)
            self.start(name, program)

    def call(self, name: str, method: str, path: str, tenant: str = "", body: Any = None) -> str:
        """Sends a request as the administrator, and repeats it while the member answers that it should be."""
        headers = bearer(self.admin_token) | {"Content-Type": "application/json"}
        if tenant:
            headers["X-Scope-OrgID"] = tenant
        encoded = None if body is None else json.dumps(body).encode()

        def send() -> tuple[int, str]:
            status, text = request(f"{self.url(name)}{path}", headers=headers, method=method, body=encoded)
            if status in RETRYABLE:
                raise ConnectionError(f"{status}: {text}")
            return status, text

        status, text = wait_for(f"{method} {path} on {name}", send)
        if status >= 300:
            raise Failed(f"{method} {path} on {name} answered {status}: {text}")
        return str(text)

    def ring(self, name: str) -> Any:
        return json.loads(self.call(name, "GET", "/ring"))

    def control_leader(self) -> str:
        def find_leader() -> Any:
            return next(group["leader"] for group in self.ring(QUERIERS[0])["groups"] if group["name"] == "control")
        return str(wait_for("a leader of the control group", find_leader))

    def feature_versions(self) -> set[float]:
        """Returns the versions on the running ingesters."""
        return {meter(self.url(name), "ouro_feature_version") or 0 for name in INGESTERS if name in self.children}

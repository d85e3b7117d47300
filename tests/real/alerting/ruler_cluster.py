"""Starts a cluster with two rulers, and the mail server that they notify."""

import dataclasses
import json
import re
import shutil
import subprocess
from pathlib import Path
from string import Template
from typing import Any

from tests.real.alerting.alert_systems import FIXTURES
from tests.real.harness import Child, Story, free_ports, meter, request, virtual_environment, wait_for

RULERS = ["ruler-0", "ruler-1"]
# Several tenants, so that both rulers have work.
TENANTS = ["a", "b", "c", "d"]
GROUPS = 2 * len(TENANTS)


@dataclasses.dataclass
class Mail:
    at: float
    message_id: str
    subject: str
    text: str


class RulerCluster:
    def __init__(self, story: Story) -> None:
        self.story = story
        self.members: dict[str, Child] = {}
        self.urls: dict[str, str] = {}
        self.seeds: list[str] = []
        self.run_certs("init")
        self.mail_server = self.start_mail_server()
        for tenant in TENANTS:
            (story.folder / "rules" / tenant).mkdir(parents=True)
            shutil.copy(FIXTURES / "failover-rules.yaml", story.folder / "rules" / tenant)
        for name in ["ingester", "distributor", "querier", *RULERS]:
            self.start(name)

    def run_certs(self, *args: str) -> None:
        subprocess.run([self.story.ouro_path, "certs", *args], cwd=self.story.folder, check=True, capture_output=True)

    def start_mail_server(self) -> Child:
        self.run_certs("issue", "querier", "mail", "--host", "127.0.0.1")
        script, password = Path(__file__).resolve().parents[1] / "service/mail_server.py", self.story.write("password", "secret\n")
        child = self.story.start("mail", virtual_environment("aiosmtpd==1.4.*"), script, "certs/mail.crt", "certs/mail.key", password)
        port = self.story.ready(child, "the mail server", lambda: re.search(r"port (\d+)\n", child.output()))[1]
        config = Template((FIXTURES / "failover-alertmanager.yml").read_text())
        self.story.write("alertmanager.yml", config.substitute(PORT=port, FOLDER=self.story.folder))
        return child

    def start(self, name: str) -> None:
        """Starts a member on new ports, since another process may have taken its previous ones."""
        role = name.split("-")[0]
        self.run_certs("issue", role, name)
        http, internal = (f"127.0.0.1:{port}" for port in free_ports(2))
        self.seeds = self.seeds or [internal]
        settings: dict[str, Any] = {
            "listen": http,
            "data": name,
            "cluster": {"member": name, "listen": internal, "seeds": self.seeds},
            "tls": {"ca": "certs/ca.crt", "certificate": f"certs/{name}.crt", "key": f"certs/{name}.key"},
            "objects": {"url": (self.story.folder / "objects").as_uri()},
            "ingester": {"placement": {"control": ["ingester"], "replicas": 1}},
            "ruler": {"folder": "rules", "lease": "4s", "notifications": {"file": "alertmanager.yml"}},
            "limits": {"rules": {"min_interval": "1s"}},
        }
        config = self.story.write(f"{name}.yaml", json.dumps(settings))
        self.members[name] = self.story.start(name, self.story.ouro_path, "run", role, "--config", config)
        self.urls[name] = f"http://{http}"
        self.story.ready(self.members[name], name, lambda: request(f"http://{http}/ready")[0] == 200)

    def wait_for_groups(self, rulers: list[str]) -> None:
        """Waits until these rulers share all groups."""
        def is_shared() -> bool:
            held = [meter(self.urls[name], "ouro_rule_groups_held") for name in rulers]
            return all(held) and sum(held) == GROUPS
        wait_for(f"all groups on {rulers}", is_shared)

    def mails(self) -> list[Mail]:
        return [Mail(**json.loads(line)) for line in re.findall(r"(?m)^\{.*\}\n", self.mail_server.output())]

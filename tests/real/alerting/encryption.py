"""Encrypts the notification configurations that were stored without a key.

It searches every file for a tenant's secret, loses and rotates the key, and restores a backup. The rulers of a cluster
then get their keys one by one.
"""

import base64
import json
import os
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

from tests.real.harness import Child, Story, free_ports, meter, request, wait_for
from tests.real.marks import mark
from tests.real.upgrade.cluster import INGESTERS, QUERIERS, RULERS, MixedCluster, role_of
from tests.real.upgrade.documents import MockWebhook

pytestmark = mark.encryption

SECRET = "planted-4f9c2e71d08b"
CONFIG = "/api/v1/alerts"
OLD_KEY, NEW_KEY = (base64.b64encode(os.urandom(32)).decode() for _ in range(2))


def alertmanager_config(webhook: MockWebhook, path: str = "") -> str:
    route = {"receiver": "mock", "group_by": ["..."], "group_wait": "0s", "group_interval": "1s", "repeat_interval": "1d"}
    return json.dumps({"route": route, "receivers": [{"name": "mock", "webhook_configs": [{"url": f"{webhook.url}/{path}"}]}]})


def document(webhook: MockWebhook) -> dict[str, Any]:
    return {"alertmanager_config": alertmanager_config(webhook, SECRET), "template_files": {"a.tmpl": SECRET}}


def files_with(text: str, *folders: Path) -> list[Path]:
    """The control group compresses only snapshots that are far larger than these."""
    return [path for folder in folders for path in folder.rglob("*") if path.is_file() and text.encode() in path.read_bytes()]


def environment(keys: str) -> dict[str, str]:
    own = {"ALLOWED_NETWORKS": '["127.0.0.1/32"]'} | ({"ENCRYPTION_KEY": keys} if keys else {})
    return os.environ | {f"OURO_RULER__NOTIFICATIONS__{name}": value for name, value in own.items()}


class SingleProcess:
    def __init__(self, story: Story, operator: MockWebhook) -> None:
        self.story = story
        self.url = f"http://127.0.0.1:{free_ports(1)[0]}"
        self.child: Child | None = None
        story.write("operator.yml", alertmanager_config(operator))
        story.write("single.yaml", json.dumps({"listen": self.url[7:], "ruler": {"notifications": {"file": "operator.yml"}}}))

    def restart(self, keys: str, data: str = "data", how: signal.Signals = signal.SIGTERM) -> None:
        if self.child:
            self.child.end(how)
        name = f"single-{len(self.story.children)}"
        self.child = self.story.start(name, self.story.ouro_path, "--config", "single.yaml", "--data", data, env=environment(keys))
        self.story.ready(self.child, "the ruler", lambda: self.call("GET", "/alertmanager/api/v2/receivers")[0] == 200)

    def call(self, method: str, path: str, body: Any = None) -> tuple[int, str]:
        headers = {"X-Scope-OrgID": "a", "Content-Type": "application/json"}
        status, text = request(self.url + path, headers=headers, method=method, body=body and json.dumps(body).encode())
        return status, text

    def post_alert(self, name: str) -> None:
        wait_for(f"the alert {name}", lambda: self.call("POST", "/api/v2/alerts", [{"labels": {"alertname": name}}])[0] == 200)

    def run(self, *args: str) -> None:
        subprocess.run([self.story.ouro_path, *args], cwd=self.story.folder, check=True, capture_output=True)

    def wait_until_gone(self, text: str) -> None:
        def is_gone() -> bool:
            return self.call("POST", "/flush?wait=true")[0] == 204 and not files_with(text, self.story.folder / "data")
        wait_for(f"the removal of {text}", is_gone)


def check_single_process(story: Story) -> None:
    own, operator = MockWebhook(), MockWebhook()
    server = SingleProcess(story, operator)
    data = story.folder / "data"
    server.restart("")
    server.call("POST", CONFIG, document(own))
    server.post_alert("Before")
    wait_for("the copy in the bucket", lambda: files_with(SECRET, data / "objects") and own.alerts)
    version = server.call("GET", f"{CONFIG}/config")
    story.check("without a key, it stays plain", meter(server.url, "ouro_notification_configs_unencrypted") == 1)

    server.restart(OLD_KEY, how=signal.SIGKILL)
    server.wait_until_gone(SECRET)
    story.check("with a key, no file has the secret, and it reads the same", server.call("GET", f"{CONFIG}/config") == version)
    story.check("/config hides the key", OLD_KEY not in server.call("GET", "/config")[1])
    server.run("backup", "backups", "--data", "data", "--address", server.url)
    story.check("a new backup lacks the secret", not files_with(SECRET, story.folder / "backups"))
    old_id = max((data / "objects/control/state/alerting").iterdir()).read_text().split("encrypted:1:")[1][:16]
    server.restart(f"{NEW_KEY},{OLD_KEY}")
    server.wait_until_gone(f"encrypted:1:{old_id}")

    for name, keys in [("NoKey", ""), ("WrongKey", OLD_KEY)]:
        server.restart(keys)
        server.post_alert(name)
        answers = [server.call("GET", CONFIG), server.call("POST", CONFIG, document(operator))]
        story.check(f"{name}: it is neither read nor replaced", [status for status, _ in answers] == [422, 422], answers)
        story.check(f"{name}: the tenant is told", "cannot be decrypted" in server.call("GET", "/alertmanager/api/v2/receivers")[1])
        story.check(f"{name}: the operator is told", meter(server.url, "ouro_notification_configs_unreadable") == 1)
    server.restart(NEW_KEY)
    wait_for("the alerts that have waited", lambda: own.find(alertname="NoKey") and own.find(alertname="WrongKey"))
    story.check("each is sent to the tenant once", len(own.alerts) == 3, own.alerts)

    server.run("restore", "backups", "--data", "restored")
    server.restart("", "restored")
    story.check("a restore without the key names it", old_id in server.call("GET", CONFIG)[1])
    server.restart(OLD_KEY, "restored")
    story.check("with the key, the restore is whole", server.call("GET", f"{CONFIG}/config") == version)
    server.restart(NEW_KEY, "restored")
    statuses = [server.call("DELETE", CONFIG)[0], server.call("POST", CONFIG, document(own))[0]]
    story.check("a tenant can begin again without the key", statuses == [200, 201], statuses)
    story.check("no file or log has the secret", not files_with(SECRET, story.folder), files_with(SECRET, story.folder))
    story.children[-1].end()


class KeyedCluster(MixedCluster):
    """Rulers start with `keys`."""

    keys = ""

    def spawn(self, name: str, program: Path) -> None:
        self.programs[name] = program
        env = environment(self.keys if name in RULERS else "")
        command = [program, "run", role_of(name), "--config", f"{name}.yaml"]
        self.children[name] = self.story.start(f"{name}-{len(self.story.children)}", *command, env=env)

    def wait_for_log(self, name: str, text: str) -> None:
        wait_for(f"{name} to log {text!r}", lambda: text in self.children[name].output())

    def wait_for_none(self, metric: str) -> None:
        wait_for(f"{metric} to be 0", lambda: all(meter(self.url(name), metric) == 0 for name in RULERS))


def check_cluster(story: Story) -> None:
    webhook = MockWebhook()
    cluster = KeyedCluster(story, story.ouro_path, webhook.url)
    folders = [story.folder / name for name in [*INGESTERS, "objects"]]
    cluster.call(RULERS[1], "POST", CONFIG, "a", document(webhook))
    cluster.keys = OLD_KEY
    cluster.replace([RULERS[0]], story.ouro_path)
    cluster.call(RULERS[0], "POST", CONFIG, "b", document(webhook))
    cluster.wait_for_log(RULERS[0], "the first key of the ruler")
    story.check("a ruler without a key still reads what was stored", SECRET in cluster.call(RULERS[1], "GET", CONFIG, "a"))
    cluster.replace([RULERS[1]], story.ouro_path)
    story.check("with the key, it reads what was saved meanwhile", SECRET in cluster.call(RULERS[1], "GET", CONFIG, "b"))
    begun = time.monotonic()
    wait_for("the removal of the secret", lambda: not files_with(SECRET, *folders))
    print(f"  ok  no disk and no object has the secret after {time.monotonic() - begun:.0f} s")

    cluster.keys = f"{NEW_KEY},{OLD_KEY}"
    cluster.replace([RULERS[0]], story.ouro_path)
    cluster.wait_for_log(RULERS[0], "the first key of the ruler")
    cluster.call(RULERS[0], "POST", CONFIG, "a", document(webhook) | {"template_files": {"b.tmpl": SECRET}})
    story.check("a save during a rotation keeps its key", "b.tmpl" in cluster.call(RULERS[1], "GET", CONFIG, "a"))
    cluster.replace([RULERS[1]], story.ouro_path)
    cluster.wait_for_none("ouro_notification_configs_older_key")
    cluster.keys = NEW_KEY
    cluster.replace(RULERS, story.ouro_path)
    story.check("the new key reads all", all(SECRET in cluster.call(QUERIERS[0], "GET", CONFIG, tenant) for tenant in "ab"))


def test_encryption() -> None:
    with Story("encryption") as story:
        check_single_process(story)
        check_cluster(story)

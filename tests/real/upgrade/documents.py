"""Changes tokens, rules and silences through one member after the other, and checks that all members agree."""

import dataclasses
import itertools
import json
import re
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from tests.real.harness import Failed, request, wait_for
from tests.real.upgrade.cluster import DISTRIBUTORS, QUERIERS, RULERS, MixedCluster, bearer

# The members that serve rules and silences.
EDITORS = [*QUERIERS, *RULERS]
# Several, so that both rulers have groups to evaluate and notifications to send.
TENANTS = ["a", "b", "c", "d"]
RULES = "/prometheus/config/v1/rules"
TOKENS = "/api/v1/ouro/tokens"
ALERTMANAGER = "/alertmanager/api/v2"


class MockWebhook:
    """Keeps the alerts of all notifications."""

    def __init__(self) -> None:
        alerts: list[Any] = []

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                alerts.extend(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["alerts"])
                self.send_response(204)
                self.end_headers()

            def log_message(self, format: str, *args: Any) -> None:
                pass

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.alerts = alerts
        self.url = f"http://127.0.0.1:{server.server_port}"

    def find(self, **labels: str) -> list[Any]:
        return [alert for alert in self.alerts if labels.items() <= alert["labels"].items()]


@dataclasses.dataclass
class DocumentSet:
    """A token, a namespace of rules, and a silence for one of its two alerts."""

    name: str
    tenant: str
    token: str
    token_id: str
    silence_id: str


def rule_group(name: str) -> dict[str, Any]:
    labels = {"set": name}
    return {"name": name, "interval": "3s", "rules": [
        {"record": "recorded", "expr": "sum(count_over_time(load[1d]))", "labels": labels},
        {"alert": "Notified", "expr": "sum(count_over_time(load[1d])) > 0", "labels": labels},
        {"alert": "Silenced", "expr": "vector(1)", "labels": labels},
    ]}


def wait_until_equal(what: str, read: Callable[[], Any], expected: Any) -> None:
    try:
        wait_for(what, lambda: read() == expected)
    except Failed:
        raise Failed(f"{what}: {read()}, wanted {expected}") from None


class Documents:
    def __init__(self, cluster: MixedCluster, webhook: MockWebhook) -> None:
        """Creates a set for each tenant that lasts through the whole test."""
        self.cluster = cluster
        self.webhook = webhook
        self.rounds = 0
        self.lasting = [self.create(editor, tenant) for editor, tenant in zip(EDITORS, TENANTS)]
        self.recent: list[DocumentSet] = []
        self.deleted: list[DocumentSet] = []

    def create(self, editor: str, tenant: str) -> DocumentSet:
        name = f"{tenant}-{self.rounds}"
        grant = {"name": name, "tenants": [tenant], "rights": ["read", "write"]}
        token = json.loads(self.cluster.call(querier_like(editor), "POST", TOKENS, body=grant))
        silence = {"matchers": [{"name": "alertname", "value": "Silenced", "isRegex": False},
                                {"name": "set", "value": name, "isRegex": False}],
                   "startsAt": format_time(time.time()), "endsAt": format_time(time.time() + 86_400),
                   "createdBy": editor, "comment": name}
        silence_id = json.loads(self.cluster.call(editor, "POST", f"{ALERTMANAGER}/silences", tenant, silence))["silenceID"]
        self.cluster.call(editor, "POST", f"{RULES}/{name}", tenant, rule_group(name))
        return DocumentSet(name, tenant, token["token"], token["id"], silence_id)

    def delete(self, editor: str, documents: DocumentSet) -> None:
        self.cluster.call(querier_like(editor), "DELETE", f"{TOKENS}/{documents.token_id}")
        self.cluster.call(editor, "DELETE", f"{RULES}/{documents.name}", documents.tenant)
        self.cluster.call(editor, "DELETE", f"{ALERTMANAGER}/silence/{documents.silence_id}", documents.tenant)
        self.deleted.append(documents)

    def change(self) -> None:
        """Each editor creates a set, and deletes one that another editor created in the round before."""
        self.rounds += 1
        first = self.rounds % len(EDITORS)
        editors = EDITORS[first:] + EDITORS[:first]
        for editor, documents in zip(editors, self.recent):
            self.delete(editor, documents)
        self.recent = [self.create(editor, tenant) for editor, tenant in zip(editors, TENANTS)]

    def check(self) -> None:
        """Waits until every member has all changes, and the rules and silences have had their effect."""
        begun = time.time()
        current = self.lasting + self.recent
        for member in [*QUERIERS, *DISTRIBUTORS]:
            wait_until_equal(f"the tokens that {member} accepts", lambda: self.accepted_tokens(member), {one.name for one in current})
        for editor, tenant in itertools.product(EDITORS, TENANTS):
            names = {one.name for one in current if one.tenant == tenant}
            wait_until_equal(f"the rules on {editor}", lambda: self.namespaces(editor, tenant), names)
            wait_until_equal(f"the silences on {editor}", lambda: self.active_silences(editor, tenant), names)
            wait_until_equal(f"the silenced alerts on {editor}", lambda: self.silenced_alerts(editor, tenant), names)
        for documents in current:
            wait_for(f"the notification of {documents.name}", lambda: self.webhook.find(alertname="Notified", set=documents.name))
            wait_for(f"a new recorded sample of {documents.name}", lambda: self.last_recorded(documents) > begun)
        for documents in self.lasting:
            notified = self.webhook.find(set=documents.name)
            states = {(alert["labels"]["alertname"], alert["status"], alert["startsAt"]) for alert in notified}
            if len(states) != 1:
                raise Failed(f"one alert of {documents.name} should fire without a break, but the webhook got {states}")

    def accepted_tokens(self, member: str) -> set[str]:
        """Pushes a line to a distributor, or asks a querier for labels."""
        line = json.dumps({"streams": [{"stream": {"app": "probe"}, "values": [[str(time.time_ns()), "probe"]]}]}).encode()
        path, body = ("/loki/api/v1/push", line) if member in DISTRIBUTORS else ("/loki/api/v1/labels", None)
        accepted = set()
        for documents in self.lasting + self.recent + self.deleted:
            headers = bearer(documents.token) | {"Content-Type": "application/json"}
            status, text = request(f"{self.cluster.url(member)}{path}", headers=headers, body=body)
            if status < 300:
                accepted.add(documents.name)
            elif status != 401:
                raise ConnectionError(f"{member} answered {status}: {text}")
        return accepted

    def namespaces(self, editor: str, tenant: str) -> set[str]:
        return set(re.findall(r"(?m)^\W?(\w-\d+)\W?:", self.cluster.call(editor, "GET", RULES, tenant)))

    def active_silences(self, editor: str, tenant: str) -> set[str]:
        silences = json.loads(self.cluster.call(editor, "GET", f"{ALERTMANAGER}/silences", tenant))
        return {silence["comment"] for silence in silences if silence["status"]["state"] == "active"}

    def silenced_alerts(self, editor: str, tenant: str) -> set[str]:
        alerts = json.loads(self.cluster.call(editor, "GET", f"{ALERTMANAGER}/alerts", tenant))
        return {alert["labels"]["set"] for alert in alerts if alert["status"]["silencedBy"]}

    def last_recorded(self, documents: DocumentSet) -> float:
        path = f'/prometheus/api/v1/query?query=timestamp(recorded{{set="{documents.name}"}})'
        result = json.loads(self.cluster.call(QUERIERS[0], "GET", path, documents.tenant))["data"]["result"]
        return float(result[0]["value"][1]) if result else 0


def querier_like(editor: str) -> str:
    """Rulers do not serve tokens, so the querier with the same number does it for them."""
    return editor.replace("ruler", "querier")


def format_time(seconds: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))

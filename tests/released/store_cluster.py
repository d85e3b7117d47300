"""Stores rows and documents in a cluster of a released program, stops it, and writes its archive and its answers.

    python3 -m tests.released.store_cluster PROGRAM tests/released/COMMIT

A kind of data is left out if the release lacks its route. The members are named as in `ProcessCluster` of the Rust tests.
"""

import json
import os
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
import urllib.parse
from pathlib import Path
from typing import Any

from tests.real.harness import Child, Failed, free_ports, meter, request, wait_for
from tests.real.senders.pushes import encode_series, push_series

API = "/api/v1/ouro"
START = 1_766_000_000
ROWS_PER_ROUND = 20
TENANTS = ["a", "b"]
INGESTERS = ["ingester-0", "ingester-1", "ingester-2"]
MEMBERS = [*INGESTERS, "distributor-0", "querier-0", "compactor-0", "ruler-0"]
# The bytes from 0 to 31.
ENCRYPTION_KEY = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
# It is the one without tokens.
KEYS_REFUSED_BY_FIRST_RELEASE = {"distributor-0": ["data", "objects"], "ruler-0": ["data", "objects", "limits", "tenants"]}
# Fields that differ from one request to the next.
VOLATILE_FIELDS = {"stats", "metrics", "last_used", "problems", "status", "updatedAt", "url"}


class ReleasedCluster:
    def __init__(self, program: Path, folder: Path) -> None:
        self.program = program
        self.folder = folder
        self.ports = dict(zip(MEMBERS, zip(free_ports(len(MEMBERS)), free_ports(len(MEMBERS)))))
        self.children: dict[str, Child] = {}
        self.secrets: dict[str, str] = {}
        self.answers: list[dict[str, Any]] = []

    def run(self, *args: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.program, *args], cwd=self.folder, capture_output=True, text=True)

    def url(self, name: str) -> str:
        return f"http://127.0.0.1:{self.ports[name][0]}"

    def settings(self, name: str) -> dict[str, Any]:
        addresses = {member: f"127.0.0.1:{ports[1]}" for member, ports in self.ports.items()}
        seeds = [addresses[ingester] for ingester in INGESTERS]
        settings: dict[str, Any] = {
            "listen": self.url(name).removeprefix("http://"),
            "data": name,
            "cluster": {"name": "story", "member": name, "zone": "abc"[int(name[-1])], "listen": addresses[name], "seeds": seeds},
            "tls": {"ca": "certs/ca.crt", "certificate": f"certs/{name}.crt", "key": f"certs/{name}.key"},
            "objects": {"url": (self.folder / "objects").as_uri()},
            "limits": {"deletion": True},
            # This makes the compactor write its ledger.
            "tenants": {"b": {"retention": {"logs": "36500d"}}},
        }
        if name in INGESTERS:
            journal = {"segment_size": "1MiB", "reserve": "2MiB"}
            settings["ingester"] = {"placement": {"control": INGESTERS}, "consensus": {"journal": journal}}
        if name.startswith("compactor"):
            settings["compactor"] = {"interval": "1s", "segment_age": "1s", "fan_in": 2}
        if "admin" in self.secrets:
            settings["access"] = {"mode": "tokens", "public_metrics": True, "tokens": {"admin": {"file": "admin.token", "admin": True}}}
        else:
            for key in KEYS_REFUSED_BY_FIRST_RELEASE.get(name, []):
                del settings[key]
        return settings

    def start(self) -> None:
        generated = self.run("tokens", "generate")
        if generated.returncode == 0:
            self.secrets["admin"] = generated.stdout.strip()
            (self.folder / "admin.token").write_text(self.secrets["admin"])
        self.run("certs", "init", "--cluster", "story").check_returncode()

        # The first release refuses the variable, and later ones without encryption ignore it.
        environment = os.environ | ({"OURO_RULER__NOTIFICATIONS__ENCRYPTION_KEY": ENCRYPTION_KEY} if self.secrets else {})
        for name in MEMBERS:
            role = name.split("-")[0]
            self.run("certs", "issue", role, name).check_returncode()
            (self.folder / f"{name}.yaml").write_text(json.dumps(self.settings(name)))
            command = [self.program, "run", role, "--config", f"{name}.yaml"]
            self.children[name] = Child(name, command, self.folder, environment)
        for name in MEMBERS:
            wait_for(f"{name} to be ready", lambda: request(f"{self.url(name)}/ready")[0] == 200, 120)

    def stop(self) -> None:
        for child in self.children.values():
            child.process.terminate()
        for child in self.children.values():
            child.end(seconds=120)

    def headers(self, tenant: str, token: str = "admin") -> dict[str, str]:
        headers = {"X-Scope-OrgID": tenant, "Content-Type": "application/json"}
        if token in self.secrets:
            headers["Authorization"] = f"Bearer {self.secrets[token]}"
        return headers

    def send(self, method: str, path: str, body: Any = None, tenant: str = "a", member: str = "querier-0") -> str | None:
        """Returns None if the release lacks the route."""
        def attempt() -> tuple[int, str]:
            encoded = None if body is None else json.dumps(body).encode()
            status, text = request(self.url(member) + path, headers=self.headers(tenant), method=method, body=encoded)
            if status in (412, 503):
                raise ConnectionError(text)
            return status, text

        status, text = wait_for(f"{method} {path}", attempt, 180)
        if status in (404, 405):
            print(f"left out: {method} {path}")
            return None
        if status >= 300:
            raise Failed(f"{method} {path} answered {status}: {text}")
        return str(text)

    def record(self, path: str, shows: str, status: int = 200, token: str = "admin", link: str = "", **fields: Any) -> None:
        """Waits for an answer with this status and this text, and keeps it."""
        recorded: dict[str, Any] = {"path": path, "tenant": "a", "token": token if self.secrets else None, "status": status, **fields}
        url = self.url("querier-0") + path.format(**self.secrets) + "?" + urllib.parse.urlencode(recorded.get("params", {}))
        headers = self.headers(recorded["tenant"], token)
        if link:
            recorded["link"] = link
            headers["X-Ouro-Link"] = self.secrets[link]

        def ask() -> tuple[str]:
            answer = request(url, headers=headers)
            if answer[0] != status or shows not in answer[1]:
                raise ConnectionError(answer)
            return (answer[1],)

        [text] = wait_for(f"{shows} at {path}", ask, 90)
        if status == 200:
            recorded["body"] = without_volatile_fields(json.loads(text)) if text.startswith(("{", "[")) else text
        self.answers.append(recorded)

    def save(self, method: str, path: str, body: Any, shows: str, shown_at: str = "", **fields: Any) -> bool:
        is_saved = self.send(method, path, body) is not None
        if is_saved:
            self.record(shown_at or path, shows, **fields)
        return is_saved


def without_volatile_fields(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: without_volatile_fields(inner) for key, inner in value.items() if key not in VOLATILE_FIELDS}
    return [without_volatile_fields(inner) for inner in value] if isinstance(value, list) else value


def push_round(cluster: ReleasedCluster, number: int) -> bool:
    """Returns whether the release takes spans."""
    seconds = range(START + number * ROWS_PER_ROUND, START + (number + 1) * ROWS_PER_ROUND)
    for tenant in TENANTS:
        streams = [{"stream": {"app": app}, "values": [[f"{at}000000000", f"tenant={tenant} n={at - START}"] for at in seconds]}
                   for app in ("shop", "door")]
        cluster.send("POST", "/loki/api/v1/push", {"streams": streams}, tenant, "distributor-0")
        series = encode_series({"__name__": "orders", "of": tenant}, [(at, at - START) for at in seconds])
        headers = {name: value for name, value in cluster.headers(tenant).items() if name != "Content-Type"}

        def push_samples(headers: dict[str, str] = headers, series: bytes = series) -> bool:
            push_series(cluster.url("distributor-0"), headers, [series])
            return True

        wait_for("the push of samples", push_samples)

    span = {"traceId": "ab" * 16, "spanId": f"{number + 1:016x}", "name": f"round {number}",
            "startTimeUnixNano": f"{seconds[0]}000000000", "endTimeUnixNano": f"{seconds[1]}000000000"}
    resource = {"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}}]}
    spans = {"resourceSpans": [{"resource": resource, "scopeSpans": [{"spans": [span]}]}]}
    return cluster.send("POST", "/v1/traces", spans, member="distributor-0") is not None


def save_tokens(cluster: ReleasedCluster) -> None:
    for name, status in [("reader", 200), ("revoked", 401)]:
        token = json.loads(cluster.send("POST", f"{API}/tokens", {"name": name, "tenants": ["a"], "rights": ["read"]}) or "")
        cluster.secrets[name] = token["token"]
        if status == 401:
            cluster.send("DELETE", f"{API}/tokens/{token['id']}")
        cluster.record("/prometheus/api/v1/query", "", status, name, params={"query": "1", "time": str(START)})
    cluster.record("/loki/api/v1/labels", "", 403, "reader", tenant="b")


def save_for_rulers(cluster: ReleasedCluster) -> None:
    rules = "/prometheus/config/v1/rules/shop"
    group = {"name": "g", "interval": "1h", "rules": [{"alert": "Never", "expr": "vector(0) > 1"}]}
    cluster.save("POST", rules, group, "Never", f"{rules}/g", is_delayed=True)
    config = {"route": {"receiver": "nobody"}, "receivers": [{"name": "nobody"}]}
    cluster.save("POST", "/api/v1/alerts", {"alertmanager_config": json.dumps(config)}, "nobody", is_delayed=True)
    silence = {"matchers": [{"name": "alertname", "value": "Never", "isRegex": False}], "createdBy": "ops", "comment": "kept",
               "startsAt": "2025-12-01T00:00:00Z", "endsAt": "2999-01-01T00:00:00Z"}
    cluster.save("POST", "/alertmanager/api/v2/silences", silence, "kept", is_delayed=True)


def save_documents(cluster: ReleasedCluster) -> None:
    dashboard = f"{API}/dashboards/shop"
    cluster.send("PUT", dashboard, {"title": "Draft"})
    cluster.save("PUT", dashboard, {"title": "Shop"}, "Shop")
    if cluster.send("GET", f"{dashboard}/versions/1"):
        cluster.record(f"{dashboard}/versions/1", "Draft")
    if cluster.send("PUT", f"{API}/dashboards/removed", {"title": "Removed"}) is not None:
        cluster.send("DELETE", f"{API}/dashboards/removed")
        cluster.record(f"{API}/dashboards/removed", "", 404)
    cluster.save("PUT", f"{API}/searches/panics", {"title": "Panics", "query": '{app="shop"}'}, "Panics", f"{API}/searches")
    cluster.save("POST", f"{API}/dismissals", {"application": "door", "is_dismissed": True}, "door")
    cluster.save("POST", f"{API}/errors/marks", {"application": "shop", "title": "GET / 500", "status": "ignored"}, "shop")
    cluster.save("POST", f"{API}/objectives", {"application": "shop", "objective": {"percent": 99.9, "days": 30}}, "shop")


def save_public_documents(cluster: ReleasedCluster) -> None:
    expires = int(time.time()) + 360 * 86_400
    for name, status in [("link", 200), ("withdrawn", 404)]:
        shown = {"title": name, "dashboard": {}, "queries": [], "range_seconds": 60, "expires": expires}
        saved = cluster.send("POST", f"{API}/links", shown)
        if saved is None:
            break
        link = json.loads(saved)
        cluster.secrets[name] = link["secret"]
        if status == 404:
            cluster.send("DELETE", f"{API}/links/{link['id']}")
        cluster.record(f"{API}/public/dashboard", "", status, link=name, until_ms=expires * 1000)

    page = {"title": "Community", "applications": [{"tenant": "a", "application": "shop", "name": "Shop"}]}
    if cluster.send("PUT", f"{API}/status-pages/community", page) is not None:
        cluster.save("PUT", f"{API}/status-pages/community/notice", {"text": "We move"}, "We move", f"{API}/status-pages/community")

    report = {"month": "2024-03", "title": "March", "projects": [{"name": "Shop", "tenants": ["a"]}]}
    if closed := cluster.send("POST", f"{API}/reports", report):
        cluster.secrets["report"] = json.loads(cluster.send("PUT", f"{API}/reports/{json.loads(closed)['id']}/link") or "")["secret"]
        cluster.record("/reports/{report}", "Shop", params={"format": "csv"})


def record_rows(cluster: ReleasedCluster, rounds: int, has_spans: bool) -> None:
    rows = rounds * ROWS_PER_ROUND
    end = str(START + 3000)
    for tenant in TENANTS:
        # The delete request has taken ten lines of one tenant.
        lines = 2 * rows - (10 if tenant == "a" else 0)
        for path, query, shows in [
            ("/loki/api/v1/query", 'sum(count_over_time({app=~".+"}[1h]))', f'"{lines}"'),
            ("/prometheus/api/v1/query", "sum_over_time(orders[1h])", f'"{sum(range(rows))}"'),
        ]:
            cluster.record(path, shows, tenant=tenant, is_complete=True, params={"query": query, "time": end})
    params = {"query": '{app="door"}', "start": str(START), "end": end, "direction": "forward", "limit": "1000"}
    cluster.record("/loki/api/v1/query_range", f"n={rows - 1}", params=params)
    if has_spans:
        cluster.record(f"/tempo/api/v2/traces/{'ab' * 16}", f"round {rounds - 1}")


def fill(cluster: ReleasedCluster) -> None:
    """Leaves rows in blocks, in segments and in journals, and one replica behind the others."""
    for number in range(2):
        push_round(cluster, number)
        cluster.send("POST", "/flush?wait=true", member="ingester-0")
    wait_for("a merge", lambda: meter(cluster.url("compactor-0"), "ouro_compactor_jobs_total"), 120)
    if "admin" in cluster.secrets:
        save_tokens(cluster)
    save_documents(cluster)
    save_public_documents(cluster)
    push_round(cluster, 2)
    cluster.send("POST", "/flush?wait=true", member="ingester-0")

    cluster.children.pop("ingester-2").end(signal.SIGKILL)
    save_for_rulers(cluster)
    doomed = {"query": '{app="door"}', "start": START + 5, "end": f"{START + 14}.5"}
    cluster.send("POST", f"/loki/api/v1/delete?{urllib.parse.urlencode(doomed)}")
    has_spans = push_round(cluster, 3)
    record_rows(cluster, 4, has_spans)


def main(program: Path, output: Path) -> None:
    folder = Path(tempfile.mkdtemp())
    print(f"the members' logs are in {folder}")
    cluster = ReleasedCluster(program.resolve(), folder)
    try:
        cluster.start()
        fill(cluster)
    finally:
        cluster.stop()

    (folder / "secrets.json").write_text(json.dumps(cluster.secrets))
    with tarfile.open(output / "cluster.tgz", "x:gz") as archive:
        for name in [*INGESTERS, "objects", "secrets.json"]:
            archive.add(folder / name, name)
    (output / "cluster.jsonl").write_text("".join(json.dumps(answer) + "\n" for answer in cluster.answers))


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))

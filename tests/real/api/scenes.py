"""Requests that need an order, an id from an earlier response, or other values than the examples have."""

import time
from pathlib import Path

from tests.real.api.checked_client import CheckedClient
from tests.real.harness import Failed, wait_for


def import_segment(api: CheckedClient, data: Path) -> None:
    """A segment of one tenant has the format of an upload."""
    api.call("POST /loki/api/v1/push")
    api.call("POST /flush", query={"wait": "true"})
    segments = api.call("GET /snapshot").json()["catalog"]["segments"].values()
    [segment] = [segment for segment in segments if all(part["tenant"] != "ouro" for part in segment["tenants"])]
    api.call("POST /compactor/import", body=next(data.rglob(segment["name"])).read_bytes())


def query_all_result_types(api: CheckedClient) -> None:
    recent = {"start": str(time.time() - 600), "end": str(time.time() + 60), "stats": "all"}
    for name, parameters, queries in [
        ("GET /prometheus/api/v1/query", {"stats": "all"}, ["http_requests_total", "latency", "latency[1h]", "1", '"text"']),
        ("GET /prometheus/api/v1/query_range", recent, ["rate(http_requests_total[5m])", "latency"]),
        ("GET /loki/api/v1/query", {"explain": "true"}, ['rate({app="web"}[1h])', "1 + 1"]),
        ("GET /loki/api/v1/query_range", {"explain": "true"}, ['{app="web"} | json', 'rate({app="web"}[5m])']),
    ]:
        for query in queries:
            if not api.call(name, query=parameters | {"query": query}).json()["data"]["result"]:
                raise Failed(f"{query} has no result")

    api.call("GET /loki/api/v1/query_range", headers={"X-Loki-Response-Encoding-Flags": "categorize-labels"})
    api.call("GET /tempo/api/v2/traces/{id}", query={"q": "{kind=client}"})
    api.call("GET /tempo/api/search", headers={"Accept": "application/protobuf"})


def edit_rules(api: CheckedClient) -> None:
    for rules in ["/prometheus/config/v1/rules", "/loki/api/v1/rules", "/api/prom/rules"]:
        for part in ["{namespace}/{group}", "{namespace}"]:
            api.call(f"POST {rules}/{{namespace}}")
            api.call(f"GET {rules}/{part}")
            api.call(f"DELETE {rules}/{part}")

    group = {"name": "watchdog", "interval": "1s", "rules": [{"alert": "Watchdog", "expr": "vector(1)"}]}
    api.call("POST /prometheus/config/v1/rules/{namespace}", body=group)
    wait_for("an alert of a rule", lambda: api.call("GET /prometheus/api/v1/alerts").json()["data"]["alerts"])


def silence_an_alert(api: CheckedClient) -> None:
    api.call("POST /api/v1/alerts")
    api.call("POST /alertmanager/api/v2/alerts")
    silence = {"id": api.call("POST /alertmanager/api/v2/silences").json()["silenceID"]}
    api.call("GET /alertmanager/api/v2/silence/{id}", path=silence)
    api.call("DELETE /alertmanager/api/v2/silence/{id}", path=silence)


def cancel_deletions(api: CheckedClient) -> None:
    for path in ["/loki/api/v1/delete", "/prometheus/api/v1/admin/tsdb/delete_series", "/tempo/api/delete"]:
        api.call(f"POST {path}")
        [request] = api.call(f"GET {path}").json()
        api.call(f"DELETE {path}", query={"request_id": request["request_id"]})

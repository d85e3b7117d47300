"""Scenes for the routes of the web interface. They fill the lists and nullable fields, so that their schemas are checked."""

import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from tests.real.access.provider import IdentityProvider, serve_json
from tests.real.api.checked_client import CheckedClient
from tests.real.api.stored_data import resource
from tests.real.harness import Failed, wait_for

OURO = "/api/v1/ouro"


def read_filled(api: CheckedClient, route: str, *fields: str, **query: object) -> Any:
    """Returns the body of a `GET`. Fails if it, or one of these fields, is empty."""
    body = api.call(f"GET {OURO}/{route}", query=query).json()
    if not body or not all(body[field] for field in fields):
        raise Failed(f"{route} or one of its fields {fields} is empty: {body}")
    return body


def push_broken_release(api: CheckedClient, released: int) -> None:
    request = "method=GET path=/cart status={} duration=20ms backend={}"
    streams = []
    for release, seconds, lines in [
        ("1", range(released - 2400, released, 5), [request.format(200, "old")]),
        ("2", range(released, released + 300, 2), [request.format(500, "new"), "KeyError: 'DATABASE_URL'"]),
    ]:
        values = [[f"{second}000000000", line] for second in seconds for line in lines]
        streams.append({"stream": {"app": "cart", "release": release}, "values": values})
    api.call("POST /loki/api/v1/push", body={"streams": streams})


def find_what_broke(api: CheckedClient) -> None:
    released = int(time.time()) - 300
    push_broken_release(api, released)
    selection = {"query": '{app="cart"}', "start": released}

    read_filled(api, "overview", "applications", "releases", query=None)
    read_filled(api, "outages", service="cart")
    read_filled(api, "changes", "baseline", "patterns", "fields", "findings", **selection)
    read_filled(api, "changes/fields", "lines", baseline_start=released - 600, baseline_end=released, **selection)
    error = read_filled(api, "errors", "errors", **selection)["errors"][0]
    read_filled(api, "errors", "errors", "history_start", history="true", title=error["title"], **selection)
    read_filled(api, "event", "text", title=error["title"], **error["example"])


def find_repeated_statements(api: CheckedClient) -> None:
    start = time.time_ns() - 60 * 10**9
    view = {"traceId": "2" * 32, "spanId": "2" * 16, "name": "GET /cart", "kind": 2}
    view |= {"startTimeUnixNano": start, "endTimeUnixNano": start + 10**6}
    attributes = [{"key": key, "value": {"stringValue": value}} for key, value in [("db.system", "sqlite"), ("db.statement", "SELECT 1")]]
    query = view | {"parentSpanId": view["spanId"], "kind": 3, "attributes": attributes}
    spans = [view, *(query | {"spanId": f"{number:016x}"} for number in range(1, 7))]
    api.call("POST /v1/traces", body={"resourceSpans": [{"resource": resource("cart"), "scopeSpans": [{"spans": spans}]}]})

    [operation] = read_filled(api, "traces/operations", service="cart", q=None)["operations"]
    if not operation["repeated"]:
        raise Failed(f"no statement is repeated: {operation}")


def report_usage(api: CheckedClient) -> None:
    api.call("POST /flush", query={"wait": "true"})
    for route in ["usage", "usage/applications"]:
        read_filled(api, route, "rows")
        api.call(f"GET {OURO}/{route}", query={"format": "csv"})

    api.call("POST /loki/api/v1/push", 400, body={"streams": [{"stream": {"app": "web" * 5000}, "values": [[str(time.time_ns()), "a"]]}]})
    read_filled(api, "refused", "refused")


def close_a_month(api: CheckedClient) -> None:
    close = f"POST {OURO}/reports"
    definition = api.example(close).body | {"title": "For the board"}
    wait_for("the month to be counted", lambda: not api.call(f"{close}/draft", body=definition).json()["obstacles"])
    report = {"id": api.call(close, body=definition).json()["id"]}
    api.call(close, 412, body=definition)
    api.call(f"GET {OURO}/reports/{{id}}", path=report, query={"format": "csv"})

    link = {"secret": api.call(f"PUT {OURO}/reports/{{id}}/link", path=report).json()["secret"]}
    api.call("GET /reports/{secret}", path=link, headers={"Authorization": None})
    read_filled(api, "reports", "reports")
    api.call(f"DELETE {OURO}/reports/{{id}}/link", path=report)
    api.call(f"DELETE {OURO}/reports/{{id}}", path=report)


def edit_a_dashboard(api: CheckedClient) -> None:
    save = f"PUT {OURO}/dashboards/{{id}}"
    first_version = {"If-Match": api.call(save).headers["ETag"]}
    api.call(save, headers=first_version, body={"spec": {"title": "Cart"}})
    api.call(save, 412, headers=first_version)
    api.call("POST /api/dashboards/db", 412, body={"dashboard": {"title": "Cart"}})
    api.call("DELETE /api/dashboards/uid/{uid}")


def open_public_links(api: CheckedClient) -> None:
    for route, page in [("links", "query"), ("usage/links", "usage")]:
        create = f"POST {OURO}/{route}"
        link = api.call(create, body=api.example(create).body | {"expires": int(time.time()) + 3600}).json()
        visitor = {"Authorization": None, "X-Ouro-Link": link["secret"]}
        api.call(f"GET {OURO}/public/dashboard", headers=visitor)
        api.call(f"GET {OURO}/public/{page}", headers=visitor)


def publish_a_status_page(api: CheckedClient) -> None:
    page = f"{OURO}/status-pages/{{id}}"
    api.call(f"PUT {page}")
    api.call(f"PUT {page}", 412, headers={"If-None-Match": "*"})
    api.call(f"PUT {page}/notice")
    api.call(f"POST {page}/updates")
    removed = api.call(f"POST {page}/notice").json()["id"]
    api.call(f"DELETE {page}/notice", query={"event": removed})
    api.call(f"POST {page}/notice")
    api.call("GET /status/{id}/{file}", path={"file": "feed.atom"})
    api.call(f"GET {page}")
    read_filled(api, "status-pages")
    for route in ["{id}", "{id}/", "{id}/{file}"]:
        api.call(f"GET /status/{route}", headers={"Authorization": None})


def look_up_a_name(api: CheckedClient) -> None:
    """The page of the examples has a look-up in this rule."""
    shop = {"X-Scope-OrgID": "shop"}
    rule = {"record": "orders", "expr": 'sum by (product, country) (count_over_time({app="till"} | logfmt [1d]))'}
    api.call("POST /loki/api/v1/rules/{namespace}", headers=shop, body={"name": "orders", "interval": "1d", "exact": True, "rules": [rule]})
    stream = {"stream": {"app": "till"}, "values": [[str(time.time_ns()), "product=teapot country=NZ"]]}
    api.call("POST /loki/api/v1/push", headers=shop, body={"streams": [stream]})

    # It answers 503 until the rule has begun, which the checked client would take for a fault.
    wait_for("the look-up", lambda: api.session.get(f"{api.url}/status/shop/lookup?name=teapot", timeout=60).ok)
    for form in ("html", "json", "csv"):
        api.call("GET /status/{id}/lookup", query={"format": form})


def try_a_receiver(api: CheckedClient) -> None:
    version = api.call("GET /api/v1/alerts/config").json()["version"]
    config = {"route": {"receiver": "team"}, "receivers": [{"name": "team"}]}
    api.call("PUT /api/v1/alerts/config", body={"version": version, "config": config})

    receiver = {"name": "team", "webhook_configs": [{"url": serve_json({"hook": {}}) + "/hook"}]}
    api.call("POST /api/v1/alerts/test", body={"receiver": "team", "config": config | {"receivers": [receiver]}})


def subscribe(api: CheckedClient) -> None:
    route = "/api/v1/alerts/subscriptions"
    destination = {"kind": "webhook", "target": serve_json({"hook": {}}) + "/hook"}
    created = {"id": api.call(f"POST {route}", body={"destination": destination}).json()["id"]}
    api.call(f"POST {route}/{{id}}/confirm", path=created)
    api.call("GET /api/v1/alerts/unsubscribe", headers={"Authorization": None})
    api.call(f"POST {route}/{{id}}/switch", path=created)
    api.call(f"GET {route}")
    api.call(f"DELETE {route}/{{id}}", path=created)


def stop_a_query(api: CheckedClient) -> None:
    endless = "max_over_time(quantile_over_time(0.5, sin(vector(time()))[1d:1s])[1d:1s])"

    def find_id() -> str | None:
        return next((one["id"] for one in api.call(f"GET {OURO}/queries").json()["queries"] if one["query"] == endless), None)

    with ThreadPoolExecutor() as pool:
        answer = pool.submit(api.call, "GET /prometheus/api/v1/query", 422, query={"query": endless})
        api.call(f"DELETE {OURO}/queries/{{id}}", path={"id": wait_for("the query is listed", find_id)})
        answer.result()


def invite_and_remove(api: CheckedClient) -> None:
    invitation = api.call(f"POST {OURO}/people").json()
    form = {"token": invitation["link"].split("=")[1]}
    api.call("POST /auth/invitation", body=form)
    key = api.call("POST /auth/invitation/accept", body=form).json()["key"]
    api.call("POST /auth/token", body={"token": key})
    read_filled(api, "people")
    read_filled(api, "people/{id}/creations")

    api.call(f"DELETE {OURO}/sessions/{{id}}", path={"id": read_filled(api, "sessions")[0]["id"]})
    api.call(f"DELETE {OURO}/people/{{id}}", path={"id": invitation["id"]})
    api.call(f"DELETE {OURO}/tokens/{{id}}", path={"id": api.call(f"POST {OURO}/tokens").json()["id"]})


def sign_in(api: CheckedClient, provider: IdentityProvider, login_link: str) -> None:
    for group in ["team", "platform:team", "github:py"]:
        api.call(f"PUT {OURO}/groups/{{name}}", path={"name": group})
    api.call("POST /auth/link", body={"token": urlsplit(login_link).fragment})
    api.call("POST /auth/handover", body={"token": provider.sign("team")})

    for first_step, callback in [("GET /auth/login", "GET /auth/callback"), ("GET /auth/github", "GET /auth/github/callback")]:
        headers = api.call(first_step).headers
        sent = dict(parse_qsl(urlsplit(headers["Location"]).query))
        if "nonce" in sent:
            provider.prepare_id_token(sent["nonce"], "team")
        api.call(callback, query={"code": "c", "state": sent["state"]}, headers={"Cookie": headers["Set-Cookie"].split(";")[0]})
        api.call(callback, 400, headers={"Accept": "text/html"})


def parse_all_kinds_of_nodes(api: CheckedClient) -> None:
    query = 'topk(1, -rate(a{b=~"c"}[5m] @ 1)) / on (b) group_left (d) count_values("e", max_over_time((a > 1)[1h:] @ end()))'
    api.call("GET /prometheus/api/v1/parse_query", query={"query": query})


def play(api: CheckedClient, provider: IdentityProvider, login_link: str) -> None:
    find_what_broke(api)
    find_repeated_statements(api)
    report_usage(api)
    close_a_month(api)
    edit_a_dashboard(api)
    open_public_links(api)
    publish_a_status_page(api)
    look_up_a_name(api)
    try_a_receiver(api)
    subscribe(api)
    stop_a_query(api)
    invite_and_remove(api)
    sign_in(api, provider, login_link)
    parse_all_kinds_of_nodes(api)

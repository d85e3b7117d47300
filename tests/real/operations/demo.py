"""Checks that `ouro demo` shows its stories, keeps sending, and touches nothing but its own folder and port."""

import csv
import io
import re
import select
import signal
import socket
import time
import urllib.parse
from typing import Any

from tests.real.harness import Story, request, wait_for
from tests.real.marks import mark
from tests.real.operations.demo_server import Demo

pytestmark = mark.demo

TENANTS = ["meetups", "packages", "website"]
REQUESTS = "http_server_request_duration_seconds_count"
HOUR = 3600


def read_lines(demo: Demo, tenant: str, query: str, **params: str | int) -> list[Any]:
    streams: list[Any] = demo.get(tenant, "/loki/api/v1/query_range", query=query, **params)["data"]["result"]
    return streams


def read_number(demo: Demo, tenant: str, api: str, query: str, at: int) -> float:
    result = demo.get(tenant, f"/{api}/api/v1/query", query=query, time=at)["data"]["result"]
    return float(result[0]["value"][1]) if result else 0


def has_all_signals(demo: Demo, tenant: str, start: int, end: int) -> bool:
    return bool(read_lines(demo, tenant, '{service_name=~".+"}', start=start, end=end, limit=1)
                and read_number(demo, tenant, "prometheus", f"sum(count_over_time(up[{end - start}s]))", end)
                and demo.get(tenant, "/tempo/api/search", q="{}", start=start, end=end, limit=1)["traces"])


def check_published(story: Story, demo: Demo) -> None:
    """Does not wait: the ready line promises all of this."""
    alerts = demo.get("meetups", "/prometheus/api/v1/alerts")["data"]["alerts"]
    story.check("an alert fires", [(one["labels"]["job"], one["state"]) for one in alerts] == [("meetup-site", "firing")], alerts)
    story.check("there is a dashboard", "Our sites" in str(demo.get("meetups", "/api/v1/ouro/dashboards")))

    services = {one["name"]: (one["state"], one["problems"]) for one in demo.get("meetups", "/api/v1/ouro/services")["services"]}
    story.check("the sites are services", services == {"meetup-site": ("outage", []), "conference-site": ("operational", [])}, services)
    proposed = [one["name"] for one in demo.get("website", "/api/v1/ouro/services/candidates")["sites"]]
    story.check("others are proposed", proposed == ["docs", "blog"], proposed)

    page = demo.get("anonymous", "/status/community/status.json")
    states = {one["name"]: one["state"] for one in page["applications"] if one["state"] != "operational"}
    story.check("the public page has states", states == {"Meetups": "outage"}, states)
    story.check("it has figures", all(one["requests"] > 30_000 for one in page["applications"]))
    histories = [[day["availability"] is not None for day in one["days"][-28:-1]] for one in page["applications"]]
    story.check("probes give it four weeks of availability", all(map(all, histories)), histories)
    story.check("it ranks packages", page["panels"][0]["rows"][0]["name"] == "quillfeather", page["panels"])
    cores = page["capacity"]["cores"]
    days = list(zip(cores["used"][-28:-1], cores["available"][-28:-1], strict=True))
    story.check("it has four weeks of capacity", all(1.5 < used < 3 and round(available) == 4 for used, available in days), days)

    report_url = demo.wait_for_output(r"(http://\S+/reports/\w+)\n")[1]
    rows = list(csv.DictReader(io.StringIO(request(f"{report_url}?format=csv")[1])))
    story.check("a report is closed", len(rows) >= len(TENANTS) and all(row["closed"] == "true" for row in rows), rows)
    story.check("it has a month of traffic", all(int(row["requests"]) > 90_000 and int(row["delivered_bytes"]) for row in rows), rows)
    story.check("its pods were measured all month", all(float(row["resources_measured_percent"]) > 99.9 for row in rows), rows)
    story.check("it has a market value", all(float(row["market_value"]) > 5 for row in rows), rows)

    for url in [f"{demo.url}/ui/", f"{demo.url}/status/community", report_url]:
        story.check(f"{url} says that the data is made up", "made up" in request(url)[1])


def check_suggested_stories(story: Story, demo: Demo) -> None:
    applications = demo.get("|".join(TENANTS), "/api/v1/ouro/health")["applications"]
    troubled = {one["name"]: one["health"] for one in applications if one["health"] != "ok"}
    story.check("one tile is red, and one slow", troubled == {"meetup-site": "failing", "conference-site": "slow"}, applications)

    session = demo.get("anonymous", "/api/v1/ouro/session")
    filled = [one["name"] for one in session["tenants"] if demo.get(one["name"], "/prometheus/api/v1/labels")["data"]]
    story.check("their tenant is the first with data, which / opens", filled[0] == "meetups", filled)
    deploy, view, package = [dict(urllib.parse.parse_qsl(one["url"].split("?")[1])) for one in session["suggestions"]]

    changes = demo.get(deploy["tenant"], "/api/v1/ouro/changes", query=deploy["query"], find="true", start=int(deploy["from"]) // 1000)
    first = changes["patterns"][0]
    story.check("the lost variable is the first change", first["change"] == "new" and "DATABASE_URL" in first["title"], first)

    slowest = demo.get(view["tenant"], "/api/v1/ouro/traces/operations")["operations"][0]
    story.check("a view repeats a query", slowest["name"] == f"GET {view['route']}" and slowest["repeated"][0]["max_count"] == 84, slowest)

    query = f'{{service_name=~".+"}} | search "{package["search"]}"'
    found = str(read_lines(demo, package["tenant"], query, start=int(package["from"]) // 1000))
    story.check("the suspicious package has an uploader and downloads", "client=203.0.113.66" in found and "download|" in found, found)


def check_signals(story: Story, demo: Demo, started: int) -> None:
    for tenant in TENANTS:
        story.check(f"{tenant} has two days of all signals", has_all_signals(demo, tenant, started - 48 * HOUR, started - 46 * HOUR))

    at = started // 60 * 60
    failures = [
        read_number(demo, "meetups", "loki", 'sum(count_over_time({service_name="meetup-site"} |= `" 500 ` [1h]))', at),
        read_number(demo, "meetups", "prometheus", f'sum({REQUESTS}{{http_response_status_code="500"}} - {REQUESTS} offset 1h)', at),
        read_number(demo, "meetups", "prometheus", 'sum(increase(traces_spanmetrics_calls_total{status_code=~".*ERROR"}[1h]))', at),
    ]
    story.check("lines, metrics and spans count the same failures", failures[0] > 20 and len(set(map(round, failures))) == 1, failures)

    for end in [started, started - 24 * HOUR]:
        streams = read_lines(demo, "meetups", '{service_name="accounts"} | trace_id != ""', start=end - HOUR, end=end, limit=1)
        trace = str(demo.get("meetups", f"/tempo/api/traces/{streams[0]['stream']['trace_id']}"))
        story.check("a line leads to a trace through two services", "/api/members/" in trace and "-site" in trace, trace)


def check_end(story: Story, demo: Demo, how: signal.Signals) -> None:
    had_folder = any(demo.temporary.iterdir())
    code = demo.child.end(how)
    story.check(f"{how.name} removes the folder", had_folder and code == 0 and not any(demo.temporary.iterdir()), code)


def check_failed_starts(story: Story, taken: str) -> None:
    refused = [("taken", taken, f"cannot listen on {taken}"), ("invalid", "nonsense", "listen"), ("public", "0.0.0.0:0", "--access open")]
    for name, address, text in refused:
        demo = Demo(story, name, env={"OURO_LISTEN": address})
        code = demo.child.process.wait(60)
        story.check(f"an address that is {name} is refused", code != 0 and text in demo.child.output(), demo.child.output())
        story.check("no folder is left", not any(demo.temporary.iterdir()))


def check_early_ends(story: Story) -> None:
    """These run beside the first demo, so they would notice a second fixed port."""
    for how, address in [(signal.SIGTERM, "127.0.0.1:0"), (signal.SIGHUP, "0.0.0.0:0")]:
        demo = Demo(story, how.name, "--listen", address, "--access", "open", "--log", "info")
        demo.wait_for_output("rules set")
        output = demo.child.output()
        story.check("it advises no setting that the demo ignores", "access.mode" not in output, output)
        check_end(story, demo, how)


def name_another_installation(story: Story, address: str) -> dict[str, str]:
    """Returns the variables of a user who also runs a real server."""
    variables = {"OURO_DATA": f"{story.folder}/real", "OURO_OBJECTS__URL": f"file://{story.folder}/real", "OURO_ACCESS__MODE": "tokens"}
    for name in ["OURO_ADDRESS", "OURO_OBSERVE__PUSH_URL", "OURO_TRACES__URL", "HTTP_PROXY", "http_proxy", "ALL_PROXY"]:
        variables[name] = f"http://{address}"
    return variables | {"OURO_LISTEN": address, "NO_PROXY": "", "no_proxy": ""}


def test_demo() -> None:
    with Story("demo") as story, socket.create_server(("127.0.0.1", 0)) as other_server:
        other_address = f"127.0.0.1:{other_server.getsockname()[1]}"
        started = int(time.time())
        demo = Demo(story, "demo", "--listen", "127.0.0.1:0", env=name_another_installation(story, other_address))
        demo.wait_until_ready()
        ready = int(time.time())

        check_published(story, demo)
        check_suggested_stories(story, demo)
        check_signals(story, demo, started)
        check_failed_starts(story, other_address)
        check_early_ends(story)
        wait_for("new lines, samples and spans", lambda: has_all_signals(demo, "meetups", ready, int(time.time()) + 1))

        check_end(story, demo, signal.SIGINT)
        output = demo.child.output()
        story.check("the output names /mcp, and has no noise", "/mcp" in output and not re.search("INFO|ERROR|OURO_|missing", output), output)
        story.check("the other data folder is untouched", not (story.folder / "real").exists())
        story.check("the other server got no connection", not select.select([other_server], [], [], 0)[0])

"""Monitors a FastAPI service with Ouro: metrics by Prometheus's remote write, logs by `ouro push --follow`.

Runs the queries that an operator starts with, through the API and with `ouro query`, whose output is checked.
A second test follows the manual's recipe for FastAPI.
"""

import json
import os
import re
import shlex
import time
from contextlib import closing
from pathlib import Path

from tests.real.harness import ROOT, Failed, Story, ask, free_ports, request, virtual_environment, wait_for
from tests.real.marks import mark
from tests.real.operations.manual import ReaderShell, make_search_path, read_blocks
from tests.real.senders.scraper import Scraper

pytestmark = mark.fastapi

TENANT = "real-fastapi"
HEADERS = {"X-Scope-OrgID": TENANT}
REQUIREMENTS = ("fastapi>=0.115,<1", "uvicorn>=0.30,<1", "prometheus-fastapi-instrumentator>=7,<8")

FAILURES = 'sum(rate(http_requests_total{status=~"5.."}[2m])) > 0'
ERRORS = '{app="fastapi"} |= "ERROR"'


def metrics(ouro, query):
    return ask(f"{ouro.url}/prometheus/api/v1/query", {"query": query}, HEADERS)["result"]


def lines(ouro, query):
    form = {"query": query, "limit": 1000, "direction": "forward", "start": time.time_ns() - 3600 * 10**9}
    streams = ask(f"{ouro.url}/loki/api/v1/query_range", form, HEADERS)["result"]
    return [line for _, line in sorted(value for stream in streams for value in map(tuple, stream["values"]))]


def check_answers(story, ouro, url, log, where):
    """Compares metrics with the service's `/metrics` and lines with its log file, and checks the output of `ouro query`."""
    [rate] = metrics(ouro, FAILURES)
    story.check(f"{FAILURES} is {float(rate['value'][1]):.3f} {where}", float(rate["value"][1]) > 0)
    text = request(f"{url}/metrics")[1]
    page = {}
    for labels, value in re.findall(r"(?m)^http_requests_total\{(.*)\} (\S+)$", text):
        labels = dict(re.findall(r'(\w+)="(.*?)"', labels))
        if labels["handler"] != "/metrics":
            page[labels["handler"], labels["status"]] = float(value)
    shown = lambda: {(one["metric"]["handler"], one["metric"]["status"]): float(one["value"][1])
                     for one in metrics(ouro, 'sum by (handler, status) (http_requests_total{handler!="/metrics"})')}
    wait_for(f"the counts of the service's /metrics, {page}", lambda: shown() == page, 20)
    story.check(f"counts by handler and status {where}: {sorted(page.values())}", True)

    # The errors include the traceback and uvicorn's line about it.
    want = [line for line in log.read_text().splitlines() if "ERROR" in line]
    got = lines(ouro, ERRORS)
    story.check(f"{ERRORS} gives {len(got)} lines {where}", want and got == want, f"got {got[:3]}, wanted {want[:3]}")

    printed = ouro.client("query", FAILURES, tenant=TENANT).splitlines()
    good = len(printed) == 2 and printed[0].split() == ["value", "series"] and float(printed[1].split()[0]) > 0
    story.check(f"ouro query prints {printed}", good)
    increases = "sum by (handler, status) (increase(http_requests_total[2m]))"
    printed = ouro.client("query", increases, "--since", "5m", tenant=TENANT)
    rows = printed.splitlines()
    good = rows[0].split() == ["shape", "min", "max", "last", "series"] and any(
        'status="5xx"' in row and 'handler="/pay/{number}"' in row for row in rows[1:])
    story.check(f"ouro query --since prints a table of {len(rows) - 1} series", good, printed)
    printed = ouro.client("query", ERRORS, "--limit", "1000", tenant=TENANT)
    head = r'(?m)^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3}[+-]\d\d:\d\d  \{app="fastapi", host="here", service_name="fastapi"\}$'
    heads = re.findall(head, printed)
    shown = re.findall(r"(?m)^    (.*)$", printed)
    good = len(heads) == len(want) and shown == want
    story.check(f"ouro query prints {len(shown)} lines, each with time and labels", good, printed[:500])
    counted = ouro.client("query", 'sum(count_over_time({app="fastapi"} |= "cannot be paid" [1h]))', tenant=TENANT)
    number = sum("cannot be paid" in line for line in want)
    story.check(f"ouro query counts {number} lines with a text", counted.split()[2:3] == [str(number)], counted)


def test_fastapi() -> None:
    story = Story("fastapi")
    python = virtual_environment(*REQUIREMENTS)
    with story:
        ouro = story.ouro()
        [app_port] = free_ports(1)
        url, log = f"http://127.0.0.1:{app_port}", story.write("app.log", "")
        # The service is in its own folder. Next to this script, Python would import the script as the package
        # `fastapi`.
        app = story.start("service", python, "-B", "-m", "uvicorn", "--app-dir", Path(__file__).parents[1] / "service",
                          "app:app", "--host", "127.0.0.1", "--port", app_port)
        story.ready(app, "the service", lambda: request(f"{url}/metrics")[0] == 200)
        Scraper(story, ouro, TENANT, {"fastapi": (app_port, "{app: fastapi}")})
        follower = story.start("follower", story.ouro_path, "push", log, "--follow", "--state", story.folder / "state",
                               "--label", "app=fastapi", "--label", "host=here", "--address", ouro.url, "--tenant", TENANT)

        # Send requests until a rate is above zero, which needs a counter that grows between two scrapes.
        sent = 0
        deadline = time.monotonic() + 60
        while not metrics(ouro, FAILURES):
            if time.monotonic() > deadline:
                raise Failed(f"{FAILURES} has no result after {sent} requests")
            for number in range(sent, sent + 15):
                request(f"{url}/{'pay' if number % 2 else 'orders'}/{number}")
            sent += 15
            time.sleep(0.5)
        errors = sum("ERROR" in line for line in log.read_text().splitlines())
        story.ready(follower, f"{errors} lines with ERROR", lambda: len(lines(ouro, ERRORS)) >= errors)
        check_answers(story, ouro, url, log, "from heads")
        ouro.flush()
        check_answers(story, ouro, url, log, "from segments")


def read_recipe():
    """Returns the packages, the code and the commands of the manual's section on FastAPI."""
    page = ROOT / "docs/guides/sending.md"
    heading = page.read_text().splitlines().index("### FastAPI")
    install, code, start = [block.text for block in read_blocks(page) if block.line > heading][:3]
    return shlex.split(install.replace("\\\n", " ").removeprefix("pip install")), code, start


def test_recipe() -> None:
    story = Story("fastapi-recipe")
    packages, code, start = read_recipe()
    python = virtual_environment(*packages)
    with story:
        ouro = story.ouro()
        [port] = free_ports(1)
        url = f"http://127.0.0.1:{port}"
        story.write("main.py", (ROOT / "tests/real/service/fastapi_site.py").read_text() + code)
        start = start.replace("http://127.0.0.1:3100", ouro.url).replace("8000", str(port)).replace("team-a", TENANT)
        delays = dict.fromkeys(["OTEL_METRIC_EXPORT_INTERVAL", "OTEL_BSP_SCHEDULE_DELAY", "OTEL_BLRP_SCHEDULE_DELAY"], "500")
        env = os.environ | delays | {"PATH": f"{python.parent}:{make_search_path(story)}"}

        with closing(ReaderShell(story.folder, env)) as shell:
            shell.run(f"({start}) &")
            wait_for("the site", lambda: request(f"{url}/healthz")[0] == 200)
            # Neither the health check nor this probe is a visitor.
            request(f"{url}/pay/100?ouro_probe=1")
            statuses = [request(f"{url}/pay/{number}")[0] for number in range(6)]
            story.check("every second request fails", statuses == [200, 500] * 3, statuses)

            def read_failed_traces():
                found = request(f"{ouro.url}/tempo/api/search?q=%7Bstatus%3Derror%7D", headers=HEADERS)[1]
                traces = json.loads(found).get("traces", [])
                return traces if len(traces) == 3 else None

            for trace in wait_for("three failed traces", read_failed_traces):
                check_lines_of_trace(story, ouro, trace["traceID"].zfill(32))

            wait_for("uvicorn's start", lambda: lines(ouro, '{service_name="my-app"} |= "startup complete"'))
            errors = lines(ouro, '{service_name="my-app"} |~ "(?i)exception|RuntimeError"')
            story.check("each exception is logged once", len(errors) == 3, errors)
            failures = 'sum(http_server_request_duration_seconds_count{error_type="RuntimeError"}) == 3'
            wait_for("three failures in the metrics", lambda: metrics(ouro, failures))

            def read_figures():
                answer = json.loads(request(f"{ouro.url}/api/v1/ouro/figures?application=my-app", headers=HEADERS)[1])
                total = answer["tenants"][0]["applications"][0]["total"]
                return total["requests"], total["failed_requests"]

            wait_for("figures of six requests and three failures", lambda: read_figures() == (6, 3))


def check_lines_of_trace(story, ouro, trace_id):
    def read():
        found = lines(ouro, f'{{service_name="my-app"}} | search "{trace_id}"')
        return found if len(found) >= 3 else None

    found = wait_for(f"the lines of trace {trace_id}", read)
    number = found[0].removeprefix("paying order ")
    exceptions = lines(ouro, f'{{service_name="my-app"}} | trace_id="{trace_id}" | exception_message="order {number} has no price"')
    good = len(found) == 3 and exceptions and any(f'"GET /pay/{number} HTTP/1.1" 500' in line for line in found)
    story.check(f"a trace id finds the line, the exception and the access line of order {number}", good, found)

"""Sends errors and check-ins with Sentry's SDKs for Python (Django, Celery), Node.js and browsers, and runs of a job with curl.

Checks the stored lines, what a key may do, and that a password in a request reaches neither the data folder nor the log.
"""

import json
import os
import re
import secrets
import subprocess
import sys
import time
import urllib.parse
from pathlib import Path
from typing import Any

from tests.real.harness import Story, ask, free_ports, install, node_modules, request, virtual_environment, wait_for
from tests.real.marks import mark
from tests.real.web.node_packages import install_chromium

pytestmark = mark.sentry_sdks

# With brotli installed, the SDK prefers it to gzip.
REQUIREMENTS = ("sentry-sdk>=2.30,<4", "brotli>=1.1,<2", "django>=5.2,<7", "gunicorn>=23", "celery>=5.5,<6",
                "opentelemetry-sdk>=1.40,<2", "opentelemetry-exporter-otlp-proto-http>=1.40,<2")
NODE_PACKAGES = ("@sentry/node@11", "express@5", "@sentry/browser@11", "vite@8", "playwright-core@1", "@opentelemetry/sdk-node@0")
TENANT = "team-a"
PASSWORD = secrets.token_hex(12)

SETTINGS = """
DEBUG = False
ALLOWED_HOSTS = ["127.0.0.1"]
MIDDLEWARE.remove("django.middleware.csrf.CsrfViewMiddleware")
LOGGING = {"version": 1, "disable_existing_loggers": False,
           "handlers": {"file": {"class": "logging.FileHandler", "filename": "django.log", "formatter": "plain"}},
           "formatters": {"plain": {"format": "%(asctime)s %(levelname)s %(message)s"}}, "root": {"handlers": ["file"]}}
import sentry_sdk
from sentry_sdk.integrations.logging import LoggingIntegration
def keep_copy(event, hint):
    with open("sent.txt", "a") as file:
        print(event, file=file)
    return event
sentry_sdk.init(release="v2", traces_sample_rate=1.0, before_send=keep_copy, integrations=[LoggingIntegration(event_level=40)])
"""
VIEWS = """
import logging, os, sentry_sdk

def pay(request, order):
    phrase = request.POST["password"]
    sentry_sdk.set_user({"username": phrase})
    sentry_sdk.set_tag("phrase", phrase)
    sentry_sdk.add_breadcrumb(message=phrase)
    logging.error("order %d has no card", order)
    try:
        return os.environ["STRIPE_KEY"]
    except KeyError as error:
        raise RuntimeError("no payments") from error

urlpatterns.append(path("pay/<int:order>", pay))
"""
TASKS = """
import datetime, os, celery, celery.schedules, sentry_sdk
from sentry_sdk.integrations.celery import CeleryIntegration

sentry_sdk.init(integrations=[CeleryIntegration(monitor_beat_tasks=True)])
app = celery.Celery("tasks", broker="filesystem://")
app.conf.broker_transport_options = {"data_folder_in": "queue", "data_folder_out": "queue", "control_folder": "control"}
app.conf.timezone = "Europe/Berlin"
overdue = {"last_run_at": datetime.datetime(2020, 1, 1, tzinfo=datetime.timezone.utc), "task": "tasks.divide"}
app.conf.beat_schedule = {
    "nightly": overdue | {"schedule": celery.schedules.crontab(minute=0, hour=3), "args": (0, os.environ["PASSWORD"])},
    "hourly": overdue | {"schedule": 7200, "args": (1, os.environ["PASSWORD"])},
}

@app.task
def divide(number, phrase):
    return 1 / number
"""
SERVER = """
const Sentry = require("@sentry/node");
Sentry.init({ release: "v3" });
const app = require("express")();
app.post("/cart", function showCart() {
  try { JSON.parse("{"); } catch (cause) { throw new TypeError("the cart is damaged", { cause }); }
});
Sentry.setupExpressErrorHandler?.(app);
const server = app.listen(0, "127.0.0.1", async () => {
  const secret = process.env.PASSWORD;
  await fetch(`http://127.0.0.1:${server.address().port}/cart?key=${secret}`, { method: "POST", body: secret, headers: { "x-key": secret } });
  Sentry.captureMessage("the cart is slow", "warning");
  Sentry.withMonitor("tidy", () => {}, { schedule: { type: "interval", value: 1, unit: "day" }, checkinMargin: 5 });
  await Sentry.close(30000);
  process.exit();
});
"""
# Each failure is logged and reported, within a span of OpenTelemetry that has its name.
PYTHON_FAILURES = """
import asyncio, json, logging, subprocess, sentry_sdk
from django.core.exceptions import ValidationError
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from sentry_sdk.integrations.otlp import OTLPIntegration

sentry_sdk.init(integrations=[OTLPIntegration(setup_otlp_traces_exporter=False)])
provider = TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(OTLPSpanExporter()))

class PaymentDeclined(Exception): pass
class Refused(Exception):
    detail = "try again later"
async def look_up(): {}["id"]
async def run_tasks():
    async with asyncio.TaskGroup() as group: group.create_task(look_up())

def own_class(): raise PaymentDeclined("the card has expired")
def with_detail(): raise Refused(429)
def with_message(): raise ValidationError("not a date")
def of_library(): json.loads("{")
def of_command(): subprocess.run(["false"], check=True)
def of_source(): compile("a b", "conf.py", "exec")
def line_break(): raise ValueError("\\nno such table")
def bare_group(): raise ExceptionGroup("two", [KeyError("a"), OSError("b")])
def task_group(): asyncio.run(run_tasks())

for fail in [own_class, with_detail, with_message, of_library, of_command, of_source, line_break, bare_group, task_group]:
    with provider.get_tracer("shop").start_as_current_span(fail.__name__):
        try:
            fail()
        except Exception as error:
            sentry_sdk.capture_exception()
            print(json.dumps(logging.Formatter().formatException((type(error), error, error.__traceback__))))
sentry_sdk.flush(30)
"""
NODE_FAILURES = """
const Sentry = require("@sentry/node");
const { NodeSDK } = require("@opentelemetry/sdk-node");
const sdk = new NodeSDK({ autoDetectResources: false });
sdk.start();
Sentry.init({ integrations: [Sentry.openTelemetryIntegration()] });

class PaymentDeclined extends Error {}
class OutOfStock extends Error { name = "OutOfStock"; }
const failures = {
  plain() { null.items; },
  subclass() { throw new PaymentDeclined("the card has expired"); },
  named() { throw new OutOfStock("no more tickets"); },
  coded() { Buffer.alloc("many"); },
  assertion() { require("node:assert").equal(1, 2); },
  open() { require("node:fs").readFileSync("missing.json"); },
  rename() { require("node:fs").renameSync("missing/a", "missing/b"); },
  module() { require("./missing"); },
  cause() { throw new RangeError("the cart is damaged", { cause: new SyntaxError("not a number") }); },
  async group() { await Promise.any([Promise.reject(new Error("the mirror is down"))]); },
  clone() { structuredClone(() => {}); },
  lineBreak() { throw new Error("\\nno such table"); },
};
(async () => {
  for (const [name, fail] of Object.entries(failures)) {
    await require("@opentelemetry/api").trace.getTracer("cart").startActiveSpan(name, async (span) => {
      try { await fail(); } catch (error) {
        Sentry.captureException(error);
        console.log(JSON.stringify(require("node:util").inspect(error)));
      }
      span.end();
    });
  }
  await Promise.all([Sentry.close(30000), sdk.shutdown()]);
})();
"""
PAGE = """
import * as Sentry from "@sentry/browser";
Sentry.init({ dsn: "DSN", release: "RELEASE" });
MORE_CODE
function listItems(cart) { return cart.items.map(String); }
window.handlers = [listItems];
setTimeout(listItems, 0, { items: 7 });
"""
VISIT = """
import { chromium } from "playwright-core";
const [executablePath, address] = process.argv.slice(1);
const args = ["--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"];
const browser = await chromium.launch({ executablePath, args });
const page = await browser.newPage();
const isReport = (response) => response.request().postData()?.includes('"exception"') ?? false;
await Promise.all([page.waitForResponse(isReport), page.goto(address)]);
await browser.close();
"""


class Server:
    def __init__(self, story: Story) -> None:
        self.story = story
        self.page_port = free_ports(1)[0]
        settings = story.write("ouro.toml", f'http.allowed_origins = ["http://127.0.0.1:{self.page_port}"]')
        self.ouro = story.ouro("--access", "tokens", "--config", settings)
        login = [story.ouro_path, "login", "--print-token", "--data", story.folder / "data"]
        os.environ["OURO_TOKEN"] = subprocess.check_output(login, text=True).strip()
        self.headers = {"Authorization": f"Bearer {os.environ['OURO_TOKEN']}", "X-Scope-OrgID": TENANT}

    def create_dsn(self, application: str) -> str:
        return str(self.ouro.client("tokens", "dsn", application, tenant=TENANT).strip())

    def wait_for_lines(self, query: str, count: int) -> list[tuple[str, dict[str, str]]]:
        """Returns the lines in the order of their times, each with its labels and metadata."""
        def read() -> list[tuple[str, dict[str, str]]]:
            form = {"query": query, "start": time.time_ns() - 3600 * 10**9}
            streams = ask(f"{self.ouro.url}/loki/api/v1/query_range", form, self.headers)["result"]
            entries = [(int(at), line, stream["stream"]) for stream in streams for at, line in stream["values"]]
            return [entry[1:] for entry in sorted(entries, key=lambda entry: entry[0])]

        wait_for(f"{count} lines of {query}", lambda: len(read()) >= count)
        return read()

    def list_errors(self, application: str) -> list[dict[str, Any]]:
        parameters = urllib.parse.urlencode({"query": f'{{service_name="{application}"}}'})
        report = json.loads(request(f"{self.ouro.url}/api/v1/ouro/errors?{parameters}", headers=self.headers)[1])
        return list(report["errors"])

    def count_errors(self, application: str) -> dict[str, int]:
        return {text: error["count"] for error in self.list_errors(application) for text in [error["text"], *error.get("companions", [])]}


def check_django(story: Story, server: Server, python: Path) -> None:
    subprocess.run([python, "-m", "django", "startproject", "mysite", "."], cwd=story.folder, check=True)
    for name, text in [("settings.py", SETTINGS), ("urls.py", VIEWS)]:
        story.write(f"mysite/{name}", (story.folder / "mysite" / name).read_text() + text)
    address = f"127.0.0.1:{free_ports(1)[0]}"
    env = os.environ | {"SENTRY_DSN": server.create_dsn("shop"), "HOME": str(story.folder)}
    site = story.start("gunicorn", python, "-m", "gunicorn", "--bind", address, "mysite.wsgi", env=env)
    story.ready(site, "the site", lambda: request(f"http://{address}/")[0] == 404)
    for order in range(3):
        request(f"http://{address}/pay/{order}?key={PASSWORD}", {"password": PASSWORD}, {"X-Key": PASSWORD, "Cookie": f"a={PASSWORD}"})

    line, fields = server.wait_for_lines('{service_name="shop"} |= "Traceback"', 3)[0]
    # The SDK leaves out its own frames, and the marks below a line.
    logged = re.sub(r"(?m)^ +[~^]+\n|^  File .*/sentry_sdk/.*\n.*\n", "", (story.folder / "django.log").read_text())
    story.check("Django's traceback is the one that it logs", line in logged and "direct cause" in line, line)
    has_fields = (fields["route"], fields["release"], len(fields["trace_id"])) == ("/pay/{order}", "v2", 32)
    story.check("it has the route, the release and the trace id", has_fields, fields)

    server.wait_for_lines('{service_name="shop"}', 6)
    once = {"RuntimeError: no payments": 3, "order <_> has no card": 3}
    story.check("each error is counted", server.count_errors("shop") == once, server.count_errors("shop"))
    site.end()
    server.ouro.client("push", str(story.folder / "django.log"), "--label", "service_name=shop", tenant=TENANT)
    counts = server.count_errors("shop")
    story.check("an error that is also logged counts once", list(counts.values()) == [3, 3], counts)


def check_celery(story: Story, server: Server, python: Path) -> None:
    story.write("tasks.py", TASKS)
    (story.folder / "queue").mkdir()
    env = os.environ | {"SENTRY_DSN": server.create_dsn("worker"), "PASSWORD": PASSWORD}
    story.start("worker", python, "-m", "celery", "--app", "tasks", "worker", "--pool", "solo", "--without-mingle", env=env)
    story.start("beat", python, "-m", "celery", "--app", "tasks", "beat", env=env)

    (_, started), (line, failed) = server.wait_for_lines('{service_name="worker", monitor="nightly"}', 2)[:2]
    schedule = (started["run_status"], started["schedule"], started["timezone"])
    story.check("beat sends the schedule", schedule == ("in_progress", "0 3 * * *", "Europe/Berlin"), started)
    is_failed = line.startswith('level=error msg="run failed" monitor=nightly') and failed["run_id"] == started["run_id"]
    story.check("the worker ends that run", is_failed, (line, failed))
    _, finished = server.wait_for_lines('{service_name="worker", monitor="hourly"}', 2)[1]
    story.check("an interval is a schedule too", (finished["run_status"], finished["schedule"]) == ("ok", "every 2 hour"), finished)
    line, fields = server.wait_for_lines('{service_name="worker", source="sentry"}', 1)[0]
    is_named = line.endswith("\nZeroDivisionError: division by zero") and fields["route"] == "tasks.divide"
    story.check("the error names its task", is_named, (line, fields))


def check_node(story: Story, server: Server, modules: Path) -> None:
    env = os.environ | {"SENTRY_DSN": server.create_dsn("cart"), "PASSWORD": PASSWORD, "NODE_PATH": str(modules)}
    subprocess.run(["node", story.write("server.js", SERVER)], env=env, check=True, capture_output=True, timeout=120)

    line, fields = server.wait_for_lines('{service_name="cart"} |= "TypeError"', 1)[0]
    form = r"TypeError: the cart is damaged\n    at showCart \(\S+/server.js:\d+:\d+\)\n.* \{\n  \[cause\]: SyntaxError: .*\n\}"
    story.check("an error of Node.js has its own form", re.fullmatch(form, line, re.DOTALL) and fields["route"] == "/cart", (line, fields))
    line, fields = server.wait_for_lines('{service_name="cart"} |= "slow"', 1)[0]
    story.check("a warning stays one", (line, fields["level"]) == ("the cart is slow", "warning"), (line, fields))
    runs = {fields["run_status"]: fields for _, fields in server.wait_for_lines('{monitor="tidy"}', 2)}
    story.check("its monitor has a margin", "ok" in runs and runs["in_progress"]["margin_minutes"] == "5", runs)


def check_failures(story: Story, server: Server, application: str, command: list[str | Path], modules: Path) -> None:
    """The program prints the logged text of each failure as a line of JSON."""
    headers = ",".join(f"{name}={urllib.parse.quote(value)}" for name, value in server.headers.items())
    env = os.environ | {"SENTRY_DSN": server.create_dsn(application), "NODE_PATH": str(modules),
                        "OTEL_EXPORTER_OTLP_ENDPOINT": server.ouro.url, "OTEL_EXPORTER_OTLP_HEADERS": headers}
    logged = [json.loads(line) for line in subprocess.check_output(command, env=env, cwd=story.folder, timeout=120).splitlines()]
    reports = server.wait_for_lines(f'{{service_name="{application}"}}', len(logged))

    errors = server.list_errors(application)
    titles = [error["title"] for error in errors]
    story.check(f"{application}: each of {len(logged)} failures is an error", len(titles) == len(logged), titles)
    story.check("each has its frame, unless its stack is cut off", sum(" @ " not in title for title in titles) <= 1, titles)
    statuses = [request(f"{server.ouro.url}/tempo/api/traces/{fields['trace_id']}", headers=server.headers)[0] for _, fields in reports]
    story.check("each leads to its trace", set(statuses) == {200}, statuses)

    values = [[str(time.time_ns()), text] for text in logged]
    push = json.dumps({"streams": [{"stream": {"service_name": application}, "values": values}]}).encode()
    status, text = request(f"{server.ouro.url}/loki/api/v1/push", headers=server.headers | {"Content-Type": "application/json"}, body=push)
    story.check("the log is stored", status == 204, text)
    counts = server.count_errors(application)
    story.check("with the log, each counts once", list(counts.values()) == [1] * len(logged), counts)


def check_page(story: Story, server: Server, modules: Path, chromium: str) -> None:
    site = story.folder / "page"
    site.mkdir()
    (site / "node_modules").symlink_to(modules)
    (site / "index.html").write_text('<script type="module" src="/main.js"></script>')
    address = f"http://127.0.0.1:{server.page_port}/"
    files = story.start("files", sys.executable, "-m", "http.server", "--bind", "127.0.0.1", "--directory", site / "dist", server.page_port)
    story.ready(files, "the page's server", lambda: request(address))

    source = PAGE.replace("DSN", server.create_dsn("page"))
    # These functions take the short names that others had.
    added = "".join(f"function more{number}() {{}}\nwindow.all{number} = [more{number}, more{number}];\n" for number in range(60))
    for build, more_code in enumerate(["", added]):
        (site / "main.js").write_text(source.replace("RELEASE", f"v{build}").replace("MORE_CODE", more_code))
        subprocess.run(["node", modules / "vite/bin/vite.js", "build"], cwd=site, check=True, capture_output=True, timeout=120)
        subprocess.run(["node", "--input-type=module", "--eval", VISIT, chromium, address], cwd=site, check=True, timeout=120)

    reports = server.wait_for_lines('{service_name="page"}', 2)
    names = {fields[name] for _, fields in reports for name in ["exception_file", "exception_function"]}
    story.check("a build renames the bundle of a page and its function", len(names) == 4, names)
    errors = [(error["title"], error["count"]) for error in server.list_errors("page")]
    story.check("its error stays the same", errors == [("TypeError: *.items.map is not a function @ index-*.js", 2)], errors)


def report_run(dsn: str, schedule: str = "0 3 * * *") -> str:
    """Returns what curl prints."""
    script = f"""false\ncurl -sS -d status=$? -d 'schedule={schedule}' "$SENTRY_DSN/cron/backup" """
    return subprocess.check_output(["sh", "-c", script], env=os.environ | {"SENTRY_DSN": dsn}, text=True)


def check_keys(story: Story, server: Server) -> None:
    dsn = server.create_dsn("scripts")
    key = str(urllib.parse.urlsplit(dsn).username)
    story.check("curl reports a run silently", report_run(dsn) == "")
    line, fields = server.wait_for_lines('{service_name="scripts", monitor="backup"}', 1)[0]
    story.check("with its schedule", (line, fields["schedule"]) == ('level=error msg="run failed" monitor=backup', "0 3 * * *"), fields)
    story.check("a wrong schedule is explained", "25" in report_run(dsn, "0 25 * * *"))

    url = f"{server.ouro.url}/sentry/api/1/envelope/"
    envelope = f'{json.dumps({"dsn": dsn})}\n{{"type": "event"}}\n{json.dumps({"message": "a", "extra": "x" * 200_000})}'.encode()
    story.check("the key can be in the envelope", request(url, body=envelope)[0] == 200)
    story.check("it cannot send to another tenant", request(url, body=envelope, headers={"X-Scope-OrgID": "team-b"})[0] == 403)
    story.check("a token is no key", request(f"{url}?sentry_key={os.environ['OURO_TOKEN']}", body=envelope)[0] == 401)
    story.check("a key cannot sign in", request(f"{server.ouro.url}/auth/token", {"token": key})[0] == 401)

    listed = re.search(r"(?m)^(\w+) +scripts +Sentry DSN for team-a", server.ouro.client("tokens", "list", tenant=TENANT))
    story.check("it is listed with the tokens", listed)
    server.ouro.client("tokens", "revoke", key, tenant=TENANT)
    story.check("and revoked like one", "was revoked" in report_run(dsn))


def check_password(story: Story, server: Server) -> None:
    """Stored lines are compressed, so a search in the files alone would prove nothing."""
    story.check("the SDK has sent the password", PASSWORD in (story.folder / "sent.txt").read_text())
    lines = server.wait_for_lines('{service_name=~".+"}', 1)
    story.check(f"none of {len(lines)} lines has the password", PASSWORD not in json.dumps(lines))
    story.check("nor has the list of refusals", PASSWORD not in server.ouro.client("why", tenant=TENANT))
    files = [path for path in (story.folder / "data").rglob("*") if path.is_file()] + [server.ouro.child.log]
    story.check(f"nor have {len(files)} files", all(PASSWORD.encode() not in path.read_bytes() for path in files))


def check_open_server(story: Story, server: Server) -> None:
    stored_dsn = server.create_dsn("early")
    server.ouro.args = ()
    server.ouro.restart()
    dsn = server.create_dsn("open-script")
    story.check("an open server gives out a DSN too", report_run(dsn) == "" and server.wait_for_lines('{service_name="open-script"}', 1))
    story.check("and refuses those of another mode", "get a DSN" in report_run(stored_dsn))


def test_sentry_sdks() -> None:
    story = Story("sentry-sdks")
    install({"curl": "curl"})
    python = virtual_environment(*REQUIREMENTS)
    modules = node_modules(*NODE_PACKAGES)
    chromium = install_chromium()
    with story:
        server = Server(story)
        check_django(story, server, python)
        check_celery(story, server, python)
        check_node(story, server, modules)
        check_failures(story, server, "python", [python, story.write("failures.py", PYTHON_FAILURES)], modules)
        check_failures(story, server, "node", ["node", story.write("failures.js", NODE_FAILURES)], modules)
        check_page(story, server, modules, chromium)
        check_keys(story, server)
        check_password(story, server)
        check_open_server(story, server)

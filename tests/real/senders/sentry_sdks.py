"""Sends errors and check-ins with Sentry's SDKs for Python (Django, Celery) and Node.js, and runs of a job with curl.

Checks the stored lines, what a key may do, and that a password in a request reaches neither the data folder nor the log.
"""

import json
import os
import re
import secrets
import subprocess
import time
import urllib.parse
from pathlib import Path

from tests.real.harness import Story, ask, free_ports, install, node_modules, request, virtual_environment, wait_for

# With brotli installed, the SDK prefers it to gzip.
REQUIREMENTS = ("sentry-sdk>=2.30,<4", "brotli>=1.1,<2", "django>=5.2,<7", "gunicorn>=23", "celery>=5.5,<6")
NODE_PACKAGES = ("@sentry/node@11", "express@5")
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


class Server:
    def __init__(self, story: Story) -> None:
        self.story = story
        self.ouro = story.ouro("--access", "tokens")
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

    def count_errors(self, application: str) -> dict[str, int]:
        parameters = urllib.parse.urlencode({"query": f'{{service_name="{application}"}}'})
        report = json.loads(request(f"{self.ouro.url}/api/v1/ouro/errors?{parameters}", headers=self.headers)[1])
        return {text: error["count"] for error in report["errors"] for text in [error["text"], *error.get("companions", [])]}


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
    with story:
        server = Server(story)
        check_django(story, server, python)
        check_celery(story, server, python)
        check_node(story, server, modules)
        check_keys(story, server)
        check_password(story, server)
        check_open_server(story, server)

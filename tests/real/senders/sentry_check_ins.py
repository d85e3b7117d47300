"""Reports runs of jobs with Sentry's SDKs for Python (Celery beat) and Node.js, and with curl at Sentry's own address.

Checks that Celery's schedules are read, and what environments and thresholds do to the tiles.
"""

import json
import os
import subprocess
import urllib.parse

from tests.real.harness import Story, install, node_modules, request, virtual_environment, wait_for
from tests.real.marks import mark
from tests.real.senders.sentry_sdks import NODE_PACKAGES, REQUIREMENTS, TENANT, Server

pytestmark = mark.sentry_sdks

CRONTABS = [
    "crontab(minute=[0, 30])",
    "crontab(minute=list(range(60)), hour=list(range(24)))",
    "crontab(minute=range(0, 60, 15), hour=range(9, 17))",
    "crontab(minute='0, 30', hour=(5,))",
    "crontab(0, 3, day_of_week={1, 4})",
    "crontab(0, 3, day_of_month=frozenset({1, 15}))",
    "crontab(0, '22-4')",
    "crontab('*/60', '20-6/2')",
    "crontab(0, 3, day_of_week='fri-mon')",
    "crontab(0, 3, day_of_week='Tues,thursday')",
    "crontab(0, 3, month_of_year='november-february')",
    "crontab(0, 3, day_of_month='1-7', day_of_week='mon')",
]
TASKS = """
import datetime, celery, sentry_sdk
from celery.schedules import crontab
from sentry_sdk.integrations.celery import CeleryIntegration

sentry_sdk.init(environment="live", integrations=[CeleryIntegration(monitor_beat_tasks=True)])
app = celery.Celery("tasks", broker="filesystem://")
app.conf.broker_transport_options = {"data_folder_in": "queue", "data_folder_out": "queue", "control_folder": "control"}
overdue = {"last_run_at": datetime.datetime(2020, 1, 1, tzinfo=datetime.timezone.utc), "task": "tasks.fail"}
app.conf.beat_schedule = {f"job-{number}": overdue | {"schedule": one} for number, one in enumerate([CRONTABS])}

@app.task
def fail():
    raise OSError("the mirror is down")
"""
# Takes the outcomes of the runs as arguments.
NODE_JOB = """
const Sentry = require("@sentry/node");
Sentry.init({ defaultIntegrations: false });
const config = { schedule: { type: "interval", value: 1, unit: "day" }, failureIssueThreshold: 3, recoveryThreshold: 2 };
(async () => {
  for (const outcome of process.argv.slice(2)) {
    try { Sentry.withMonitor("sync", () => { if (outcome === "error") throw new Error(); }, config); } catch {}
    await Sentry.flush(30000);
  }
})();
"""


def read_tile(server, application):
    tiles = json.loads(request(f"{server.ouro.url}/api/v1/ouro/overview", headers=server.headers)[1])["applications"]
    return next((tile for tile in tiles if tile["name"] == application), {})


def wait_for_trouble(server, application, words):
    def has_words():
        tile = read_tile(server, application)
        return tile.get("health") == "failing" and words in json.dumps(tile)

    wait_for(f"the tile of {application} to say {words!r}", has_words)
    print(f"  ok  {application}: {words}", flush=True)


def check_celery(story, server, python):
    story.write("tasks.py", TASKS.replace("CRONTABS", ", ".join(CRONTABS)))
    (story.folder / "queue").mkdir()
    env = os.environ | {"SENTRY_DSN": server.create_dsn("worker")}
    celery = [python, "-m", "celery", "--app", "tasks"]
    story.start("worker", *celery, "worker", "--pool", "solo", "--without-mingle", env=env)
    story.start("beat", *celery, "beat", env=env)

    wait_for_trouble(server, "worker", f"{len(CRONTABS) - 1} other jobs are in trouble too")
    lines = [fields for _, fields in server.wait_for_lines('{source="check_in", environment="live"}', 2 * len(CRONTABS))]
    unread = [fields for fields in lines if "ignored" in fields or "schedule" not in fields]
    story.check(f"all {len(CRONTABS)} schedules of Celery are read", not unread, unread)


def check_node(story, server, modules):
    script = story.write("job.js", NODE_JOB)
    env = os.environ | {"SENTRY_DSN": server.create_dsn("mirror"), "NODE_PATH": str(modules)}

    def run(environment, *outcomes):
        subprocess.run(["node", script, *outcomes], env=env | {"SENTRY_ENVIRONMENT": environment}, check=True, timeout=120)

    run("production", "ok", "error", "error")
    wait_for("a tile with errors", lambda: read_tile(server, "mirror").get("health") == "errors")
    run("production", "error")
    run("staging", "ok", "ok")
    wait_for_trouble(server, "mirror", "the run of sync in production failed")
    run("production", "ok")
    wait_for_trouble(server, "mirror", "1 of the 2 good runs")
    run("production", "ok")
    wait_for("the tile to clear", lambda: read_tile(server, "mirror")["health"] != "failing")


def check_curl(story, server):
    key = urllib.parse.urlsplit(server.create_dsn("scripts")).username
    address = f"{server.ouro.url}/sentry/api/1/cron/backup"

    def curl(*arguments):
        return subprocess.check_output(["curl", "--silent", "--fail", *arguments], text=True)

    def start(schedule):
        check_in = {"status": "in_progress", "monitor_config": {"schedule": schedule}}
        return curl(f"{address}/{key}/", "--header", "Content-Type: application/json", "--data-raw", json.dumps(check_in))

    story.check("curl starts a run silently", start({"type": "interval", "value": "2", "unit": "hour"}) == "")
    story.check("and ends it", curl(f"{address}/{key}/?status=error") == "")
    wait_for_trouble(server, "scripts", "the run of backup failed")
    story.check("a wrong key is refused", request(f"{address}/{'0' * 32}/?status=ok")[0] == 401)

    story.check("a wrong schedule is explained", "0 25 * * *" in start({"type": "crontab", "value": "0 25 * * *"}))
    refusals = server.ouro.client("why", tenant=TENANT)
    story.check("also to the owner", "ignored_field" in refusals and "service scripts: monitor backup" in refusals, refusals)
    story.check("the key is in no log", key not in refusals + server.ouro.child.output())


def test_sentry_check_ins() -> None:
    story = Story("sentry-check-ins")
    install({"curl": "curl"})
    python = virtual_environment(*REQUIREMENTS)
    modules = node_modules(*NODE_PACKAGES)
    with story:
        server = Server(story)
        check_curl(story, server)
        check_node(story, server, modules)
        check_celery(story, server, python)

"""Runs a Django site and its Celery worker, and then deploys a release with an N+1 query. traces-django.e2e.ts starts it.

It is run like site_faults.py, and its programs' clock also jumps a minute after each round of requests.
"""

import contextlib
import shutil
import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from tests.real.harness import ask, wait_for
from tests.real.web.site_programs import SOURCES, Machine, append, create_sites, run_story, start_redis, visit

HEALTHY_MINUTES = 12
SLOW_MINUTES = 8
TALKS = 214
SCHEDULES = ("/schedule/2024/", "/schedule/2025/", "/schedule/2026/")


def add_talks(project: Path) -> None:
    shutil.copy(SOURCES / "talks.py", project / "mysite")
    append(project / "mysite/settings.py", "ROOT_URLCONF = 'mysite.talks'")
    append(project / "mysite/celery.py", "app.conf.imports = ['mysite.talks']")
    with contextlib.closing(sqlite3.connect(project / "db.sqlite3")) as database, database:
        database.execute("CREATE TABLE mysite_speaker (id INTEGER PRIMARY KEY, name TEXT)")
        database.execute("CREATE TABLE mysite_talk (id INTEGER PRIMARY KEY, title TEXT, speaker_id INTEGER)")
        speakers = [(number, f"Speaker {number}") for number in range(TALKS)]
        talks = [(number, f"Talk {number}", number) for number in range(TALKS)]
        database.executemany("INSERT INTO mysite_speaker VALUES (?, ?)", speakers)
        database.executemany("INSERT INTO mysite_talk VALUES (?, ?, ?)", talks)


def play(machine: Machine, address: str, tenant: str) -> None:
    def query(path: str, form: dict[str, object]) -> Any:
        return ask(f"{address}/{path}", form, {"X-Scope-OrgID": tenant})["result"]

    def wait_for_metrics(since: float) -> None:
        form = {"query": f"timestamp(http_server_active_requests) > {since}", "time": since + 120}
        wait_for("metrics", lambda: query("prometheus/api/v1/query", form))

    minutes = HEALTHY_MINUTES + SLOW_MINUTES
    machine.set_clock(-60 * minutes)
    add_talks(machine.folder / "project")
    (site,) = create_sites(machine, ["conference"])
    start_redis(machine)
    site.start_worker("reminders")
    site.variables["JOIN_SPEAKERS"] = "1"
    site.variables["GUNICORN_CMD_ARGS"] += f" --threads {len(SCHEDULES)}"
    site.start()
    site.wait_until_ready()

    for minute in range(1, minutes + 1):
        offset = 60 * (minute - minutes)
        machine.set_clock(offset)
        if minute == HEALTHY_MINUTES + 1:
            del site.variables["JOIN_SPEAKERS"]
            site.stop()
            site.start()
            site.wait_until_ready()
        with ThreadPoolExecutor(len(SCHEDULES)) as pool:
            statuses = list(pool.map(lambda path: visit(site.port, path), (*SCHEDULES, f"/talks/{minute}/", "/remind/")))
        assert set(statuses) == {200}, statuses
        wait_for_metrics(time.time() + offset)

    tasks: dict[str, object] = {"query": '{service_name="reminders"} |= "succeeded"', "since": "1h"}
    wait_for("the tasks", lambda: sum(len(stream["values"]) for stream in query("loki/api/v1/query_range", tasks)) == minutes)


if __name__ == "__main__":
    run_story(__doc__, play)

"""Runs Django sites, a Celery worker and nginx under traffic, and then plants eight faults. sites.e2e.ts starts it.

Run it with the Python of a virtual environment that has Django, gunicorn and Celery: the recipes install into it.
Standard input is JSON with the texts of each recipe's steps.
The programs' clock starts in the past and jumps a minute after each round of requests, until it reaches the present.
"""

import sys
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from tests.real.harness import Failed, ask, wait_for
from tests.real.web.site_programs import Machine, Site, append, create_sites, run_story, start_nginx, start_redis, visit

HEALTHY_MINUTES = 30
FAULTY_MINUTES = 21
MINUTES_BETWEEN_RESTARTS = 3
SCANNED_PATHS = ("/.env", "/wp-login.php", "/.git/config", "/")


class Community:
    """The blog and its nginx stay healthy. Each of the other applications gets one fault."""

    def __init__(self, machine: Machine, address: str, tenant: str) -> None:
        self.machine = machine
        self.address = address
        self.tenant = tenant
        self.sites = create_sites(machine, ["blog", "events", "donations", "members", "wiki", "talks", "jobs", "forum"])
        self.blog, self.events, self.donations, self.members, self.wiki, self.talks, self.jobs, self.forum = self.sites
        self.running = list(self.sites)

    def start(self) -> None:
        start_redis(self.machine)
        for site in self.sites:
            site.start()
        self.worker = self.blog.start_worker("mailer")
        start_nginx(self.machine, "blog-nginx", self.sites[:1])
        start_nginx(self.machine, "nginx", self.sites[1:])
        for site in self.sites:
            site.wait_until_ready()

    def plant_faults(self) -> None:
        self.events.database.execute("UPDATE event SET venue = NULL")
        self.members.database.execute("BEGIN EXCLUSIVE")
        self.machine.kill(self.worker)
        self.machine.kill(self.jobs.process)
        self.forum.stop()
        append(self.forum.folder / "mysite/settings.py", "INSTALLED_APPS += ['forum_badges']")
        self.running.remove(self.jobs)
        self.running.remove(self.forum)

        del self.donations.variables["PAYMENT_KEY"]
        self.wiki.variables["SITE_HOST"] = "localhost"
        self.talks.variables["SEARCH_SECONDS"] = "0.4"
        deployed = (self.donations, self.wiki, self.talks)
        for site in deployed:
            site.stop()
            site.start()
        for site in deployed:
            site.wait_until_ready()

    def restart_forum(self) -> None:
        """Does what a service manager does with a program that exits."""
        self.forum.start()
        self.forum.process.wait(60)

    def scan_blog(self) -> None:
        for path in SCANNED_PATHS:
            visit(self.blog.public_port, path, host="203.0.113.7")
            visit(self.blog.public_port, path)

    def send_traffic(self, minute: int) -> None:
        def browse(site: Site) -> None:
            for number in (2 * minute, 2 * minute + 1):
                for path in ("/", f"/events/{number}/", f"/donate/?amount={number}", f"/search/?q=python+{number}"):
                    visit(site.public_port, path)

        visit(self.blog.public_port, f"/join/guest{minute}@example.org/")
        with ThreadPoolExecutor(len(self.sites)) as pool:
            list(pool.map(browse, self.sites))

    def wait_for_exports(self, minute: int, now: float) -> None:
        """Waits until Ouro has the line of this minute's task, and metrics of each running site from after `now`."""
        if minute < HEALTHY_MINUTES:
            form = {"query": f'{{service_name="mailer"}} |= "welcome to guest{minute}@"', "since": "2h"}
            wait_for("the worker", lambda: self.query("loki/api/v1/query_range", form), 120)
        for site in self.running:
            self.wait_for_metrics(site, now)

    def wait_for_metrics(self, site: Site, since: float) -> None:
        form = {"query": f'timestamp(http_server_active_requests{{job="{site.name}"}}) > {since}', "time": since + 120}
        try:
            wait_for(f"metrics of {site.name}", lambda: self.query("prometheus/api/v1/query", form))
        except Failed:
            print(self.query("loki/api/v1/query_range", {"query": f'{{service_name="{site.name}"}}', "limit": 20}), file=sys.stderr)
            raise

    def query(self, path: str, form: Mapping[str, object]) -> Any:
        return ask(f"{self.address}/{path}", form, {"X-Scope-OrgID": self.tenant})["result"]


def play(machine: Machine, address: str, tenant: str) -> None:
    community = Community(machine, address, tenant)
    minutes = HEALTHY_MINUTES + FAULTY_MINUTES
    machine.set_clock(-60 * minutes)
    community.start()
    for minute in range(1, minutes + 1):
        offset = 60 * (minute - minutes)
        machine.set_clock(offset)
        if minute == 5:
            # One request that writes lines in a view, in Django and in a task.
            visit(community.blog.public_port, "/join/ada/")
        if minute == HEALTHY_MINUTES:
            community.plant_faults()
        if minute >= HEALTHY_MINUTES and (minutes - minute) % MINUTES_BETWEEN_RESTARTS == 0:
            community.restart_forum()
        if minute in (10, minutes - 2):
            community.scan_blog()
        community.send_traffic(minute)
        community.wait_for_exports(minute, time.time() + offset)


if __name__ == "__main__":
    run_story(__doc__, play)

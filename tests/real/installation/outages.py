"""Two sites behind Traefik have overlapping outages, and Ouro is killed before it announces their ends.

Each minute, figures, tiles, the public page, messages and the list of outages must agree with the visitors' record. Ouro has
its default settings, and nothing is flushed. The story takes up to 17 minutes. Its folder keeps the record in `visits.jsonl`,
the messages in `messages.jsonl`, and Ouro's last answers of each minute in `answers.jsonl`.
"""

import json
import math
import signal
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime

from tests.real.harness import Failed, Story, repeating, wait_for
from tests.real.installation.comparison import DOWNTIME_TOLERANCE_SECONDS, Check, expect_equal
from tests.real.installation.database import Database
from tests.real.installation.hosting import PROXY_TENANT, Hosting, Site, install_programs
from tests.real.installation.node import Json
from tests.real.installation.server import Server
from tests.real.installation.visitors import Visit, Visitors, measure_downtime
from tests.real.installation.webhook import Announcement, Webhook
from tests.real.marks import mark

pytestmark = [mark.outages, mark.needs("micromamba")]

SETTINGS = {"ruler": {"notifications": {"allowed_networks": ["127.0.0.1/32"]}}}
TEAM_TENANT = "shop"

GOOD_START_SECONDS = 70
# The database stops at this second of a minute, so each run has the same minutes. A failed probe also covers the 30 seconds
# before it, which are then in the same minute.
ORIGIN_SECOND = 35
# These count from that stop.
FIRST_CHECK = -30
BACKEND_STOP = 60
DATABASE_START = 240
BACKEND_START = 255
OURO_KILL = 350

# From a visitor's answer until Ouro has its line.
IN_FLIGHT_SECONDS = 12
# The agent pauses between its attempts while Ouro is away.
REDELIVERY_SECONDS = 30
PAGE_SECONDS = 30
PAGE_POLL_SECONDS = 5
# A round, its evaluation, and the wait of the message's group.
NEXT_ROUND_SECONDS = 60 + 15
END_MESSAGE_SECONDS = 600
# Outages begin and end at whole minutes.
TRUE_TIME_SECONDS = 60
TROUBLE_STATES = ("degraded", "outage")


@dataclass
class WatchedSite:
    """A site as one tenant knows it."""

    tenant: str
    name: str
    site: Site
    # When the page has shown trouble.
    trouble_times: list[float] = field(default_factory=list)

    @property
    def title(self) -> str:
        """Also its name on the page."""
        return f"{self.name} in {self.tenant}"

    def has_name(self, tenant: str, name: str) -> bool:
        """Includes the name with Traefik's provider, so that a second tile or message shows as one of this site."""
        return (tenant, name.partition("@")[0]) == (self.tenant, self.name)


def format_time(second: float | None) -> str:
    return "none" if second is None else f"{datetime.fromtimestamp(second, UTC):%T}"


def describe_announcement(one: Announcement) -> str:
    return f"{one.name} to {one.tenant} at {format_time(one.received)}: {format_time(one.start)} until {format_time(one.end)}"


def describe_tile(tile: Json) -> str:
    finding = (tile["finding"] or {}).get("text", "")
    return f"{tile['name']}: {tile['badge']}, {tile['failed_requests']} of {tile['requests']} failed. {finding}".strip()


def find_outage(visits: list[Visit]) -> tuple[float | None, float | None]:
    """Returns the times of the first failure, and of the first success after the last one."""
    failures = [visit.time for visit in visits if visit.has_failed]
    if not failures:
        return None, None
    return failures[0], next((visit.time for visit in visits if visit.status == 200 and visit.time > failures[-1]), None)


def expect_near(what: str, found: float, true: float | None) -> Check:
    return Check(f"{what} near {format_time(true)}", true is not None and abs(found - true) <= TRUE_TIME_SECONDS, format_time(found))


class OutageStory:
    def __init__(self, story: Story) -> None:
        self.story = story
        self.database = Database(story)
        # The team's pods log under the name of its service, so they share its tile.
        self.shop = Site(TEAM_TENANT, "psycopg", "shop", "shop-shop-8000", probe_path="/", env=self.database.env)
        self.wiki = Site("wiki", "nginx", "wiki-web", "wiki-wiki-web-80", probe_path="")
        sites = [self.shop, self.wiki]
        install_programs({site.program for site in sites})

        self.server = Server(story, SETTINGS)
        write_token = self.server.run("tokens", "create", "agent", "--all-tenants", "--rights", "write")
        self.hosting = Hosting(story, sites, self.server.ouro.url, write_token)
        self.visitors = Visitors(self.hosting.proxy_port, story.folder / "visits.jsonl")
        self.webhook = Webhook(story.folder / "messages.jsonl")
        # Each tenant has its own outages, so the proxy's also hears of the team's site.
        self.watched = [WatchedSite(TEAM_TENANT, "shop", self.shop), *(WatchedSite(PROXY_TENANT, site.backend, site) for site in sites)]

        self.killed = math.inf
        self.restarted = math.inf
        self.answers: dict[str, Json] = {}
        # A run is long, so it goes on after a wrong figure.
        self.failures: list[str] = []

    def start(self) -> None:
        self.database.start()
        self.hosting.start_proxy()
        for site in self.hosting.sites.values():
            self.hosting.start_pods(site)
        self.hosting.route()
        self.agent = self.hosting.start_agent(self.server.ouro.url)
        self.visitors.busy_sites = list(self.hosting.sites)

    def publish(self) -> None:
        def find_proposal() -> Json | None:
            proposal = self.server.list_candidates(PROXY_TENANT).get(self.shop.backend, {}).get("proposal") or {}
            return proposal if "probe" in proposal and proposal.get("requests", {}).get("source") == "lines" else None
        proposal = wait_for("a proposal with the proxy's lines and the probe", find_proposal)
        self.note(f"the team declares {proposal}")
        self.server.declare(TEAM_TENANT, {"shop": proposal})

        for tenant in (PROXY_TENANT, TEAM_TENANT):
            destination = {"kind": "webhook", "target": f"{self.webhook.url}/{tenant}"}
            self.server.call("POST", "/api/v1/alerts/subscriptions", tenant, {"destination": destination})
        entries = [{"tenant": one.tenant, "application": one.name, "name": one.title} for one in self.watched]
        self.server.call("PUT", "/api/v1/ouro/status-pages/sites", "ouro", {"title": "Sites", "applications": entries})

    def play(self) -> None:
        begun = time.time()
        self.publish()
        # The page has some time for its first reads.
        earliest = max(begun + GOOD_START_SECONDS, time.time() + 15 - FIRST_CHECK)
        origin = earliest + (ORIGIN_SECOND - earliest) % 60

        last_check = BACKEND_START + END_MESSAGE_SECONDS
        events: list[tuple[int, Callable[[], None]]] = [
            (0, self.stop_database), (BACKEND_STOP, self.stop_backend), (DATABASE_START, self.start_database),
            (BACKEND_START, self.start_backend), (OURO_KILL, self.restart_ouro)]
        events += [(second, self.check_minute) for second in (*range(FIRST_CHECK, last_check, 60), last_check)]

        for second, action in sorted(events, key=lambda event: event[0]):
            # A further minute shows whether a message is repeated.
            is_last = second > OURO_KILL and all(self.list_announcements(one)[1] for one in self.watched)
            self.watch_page(until=origin + second)
            action()
            if is_last:
                break
        self.report(self.compare_whole_story)

    def note(self, event: str) -> None:
        print(f"{format_time(time.time())} {event}", flush=True)

    def stop_database(self) -> None:
        self.note("the database stops")
        self.database.stop()

    def start_database(self) -> None:
        self.note("the database starts")
        self.database.start()

    def stop_backend(self) -> None:
        self.note("the wiki's backend crashes")
        with self.visitors.lock:
            self.hosting.node.crash(self.wiki.pods[0])

    def start_backend(self) -> None:
        self.note("the wiki's backend starts")
        self.hosting.start_container(self.wiki, self.wiki.pods[0])

    def restart_ouro(self) -> None:
        self.note("Ouro is killed, and starts again")
        self.killed = time.time()
        self.server.ouro.child.end(signal.SIGKILL)
        self.server.ouro.start()
        self.restarted = time.time()

    def watch_page(self, until: float) -> None:
        while time.time() < until:
            states = self.server.read_page()
            for one in self.watched:
                if states.get(one.title) not in TROUBLE_STATES:
                    continue
                one.trouble_times.append(time.time())
                if len(one.trouble_times) == 1:
                    self.note(f"the page begins to show {one.title} as {states[one.title]}")
                    self.report(lambda: self.compare_tile_with_page(one, states[one.title], self.read_tiles(one.tenant)))
            time.sleep(max(0.0, min(PAGE_POLL_SECONDS, until - time.time())))

    def check_minute(self) -> None:
        self.note("the minute's checks")
        self.answers.clear()
        # The page lags, so it is compared before the visitors pause.
        self.report(self.compare_page)

        # Once the lines in flight have arrived, the figures must be exact.
        with self.visitors.lock:
            deadline = time.time() + IN_FLIGHT_SECONDS
            while True:
                time.sleep(3)
                checks = self.run_checks(self.compare_figures)
                if all(check.holds for check in checks) or time.time() >= deadline:
                    break
        self.report(lambda: iter(checks))
        self.report(self.compare_messages)
        self.report(self.compare_outage_lists)

        for tenant in (PROXY_TENANT, TEAM_TENANT):
            for tile in self.answers.get(f"tiles of {tenant}", {}).get("applications", []):
                print(f"      tile in {tenant}: {describe_tile(tile)}")
        with (self.story.folder / "answers.jsonl").open("a") as file:
            print(json.dumps({"time": format_time(time.time())} | self.answers), file=file)

    def run_checks(self, compare: Callable[[], Iterator[Check]]) -> list[Check]:
        """A failed request is one more wrong check."""
        checks = []
        try:
            for check in compare():
                checks.append(check)
        except (Failed, OSError) as error:
            checks.append(Check("Ouro answers", False, error))
        return checks

    def report(self, compare: Callable[[], Iterator[Check]]) -> None:
        for check in self.run_checks(compare):
            print(check.describe(), flush=True)
            if not check.holds:
                self.failures.append(f"{format_time(time.time())} {check.describe()}")

    def read(self, what: str, tenant: str, path: str) -> Json:
        answer: Json = self.server.call("GET", f"/api/v1/ouro/{path}", tenant)
        self.answers[what] = answer
        return answer

    def read_tiles(self, tenant: str) -> list[Json]:
        """Leaves out those that Home shows as a part of another."""
        tiles = self.read(f"tiles of {tenant}", tenant, "overview?since=1h")["applications"]
        return [tile for tile in tiles if not tile["part_of"]]

    def list_announcements(self, one: WatchedSite) -> tuple[list[Announcement], list[Announcement]]:
        """Returns the beginnings and the ends."""
        own = [told for told in self.webhook.announcements if one.has_name(told.tenant, told.name)]
        return [told for told in own if told.end is None], [told for told in own if told.end is not None]

    def compare_page(self) -> Iterator[Check]:
        # It must have all visits before this time. Those that were in flight at the kill are delivered again.
        delivered = time.time() - PAGE_SECONDS - IN_FLIGHT_SECONDS
        if self.killed - IN_FLIGHT_SECONDS < delivered < self.restarted + REDELIVERY_SECONDS:
            delivered = self.killed - IN_FLIGHT_SECONDS
        entries = self.server.read_page_entries()
        self.answers["page"] = {title: entry | {"days": entry["days"][-2:]} for title, entry in entries.items()}
        yield expect_equal("entries of the page", sorted(entries), sorted(one.title for one in self.watched))

        tiles = {tenant: self.read_tiles(tenant) for tenant in (PROXY_TENANT, TEAM_TENANT)}
        for one in self.watched:
            if one.title not in entries:
                continue
            entry = entries[one.title]
            visits = self.visitors.list_visits(one.site.name)
            least = sum(visit.time < delivered for visit in visits)
            yield Check(f"{one.title}, requests on the page: {least} to {len(visits)}", least <= (entry["requests"] or 0) <= len(visits),
                        entry["requests"])

            start, _ = find_outage(visits)
            found = (entry["state"], entry["availability"])
            if start is None:
                yield Check(f"{one.title} is operational on the page, without downtime", found in (("operational", 1), ("operational", None)),
                            found)
            elif start < delivered:
                yield Check(f"{one.title} is {entry['state']} on the page, with downtime",
                            entry["state"] != "unknown" and entry["availability"] not in (1, None), found)
            yield from self.compare_tile_with_page(one, entry["state"], tiles[one.tenant])

    def compare_tile_with_page(self, one: WatchedSite, state: str, tiles: list[Json]) -> Iterator[Check]:
        own = [tile for tile in tiles if (tile["name"], tile["health"]) == (one.name, "failing")]
        if state in TROUBLE_STATES:
            yield Check(f"{one.title} has a red tile while the page says {state}", bool(own), [describe_tile(tile) for tile in tiles])

    def compare_figures(self) -> Iterator[Check]:
        tiles = {tenant: self.read_tiles(tenant) for tenant in (PROXY_TENANT, TEAM_TENANT)}
        for one in self.watched:
            visits = self.visitors.list_visits(one.site.name)
            expected = (len(visits), sum(visit.has_failed for visit in visits))
            own = [tile for tile in tiles[one.tenant] if one.has_name(one.tenant, tile["name"])]
            yield expect_equal(f"{one.title}, one tile with requests and failures",
                               [(tile["name"], tile["requests"], tile["failed_requests"]) for tile in own], [(one.name, *expected)])
            if not expected[1]:
                yield expect_equal(f"{one.title}, broken tiles", [describe_tile(tile) for tile in own if tile["finding"]], [])

            [figures] = self.read(f"figures of {one.title}", one.tenant, f"figures?application={one.name}")["tenants"]
            total = figures["applications"][0]["total"]
            yield expect_equal(f"{one.title}, requests and failures in the API", (total["requests"], total["failed_requests"]), expected)

            downtime = measure_downtime(visits)
            found = total["unavailable_seconds"]
            # The first failure has no downtime in the record until the next visit.
            is_near = (found > 0) == (expected[1] > 0) and abs(found - downtime) <= DOWNTIME_TOLERANCE_SECONDS
            yield Check(f"{one.title}, downtime: {downtime:.0f} s, and Ouro has {found:.0f} s", is_near, found)

    def compare_messages(self) -> Iterator[Check]:
        """Checks the messages so far, and that none is overdue."""
        names = {(one.tenant, one.name) for one in self.watched}
        others = [told for told in self.webhook.announcements if (told.tenant, told.name) not in names]
        yield expect_equal("messages that name the proxy or anything else", [describe_announcement(told) for told in others], [])

        for one in self.watched:
            start, end = find_outage(self.visitors.list_visits(one.site.name))
            beginnings, ends = self.list_announcements(one)
            found = [describe_announcement(told) for told in (*beginnings, *ends)]
            is_once = len(beginnings) <= (start is not None) and len(ends) <= (end is not None)
            yield Check(f"{one.title}, no message too many: {found}", is_once, found)

            if one.trouble_times and time.time() > (due := one.trouble_times[0] + NEXT_ROUND_SECONDS):
                is_told = bool(beginnings) and beginnings[0].received <= due
                yield Check(f"{one.title}, a message by the round after the page's trouble, {format_time(due)}", is_told, found)
            if beginnings:
                yield expect_near(f"{one.title}, the message's start", beginnings[0].start, start)
            if ends and ends[0].end is not None:
                yield expect_near(f"{one.title}, the message's end", ends[0].end, end)
                later = [format_time(second) for second in one.trouble_times if second > ends[0].received]
                yield expect_equal(f"{one.title}, trouble on the page after the message of the end", later, [])

    def compare_outage_lists(self) -> Iterator[Check]:
        for tenant in (PROXY_TENANT, TEAM_TENANT):
            # A round stores an outage and sends its message at about the same time.
            deadline = time.time() + 6
            while True:
                outages = self.read(f"outages of {tenant}", tenant, "outages")["outages"]
                listed = sorted((one["service"], format_time(one["start"]), format_time(one["end"]), one["is_gone"]) for one in outages)
                latest = {(told.name, told.start): told for told in self.webhook.announcements if told.tenant == tenant}
                announced = sorted((told.name, format_time(told.start), format_time(told.end), False) for told in latest.values())
                if listed == announced or time.time() >= deadline:
                    break
                time.sleep(1)
            yield expect_equal(f"the outages of {tenant} are those of its messages", listed, announced)

    def compare_whole_story(self) -> Iterator[Check]:
        states = self.server.read_page()
        for one in self.watched:
            start, end = find_outage(self.visitors.list_visits(one.site.name))
            beginnings, ends = self.list_announcements(one)
            what = f"{one.title}, down from {format_time(start)} until {format_time(end)}"
            yield expect_equal(f"{what}, messages of the beginning and of the end", (len(beginnings), len(ends)), (1, 1))
            if ends and end is not None:
                received = ends[0].received
                yield Check(f"{what}, its end is told after the kill and within ten minutes, at {format_time(received)}",
                            self.killed < received <= end + END_MESSAGE_SECONDS, f"a delay of {received - end:.0f} s")

            yield expect_equal(f"{one.title}, the page has shown trouble, and its last state",
                               (bool(one.trouble_times), states.get(one.title)), (True, "operational"))
            red = [describe_tile(tile) for tile in self.read_tiles(one.tenant) if one.has_name(one.tenant, tile["name"]) and tile["finding"]]
            yield expect_equal(f"{one.title}, broken tiles", red, [])
        yield expect_equal("the agent's losses", self.agent.status()["losses"], [])


def test_outages() -> None:
    with Story("outages") as story:
        outages = OutageStory(story)
        node = outages.hosting.node
        with repeating(node.copy_logs), repeating(node.check_pods):
            outages.start()
            with repeating(outages.visitors.take_turn):
                outages.play()

        if outages.failures:
            raise Failed("\n".join([f"{len(outages.failures)} checks; {story.folder} has the records", *outages.failures]))

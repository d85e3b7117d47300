"""Runs sites behind Traefik, and requires that Ouro's figures, reports and public page agree with what their visitors saw.

The short form has sites on nginx, the CDN's lines and one outage. `--full` adds Django and Node.js. It cuts off the agent,
stops Ouro, and then deploys, renames and crashes sites, which takes ten minutes. `visits.jsonl` has the visitors' record.
"""

import time
from collections.abc import Callable, Iterable

from tests.real.harness import Failed, Story, repeating, wait_for
from tests.real.installation import cdn
from tests.real.installation.comparison import CDN_TENANT, Check, Comparison, expect_equal
from tests.real.installation.hosting import PROXY_TENANT, Hosting, Site, install_programs
from tests.real.installation.node import NetworkLink
from tests.real.installation.server import Server
from tests.real.installation.visitors import Visitors
from tests.real.marks import mark

pytestmark = [mark.installation, mark.needs("micromamba")]

# Reports read only stored figures. Those of the open hour are stored after half of this age, by default 30 minutes after a flush.
SETTINGS = {"compactor": {"segment_age": "10s"}}
# A downtime of zero must be outside the tolerance.
OUTAGE_SECONDS = 180
SHORT_OUTAGE_SECONDS = 10
# The agent is cut off before, while and after Ouro is stopped.
CUT_OFF_SECONDS = (100, 125, 30)
# OpenTelemetry sends metrics once a minute.
SETTLING_SECONDS = 120
DELIVERY_SECONDS = 45


def list_sites(is_full: bool) -> list[Site]:
    sites = [
        Site("docs", "nginx", "docs-web", "docs-docs-web-80", probe_path="/"),
        Site("wiki", "nginx", "wiki-web", "wiki-wiki-web-80", probe_path=""),
        # It has fewer visitors than probes. Its own log, and the proxy's log and metrics, have one name and one tenant.
        Site("archive", "nginx", "archive", "archive", probe_path="/", is_of_platform=True),
    ]
    if is_full:
        sites.append(Site("events", "django", "events-web", "events-events-web-8000", probe_path="/healthz"))
        sites.append(Site("shop", "node", "shop-web", "shop-shop-web-3000", probe_path="/healthz", replicas=2))
    return sites


class Installation:
    def __init__(self, story: Story, sites: list[Site]) -> None:
        self.story = story
        self.server = Server(story, SETTINGS)
        write_token = self.server.run("tokens", "create", "agent", "--all-tenants", "--rights", "write")
        self.hosting = Hosting(story, sites, self.server.ouro.url, write_token)
        self.sites = self.hosting.sites
        self.link = NetworkLink(int(self.server.ouro.url.rpartition(":")[2]))
        self.visitors = Visitors(self.hosting.proxy_port, story.folder / "visits.jsonl")
        self.comparison = Comparison(self.server, sites, self.visitors, cdn.generate_batch())
        # A run is long, so it goes on after a wrong figure.
        self.failures: list[str] = []

    def start(self) -> None:
        self.hosting.start_proxy()
        for site in self.sites.values():
            self.hosting.start_pods(site)
        self.hosting.route()
        self.agent = self.hosting.start_agent(self.link.url)

        self.server.run("rules", "sync", str(self.story.write("cdn.yaml", cdn.RULES)), "--tenant", CDN_TENANT)
        self.server.call("POST", "/loki/api/v1/push", CDN_TENANT, self.comparison.batch.to_push())
        self.visitors.visit("archive")
        self.visitors.busy_sites = [name for name in self.sites if name != "archive"]

    def note(self, event: str) -> None:
        print(f"{time.monotonic() - self.story.begun:4.0f} s: {event}", flush=True)

    def report(self, checks: Iterable[Check]) -> None:
        for check in checks:
            print(check.describe(), flush=True)
            if not check.holds:
                self.failures.append(check.what)

    def settle(self, compare: Callable[[], Iterable[Check]], deadline: float, flushes: bool = True) -> None:
        """Repeats checks while rows may still be on their way, and reports the last result."""
        checks = list(compare())
        while not all(check.holds for check in checks) and time.monotonic() < deadline:
            if flushes:
                self.server.flush()
            else:
                time.sleep(1)
            checks = list(compare())
        self.report(checks)

    def publish_page(self) -> None:
        wait_for("a proposal for each site", lambda: self.comparison.find_proposals().keys() == self.sites.keys())
        self.comparison.declare_proposals()

        entries = [{"tenant": name, "application": name, "name": name} for name in self.sites]
        # Applications without a declaration, which are silent in the same times.
        for site in self.sites.values():
            tenant = PROXY_TENANT if site.is_of_platform else site.name
            entries.append({"tenant": tenant, "application": site.application, "name": f"pods of {site.name}"})
        self.server.call("PUT", "/api/v1/ouro/status-pages/sites", "ouro", {"title": "Sites", "applications": entries})
        wait_for("operational services", lambda: {self.server.read_page().get(name) for name in self.sites} == {"operational"}, 120)

    def watch_page(self, until: float) -> set[str]:
        """Returns the names for which the page has shown an outage."""
        names = set()
        while time.monotonic() < until:
            names |= {name for name, state in self.server.read_page().items() if state == "outage"}
            time.sleep(1)
        return names

    def cut_off_agent_and_stop_ouro(self) -> None:
        """The sites work, but none of their rows reach Ouro."""
        before, stopped, after = CUT_OFF_SECONDS
        self.note("the agent is cut off")
        self.link.is_cut = True
        outages = self.watch_page(time.monotonic() + before)

        self.note("Ouro stops")
        self.report([expect_equal("Ouro's exit code", self.server.ouro.child.end(), 0)])
        time.sleep(stopped)
        self.note("Ouro starts")
        self.server.ouro.start()
        outages |= self.watch_page(time.monotonic() + after)
        self.report([Check("the page is back", bool(self.server.read_page()), "no page")])

        self.note("the agent is back")
        self.link.is_cut = False
        self.report([expect_equal("outages on the page while no rows arrived", sorted(outages), [])])

    def deploy(self, site: Site) -> None:
        former_pods = site.pods
        self.hosting.start_pods(site)
        self.hosting.route()
        with self.visitors.lock:
            for pod in former_pods:
                self.hosting.node.delete(pod)

    def rename(self, site: Site, application: str, backend: str) -> None:
        site.former_backends.append(site.backend)
        site.application = application
        site.backend = backend
        self.deploy(site)

    def break_sites(self) -> None:
        docs = self.sites["docs"]
        events = self.sites["events"]
        self.note("events crashes, and docs loses its backends")
        with self.visitors.lock:
            # gunicorn logs a request after its answer.
            time.sleep(1)
            self.hosting.node.crash(events.pods[0])
        self.hosting.set_backends(docs, has_backends=False)
        end = time.monotonic() + OUTAGE_SECONDS

        outages = self.watch_page(time.monotonic() + 20)
        self.note("shop is deployed, and wiki is renamed")
        self.deploy(self.sites["shop"])
        self.rename(self.sites["wiki"], "handbook-web", "wiki-handbook-web-80")
        self.visitors.visit("archive")
        outages |= self.watch_page(end)

        self.note("both sites are mended")
        self.hosting.start_container(events, events.pods[0])
        self.hosting.set_backends(docs, has_backends=True)
        # Its last metrics are then sent while the page recovers.
        self.visitors.busy_sites.remove("shop")
        outages |= self.watch_page(time.monotonic() + 10)
        # The pods of a broken site may show its outage too.
        self.report([expect_equal("outages on the page", sorted(outages - {"pods of docs", "pods of events"}), ["docs", "events"])])
        wait_for("the end of the outages on the page", lambda: "outage" not in map(self.server.read_page().get, self.sites), 180)

    def break_one_site(self) -> None:
        """The site has visitors before, during and after its outage."""
        docs = self.sites["docs"]
        time.sleep(5)
        self.hosting.set_backends(docs, has_backends=False)
        time.sleep(SHORT_OUTAGE_SECONDS)
        self.hosting.set_backends(docs, has_backends=True)
        time.sleep(3)

    def compare(self) -> None:
        self.note("the visitors have left")
        comparison = self.comparison
        # A proposal waits for its probe, which runs every 30 seconds.
        self.settle(comparison.compare_sites, time.monotonic() + DELIVERY_SECONDS, flushes=False)

        self.note("the figures are stored")
        deadline = time.monotonic() + SETTLING_SECONDS
        token = self.server.run("tokens", "create", "team", "--tenant", "docs", "--rights", "read,write,manage")
        self.server.flush()
        self.settle(comparison.compare_services, deadline)
        self.report(comparison.compare_rights(self.sites["docs"], token))
        self.report(comparison.compare_proposals())
        self.settle(comparison.compare_other_sources, deadline)
        if "events" in self.sites:
            self.report(comparison.compare_shared_counters(self.sites["events"]))
        self.settle(comparison.compare_defaults, deadline)

        # A count that is too high could have passed through the true number.
        self.server.flush()
        self.server.flush()
        again = [*comparison.compare_defaults(), *comparison.compare_services()]
        self.report([expect_equal("differences after another flush", [(one.what, one.found) for one in again if not one.holds], [])])
        self.report([expect_equal("the agent's losses", self.agent.status()["losses"], [])])


def test_figures(options) -> None:
    is_full = options.full
    with Story("installation_full" if is_full else "installation") as story:
        sites = list_sites(is_full)
        install_programs({site.program for site in sites})
        installation = Installation(story, sites)
        node = installation.hosting.node

        with repeating(node.copy_logs), repeating(node.check_pods):
            installation.start()
            with repeating(installation.visitors.take_turn):
                if is_full:
                    installation.publish_page()
                    installation.cut_off_agent_and_stop_ouro()
                    installation.break_sites()
                else:
                    installation.break_one_site()
            installation.compare()

        if installation.failures:
            raise Failed(f"{len(installation.failures)} checks, the first of them: {installation.failures[0]}")

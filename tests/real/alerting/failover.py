"""Kills, terminates and freezes two rulers in turn, while alerts over logs and metrics fire and resolve.

No mail may be missed or doubled, no alert may start again, and recorded series must have no gaps. SMTP cannot deliver
exactly once: a fault just after a delivery repeats the mail with the same Message-ID. Such repeats are listed.

    pytest tests/real/alerting/failover.py --faults 10 --every 30
"""

import itertools
import json
import signal
import time
from collections import Counter, defaultdict

from tests.real.alerting.ruler_cluster import RULERS, TENANTS, Mail, RulerCluster
from tests.real.harness import Failed, Story, repeating, request, wait_for
from tests.real.marks import mark
from tests.real.senders.pushes import encode_series, push_line, push_series

pytestmark = mark.failover

FAULTS = [signal.SIGKILL, signal.SIGTERM, signal.SIGSTOP]
ALERTS = ["Metrics", "Logs"]
# The first incident of each tenant lasts through all faults.
LASTING = range(len(TENANTS))
RECORDED = list(itertools.product(LASTING, ["recorded:metrics", "recorded:logs"]))
RECORDING_SECONDS = 3


def tenant_header(incident: int) -> dict[str, str]:
    return {"X-Scope-OrgID": TENANTS[incident % len(TENANTS)]}


class Incidents:
    """Numbered incidents. Each raises both alerts, and ends only after their mails, so it must cause exactly four."""

    def __init__(self, cluster: RulerCluster) -> None:
        self.cluster, self.count = cluster, 0
        self.open: set[int] = set()

    def push(self, incident: int, failing: int) -> None:
        url, headers, now = self.cluster.urls["distributor"], tenant_header(incident), time.time()
        labels = {"app": "shop", "incident": str(incident)}

        def send() -> bool:
            push_series(url, headers, [encode_series(labels | {"__name__": "failing"}, [(now, failing)])])
            push_line(url, headers, labels, now, f"failing={failing}")
            return True
        wait_for("a push", send)

    def mailed(self, status: str) -> set[int]:
        subjects = {mail.subject for mail in self.cluster.mails()}
        return {incident for incident in range(self.count) if all(f"{status} {alert} {incident}" in subjects for alert in ALERTS)}

    def begin(self) -> None:
        self.push(self.count, 1)
        self.open.add(self.count)
        self.count += 1

    def end(self, incidents: set[int]) -> None:
        for incident in incidents & self.open:
            self.push(incident, 0)
            self.open.remove(incident)

    def advance(self) -> None:
        self.end(self.mailed("firing").difference(LASTING))
        self.begin()

    def finish(self) -> None:
        wait_for("all mails of firing alerts", lambda: len(self.mailed("firing")) == self.count)
        self.end(self.open)
        wait_for("all mails of resolved alerts", lambda: len(self.mailed("resolved")) == self.count)


class AlertPoller:
    """Polls like a platform that takes an absent alert as resolved."""

    def __init__(self, url: str) -> None:
        self.url = url
        self.statuses: Counter[int] = Counter()
        self.answers: set[tuple[str, ...]] = set()

    def poll(self) -> None:
        for incident in LASTING:
            status, text = request(f"{self.url}/api/v2/alerts", headers=tenant_header(incident))
            self.statuses[status] += 1
            if status == 200:
                alerts = [alert for alert in json.loads(text) if alert["labels"]["incident"] == str(incident)]
                self.answers.add(tuple(sorted(f"{alert['fingerprint']} {alert['startsAt']}" for alert in alerts)))

    def check(self, story: Story) -> None:
        story.check(f"polls are answered: {dict(self.statuses)}", self.statuses.keys() <= {200, 503})
        is_stable = [len(answer) for answer in self.answers] == [len(ALERTS)] * len(LASTING)
        story.check("each successful poll has the lasting alerts with their first start", is_stable, self.answers)


def inject_fault(cluster: RulerCluster, incidents: Incidents, name: str, fault: signal.Signals) -> None:
    """Keeps a ruler away until the other one has sent mails for a new incident of each tenant."""
    process, begun = cluster.members[name].process, time.monotonic()
    process.send_signal(fault)
    try:
        following = range(incidents.count, incidents.count + len(TENANTS))
        cluster.wait_for_groups([other for other in RULERS if other != name])
        wait_for(f"mails without {name}", lambda: incidents.mailed("firing").issuperset(following))
    finally:
        process.send_signal(signal.SIGCONT)
    cluster.story.check(f"{fault.name} to {name}: all tenants have new mails after {time.monotonic() - begun:.1f} s", True)
    if fault != signal.SIGSTOP:
        process.wait(60)
        cluster.start(name)
    cluster.wait_for_groups(RULERS)


def read_pending_starts(url: str) -> list[str]:
    def read(incident: int) -> str | None:
        status, text = request(f"{url}/prometheus/api/v1/alerts", headers=tenant_header(incident))
        alerts = json.loads(text)["data"]["alerts"] if status == 200 else []
        return next((alert["activeAt"] for alert in alerts if alert["labels"]["alertname"] == "AlwaysPending"), None)
    return [wait_for("the pending alert", lambda: read(incident)) for incident in LASTING]


def read_recorded_millis(url: str, incident: int, name: str) -> set[int]:
    status, text = request(f"{url}/prometheus/api/v1/query", {"query": f"{name}[1d]"}, tenant_header(incident))
    found = json.loads(text)["data"]["result"] if status == 200 else []
    return {round(at * 1000) for series in found for at, _ in series["values"]}


def check_recorded(story: Story, url: str, begun: int) -> None:
    """Each group has its own offset in the interval, which must be the same on all rulers."""
    interval = RECORDING_SECONDS * 1000
    wanted = {at * 1000 for at in range(begun, int(time.time())) if at % RECORDING_SECONDS == 0}
    for series in RECORDED:
        def find_missing(series: tuple[int, str] = series) -> list[int]:
            return sorted(wanted - {at - at % interval for at in read_recorded_millis(url, *series)})

        try:
            wait_for(f"the backfill of {series}", lambda: not find_missing(), 120)
        except Failed as error:
            raise Failed(f"{error}; missing: {find_missing()}") from None
    offsets = [{at % interval for at in read_recorded_millis(url, *series)} for series in RECORDED]
    story.check(f"{len(RECORDED)} recorded series have all {len(wanted)} samples, and no others",
                all(len(of_series) == 1 for of_series in offsets), offsets)
    story.check("groups are due at different times", len(set[int]().union(*offsets)) > 1, offsets)


def check_mails(story: Story, mails: list[Mail], faults: dict[float, str]) -> None:
    copies, starts = defaultdict(list), defaultdict(set)
    for mail in mails:
        copies[mail.subject].append(mail)
        starts[mail.subject.split(maxsplit=1)[1]].add(mail.text.splitlines()[0])
    repeats = [(first, repeat) for first, *others in copies.values() for repeat in others]
    # Lasting alerts were mailed long before the first fault, so even an equal Message-ID is no excuse for them.
    settled = {f"firing {alert} {incident}" for alert in ALERTS for incident in LASTING}
    doubled = [(first, repeat) for first, repeat in repeats
               if first.message_id != repeat.message_id or (first.subject in settled and repeat.at > min(faults))]
    story.check(f"{len(copies)} mails, none missed or doubled", not doubled, doubled)
    story.check("different mails have different Message-IDs", len({mail.message_id for mail in mails}) == len(copies))
    restarted = {alert: times for alert, times in starts.items() if len(times) > 1}
    story.check("each alert is resolved with the start that it fired with", not restarted, restarted)
    story.check("a mail has the log line", "failing=1" in copies["firing Logs 0"][0].text, copies["firing Logs 0"])
    print(f"      repeats with an equal Message-ID: {len(repeats)}")
    for first, _ in repeats:
        nearest = min(faults, key=lambda at: abs(first.at - at))
        print(f"      {first.subject}: first delivered {first.at - nearest:+.3f} s from {faults[nearest]}")


def test_failover(options) -> None:
    with Story("failover") as story:
        cluster = RulerCluster(story)
        url = cluster.urls["querier"]
        incidents, poller, faults = Incidents(cluster), AlertPoller(url), {}
        for _ in LASTING:
            incidents.begin()
        cluster.wait_for_groups(RULERS)
        wait_for("the first mails", lambda: incidents.mailed("firing").issuperset(LASTING))
        wait_for("the first recorded samples", lambda: all(read_recorded_millis(url, *series) for series in RECORDED))
        begun, pending = int(time.time()), read_pending_starts(url)
        with repeating(incidents.advance), repeating(poller.poll):
            wait_for("a resolved incident", lambda: incidents.mailed("resolved"))
            for _, name, fault in zip(range(options.faults or len(FAULTS)), itertools.cycle(RULERS), itertools.cycle(FAULTS)):
                at = time.time()
                faults[at] = fault.name
                inject_fault(cluster, incidents, name, fault)
                time.sleep(max(0, at + options.every - time.time()))
        incidents.finish()
        check_recorded(story, url, begun)
        story.check("pending alerts keep their start", read_pending_starts(url) == pending, pending)
        poller.check(story)
        for name in RULERS:
            story.check(f"{name} shuts down", cluster.members[name].end() == 0)
        check_mails(story, cluster.mails(), faults)

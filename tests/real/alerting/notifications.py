"""Compares Ouro alone with Debian's Prometheus and Alertmanager, given the same rules, samples and alertmanager.yml.

Both must have the same series at each evaluation, send the same notifications, and give amtool the same answers.
Each step changes at most one alert of a group and waits for its notifications, so they do not depend on timing.
"""

import json
import math
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from datetime import datetime
from typing import Any

from tests.real.alerting.alert_systems import TENANT, AlertSystem, start_ouro, start_reference
from tests.real.harness import Failed, Story, ask, install, request, wait_for
from tests.real.marks import mark
from tests.real.senders.pushes import encode_series, push_series

pytestmark = mark.notifications

# `for` and `keep_firing_for` make a result depend on this many earlier evaluations.
HISTORY_SECONDS = 3


def normalize(value: Any, key: str = "") -> Any:
    """Reduces ids, times and links to the sender to whether they are present."""
    if isinstance(value, dict):
        # Debian's Alertmanager is older than this field.
        return {name: normalize(item, name) for name, item in value.items() if name != "notification_reason"}
    if isinstance(value, list):
        return [normalize(item, key) for item in value]
    if key in ("startsAt", "endsAt", "updatedAt"):
        return "a time" if datetime.fromisoformat(value).year > 1 else value
    if key in ("id", "silencedBy", "dedup_key", "externalURL", "generatorURL"):
        return type(value).__name__
    return value


def unordered(items: list[Any]) -> list[str]:
    return sorted(json.dumps(normalize(item), sort_keys=True) for item in items)


def read_evaluations(system: AlertSystem) -> dict[int, list[str]]:
    """Returns the results by second. Prometheus evaluates at a fixed offset within the second, and Ouro at its start."""
    query = {"query": '{__name__=~"ALERTS|house:.*"}[1h]'}
    results, complete = defaultdict(list), []
    for series in ask(f"{system.prometheus_url}/api/v1/query", query, system.headers)["result"]:
        for at, value in series["values"]:
            results[int(at)].append([series["metric"], value])
            if series["metric"].get("alertname") == "Evaluated":
                complete.append(int(at))
    # The newest evaluation may be written only in part.
    return {second: unordered(results[second]) for second in complete[:-1]}


class Comparison:
    def __init__(self, story: Story) -> None:
        self.story, self.ouro = story, start_ouro(story)
        self.systems = [start_reference(story), self.ouro]
        self.expected: Counter[str] = Counter()
        self.last_change = 0
        # Seconds that began before their samples were stored.
        self.late_seconds: set[int] = set()

    def set_temperatures(self, **houses: dict[str, int]) -> None:
        at = self.last_change = max(math.ceil(time.time() + 0.3), self.last_change + 1)
        series = [encode_series({"__name__": "temperature", "house": house, "room": room}, [(at, degrees)])
                  for house, rooms in houses.items() for room, degrees in rooms.items()]
        for system in self.systems:
            push_series(system.prometheus_url, system.headers, series)
        self.late_seconds.update(range(at, math.ceil(time.time())))

    def expect_same(self, what: str, read: Callable[[AlertSystem], Any]) -> None:
        """Waits until both systems give the same result, which must not be empty."""
        try:
            wait_for(what, lambda: (wanted := read(self.systems[0])) and wanted == read(self.ouro))
        except Failed as error:
            raise Failed("\n".join([str(error), *(f"{system.name}: {read(system)}" for system in self.systems)])) from None
        self.story.check(what, True)

    def expect_notifications(self, what: str, **counts: int) -> None:
        """Waits for this many new notifications by receiver, and compares all so far."""
        self.expected.update(counts)
        for system in self.systems:
            wait_for(f"{what}: {self.expected} from {system.name}",
                     lambda: all(len(system.received[name]) >= count for name, count in self.expected.items()))
        wanted, got = (Counter(unordered(sum(system.received.values(), []))) for system in self.systems)
        self.story.check(f"{what}: {got.total()} equal notifications", wanted == got, f"{got - wanted},\nwanted {wanted - got}")

    def expect_listing(self, *args: str) -> None:
        self.expect_same(f"amtool {' '.join(args)}", lambda system: unordered(system.amtool_json(*args)))

    def compare_evaluations(self) -> None:
        """Leaves out the seconds after a missed evaluation or a late push, which happen on a busy machine."""
        def comparable() -> list[tuple[int, list[str], list[str]]]:
            wanted, got = map(read_evaluations, self.systems)
            both = (wanted.keys() & got.keys()) - self.late_seconds
            seconds = [at for at in sorted(both) if both.issuperset(range(at - HISTORY_SECONDS, at))]
            return [(at, wanted[at], got[at]) for at in seconds] if max(both, default=0) >= self.last_change else []

        rows = wait_for("evaluations of both systems", comparable)
        different = [(at, wanted, got) for at, wanted, got in rows if wanted != got]
        span = rows[-1][0] - rows[0][0] + 1
        self.story.check(f"equal alerts and recorded series at {len(rows)} evaluations in {span} s", not different, different[:1])


def poll_like_cabotage(story: Story, ouro: AlertSystem) -> None:
    """Cabotage identifies an alert by fingerprint and start, and resolves alerts of the webhook that a poll lacks."""
    def stored_fields(alert: Any) -> list[Any]:
        start = datetime.fromisoformat(alert["startsAt"]).replace(tzinfo=None)
        return [start, *(alert[name] for name in ("fingerprint", "labels", "annotations", "generatorURL"))]

    url = ouro.alertmanager_url.removesuffix("/alertmanager") + "/api/v2/alerts"
    notified = [stored_fields(alert) for body in ouro.received["platform"] for alert in body["alerts"]]
    for headers in (ouro.headers, ouro.headers | {"X-Scope-OrgID": TENANT}):
        status, text = request(url, headers=headers)
        polled = [stored_fields(alert) for alert in json.loads(text) if alert["status"]["state"] == "active"] if status == 200 else []
        story.check(f"a poll with {', '.join(headers)} has the webhook's alerts", all(alert in polled for alert in notified), text)
    story.check("a poll needs a token", request(url)[0] == 401)


def add_silence(both: Comparison) -> None:
    for system in both.systems:
        silence = system.amtool("silence", "add", "Hot", "room=~sau.*", "house!=north", "--author=ann", "--comment=heating")
        system.amtool("silence", "update", silence, "--duration=3h", "--comment=still heating")
    both.expect_listing("silence", "query")


def fire_and_resolve(both: Comparison) -> None:
    both.set_temperatures(north={"hall": 35}, south={"sauna": 80}, shed={"loft": 40})
    both.expect_notifications("routes and a silence", platform=1, chat=1, default=1)
    both.set_temperatures(north={"attic": 38}, shed={"loft": 20})
    both.expect_notifications("a group grows", platform=1, chat=1)
    poll_like_cabotage(both.story, both.ouro)
    both.expect_listing("alert", "query", "--silenced")
    both.expect_listing("alert", "query", "--receiver=chat", "room=~h.*")
    both.set_temperatures(north={"hall": 20})
    both.expect_notifications("a group shrinks", platform=1, chat=1)
    both.set_temperatures(north={"attic": 20})
    both.expect_notifications("a group is resolved", platform=1, chat=1)


def inhibit_and_release(both: Comparison) -> None:
    both.set_temperatures(north={"kitchen": 1200})
    both.expect_notifications("a page", platform=1, pager=1)
    both.set_temperatures(north={"cellar": 50})
    for system in both.systems:
        system.amtool("silence", "expire", system.amtool("silence", "query", "--quiet"))
    both.expect_listing("alert", "query", "--inhibited", "room=cellar")
    both.expect_notifications("an inhibition, and the end of the silence", platform=1)
    both.expect_listing("silence", "query", "--expired")
    both.set_temperatures(north={"kitchen": 20})
    both.expect_notifications("the end of the inhibition", platform=2, pager=1, chat=1)
    keys = {event["dedup_key"] for event in both.ouro.received["pager"]}
    both.story.check("the page is resolved by its key", len(keys) == 1, keys)


def add_alert(both: Comparison) -> None:
    for system in both.systems:
        system.amtool("alert", "add", "Manual", f"tenant={TENANT}", "--annotation=summary=a drill")
    both.expect_notifications("amtool alert add", default=1)
    both.expect_listing("alert", "query")


def post_unusual_alerts(both: Comparison) -> None:
    """Their notifications depend on timing, so only the status and the firing alerts are compared."""
    def post(system: AlertSystem, alerts: list[Any]) -> int:
        headers = system.headers | {"Content-Type": "application/json"}
        return int(request(f"{system.alertmanager_url}/api/v2/alerts/", headers=headers, body=json.dumps(alerts).encode())[0])

    def labels(name: str) -> dict[str, Any]:
        return {"alertname": name, "tenant": TENANT, "empty": "", "absent": None}

    batches: dict[str, list[Any]] = {
        "Go's forms of JSON": [{"Labels": labels("First"), "annotations": None, "endsAt": "0001-01-01T00:00:00Z"}],
        "an invalid alert before a valid one": [{"labels": {}}, {"labels": labels("Second"), "startsAt": "2020-01-02 03:04:05"}],
        "an end before the start": [{"labels": labels("First"), "endsAt": "1970-01-01T00:00:00Z"}],
    }
    for what, alerts in batches.items():
        wanted, got = (post(system, alerts) for system in both.systems)
        both.story.check(f"{what}: status {wanted}", wanted == got, got)
        both.expect_listing("alert", "query", "alertname=~First|Second")


def test_notifications() -> None:
    story = Story("notifications")
    install({"prometheus": "prometheus", "amtool": "prometheus-alertmanager"})
    with story:
        both = Comparison(story)
        for command in ("config routes show", "config routes test house=north severity=critical"):
            both.expect_same(f"amtool {command}", lambda system: system.amtool(*command.split()))
        add_silence(both)
        fire_and_resolve(both)
        inhibit_and_release(both)
        add_alert(both)
        both.compare_evaluations()
        both.expect_notifications("in the end")
        post_unusual_alerts(both)

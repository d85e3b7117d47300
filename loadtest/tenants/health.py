"""Measures what it costs to judge many small tenants each minute, and how fast all their applications are listed.

    python3 -m loadtest tenants.health target/release/ouro [--tenants 1000] [--applications 2000] [--hours 24]

An application logs --lines lines a minute: a site its requests, a worker its jobs. One in fifty has failed for 20 minutes.
The history is flushed and merged, and the last minutes are in the heads. With --metrics, sites also have request counters.
The server's CPU time is measured while lines go on arriving, first without judging and then with it.
"""

import argparse
import json
import random
import statistics
import tempfile
import time
import urllib.request
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from loadtest.ouro import Ouro
from loadtest.server import LoadtestError

BROKEN_ONE_IN = 50
FAULT_SECONDS = 1200
UNFLUSHED_SECONDS = 480
PUSH_SECONDS = 6 * 3600
# A larger push would exceed the limit of a body.
APPLICATIONS_PER_PUSH = 50
CLIENTS = 8
PAGES = ["/", "/", "/news", "/about", "/events"]


class Community:
    def __init__(self, args: argparse.Namespace) -> None:
        self.args = args
        now = int(time.time())
        self.fault_time = now - FAULT_SECONDS
        self.start = self.sent_until = now - int(args.hours * 3600)

    def format_line(self, application: int, second: int, chance: random.Random) -> str:
        if application % 2:
            return f'level=info msg="job finished" id={second} took={chance.randrange(20, 90)}ms'
        status = 500 if application % BROKEN_ONE_IN == 0 and second > self.fault_time else 200
        return f'192.0.2.7 - - [01/Jan/2026:00:00:00 +0000] "GET {chance.choice(PAGES)} HTTP/1.1" {status} 127'

    def format_counter(self, application: int, minutes: range) -> dict[str, Any]:
        status = [{"key": "code", "value": {"stringValue": "200"}}]
        points = [{"timeUnixNano": f"{second}000000000", "asDouble": (second - self.start) // 60, "attributes": status} for second in minutes]
        counter = {"name": "http_requests_total", "sum": {"aggregationTemporality": 2, "isMonotonic": True, "dataPoints": points}}
        resource = {"attributes": [{"key": "service.name", "value": {"stringValue": f"app-{application}"}}]}
        return {"resource": resource, "scopeMetrics": [{"metrics": [counter]}]}

    def push_tenant(self, url: str, tenant: int, minutes: range) -> None:
        chance = random.Random(tenant + minutes.start - self.start)
        first, end = (number * self.args.applications // self.args.tenants for number in (tenant, tenant + 1))
        for start in range(first, end, APPLICATIONS_PER_PUSH):
            self.push_applications(url, tenant, range(start, min(end, start + APPLICATIONS_PER_PUSH)), minutes, chance)

    def push_applications(self, url: str, tenant: int, applications: range, minutes: range, chance: random.Random) -> None:
        streams = []
        for application in applications:
            seconds = sorted(minute + chance.randrange(60) for minute in minutes for _ in range(self.args.lines))
            values = [[f"{second}000000000", self.format_line(application, second, chance)] for second in seconds]
            streams.append({"stream": {"service_name": f"app-{application}", "namespace": f"team-{tenant}"}, "values": values})

        bodies: dict[str, Any] = {"/loki/api/v1/push": {"streams": streams}}
        if self.args.metrics:
            bodies["/v1/metrics"] = {"resourceMetrics": [self.format_counter(one, minutes) for one in applications if one % 2 == 0]}
        for path, body in bodies.items():
            headers = {"X-Scope-OrgID": f"team-{tenant}", "Content-Type": "application/json"}
            urllib.request.urlopen(urllib.request.Request(url + path, json.dumps(body).encode(), headers)).close()

    def push_until(self, ouro: Ouro, end: float) -> None:
        """Sends the whole minutes that have not been sent."""
        while minutes := range(self.sent_until, min(int(end), self.sent_until + PUSH_SECONDS) - 59, 60):
            with ThreadPoolExecutor(CLIENTS) as pool:
                for push in [pool.submit(self.push_tenant, ouro.url, tenant, minutes) for tenant in range(self.args.tenants)]:
                    push.result()
            self.sent_until = minutes[-1] + 60


def measure_minute(ouro: Ouro, community: Community) -> float:
    """Returns the cores used."""
    begun = time.monotonic()
    cpu_before = ouro.cpu()
    community.push_until(ouro, time.time())
    time.sleep(max(0, begun + 60 - time.monotonic()))
    return (ouro.cpu() - cpu_before) / (time.monotonic() - begun)


def store_history(ouro: Ouro, community: Community) -> None:
    community.push_until(ouro, time.time() - UNFLUSHED_SECONDS)
    ouro.send("/flush", b"")
    ouro.wait_until_idle(quiet_seconds=8)


def measure_without_judging(ouro: Ouro, community: Community) -> None:
    community.push_until(ouro, time.time() - 60)
    print(f"without judging: {measure_minute(ouro, community):.3f} cores", flush=True)


def measure_judging(ouro: Ouro, community: Community) -> None:
    for _ in range(2):
        measure_minute(ouro, community)
    rounds_before = ouro.metric("ouro_health_rounds_total")
    cores = [measure_minute(ouro, community) for _ in range(community.args.minutes)]
    rounds = ouro.metric("ouro_health_rounds_total") - rounds_before
    failures = ouro.metric("ouro_health_round_failures_total")
    print(f"with judging: {statistics.median(cores):.3f} cores ({min(cores):.3f} to {max(cores):.3f})")
    print(f"{rounds:.0f} rounds, {failures:.0f} failures, {ouro.memory('VmRSS'):.0f} MiB")
    measure_listing(ouro, community.args.applications)


def measure_listing(ouro: Ouro, applications: int) -> None:
    seconds = []
    for _ in range(5):
        begun = time.monotonic()
        listed = json.loads(ouro.send("/api/v1/ouro/health/all"))["applications"]
        seconds.append(time.monotonic() - begun)
    # Ouro lists itself, too.
    listed = [one for one in listed if one["tenant"].startswith("team-")]
    states = Counter(one["health"] for one in listed)
    print(f"all tenants: first {seconds[0] * 1e3:.0f} ms, median {statistics.median(seconds) * 1e3:.0f} ms, {dict(states)}")
    if len(listed) != applications or states["failing"] != len(range(0, applications, BROKEN_ONE_IN)):
        raise LoadtestError("the verdicts are wrong")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("ouro")
    parser.add_argument("--tenants", type=int, default=1000)
    parser.add_argument("--applications", type=int, default=2000, help="of all tenants together")
    parser.add_argument("--hours", type=float, default=24)
    parser.add_argument("--lines", type=int, default=3)
    parser.add_argument("--minutes", type=int, default=7, help="of judging, whose median is shown")
    parser.add_argument("--metrics", action="store_true")
    args = parser.parse_args()

    community = Community(args)
    not_judging: dict[str, Any] = {"ruler": {"health": {"enabled": False}}}
    merging = {"compactor": {"interval": "2s", "segment_age": "1s"}, **not_judging}
    with tempfile.TemporaryDirectory() as folder:
        for step, settings in [(store_history, merging), (measure_without_judging, not_judging), (measure_judging, {})]:
            ouro = Ouro(args.ouro, f"{folder}/data", settings=settings)
            try:
                step(ouro, community)
            finally:
                ouro.stop()


if __name__ == "__main__":
    main()

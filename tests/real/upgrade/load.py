"""Pushes numbered lines and samples through all distributors, and checks what all queriers return."""

import itertools
import json
import time
import urllib.error
import urllib.parse
from collections import Counter
from collections.abc import Callable
from typing import Any

from tests.real.harness import Failed, request, wait_for
from tests.real.senders.pushes import encode_series, post, push_series
from tests.real.upgrade.cluster import DISTRIBUTORS, QUERIERS, RETRYABLE, MixedCluster, bearer

# A batch has one line in each of this many streams, and one sample in as many series.
STREAMS = 4
COUNT_QUERIES = {
    "/loki/api/v1/query": 'sum(count_over_time({app="load"}[1d]))',
    "/prometheus/api/v1/query": "sum(count_over_time(load[1d]))",
}


class TenantLoad:
    def __init__(self, cluster: MixedCluster, tenant: str, token: str) -> None:
        self.cluster = cluster
        self.tenant = tenant
        self.headers = bearer(token)
        # The time of each acknowledged batch in seconds. Quarters of a second are exact as floats.
        self.batch_times: list[float] = []
        # Successful requests by member.
        self.served: Counter[str] = Counter()
        self.distributors = itertools.cycle(DISTRIBUTORS)
        self.queriers = itertools.cycle(QUERIERS)

    def push_batch(self) -> None:
        number = len(self.batch_times)
        at = int(time.time() * 4) / 4
        nanoseconds = str(int(at * 1000) * 1_000_000)
        streams = [{"stream": {"app": "load", "stream": str(stream)}, "values": [[nanoseconds, f"batch={number}"]]}
                   for stream in range(STREAMS)]
        lines = json.dumps({"streams": streams}).encode()
        series = [encode_series({"__name__": "load", "stream": str(stream)}, [(at, number)]) for stream in range(STREAMS)]
        distributor = next(self.distributors)
        self.send(distributor, lambda url: post(f"{url}/loki/api/v1/push", lines, self.headers | {"Content-Type": "application/json"}))
        self.send(distributor, lambda url: push_series(url, self.headers, series))
        self.batch_times.append(at)

    def send(self, first: str, push: Callable[[str], None]) -> None:
        """Repeats a push until it is acknowledged. As behind a load balancer, each attempt goes to another distributor."""
        distributors = itertools.cycle(sorted(DISTRIBUTORS, key=lambda name: name != first))

        def attempt() -> bool:
            name = next(distributors)
            try:
                push(self.cluster.url(name))
            except urllib.error.HTTPError as error:
                if error.code in RETRYABLE:
                    raise
                raise Failed(f"{name} answered a push of {self.tenant} with {error.code}: {error.read()!r}") from None
            self.served[name] += 1
            return True

        wait_for(f"a push of {self.tenant}", attempt)

    def check_counts(self) -> None:
        """Counts the rows up to the last acknowledged batch. A querier may be unavailable, but never wrong."""
        name = next(self.queriers)
        batches = len(self.batch_times)
        if batches == 0:
            return
        for path, query in COUNT_QUERIES.items():
            form = {"query": query, "time": self.batch_times[batches - 1], "partial_response": "false"}
            try:
                status, text = request(f"{self.cluster.url(name)}{path}", form, self.headers)
            except OSError:
                return
            if status in RETRYABLE:
                return
            counts = [float(series["value"][1]) for series in json.loads(text)["data"]["result"]] if status == 200 else None
            if counts != [batches * STREAMS]:
                raise Failed(f"{query} of {self.tenant} on {name} should be {batches * STREAMS}; the answer is {status}: {text[:500]}")
        self.served[name] += 1

    def check_rows(self, querier: str) -> None:
        """Compares every line and sample up to the last acknowledged batch."""
        times = list(self.batch_times)
        numbered = list(itertools.product(range(STREAMS), enumerate(times)))
        form = {"query": '{app="load"}', "start": int(times[0]), "end": times[-1] + 0.125, "limit": 1_000_000}
        lines = [(int(stream["stream"]["stream"]), int(at) // 1_000_000, line)
                 for stream in self.query(querier, "/loki/api/v1/query_range", form) for at, line in stream["values"]]
        self.compare(querier, lines, [(stream, int(at * 1000), f"batch={number}") for stream, (number, at) in numbered])
        form = {"query": "load[1d]", "time": times[-1]}
        samples = [(int(series["metric"]["stream"]), at, int(value))
                   for series in self.query(querier, "/prometheus/api/v1/query", form) for at, value in series["values"]]
        self.compare(querier, samples, [(stream, at, number) for stream, (number, at) in numbered])

    def query(self, querier: str, path: str, form: dict[str, Any]) -> Any:
        parameters = urllib.parse.urlencode(form | {"partial_response": "false"})
        return json.loads(self.cluster.call(querier, "GET", f"{path}?{parameters}", self.tenant))["data"]["result"]

    def compare(self, querier: str, found: list[Any], acknowledged: list[Any]) -> None:
        missing = list(Counter(acknowledged) - Counter(found))
        extra = list(Counter(found) - Counter(acknowledged))
        if missing or extra:
            raise Failed(f"rows of {self.tenant} on {querier}: {len(missing)} missing {missing[:3]}, {len(extra)} extra {extra[:3]}")

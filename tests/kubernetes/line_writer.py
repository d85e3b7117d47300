"""Pushes numbered lines of several tenants all the time, and checks that queries return each acknowledged one once."""

import copy
import json
import threading
import time
from collections import Counter

from tests.real.harness import Failed, request, wait_for

# Enough for each of the four shards of logs to get some.
TENANTS = [f"team-{number}" for number in range(8)]
LINES_PER_PUSH = 5
PUSH_INTERVAL_SECONDS = 1
LINES_PER_QUERY = 5000
# How long a cluster may refuse pushes and queries after a command, on a busy machine.
RECOVERY_SECONDS = 120


class TenantLines:
    """Line N has the text N, and a time N microseconds after the start. A failed push is not repeated."""

    def __init__(self, tenant: str, token: str) -> None:
        self.tenant = tenant
        self.headers = {"Authorization": f"Bearer {token}", "X-Scope-OrgID": tenant}
        self.start_ns = time.time_ns()
        self.sent = 0
        self.acknowledged: list[int] = []
        self.failed_pushes = 0
        self.last_error = ""

    def time_ns(self, number: int) -> int:
        return self.start_ns + 1000 * number

    def push(self, url: str) -> None:
        numbers = range(self.sent, self.sent + LINES_PER_PUSH)
        self.sent = numbers.stop
        stream = {"stream": {"app": "numbers"}, "values": [[str(self.time_ns(number)), str(number)] for number in numbers]}
        body = json.dumps({"streams": [stream]}).encode()
        try:
            status, text = request(f"{url}/loki/api/v1/push", headers=self.headers | {"Content-Type": "application/json"}, body=body)
        except OSError as error:
            status, text = None, str(error)
        if status == 204:
            self.acknowledged += numbers
        else:
            self.failed_pushes += 1
            self.last_error = f"{status} {text[:300]}"

    def read_page(self, url: str, first: int) -> list[int]:
        """Raises OSError unless the answer claims to be complete."""
        times = {"start": self.time_ns(first), "end": self.time_ns(first + LINES_PER_QUERY // 2)}
        form = {"query": '{app="numbers"}', "limit": LINES_PER_QUERY, "partial_response": "false", **times}
        status, text = request(f"{url}/loki/api/v1/query_range", form, self.headers)
        if status != 200:
            raise OSError(f"{status} {text[:300]}")
        return [int(entry[1]) for stream in json.loads(text)["data"]["result"] for entry in stream["values"]]

    def check_lines(self, url: str) -> int:
        """Returns the number of acknowledged lines. A cluster may refuse queries for a while, but never answer wrongly."""
        acknowledged = set(self.acknowledged)
        found: Counter[int] = Counter()
        # A page covers half as many numbers as a query may return, so that repeated lines have room.
        for first in range(0, self.sent, LINES_PER_QUERY // 2):
            [page] = wait_for(f"a query of {self.tenant}", lambda: [self.read_page(url, first)], RECOVERY_SECONDS)
            found.update(page)
        missing = sorted(acknowledged - found.keys())
        repeated = sorted(number for number, count in found.items() if count > 1)
        if missing or repeated:
            counts = f"{len(missing)} are missing {missing[:3]} and {len(repeated)} repeated {repeated[:3]}"
            raise Failed(f"of {len(acknowledged)} acknowledged lines of {self.tenant}, {counts}")
        return len(acknowledged)

    def wait_for_line(self, first: int) -> None:
        """Waits until the line `first`, or a later one, is acknowledged."""

        def is_acknowledged() -> bool:
            if not self.acknowledged or self.acknowledged[-1] < first:
                raise OSError(self.last_error)
            return True

        wait_for(f"a new push of {self.tenant}", is_acknowledged, RECOVERY_SECONDS)


class LineWriter:
    """Each tenant has a thread, so that a broken shard holds up only its own tenants."""

    def __init__(self, push_url: str, query_url: str, token: str) -> None:
        self.push_url = push_url
        self.query_url = query_url
        self.tenants = [TenantLines(tenant, token) for tenant in TENANTS]
        self.stopping = threading.Event()
        self.threads: list[threading.Thread] = []

    def start(self) -> None:
        self.stopping.clear()
        self.threads = [threading.Thread(target=self.keep_pushing, args=[lines], daemon=True) for lines in self.tenants]
        for thread in self.threads:
            thread.start()

    def stop(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def keep_pushing(self, lines: TenantLines) -> None:
        while not self.stopping.is_set():
            lines.push(self.push_url)
            self.stopping.wait(PUSH_INTERVAL_SECONDS)

    def verify_only(self, kept: list[list[int]], token: str) -> str:
        """Gives up all lines so far but those `kept` for each tenant, and checks them with another token."""
        self.stop()
        for lines, numbers in zip(self.tenants, kept):
            lines.acknowledged = list(numbers)
        readers = [copy.copy(lines) for lines in self.tenants]
        try:
            for reader in readers:
                reader.headers = reader.headers | {"Authorization": f"Bearer {token}"}
            return f"{sum(reader.check_lines(self.query_url) for reader in readers)} lines read once"
        finally:
            self.start()

    def verify(self) -> str:
        """Checks that each tenant can push now, and can read all its acknowledged lines. Returns the counts as a text."""
        for lines, first_unsent in [(lines, lines.sent) for lines in self.tenants]:
            lines.wait_for_line(first_unsent)
        total = sum(lines.check_lines(self.query_url) for lines in self.tenants)
        failed = sum(lines.failed_pushes for lines in self.tenants)
        return f"{total} acknowledged lines read once, {failed} failed pushes so far"

"""The lines of `moving.py`: sends them, remembers them, and can hold up their import."""

import contextlib
import json
import threading
import time
import urllib.parse
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.real.harness import Failed, ask, free_ports, request, wait_for

TENANT = {"X-Scope-OrgID": "infra"}
SECOND = 10**9
LEVELS = ["info", "info", "error", "warn", "info"]
# A filter for one part keeps an answer below 5,000 lines.
PARTS = 10


class LogSender:
    """Gives each line a text of its own, and retries as an agent does."""

    def __init__(self, url: str) -> None:
        self.urls = [url]
        self.sent: list[tuple[int, str]] = []

    def make_line(self, nanos: int, padding: int = 0) -> str:
        number = len(self.sent)
        line = f"level={LEVELS[number % len(LEVELS)]} part={number % PARTS} order={number} text=x{'x' * padding}"
        self.sent.append((nanos, line))
        return line

    def make_stream(self, labels: dict[str, str], times: list[int], padding: int = 0, has_metadata: bool = False) -> object:
        values = [[str(nanos), self.make_line(nanos, padding), {"request": str(nanos)} if has_metadata else {}] for nanos in times]
        return {"stream": labels, "values": values}

    def push(self, *streams: object) -> None:
        self.deliver("/loki/api/v1/push", {"streams": streams})

    def send_otlp(self, times: list[int]) -> None:
        records = []
        for nanos in times:
            record: dict[str, object] = {"timeUnixNano": str(nanos), "body": {"stringValue": self.make_line(nanos)}}
            if len(self.sent) % 3:
                record |= {"severityNumber": 17, "severityText": "ERROR", "traceId": "ab" * 16, "observedTimeUnixNano": str(nanos + 5),
                           "attributes": [{"key": "http.status", "value": {"intValue": "500"}}]}
            records.append(record)

        attributes = [{"key": key, "value": {"stringValue": "till"}} for key in ("service.name", "k8s.pod.name", "host.name")]
        scope = {"scope": {"name": "orders"}, "logRecords": records}
        self.deliver("/otlp/v1/logs", {"resourceLogs": [{"resource": {"attributes": attributes}, "scopeLogs": [scope]}]})

    def deliver(self, path: str, body: object) -> None:
        for url in self.urls:
            post_until_accepted(url + path, json.dumps(body).encode())

    def send_history(self, start: int) -> None:
        """`start` is in Unix seconds. The lines cover ten minutes from then, and a minute of two earlier days."""
        seconds = [(start + n) * SECOND for n in range(600)]
        for days in (2, 1):
            self.push(self.make_stream({"job": "batch"}, [nanos - days * 86_400 * SECOND for nanos in seconds[:60]]))
        self.push(self.make_stream({"job": "shop"}, seconds))
        self.push(self.make_stream({"job": "traced"}, seconds, has_metadata=True))
        self.push(self.make_stream({"job": "burst"}, [seconds[60]] * 5200))
        self.send_otlp(seconds[:90])

        # More than 500 streams, each of which ends at another whole second.
        self.push(*(self.make_stream({"job": "pods", "pod": f"pod-{n}"}, sorted(seconds[n:n + 4] * 3)) for n in range(600)))
        # More than 4 MiB in fewer than 5,000 lines.
        for nanos, padding in zip(seconds[300:], [1200] * 7 + [3000]):
            self.push(self.make_stream({"job": "long"}, [nanos + n for n in range(500)], padding))

    def send_live(self) -> None:
        self.push(self.make_stream({"job": "shop"}, [time.time_ns()]))
        self.send_otlp([time.time_ns()] * 3)

    def find_wrong_lines(self, url: str) -> list[str]:
        """Returns the lines that the server does not have exactly once."""
        surplus: Counter[tuple[int, str]] = Counter()
        for part in range(PARTS):
            params = {"query": f'{{service_name=~".+"}} |= "part={part} "', "since": "72h", "limit": 5000}
            for stream in ask(f"{url}/loki/api/v1/query_range?{urllib.parse.urlencode(params)}", None, TENANT)["result"]:
                surplus.update((int(nanos), line) for nanos, line in stream["values"])

        surplus.subtract(self.sent)
        return [f"{count:+} {nanos} {line[:40]}" for (nanos, line), count in surplus.items() if count]


def post_until_accepted(url: str, body: bytes) -> None:
    def is_accepted() -> bool:
        status, text = request(url, headers=TENANT | {"Content-Type": "application/json"}, body=body)
        if status >= 300 and status not in (429, 503):
            raise Failed(f"{url} answered {status}: {text}")
        return bool(status < 300)

    wait_for(f"a push to {url}", is_accepted)


class HoldingProxy(ThreadingHTTPServer):
    """Passes requests on, and gives pushes the tenant. Holds back the answers that contain `marker` until it is released."""

    def __init__(self, target: str, marker: str = "") -> None:
        super().__init__(("127.0.0.1", free_ports(1)[0]), HoldingHandler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.target = target
        self.marker = marker
        self.is_holding = threading.Event()
        self.is_released = threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class HoldingHandler(BaseHTTPRequestHandler):
    server: HoldingProxy

    def do_GET(self) -> None:
        self.pass_on({}, None)

    def do_POST(self) -> None:
        self.pass_on(TENANT, self.rfile.read(int(self.headers["Content-Length"])))

    def pass_on(self, added_headers: dict[str, str], body: bytes | None) -> None:
        headers = {name: value for name, value in self.headers.items() if name.lower() != "accept-encoding"}
        with contextlib.suppress(OSError):
            status, text = request(self.server.target + self.path, headers=headers | added_headers, body=body)
            if self.server.marker and self.server.marker in text:
                self.server.is_holding.set()
                self.server.is_released.wait()

            self.send_response(status)
            self.end_headers()
            self.wfile.write(text.encode())

    def log_message(self, format: str, *args: object) -> None:
        pass

"""One tenant stores the costliest data, and sends the costliest requests to every route of a server with little memory.

The test fails for a route without such a request, unless the route refuses tenants.
The server must stay below `memory.limit`, take another tenant's pushes all the time, and name the limit of each refusal.
It may be busy while copies of a request run, but must answer or finally refuse the request when it comes alone.
Times are printed and not judged. For figures, run a release build with --full.
"""

import contextlib
import http.client
import json
import os
import re
import socket
import subprocess
import threading
import time
import urllib.parse
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

from tests.real.harness import Failed, Story
from tests.real.limits import costliest_data, worst_requests
from tests.real.limits.worst_requests import JSON, MIB, WorstRequest
from tests.real.marks import mark

pytestmark = mark.hostile_tenant

# How long a request may be told to try again after its copies have ended.
RETRY_SECONDS = 10


@dataclass
class Scale:
    memory_limit: int
    push_bytes: int
    copies: int
    listing_copies: int
    connections: int
    inhibitions: int
    # Makes stored rows and documents fewer and smaller.
    data_divisor: int


QUICK = Scale(memory_limit=512 * MIB, push_bytes=2 * MIB, copies=2, listing_copies=2, connections=50, inhibitions=5, data_divisor=100)
FULL = Scale(memory_limit=1024 * MIB, push_bytes=100 * MIB, copies=8, listing_copies=64, connections=3000, inhibitions=500, data_divisor=1)


@dataclass
class Answer:
    status: int
    text: str

    def is_timeout(self) -> bool:
        return self.status in (503, 504) and "(limits." in self.text and "took longer" in self.text

    def is_busy(self) -> bool:
        """Too many failed sign-ins are the caller's own doing."""
        return self.status in (429, 503) and not self.is_timeout() and "(access.max_failures_per_minute)" not in self.text

    def is_over_memory(self) -> bool:
        return 400 <= self.status < 500 and ("(memory.limit" in self.text or "(limits.query_memory" in self.text)


class Server:
    """A server with the tenants `hostile` and `neighbour`."""

    def __init__(self, story: Story, scale: Scale) -> None:
        self.memory_limit = scale.memory_limit
        self.admin = subprocess.run([story.ouro_path, "tokens", "generate"], capture_output=True, text=True).stdout.strip()
        settings = {"access": {"mode": "tokens", "tokens": {"root": {"file": str(story.write("admin", self.admin)), "admin": True}}},
                    "memory": {"limit": scale.memory_limit}, "limits": {"deletion": True, "max_push_inflated": scale.push_bytes}}
        self.ouro = story.ouro("--config", story.write("ouro.yaml", json.dumps(settings)))
        self.hostile = self.create_token("hostile")
        self.neighbour = self.create_token("neighbour")
        issued = self.call(self.hostile, "POST", "/api/v1/ouro/sentry-keys", b'{"application": "a"}')
        self.sentry_key = json.loads(issued[1])["key"]

    def create_token(self, tenant: str) -> str:
        body = json.dumps({"name": tenant, "tenants": [tenant], "rights": ["read", "write", "manage"]})
        return str(json.loads(self.call(self.admin, "POST", "/api/v1/ouro/tokens", body.encode())[1])["token"])

    def create_link(self, route: str, link: object) -> str:
        return str(json.loads(self.call(self.hostile, "POST", route, json.dumps(link).encode())[1])["secret"])

    def list_methods(self, route: str) -> list[str]:
        """Returns none for a route that only clusters have."""
        return re.findall(r"\w+", self.call(self.admin, "OPTIONS", re.sub(r"[{}*]", "", route))[1])

    def call(self, token: str, method: str, target: str, body: bytes = b"", headers: dict[str, str] = JSON) -> tuple[int, str]:
        """Returns the status and the start of the answer; for OPTIONS the allowed methods."""
        with contextlib.closing(http.client.HTTPConnection(self.ouro.listen, timeout=300)) as connection:
            try:
                connection.request(method, target, body, headers | {"Authorization": f"Bearer {token}"})
            except ConnectionError:
                pass  # The server has answered without reading the body.
            answer = connection.getresponse()
            if method == "OPTIONS" or ("/tail" in target and answer.status == 200):
                return answer.status, answer.getheader("Allow", "")
            text = answer.read(4096).decode(errors="replace")
            while answer.read(MIB):
                pass
            return answer.status, text

    def push(self, token: str, count: int = 1) -> tuple[int, str]:
        values = [[str(time.time_ns() + number), "a line"] for number in range(count)]
        body = json.dumps({"streams": [{"stream": {"app": "a"}, "values": values}]})
        return self.call(token, "POST", "/loki/api/v1/push", body.encode())

    def read_proc(self, name: str) -> str:
        return Path(f"/proc/{self.ouro.child.process.pid}/{name}").read_text()

    def cpu_seconds(self) -> float:
        return sum(map(int, self.read_proc("stat").split()[13:15])) / os.sysconf("SC_CLK_TCK")

    def read_memory_bytes(self, field: str) -> int:
        """Leaves out the pages of the program, which the kernel can drop."""
        kib = {name: int(size) for name, size in re.findall(r"(\w+):\s+(\d+) kB", self.read_proc("status"))}
        return (kib[field] - kib["RssFile"]) << 10

    def take_peak_bytes(self) -> int:
        """Returns the most memory that the process has held since the last call."""
        peak = self.read_memory_bytes("VmHWM")
        self.wait_until_released()
        Path(f"/proc/{self.ouro.child.process.pid}/clear_refs").write_text("5")
        return peak

    def wait_until_released(self) -> None:
        """The allocator keeps freed memory for a second. It must not count for the next request."""
        deadline = time.monotonic() + 2
        while self.read_memory_bytes("VmRSS") > self.memory_limit // 2 and time.monotonic() < deadline:
            time.sleep(0.05)


@contextlib.contextmanager
def observe(server: Server, name: str, requests: int) -> Iterator[None]:
    """Pushes as the neighbour and asks `/ready` meanwhile. Then checks and prints what happened."""
    is_over = threading.Event()

    def be_neighbour() -> float:
        longest = 0.0
        while True:
            for is_push in (True, False):
                begun = time.monotonic()
                status, text = server.push(server.neighbour) if is_push else server.call("", "GET", "/ready")
                longest = max(longest, time.monotonic() - begun)
                if status >= 300:
                    raise Failed(f"{name}: the neighbour got {status}: {text}")
            if is_over.wait(0.05):
                return longest

    cpu_before = server.cpu_seconds()
    with ThreadPoolExecutor(1) as pool:
        neighbour = pool.submit(be_neighbour)
        try:
            yield
        finally:
            is_over.set()
    cpu_ms = (server.cpu_seconds() - cpu_before) * 1000 / requests
    peak = server.take_peak_bytes()
    print(f"{cpu_ms:10.0f} {neighbour.result() * 1000:13.0f} {peak // MIB:9}  {name}", flush=True)
    if peak > server.memory_limit:
        raise Failed(f"{name}: the server held {peak // MIB} MiB")


def send(server: Server, request: WorstRequest, route: str) -> Answer:
    path = re.sub(r"\{\*?(\w+)\}", lambda name: request.path.get(name[1], name[1]), route)
    target = path + "?" + urllib.parse.urlencode(request.query, safe="{}`,!~\\[]()")
    if route.startswith("/sentry/"):
        target += f"&sentry_key={server.sentry_key}"
    status, text = server.call(server.hostile, request.method, target, request.body, request.headers)
    answer = Answer(status, text)
    if answer.is_busy():
        is_right = True
    elif request.is_ordinary:
        is_right = status < 300
    elif answer.is_timeout():
        is_right = True
    elif request.refusal:
        is_right = 400 <= status < 500 and request.refusal in text
    elif request.is_valid:
        is_right = status < 300 or answer.is_over_memory() or (status < 500 and "(limits." in text)
    else:
        is_right = status < 500
    if not is_right:
        raise Failed(f"{request.name}: {request.method} {route} answered {status}: {text[:300]}")
    return answer


def send_until_answered(server: Server, request: WorstRequest, route: str) -> Answer:
    """Retries as a client would. No other request of the tenant may be running."""
    deadline = time.monotonic() + RETRY_SECONDS
    while (answer := send(server, request, route)).is_busy():
        if time.monotonic() > deadline or "the queries of this server hold" in answer.text:
            raise Failed(f"{request.name}: {request.method} {route} is told to try again when it is alone: {answer.text[:300]}")
        # A full head refuses pushes until it is flushed.
        server.call(server.admin, "POST", "/flush")
        time.sleep(0.2)
    return answer


def flood(server: Server, request: WorstRequest, scale: Scale) -> list[Answer]:
    """Returns the final answer of each route."""
    copies = scale.listing_copies if request.is_listing else scale.copies
    routes = [request.routes[0]] * copies + request.routes[1:]
    label = f"{request.method} {request.routes[0]}: {request.name}" + (" (refused)" if request.refusal else "")
    with observe(server, label, len(routes)), ThreadPoolExecutor(min(len(routes), 64)) as pool:
        answers = list(pool.map(lambda route: send(server, request, route), routes))
        final = dict(zip(routes, answers, strict=True))
        for route in {route for route, answer in zip(routes, answers, strict=True) if answer.is_busy()}:
            server.wait_until_released()
            final[route] = send_until_answered(server, request, route)
        return list(final.values())


def send_fillers(server: Server, routes: list[str]) -> None:
    with observe(server, "every method of every route: filler", len(routes)):
        for route in routes:
            for method in server.list_methods(route):
                send(server, worst_requests.filler([route], method), route)


def stall(server: Server, method: str, target: str, body: bytes, connections: int) -> None:
    """Sends many requests without their last byte."""
    host, port = server.ouro.listen.split(":")
    head = f"{method} {target} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {server.hostile}\r\n"
    head += f"Content-Type: application/json\r\nX-Filler: {'x' * 60_000}\r\nContent-Length: {len(body) + 1}\r\n\r\n"
    with observe(server, f"{method} {target}: {connections} stalled uploads", connections), contextlib.ExitStack() as sockets:
        for _ in range(connections):
            connection = sockets.enter_context(socket.create_connection((host, int(port))))
            connection.settimeout(0.01)
            with contextlib.suppress(OSError):
                connection.sendall(head.encode() + body)


def list_requests(server: Server, scale: Scale) -> list[WorstRequest]:
    usage = {"title": "t", "tenants": ["hostile"], "days": 366, "expires": int(time.time()) + 86_400}
    usage_secret = server.create_link("/api/v1/ouro/usage/links", usage)
    dashboard_secret = server.create_link("/api/v1/ouro/links", costliest_data.link(scale.data_divisor))
    return [*costliest_data.read_all(), *costliest_data.read_links(dashboard_secret, usage_secret),
            *worst_requests.queries(), *worst_requests.documents(), *worst_requests.sign_ins(), *worst_requests.fixed_answers(),
            *worst_requests.alerting(scale.inhibitions), *worst_requests.growing_pushes(scale.push_bytes),
            *worst_requests.sentry_pushes(scale.push_bytes),
            *worst_requests.pushes(scale.push_bytes), *worst_requests.span_pushes(scale.push_bytes), *worst_requests.trace_queries()]


def find_uncovered(server: Server, routes: list[str], requests: list[WorstRequest]) -> Iterator[str]:
    """Yields the routes that the tenant may call, and for none of whose methods there is a request."""
    covered = {(request.method, route) for request in requests for route in request.routes}
    if unknown := {route for _, route in covered} - set(routes):
        raise Failed(f"there is no route {unknown}")

    for route in routes:
        methods = server.list_methods(route)
        is_covered = any((method, route) in covered for method in methods)
        if not is_covered and any(send(server, worst_requests.filler([route], method), route).status != 403 for method in methods):
            yield route


def store_data(server: Server, scale: Scale) -> None:
    with observe(server, "storing the costliest data", 1):
        for request in costliest_data.store_all(scale.data_divisor):
            send_until_answered(server, replace(request, is_ordinary=True), request.routes[0])


def test_hostile_tenant(options) -> None:
    scale = FULL if options.full else QUICK

    with Story("hostile-tenant") as story:
        server = Server(story, scale)
        server.push(server.hostile, 2000)
        table = worst_requests.list_routes()
        requests = list_requests(server, scale)
        uncovered = list(find_uncovered(server, list(table), requests))
        story.check("every route has a worst request", not uncovered, uncovered)

        print("CPU ms each  neighbour ms  peak MiB")
        routes = [route for route, callers in table.items() if callers != "admin"]
        send_fillers(server, routes)
        store_data(server, scale)
        valid_answers = []
        for request in requests:
            if re.search(options.only, f"{request.routes} {request.name}"):
                answers = flood(server, request, scale)
                valid_answers += answers if request.is_valid else []
        if not options.only:
            statuses = [answer.status for answer in valid_answers]
            story.check("the stored data reaches the limit of memory", any(answer.is_over_memory() for answer in valid_answers), statuses)
            story.check("most reads of it are answered", sum(status < 300 for status in statuses) > len(statuses) / 2, statuses)

        if options.full:
            # Now the routes also answer with all that the tenant has stored, which takes many times as long.
            send_fillers(server, routes)
        if re.search(options.only, "stalled uploads"):
            for method, target, body in [("PUT", "/prometheus/config/v1/rules", b"#" * (4 * MIB - 1)),
                                         ("POST", "/prometheus/api/v1/query", b"#" * (2 * MIB - 1)),
                                         ("POST", "/loki/api/v1/push", b" " * MIB),
                                         ("POST", "/ingest/lines?label=app=a", b"a line\n" * 30_000),
                                         ("POST", "/ingest/lines?label=app=b", worst_requests.zstd_of_one_byte(b"x", 16 * MIB))]:
                stall(server, method, target, body, scale.connections)

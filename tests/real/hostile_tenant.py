#!/usr/bin/env python3
"""One tenant sends the costliest requests to every route of a server with `memory.limit: 1GiB`.

The server must stay below that limit, take another tenant's pushes all the time, and name the limit of each refusal.
Times are printed and not judged. For figures, run a release build with --full.
"""

import argparse
import contextlib
import http.client
import itertools
import json
import os
import re
import socket
import subprocess
import sys
import threading
import time
import urllib.parse
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import worst_requests
from harness import Failed, Story
from worst_requests import JSON, MIB, WorstRequest

MEMORY_LIMIT = 1024 * MIB


class Server:
    """A server with the tenants `hostile` and `neighbour`."""

    def __init__(self, story: Story, push_bytes: int) -> None:
        self.admin = subprocess.run([story.ouro_path, "tokens", "generate"], capture_output=True, text=True).stdout.strip()
        settings = {"access": {"mode": "tokens", "tokens": {"root": {"file": str(story.write("admin", self.admin)), "admin": True}}},
                    "memory": {"limit": MEMORY_LIMIT}, "limits": {"deletion": True, "max_push_inflated": push_bytes}}
        self.ouro = story.ouro("--config", story.write("ouro.yaml", json.dumps(settings)))
        self.hostile = self.create_token("hostile")
        self.neighbour = self.create_token("neighbour")

    def create_token(self, tenant: str) -> str:
        body = json.dumps({"name": tenant, "tenants": [tenant], "rights": ["read", "write", "manage"]})
        return str(json.loads(self.call(self.admin, "POST", "/api/v1/ouro/tokens", body.encode())[1])["token"])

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

    def take_peak_bytes(self) -> int:
        """Returns the most memory that the process has held since the last call."""
        [kib] = re.findall(r"VmHWM:\s+(\d+)", self.read_proc("status"))
        Path(f"/proc/{self.ouro.child.process.pid}/clear_refs").write_text("5")
        return int(kib) << 10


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
    if peak > MEMORY_LIMIT:
        raise Failed(f"{name}: the server held {peak // MIB} MiB")


def send(server: Server, request: WorstRequest, route: str) -> int:
    target = re.sub(r"[{}*]", "", route) + "?" + urllib.parse.urlencode(request.query, safe="{}`,!~\\[]()")
    status, text = server.call(server.hostile, request.method, target, request.body, request.headers)
    is_busy = status in (429, 503) or (status == 504 and "(limits." in text)
    if request.refusal:
        is_right = is_busy or (400 <= status < 500 and request.refusal in text)
    else:
        is_right = status < 300 if request.is_ordinary else is_busy or status < 500
    if not is_right:
        raise Failed(f"{request.name}: {request.method} {route} answered {status}: {text[:300]}")
    return status


def flood(server: Server, request: WorstRequest, copies: int) -> None:
    routes = [request.routes[0]] * copies + request.routes[1:]
    label = f"{request.method} {request.routes[0]}: {request.name}" + (" (refused)" if request.refusal else "")
    with observe(server, label, len(routes)), ThreadPoolExecutor(min(len(routes), 64)) as pool:
        statuses = set(pool.map(lambda route: send(server, request, route), routes))
        if statuses <= {429, 503} and request.refusal:
            raise Failed(f"{label}: the server was always busy")


def send_fillers(server: Server, routes: list[str]) -> None:
    with observe(server, "every method of every route: filler", len(routes)):
        for route in routes:
            for method in server.call(server.admin, "OPTIONS", re.sub(r"[{}*]", "", route))[1].split(","):
                send(server, worst_requests.filler(route, method), route)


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


def main() -> None:
    parser = argparse.ArgumentParser(add_help=False)
    parser.add_argument("--full", action="store_true", help="the default limit for pushes, and more requests at once")
    parser.add_argument("--only", default="", help="only the requests whose route or name matches this regex")
    options, sys.argv[1:] = parser.parse_known_args()
    push_bytes, copies, connections, inhibitions = (100 * MIB, 8, 3000, 500) if options.full else (2 * MIB, 2, 50, 5)
    with Story("hostile-tenant", __doc__) as story:
        server = Server(story, push_bytes)
        server.push(server.hostile, 2000)
        routes = [route for route, callers in worst_requests.list_routes().items() if callers != "admin"]
        story.check("the table of routes was read", len(routes) > 90, routes)
        print("CPU ms each  neighbour ms  peak MiB")
        send_fillers(server, routes)
        for request in itertools.chain(worst_requests.queries(), worst_requests.documents(), worst_requests.alerting(inhibitions),
                                       worst_requests.pushes(push_bytes), worst_requests.span_pushes(push_bytes),
                                       worst_requests.trace_queries()):
            if unknown := set(request.routes) - set(routes):
                raise Failed(f"{request.name}: there is no route {unknown}")
            if re.search(options.only, f"{request.routes} {request.name}"):
                flood(server, request, copies)
        if options.full:
            # Now the routes also answer with all that the tenant has stored, which takes many times as long.
            send_fillers(server, routes)
        if re.search(options.only, "stalled uploads"):
            for method, target, body in [("PUT", "/prometheus/config/v1/rules", b"#" * (4 * MIB - 1)),
                                         ("POST", "/prometheus/api/v1/query", b"#" * (2 * MIB - 1)),
                                         ("POST", "/loki/api/v1/push", b" " * MIB),
                                         ("POST", "/ingest/lines?label=app=a", b"a line\n" * 30_000),
                                         ("POST", "/ingest/lines?label=app=b", worst_requests.zstd_of_one_byte(b"x", 16 * MIB))]:
                stall(server, method, target, body, connections)


if __name__ == "__main__":
    main()

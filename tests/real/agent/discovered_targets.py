"""Shows which targets a scraper has discovered: relabeling sends every scrape to one server, with the labels as parameters."""

import json
import sys
import threading
import time
import traceback
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from tests.real.agent.process import Agent
from tests.real.harness import Failed, Story, wait_for

Json = dict[str, Any]
Target = frozenset[tuple[str, str]]
# A target that was not scraped for this long has gone.
TARGET_SECONDS = 7


class TargetRecorder(ThreadingHTTPServer):
    """Also accepts the agent's samples, and serves `http_targets` at /targets."""

    request_queue_size = 256

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), ScrapeHandler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.scraped_at: dict[tuple[str, Target], float] = {}
        self.http_targets: list[Json] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request: object, client_address: object) -> None:
        """A scraper that ends drops its connections."""
        if not isinstance(sys.exception(), ConnectionError):
            traceback.print_exc()

    def scrape_configs(self, scraper: str, jobs: dict[str, Json]) -> list[Json]:
        rules = [
            {"action": "labelmap", "regex": "__meta_(?:kubernetes_)?(.+)", "replacement": "__param_$1"},
            {"action": "labelmap", "regex": "(job|instance)", "replacement": "__param_$1"},
            {"source_labels": ["__address__"], "target_label": "__param_address"},
            {"target_label": "__address__", "replacement": self.address},
        ]
        shared = {"scrape_interval": "3s", "metrics_path": f"/{scraper}", "relabel_configs": rules}
        return [{"job_name": name, **shared, **job} for name, job in jobs.items()]

    def write_config(self, story: Story, scraper: str, jobs: dict[str, Json]) -> Path:
        path: Path = story.write(f"{scraper}.yml", json.dumps({"scrape_configs": self.scrape_configs(scraper, jobs)}))
        return path

    def start_prometheus(self, story: Story, jobs: dict[str, Json], program: str | Path) -> None:
        config = self.write_config(story, "prometheus", jobs)
        story.start("prometheus", program, f"--config.file={config}", "--storage.tsdb.path=tsdb", "--web.listen-address=127.0.0.1:0")

    def start_agent(self, story: Story, jobs: dict[str, Json]) -> None:
        Agent(story, "--address", f"http://{self.address}", "--prometheus", self.write_config(story, "agent", jobs))

    def targets(self, scraper: str, job: str) -> set[Target]:
        oldest = time.monotonic() - TARGET_SECONDS
        scrapes = self.scraped_at.copy().items()
        return {target for (path, target), at in scrapes if path == f"/{scraper}" and at > oldest and ("job", job) in target}

    def compare(self, job: str, count: int, is_ignored: Callable[[str], object]) -> None:
        """Waits until Prometheus and the agent both have the same `count` targets."""

        def comparable(scraper: str) -> set[Target]:
            return {frozenset(label for label in target if not is_ignored(label[0])) for target in self.targets(scraper, job)}

        try:
            wait_for(job, lambda: len(comparable("agent")) == count and comparable("agent") == comparable("prometheus"))
        except Failed:
            raise Failed(f"{job}: expected {count} equal targets; {describe(comparable('agent'), comparable('prometheus'))}") from None
        print(f"  ok  {job}: {count} targets have the labels that Prometheus gives them", flush=True)


def describe(ours: set[Target], theirs: set[Target]) -> str:
    lines = [f"the agent has {len(ours)} and Prometheus {len(theirs)}"]
    for name, own, others in (("the agent", ours, theirs), ("Prometheus", theirs, ours)):
        for target in own - others:
            nearest = min(others, key=lambda other: len(other ^ target), default=frozenset())
            lines.append(f"{dict(target).get('address')}: only {name} has {sorted(target - nearest)}")
    return "\n".join(lines)


class ScrapeHandler(BaseHTTPRequestHandler):
    server: TargetRecorder
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        if url.path == "/targets":
            self.respond("application/json", json.dumps(self.server.http_targets))
        else:
            self.server.scraped_at[url.path, frozenset(parse_qsl(url.query))] = time.monotonic()
            self.respond("text/plain; version=0.0.4", "")

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.respond("text/plain", "")

    def respond(self, content_type: str, body: str) -> None:
        self.send_response(200)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, format: str, *args: object) -> None:
        pass

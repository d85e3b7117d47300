"""Imports from an endpoint for remote read that does not stream, while it gets late samples and retentions change."""

import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import ClassVar

from tests.real.harness import Ouro, Story, ask, request, wait_for
from tests.real.imports.command import DAY_MS, check_output, iso_time, run_command
from tests.real.queries.streamed import field, snappy
from tests.real.senders.pushes import encode_series

START = (int(time.time() * 1000) // DAY_MS - 3) * DAY_MS
END = START + 2 * DAY_MS
HEADERS = {"X-Scope-OrgID": "moved"}


class OldSystem(BaseHTTPRequestHandler):
    hours: ClassVar[list[int]] = [hour for hour in range(-5, 60) if hour != 40]

    def do_POST(self) -> None:
        """Also returns the samples outside of the requested range."""
        self.rfile.read(int(self.headers["Content-Length"]))
        samples = [(START // 1000 + 3600 * hour, 1) for hour in sorted(self.hours)]
        body = snappy(field(1, b"".join(encode_series({"__name__": "up", "job": job}, samples) for job in "ab")))

        is_allowed = self.headers["Authorization"] == "Basic bWU6b2xk" and self.headers["X-Scope-OrgID"] == "fake"
        self.send_response(200 if is_allowed else 401)
        self.end_headers()
        self.wfile.write(body if is_allowed else f"credential: {self.headers['Authorization']}".encode())

    def log_message(self, *_: object) -> None:
        pass


def count_stored(ouro: Ouro) -> int:
    return sum(entry["rows"] for entry in json.loads(request(f"{ouro.url}/catalog")[1]) if entry["name"].startswith("blocks/moved/"))


def check_url_sources(story: Story, ouro: Ouro) -> None:
    server = ThreadingHTTPServer(("127.0.0.1", 0), OldSystem)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    common = ["--remote-read", f"http://127.0.0.1:{server.server_port}", "--from", iso_time(START), "--to", iso_time(END),
              "--source-tenant", "fake", "--rename", "fake=moved", "--window", "24h"]
    login = ["--source-user", "me", "--source-token-file", story.write("password", "old\n")]
    settings = (story.folder / "ouro.toml").read_text()

    def check_import(what: str, samples: int) -> None:
        output = run_command(story, "import", ouro.url, *common, *login)
        counted = ask(f"{ouro.url}/prometheus/api/v1/query", {"query": "sum(count_over_time(up[9d]))"}, HEADERS)["result"]
        story.check(what, f"Ouro has {samples}\n" in output and counted[0]["value"][1] == str(samples), (output, counted))

    def restart(retention: str) -> None:
        story.write("ouro.toml", f"{settings}[tenants.moved.retention]\n{retention}")
        ouro.restart()

    output = run_command(story, "import", ouro.url, *common, code=1, env={"OURO_TOKEN": "secret"})
    check_output(story, "the source does not get Ouro's token", output, "credential: None")
    check_import("a remote read is cut to its window", 94)
    OldSystem.hours.append(40)
    check_import("a repeat finds late samples", 96)

    restart('shorter = [{metrics = \'up{job="a"}\', keep = "1h"}]')
    wait_for("the removal of expired samples", lambda: count_stored(ouro) <= 48)
    restart("")
    check_import("they are imported again after the retention was lifted", 96)

    # It ends soon after the tenth sample of each series.
    restart(f'metrics = "{int(time.time()) - START // 1000 - 9 * 3600 - 60}s"')
    check_import("expired samples are not counted", 76)
    server.shutdown()

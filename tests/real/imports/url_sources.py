"""Imports from a stand-in for Loki, and from an endpoint for remote read that does not stream."""

import json
import random
import re
import threading
import time
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from harness import Ouro, Story, ask
from imports.command import DAY_MS, check_output, delete_rows, iso_time, run_command
from queries.streamed import field, snappy
from senders.pushes import encode_series, push_line

START = (int(time.time() * 1000) // DAY_MS - 3) * DAY_MS
END = START + 2 * DAY_MS
# Three lines have each time, and pages end between them.
LINES = [((START + number // 3 * 1_800_000) * 1_000_000, f"line {number}") for number in range(288)]
PAGE_LINES = 10
HEADERS = {"X-Scope-OrgID": "moved"}


class OldSystem(BaseHTTPRequestHandler):
    rng = random.Random(1)

    def do_GET(self) -> None:
        url = urllib.parse.urlsplit(self.path)
        form = dict(urllib.parse.parse_qsl(url.query))
        result: object = []
        if url.path.endswith("/query_range"):
            lines = [line for line in LINES if int(form["start"]) <= line[0] < int(form["end"])]
            lines.sort(key=lambda line: (line[0], self.rng.random()))
            metadata = {"structuredMetadata": {"detected_level": "unknown"}}
            result = [{"stream": {"app": "web", "__stream_shard__": text[-1]}, "values": [[str(at), text, metadata]]}
                      for at, text in lines[:PAGE_LINES]]
        elif width := re.search(r"\[(\d+)ms\]", form.get("query", "")):
            result = [{"value": [0, str(sum(0 <= int(form["time"]) - at < int(width[1]) * 1_000_000 for at, _ in LINES))]}]
        self.answer(json.dumps({"data": {"result": result}, "limits": {"max_entries_limit_per_query": PAGE_LINES}}).encode())

    def do_POST(self) -> None:
        """Also returns the samples outside of the requested range."""
        self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(snappy(field(1, encode_series({"__name__": "up"}, [(START // 1000 + 3600 * hour, 1) for hour in range(-5, 60)]))))

    def answer(self, body: bytes) -> None:
        is_allowed = self.headers["Authorization"] == "Basic bWU6b2xk" and self.headers["X-Scope-OrgID"] == "fake"
        self.send_response(200 if is_allowed else 401)
        self.end_headers()
        self.wfile.write(body if is_allowed else f"credential: {self.headers['Authorization']}".encode())

    def log_message(self, *_: object) -> None:
        pass


def check_lines(story: Story, ouro: Ouro, when: str) -> None:
    form = {"query": '{service_name="web"}', "start": START // 1000, "end": END // 1000, "limit": 1000}
    streams = ask(f"{ouro.url}/loki/api/v1/query_range", form, HEADERS)["result"]
    found = sorted((int(at), text) for stream in streams for at, text in stream["values"])
    story.check(f"each line is returned once {when}", found == sorted(LINES), found[:5])
    form = {"query": 'sum(count_over_time({app="web"}[3d]))', "time": END // 1000}
    counted = ask(f"{ouro.url}/loki/api/v1/query", form, HEADERS)["result"]
    story.check("and counted once", counted[0]["value"][1] == "288", counted)


def check_url_sources(story: Story, ouro: Ouro) -> None:
    server = ThreadingHTTPServer(("127.0.0.1", 0), OldSystem)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}"
    common = ["--from", iso_time(START), "--to", iso_time(END), "--source-tenant", "fake", "--rename", "fake=moved"]
    login = ["--source-user", "me", "--source-token-file", story.write("password", "old\n")]
    run_import = lambda *args: run_command(story, "import", ouro.url, *common, *login, *args)

    output = run_command(story, "import", ouro.url, *common, "--remote-read", url, code=1, env={"OURO_TOKEN": "secret"})
    check_output(story, "the source does not get Ouro's token", output, "credential: None")
    check_output(story, "a remote read is cut to its window", run_import("--remote-read", url), "added 48;")

    push_line(ouro.url, HEADERS, {"app": "web"}, START // 1000, "line 0")
    check_output(story, "all lines are read", run_import("--loki", url, "--match", '{app="web"}'), "288 lines of 288", "added 288;")
    check_output(story, "the same lines are not added again", run_import("--loki", url, "--match", '{app=~".+"}'), "added 0;")
    check_lines(story, ouro, "beside a pushed copy")

    ouro.flush()
    delete_rows(f"{ouro.url}/loki/api/v1/delete", "moved", {"query": '{app="web"} |= "7"', "start": START // 1000})
    run_import("--loki", url, "--match", '{app="web"}')
    check_lines(story, ouro, "after some were deleted and all imported again")
    server.shutdown()

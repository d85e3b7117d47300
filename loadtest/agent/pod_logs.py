"""Measures how `ouro agent` reads the logs of 100 pods, beside rsyslog with imfile. Each runs on one core.

    python3 -m loadtest agent.pod_logs --bin target/release [--lines 2000000] [--seconds 20]

First a backlog is read as fast as possible, then 10,000 lines are written each second. The messages are JSON of about
216 bytes in the CRI format. The agent parses them, adds the labels of their pods from an API server, compresses them,
syncs them to its queue and pushes them for ten tenants. rsyslog forwards the unchanged lines over TCP. Both receivers
discard what they get. Exits with 1 if a line is missing or a target is missed.
"""

import argparse
import http.server
import json
import os
import random
import shutil
import socketserver
import subprocess
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from loadtest.server import LoadtestError, free_port, process_cpu_seconds

PODS = 100
STEADY_RATE = 10_000
WRITES_PER_SECOND = 50
MIN_PEAK_RATE = 300_000
MAX_STEADY_MIB = 28
RSYSLOG = """
global(workDirectory="{folder}")
module(load="imfile")
template(name="line" type="string" string="%rawmsg%\\n")
input(type="imfile" file="{folder}/pods/*/*/*.log" tag="pod")
action(type="omfwd" target="127.0.0.1" port="{port}" protocol="tcp" template="line")
"""


def pod(number: int) -> dict[str, dict[str, object]]:
    labels = {"app.kubernetes.io/name": f"web-{number % 20}", "team": "shop", "pod-template-hash": "5d9c7b8f6d"}
    return {"metadata": {"namespace": f"team-{number % 10}", "name": f"web-{number}", "uid": f"uid-{number}", "labels": labels},
            "spec": {"nodeName": "node-1", "containers": [{"name": "app", "image": "registry.example/shop/web:1.24.3"}]}}


class AgentPeers(http.server.BaseHTTPRequestHandler):
    """The API server, and the receiver of pushes."""

    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        body = json.dumps({"metadata": {"resourceVersion": "1"}, "items": [pod(number) for number in range(PODS)]}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        # A watch gets no event.
        if "watch=" not in self.path:
            self.wfile.write(body)

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


class LineCounter(socketserver.BaseRequestHandler):
    lines = 0

    def handle(self) -> None:
        while chunk := self.request.recv(1 << 20):
            LineCounter.lines += chunk.count(b"\n")


class PodLogs:
    def __init__(self, folder: Path) -> None:
        chance = random.Random(1)
        self.paths = [folder / f"pods/team-{number % 10}_web-{number}_uid-{number}/app/0.log" for number in range(PODS)]
        self.messages = [json.dumps({
            "level": chance.choice(["info", "info", "warn"]), "msg": "request finished", "method": chance.choice(["GET", "POST"]),
            "path": f"/api/v1/items/{chance.randrange(10**6)}", "status": chance.choice([200, 200, 404, 500]),
            "duration_ms": round(chance.random() * 300, 3), "trace_id": f"{chance.getrandbits(128):032x}",
            "client": f"10.1.{chance.randrange(256)}.{chance.randrange(256)}", "bytes": chance.randrange(10**5),
            "user": chance.randrange(10**6),
        }, separators=(",", ":")) for _ in range(50_000)]
        self.lines = 0
        for path in self.paths:
            path.parent.mkdir(parents=True)
            path.touch()

    def write(self, lines_per_pod: int) -> None:
        for path in self.paths:
            second = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime())
            numbers = range(self.lines, self.lines + lines_per_pod)
            text = "".join(f"{second}.{number:09}Z stdout F {self.messages[number % len(self.messages)]}\n" for number in numbers)
            with path.open("a") as file:
                file.write(text)
            self.lines += lines_per_pod


@dataclass
class Collector:
    process: subprocess.Popen[bytes]
    count_lines: Callable[[], int]

    def wait_for_lines(self, count: int) -> None:
        deadline = time.monotonic() + 120
        while self.count_lines() < count and time.monotonic() < deadline and self.process.poll() is None:
            time.sleep(0.1)
        if self.count_lines() != count:
            raise LoadtestError(f"{self.process.args!r} has delivered {self.count_lines()} of {count} lines")

    def peak_mib(self) -> float:
        return int(Path(f"/proc/{self.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


@dataclass
class Measurement:
    lines_per_second: float
    cpu_micros_per_line: float
    peak_mib: float


def serve(server: socketserver.ThreadingTCPServer | http.server.ThreadingHTTPServer) -> int:
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return int(server.server_address[1])


def start_on_one_core(folder: Path, *command: str | Path) -> subprocess.Popen[bytes]:
    with (folder / "output").open("wb") as output:
        return subprocess.Popen(["taskset", "--cpu-list", str(max(os.sched_getaffinity(0))), *command], stdout=output, stderr=output)


def count_sent_lines(listen: str) -> int:
    """Returns -1 until the agent listens."""
    try:
        with urllib.request.urlopen(f"http://{listen}/metrics", timeout=60) as response:
            return int(float(response.read().split(b"\nouro_agent_sent_lines_total ")[1].split()[0]))
    except OSError:
        return -1


def start_agent(program: Path, folder: Path) -> Collector:
    url = f"http://127.0.0.1:{serve(http.server.ThreadingHTTPServer(('127.0.0.1', 0), AgentPeers))}"
    off = dict.fromkeys(["cadvisor", "pod_state", "annotated_pods", "monitors"], False)
    kubernetes = {"node": "node-1", "api_server": url, "logs": {"path": str(folder / "pods"), "pod_labels": ["team"]}, **off}
    (folder / "agent.yaml").write_text(json.dumps({"address": url, "kubernetes": kubernetes}))
    listen = f"127.0.0.1:{free_port()}"
    command = ["agent", "--config", str(folder / "agent.yaml"), "--data", str(folder / "data"), "--listen", listen]
    return Collector(start_on_one_core(folder, program, *command), partial(count_sent_lines, listen))


def start_rsyslog(folder: Path) -> Collector:
    LineCounter.lines = 0
    port = serve(socketserver.ThreadingTCPServer(("127.0.0.1", 0), LineCounter))
    (folder / "rsyslog.conf").write_text(RSYSLOG.format(folder=folder, port=port))
    process = start_on_one_core(folder, "/usr/sbin/rsyslogd", "-n", "-f", folder / "rsyslog.conf", "-i", folder / "pid")
    return Collector(process, lambda: LineCounter.lines)


def write_steadily(logs: PodLogs, seconds: int) -> None:
    begun = time.monotonic()
    for step in range(seconds * WRITES_PER_SECOND):
        time.sleep(max(0, begun + step / WRITES_PER_SECOND - time.monotonic()))
        logs.write(STEADY_RATE // WRITES_PER_SECOND // PODS)


def measure(start: Callable[[Path], Collector], backlog_lines: int, steady_seconds: int) -> Measurement:
    """With a backlog, the start of the process counts too."""
    with tempfile.TemporaryDirectory() as folder:
        logs = PodLogs(Path(folder))
        logs.write(backlog_lines // PODS or 1)
        os.sync()
        begun, cpu_before = time.monotonic(), 0.0
        collector = start(Path(folder))
        try:
            if steady_seconds:
                collector.wait_for_lines(logs.lines)
                begun, cpu_before = time.monotonic(), process_cpu_seconds(collector.process.pid)
                write_steadily(logs, steady_seconds)
            collector.wait_for_lines(logs.lines)
            cpu = process_cpu_seconds(collector.process.pid) - cpu_before
            return Measurement(logs.lines / (time.monotonic() - begun), cpu / logs.lines * 1e6, collector.peak_mib())
        finally:
            collector.process.kill()
            collector.process.wait()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, required=True, help="folder of the program")
    parser.add_argument("--lines", type=int, default=2_000_000, help="of the backlog")
    parser.add_argument("--seconds", type=int, default=20, help="of the steady load")
    args = parser.parse_args()
    if not shutil.which("/usr/sbin/rsyslogd"):
        raise LoadtestError("rsyslog is not installed")
    results = {}
    collectors: dict[str, Callable[[Path], Collector]] = {"ouro": partial(start_agent, args.bin / "ouro"), "rsyslog": start_rsyslog}
    for load, lines, seconds in [("backlog", args.lines, 0), ("steady", 0, args.seconds)]:
        for name, start in collectors.items():
            result = results[name, load] = measure(start, lines, seconds)
            print(f"{load:8} {name:8} {result.lines_per_second:10,.0f} lines/s {result.cpu_micros_per_line:6.2f} CPU-µs a line "
                  f"{result.peak_mib:6.1f} MiB at most", flush=True)
    targets = {
        f"at least {MIN_PEAK_RATE:,} lines/s": results["ouro", "backlog"].lines_per_second >= MIN_PEAK_RATE,
        f"at most {MAX_STEADY_MIB} MiB at {STEADY_RATE:,} lines/s": results["ouro", "steady"].peak_mib <= MAX_STEADY_MIB,
        "less CPU than rsyslog": all(results["ouro", load].cpu_micros_per_line < results["rsyslog", load].cpu_micros_per_line
                                     for load in ["backlog", "steady"]),
    }
    if missed := [target for target, is_met in targets.items() if not is_met]:
        raise LoadtestError(f"missed: {'; '.join(missed)}")


if __name__ == "__main__":
    main()

"""Measures the views of a status page that one core serves, beside nginx with the same bytes. Needs wrk, nginx and two cores.

    python3 -m loadtest status_page target/release/ouro

The page has 90 days of made-up access lines. Each server is pinned to one core, and wrk to another.
"""

import argparse
import gzip
import json
import os
import random
import re
import subprocess
import tempfile
import time
import urllib.request
from contextlib import ExitStack
from pathlib import Path

from loadtest.ouro import Ouro
from loadtest.server import LoadtestError, Server, free_port

TENANT = "python"
PAGE = "/status/python"
APPLICATIONS = [f"site-{number}" for number in range(12)]
FILL_SECONDS = 600
DAY_SECONDS = 86_400
RULE = {
    "name": "downloads", "interval": "1d", "exact": True,
    "rules": [{"record": "downloads", "expr": 'sum by (project) (count_over_time({service_name="site-0"} | json [1d]))'}],
}


def make_day(rng: random.Random, start: int) -> list[list[str]]:
    """Has a line in each minute, because the state of a minute without one is unknown."""
    values = []
    for second in range(start, start + DAY_SECONDS, 60):
        line = {"method": "GET", "path": "/", "status": 500 if rng.random() < 0.001 else 200,
                "bytes": rng.randrange(10**6), "project": f"package-{int(rng.paretovariate(1))}"}
        values.append([str(second * 10**9), json.dumps(line)])
    return values


def push_history(ouro: Ouro) -> None:
    rng = random.Random(1)
    now = int(time.time())
    for day_start in range(now - 90 * DAY_SECONDS, now, DAY_SECONDS):
        streams = [{"stream": {"service_name": application}, "values": make_day(rng, day_start)} for application in APPLICATIONS]
        ouro.send("/loki/api/v1/push", json.dumps({"streams": streams}).encode())
    ouro.send("/loki/api/v1/rules/index", json.dumps(RULE).encode())
    ouro.send("/flush?wait=true", b"")


def publish_page(ouro: Ouro) -> None:
    daily = {"tenant": TENANT, "title": "Downloads", "metric": "downloads"}
    panels = [daily, daily | {"top": {"label": "project", "days": 30, "limit": 10}}]
    applications = [{"tenant": TENANT, "application": name, "name": name} for name in APPLICATIONS]
    definition = json.dumps({"title": "Python", "applications": applications, "panels": panels}).encode()

    deadline = time.monotonic() + FILL_SECONDS
    while time.monotonic() < deadline:
        ouro.send("/api/v1/ouro/status-pages/python", definition, "PUT")
        shown = json.loads(ouro.send(f"{PAGE}/status.json"))
        if all(one["coverage"] > 0.9 for one in shown["applications"]) and shown["panels"][1]["rows"]:
            return
        time.sleep(3)
    raise LoadtestError(f"the page has no figures after {FILL_SECONDS} s")


def start_nginx(ouro: Ouro, folder: Path) -> Server:
    with urllib.request.urlopen(urllib.request.Request(ouro.url + PAGE, headers={"Accept-Encoding": "gzip"})) as response:
        packed = response.read()
    plain = gzip.decompress(packed)
    print(f"the page has {len(plain):,} bytes, and {len(packed):,} with gzip")
    (folder / "status").mkdir()
    Path(f"{folder}{PAGE}").write_bytes(plain)
    Path(f"{folder}{PAGE}.gz").write_bytes(packed)

    port = free_port()
    (folder / "nginx.conf").write_text(f"""
        daemon off; master_process off; pid {folder}/nginx.pid; events {{}}
        http {{
            access_log off; sendfile on; tcp_nopush on; gzip_static on; open_file_cache max=10;
            server {{ listen 127.0.0.1:{port}; root {folder}; }}
        }}""")
    return Server(["nginx", "-e", "stderr", "-c", f"{folder}/nginx.conf"], port, folder / "nginx.log", ready=PAGE)


def measure(server: Server, headers: list[str], seconds: int, path: str = PAGE) -> str:
    command = ["wrk", "-t1", "-c64", f"-d{seconds}s", "--latency", *(f"-H{header}" for header in headers), server.url + path]
    cpu_before = server.cpu()
    output = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    found = re.search(r"^\s+99%\s+(\S+)\s+(\d+) requests", output, re.MULTILINE)
    if not found or "Non-2xx" in output or "Socket errors" in output:
        raise LoadtestError(f"requests failed:\n{output}")
    views = int(found[2])
    return f"{views / seconds:8,.0f} views/s  {(server.cpu() - cpu_before) / views * 1e6:5.0f} µs of CPU each  p99 {found[1]}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("ouro", type=Path)
    parser.add_argument("--seconds", type=int, default=5, help="of each measurement")
    args = parser.parse_args()
    cores = sorted(os.sched_getaffinity(0))

    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        os.sched_setaffinity(0, cores[:1])
        ouro = Ouro(args.ouro, folder / "data", TENANT)
        stack.callback(ouro.kill)
        push_history(ouro)
        publish_page(ouro)
        ouro.wait_until_idle()
        nginx = start_nginx(ouro, folder)
        stack.callback(nginx.kill)

        os.sched_setaffinity(0, cores[-1:])
        accepts = "Accept-Encoding: gzip, br, zstd"
        for case, headers in [("gzip", [accepts]), ("plain", []), ("gzip, new connections", [accepts, "Connection: close"])]:
            for name, server in [("ouro", ouro), ("nginx", nginx)]:
                print(f"{case:22} {name:6} {measure(server, headers, args.seconds)}", flush=True)


if __name__ == "__main__":
    main()

"""Measures how three queriers share queries that scan all lines, and what a slow or suspended one costs.

    python3 -m loadtest logs.slow_querier [--bin target/release] [--lines 1800000] [--runs 3]

Exits with 1 if an answer changes, or if a query takes more than twice as long as with healthy queriers.
"""

import argparse
import json
import os
import signal
import statistics
import subprocess
import sys
import threading
import time
import urllib.parse
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from loadtest.dev_cluster import DevCluster, send
from loadtest.server import LoadtestError, process_cpu_seconds

TENANT = "load-0"
RANGE_SECONDS = 600
# No index or column can answer this.
SCAN = '{service_name=~".+"} | line_format "{{ __line__ | upper }}" |= "-ABCD-"'
QUERIES = {"search": SCAN, "count": f"sum(count_over_time({SCAN} [1m]))"}
# How long the last querier is suspended after each `RUNNING_SECONDS`.
PAUSE_SECONDS = {"healthy": 0, "slow": 0.19, "suspended": 60}
RUNNING_SECONDS = 0.01
# Queriers avoid a slow peer for five seconds. Each run must meet it anew.
COOLDOWN_SECONDS = 6


@contextmanager
def slowed_down(pid: int, pause_seconds: float) -> Iterator[None]:
    is_over = threading.Event()

    def interrupt() -> None:
        while pause_seconds and not is_over.is_set():
            os.kill(pid, signal.SIGSTOP)
            is_over.wait(pause_seconds)
            os.kill(pid, signal.SIGCONT)
            time.sleep(RUNNING_SECONDS)

    thread = threading.Thread(target=interrupt)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def measure(cluster: DevCluster, title: str, url: str, runs: int) -> float:
    """Returns the longest median time, divided by that with healthy queriers."""
    pids = [pid for name, pid in cluster.pids.items() if name.startswith("querier")]
    expected = json.loads(send(url, TENANT))["data"]["result"]
    medians = []
    for state, pause_seconds in PAUSE_SECONDS.items():
        seconds = []
        before = [process_cpu_seconds(pid) for pid in pids]
        for _ in range(runs):
            time.sleep(COOLDOWN_SECONDS)
            with slowed_down(pids[-1], pause_seconds):
                begun = time.monotonic()
                found = json.loads(send(url, TENANT))["data"]["result"]
                seconds.append(time.monotonic() - begun)
            if not found or found != expected:
                raise LoadtestError(f"the answer of the {title} is empty or differs with a {state} querier")

        medians.append(statistics.median(seconds))
        cpu = ", ".join(f"{(process_cpu_seconds(pid) - used) / runs:.2f}" for pid, used in zip(pids, before, strict=True))
        print(f"| {title} | {state} | {medians[-1]:.2f} | {cpu} |", flush=True)
    return max(medians) / medians[0]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--bin", type=Path, default=Path("target/release"))
    parser.add_argument("--lines", type=int, default=1_800_000)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--base-port", type=int, default=21600)
    args = parser.parse_args()

    end = int(time.time())
    start = end - RANGE_SECONDS
    slowdowns = []
    with ExitStack() as stack:
        cluster = DevCluster(args.bin / "ouro", args.base_port, stack, "--queriers=3", "--ingesters=1", "--zones=1")
        options = [f"--target={cluster.push_url}", f"--start={start}", f"--end={end}", f"--rate={args.lines // RANGE_SECONDS}"]
        subprocess.run([args.bin / "loadtest", "backfill", *options], check=True, stdout=subprocess.DEVNULL)
        subprocess.run([cluster.ouro, "flush", "--address", cluster.query_url], check=True, stdout=subprocess.DEVNULL)
        cluster.wait_until_idle()

        print("| Query | Third querier | s | CPU s of each |\n|---|---|---|---|")
        for title, query in QUERIES.items():
            parameters = urllib.parse.urlencode({"query": query, "start": start, "end": end, "step": 60, "limit": 1000})
            slowdowns.append(measure(cluster, title, f"{cluster.query_url}/loki/api/v1/query_range?{parameters}", args.runs))
    sys.exit(0 if max(slowdowns) <= 2 else 1)


if __name__ == "__main__":
    main()

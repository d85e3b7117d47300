"""Measures how long requests wait when the leader of a shard with many series stops or crashes.

    python3 -m loadtest metrics.handover [--bin target/release] [--series 1000000] [--samples 10] [--signals TERM KILL]

Each signal has a new `ouro dev` cluster. The large tenant and some small ones push and query one sample at a time, while
the leader gets the signal. A pause is the time until a request has its complete answer, with retries. Small tenants
pause in a crash if that ingester led their shard too. Exits with 1 if a pause is above its limit.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from loadtest.dev_cluster import DevCluster, send
from loadtest.server import LoadtestError

LARGE_TENANT = "load-0"
TENANTS = [LARGE_TENANT, *(f"small-{number}" for number in range(5))]
MAX_PAUSE_SECONDS = {"TERM": 1, "KILL": 5}
# Longer than a stop may take.
PROBE_SECONDS = 30
PROBE_INTERVAL_SECONDS = 0.1


class ProbedCluster(DevCluster):
    def write(self, tenant: str) -> None:
        metric = {"name": "probe", "gauge": {"dataPoints": [{"timeUnixNano": str(time.time_ns()), "asDouble": 1}]}}
        send(f"{self.push_url}/otlp/v1/metrics", tenant, {"resourceMetrics": [{"scopeMetrics": [{"metrics": [metric]}]}]})

    def read(self, tenant: str) -> None:
        answer = send(f"{self.query_url}/prometheus/api/v1/query?query=probe&partial_response=false", tenant)
        if not json.loads(answer)["data"]["result"]:
            raise LoadtestError(f"the samples of {tenant} are missing")

    def find_busiest_leader(self) -> str:
        """Returns the leader of the shard of metrics with the longest log."""
        table = subprocess.check_output([str(self.ouro), "shards", "--address", self.query_url], text=True)
        rows = [line.split() for line in table.splitlines() if line.startswith("metrics")]
        return max(rows, key=lambda row: int(row[3]))[1]


def find_longest_pause(request: Callable[[str], None], tenant: str) -> float:
    longest = 0.0
    end = time.monotonic() + PROBE_SECONDS
    while (begun := time.monotonic()) < end:
        request(tenant)
        longest = max(longest, time.monotonic() - begun)
        time.sleep(PROBE_INTERVAL_SECONDS)
    return longest


def measure(args: argparse.Namespace, signal_name: str) -> bool:
    with ExitStack() as stack:
        cluster = ProbedCluster(args.bin / "ouro", args.base_port, stack)
        push = [args.bin / "loadtest", "history", "--target", cluster.push_url, "--tenant", LARGE_TENANT, "--series", args.series,
                "--targets", max(1, args.series // 1000), "--span", f"{args.samples - 1}m", "--step", "1m"]
        subprocess.run([str(word) for word in push], check=True, stdout=subprocess.DEVNULL)
        # The series arrived faster than scrapes would bring them, so a standby may be behind.
        cluster.wait_until_idle()
        for tenant in TENANTS:
            cluster.write(tenant)
            cluster.read(tenant)

        leader = cluster.find_busiest_leader()
        with ThreadPoolExecutor(2 * len(TENANTS)) as pool:
            writes = [pool.submit(find_longest_pause, cluster.write, tenant) for tenant in TENANTS]
            reads = [pool.submit(find_longest_pause, cluster.read, tenant) for tenant in TENANTS]
            os.kill(cluster.pids[leader], signal.Signals[f"SIG{signal_name}"])

    print(f"SIG{signal_name} with {args.series:,} series x {args.samples}, longest pause:")
    for tenant, write, read in zip(TENANTS, writes, reads, strict=True):
        print(f"  {tenant:8} writes {write.result():5.2f} s, reads {read.result():5.2f} s")
    return max(pause.result() for pause in writes + reads) <= MAX_PAUSE_SECONDS[signal_name]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--bin", type=Path, default=Path("target/release"))
    parser.add_argument("--series", type=int, default=1_000_000)
    parser.add_argument("--samples", type=int, default=10, help="of each series, a minute apart")
    parser.add_argument("--signals", nargs="+", choices=list(MAX_PAUSE_SECONDS), default=list(MAX_PAUSE_SECONDS))
    parser.add_argument("--base-port", type=int, default=21300)
    args = parser.parse_args()
    passed = [measure(args, name) for name in args.signals]
    sys.exit(0 if all(passed) else 1)


if __name__ == "__main__":
    main()

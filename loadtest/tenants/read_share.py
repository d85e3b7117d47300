#!/usr/bin/env python3
"""Measures how much of the same queries each ingester answers, before and after a cluster grows.

    loadtest/tenants/read_share.py [--ouro target/release/ouro] [--ingesters 12] [--tenants 500] [--rounds 10] [--max-share 0.334]

It starts three ingesters, and reads back the unflushed logs and metrics of every tenant, `--rounds` times. Then it adds
ingesters and does that again. The CPU time of an idle period is subtracted. Exits with 1 if a row is missing or doubled,
or if the mean or the busiest ingester takes more than `--max-share` of its former CPU time.
"""

import argparse
import signal
import statistics
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from server import LoadtestError
from tenants.spread import CONTROL_VOTERS, LocalCluster, TenantLoad, push_until_settled, send

IDLE_SECONDS = 20
# Shards drop the tenants that have left them, and encode the lines of those that have stopped sending.
SETTLE_SECONDS = 10


def read_cpu(cluster: LocalCluster) -> list[float]:
    return [cluster.read_metric(name, "process_cpu_seconds_total") for name in cluster.ingesters()]


def measure_reads(cluster: LocalCluster, load: TenantLoad, rounds: int) -> list[float]:
    """Returns the CPU seconds of each ingester."""
    push_until_settled(cluster, load)
    send(f"{cluster.urls['ingester-0']}/flush?wait=true", {})
    load.push_round()
    time.sleep(SETTLE_SECONDS)
    load.for_each_tenant(load.verify)

    before_idle = read_cpu(cluster)
    time.sleep(IDLE_SECONDS)
    before_reads = read_cpu(cluster)
    begun = time.monotonic()
    for _ in range(rounds):
        load.for_each_tenant(load.verify)
    idle_periods = (time.monotonic() - begun) / IDLE_SECONDS

    readings = zip(before_idle, before_reads, read_cpu(cluster))
    seconds = [last - middle - (middle - first) * idle_periods for first, middle, last in readings]
    print(f"| {len(seconds)} | {statistics.mean(seconds):.2f} | {max(seconds):.2f} |")
    return seconds


def run(cluster: LocalCluster, args: argparse.Namespace) -> None:
    for number in range(len(CONTROL_VOTERS)):
        cluster.start("ingester", number)
    cluster.start("distributor", 0)
    cluster.start("querier", 0)
    load = TenantLoad(cluster, args.tenants)
    print("| Ingesters | CPU s for reads, mean | of the busiest |\n|---|---|---|")
    few = measure_reads(cluster, load, args.rounds)

    for number in range(len(CONTROL_VOTERS), args.ingesters):
        cluster.start("ingester", number)
    many = measure_reads(cluster, load, args.rounds)

    shares = [statistics.mean(many) / statistics.mean(few), max(many) / max(few)]
    print(f"| share | {shares[0]:.2f} | {shares[1]:.2f} |")
    if max(shares) > args.max_share:
        raise LoadtestError(f"ingesters keep more than {args.max_share} of their reads")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ouro", default="target/release/ouro")
    parser.add_argument("--ingesters", type=int, default=12)
    parser.add_argument("--tenants", type=int, default=500)
    parser.add_argument("--rounds", type=int, default=10)
    parser.add_argument("--max-share", type=float, default=0.334)
    args = parser.parse_args()
    if args.ingesters <= len(CONTROL_VOTERS) or min(args.tenants, args.rounds) < 1:
        parser.error(f"--ingesters must be above {len(CONTROL_VOTERS)}, and --tenants and --rounds at least 1")
    # Exits through the stack, which ends the members.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        run(LocalCluster(args.ouro, folder, stack), args)


if __name__ == "__main__":
    main()

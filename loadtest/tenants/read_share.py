"""Measures how much of the same queries each ingester answers, before and after a cluster grows.

    python3 -m loadtest tenants.read_share [--ouro target/release/ouro] [--ingesters 12] [--tenants 500] [--rounds 1] [--max-share 0.334]

It starts three ingesters, and reads back the unflushed logs and metrics of every tenant, `--rounds` times. Then it adds
ingesters and does that again. Exits with 1 if a row is missing or doubled, or if the mean or the busiest ingester
serves more than `--max-share` of its former reads. CPU time depends on other work, so it is only reported: during the
queries, and during a pause of the same length after each round.
"""

import argparse
import signal
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from loadtest.server import LoadtestError
from loadtest.tenants.spread import CONTROL_VOTERS, LocalCluster, TenantLoad, push_until_settled, send

QUICK_GROWTH = {"ingester.placement.settle": "3s", "ingester.placement.readers_grace": "3s", "ingester.placement.moves": 12}
# Longer than these waits.
QUIET_SECONDS = 6
# Shards drop the tenants that have left them, and encode the lines of those that have stopped sending.
SETTLE_SECONDS = 8
READS = "ouro_head_reads_total"
CPU_SECONDS = "process_cpu_seconds_total"


@contextmanager
def add_increase(cluster: LocalCluster, series: str, totals: dict[str, float]) -> Iterator[None]:
    before = {name: cluster.read_metric(name, series) for name in totals}
    yield
    for name in totals:
        totals[name] += cluster.read_metric(name, series) - before[name]


def measure_reads(cluster: LocalCluster, load: TenantLoad, rounds: int) -> list[float]:
    """Returns the reads that each ingester has served."""
    push_until_settled(cluster, load, QUIET_SECONDS)
    send(f"{cluster.urls['ingester-0']}/flush?wait=true", {})
    load.push_round()
    time.sleep(SETTLE_SECONDS)
    load.for_each_tenant(load.verify)

    reads, busy, idle = (dict.fromkeys(cluster.ingesters(), 0.0) for _ in range(3))
    for _ in range(rounds):
        with add_increase(cluster, READS, reads), add_increase(cluster, CPU_SECONDS, busy):
            begun = time.monotonic()
            load.for_each_tenant(load.verify)
            seconds = time.monotonic() - begun
        with add_increase(cluster, CPU_SECONDS, idle):
            time.sleep(seconds)

    cells = [f"{statistics.mean(column.values()):.{digits}f} / {max(column.values()):.{digits}f}"
             for column, digits in [(reads, 0), (busy, 2), (idle, 2)]]
    print(f"| {len(reads)} | {' | '.join(cells)} |")
    return list(reads.values())


def run(cluster: LocalCluster, args: argparse.Namespace) -> None:
    cluster.ingester_settings = QUICK_GROWTH
    for number in range(len(CONTROL_VOTERS)):
        cluster.start("ingester", number)
    cluster.start("distributor", 0)
    cluster.start("querier", 0)
    load = TenantLoad(cluster, args.tenants)
    print("| Ingesters | reads, mean / most | CPU s during queries | during pauses |\n|---|---|---|---|")
    few = measure_reads(cluster, load, args.rounds)

    for number in range(len(CONTROL_VOTERS), args.ingesters):
        cluster.start("ingester", number)
    many = measure_reads(cluster, load, args.rounds)

    shares = [statistics.mean(many) / statistics.mean(few), max(many) / max(few)]
    print(f"| share | {shares[0]:.2f} / {shares[1]:.2f} | | |")
    if max(shares) > args.max_share:
        raise LoadtestError(f"ingesters keep more than {args.max_share} of their reads")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ouro", default="target/release/ouro")
    parser.add_argument("--ingesters", type=int, default=12)
    parser.add_argument("--tenants", type=int, default=500)
    parser.add_argument("--rounds", type=int, default=1)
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

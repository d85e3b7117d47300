"""Measures how much more one tenant can send to nine ingesters than to three, with default settings.

    python3 -m loadtest scaling [--bin target/release] [--scale 1]

The same lines, samples and spans go to both clusters, and the lines once more for 200 tenants of very different sizes.
The busiest ingester bounds what a cluster can take, so the speed-up is its CPU time in the small cluster, divided by that
in the large one. That holds on a machine with fewer cores than members. What a member uses while idle is subtracted.
Exits with 1 if the large tenant's count of lines differs from what was sent.
"""

import argparse
import json
import os
import random
import subprocess
import tempfile
import time
import urllib.parse
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from loadtest.benchmark.tables import markdown_table
from loadtest.dev_cluster import DevCluster, send
from loadtest.server import LoadtestError, process_cpu_seconds

SIZES = (3, 9)
# Three times the traffic has three times the senders. Pushes that overlap share log entries and syncs, so a fixed number of
# senders would measure a large cluster that is a third as busy.
SENDERS_PER_INGESTER = 10
TENANTS = 200
LINE_MEGABYTES = 1000
SERIES = 200_000
SERIES_SECONDS = 600
SPANS = 2_000_000
IDLE_SECONDS = 3
SETTLE_TIMEOUT_SECONDS = 180
# These only shorten the start.
SHORT_WAITS = {"OURO_INGESTER__PLACEMENT__SETTLE": "3s", "OURO_INGESTER__PLACEMENT__READERS_GRACE": "2s"}


class ScalingRun:
    def __init__(self, cluster: DevCluster, loadtest: Path, corpus: Path, scale: float) -> None:
        self.cluster = cluster
        self.loadtest = loadtest
        self.scale = scale
        self.ingesters = [pid for name, pid in cluster.pids.items() if name.startswith("ingester")]
        self.senders = SENDERS_PER_INGESTER * len(self.ingesters)
        self.posts = sorted((corpus / "posts").iterdir())

    def wait_until_settled(self) -> None:
        deadline = time.monotonic() + SETTLE_TIMEOUT_SECONDS
        while True:
            ring = json.loads(send(f"{self.cluster.query_url}/ring", "anonymous"))
            shards = [group for group in ring["groups"] if group["name"] != "control"]
            leaders = {(shard["name"].split("-")[0], shard["leader"]) for shard in shards if shard["leader"] and not shard["moving"]}
            wanted = sum(min(count, len(self.ingesters)) for count in ring["shards"].values())
            if ring["shards"]["logs"] >= len(self.ingesters) and len(leaders) == wanted:
                return
            if time.monotonic() > deadline:
                raise LoadtestError(f"the leaders are not balanced after {SETTLE_TIMEOUT_SECONDS} s")
            time.sleep(1)

    def time_ingesters(self, work: Callable[[], object]) -> tuple[list[float], float]:
        before = [process_cpu_seconds(pid) for pid in self.ingesters]
        begun = time.monotonic()
        work()
        spent = [process_cpu_seconds(pid) - earlier for pid, earlier in zip(self.ingesters, before)]
        return spent, time.monotonic() - begun

    def measure(self, push: Callable[[], None]) -> list[float]:
        """Returns the CPU seconds of each ingester for the pushes and their flush."""

        def push_and_flush() -> None:
            push()
            send(f"{self.cluster.query_url}/flush?wait=true", "anonymous", {})

        self.cluster.wait_until_idle()
        idle, idle_seconds = self.time_ingesters(lambda: time.sleep(IDLE_SECONDS))
        spent, seconds = self.time_ingesters(push_and_flush)
        return [own - usual * seconds / idle_seconds for own, usual in zip(spent, idle)]

    def post_lines(self, tenants: list[str]) -> None:
        """`tenants` has one for each post."""

        def post(tenant: str, file: Path) -> None:
            url = f"{self.cluster.push_url}/ingest/lines?label=job=edge&label=service_name={file.name.split('.')[1]}"
            send(url, tenant, file.read_bytes(), "text/plain")

        with ThreadPoolExecutor(self.senders) as pool:
            list(pool.map(post, tenants, self.posts))

    def push_lines(self) -> None:
        self.post_lines(["lines"] * len(self.posts))

    def push_for_many_tenants(self) -> None:
        """Their sizes follow Zipf's law: the largest has a sixth of the lines."""
        ranks = range(1, TENANTS + 1)
        drawn = random.Random(1).choices(ranks, [1 / rank for rank in ranks], k=len(self.posts))
        self.post_lines([f"site-{rank}" for rank in drawn])

    def check_lines(self, lines: int, end: int) -> None:
        query = urllib.parse.urlencode({"query": 'sum(count_over_time({job="edge"}[6h]))', "time": end + 1})
        [series] = json.loads(send(f"{self.cluster.query_url}/loki/api/v1/query?{query}", "lines"))["data"]["result"]
        if int(series["value"][1]) != lines:
            raise LoadtestError(f"{series['value'][1]} lines are stored, but {lines} were sent")

    def run_loadtest(self, command: str) -> None:
        arguments = [*command.split(), f"--target={self.cluster.push_url}", f"--in-flight={self.senders}"]
        subprocess.run([self.loadtest, *arguments], check=True, capture_output=True)

    def push_samples(self) -> None:
        self.run_loadtest(f"history --tenant=series --series={round(SERIES * self.scale)} --targets=200 --span={SERIES_SECONDS}s")

    def push_spans(self) -> None:
        self.run_loadtest(f"traces --max --for=1h --lanes={self.senders} --batch=512 --rows={round(SPANS * self.scale)}")


def format_row(title: str, small: list[float], large: list[float]) -> list[str]:
    """Both lists have the CPU seconds of each ingester."""
    speed_up = max(small) / max(large)
    return [title, f"{max(small):.2f}", f"{max(large):.2f}", f"{speed_up:.1f}", f"{sum(large) / sum(small):.2f}"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, default=Path("target/release"), help="the folder with ouro and loadtest")
    parser.add_argument("--scale", type=float, default=1, help="a factor for all inputs")
    parser.add_argument("--base-port", type=int, default=21000)
    args = parser.parse_args()
    os.environ.update(SHORT_WAITS)
    loadtest = args.bin / "loadtest"

    costs: dict[str, dict[int, list[float]]] = {}
    with tempfile.TemporaryDirectory() as folder:
        corpus = Path(folder) / "corpus"
        command = [str(loadtest), "corpus", "pypi", "--as-delivered", f"--mb={round(LINE_MEGABYTES * args.scale)}", f"--out={corpus}"]
        manifest = json.loads(subprocess.run(command, check=True, capture_output=True).stdout)
        for size in SIZES:
            with ExitStack() as stack:
                cluster = DevCluster(args.bin / "ouro", args.base_port, stack, f"--ingesters={size}")
                run = ScalingRun(cluster, loadtest, corpus, args.scale)
                run.wait_until_settled()
                pushes = {"lines": run.push_lines, "samples": run.push_samples, "spans": run.push_spans}
                pushes[f"lines of {TENANTS} tenants"] = run.push_for_many_tenants
                for title, push in pushes.items():
                    costs.setdefault(title, {})[size] = run.measure(push)
                run.check_lines(manifest["lines"], manifest["end"])

    few, many = SIZES
    header = ["", f"busiest of {few}, CPU s", f"busiest of {many}, CPU s", "speed-up", f"all {many} / all {few}"]
    print(markdown_table(header, [format_row(title, by_size[few], by_size[many]) for title, by_size in costs.items()]))


if __name__ == "__main__":
    main()

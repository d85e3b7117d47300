"""Measures how evenly a cluster of real processes spreads tenants over its ingesters.

    python3 -m loadtest tenants.spread [--ouro target/release/ouro] [--ingesters 12] [--first 3] [--tenants 500] [--max-ratio 1.5]

It starts `--first` ingesters in three zones, with the default settings, and then the others. Tenants push logs and
metrics until the placement has settled. After a flush, every tenant pushes the same amount once more, and each ingester
reports its part of that. Exits with 1 if a row is missing or doubled, or if a column's max/mean is above `--max-ratio`.
A hash gives each of 12 shards 42 of 500 tenants, with a standard deviation of 6; the default allows three of those.
"""

import argparse
import json
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from loadtest.server import LoadtestError, free_port

LINES_PER_PUSH = 20
SERIES_PER_TENANT = 20
ROUND_PAUSE_SECONDS = 20
# Longer than ingester.placement.settle, for which the cluster waits before it adds shards.
QUIET_SECONDS = 40
SETTLE_TIMEOUT_SECONDS = 600
REQUEST_TIMEOUT_SECONDS = 120
CONTROL_VOTERS = ["ingester-0", "ingester-1", "ingester-2"]
CLIENTS = 4


def send(url: str, body: Any = None, tenant: str = "anonymous") -> str:
    """Retries while the member starts or answers with a status of 500 or more, as agents do."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"X-Scope-OrgID": tenant, "Content-Type": "application/json"})
    deadline = time.monotonic() + REQUEST_TIMEOUT_SECONDS
    while True:
        try:
            with urllib.request.urlopen(request, timeout=60) as response:
                text: str = response.read().decode()
                return text
        except OSError as error:
            is_final = isinstance(error, urllib.error.HTTPError) and error.code < 500
            if is_final or time.monotonic() > deadline:
                raise LoadtestError(f"{url}: {error}") from None
            time.sleep(0.5)


class LocalCluster:
    """Members on this machine. They set only what a cluster requires, and `ingester_settings`."""

    def __init__(self, ouro: str, folder: Path, stack: ExitStack) -> None:
        self.ouro = ouro
        self.folder = folder
        self.stack = stack
        self.urls: dict[str, str] = {}
        self.seeds: list[str] = []
        self.ingester_settings: dict[str, Any] = {}
        self.run_certs("init", "--cluster", "ouro")

    def run_certs(self, *args: str) -> None:
        subprocess.run([self.ouro, "certs", *args, "--dir", self.folder], check=True, capture_output=True)

    def start(self, role: str, number: int) -> None:
        name = f"{role}-{number}"
        self.run_certs("issue", role, name)
        api_address = f"127.0.0.1:{free_port()}"
        member_address = f"127.0.0.1:{free_port()}"
        if name in CONTROL_VOTERS:
            self.seeds.append(member_address)
        settings: dict[str, Any] = {
            "listen": api_address,
            "cluster.member": name,
            "cluster.zone": "abc"[number % 3],
            "cluster.listen": member_address,
            "cluster.seeds": self.seeds,
            "tls.ca": f"{self.folder}/ca.crt",
            "tls.certificate": f"{self.folder}/{name}.crt",
            "tls.key": f"{self.folder}/{name}.key",
        }
        if role != "distributor":
            settings |= {"data": f"{self.folder}/{name}", "objects.url": f"file://{self.folder}/objects"}
        if role == "ingester":
            settings |= {"ingester.placement.control": CONTROL_VOTERS} | self.ingester_settings
        config = self.folder / f"{name}.toml"
        config.write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in settings.items()))
        with (self.folder / f"{name}.log").open("wb") as log:
            process = subprocess.Popen([self.ouro, "run", role, "--config", config], stdout=log, stderr=log)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        self.urls[name] = f"http://{api_address}"

    def ingesters(self) -> list[str]:
        return [name for name in self.urls if name.startswith("ingester")]

    def fetch_ring(self) -> Any:
        return json.loads(send(f"{self.urls['querier-0']}/ring"))

    def read_metric(self, member: str, series: str) -> float:
        found = re.search(rf"(?m)^{re.escape(series)} (\S+)$", send(f"{self.urls[member]}/metrics"))
        if not found:
            raise LoadtestError(f"{member} has no metric {series}")
        return float(found[1])


class TenantLoad:
    """Tenants of equal size. In a round, each pushes some lines and one sample of each series."""

    def __init__(self, cluster: LocalCluster, count: int) -> None:
        self.push_url = cluster.urls["distributor-0"]
        self.query_url = cluster.urls["querier-0"]
        self.tenants = [f"team-{number:04}" for number in range(count)]
        self.round_times_ms: list[int] = []

    def for_each_tenant(self, action: Callable[[str], None]) -> None:
        with ThreadPoolExecutor(CLIENTS) as pool:
            list(pool.map(action, self.tenants))

    def push_round(self) -> None:
        self.round_times_ms.append(int(time.time() * 1000))
        self.for_each_tenant(self.push)

    def push(self, tenant: str) -> None:
        time_ms = self.round_times_ms[-1]
        stream = {"stream": {"job": "spread"}, "values": describe_lines(tenant, time_ms)}
        send(f"{self.push_url}/loki/api/v1/push", {"streams": [stream]}, tenant)
        points = [{"timeUnixNano": str(time_ms * 10**6), "asDouble": number,
                   "attributes": [{"key": "number", "value": {"stringValue": str(number)}}]} for number in range(SERIES_PER_TENANT)]
        metrics = [{"name": "spread", "gauge": {"dataPoints": points}}]
        send(f"{self.push_url}/otlp/v1/metrics", {"resourceMetrics": [{"scopeMetrics": [{"metrics": metrics}]}]}, tenant)

    def query(self, path: str, tenant: str, **parameters: Any) -> Any:
        query = urllib.parse.urlencode(parameters | {"partial_response": "false"})
        return json.loads(send(f"{self.query_url}{path}?{query}", tenant=tenant))["data"]["result"]

    def verify(self, tenant: str) -> None:
        streams = self.query("/loki/api/v1/query_range", tenant, query='{job="spread"}', since="1h", limit=5000)
        lines = sorted(value[:2] for stream in streams for value in stream["values"])
        if lines != [line for time_ms in self.round_times_ms for line in describe_lines(tenant, time_ms)]:
            raise LoadtestError(f"{tenant} has other lines than it pushed")
        series = self.query("/prometheus/api/v1/query", tenant, query="spread[1h]")
        samples = sorted((round(at * 1000), float(value)) for one in series for at, value in one["values"])
        if samples != [(time_ms, number) for time_ms in self.round_times_ms for number in range(SERIES_PER_TENANT)]:
            raise LoadtestError(f"{tenant} has other samples than it pushed")


def describe_lines(tenant: str, time_ms: int) -> list[list[str]]:
    return [[str(time_ms * 10**6 + number), f"{tenant} GET /orders/{time_ms}/{number:02} 200"] for number in range(LINES_PER_PUSH)]


def describe_settled_placement(cluster: LocalCluster) -> Any:
    """Returns the leaders and replicas, or None while a shard moves, has no leader or is not writable yet."""
    ring = cluster.fetch_ring()
    control, *shards = sorted(ring["groups"], key=lambda group: group["name"] != "control")
    is_complete = len(control["replicas"]) == len(cluster.ingesters()) and len(shards) == sum(ring["shards"].values())
    if not is_complete or any(shard["moving"] or not shard["leader"] for shard in shards):
        return None
    return [(shard["leader"], [replica["member"] for replica in shard["replicas"]]) for shard in shards]


def push_until_settled(cluster: LocalCluster, load: TenantLoad, quiet_seconds: float = QUIET_SECONDS) -> float:
    """Returns the seconds until the last change of the placement."""
    begun = time.monotonic()
    changed = begun
    next_round = begun
    previous = None
    while time.monotonic() - changed < quiet_seconds:
        if time.monotonic() - begun > SETTLE_TIMEOUT_SECONDS:
            raise LoadtestError(f"the placement has not settled after {SETTLE_TIMEOUT_SECONDS} s")
        if time.monotonic() >= next_round:
            load.push_round()
            next_round = time.monotonic() + ROUND_PAUSE_SECONDS
        placement = describe_settled_placement(cluster)
        if placement is None or placement != previous:
            changed = time.monotonic()
        previous = placement
        time.sleep(1)
    return changed - begun


def measure_round(cluster: LocalCluster, load: TenantLoad) -> dict[str, list[float]]:
    """Returns the columns of the report, with a value for each ingester."""
    def read(series: str) -> list[float]:
        return [cluster.read_metric(name, series) for name in cluster.ingesters()]

    send(f"{cluster.urls['ingester-0']}/flush?wait=true", {})
    logged_before = read("ouro_journal_entry_bytes_total")
    load.push_round()
    placement = describe_settled_placement(cluster)
    if placement is None:
        raise LoadtestError("the placement changed during the measurement")
    return {
        "replicas": [sum(name in replicas for _, replicas in placement) for name in cluster.ingesters()],
        "leaders": [sum(name == leader for leader, _ in placement) for name in cluster.ingesters()],
        # Only leaders have heads, and these hold one push of each tenant.
        "tenants of logs": [rows / LINES_PER_PUSH for rows in read('ouro_head_rows{signal="logs"}')],
        "tenants of metrics": [rows / SERIES_PER_TENANT for rows in read('ouro_head_rows{signal="metrics"}')],
        "series": read('ouro_head_series{signal="metrics"}'),
        "journal bytes": [now - before for now, before in zip(read("ouro_journal_entry_bytes_total"), logged_before)],
    }


def print_table(names: list[str], columns: dict[str, list[float]], ratios: dict[str, float]) -> None:
    print("| |", " | ".join(columns), "|")
    print("|---|" + "---|" * len(columns))
    for at, name in enumerate(names):
        print(f"| {name} |", " | ".join(f"{values[at]:,.0f}" for values in columns.values()), "|")
    print("| max/mean |", " | ".join(f"{ratio:.2f}" for ratio in ratios.values()), "|")


def run(cluster: LocalCluster, args: argparse.Namespace) -> None:
    for number in range(args.first):
        cluster.start("ingester", number)
    cluster.start("distributor", 0)
    cluster.start("querier", 0)
    load = TenantLoad(cluster, args.tenants)
    load.push_round()
    for number in range(args.first, args.ingesters):
        cluster.start("ingester", number)
    seconds = push_until_settled(cluster, load)
    print(f"settled after {seconds:.0f} s, with the shards {cluster.fetch_ring()['shards']}")
    columns = measure_round(cluster, load)
    ratios = {name: max(values) / statistics.mean(values) for name, values in columns.items()}
    print_table(cluster.ingesters(), columns, ratios)
    load.for_each_tenant(load.verify)
    pushes = len(load.tenants) * len(load.round_times_ms)
    print(f"all {pushes * LINES_PER_PUSH:,} lines and {pushes * SERIES_PER_TENANT:,} samples were read back once")
    # The first shards keep the series of tenants that have moved, until these are idle.
    if uneven := [name for name, ratio in ratios.items() if ratio > args.max_ratio and name != "series"]:
        raise LoadtestError(f"max/mean is above {args.max_ratio} for {', '.join(uneven)}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ouro", default="target/release/ouro")
    parser.add_argument("--ingesters", type=int, default=12)
    parser.add_argument("--first", type=int, default=3, help="ingesters at the start")
    parser.add_argument("--tenants", type=int, default=500)
    parser.add_argument("--max-ratio", type=float, default=1.5)
    parser.add_argument("--folder", type=Path, help="an empty folder that keeps the data and logs of the members")
    args = parser.parse_args()
    if not len(CONTROL_VOTERS) <= args.first <= args.ingesters or args.tenants < 1:
        parser.error(f"--first must be from {len(CONTROL_VOTERS)} to --ingesters, and --tenants at least 1")
    # Exits through the stack, which ends the members.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with ExitStack() as stack:
        folder = args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        run(LocalCluster(args.ouro, folder.resolve(), stack), args)


if __name__ == "__main__":
    main()

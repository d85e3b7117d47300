"""Measures what the small PromQL queries of a dashboard of hosts cost, for one tenant and for several.

    python3 -m loadtest metrics.small_queries BINARY [BINARY…] [--hosts 20] [--runs 50]

Each program gets the same samples for the tenants `a` and `b`. The programs take turns. Each cell has the median CPU
milliseconds of a query, and the mean number of context switches. Exits with 1 if empty tenants change a value.
"""

import argparse
import json
import statistics
import sys
import tempfile
import time
import urllib.parse
from contextlib import ExitStack
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from loadtest.ouro import Ouro

SCRAPES = 60
SCRAPE_SECONDS = 30
MODES = ["idle", "user", "system", "iowait"]
CORES = 8
QUERIES = {
    "one series": 'cpu_total{host="h0",core="0",mode="user"}',
    "one host": 'sum by (mode) (rate(cpu_total{host=~"h0|none"}[2m]))',
    "share of a host": 'sum(rate(cpu_total{host="h0",mode="idle"}[2m])) / sum(rate(cpu_total{host="h0"}[2m]))',
    "sum of rates": "sum(rate(cpu_total[2m]))",
    "by tenant": "sum by (__tenant_id__) (rate(cpu_total[2m]))",
}
TENANTS = {"a": "a", "a|empty": "a|empty", "a|b": "a|b", "a|99 empty": "|".join(["a", *(f"e{n}" for n in range(99))])}


def encode_host(host: int, end: int) -> bytes:
    """Returns all samples of a host as a request of OTLP."""
    points = []
    for core in range(CORES):
        for rate, mode in enumerate(MODES, 1):
            labels = {"host": f"h{host}", "core": str(core), "mode": mode}
            attributes = [{"key": key, "value": {"stringValue": value}} for key, value in labels.items()]
            for scrape in range(SCRAPES):
                second = end - (SCRAPES - 1 - scrape) * SCRAPE_SECONDS
                points.append({"attributes": attributes, "timeUnixNano": str(second * 10**9), "asDouble": scrape * rate})
    metric = {"name": "cpu_total", "gauge": {"dataPoints": points}}
    return json.dumps({"resourceMetrics": [{"scopeMetrics": [{"metrics": [metric]}]}]}).encode()


def count_switches(server: Ouro) -> int:
    """Returns how often the living threads of a server have given up their core."""
    total = 0
    for status in Path(f"/proc/{server.process.pid}/task").glob("*/status"):
        try:
            total += int(status.read_text().split("\nvoluntary_ctxt_switches:")[1].split()[0])
        except OSError:
            continue
    return total


def measure(server: Ouro, tenants: str, query: str, end: int, runs: int) -> tuple[str, list[Any]]:
    """Returns the cell of a query, and the values of its result."""
    parameters = {"query": query, "start": end - (SCRAPES - 5) * SCRAPE_SECONDS, "end": end, "step": SCRAPE_SECONDS}
    path = "/prometheus/api/v1/query_range?" + urllib.parse.urlencode(parameters)
    connection = HTTPConnection(server.url.removeprefix("http://"))

    def ask() -> bytes:
        connection.request("GET", path, headers={"X-Scope-OrgID": tenants, "Cache-Control": "no-store"})
        return connection.getresponse().read()

    result = json.loads(ask())["data"]["result"]
    costs = []
    switches = count_switches(server)
    for _ in range(runs):
        before = server.cpu()
        ask()
        costs.append(server.cpu() - before)
    switches = count_switches(server) - switches
    connection.close()

    values = [round(float(value), 6) for series in result for _, value in series["values"]]
    return f"{statistics.median(costs) * 1e3:.2f} ms, {switches / runs:.0f}", values


def print_table(state: str, servers: list[Ouro], end: int, runs: int) -> bool:
    """Returns whether all results with empty tenants are those of `a`."""
    print(f"\n{state:<16}{'program':>8}" + "".join(f"{name:>18}" for name in TENANTS))
    is_right = True
    for name, query in QUERIES.items():
        for number, server in enumerate(servers, 1):
            cells = {column: measure(server, tenants, query, end, runs) for column, tenants in TENANTS.items()}
            expected = cells["a"][1]
            agrees = bool(expected) and all(values == expected for column, (_, values) in cells.items() if "empty" in column)
            is_right &= agrees
            print(f"{name:<16}{number:>8}" + "".join(f"{cell:>18}" for cell, _ in cells.values()) + ("" if agrees else "  WRONG"))
    return is_right


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", nargs="+", type=Path)
    parser.add_argument("--hosts", type=int, default=20)
    parser.add_argument("--runs", type=int, default=50)
    args = parser.parse_args()

    end = int(time.time())
    with tempfile.TemporaryDirectory() as scratch, ExitStack() as running:
        servers = []
        for number, binary in enumerate(args.binaries):
            servers.append(Ouro(binary, f"{scratch}/{number}"))
            running.callback(servers[-1].kill)
        for host in range(args.hosts):
            body = encode_host(host, end)
            for server in servers:
                for tenant in ["a", "b"]:
                    server.headers["X-Scope-OrgID"] = tenant
                    server.send("/otlp/v1/metrics", body)

        is_right = print_table("in heads", servers, end, args.runs)
        for server in servers:
            server.send("/flush?wait=true", b"")
        is_right &= print_table("flushed", servers, end, args.runs)
    return 0 if is_right else 1


if __name__ == "__main__":
    sys.exit(main())

"""Measures the evaluation of many tenants' rules by Ouro and by Prometheus, at the same time and on one core each.

    python3 -m loadtest alerting.rules [--ouro target/release/ouro] [--tenants 1000] [--interval 60] [--rounds 2] [--saved]

A tenant has 20 counters and one group of 10 recording and 10 alerting rules, of which one fires. Prometheus tells tenants
apart by a label. All samples are pushed in advance, so CPU time is that of rules alone. One interval is for warming up.
With `--saved`, Ouro gets the rules through its API and not from files.
Lag is the time from the scheduled start of a group to its end. Ouro's 99th percentile is the bound of a histogram's bucket;
Prometheus's lags are those of the last round.
Exits with 1 if a rule fails or a result is missing.
"""

import argparse
import dataclasses
import json
import os
import re
import shutil
import statistics
import tempfile
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from loadtest.server import LoadtestError, Server, free_port
from tests.real.senders.pushes import encode_series, push_series

SERVICES = 5
SCRAPE_SECONDS = 15
# Samples are pushed for this time ahead. Ouro accepts ten minutes (`limits.creation_grace`).
MAX_RUN_SECONDS = 540
SETUP_SECONDS = 60
# Evaluated groups, missed groups and failed rules.
COUNTERS = {
    "Ouro": ["ouro_rule_groups_evaluated_total", "ouro_rule_groups_missed_total", "ouro_rule_failures_total"],
    "Prometheus": ["prometheus_rule_group_duration_seconds_count", "prometheus_rule_group_iterations_missed_total",
                   "prometheus_rule_evaluation_failures_total"],
}


@dataclasses.dataclass
class Measurement:
    """The text of /metrics at both ends of the measured time, and the CPU seconds in between."""

    before: str
    after: str
    cpu: float

    def increase(self, name: str) -> float:
        before, after = (sum(map(float, re.findall(rf"(?m)^{name}(?:\{{.*\}})? (\S+)$", text))) for text in (self.before, self.after))
        return after - before

    def by_group(self, name: str) -> dict[str, float]:
        return {group: float(value) for group, value in re.findall(rf'(?m)^{name}\{{.*;(.*)"\}} (\S+)$', self.after)}


def write_rules(folder: Path, tenant: str, interval: int) -> None:
    rules: list[dict[str, Any]] = []
    for service in range(SERVICES):
        own = f'team="{tenant}",service="{service}"'
        alert = {"annotations": {"summary": "{{ $labels.service }} is at {{ $value | humanize }}"}}
        rules += [
            {"record": "service:requests:rate5m", "expr": f"sum by (team, service) (rate(requests_total{{{own}}}[5m]))"},
            {"record": "service:errors:rate5m", "expr": f'sum by (team, service) (rate(requests_total{{{own},status=~"5.."}}[5m]))'},
            alert | {"alert": "ManyErrors", "expr": f"service:errors:rate5m{{{own}}} / service:requests:rate5m{{{own}}} > 0.05"},
            alert | {"alert": "IdlePod", "expr": f"sum by (team, service, pod) (increase(requests_total{{{own}}}[5m])) == 0", "for": "5m"},
        ]
    (folder / tenant).mkdir(parents=True)
    (folder / tenant / "rules.yaml").write_text(json.dumps({"groups": [{"name": tenant, "interval": f"{interval}s", "rules": rules}]}))


def save_rules(server: Server, folder: Path, tenant: str) -> None:
    [group] = json.loads((folder / tenant / "rules.yaml").read_text())["groups"]
    server.headers["X-Scope-OrgID"] = tenant
    server.send("/prometheus/config/v1/rules/load", json.dumps(group).encode())


def encode_counters(tenant: str, times: range) -> list[bytes]:
    return [encode_series({"__name__": "requests_total", "team": tenant, "service": str(service), "pod": pod, "status": status},
                          [(at, (at - times.start) * rate) for at in times])
            for service in range(SERVICES) for pod in "ab" for status, rate in [("200", 100), ("500", 1 if service else 10)]]


def start_servers(ouro: str, folder: Path, is_saved: bool, stack: ExitStack) -> dict[str, Server]:
    cores = iter(sorted(os.sched_getaffinity(0)))

    def start(program: str, config_flag: str, config: Any, listen_flag: str, ready: str, *args: str) -> Server:
        port, file = free_port(), folder / f"{Path(program).name}.yaml"
        file.write_text(json.dumps(config))
        command = ["taskset", "-c", str(next(cores)), program, f"{config_flag}={file}", f"{listen_flag}=127.0.0.1:{port}", *args]
        server = Server(command, port, file.with_suffix(".log"), ready)
        stack.callback(server.kill)
        return server

    files = [str(file) for file in folder.glob("rules/*/*")]
    settings = {"data": f"{folder}/data", "ruler": {} if is_saved else {"folder": f"{folder}/rules"}}
    return {
        "Ouro": start(ouro, "--config", settings, "--listen", "/ready"),
        "Prometheus": start("prometheus", "--config.file", {"rule_files": files}, "--web.listen-address", "/-/ready",
                            f"--storage.tsdb.path={folder}/tsdb", "--web.enable-remote-write-receiver"),
    }


def measure(server: Server, seconds: int) -> Measurement:
    before, cpu = server.send("/metrics").decode(), server.cpu()
    time.sleep(seconds)
    cpu = server.cpu() - cpu
    return Measurement(before, server.send("/metrics").decode(), cpu)


def query(server: Server, prefix: str, expression: str) -> Any:
    return json.loads(server.send(f"{prefix}/api/v1/query?query={urllib.parse.quote(expression)}"))["data"]["result"]


def ouro_lag(measured: Measurement) -> tuple[float, float]:
    """Returns the mean and the 99th percentile."""
    name = "ouro_rule_group_lag_seconds"
    count = max(measured.increase(f"{name}_count"), 1)
    bounds = re.findall(rf'(?m)^{name}_bucket\{{le="([\d.]+)"', measured.after)
    enough = (bound for bound in bounds if measured.increase(re.escape(f'{name}_bucket{{le="{bound}"}}')) >= 0.99 * count)
    return measured.increase(f"{name}_sum") / count, float(next(enough, "inf"))


def prometheus_lag(server: Server, measured: Measurement, interval: int) -> tuple[float, float]:
    """Each group has its own offset in the interval, which the times of its recorded samples show."""
    starts = measured.by_group("prometheus_rule_group_last_evaluation_timestamp_seconds")
    durations = measured.by_group("prometheus_rule_group_last_duration_seconds")
    scheduled = {row["metric"]["team"]: float(row["value"][1]) for row in query(server, "", "timestamp(service:requests:rate5m)")}
    lags = [(starts[group] - at) % interval + durations[group] for group, at in scheduled.items()]
    return statistics.mean(lags), statistics.quantiles(lags, n=100)[-1]


def report(name: str, server: Server, measured: Measurement, tenants: list[str], interval: int, rounds: int) -> bool:
    """Prints a row of the table. Returns whether all rules have worked."""
    evaluated, missed, failed = map(measured.increase, COUNTERS[name])
    peak, firing = server.memory("VmHWM"), 0
    prefix = "/prometheus" if name == "Ouro" else ""
    mean_lag, high_lag = ouro_lag(measured) if name == "Ouro" else prometheus_lag(server, measured, interval)
    for tenant in tenants:
        server.headers["X-Scope-OrgID"] = tenant
        firing += len(query(server, prefix, f'ALERTS{{team="{tenant}",alertstate="firing"}}'))
    print(f"| {name} | {measured.cpu / interval / rounds:.1%} | {peak:.0f} | {mean_lag * 1e3:.0f} | {high_lag * 1e3:.0f} "
          f"| {evaluated:.0f} | {missed:.0f} | {failed:.0f} | {firing} |")
    return evaluated > 0 and failed == 0 and firing == len(tenants)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--ouro", default="target/release/ouro")
    parser.add_argument("--tenants", type=int, default=1000)
    parser.add_argument("--interval", type=int, default=60, help="seconds between evaluations")
    parser.add_argument("--rounds", type=int, default=2, help="measured intervals")
    parser.add_argument("--saved", action="store_true", help="save the rules through Ouro's API")
    args = parser.parse_args()
    seconds = SETUP_SECONDS + (args.rounds + 1) * args.interval
    if seconds > MAX_RUN_SECONDS:
        parser.error(f"the run would take {seconds} s; the limit is {MAX_RUN_SECONDS} s")
    if len(os.sched_getaffinity(0)) < 2 or not all(map(shutil.which, [args.ouro, "prometheus", "taskset"])):
        raise LoadtestError(f"needs two cores, {args.ouro}, prometheus and taskset")
    tenants = [f"team-{number}" for number in range(args.tenants)]
    scratch = Path(tempfile.mkdtemp())
    with ExitStack() as stack, ThreadPoolExecutor() as pool:
        for tenant in tenants:
            write_rules(scratch / "rules", tenant, args.interval)
        servers = start_servers(args.ouro, scratch, args.saved, stack)
        times = range(int(time.time()) - 300, int(time.time()) + seconds, SCRAPE_SECONDS)

        def push(tenant: str) -> None:
            series = encode_counters(tenant, times)
            for server in servers.values():
                push_series(server.url, {"X-Scope-OrgID": tenant}, series)

        list(pool.map(push, tenants))
        for tenant in tenants if args.saved else []:
            save_rules(servers["Ouro"], scratch / "rules", tenant)
        time.sleep(args.interval)
        results = list(pool.map(lambda server: measure(server, args.rounds * args.interval), servers.values()))
        print("| System | CPU of a core | Peak MiB | Mean lag, ms | p99 | Groups | Missed | Failed rules | Firing |\n" + "|---" * 9 + "|")
        worked = [report(name, server, measured, tenants, args.interval, args.rounds)
                  for (name, server), measured in zip(servers.items(), results)]
    if not all(worked):
        raise LoadtestError(f"rules failed or alerts are missing: see the logs in {scratch}")
    shutil.rmtree(scratch)


if __name__ == "__main__":
    main()

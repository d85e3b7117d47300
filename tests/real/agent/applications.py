"""StatsD clients, Traefik and OpenTelemetry's SDK send to the agent, and its host metrics must equal node exporter's.

Traefik comes from conda-forge. Without micromamba, that part is skipped.
"""

import re
import shutil
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.real.agent.process import Agent
from tests.real.harness import TARGET, Ouro, Story, ask, exclusive, free_ports, install, near, request, virtual_environment, wait_for
from tests.real.marks import mark
from tests.real.senders.otlp import REQUIREMENTS, SPAN_PROTOCOLS, check_answers, check_spans, send_spans

pytestmark = mark.agent_applications

SERVICE = Path(__file__).parents[1] / "service"
TENANT = "applications"
SETTINGS = """
address: {address}
tenant: applications
labels: {{cluster: test}}
statsd: {{listen: "127.0.0.1:{statsd}", socket: statsd.sock, interval: 500ms, expire_after: 8s}}
otlp: {{listen: "127.0.0.1:{http}", grpc_listen: "127.0.0.1:{grpc}", trust_tenant_header: true}}
host_metrics: {{interval: 500ms, instance: here, exclude_mount_points: "{mounts}", systemd: false, textfile: {{directory: "{folder}"}}}}
"""
TEXT_FILES = {
    "backup.prom": '# TYPE node_backup histogram\nnode_backup_bucket{le="1.0"} 1\nnode_backup_bucket{le="+Inf"} 2\n'
                   'node_backup_sum 3.5\nnode_backup_count 2\nnode_updates{origin="a b"} 4\n',
    "empty.prom": "",
    "timed.prom": "node_timed 1 1700000000000\n",
    "unfinished.prom": "node_finished 1\nnode_unfinished 1",
}
ROUTES = """
http:
  routers: {{shop: {{rule: "Path(`/ready`)", service: shop}}}}
  services: {{shop: {{loadBalancer: {{servers: [{{url: "{address}"}}]}}}}}}
"""
# Debian's build has other defaults. Other tests mount and unmount below /run, /tmp and /var.
EXCLUDED_MOUNTS = "^/(dev|proc|run|sys|tmp|var|mnt|.*/target)($|/)"
COLLECTORS = ("arp conntrack cpu diskstats entropy filefd filesystem loadavg mdadm meminfo netclass netdev netstat os pressure "
              "schedstat sockstat softnet stat textfile time timex uname vmstat").split()
NOT_IN_AGENT = re.compile(
    r"node_(exporter_|scrape_|nf_conntrack_stat_|os_(version|support)|cpu_(core|package|isolated)"
    r"|disk_(ata|device_mapper|filesystem)|network_(.*_assign_type|carrier_(up|down)_|device_id|iface_link|net_dev_group))")
# Added by later versions of node exporter than Debian 12's.
NEWER = re.compile(r"node_(scrape_|netstat_TcpExt_TCP(OFOQueue|RcvQDrop)|pressure_irq_|md_(degraded|raid_disks))")
# Values that rise and fall, and sizes that must be equal.
VARYING = re.compile(r"node_(load|procs_|memory_|sockstat_|filefd_allocated|disk_io_now|entropy_avail|arp_|nf_conntrack_entries$"
                     r"|timex_(offset|maxerror|estimated|frequency)|netstat_Tcp_CurrEstab|filesystem_(avail|free|files_free))")
STEADY = re.compile(r"node_memory_(MemTotal|SwapTotal|Hugepagesize|VmallocTotal)")

Series = tuple[tuple[str, str], ...]


def query(ouro: Ouro, text: str) -> list[dict[str, Any]]:
    result: list[dict[str, Any]] = ask(f"{ouro.url}/prometheus/api/v1/query", {"query": text}, {"X-Scope-OrgID": TENANT})["result"]
    return result


def expect(story: Story, ouro: Ouro, text: str, least: float, most: float | None = None) -> None:
    """Waits until the query has one value, within the bounds."""
    most = least if most is None else most
    values: list[float] = []

    def holds() -> bool:
        values[:] = [float(series["value"][1]) for series in query(ouro, text)]
        return len(values) == 1 and least <= values[0] <= most

    try:
        wait_for(text, holds, 30)
    finally:
        story.check(f"{text} is {values}", len(values) == 1 and least <= values[0] <= most, f"wanted {least} to {most}")


def check_statsd(story: Story, ouro: Ouro, agent: Agent, python: Path, port: int) -> None:
    subprocess.run([python, "-B", SERVICE / "statsd_sender.py", str(port), story.folder / "statsd.sock"], check=True, timeout=60)
    expect(story, ouro, 'max_over_time(shop_requests{view="cart",job="statsd",cluster="test"}[5m])', 1000)
    expect(story, ouro, "histogram_count(last_over_time(shop_db_queries[5m]))", 1000)
    for quantile, queries in [(0.5, 4), (0.95, 120)]:
        expect(story, ouro, f"histogram_quantile({quantile}, sum by (view) (rate(shop_db_queries[5m])))", queries / 1.09, queries * 1.09)
    expect(story, ouro, "histogram_avg(rate(shop_db_queries[5m]))", 15.599, 15.601)
    expect(story, ouro, "histogram_sum(last_over_time(shop_cart_items[5m]))", 3)
    expect(story, ouro, "histogram_sum(last_over_time(shop_render[5m]))", 0.25)
    expect(story, ouro, "last_over_time(db_up[5m])", 2)
    expect(story, ouro, "last_over_time(legacy_temperature[5m])", -3)
    expect(story, ouro, "max_over_time(legacy_users[5m])", 2)
    expect(story, ouro, "increase(legacy_rare_event[5m])", 1, 1.5)
    losses = [(loss["reason"], loss["rows"]) for loss in agent.status()["losses"]]
    story.check("only the event is lost", losses == [("statsd_event", 1)], losses)


def install_traefik() -> Path | None:
    program: Path = TARGET / "traefik/bin/traefik"
    with exclusive("traefik"):
        if not program.exists() and shutil.which("micromamba"):
            command = ["micromamba", "create", "--yes", "--quiet", f"--prefix={program.parents[1]}", "--channel=conda-forge", "traefik"]
            subprocess.run(command, check=True)
    return program if program.exists() else None


def check_traefik(story: Story, ouro: Ouro, program: Path, statsd_port: int) -> None:
    [port] = free_ports(1)
    routes = story.write("routes.yaml", ROUTES.format(address=ouro.url))
    traefik = story.start("traefik", program, "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false",
                          f"--entrypoints.web.address=127.0.0.1:{port}", f"--providers.file.filename={routes}",
                          f"--metrics.datadog.address=127.0.0.1:{statsd_port}", "--metrics.datadog.pushInterval=1s")
    url = f"http://127.0.0.1:{port}/ready"
    story.ready(traefik, "Traefik's route", lambda: request(url)[0] == 200)
    begun = time.monotonic()
    for _ in range(19):
        request(url)
    seconds = time.monotonic() - begun
    expect(story, ouro, 'sum(last_over_time(traefik_service_request_total{service="shop@file",code="200"}[5m]))', 20)
    # Traefik sends seconds as `h`. A thousandth of them would be below the lower bound.
    expect(story, ouro, "histogram_sum(sum(last_over_time(traefik_service_request_duration[5m])))", seconds / 200, seconds + 5)
    traefik.end()


def check_otlp(story: Story, ouro: Ouro, agent: Agent, python: Path, ports: dict[str, int]) -> None:
    """The server is down while the SDK sends, and the agent is killed before it can deliver."""
    ouro.child.end()
    for protocol, port in ports.items():
        sender = story.start(f"sender-{protocol}", python, "-B", "-W", "ignore::DeprecationWarning", SERVICE / "otlp_sender.py",
                             protocol, f"http://127.0.0.1:{port}", f"otlp-{protocol}")
        code = sender.process.wait(60)
        story.check(f"the SDK sends over {protocol} without errors", code == 0 and not sender.output().strip(), sender.output())
    for protocol in SPAN_PROTOCOLS:
        send_spans(story, python, protocol, f"http://127.0.0.1:{ports.get(protocol, ports['http'])}", f"otlp-{protocol}")
    agent.kill()
    ouro.start()
    agent.start()
    for protocol in SPAN_PROTOCOLS:
        tenant = f"otlp-{protocol}"
        wait_for("the queues", lambda: all(queue["tenant"] != tenant for queue in agent.status()["queues"]))
        check_spans(story, ouro, protocol, tenant, "after a kill of the agent")
        if protocol in ports:
            check_answers(story, ouro, tenant, "after a kill of the agent")


def to_series(labels: dict[str, str]) -> Series:
    """Without the labels of the target, and without those that node exporter takes from udev."""
    ignored = {"job", "instance", "cluster", "model", "path", "revision", "serial", "wwn"}
    return tuple(sorted((name, value) for name, value in labels.items() if value and name not in ignored))


def scrape(url: str) -> dict[Series, float]:
    samples = re.findall(r"(?m)^(node_\w+)(?:\{(.*)\})? (\S+)$", request(url)[1])
    return {to_series({"__name__": name, **dict(re.findall(r'(\w+)="([^"]*)"', labels))}): float(value)
            for name, labels, value in samples if not NOT_IN_AGENT.match(name)}


def agrees(name: str, before: float, value: float, after: float) -> bool:
    least, most = sorted((before, after))
    if VARYING.match(name) and not STEADY.match(name):
        # Wide enough for a busy machine, and narrow enough for a wrong unit.
        slack = 256 << 20 if name.endswith("_bytes") else 2000 if "sockstat" in name or "conntrack" in name else 30
        return least / 4 - slack <= value <= most * 4 + slack
    # The kernel's `iowait` can fall.
    slack = 3 if name == "node_cpu_seconds_total" else 0
    return least - slack <= value <= most + slack or near(value, before) or near(value, after)


def compare_host(ouro: Ouro, exporter: Callable[[], dict[Series, float]]) -> tuple[int, list[str]]:
    """Compares a round of the agent with scrapes before and after it. Returns the number of series, and the differences."""
    before = exporter()
    begun = time.time()
    wait_for("a new round", lambda: query(ouro, f'timestamp(up{{job="node"}}) > {begun}'))
    ours = {to_series(series["metric"]): float(series["value"][1])
            for series in query(ouro, '{__name__=~"node_.+",job="node",instance="here",cluster="test"}')}
    after = exporter()
    differences = []
    for series in sorted(before.keys() & after.keys()):
        if series not in ours or not agrees(dict(series)["__name__"], before[series], ours[series], after[series]):
            differences.append(f"{dict(series)} is {ours.get(series)}, wanted {before[series]} to {after[series]}")
    extra = ours.keys() - before.keys() - after.keys()
    differences += [f"{dict(series)} is not node exporter's" for series in extra if not NEWER.match(dict(series)["__name__"])]
    return len(before), differences


def check_host(story: Story, ouro: Ouro) -> None:
    for name, text in TEXT_FILES.items():
        story.write(name, text)
    [port] = free_ports(1)
    exporter = story.start("node-exporter", "prometheus-node-exporter", f"--web.listen-address=127.0.0.1:{port}",
                           "--collector.disable-defaults", *(f"--collector.{name}" for name in COLLECTORS),
                           f"--collector.textfile.directory={story.folder}",
                           f"--collector.filesystem.mount-points-exclude={EXCLUDED_MOUNTS}", "--collector.netdev.device-exclude=^$",
                           r"--collector.diskstats.device-exclude=^(z?ram|loop|fd|(h|s|v|xv)d[a-z]|nvme\d+n\d+p)\d+$")
    url = f"http://127.0.0.1:{port}/metrics"
    story.ready(exporter, "node exporter", lambda: scrape(url))
    # Other tests add and remove network devices meanwhile.
    for _ in range(5):
        count, differences = compare_host(ouro, lambda: scrape(url))
        if not differences:
            break
    story.check(f"{count} series have node exporter's names, labels and values", count > 150 and not differences, "\n".join(differences))


def test_applications() -> None:
    story = Story("agent_applications")
    install({"prometheus-node-exporter": "prometheus-node-exporter"})
    statsd_python = virtual_environment("datadog", "statsd")
    otlp_python = virtual_environment(*REQUIREMENTS)
    traefik = install_traefik()
    with story:
        ouro = story.ouro()
        statsd, http, grpc = free_ports(3)
        settings = SETTINGS.format(address=ouro.url, statsd=statsd, http=http, grpc=grpc, mounts=EXCLUDED_MOUNTS, folder=story.folder)
        agent = Agent(story, "--config", story.write("agent.yaml", settings))
        check_statsd(story, ouro, agent, statsd_python, statsd)
        if traefik:
            check_traefik(story, ouro, traefik, statsd)
        else:
            print("  skipped: Traefik, which needs micromamba")
        check_host(story, ouro)
        expect(story, ouro, "absent(shop_db_queries or shop_requests)", 1)
        check_otlp(story, ouro, agent, otlp_python, {"http": http, "grpc": grpc})
        agent.stop()

"""Debian's Prometheus and the agent scrape the same exporters with the same file, and Ouro must get the same series.

One pair uses the text formats, and another protobuf with native histograms. Prometheus 2 turns these on by a flag, so
there the agent's file has one more key, that of Prometheus 3. No exporter of Debian has a native histogram of its own,
so the test pushes one to the Pushgateway.
"""

import json
import os
import signal
import struct
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.real.agent.process import Agent
from tests.real.harness import Failed, Ouro, Story, ask, free_ports, install, request, virtual_environment, wait_for
from tests.real.marks import mark

pytestmark = mark.agent_scrape

DEBIAN_PACKAGES = {name: name for name in ("prometheus", "prometheus-node-exporter", "prometheus-pushgateway")}
SETTINGS = """
global:
  scrape_interval: 2s
  external_labels: {{format: {format}}}{native}
scrape_configs:
  - job_name: node
    params: {{'collect[]': [cpu, filesystem, loadavg, meminfo, netdev, netstat, uname, vmstat]}}
    static_configs: [{{targets: ["127.0.0.1:{node}"], labels: {{device: host}}}}]
  - job_name: prometheus
    static_configs: [{{targets: ["127.0.0.1:{prometheus}", "127.0.0.1:{prometheus}"]}}]
  - job_name: app
    file_sd_configs: [{{files: [app.json], refresh_interval: 1s}}]
    relabel_configs:
      - {{source_labels: [__address__], regex: '.*:(.*)', target_label: instance, replacement: port-$1}}
    metric_relabel_configs:
      - {{source_labels: [__name__], regex: shop_unwanted, action: drop}}
      - {{source_labels: [version], target_label: release, replacement: v$1, regex: (.+)}}
  - job_name: limited
    sample_limit: 3
    static_configs: [{{targets: ["127.0.0.1:{app}"]}}]
  - job_name: gateway
    honor_labels: true
    static_configs: [{{targets: ["127.0.0.1:{gateway}"]}}]
remote_write:
  - url: {ouro}/api/v1/push
    send_exemplars: true
    send_native_histograms: true
    queue_config: {{batch_send_deadline: 500ms}}
    metadata_config: {{send_interval: 3s}}
"""
# Prometheus sends no tenant.
PROMETHEUS = "anonymous"
AGENT = "agent"
FORMATS = ("text", "protobuf")
PROTOBUF = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, value: int | float | bytes) -> bytes:
    if isinstance(value, bytes):
        return varint(number << 3 | 2) + varint(len(value)) + value
    return varint(number << 3) + varint(value) if isinstance(value, int) else varint(number << 3 | 1) + struct.pack("<d", value)


def native_histogram() -> bytes:
    """A delimited MetricFamily with schema 3, a zero bucket, one negative and three positive buckets, and a classic bucket."""
    totals = field(1, 12) + field(2, 17.5) + field(3, field(1, 9) + field(2, 1.0))
    zero = field(5, 6) + field(6, 1e-9) + field(7, 2)
    negative = field(9, field(1, 4) + field(2, 1)) + field(10, 2)
    positive = field(12, field(1, 3) + field(2, 2)) + field(12, field(1, 10) + field(2, 1)) + field(13, 8) + field(13, 3) + field(13, 2)
    metric = field(7, totals + zero + negative + positive)
    family = field(1, b"batch_seconds") + field(2, b"Duration.") + field(3, 4) + field(4, metric)
    return varint(len(family)) + family


class Comparison:
    """Asks Ouro about the tenants of both senders."""

    def __init__(self, story: Story, ouro: Ouro) -> None:
        self.story = story
        self.ouro = ouro

    def get(self, tenant: str, path: str, form: dict[str, str]) -> Any:
        return ask(f"{self.ouro.url}/prometheus/api/v1/{path}", form, {"X-Scope-OrgID": tenant, "Cache-Control": "no-store"})

    def series(self, tenant: str, query: str, with_values: bool = False) -> set[str]:
        found = self.get(tenant, "query", {"query": query})["result"]
        values = [(one.get("value") or one["histogram"])[1] if with_values else None for one in found]
        return {json.dumps([one["metric"], value], sort_keys=True) for one, value in zip(found, values)}

    def exemplars(self, tenant: str) -> set[str]:
        form = {"query": '{job="app", format="text"}', "start": str(time.time() - 600), "end": str(time.time())}
        return {json.dumps(one, sort_keys=True) for one in self.get(tenant, "query_exemplars", form)}

    def metadata(self, tenant: str) -> set[str]:
        families = json.loads(request(f"{self.ouro.url}/prometheus/api/v1/metadata", headers={"X-Scope-OrgID": tenant})[1])["data"]
        # These have one version. The types of others depend on the format.
        prefixes = ("shop_orders", "shop_queue", "shop_latency", "shop_state", "node_load", "batch_")
        return {json.dumps([name, found], sort_keys=True) for name, found in families.items() if name.startswith(prefixes)}

    def expect_same(self, what: str, read: Callable[[str], set[str]], at_least: int, at_most: int = 100_000) -> None:
        last: list[set[str]] = []

        def agree() -> bool:
            last[:] = read(PROMETHEUS), read(AGENT)
            if last[0] == last[1] and at_least <= len(last[0]) <= at_most:
                return True
            time.sleep(0.5)
            return False

        try:
            wait_for(what, agree)
        except Failed:
            if not last:
                raise
            theirs, ours = last
            raise Failed(f"{what}: Prometheus has {len(theirs)}, and alone {sorted(theirs - ours)[:5]}; "
                         f"the agent has {len(ours)}, and alone {sorted(ours - theirs)[:5]}") from None
        self.story.check(f"{what} ({len(last[0])})", True)

    def expect_values(self, what: str, query: str, count: int) -> None:
        self.expect_same(what, lambda tenant: self.series(tenant, query, with_values=True), count, count)


def start_pair(story: Story, ouro: Ouro, name: str, port: int, ports: dict[str, int]) -> Agent:
    is_native = name == "protobuf"
    file = story.write(f"{name}.yml", SETTINGS.format(format=name, native="", ouro=ouro.url, **ports))
    features = "exemplar-storage,native-histograms" if is_native else "exemplar-storage"
    story.start(f"prometheus-{name}", "prometheus", f"--config.file={file}", f"--storage.tsdb.path={story.folder}/tsdb-{name}",
                f"--web.listen-address=127.0.0.1:{port}", f"--enable-feature={features}", "--storage.remote.flush-deadline=1s")
    if is_native:
        key = "\n  scrape_native_histograms: true"
        file = story.write("native.yml", SETTINGS.format(format=name, native=key, ouro=ouro.url, **ports))
    return Agent(story, "--prometheus", file, "--tenant", AGENT, name=f"agent-{name}")


def check_series(both: Comparison) -> None:
    both.expect_values("targets are up, except that with too many samples", 'up{job!="limited"} == 1 or up{job="limited"} == 0', 10)
    for name in FORMATS:
        for job, at_least in {"node": 200, "prometheus": 300, "app": 30, "gateway": 30, "limited": 5}.items():
            query = f'{{format="{name}", job="{job}"}}'
            both.expect_same(f"{name}: the series of {job}", lambda tenant: both.series(tenant, query), at_least)
    values = '{job="app", __name__=~"shop_.*|scrape_samples_.*"}'
    both.expect_same("the values of the application", lambda tenant: both.series(tenant, values, with_values=True), 40)
    both.expect_values("a histogram, native and classic", '{__name__=~"batch_seconds.*"}', 5)
    both.expect_values("its native form", "histogram_count(batch_seconds) == 12", 1)
    both.expect_same("exemplars", both.exemplars, 2)
    both.expect_same("types and help texts", both.metadata, 8)


def test_scrape() -> None:
    with Story("agent_scrape") as story:
        install(DEBIAN_PACKAGES)
        python = virtual_environment("prometheus-client==0.21.1")
        ouro = story.ouro()
        *numbers, second_prometheus = free_ports(5)
        ports = dict(zip(("node", "app", "gateway", "prometheus"), numbers))
        story.start("node", "prometheus-node-exporter", f"--web.listen-address=127.0.0.1:{ports['node']}")
        app = story.start("app", python, Path(__file__).parents[1] / "service/instrumented_app.py", ports["app"])
        gateway = story.start("gateway", "prometheus-pushgateway", f"--web.listen-address=127.0.0.1:{ports['gateway']}",
                              "--persistence.file=")
        group = f"http://127.0.0.1:{ports['gateway']}/metrics/job/batch"
        story.ready(gateway, "a push", lambda: request(group, headers={"Content-Type": PROTOBUF}, body=native_histogram())[0] == 200)
        targets = story.write("app.json", json.dumps([{"targets": [f"127.0.0.1:{ports['app']}"]}]))
        agents = [start_pair(story, ouro, name, port, ports) for name, port in zip(FORMATS, (ports["prometheus"], second_prometheus))]

        both = Comparison(story, ouro)
        check_series(both)
        errors = [source["last_error"]["text"] for source in agents[0].status()["sources"] if source["job"] == "limited"]
        story.check("the status page names the limit", len(errors) == 1 and "sample_limit" in errors[0], errors)

        app.process.send_signal(signal.SIGUSR1)
        request(group, method="DELETE")
        both.expect_values("a series that ends is stale", "shop_queue_bytes", 6)
        both.expect_values("a histogram that ends is stale", '{__name__=~"batch_seconds.*"}', 0)
        app.end()
        both.expect_values("the series of a target that fails are stale", 'count by (format) ({job="app"}) == 5', 2)
        os.replace(story.write("app.new", "[]"), targets)
        both.expect_values("a target that ends is stale", '{job="app"}', 0)
        for agent in agents:
            agent.stop()
        found = both.series(AGENT, 'up{job="node"}')
        story.check("an agent that stops ends no series", len(found) == len(agents), found)

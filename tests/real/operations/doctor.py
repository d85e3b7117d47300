"""`ouro doctor` finds nothing in a new installation, and names what is then broken in it."""

import json
import os
import re
import signal
import subprocess
import time
import tomllib
import urllib.error
from typing import Any

from tests.real.harness import ROOT, Cluster, Failed, Story, free_ports, request, wait_for
from tests.real.marks import mark
from tests.real.senders.pushes import encode_series, push_series

pytestmark = mark.doctor

HOSTILE_NAME = "\x1b[2J\nok  shards" + "x" * 1000


class Doctor:
    def __init__(self, story: Story, address: str) -> None:
        self.story = story
        self.address = address

    def run(self, *args: str) -> subprocess.CompletedProcess[str]:
        command = [self.story.ouro_path, "doctor", "--address", self.address, *args]
        return subprocess.run(command, capture_output=True, text=True, timeout=90)

    def findings(self) -> dict[str, dict[str, str]]:
        """The detail of each place, by the name of the finding."""
        areas: list[Any] = json.loads(self.run("--json").stdout)["areas"]
        return {finding["name"]: {place["name"]: place["detail"] for place in finding["places"]}
                for area in areas for finding in area["findings"]}

    def wait_for(self, *names: str) -> dict[str, dict[str, str]]:
        def check() -> dict[str, dict[str, str]] | None:
            found = self.findings()
            return found if set(names) <= found.keys() else None
        return dict(wait_for(f"the findings {names}", check))

    def expect_exit(self, what: str, code: int, *args: str) -> None:
        try:
            wait_for(f"{what}: exit code {code}", lambda: self.run(*args).returncode == code)
        except Failed as error:
            raise Failed(f"{error}\n{self.run(*args).stdout}") from None
        self.story.check(what, True)


def check_version(story: Story, url: str, is_cluster: bool) -> None:
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    printed = subprocess.check_output([story.ouro_path, "--version"], text=True)
    story.check("the second word of --version is the version in Cargo.toml", printed.split()[1] == version, printed)
    commit = "".join(re.findall(r"\((\w+)\)", printed))

    [metric] = re.findall(r"(?m)^ouro_build_info.*", request(f"{url}/metrics")[1])
    labels = dict(re.findall(r'(\w+)="(.*?)"', metric))
    story.check("ouro_build_info agrees", labels == {"version": version, "revision": commit or "unknown"}, metric)

    if is_cluster:
        ring = subprocess.check_output([story.ouro_path, "ring", "--address", url], text=True)
        announced = set(re.findall(r"(\S+)\+features", ring))
        story.check("ouro ring agrees", announced == {f"{version}+{commit}" if commit else version}, ring)


def agent_series(instance: str, metric: str, values: dict[int, float]) -> bytes:
    """`values` has the samples by their age in seconds."""
    labels = {"__name__": f"ouro_agent_{metric}", "job": "ouro-agent", "instance": instance}
    return bytes(encode_series(labels, [(time.time() - age, value) for age, value in values.items()]))


def check_agents(story: Story, cluster: Cluster, doctor: Doctor) -> None:
    config = {"address": cluster.push, "tenant": "real", "status": {"listen": f"127.0.0.1:{free_ports(1)[0]}"},
              "metrics": [{"job_name": "down", "scrape_interval": "1s",
                           "static_configs": [{"targets": [f"127.0.0.1:{free_ports(1)[0]}"]}]}]}
    story.start("agent", story.ouro_path, "agent", "--config", story.write("agent.yaml", json.dumps(config)),
                "--data", story.folder / "agent")
    push_series(cluster.push, {"X-Scope-OrgID": "team"}, [
        agent_series("gone", "sent_lines_total", {600: 1}),
        agent_series("slow", "sent_lines_total", {1: 1}),
        agent_series("slow", "queue_age_seconds", {1: 900}),
        agent_series("slow", "queues_full", {1: 1}),
        agent_series("slow", "lag_bytes", {310: 2**26, 200: 2**26, 1: 2**27}),
        agent_series("slow", "lost_rows_total", {120: 0, 1: 50}),
    ])
    flood = [agent_series(f"{n}{HOSTILE_NAME}", "queue_age_seconds", {1: float("inf")}) for n in range(200)]
    push_series(cluster.push, {"X-Scope-OrgID": "hostile"}, [*flood, agent_series("one", "sent_lines_total", {1: 1})])

    expected = {"agent_silent": "gone", "agent_queue_stuck": "slow (15 minutes)", "agent_queue_full": "slow",
                "agent_behind": "slow (at least 64 MiB)", "agent_losing_rows": "slow (about"}
    found = doctor.wait_for(*expected, "agent_sources_failing")
    for name, detail in expected.items():
        story.check(name, found[name]["tenant team"].startswith(detail), found)
    story.check("a real agent's failing target", "tenant real" in found["agent_sources_failing"], found)
    done = doctor.run()
    is_safe = "200 in all" in done.stdout and len(done.stdout) < 6000 and "\x1b" not in done.stdout
    story.check("a hostile tenant gets one escaped line", is_safe and done.returncode == 1, done.stdout)
    doctor.expect_exit("ignored findings do not count", 0, "--ignore", ",".join(found))
    doctor.expect_exit("one tenant can be searched alone", 0, "--tenant", "other")


def check_limit(story: Story, cluster: Cluster, doctor: Doctor) -> None:
    series = [encode_series({"__name__": "many", "n": str(n)}, [(time.time(), 1)]) for n in range(1000)]
    try:
        push_series(cluster.push, {"X-Scope-OrgID": "large"}, series)
    except urllib.error.HTTPError as error:
        error.close()
    found = doctor.wait_for("tenant_series_limited")
    story.check("a limit is named", "max_series_per_metric" in found["tenant_series_limited"]["tenant large"], found)


def check_failures(story: Story, cluster: Cluster, doctor: Doctor) -> None:
    os.kill(cluster.members["ingester-1"]["pid"], signal.SIGSTOP)
    try:
        found = doctor.wait_for("member_lost", "few_replicas")
        story.check("a suspended ingester is named", "ingester-1" in found["member_lost"], found)
        cluster.kill("ingester-2")
        # The remaining ingester needs a moment to notice that it no longer leads.
        wait_for("groups without a majority", lambda: {"control", "logs-0"} <= doctor.findings().get("no_majority", {}).keys())
        story.check("what needs a majority is not checked", "not_read" in doctor.findings())
        doctor.expect_exit("a lost majority is a problem", 2)
    finally:
        cluster.kill("ingester-1")


def test_doctor() -> None:
    with Story("doctor") as story:
        Doctor(story, f"127.0.0.1:{free_ports(1)[0]}").expect_exit("nothing is checked without a server", 3)
        single = story.ouro()
        Doctor(story, single.url).expect_exit("a new single process has no findings", 0)
        check_version(story, single.url, is_cluster=False)
        single.child.end()

        cluster = story.cluster(limits=story.write("limits.toml", "[limits]\nmax_series_per_metric = 500\n"))
        doctor = Doctor(story, cluster.query)
        doctor.expect_exit("a new cluster has no findings", 0)
        Doctor(story, cluster.push).expect_exit("a distributor cannot check all", 3)
        check_version(story, cluster.query, is_cluster=True)
        check_agents(story, cluster, doctor)
        check_limit(story, cluster, doctor)
        check_failures(story, cluster, doctor)

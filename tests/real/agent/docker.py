"""Runs containers in a real Docker daemon, and checks that the agent stores each of their lines once.

The daemon has its own socket, data folder, /run and network namespace. The image holds only a static BusyBox. Logs are
read from rotated json-file files, and from the daemon for the driver `local`. The test needs root, and says so if it skips.
"""

import os
import shutil
import subprocess
import tarfile
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any

from tests.real.agent.process import Agent
from tests.real.harness import Ouro, Story, ask, install, wait_for
from tests.real.marks import mark

pytestmark = [mark.agent_docker, mark.needs("root")]

TENANT = "real-docker"
LONG_LINE = "é" * 20_000
# Numbers without end, on both outputs in turn, until the file /stop exists.
COUNTER = 'n=0; until [ -e /stop ]; do echo $n; echo $((n+1)) >&2; n=$((n+2)); usleep 5000; done; echo "end $n"'
PROMTAIL = """
positions: {{filename: {folder}/positions.yaml}}
scrape_configs:
- job_name: flog
  docker_sd_configs:
  - host: {host}
    filters: [{{name: label, values: [logging=promtail]}}]
  relabel_configs:
  - {{source_labels: [__meta_docker_container_name], regex: '/(.*)', target_label: name}}
  - {{source_labels: [__meta_docker_container_log_stream], target_label: logstream}}
"""
CADVISOR = """
prometheus.exporter.cadvisor "all" { docker_host = sys.env("DAEMON") }
prometheus.scrape "all" {
  targets         = prometheus.exporter.cadvisor.all.targets
  scrape_interval = "1s"
  scrape_timeout  = "1s"
  forward_to      = [prometheus.remote_write.main.receiver]
}
prometheus.remote_write "main" {
  endpoint { url = sys.env("SERVER") + "/api/v1/push" }
}
"""


class DockerDaemon:
    def __init__(self, story: Story, run_folder: Path) -> None:
        """The paths of sockets must be short, so they are in `run_folder`."""
        self.host = f"unix://{run_folder}/docker.sock"
        self.env = {**os.environ, "DOCKER_HOST": self.host, "DOCKER_CONFIG": str(story.folder / "client")}
        self.child = story.start(
            "dockerd", "unshare", "--net", "--mount", "sh", "-c", 'mount -t tmpfs run /run && exec dockerd "$@"', "-", "--host", self.host,
            "--config-file", story.write("daemon.json", f'{{"deprecated-key-path": "{story.folder}/key.json"}}'),
            "--data-root", story.folder / "docker", "--exec-root", run_folder, "--pidfile", run_folder / "pid",
            "--cgroup-parent", "/ouro-test-docker", "--storage-driver", "vfs",
            "--bridge", "none", "--iptables=false", "--ip-forward=false", "--ip-masq=false")
        self.child.patience = 30
        story.ready(self.child, "the daemon", self.responds)

    def responds(self) -> bool:
        return subprocess.run(["docker", "version"], env=self.env, capture_output=True, check=False).returncode == 0

    def call(self, *args: str | Path) -> str:
        return subprocess.run(["docker", *args], env=self.env, stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout

    def import_image(self, folder: Path) -> None:
        with tarfile.open(folder / "image.tar", "w") as archive:
            archive.add(Path(shutil.which("busybox") or "").resolve(), "bin/busybox")
            for name in ["sh", "usleep", "touch"]:
                link = tarfile.TarInfo(f"bin/{name}")
                link.type = tarfile.SYMTYPE
                link.linkname = "busybox"
                archive.addfile(link)
        self.call("import", folder / "image.tar", "tiny:1")

    def run(self, name: str, script: str, *options: str) -> None:
        self.call("run", "--detach", "--network", "none", "--name", name, *options, "tiny:1", "/bin/sh", "-c", script)


def query(ouro: Ouro, selector: str) -> list[dict[str, Any]]:
    form = {"query": selector, "start": time.time_ns() - 600 * 10**9, "limit": 5000}
    streams: list[dict[str, Any]] = ask(f"{ouro.url}/loki/api/v1/query_range", form, {"X-Scope-OrgID": TENANT})["result"]
    return streams


def stored_lines(ouro: Ouro, selector: str) -> list[str]:
    return [entry[1] for stream in query(ouro, selector) for entry in stream["values"]]


def check_counters(story: Story, docker: DockerDaemon, ouro: Ouro, agent: Agent) -> None:
    rotation = ["--log-opt", "max-size=8k", "--log-opt", "max-file=100"]
    counters = {"rotated": rotation, "compressed": [*rotation, "--log-opt", "compress=true"], "local": ["--log-driver", "local"]}
    for name, options in counters.items():
        docker.run(name, COUNTER, *options)
    for name in counters:
        wait_for(f"lines of {name}", lambda name=name: len(stored_lines(ouro, f'{{container="{name}"}}')) > 100)
    sources = {(source["kind"], source["name"].endswith("-json.log")) for source in agent.status()["sources"]}
    story.check("files and the daemon are both read", {("file", True), ("container", False)} <= sources, sources)
    agent.kill()
    time.sleep(1)
    agent.start()
    for name in counters:
        docker.call("exec", name, "/bin/touch", "/stop")
    for name in counters:
        selector = f'{{container="{name}"}}'
        count = int(wait_for(f"the end of {name}", lambda selector=selector: stored_lines(ouro, f'{selector} |= "end"'))[0].split()[1])
        wait_for(f"all lines of {name}", lambda selector=selector, count=count: len(stored_lines(ouro, selector)) > count)
        numbers = sorted(map(int, stored_lines(ouro, f'{selector} != "end"')))
        story.check(f"{name}: {count} lines arrive once through a kill of the agent", numbers == list(range(count)), len(numbers))


def check_single_lines(story: Story, docker: DockerDaemon, ouro: Ouro) -> None:
    local = ["--log-driver", "local"]
    for name, line, options in [("file", LONG_LINE, []), ("daemon", LONG_LINE, local), ("terminal", "é", [*local, "--tty"])]:
        docker.run(name, f"echo {line}; printf unfinished", *options)
        wait_for(f"two lines of {name}", lambda name=name: len(stored_lines(ouro, f'{{container="{name}"}}')) >= 2)
        lines = sorted(stored_lines(ouro, f'{{container="{name}"}}'))
        story.check(f"{name}: a line of {len(line.encode())} bytes is whole, and so is one without a newline", lines == ["unfinished", line],
                    [len(line) for line in lines])
    labels = ["com.docker.compose.project=shop", "com.docker.compose.service=web", "logging=promtail"]
    docker.run("shop-web-1", "echo brief >&2; usleep 1000000", "--rm", *(f"--label={label}" for label in labels))
    built_in = {"compose_project": "shop", "compose_service": "web", "container": "shop-web-1", "image": "tiny:1", "service_name": "web",
                "stream": "stderr"}
    for selector, wanted in [('{service_name="web"}', built_in), ('{name=~".+"}', {"name": "shop-web-1", "logstream": "stderr"})]:
        streams = wait_for(selector, lambda selector=selector: query(ouro, selector))
        story.check(f"a container that is removed after a second is in {selector}",
                    len(streams) == 1 and wanted.items() <= streams[0]["stream"].items(), streams)


def check_usage(story: Story, docker: DockerDaemon, ouro: Ouro) -> None:
    def series(text: str) -> Any:
        return ask(f"{ouro.url}/prometheus/api/v1/query", {"query": text}, {"X-Scope-OrgID": TENANT})["result"]

    docker.run("measured", "until [ -e /stop ]; do usleep 100000; done", "--label=team.name=shop")
    env = {"DAEMON": docker.host, "SERVER": ouro.url, "HOSTNAME": "here"}
    Agent(story, "--alloy", story.write("config.alloy", CADVISOR), "--tenant", TENANT, name="cadvisor", env=env)
    labels = '{job="integrations/cadvisor", instance="here", name="measured", image="tiny:1", container_label_team_name="shop"}'
    for name in ["container_cpu_usage_seconds_total", "container_memory_working_set_bytes", "container_start_time_seconds"]:
        found = wait_for(name, lambda name=name: series(f"{name}{labels} > 0"))
        story.check(f"{name} has cAdvisor's labels", len(found) == 1, found)

    docker.call("kill", "measured")
    wait_for("the end of the container's series", lambda: not series(labels))


def test_docker() -> None:
    if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "--mount", "true"], check=False).returncode != 0:
        raise unittest.SkipTest("a Docker daemon needs root and namespaces")
    install({"dockerd": "docker.io", "/usr/share/doc/busybox-static": "busybox-static"})
    with tempfile.TemporaryDirectory() as run_folder, Story("agent_docker") as story:
        docker = DockerDaemon(story, Path(run_folder))
        docker.import_image(story.folder)
        ouro = story.ouro()
        config = story.write("agent.yaml", f"docker: {{host: '{docker.host}'}}")
        promtail = story.write("promtail.yaml", PROMTAIL.format(folder=story.folder, host=docker.host))
        agent = Agent(story, "--config", config, "--promtail", promtail, "--address", ouro.url, "--tenant", TENANT)
        check_counters(story, docker, ouro, agent)
        check_single_lines(story, docker, ouro)
        check_usage(story, docker, ouro)
        story.check("no loss is counted", not agent.status()["losses"], agent.status()["losses"])

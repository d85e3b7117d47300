"""Runs the agent with a file and positions in Alloy's formats, reloads it, and changes to its printed translation."""

import select
import socket
import subprocess

from tests.real.agent.process import Agent
from tests.real.harness import Story, ask, request, wait_for
from tests.real.marks import mark

pytestmark = mark.agent_alloy

LOGS = """
local.file_match "app" {
  path_targets = [{__path__ = sys.env("LOGS") + "/*.txt", job = "app"}]
}
loki.source.file "app" {
  targets    = local.file_match.app.targets
  forward_to = [loki.process.app.receiver]
}
loki.source.file "added" {
  targets    = [{__path__ = sys.env("LOGS") + "/app.txt", job = "added"}]
  forward_to = [loki.process.app.receiver]
}
loki.process "app" {
  stage.logfmt { mapping = {team = ""} }
  stage.tenant { source = "team" }
  forward_to = [loki.write.main.receiver]
}
loki.write "main" {
  endpoint { url = "http://" + sys.env("SERVER") + "/loki/api/v1/push" }
  external_labels = {site = "berlin"}
}
"""
METRICS = """
prometheus.exporter.unix "host" {}
discovery.relabel "all" {
  targets = array.concat(prometheus.exporter.unix.host.targets, [{}])
  rule {
    target_label = "__address__"
    replacement  = sys.env("SERVER")
  }
  rule {
    target_label = "rack"
    replacement  = "r1"
  }
}
prometheus.scrape "all" {
  targets         = discovery.relabel.all.output
  scrape_interval = "1s"
  scrape_timeout  = "1s"
  forward_to      = [prometheus.relabel.few.receiver]
}
prometheus.relabel "few" {
  rule {
    source_labels = ["__name__"]
    regex         = "up|node_load1"
    action        = "keep"
  }
  forward_to = [prometheus.remote_write.main.receiver]
}
prometheus.remote_write "main" {
  endpoint {
    url     = string.format("http://%s/api/v1/push", sys.env("SERVER"))
    headers = {"X-Scope-OrgID" = "shop"}
  }
}
"""
TENANT = {"X-Scope-OrgID": "shop"}


def test_alloy() -> None:
    with Story("agent-alloy") as story:
        ouro = story.ouro()
        env = {"LOGS": str(story.folder), "SERVER": ouro.listen}
        log = story.write("app.txt", "team=shop n=0\n")
        (story.folder / "data-alloy/loki.source.file.app").mkdir(parents=True)
        story.write("data-alloy/loki.source.file.app/positions.yml",
                    f'positions:\n  ? path: {log}\n    labels: \'{{job="app"}}\'\n  : "{log.stat().st_size}"\n')

        def stored_lines(job: str = "app") -> list[str]:
            query = f'{{job="{job}", site="berlin"}}'
            streams = ask(f"{ouro.url}/loki/api/v1/query_range", {"query": query}, TENANT)["result"]
            return sorted(line for stream in streams for _, line in stream["values"])

        def append_line(number: int, what: str) -> None:
            wanted = [f"team=shop n={n}" for n in range(1, number + 1)]
            with log.open("a") as file:
                print(wanted[-1], file=file)
            wait_for("the new line", lambda: wanted[-1] in stored_lines())
            story.check(what, stored_lines() == wanted, stored_lines())

        def series(query: str) -> list[str]:
            result = ask(f"{ouro.url}/prometheus/api/v1/query", {"query": query}, TENANT)["result"]
            return sorted("{__name__} {job}".format(**found["metric"]) for found in result)

        config = story.write("config.alloy", LOGS)
        agent = Agent(story, "--alloy", config, env=env)
        append_line(1, "the file continues at Alloy's position")
        wait_for("the whole file from a source without positions", lambda: len(stored_lines("added")) == 2)

        config.write_text(LOGS + METRICS)
        story.check("a reload adds pipelines", request(f"{agent.url}/-/reload", method="POST")[0] == 200)
        wait_for("both targets", lambda: len(series("up == 1")) == 2)
        found = series('{rack="r1"}')
        wanted = ["node_load1 integrations/unix", "up integrations/unix", "up prometheus.scrape.all"]
        story.check("series have Alloy's labels", found == wanted, found)
        agent.stop()

        command = [story.ouro_path, "agent", "--alloy", config]
        Agent(story, "--config", story.write("agent.yaml", subprocess.check_output([*command, "--print"], env=env, text=True)))
        append_line(2, "the printed file continues at the agent's position")

        with socket.create_server(("127.0.0.1", 0)) as listener:
            env["SERVER"] = f"127.0.0.1:{listener.getsockname()[1]}"
            subprocess.run([*command, "--check"], env=env, check=True, capture_output=True)
            story.check("--check contacts no target and no writer", not select.select([listener], [], [], 0)[0])

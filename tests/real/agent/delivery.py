"""Runs the agent beside a server that is away, refuses its token, and limits one tenant. No line may be lost or repeated.

OUTAGE_SECONDS sets how long the server is away, for example 3600.
"""

import itertools
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from tests.real.agent.process import Agent
from tests.real.harness import Ouro, Story, ask, free_ports, repeating, request, wait_for
from tests.real.marks import mark

pytestmark = mark.agent_delivery

OUTAGE_SECONDS = int(os.environ.get("OUTAGE_SECONDS", "4"))
TOKEN = "agent.token"
LINES_PER_WRITE = 50


class NumberedLog:
    """A log whose lines are numbered from 0. It is sent to the tenant of its name."""

    def __init__(self, story: Story, tenant: str) -> None:
        self.tenant = tenant
        self.path: Path = story.folder / f"{tenant}.log"
        self.numbers: Iterator[int] = itertools.count()
        self.count = 0

    def write(self, lines: int = LINES_PER_WRITE) -> None:
        with self.path.open("a") as file:
            file.writelines(f"number={next(self.numbers)} text={'x' * 80}\n" for _ in range(lines))
        self.count += lines

    def job(self) -> str:
        labels = f"{{job: {self.tenant}, __tenant_id__: {self.tenant}, __path__: '{self.path}'}}"
        return f"{{job_name: {self.tenant}, static_configs: [{{labels: {labels}}}]}}"


class Installation:
    """A server that requires a token, and an agent that scrapes itself."""

    def __init__(self, story: Story, logs: list[NumberedLog]) -> None:
        self.story = story
        generated = subprocess.run([story.ouro_path, "tokens", "generate"], capture_output=True, text=True, check=True)
        self.token = generated.stdout.strip()
        token_file = story.write("server.token", self.token)
        settings = f"""
access: {{mode: tokens, tokens: {{all: {{file: '{token_file}', all_tenants: true, rights: [read, write]}}}}}}
tenants: {{loud: {{ingestion_rate: 1KiB, ingestion_burst: 64KiB}}}}
"""
        self.server = Ouro(story, ("--config", story.write("ouro.yaml", settings)))
        story.write(TOKEN, "not yet the right one")
        self.status_port = free_ports(1)[0]
        self.agent = Agent(story, "--config", self.configure(logs), listen=f"127.0.0.1:{self.status_port}")

    def configure(self, logs: list[NumberedLog]) -> Path:
        path: Path = self.story.write("agent.yaml", f"""
address: {self.server.url}
token_file: {TOKEN}
tenant: infra
logs: [{", ".join(log.job() for log in logs)}]
metrics: [{{job_name: itself, scrape_interval: 1s, static_configs: [{{targets: ['127.0.0.1:{self.status_port}']}}]}}]
""")
        return path

    def value(self, path: str, tenant: str, query: str) -> float:
        headers = {"Authorization": f"Bearer {self.token}", "X-Scope-OrgID": tenant}
        result = ask(f"{self.server.url}{path}/api/v1/query", {"query": query}, headers)["result"]
        return float(result[0]["value"][1]) if result else 0

    def count_lines(self, log: NumberedLog) -> float:
        return self.value("/loki", log.tenant, f'sum(count_over_time({{job="{log.tenant}"}}[1d]))')

    def check_exactly_once(self, what: str, log: NumberedLog) -> None:
        wait_for(what, lambda: self.count_lines(log) >= log.count, 300)
        total = self.value("/loki", log.tenant, f'sum(sum_over_time({{job="{log.tenant}"}} | logfmt | unwrap number [1d]))')
        found = (self.count_lines(log), total)
        self.story.check(f"{what}: {log.count} lines", found == (log.count, sum(range(log.count))), str(found))

    def wait_for_queue_error(self, tenant: str, text: str) -> None:
        def has_error() -> bool:
            return any(queue["tenant"] == tenant and text in (queue["error"] or "") for queue in self.agent.status()["queues"])

        wait_for(f"{text} in the status of {tenant}", has_error)


def check_outage(installation: Installation, log: NumberedLog) -> None:
    begun = time.time()
    installation.server.child.end(signal.SIGKILL)
    with repeating(log.write):
        installation.wait_for_queue_error(log.tenant, "cannot connect")
        time.sleep(OUTAGE_SECONDS / 2)
        installation.agent.kill()
        installation.agent.start()
        time.sleep(OUTAGE_SECONDS / 2)
    ended = time.time()
    installation.server.start()
    installation.check_exactly_once(f"after {ended - begun:.0f} s without the server, and a kill of the agent", log)
    wait_for("the queues to empty", lambda: all(queue["tenant"] == "loud" for queue in installation.agent.status()["queues"]), 300)
    scrapes = installation.value("/prometheus", "infra", f'count_over_time(up{{job="itself"}}[{ended - begun:.0f}s] @ {ended})')
    installation.story.check(f"{scrapes:.0f} scrapes of that time are stored", scrapes > 0)


def test_delivery() -> None:
    with Story("agent_delivery") as story:
        quiet = NumberedLog(story, "quiet")
        loud = NumberedLog(story, "loud")
        quiet.write()
        installation = Installation(story, [quiet, loud])
        agent = installation.agent
        installation.wait_for_queue_error("quiet", "401")
        story.write(TOKEN, installation.token)
        installation.check_exactly_once("a corrected token is used without a restart", quiet)

        loud.write(20_000)
        installation.wait_for_queue_error("loud", "429")
        quiet.write()
        installation.check_exactly_once("another tenant's 429 does not delay this one", quiet)
        story.check("the limited tenant still waits", installation.count_lines(loud) < loud.count)
        story.check("the status page says why", "answered 429" in request(agent.url)[1])

        check_outage(installation, quiet)
        story.check("nothing is counted as lost", agent.status()["losses"] == [], str(agent.status()["losses"]))

        # The reload below also ends the wait for `Retry-After`.
        story.write("ouro.yaml", (story.folder / "ouro.yaml").read_text().split("tenants: {loud")[0])
        installation.server.restart()
        story.write("agent.yaml", "logs: {")
        agent.child.process.send_signal(signal.SIGHUP)
        wait_for("a refused reload", lambda: "the new one has errors" in request(agent.url)[1])
        story.write("agent.yaml", f"otlp: {{listen: '{installation.server.listen}'}}")
        agent.child.process.send_signal(signal.SIGHUP)
        wait_for("a reload that cannot listen", lambda: "previous configuration: cannot listen" in request(agent.url)[1])
        late = NumberedLog(story, "late")
        late.write()
        installation.configure([quiet, loud, late])
        reload_url = f"{agent.url}/-/reload"
        story.check("a web page cannot reload", request(reload_url, {}, {"Origin": "http://example.org"})[0] == 403)
        story.check("/-/reload answers when it is done", request(reload_url, {})[0] == 200)
        installation.check_exactly_once("a reload starts a new job", late)
        quiet.write()
        installation.check_exactly_once("and repeats nothing of an old one", quiet)
        installation.check_exactly_once("without its limit, the loud tenant catches up", loud)
        own_lines = installation.value("/prometheus", "infra", 'count(ouro_agent_sent_lines_total{job="ouro-agent"})')
        story.check("the agent's own metrics are in the default tenant", own_lines == 1)
        agent.stop()

#!/usr/bin/env python3
"""Rotates logs 1,000 times while the agent follows them, and checks that each numbered line is stored once.

Five logs are rotated side by side: by a plain rename, and by logrotate with `create`, with `compress`, and with
`copytruncate` plain and compressed. The agent and the server are killed in between, and rotations go on while they are
down. The pattern also matches the rotated files.
"""

import collections
import random
import signal
import subprocess
import time
from pathlib import Path

from agent_process import Agent
from harness import Ouro, Story, ask, install, wait_for

TENANT = "real-rotation"
HEADERS = {"X-Scope-OrgID": TENANT}
ROUNDS = 200
LOGROTATE = {
    "create": "create",
    "compress": "create\ncompress",
    "copytruncate": "copytruncate",
    "copycompress": "copytruncate\ncompress\ndelaycompress",
}
# Each event is in the round that leaves this remainder. The agent is down for more rotations than for one.
CYCLE = 25
KILL_AGENT, START_AGENT, KILL_SERVER, START_SERVER = 7, 11, 16, 21


class NumberedLog:
    def __init__(self, folder: Path, name: str) -> None:
        self.name = name
        self.path = folder / f"{name}.log"
        self.lines = 0

    def write(self, count: int) -> None:
        with self.path.open("a") as file:
            file.writelines(f"{number} {self.name} GET /simple/ 200\n" for number in range(self.lines, self.lines + count))
        self.lines += count


def stored_numbers(ouro: Ouro, log: NumberedLog, start: int) -> list[int]:
    form = {"query": f'{{filename="{log.path}"}}', "start": start, "end": time.time_ns(), "limit": 5000, "direction": "forward"}
    streams = ask(f"{ouro.url}/loki/api/v1/query_range", form, HEADERS)["result"]
    entries = sorted((int(entry[0]), entry[1]) for stream in streams for entry in stream["values"])
    return [int(line.split()[0]) for _, line in entries]


def count_all(ouro: Ouro) -> int:
    result = ask(f"{ouro.url}/loki/api/v1/query", {"query": 'sum(count_over_time({job="rotation"}[1h]))'}, HEADERS)["result"]
    return int(result[0]["value"][1]) if result else 0


def main() -> None:
    install({"logrotate": "logrotate"})
    with Story("agent_rotation", __doc__) as story:
        start = time.time_ns()
        folder = story.folder / "logs"
        folder.mkdir(mode=0o755)
        logs = [NumberedLog(folder, name) for name in ["rename", *LOGROTATE]]
        rules = "".join(f"{folder}/{name}.log {{\nrotate {ROUNDS}\n{keys}\n}}\n" for name, keys in LOGROTATE.items())
        config = story.write("logrotate.conf", rules)
        config.chmod(0o644)
        job = f"scrape_configs: [{{job_name: rotation, static_configs: [{{labels: {{job: rotation, __path__: '{folder}/*'}}}}]}}]"
        promtail = story.write("promtail.yaml", f"positions: {{filename: {story.folder}/positions.yaml}}\n{job}")
        for log in logs:
            log.write(1)
        ouro = story.ouro()
        agent = Agent(story, "--promtail", promtail, "--address", ouro.url, "--tenant", TENANT)
        wait_for("the first lines", lambda: count_all(ouro) == len(logs))

        chance = random.Random(1)
        losses = []
        for number in range(ROUNDS):
            for log in logs:
                log.write(chance.choice([1, 3, 10, 60]))
            time.sleep(chance.choice([0, 0, 0.05, 0.2]))
            logs[0].path.rename(f"{logs[0].path}.20261226-{number:06}")
            subprocess.run(["logrotate", "--force", "--state", story.folder / "logrotate.state", config], check=True)
            if number % CYCLE == KILL_AGENT:
                losses += agent.status()["losses"]
                agent.kill()
            elif number % CYCLE == START_AGENT:
                agent.start()
            elif number % CYCLE == KILL_SERVER:
                ouro.child.end(signal.SIGKILL)
            elif number % CYCLE == START_SERVER:
                ouro.start()

        for log in logs:
            log.write(1)
        total = sum(log.lines for log in logs)
        for log in logs:
            wait_for(f"the last line of {log.name}", lambda log=log: log.lines - 1 in stored_numbers(ouro, log, start))
        losses += agent.status()["losses"]
        agent.stop()
        for log in logs:
            numbers = stored_numbers(ouro, log, start)
            repeated = [number for number, count in collections.Counter(numbers).items() if count > 1]
            missing = sorted(set(range(log.lines)) - set(numbers))
            story.check(f"{log.name}: {log.lines} lines through {ROUNDS} rotations, each once and in order",
                        numbers == list(range(log.lines)), f"missing {missing[:10]}, repeated {repeated[:10]}")
        story.check("no rotated file is stored under its own name", count_all(ouro) == total, f"{count_all(ouro)} of {total}")
        story.check(f"no loss is counted in {agent.starts} runs of the agent", not losses, losses)


if __name__ == "__main__":
    main()

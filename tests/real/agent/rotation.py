"""Rotates logs in each mode of logrotate and Apache's rotatelogs, and checks that each numbered line is stored once.

All modes run side by side. The agent and the server are killed in between, and rotations go on while they are down.
The pattern of the job `all` also matches the rotated files; that of the job `live` does not.
"""

import collections
import contextlib
import random
import signal
import subprocess
import time
from pathlib import Path
from typing import IO

from tests.real.agent.process import Agent
from tests.real.harness import Failed, Ouro, Story, ask, install, wait_for
from tests.real.marks import mark

pytestmark = mark.agent_rotation

TENANT = "real-rotation"
HEADERS = {"X-Scope-OrgID": TENANT}
ROUNDS = 50
# logrotate refuses to use a date twice, so ROUND stands for the number of the round.
LOGROTATE = {
    "create": "create",
    "nocreate": "nocreate",
    "compress": "create; compress",
    "delaycompress": "create; compress; delaycompress",
    "zstd": "create; compress; compresscmd /usr/bin/zstd; compressext .zst",
    "shred": "create; compress; shred; shredcycles 1",
    "copy": "copy",
    "copycompress": "copy; compress",
    "copytruncate": "copytruncate",
    "truncatecompress": "copytruncate; compress",
    "truncatedelay": "copytruncate; compress; delaycompress",
    "renamecopy": "renamecopy",
    "olddir": "create; olddir old",
    "oldcompress": "create; olddir old; compress",
    "oldtruncate": "copytruncate; olddir old",
    "dateext": "create; dateext; dateformat -%Y%m%dROUND",
    "datetruncate": "copytruncate; dateext; dateformat -%Y-%m-%d-ROUND; extension .log",
    "extension": "create; extension .log",
    "extensioncopy": "copy; extension .log",
    "extensiontruncate": "copytruncate; extension .log; compress; delaycompress",
    "addextension": "create; addextension .old",
    "start": "create; start 0",
}
# These leave no text that the agent can read, so they rotate only when it has caught up.
DESTRUCTIVE = {
    "xz": "create; compress; compresscmd /usr/bin/xz; compressext .xz",
    "bzip": "create; compress; compresscmd /usr/bin/bzip2; compressext .bz2",
    "none": "create; rotate 0",
}
ROTATELOGS = {
    "seconds": "LOG 1",
    "dated": "-f -c LOG.%Y-%m-%d-%H_%M_%S 2",
    "size": "LOG 2K",
    "linked": "-L LOG LOG.%Y%m%d%H%M%S 1",
    "folders": "-D LOG.d/%H%M%S/access 2",
    "circular": "-n 20 LOG 2K",
}
# Each event is in the round that leaves this remainder. The agent is down for more rotations than for one.
CYCLE = 25
CATCH_UP, KILL_AGENT, START_AGENT, KILL_SERVER, START_SERVER = 2, 7, 11, 16, 21


class NumberedLog:
    def __init__(self, folder: Path, name: str) -> None:
        self.name = name
        self.path = folder / (f"{name}_log" if name in ROTATELOGS else f"{name}.log")
        self.jobs = ["all"] if name in ROTATELOGS else ["all", "live"]
        self.pipe: IO[bytes] | None = None
        self.lines = 0

    def write(self, count: int) -> None:
        text = "".join(f"{number} {self.name} GET /simple/ 200\n" for number in range(self.lines, self.lines + count))
        with contextlib.nullcontext(self.pipe) if self.pipe else self.path.open("ab") as file:
            file.write(text.encode())
        self.lines += count


def stored_numbers(ouro: Ouro, job: str, log: NumberedLog, start: int) -> list[int]:
    """What logrotate has rotated must have the name of its log."""
    filename = "" if log.pipe else f', filename="{log.path}"'
    query = f'{{job="{job}"{filename}}} |= " {log.name} "'
    form = {"query": query, "start": start, "end": time.time_ns(), "limit": 5000, "direction": "forward"}
    streams = ask(f"{ouro.url}/loki/api/v1/query_range", form, HEADERS)["result"]
    entries = sorted((int(entry[0]), entry[1]) for stream in streams for entry in stream["values"])
    numbers = [int(line.split()[0]) for _, line in entries]
    return sorted(numbers) if log.pipe else numbers


def count_surplus(ouro: Ouro, logs: list[NumberedLog]) -> int:
    result = ask(f"{ouro.url}/loki/api/v1/query", {"query": 'sum(count_over_time({job=~"all|live"}[1h]))'}, HEADERS)["result"]
    return (int(result[0]["value"][1]) if result else 0) - sum(log.lines * len(log.jobs) for log in logs)


def catch_up(ouro: Ouro, logs: list[NumberedLog]) -> None:
    # The checks at the end name the lines that are missing.
    with contextlib.suppress(Failed):
        wait_for("all lines", lambda: count_surplus(ouro, logs) >= 0, 30)


def run_logrotate(story: Story, folder: Path, modes: dict[str, str], number: int) -> None:
    rules = "".join(f"{folder}/{name}.log {{; rotate {ROUNDS}; {keys}; }}; " for name, keys in modes.items())
    config = story.write("logrotate.conf", rules.replace("; ", "\n").replace("ROUND", f"{number:03}"))
    config.chmod(0o644)
    subprocess.run(["logrotate", "--force", "--state", story.folder / "logrotate.state", config], check=True)


def check_log(story: Story, job: str, log: NumberedLog, numbers: list[int]) -> None:
    repeated = [number for number, count in collections.Counter(numbers).items() if count > 1]
    missing = sorted(set(range(log.lines)) - set(numbers))
    story.check(f"{log.name}, job {job}: {log.lines} lines, each once and in order",
                numbers == list(range(log.lines)), f"missing {missing[:10]}, repeated {repeated[:10]}")


def test_rotation() -> None:
    install({"logrotate": "logrotate", "rotatelogs": "apache2-utils", "zstd": "zstd", "xz": "xz-utils", "bzip2": "bzip2"})
    with Story("agent_rotation") as story, contextlib.ExitStack() as processes:
        start = time.time_ns()
        folder = story.folder / "logs"
        folder.mkdir(mode=0o755)
        (folder / "old").mkdir(mode=0o755)
        logs = [NumberedLog(folder, name) for name in ["rename", *LOGROTATE, *DESTRUCTIVE, *ROTATELOGS]]
        (folder / "seconds_log").touch()
        for log in logs:
            if log.name in ROTATELOGS:
                command = ["rotatelogs", *(word.replace("LOG", str(log.path)) for word in ROTATELOGS[log.name].split())]
                log.pipe = processes.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0)).stdin
            log.write(1)

        jobs = [f"{{job_name: {job}, static_configs: [{{labels: {{job: {job}, __path__: '{folder}/{pattern}'}}}}]}}"
                for job, pattern in [("all", "**"), ("live", "*[a-z].log")]]
        positions = f"positions: {{filename: {story.folder}/positions.yaml}}"
        promtail = story.write("promtail.yaml", f"{positions}\nscrape_configs: [{', '.join(jobs)}]")
        ouro = story.ouro()
        agent = Agent(story, "--promtail", promtail, "--address", ouro.url, "--tenant", TENANT)
        catch_up(ouro, logs)

        chance = random.Random(1)
        losses = []
        for number in range(ROUNDS):
            for log in logs:
                log.write(chance.choice([1, 3, 10, 60]))
            time.sleep(chance.choice([0, 0, 0.05, 0.2]))
            logs[0].path.rename(f"{logs[0].path}.20261226-{number:06}")
            run_logrotate(story, folder, LOGROTATE, number)
            if number % CYCLE == CATCH_UP:
                catch_up(ouro, logs)
                run_logrotate(story, folder, DESTRUCTIVE, number)
            elif number % CYCLE == KILL_AGENT:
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
        catch_up(ouro, logs)
        losses += agent.status()["losses"]
        agent.stop()
        for log in logs:
            for job in log.jobs:
                check_log(story, job, log, stored_numbers(ouro, job, log, start))
        story.check("nothing else is stored", count_surplus(ouro, logs) == 0, count_surplus(ouro, logs))
        # After a kill, the agent cannot know that a file of the destructive modes had no more text.
        losses = [loss for loss in losses if loss["bytes"] or loss["reason"] != "file_deleted"]
        story.check(f"no loss is counted in {agent.starts} runs of the agent", not losses, losses)

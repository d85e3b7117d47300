"""Runs `ouro import` and `ouro compare`."""

import datetime
import os
import subprocess
import urllib.parse

from tests.real.harness import Failed, Story, request, wait_for

DAY_MS = 86_400_000


def iso_time(millis: int) -> str:
    return datetime.datetime.fromtimestamp(millis / 1000, datetime.UTC).isoformat()


def run_command(story: Story, command: str, url: str, *args: object, code: int = 0, env: dict[str, str] | None = None) -> str:
    """Returns the output, without the commas in numbers."""
    words = [str(word) for word in (story.ouro_path, command, "--address", url, *args)]
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=1800, env=os.environ | (env or {}))
    with (story.folder / "commands.log").open("a") as log:
        log.write(f"$ {' '.join(words)}\n{done.stdout}")
    if done.returncode != code:
        raise Failed(f"{' '.join(words)} exited with code {done.returncode}: {done.stdout[-3000:]}")
    return done.stdout.replace(",", "")


def check_output(story: Story, what: str, output: str, *texts: str) -> None:
    story.check(what, all(text in output for text in texts), f"expected {texts} in {output}")


def delete_rows(url: str, tenant: str, parameters: dict[str, object]) -> None:
    headers = {"X-Scope-OrgID": tenant}
    status, text = request(f"{url}?{urllib.parse.urlencode(parameters)}", headers=headers, method="POST")
    if status >= 300:
        raise Failed(f"{url} answered {status}: {text}")
    wait_for("the deletion", lambda: "processed" in request(url, headers=headers)[1])

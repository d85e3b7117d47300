"""Runs the commands and daemons of a test cluster."""

import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NoReturn

from tests.real.harness import Failed

# Starts a command as PID 1 of new namespaces.
UNSHARE = ["unshare", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc"]


def run(*command: str | Path, stdin: bytes | None = None) -> str:
    """Returns the command's output. Fails with its error output."""
    result = subprocess.run(command, input=stdin, capture_output=True)
    if result.returncode:
        raise Failed(f"{' '.join(map(str, command))} failed: {result.stderr.decode()}")
    return result.stdout.decode()


def succeeds(*command: str | Path) -> bool:
    return subprocess.run(command, capture_output=True).returncode == 0


def start(log: Path, *command: str | Path, cgroups: tuple[Path, ...] = ()) -> int:
    """Starts a daemon in `cgroups` and returns its PID."""

    def join_cgroups() -> None:
        for cgroup in cgroups:
            (cgroup / "cgroup.procs").write_text("0")

    with log.open("ab") as output:
        options: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
        return subprocess.Popen(command, preexec_fn=join_cgroups, start_new_session=True, **options).pid


def wait_for(what: str, condition: Callable[[], bool], seconds: int = 300) -> None:
    """Polls slowly, because most conditions start kubectl."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise Failed(f"waited {seconds} s for {what}")
        time.sleep(0.5)


def write(path: Path, content: str | dict[str, Any]) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))
    return path


def reap_children() -> NoReturn:
    """The duty of PID 1. When it ends, the kernel ends all processes of its namespace."""
    while True:
        os.wait()

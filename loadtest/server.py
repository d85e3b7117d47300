"""Runs a server process and measures it."""

import socket
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

START_SECONDS = 120


class LoadtestError(SystemExit):
    """An error that ends the script with its text, unless it is caught."""


def free_port() -> int:
    """Returns a port of the loopback interface that no process listens on."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port


def process_cpu_seconds(pid: int) -> float:
    """Returns the user and system CPU seconds of all threads of a process."""
    # The clock that clock_getcpuclockid(3) returns. /proc/PID/stat has steps of 10 ms.
    return time.clock_gettime(~pid << 3 | 2)


class Server:
    """A server on a port of the loopback interface. Its output is appended to a log file."""

    def __init__(self, command: list[str], port: int, log: Path, ready: str = "/ready", headers: dict[str, str] | None = None) -> None:
        """Starts the server, and waits until the path `ready` returns 200. `headers` are sent with each request."""
        self.url = f"http://127.0.0.1:{port}"
        self.headers = headers or {}
        with open(log, "ab") as output:
            self.process = subprocess.Popen(command, stdout=output, stderr=output, stdin=subprocess.DEVNULL)
        deadline = time.monotonic() + START_SECONDS
        while True:
            try:
                self.send(ready)
                return
            except OSError:
                if self.process.poll() is not None:
                    raise LoadtestError(f"{command[0]} ended: {log} says why") from None
                if time.monotonic() > deadline:
                    self.kill()
                    raise LoadtestError(f"{command[0]} is not ready after {START_SECONDS} s: {log} may say why") from None
                time.sleep(0.05)

    def send(self, path: str, body: bytes | None = None, method: str | None = None) -> bytes:
        """Returns the body of a successful response. Raises `urllib.error.HTTPError` for others."""
        request = urllib.request.Request(self.url + path, body, self.headers, method=method)
        with urllib.request.urlopen(request, timeout=600) as response:
            content: bytes = response.read()
            return content

    def memory(self, name: str) -> float:
        """Returns memory in MiB: VmRSS is the current value, VmHWM the peak."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.split(f"{name}:")[1].split()[0]) / 1024

    def cpu(self) -> float:
        """Returns the user and system CPU seconds."""
        return process_cpu_seconds(self.process.pid)

    def written_bytes(self) -> int:
        """Returns the bytes that the process has written to disk."""
        return int(Path(f"/proc/{self.process.pid}/io").read_text().split("write_bytes:")[1].split()[0])

    def wait_until_idle(self, quiet_seconds: int = 4, timeout: int = 300) -> None:
        """Waits until the process has used less than 6 % of a core for some consecutive seconds."""
        quiet, deadline = 0, time.monotonic() + timeout
        while quiet < quiet_seconds and time.monotonic() < deadline:
            before = self.cpu()
            time.sleep(1)
            quiet = quiet + 1 if self.cpu() - before < 0.06 else 0

    def stop(self) -> None:
        """Asks the process to end, and waits for it."""
        self.process.terminate()
        self.process.wait()

    def kill(self) -> None:
        """Ends the process immediately."""
        self.process.kill()
        self.process.wait()

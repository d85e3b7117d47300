"""What the definition of a program provides, and the names that its clients use."""

import http.client
import os
import random
import socket
import subprocess
import time
from abc import ABC, abstractmethod
from collections.abc import Callable

from tests.recordings.recorder.host import CLIENT_NETWORK, Log, wait_until

USERS = ["ada", "bjorn", "chiara", "dmitri", "emeka", "fatima", "greta", "hiro", "ines", "jonas", "kavya", "luis"]
TOPICS = ["minutes", "budget", "garden", "workshop", "repair-cafe", "library", "rota", "newsletter", "bikes", "choir", "kitchen"]
BROWSERS = [
    "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0",
    "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Safari/537.36",
    "Mozilla/5.0 (iPhone; CPU iPhone OS 17_6 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Mobile/15E148",
]
MISSING_PATHS = ["/favicon.ico", "/robots.txt", "/apple-touch-icon.png", "/old/index.html", "/sitemap.xml"]
SCANNED_PATHS = ["/wp-login.php", "/.env", "/.git/config", "/admin/", "/phpmyadmin/", "/xmlrpc.php", "/backup.zip", "/cgi-bin/test"]
# Errors by which a client reports a failed attempt. Any other error is a defect of the definition.
CLIENT_ERRORS: tuple[type[Exception], ...] = (OSError, EOFError, http.client.HTTPException, subprocess.TimeoutExpired)


class Program(ABC):
    """One run of a program. Attempts run in threads of their own."""

    name: str
    # Debian's packages. The first one gives the version.
    packages: list[str]
    node_packages: list[str] = []
    # A sentence each for the header.
    fault: str
    harmless_event: str
    # Whether attempts come at fixed intervals instead of random times.
    is_scheduled = False
    client_errors = CLIENT_ERRORS

    def __init__(self, log: Log, seed: str, interval_seconds: float, minute_seconds: float) -> None:
        self.log = log
        self.random = random.Random(seed)
        self.interval_seconds = interval_seconds
        # Less than 60 in a trial.
        self.minute_seconds = minute_seconds

    @abstractmethod
    def start(self) -> None:
        """Configures and starts the program and what it depends on."""

    @abstractmethod
    def attempt(self) -> bool:
        """Asks for one piece of work, and returns whether it was done. It does not read the log."""

    @abstractmethod
    def make_noise(self) -> object:
        """Causes an everyday failure that is not the program's fault."""

    @abstractmethod
    def cause_fault(self) -> None: ...

    @abstractmethod
    def mend(self) -> None: ...

    @abstractmethod
    def cause_harmless_event(self) -> None: ...

    def user(self) -> str:
        return self.random.choice(USERS)

    def topic(self) -> str:
        return self.random.choice(TOPICS)

    def number(self) -> int:
        return self.random.randrange(1, 10**6)

    def address(self) -> str:
        return f"{CLIENT_NETWORK}.{self.random.randrange(10, 60)}"

    def page(self) -> str:
        return self.random.choice(["/", f"/wiki/{self.topic()}", f"/events/{self.number() % 400}", f"/members/{self.user()}"])

    def connect(self, port: int, source: str = "") -> socket.socket:
        return socket.create_connection((f"{CLIENT_NETWORK}.1", port), 10, (source or self.address(), 0))

    def request(self, port: int, path: str, method: str = "GET", body: str | None = None, source: str = "", **headers: str) -> int:
        """Sends an HTTP request as a browser does, and returns the status."""
        connection = http.client.HTTPConnection("www.example.org", port, 10, (source or self.address(), 0))
        try:
            connection.request(method, path, body, {"User-Agent": self.random.choice(BROWSERS), **headers})
            response = connection.getresponse()
            response.read()
            return response.status
        finally:
            connection.close()

    def repeat(self, action: Callable[[], object], times: int, minutes: float) -> None:
        for _ in range(max(3, round(times * self.minute_seconds / 60))):
            try:
                action()
            except self.client_errors:
                pass
            time.sleep(minutes * 60 / times)

    def scan(self, port: int) -> None:
        """Asks the run's own server for pages that it does not have, for four minutes."""
        self.repeat(lambda: self.request(port, self.random.choice(SCANNED_PATHS), source=f"{CLIENT_NETWORK}.201"), 300, 4)

    def is_renewed(self, path: str, seconds: float) -> bool:
        """Waits for a scheduled job to write its result."""
        since = time.time()
        return wait_until(lambda: os.path.exists(path) and os.path.getmtime(path) > since, seconds)

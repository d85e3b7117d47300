"""Visitors and a scanner. Their record of each request and its answer is the truth that Ouro's figures must equal."""

import http.client
import itertools
import json
import threading
import time
from collections.abc import Iterable
from dataclasses import asdict, dataclass
from pathlib import Path

BROWSER = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"
SCANNER = "Mozilla/5.0 zgrab/0.x"
SCANS = [("GET", "/.env"), ("FOOBAR", "/"), ("GET", "/wp-login.php"), ("PROPFIND", "/"), ("POST", "/xmlrpc.php")]
# The proxy has no router for it.
NO_SITE = "unknown"


@dataclass
class Visit:
    # Unix seconds.
    time: float
    site: str
    method: str
    path: str
    status: int
    # Empty if the request has not reached the site's own code.
    pod: str

    @property
    def has_failed(self) -> bool:
        """A 501 answers an unknown method, which is the client's fault."""
        return self.status >= 500 and self.status != 501


class Visitors:
    def __init__(self, proxy_port: int, record_path: Path) -> None:
        self.proxy_port = proxy_port
        self.record_path = record_path
        self.record: list[Visit] = []
        self.busy_sites: list[str] = []
        # Whoever holds it knows that no visitor is waiting for an answer.
        self.lock = threading.Lock()
        self.turns = itertools.count()

    def take_turn(self) -> None:
        """Visits half of the busy sites. Every third turn also has a request of the scanner."""
        turn = next(self.turns)
        # Another thread changes the list.
        sites = list(self.busy_sites)
        for site in sites[turn % 2::2]:
            self.visit(site, "GET", f"/pages/{turn}" if turn % 3 else "/")
        if sites and turn % 3 == 0:
            targets = [*sites, NO_SITE]
            scan, target = divmod(turn // 3, len(targets))
            self.visit(targets[target], *SCANS[scan % len(SCANS)], agent=SCANNER)

    def visit(self, site: str, method: str = "GET", path: str = "/", agent: str = BROWSER) -> None:
        with self.lock:
            connection = http.client.HTTPConnection("127.0.0.1", self.proxy_port, timeout=60)
            connection.request(method, path, headers={"Host": f"{site}.example.test", "User-Agent": agent})
            answer = connection.getresponse()
            answer.read()
            connection.close()

            visit = Visit(time.time(), site, method, path, answer.status, answer.getheader("X-Pod", ""))
            self.record.append(visit)
            with self.record_path.open("a") as file:
                print(json.dumps(asdict(visit)), file=file)

    def list_visits(self, site: str) -> list[Visit]:
        return [visit for visit in self.record if visit.site == site]


def measure_downtime(visits: Iterable[Visit]) -> float:
    """Returns the seconds from each failed visit to the next visit."""
    return sum(following.time - visit.time for visit, following in itertools.pairwise(visits) if visit.has_failed)

"""A batch of lines in the four formats that Fastly writes for a package index."""

import random
import time
from dataclasses import dataclass, field
from email.utils import formatdate

RULES = """
groups:
  - name: downloads
    interval: 1h
    exact: true
    rules:
      - record: downloads
        expr: sum by (project) (count_over_time({service_name="downloads"} | pattern `<_>|<_>|<_>|<_>|<_>|<_>|<project>|<_>` [1h]))
"""
INSTALLER = 'pip/25.2 {"ci":null,"cpu":"x86_64","installer":{"name":"pip","version":"25.2"},"python":"3.13.5"}'
QUOTED_INSTALLER = INSTALLER.replace('"', r'\"')
TLS = "TLSv1.3|TLS_AES_128_GCM_SHA256"


@dataclass
class CdnBatch:
    # By `service_name`, as in Loki's push API.
    lines: dict[str, list[list[str]]] = field(default_factory=dict)
    downloads: int = 0
    index_requests: int = 0
    failed_index_requests: int = 0

    def add(self, stream: str, time_ns: int, line: str) -> None:
        self.lines.setdefault(stream, []).append([str(time_ns), line])

    def to_push(self) -> dict[str, object]:
        return {"streams": [{"stream": {"job": "fastly", "service_name": name}, "values": own} for name, own in self.lines.items()]}


def generate_batch(count: int = 2000, seconds: int = 120) -> CdnBatch:
    """A request for the index is in the log `requests`, and again in `simple` if it succeeds, or in `errors` if it fails."""
    batch = CdnBatch()
    dice = random.Random(1)
    end_ns = time.time_ns()
    for time_ns in range(end_ns - seconds * 10**9, end_ns, seconds * 10**9 // count):
        date = formatdate(time_ns // 10**9, usegmt=True)
        project = dice.choice(["boto3", "django", "health", "numpy", "six"])
        if dice.random() < 0.6:
            batch.downloads += 1
            path = f"/packages/ab/cd/{dice.getrandbits(240):060x}/{project}-1.2.0-py3-none-any.whl"
            batch.add("downloads", time_ns, f"download|{date}|US|{path}|{TLS}|{project}|1.2.0|bdist_wheel|{INSTALLER}")
            continue

        [status] = dice.choices([200, 304, 404, 503], [80, 12, 6, 2])
        start = f'192.0.2.{dice.randrange(256)} "{date}" - "GET /simple/{project}/" HTTP/1.1 {status} {0 if status == 304 else 4096} 0'
        access = f'{start} "MISS, HIT" "0, 3" "(null)" "(null)" "{QUOTED_INSTALLER}"'
        batch.index_requests += 1
        batch.add("requests", time_ns, access)
        if status == 503:
            batch.failed_index_requests += 1
            batch.add("errors", time_ns, f'{access} 15000321 "ERROR"')
        elif status != 404:
            batch.add("simple", time_ns, f"simple|{date}|US|/simple/{project}/|{TLS}||||{INSTALLER}")
    return batch

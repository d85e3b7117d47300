"""Pushes samples and log lines with given times."""

import json
import struct
import urllib.request
from collections.abc import Iterable

from tests.real.queries.streamed import field, snappy

Labels = dict[str, str]
# Seconds since 1970, and a value.
Sample = tuple[float, float]


def post(url: str, body: bytes, headers: dict[str, str]) -> None:
    urllib.request.urlopen(urllib.request.Request(url, body, headers), timeout=60).close()


def encode_series(labels: Labels, samples: Iterable[Sample]) -> bytes:
    """Encodes one series of remote write 1.0."""
    parts = [field(1, field(1, name.encode()) + field(2, value.encode())) for name, value in sorted(labels.items())]
    parts += [field(2, b"\x09" + struct.pack("<d", value) + field(2, int(at * 1000))) for at, value in samples]
    return bytes(field(1, b"".join(parts)))


def push_series(url: str, headers: dict[str, str], series: Iterable[bytes]) -> None:
    encoding = {"Content-Type": "application/x-protobuf", "Content-Encoding": "snappy"}
    post(f"{url}/api/v1/write", snappy(b"".join(series)), headers | encoding)


def push_line(url: str, headers: dict[str, str], labels: Labels, at: float, line: str) -> None:
    body = {"streams": [{"stream": labels, "values": [[str(int(at * 1e9)), line]]}]}
    post(f"{url}/loki/api/v1/push", json.dumps(body).encode(), headers | {"Content-Type": "application/json"})

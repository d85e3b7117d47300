"""Measures how tenants affect each other: a cheap query beside ten expensive ones, and the memory of four large
results.

    python3 -m loadtest tenants.neighbours --bin target/release/ouro [--memory 1GiB] [--cores 2] [--series 20000]

The process is new, with `memory.limit` set to --memory, and limited to --cores cores. Exits with 1 if a cheap query
takes a second, if the process ends, or if it exceeds its memory limit.
"""

import argparse
import http.client
import json
import os
import pathlib
import statistics
import sys
import tempfile
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable

from loadtest.ouro import Ouro

HEAVY = "max_over_time(changes(vector(1)[1d:1s])[3h:1s])"
RUNS = 20
BATCH = 2000
UNITS = {"MiB": 1, "GiB": 1024}
# Status, text and milliseconds.
Answer = tuple[int, str, float]


def call(ouro: Ouro, tenant: str, path: str, body: bytes | None = None, **parameters: str | int) -> Answer:
    """Returns status, text and milliseconds. The status is 0 if the process ended."""
    headers = {"X-Scope-OrgID": tenant, "Content-Type": "application/json"}
    wanted = urllib.request.Request(f"{ouro.url}{path}?{urllib.parse.urlencode(parameters)}", body, headers)
    begun = time.monotonic()
    try:
        with urllib.request.urlopen(wanted, timeout=600) as answer:
            status, text = answer.status, answer.read(1 << 20)
            while answer.read(1 << 20):
                pass
    except urllib.error.HTTPError as error:
        status, text = error.code, error.read()
    except (OSError, http.client.HTTPException) as error:
        status, text = 0, str(error).encode()
    return status, text.decode(errors="replace"), (time.monotonic() - begun) * 1e3


def push(ouro: Ouro, tenant: str, series: int, now: int) -> None:
    """Pushes the series `m{n="…"}` as OTLP, with two samples each."""
    for first in range(0, series, BATCH):
        points = [{"attributes": [{"key": "n", "value": {"stringValue": str(n)}}], "timeUnixNano": str(at * 10**9), "asDouble": n}
                  for n in range(first, min(first + BATCH, series)) for at in (now - 15, now)]
        metrics = [{"name": "m", "gauge": {"dataPoints": points}}]
        body = {"resourceMetrics": [{"resource": {}, "scopeMetrics": [{"metrics": metrics}]}]}
        status, text, _ = call(ouro, tenant, "/otlp/v1/metrics", json.dumps(body).encode())
        if status != 200:
            sys.exit(f"a push was answered with {status}: {text}")


def at_once(calls: list[Callable[[], Answer]]) -> tuple[list[threading.Thread], list[Answer]]:
    """Starts calls concurrently. Returns their threads, and the list that they write the responses to."""
    answers: list[Answer] = [(0, "not asked", 0.0)] * len(calls)

    def run(at: int) -> None:
        answers[at] = calls[at]()

    threads = [threading.Thread(target=run, args=(at,), daemon=True) for at in range(len(calls))]
    for thread in threads:
        thread.start()
    return threads, answers


def beside_heavy(ouro: Ouro, now: int) -> bool:
    cheap: dict[str, Callable[[], Answer]] = {
        "PromQL": lambda: call(ouro, "cheap", "/prometheus/api/v1/query", query="m", time=now),
        "LogQL": lambda: call(ouro, "cheap", "/loki/api/v1/query_range", query='{app="a"}'),
        "labels": lambda: call(ouro, "cheap", "/prometheus/api/v1/labels"),
        "labels of the heavy tenant": lambda: call(ouro, "heavy", "/prometheus/api/v1/labels"),
    }
    seconds = 60
    threads, _ = at_once([lambda: call(ouro, "heavy", "/prometheus/api/v1/query", query=HEAVY, timeout=f"{seconds}s")] * 10)
    time.sleep(1)
    worst = 0.0
    for name, ask in cheap.items():
        times = []
        for _ in range(RUNS):
            status, text, ms = ask()
            if status != 200:
                sys.exit(f"{name} was answered with {status}: {text}")
            times.append(ms)
        worst = max(worst, *times)
        print(f"  {name:28} median {statistics.median(times):6.0f} ms, longest {max(times):6.0f} ms")
    print(f"  heavy queries that still run: {sum(thread.is_alive() for thread in threads)} of 10", flush=True)
    return worst < 1000


def large_answers(ouro: Ouro, now: int) -> bool:
    """Requests four large results concurrently, each with all series at 11,000 steps, and one small result."""
    ask: dict[str, str | int] = {"query": "last_over_time(m[3h])", "start": now - 10_999, "end": now, "step": 1}
    path = "/prometheus/api/v1/query_range"
    calls = [lambda: call(ouro, "heavy", path, None, **ask)] * 4 + [lambda: call(ouro, "cheap", path, None, **ask)]
    threads, answers = at_once(calls)
    for thread in threads:
        thread.join()
    for status, text, ms in answers:
        print(f"  {status} after {ms:6.0f} ms: {text[:230]}")
    return answers[-1][0] == 200


def main() -> None:
    arguments = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    arguments.add_argument("--bin", default="target/release/ouro", type=pathlib.Path)
    arguments.add_argument("--memory", default="1GiB", help="memory.limit, in MiB or GiB")
    arguments.add_argument("--cores", default=2, type=int)
    arguments.add_argument("--series", default=20_000, type=int)
    args = arguments.parse_args()
    limit = float(args.memory[:-3]) * UNITS[args.memory[-3:]]
    os.environ["OURO_MEMORY__LIMIT"] = args.memory
    os.sched_setaffinity(0, set(sorted(os.sched_getaffinity(0))[:args.cores]))
    good = True
    with tempfile.TemporaryDirectory() as scratch:
        ouro, now = Ouro(str(args.bin.resolve()), f"{scratch}/data"), int(time.time())
        push(ouro, "heavy", args.series, now)
        push(ouro, "cheap", 1, now)
        print(f"{args.memory}, {args.cores} cores; memory {ouro.memory('VmRSS'):.0f} MiB with {args.series:,} series")
        print("four answers of all series at 11,000 steps, and one of one series, at once:")
        good &= large_answers(ouro, now)
        print(f"  memory at most {ouro.memory('VmHWM'):.0f} MiB")
        print("cheap queries beside ten heavy ones of another tenant:")
        good &= beside_heavy(ouro, now)
        most = ouro.memory("VmHWM")
        good &= most < limit and ouro.process.poll() is None
        print(f"memory at most {most:.0f} MiB of {limit:.0f}")
        ouro.process.kill()
        ouro.process.wait()
    sys.exit(0 if good else 1)


if __name__ == "__main__":
    main()

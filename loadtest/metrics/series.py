"""Measures the cost of many active series: pushing, storing and flushing them, and replaying them after a crash.

    python3 -m loadtest metrics.series --bin target/release [--series 100000 1000000] [--samples 10]

Each size has a new process, which flushes only on request. Memory is the resident memory above that of the idle
process. CPU time is that of all threads of the process. Exits with 1 if a series is missing.
"""

import argparse
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import urllib.parse

from loadtest.ouro import Ouro

TENANT = "load-0"
NO_FLUSH = {"BYTES": "1TiB", "ROWS": "1000000000000", "MEMORY": "1TiB", "AGE": "1d"}


def ask(ouro, query, at):
    """Runs a query with a single value. Returns the value, the milliseconds and the CPU milliseconds."""
    begun, cpu = time.monotonic(), ouro.cpu()
    path = "/prometheus/api/v1/query?" + urllib.parse.urlencode({"query": query, "time": at})
    result = json.loads(ouro.send(path))["data"]["result"]
    value = int(float(result[0]["value"][1])) if result else 0
    return value, (time.monotonic() - begun) * 1e3, (ouro.cpu() - cpu) * 1e3


def settled(ouro):
    """Returns the lowest resident memory within ten seconds."""
    least = ouro.memory("VmRSS")
    for _ in range(10):
        time.sleep(1)
        least = min(least, ouro.memory("VmRSS"))
    return least


def measure(args, count, scratch):
    folder, tools = f"{scratch}/{count}", pathlib.Path(args.bin).resolve()
    ouro, good = Ouro(str(tools / "ouro"), folder, TENANT), True
    time.sleep(1)
    idle, cpu, begun, end = ouro.memory("VmRSS"), ouro.cpu(), time.monotonic(), int(time.time())
    push = [tools / "loadtest", "history", "--target", ouro.url, "--tenant", TENANT, "--series", count,
            "--targets", max(1, count // 1000), "--span", f"{args.samples - 1}m", "--step", "1m", "--end", end]
    subprocess.run([str(word) for word in push], check=True, stdout=subprocess.DEVNULL)
    seconds, cpu, rows = time.monotonic() - begun, ouro.cpu() - cpu, count * args.samples
    steady = settled(ouro)
    print(f"{count:,} series x {args.samples}: taken in {seconds:.0f} s, {cpu / rows * 1e6:.2f} CPU-s per M samples")
    print(f"  memory +{steady - idle:.0f} MiB ({(steady - idle) * 2**20 / count:.0f} bytes a series), "
          f"at most +{ouro.memory('VmHWM') - idle:.0f}")

    def counted(where):
        nonlocal good
        found, ms, cpu = ask(ouro, 'count({__name__=~".+"})', end)
        wrong = "" if found >= count * 0.99 else "  WRONG"
        good &= not wrong
        print(f"  {where}: {found:,} series counted in {ms:.0f} ms, {cpu:.0f} CPU-ms{wrong}")

    counted("from the head")
    ouro.process.kill()
    ouro.process.wait()
    begun = time.monotonic()
    ouro = Ouro(str(tools / "ouro"), folder, TENANT)
    ready = time.monotonic() - begun
    print(f"  after kill -9: ready in {ready:.1f} s, memory +{settled(ouro) - idle:.0f} MiB")
    counted("after kill -9")
    cpu, begun = ouro.cpu(), time.monotonic()
    ouro.send("/flush?wait=true", b"", "POST")
    seconds, cpu = time.monotonic() - begun, ouro.cpu() - cpu
    size = sum(file.stat().st_size for file in pathlib.Path(folder, "objects").rglob("*.seg"))
    print(f"  flushed in {seconds:.1f} s, {cpu:.1f} CPU-s; {size / rows:.2f} bytes a sample, {size / count:.0f} a series")
    print(f"  memory +{settled(ouro) - idle:.0f} MiB, at most +{ouro.memory('VmHWM') - idle:.0f}")
    counted("from segments")
    ouro.stop()
    return good


def main():
    arguments = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    arguments.add_argument("--bin", default="target/release")
    arguments.add_argument("--series", type=int, nargs="+", default=[100_000, 1_000_000])
    arguments.add_argument("--samples", type=int, default=10, help="of each series, a minute apart")
    args = arguments.parse_args()
    os.environ.update({f"OURO_INGESTER__FLUSH__{name}": value for name, value in NO_FLUSH.items()})
    with tempfile.TemporaryDirectory() as scratch:
        good = [measure(args, count, scratch) for count in args.series]
    sys.exit(0 if all(good) else 1)


if __name__ == "__main__":
    main()

"""Imports the same blocks with `ouro import`, and with vmctl into VictoriaMetrics. Prints the CPU time and memory of both ends.

    python3 -m loadtest metrics.imports [--bin target/release] [--series 2000] [--hours 54] [--blocks FOLDER]

It needs Debian's `prometheus`, `victoria-metrics` and `time`. promtool writes the blocks into FOLDER unless that exists, so it may
be a real snapshot. A sample follows every 15 s; half of the series are counters, a quarter gauges, and a quarter constants.
"""

import argparse
import json
import os
import random
import subprocess
import tempfile
import time
from pathlib import Path

from loadtest.benchmark.tables import format_number, markdown_table
from loadtest.ouro import Ouro
from loadtest.server import LoadtestError, Server, free_port

BLOCK_HOURS = 54
SCRAPE_SECONDS = 15
MERGE_INTERVAL_SECONDS = 5


def write_blocks(folder: Path, scratch: Path, series: int, hours: float) -> None:
    rng = random.Random(1)
    start = int((time.time() / 3600 - hours - 24) // BLOCK_HOURS) * BLOCK_HOURS * 3600
    with (scratch / "samples.txt").open("w") as text:
        for number in range(series):
            name = f'metric_{number % 199}{{job="app",pod="pod-{number // 199}"}}'
            value = rng.randrange(10**6)
            low, high = [(0, 3), (0, 5000), (-200, 200), (0, 0)][number % 4]
            for at in range(start + number // 199 % SCRAPE_SECONDS, start + int(hours * 3600), SCRAPE_SECONDS):
                value += int(low + rng.random() * (high - low))
                text.write(f"{name} {value / 100 if low else value} {at}\n")
        text.write("# EOF\n")
    command = ["promtool", "tsdb", "create-blocks-from", "--quiet", f"--max-block-duration={BLOCK_HOURS}h", "openmetrics"]
    subprocess.run([*command, text.name, str(folder)], check=True)
    os.remove(text.name)


def measure(name: str, server: Server, command: list[str], samples: int) -> list[str]:
    """Includes the merges that follow the import."""
    # vmctl's progress bar needs a terminal.
    _, terminal = os.openpty()
    try:
        before = server.cpu()
        done = subprocess.run(["time", "--format", "\\n%e %U %S %M", *command], stdin=terminal, capture_output=True, text=True)
        if done.returncode != 0:
            raise LoadtestError(done.stderr)
        seconds, user, system, peak_kib = map(float, done.stderr.splitlines()[-1].split())
        time.sleep(MERGE_INTERVAL_SECONDS)
        server.wait_until_idle(quiet_seconds=2)
        server_cpu = server.cpu() - before
        rate = samples / 1e6 / (user + system + server_cpu)
        return [name, *map(format_number, [seconds, user + system, server_cpu, rate, peak_kib / 1024, server.memory("VmHWM")])]
    finally:
        server.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, default=Path("target/release"))
    parser.add_argument("--series", type=int, default=2000)
    parser.add_argument("--hours", type=float, default=BLOCK_HOURS)
    parser.add_argument("--blocks", type=Path)
    args = parser.parse_args()
    os.environ.update(OURO_COMPACTOR__INTERVAL=f"{MERGE_INTERVAL_SECONDS}s")

    with tempfile.TemporaryDirectory() as name:
        scratch = Path(name)
        blocks = args.blocks or scratch / "blocks"
        if not blocks.exists():
            write_blocks(blocks, scratch, args.series, args.hours)
        samples = sum(json.loads(meta.read_text())["stats"]["numSamples"] for meta in blocks.glob("*/meta.json"))

        ouro = Ouro(args.bin / "ouro", scratch / "ouro")
        rows = [measure("Ouro", ouro, [str(args.bin / "ouro"), "import", "--blocks", str(blocks), "--address", ouro.url], samples)]

        port = free_port()
        flags = [f"-httpListenAddr=127.0.0.1:{port}", f"-storageDataPath={scratch}/victoria", "-retentionPeriod=10y"]
        victoria = Server(["victoria-metrics", *flags], port, scratch / "victoria.log", "/health")
        # Compression would only add to its CPU time.
        command = ["vmctl", "prometheus", "-s", f"--prom-snapshot={blocks}", f"--vm-addr={victoria.url}", "--vm-compress=false"]
        rows.append(measure("vmctl, VictoriaMetrics", victoria, command, samples))

    header = ["seconds", "client CPU s", "server CPU s", "million samples per CPU s", "client MiB", "server MiB"]
    print(markdown_table([f"{samples:,} samples", *header], rows))


if __name__ == "__main__":
    main()

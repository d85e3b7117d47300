"""Reads the same lines from a Loki with `ouro import` and with logcli. Prints the time, CPU time and memory of each.

    python3 -m loadtest logs.loki_import --loki URL [--logcli PROGRAM] [--bin target/release] [--lines 1000000]

Loki must be a single process with `auth_enabled`. It gets a new tenant, and is flushed. logcli only prints the lines,
with four workers. The script needs Debian's `time`.
"""

import argparse
import random
import subprocess
import tempfile
import time
from pathlib import Path

from loadtest.benchmark.tables import format_number, markdown_table
from loadtest.logs.shapes import logfmt_line
from loadtest.ouro import Ouro
from loadtest.server import LoadtestError
from tests.real.imports.command import iso_time
from tests.real.imports.log_history import END, START, Line, send_lines, stream_of
from tests.real.queries.loki_comparison.servers import flush_loki

SELECTOR = '{service_name=~".+"}'


def generate_lines(count: int) -> list[Line]:
    rng = random.Random(1)
    streams = [stream_of(f"app-{number % 10}", pod=f"pod-{number}") for number in range(50)]
    lines = []
    for number in range(count):
        time_ns = START + 1 + (END - START) * number // count
        text = logfmt_line(rng, time.gmtime(time_ns // 10**9)).text
        lines.append(Line(time_ns, text, rng.choice(streams)))
    return lines


def measure(name: str, command: list[str], ouro: Ouro) -> list[str]:
    before = ouro.cpu()
    done = subprocess.run(["time", "--format", "\\n%e %U %S %M", *command], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    if done.returncode != 0:
        raise LoadtestError(done.stderr)
    seconds, user, system, peak_kib = map(float, done.stderr.splitlines()[-1].split())
    row = [name, *map(format_number, [seconds, user + system, ouro.cpu() - before, peak_kib / 1024])]
    ouro.wait_until_idle()
    return row


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--loki", required=True)
    parser.add_argument("--logcli", default="logcli")
    parser.add_argument("--bin", type=Path, default=Path("target/release"))
    parser.add_argument("--lines", type=int, default=1_000_000)
    args = parser.parse_args()

    tenant = f"import-{time.time_ns()}"
    send_lines(args.loki, tenant, generate_lines(args.lines))
    flush_loki(args.loki)
    times = ["--from", iso_time(START // 10**6), "--to", iso_time(END // 10**6)]

    with tempfile.TemporaryDirectory() as scratch:
        ouro = Ouro(args.bin / "ouro", f"{scratch}/ouro")
        copy = [str(args.bin / "ouro"), "import", "--loki", args.loki, "--source-tenant", tenant, "--match", SELECTOR, "--address", ouro.url]
        logcli = [args.logcli, "query", SELECTOR, f"--addr={args.loki}", f"--org-id={tenant}", "--quiet", "--forward", "--batch=5000",
                  "--output=jsonl", "--parallel-max-workers=4", f"--part-path-prefix={scratch}/part", "--merge-parts"]
        commands = {"ouro import": copy, "its repeat": copy, "logcli": logcli}
        try:
            rows = [measure(name, command + times, ouro) for name, command in commands.items()]
        finally:
            ouro.stop()
    print(markdown_table([f"{args.lines:,} lines", "seconds", "client CPU s", "Ouro's CPU s", "client MiB"], rows))


if __name__ == "__main__":
    main()

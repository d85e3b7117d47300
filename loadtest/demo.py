"""Measures how long `ouro demo` takes until it is ready, and what it costs afterwards.

    python3 -m loadtest demo target/release/ouro
"""

import argparse
import subprocess
import time
from pathlib import Path

from loadtest.server import LoadtestError, process_cpu_seconds


def measure_start(ouro: Path, idle_seconds: int) -> str:
    begun = time.monotonic()
    with subprocess.Popen([ouro, "demo", "--listen", "127.0.0.1:0"], stdout=subprocess.PIPE, text=True) as process:
        try:
            if not any(line.startswith("The demo is ready") for line in process.stdout or []):
                raise LoadtestError("the demo ended before it was ready")
            start_cpu = process_cpu_seconds(process.pid)
            result = f"ready after {time.monotonic() - begun:.1f} s and {start_cpu:.1f} s of CPU"

            if idle_seconds:
                time.sleep(idle_seconds)
                result += f", then {(process_cpu_seconds(process.pid) - start_cpu) / idle_seconds:.1%} of a core"
            peak_kib = int(Path(f"/proc/{process.pid}/status").read_text().split("VmHWM:")[1].split()[0])
            return f"{result}, at most {peak_kib / 1024:.0f} MiB"
        finally:
            process.terminate()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("ouro", type=Path)
    parser.add_argument("--idle-seconds", type=int, default=120, help="for which it goes on once it is ready")
    args = parser.parse_args()

    print(measure_start(args.ouro.resolve(), args.idle_seconds))


if __name__ == "__main__":
    main()

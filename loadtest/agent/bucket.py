"""Measures how fast `ouro agent` reads the files of a CDN from a bucket, with one thread and with several.

    python3 -m loadtest agent.bucket --bin target/release [--mb 1000] [--threads 1 2]

The files have the batches of `loadtest run pypi`, compressed with zstd, in a local folder. The agent finds the times of
their lines, syncs them to its queue and pushes them. The receiver discards what it gets. Exits with 1 if a line is
missing or sent twice.
"""

import argparse
import http.server
import json
import subprocess
import tempfile
import time
from functools import partial
from pathlib import Path

from loadtest.agent.pod_logs import AgentPeers, Collector, Measurement, count_sent_lines, serve
from loadtest.benchmark.corpus import Corpus
from loadtest.benchmark.tables import markdown_table
from loadtest.server import free_port, process_cpu_seconds


def measure(program: Path, files: Path, lines: int, threads: int, receiver_url: str) -> Measurement:
    """The time begins with the first push, because a local file is read only after it has rested."""
    bucket = {"url": files.as_uri(), "poll_interval": "1s", "threads": threads, "labels": {"service_name": "cdn"}}
    settings = {"address": receiver_url, "logs": [{"job_name": "cdn", "bucket": bucket}], "status": {"send": False}}
    listen = f"127.0.0.1:{free_port()}"

    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "agent.yaml").write_text(json.dumps(settings))
        command = [str(program), "agent", "--config", f"{folder}/agent.yaml", "--data", f"{folder}/data", "--listen", listen]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            agent = Collector(process, partial(count_sent_lines, listen))
            try:
                while (first_lines := agent.count_lines()) <= 0 and process.poll() is None:
                    time.sleep(0.02)
                begun = time.monotonic()
                agent.wait_for_lines(lines)
                lines_per_second = (lines - first_lines) / (time.monotonic() - begun)
                return Measurement(lines_per_second, process_cpu_seconds(process.pid) / lines * 1e6, agent.peak_mib())
            finally:
                process.kill()


def format_row(threads: int, cost: Measurement) -> list[str]:
    return [str(threads), f"{cost.lines_per_second:.0f}", f"{cost.cpu_micros_per_line:.1f}", f"{cost.peak_mib:.0f}"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, required=True, help="the folder with ouro and loadtest")
    parser.add_argument("--mb", type=int, default=1000, help="the size of all lines")
    parser.add_argument("--threads", type=int, nargs="+", default=[1, 2])
    args = parser.parse_args()

    receiver_url = f"http://127.0.0.1:{serve(http.server.ThreadingHTTPServer(('127.0.0.1', 0), AgentPeers))}"
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        corpus = Corpus(args.bin / "loadtest", folder, "logs")
        corpus.generate_pypi(args.mb, as_delivered=True)
        files = Path(folder, "posts")
        # The manifest does not count their lines.
        for file in files.glob("*-repeat.*"):
            file.unlink()

        for threads in args.threads:
            cost = measure(args.bin / "ouro", files, corpus.manifest()["lines"], threads, receiver_url)
            rows.append(format_row(threads, cost))

    header = ["threads", "lines/s", "CPU µs a line", "peak MiB"]
    print(markdown_table(header, rows))


if __name__ == "__main__":
    main()

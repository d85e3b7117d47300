"""Measures how fast `ouro agent` reads the files of a CDN from a bucket, with one thread and with several.

    python3 -m loadtest agent.bucket --bin target/release [--mb 1000] [--threads 1 2] [--runs 3]

The files have the batches of `loadtest run pypi`, compressed with zstd, in a local folder. The agent finds the times of
their lines, syncs them to its queue and pushes them. The receiver discards what it gets. Each figure is the median of
the runs, with their range. Exits with 1 if a line is missing or sent twice.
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
from loadtest.benchmark.tables import format_spread, markdown_table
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


def format_row(threads: int, runs: list[Measurement]) -> list[str]:
    return [
        str(threads),
        format_spread([run.lines_per_second for run in runs], 0),
        format_spread([run.cpu_micros_per_line for run in runs]),
        format_spread([run.peak_mib for run in runs], 0),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, required=True, help="the folder with ouro and loadtest")
    parser.add_argument("--mb", type=int, default=1000, help="the size of all lines")
    parser.add_argument("--threads", type=int, nargs="+", default=[1, 2])
    parser.add_argument("--runs", type=int, default=3)
    args = parser.parse_args()

    receiver_url = f"http://127.0.0.1:{serve(http.server.ThreadingHTTPServer(('127.0.0.1', 0), AgentPeers))}"
    results: dict[int, list[Measurement]] = {threads: [] for threads in args.threads}
    with tempfile.TemporaryDirectory() as folder:
        corpus = Corpus(args.bin / "loadtest", folder, "logs")
        corpus.generate_pypi(args.mb, as_delivered=True)
        files = Path(folder, "posts")
        # The manifest does not count their lines.
        for file in files.glob("*-repeat.*"):
            file.unlink()

        for _ in range(args.runs):
            for threads, runs in results.items():
                runs.append(measure(args.bin / "ouro", files, corpus.manifest()["lines"], threads, receiver_url))

    header = ["threads", "lines/s", "CPU µs a line", "peak MiB"]
    print(markdown_table(header, [format_row(threads, runs) for threads, runs in results.items()]))


if __name__ == "__main__":
    main()

"""Measures how fast one core scans raw lines, and the latency of a search for one id and of the newest lines.

    python3 -m loadtest logs.scan --bin target/release [--corpus target/benchmark] [--data DIR] [--runs 5]

The corpus is written by `loadtest corpus logs`. It is pushed and flushed once, and data in --data is reused. Then each
query runs several times. The CPU time is the mean of all threads of the server. GB/s is the raw size of the corpus
divided by the CPU time, so it is the speed of one core.
"""

import argparse
import pathlib
import statistics
import tempfile
import time

from loadtest.benchmark.corpus import Corpus
from loadtest.ouro import Ouro

ALL = '{cluster=~".+"}'
SCANS = {
    "every line, counted": f"sum(count_over_time({ALL}[1m]))",
    "a text in no line": f'sum(count_over_time({ALL} |= "9f3e2a77-none" [1m]))',
    "a text in many lines": f'sum(count_over_time({ALL} |= "certifi" [1m]))',
    "a regular expression": f'sum(count_over_time({ALL} |~ "cer.*whl" [1m]))',
    "a field of JSON": f"sum by (app) (rate({ALL} | json | DownstreamStatus >= 500 [1m]))",
}
LINES = {
    "a request id": f'{ALL} |= "NEEDLE"',
    "the newest 100": ALL,
    "the newest 100 of a kind": f'{ALL} |= "GET"',
}


def load(ouro, corpus, manifest):
    begun = time.monotonic()
    corpus.push(f"{ouro.url}/loki/api/v1/push")
    pushed = time.monotonic()
    ouro.send("/flush?wait=true", b"", "POST")
    print(f"{manifest['raw_bytes'] / 1e9:.1f} GB pushed in {pushed - begun:.1f} s, flushed in "
          f"{time.monotonic() - pushed:.1f} s, {ouro.cpu():.1f} CPU-s")


def ask(ouro, args, query, times):
    """Returns the median wall time and the mean CPU time in ms, without the first run."""
    ouro.ask("query_range", query=query, limit=100, **times)
    before = ouro.cpu()
    walls = [ouro.ask("query_range", query=query, limit=100, **times)[1] for _ in range(args.runs)]
    return statistics.median(walls), (ouro.cpu() - before) * 1e3 / args.runs


def main():
    arguments = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    arguments.add_argument("--bin", default="target/release")
    arguments.add_argument("--corpus", default="target/benchmark")
    arguments.add_argument("--data")
    arguments.add_argument("--runs", type=int, default=5)
    args = arguments.parse_args()
    corpus = Corpus(pathlib.Path(args.bin, "loadtest"), args.corpus, "logs")
    manifest = corpus.manifest()
    binary = str(pathlib.Path(args.bin, "ouro").resolve())
    with tempfile.TemporaryDirectory() as scratch:
        folder = pathlib.Path(args.data or f"{scratch}/data")
        is_new = not folder.exists()
        ouro = Ouro(binary, str(folder))
        if is_new:
            load(ouro, corpus, manifest)
        times = {"start": manifest["start"], "end": manifest["end"], "step": 60}
        for name, query in SCANS.items():
            wall, cpu = ask(ouro, args, query, times)
            speed = manifest["raw_bytes"] / 1e9 / (cpu / 1e3)
            print(f"{name:26} {wall:7.0f} ms, {cpu:7.0f} CPU-ms, {speed:5.1f} GB/s a core   {query}")
        for name, query in LINES.items():
            wall, cpu = ask(ouro, args, query.replace("NEEDLE", manifest["needles"][1]["id"]), times)
            print(f"{name:26} {wall:7.0f} ms, {cpu:7.0f} CPU-ms   {query}")
        ouro.stop()


if __name__ == "__main__":
    main()

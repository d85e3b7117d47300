"""Compares the CPU time of queries between two builds, which run them in turn so that other load affects both
equally.

    python3 -m loadtest benchmark.turns BEFORE AFTER [--corpus target/benchmark] [--runs 20] [--kinds logs metrics]

BEFORE and AFTER are executables. --corpus has the files of `loadtest corpus logs` and `metrics`. The queries are those of
compare.py. Each build flushes its own data, and both run on the same core. Prints the mean CPU ms of the server
without the first run, for the tenant alone and with an empty second tenant.
"""
import argparse
import os
import pathlib
import statistics
import tempfile

from loadtest.benchmark.corpus import QUERIES, Corpus
from loadtest.ouro import Ouro

# The API of the queries, the path for pushes, and the path before that of each query.
KINDS = {"logs": ("loki", "/loki/api/v1/push", ""), "metrics": ("prometheus", "/api/v1/push", "/prometheus")}
TENANTS = ["anonymous", "anonymous|empty"]


def load(binary, folder, corpus, path):
    ouro = Ouro(binary, folder)
    corpus.push(ouro.url + path)
    ouro.send("/flush?wait=true", method="POST")
    ouro.stop()


def spent(ouro, tenants, path):
    ouro.headers["X-Scope-OrgID"] = tenants
    before = ouro.cpu()
    ouro.send(path)
    return (ouro.cpu() - before) * 1e3


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("before", type=pathlib.Path)
    parser.add_argument("after", type=pathlib.Path)
    parser.add_argument("--loadtest", type=pathlib.Path, default=pathlib.Path("target/release/loadtest"))
    parser.add_argument("--corpus", type=pathlib.Path, default=pathlib.Path("target/benchmark"))
    parser.add_argument("--queries", type=pathlib.Path, default=QUERIES)
    parser.add_argument("--runs", type=int, default=20)
    parser.add_argument("--kinds", nargs="+", default=list(KINDS), choices=list(KINDS))
    args = parser.parse_args()
    for kind in args.kinds:
        corpus, (api, push, prefix) = Corpus(args.loadtest, args.corpus, kind), KINDS[kind]
        with tempfile.TemporaryDirectory() as folder:
            folders = [f"{folder}/{name}" for name in ("before", "after")]
            binaries = [args.before.resolve(), args.after.resolve()]
            for binary, data in zip(binaries, folders):
                load(binary, data, corpus, push)
            cores = os.sched_getaffinity(0)
            os.sched_setaffinity(0, {max(cores)})
            both = [Ouro(binary, data) for binary, data in zip(binaries, folders)]
            os.sched_setaffinity(0, cores)
            print(f"{kind:24}{'before':>9}{'after':>9}{'before, two':>13}{'after, two':>13}  CPU ms")
            for title, path in corpus.queries(api, args.queries):
                turns = [(ouro, tenants) for tenants in TENANTS for ouro in both]
                runs = [[spent(ouro, tenants, prefix + path) for ouro, tenants in turns] for _ in range(args.runs + 1)][1:]
                before, after, before_two, after_two = (statistics.mean(times) for times in zip(*runs))
                print(f"{title:24}{before:9.1f}{after:9.1f}{before_two:13.1f}{after_two:13.1f}", flush=True)
            for ouro in both:
                ouro.stop()


if __name__ == "__main__":
    main()

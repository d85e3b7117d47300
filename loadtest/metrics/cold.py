"""Measures queries by new processes with empty caches, over a local folder and over a distant object store.

    python3 -m loadtest metrics.cold --bin target/release --data DIR [--sets day hour month logs] [--latency 20] [--runs 3]
        [--corpus target/benchmark]

The sets are those of dashboards.py, whose folder can be reused (`--data`), and `logs`: the files of `loadtest corpus
logs` in --corpus, with the queries of benchmark/compare.py. Each set is loaded once. For each query, two processes start half a
second earlier over the same objects; in that time they read the ends of the objects. One reads the objects as files from
the kernel's page cache. The other reads them from an S3 server that delays each response (`s3-far-away` of the package
ouro-tests). Prints the median times, their ratio, and the requests and bytes read from the distant store. `waits` is the
difference of the times divided by the latency, which is about the number of consecutive requests.
"""
import argparse
import json
import pathlib
import shutil
import statistics
import subprocess
import sys
import time
import urllib.parse
import urllib.request

from loadtest.benchmark.corpus import QUERIES, Corpus
from loadtest.metrics import dashboards

SETTINGS = """log: {level: warn}
limits: {reject_old: unlimited, creation_grace: unlimited, ingestion_rate: unlimited,
  out_of_order_window: unlimited, retention: {logs: unlimited, metrics: unlimited}}
observe: {enabled: false}
compactor: {interval: 1d}
"""


# Seconds after the start in which a process reads the ends of the objects, as it does with every new object.
SETTLED = 0.5


class Ouro:
    """A process over a copy of a data folder without its objects."""

    def __init__(self, binary, folder, objects, tenant):
        self.binary, self.folder, self.objects = binary, folder, objects
        self.headers = {"Cache-Control": "no-store", **({"X-Scope-OrgID": tenant} if tenant else {})}

    def start(self):
        self.url = f"http://127.0.0.1:{dashboards.free_port()}"
        settings = self.folder / "ouro.yaml"
        settings.write_text(SETTINGS + f"objects: {json.dumps(self.objects)}\n")
        with open(self.folder / "log", "ab") as log:
            command = [self.binary, "--config", settings, "--data", self.folder / "data", "--listen", self.url[7:]]
            self.process = subprocess.Popen([str(part) for part in command], stdout=log, stderr=log,
                                            stdin=subprocess.DEVNULL)
        while True:
            try:
                self.send("/ready")
                return
            except OSError:
                if self.process.poll() is not None:
                    sys.exit(f"{self.binary} ended: see {self.folder}/log")
                time.sleep(0.02)

    def send(self, path):
        wanted = urllib.request.Request(self.url + path, headers=self.headers)
        with urllib.request.urlopen(wanted, timeout=300) as answer:
            return answer.read()

    def cold(self, path):
        """Runs a query in a new process. Returns its milliseconds, its reads from the object store, and its
        result."""
        self.start()
        time.sleep(SETTLED)
        begun = time.perf_counter()
        body = self.send(path)
        took = (time.perf_counter() - begun) * 1e3
        self.process.kill()
        self.process.wait()
        data = json.loads(body)["data"]
        found = data.get("result", []) if isinstance(data, dict) else data
        return took, data.get("stats", {}).get("objects", {}) if isinstance(data, dict) else {}, found


def metric_queries(span, step, window):
    for title, query in dashboards.QUERIES.items():
        asked = {"query": query.replace("[W]", f"[{window}]"), "start": dashboards.UNTIL - span,
                 "end": dashboards.UNTIL, "step": step, "stats": "all"}
        yield title, "/prometheus/api/v1/query_range?" + urllib.parse.urlencode(asked)


def load_logs(args, corpus, folder):
    """Pushes the corpus into a folder, unless that was already done."""
    if (folder / "loaded").exists():
        return
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    ouro = Ouro(args.bin / "ouro", folder, {}, None)
    ouro.start()
    corpus.push(f"{ouro.url}/loki/api/v1/push")
    urllib.request.urlopen(urllib.request.Request(f"{ouro.url}/flush?wait=true", method="POST"), timeout=600).read()
    ouro.process.terminate()
    ouro.process.wait()
    (folder / "loaded").write_text("")


def compare(args, loaded, tenant, queries):
    """Compares both processes. `loaded` is a data folder that no process uses."""
    scratch = args.data / "cold"
    shutil.rmtree(scratch, ignore_errors=True)
    objects = loaded / "objects"
    server = subprocess.Popen([args.bin / "s3-far-away", "--latency", str(args.latency), "--objects", objects],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    url, bucket, key, secret = server.stdout.readline().split()
    far = {"url": f"s3://{bucket}", "options": {"endpoint": url, "region": "local", "allow_http": "true",
                                                 "access_key_id": key, "secret_access_key": secret}}
    places = {"local": {"url": f"file://{objects.resolve()}"}, "far": far}
    processes = {}
    for name, place in places.items():
        shutil.copytree(loaded, scratch / name / "data", ignore=shutil.ignore_patterns("objects"))
        processes[name] = Ouro(args.bin / "ouro", scratch / name, place, tenant)
    print(f"  {'query':24}{'local ms':>10}{'far ms':>10}{'ratio':>8}{'requests':>10}{'MB':>8}{'waits':>7}")
    over = []
    for title, path in queries:
        times, answers = {name: [] for name in places}, {}
        for _ in range(args.runs):
            for name, process in processes.items():
                took, asked, answers[name] = process.cold(path)
                times[name].append(took)
        near, away = (statistics.median(times[name]) for name in places)
        waits = (away - near) / args.latency
        same = "" if answers["local"] == answers["far"] else "  THE ANSWERS DIFFER"
        print(f"  {title:24}{near:10.1f}{away:10.1f}{away / near:8.1f}{asked.get('requests', 0):10}"
              f"{asked.get('bytes', 0) / 1e6:8.1f}{waits:7.1f}{same}", flush=True)
        if away > 4 * near:
            over.append(f"{title} ({waits:.1f} waits)")
    print(f"  over 4 times the local time: {', '.join(over) or 'none'}")
    server.stdin.close()
    server.wait()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, default=pathlib.Path("target/release"))
    parser.add_argument("--data", type=pathlib.Path, required=True)
    parser.add_argument("--sets", nargs="+", default=["day"], choices=[*dashboards.SETS, "logs"])
    parser.add_argument("--latency", type=int, default=20, help="ms before each answer of the far store")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--corpus", type=pathlib.Path, default=pathlib.Path("target/benchmark"))
    parser.add_argument("--queries", type=pathlib.Path, default=QUERIES)
    args = parser.parse_args()
    args.bin = args.bin.resolve()
    for name in args.sets:
        print(f"{name}, {args.latency} ms before each answer of the far store")
        if name == "logs":
            corpus = Corpus(args.bin / "loadtest", args.corpus, "logs")
            load_logs(args, corpus, args.data / "logs")
            compare(args, args.data / "logs" / "data", None, corpus.queries("loki", args.queries))
            continue
        series, targets, span, every, step, window = dashboards.SETS[name]
        folder = args.data / name / "ouro"
        folder.mkdir(parents=True, exist_ok=True)
        dashboards.Server("ouro", folder, args.bin).load(series, targets, span, every)
        compare(args, folder / "data", dashboards.TENANT,
                metric_queries(dashboards.SPANS[span], step, window))


if __name__ == "__main__":
    main()

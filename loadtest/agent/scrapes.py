"""Measures the CPU time and memory for scraping 100,000 series, beside Prometheus in agent mode and vmagent.

    python3 -m loadtest agent.scrapes --bin target/release/ouro [--series 100000] [--targets 100] [--seconds 60]

All three run at the same time with the same jobs, and write to one Ouro server. The targets serve gzipped text with
names and labels like those of a node exporter, and with values that change. It needs Debian's packages `prometheus` and
`victoria-metrics`. Exits with 1 unless the agent takes at most half the CPU time and a quarter of the memory of
Prometheus, and no more of either than vmagent.
"""

import argparse
import contextlib
import dataclasses
import gzip
import json
import random
import shutil
import tempfile
import threading
import time
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from loadtest.ouro import Ouro
from loadtest.server import LoadtestError, Server, free_port

INTERVAL_SECONDS = 5
WARM_UP_SECONDS = 20
MAX_DELIVERY_SECONDS = 30
BODY_VARIANTS = 4
# The labels of the series of a family.
FAMILY_SHAPES = [
    [""], [""], [""], [""],
    [f'{{device="nvme{disk}n1"}}' for disk in range(4)],
    [f'{{device="/dev/mapper/data-{disk}",fstype="ext4",mountpoint="/var/lib/volumes/{disk}"}}' for disk in range(6)],
    [f'{{cpu="{cpu}",mode="{mode}"}}' for cpu in range(4) for mode in ("idle", "iowait", "system", "user")],
]
JOBS = """
global: {{scrape_interval: {interval}s, external_labels: {{sender: {sender}}}}}
scrape_configs:
  - job_name: node
    static_configs: {groups}
"""


@dataclasses.dataclass
class SenderCost:
    cpu_seconds: float
    peak_mib: float
    # Those that the server has for the measured time.
    samples: int

    @property
    def cpu_micros_per_sample(self) -> float:
        return self.cpu_seconds * 1e6 / self.samples


def build_body(series: int, variant: int) -> bytes:
    numbers = random.Random(variant)
    lines: list[str] = []
    family = 0
    while series > 0:
        name = f"node_subsystem_{family}_operations_total"
        shape = FAMILY_SHAPES[family % len(FAMILY_SHAPES)][:series]
        lines += [f"# HELP {name} The operations that this part of the kernel has completed.", f"# TYPE {name} counter"]
        values = ["0", str(variant * 1000 + numbers.randrange(1000)), f"{variant + numbers.random():.9e}"]
        lines += [f"{name}{labels} {values[(family + at) % 3]}" for at, labels in enumerate(shape)]
        series -= len(shape)
        family += 1
    return gzip.compress("\n".join([*lines, ""]).encode())


def serve_targets(series: int) -> ThreadingHTTPServer:
    bodies = [build_body(series, variant) for variant in range(BODY_VARIANTS)]

    class Exporter(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def handle(self) -> None:
            # The senders are killed at the end.
            with contextlib.suppress(ConnectionError):
                super().handle()

        def do_GET(self) -> None:
            body = bodies[int(time.time() / INTERVAL_SECONDS) % BODY_VARIANTS]
            self.send_response_only(200)
            self.send_header("Content-Type", "text/plain; version=0.0.4")
            self.send_header("Content-Encoding", "gzip")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    server = ThreadingHTTPServer(("127.0.0.1", 0), Exporter)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def start_sender(name: str, binary: Path, folder: Path, groups: str, push_url: str) -> Server:
    port = free_port()
    listen = f"127.0.0.1:{port}"
    file = folder / f"{name}.yml"
    data = folder / name
    jobs = JOBS.format(interval=INTERVAL_SECONDS, sender=name, groups=groups)
    # vmagent takes its destination as a flag.
    file.write_text(jobs if name == "vmagent" else f"{jobs}remote_write: [{{url: {push_url}}}]\n")
    commands: dict[str, tuple[list[str | Path], str]] = {
        "ouro": ([binary, "agent", "--prometheus", file, "--data", data, "--listen", listen], "/ready"),
        "prometheus": (["prometheus", "--enable-feature=agent", f"--config.file={file}", f"--storage.agent.path={data}",
                        f"--web.listen-address={listen}"], "/-/ready"),
        "vmagent": (["vmagent", f"-promscrape.config={file}", f"-remoteWrite.url={push_url}", f"-remoteWrite.tmpDataPath={data}",
                     f"-httpListenAddr={listen}", "-promscrape.maxScrapeSize=256MB"], "/health"),
    }
    command, ready = commands[name]
    return Server([str(part) for part in command], port, folder / f"{name}.log", ready)


def query_number(server: Ouro, query: str, at: float) -> int:
    result = json.loads(server.send(f"/prometheus/api/v1/query?{urllib.parse.urlencode({'query': query, 'time': at})}"))["data"]["result"]
    return int(float(result[0]["value"][1])) if result else 0


def wait_for_samples(server: Ouro, sender: str, args: argparse.Namespace, end: float) -> int:
    """Returns the samples of the measured time, once the server has them. A sender that skips work would seem cheap."""
    series = args.series // args.targets * args.targets
    deadline = time.monotonic() + MAX_DELIVERY_SECONDS
    while True:
        samples = query_number(server, f'sum(sum_over_time(scrape_samples_scraped{{sender="{sender}"}}[{args.seconds}s]))', end)
        is_complete = samples >= 0.99 * series * (args.seconds // INTERVAL_SECONDS)
        if is_complete and query_number(server, f'count({{sender="{sender}", __name__=~"node_.*"}})', end) == series:
            return samples
        if time.monotonic() > deadline:
            raise LoadtestError(f"the server lacks series or samples of {sender}; it has {samples} samples")
        time.sleep(1)


def measure(args: argparse.Namespace, folder: Path) -> dict[str, SenderCost]:
    with contextlib.ExitStack() as stack:
        exporter = serve_targets(args.series // args.targets)
        stack.callback(exporter.shutdown)
        server = Ouro(args.bin, folder / "server")
        stack.callback(server.kill)
        groups = [{"targets": [f"127.0.0.1:{exporter.server_port}"], "labels": {"instance": f"node-{number}.example:9100"}}
                  for number in range(args.targets)]
        senders = {}
        for name in ("ouro", "prometheus", "vmagent"):
            senders[name] = start_sender(name, args.bin, folder, json.dumps(groups), f"{server.url}/api/v1/push")
            stack.callback(senders[name].kill)
        time.sleep(WARM_UP_SECONDS)
        before = {name: sender.cpu() for name, sender in senders.items()}
        time.sleep(args.seconds)
        end = time.time()
        used = {name: (sender.cpu() - before[name], sender.memory("VmHWM")) for name, sender in senders.items()}
        return {name: SenderCost(*used[name], wait_for_samples(server, name, args, end)) for name in senders}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, default=Path("target/release/ouro"))
    parser.add_argument("--series", type=int, default=100_000)
    parser.add_argument("--targets", type=int, default=100)
    parser.add_argument("--seconds", type=int, default=60)
    args = parser.parse_args()
    if not (shutil.which("prometheus") and shutil.which("vmagent")):
        raise LoadtestError("install the packages prometheus and victoria-metrics")
    with tempfile.TemporaryDirectory() as folder:
        costs = measure(args, Path(folder))
    print(f"{'':12}{'samples':>12}{'cores':>8}{'µs/sample':>11}{'peak MiB':>10}")
    for name, cost in costs.items():
        print(f"{name:12}{cost.samples:12,}{cost.cpu_seconds / args.seconds:8.4f}{cost.cpu_micros_per_sample:11.2f}{cost.peak_mib:10.1f}")
    is_met = True
    for peer, max_cpu, max_memory in (("prometheus", 0.5, 0.25), ("vmagent", 1, 1)):
        cpu = costs["ouro"].cpu_micros_per_sample / costs[peer].cpu_micros_per_sample
        memory = costs["ouro"].peak_mib / costs[peer].peak_mib
        print(f"of {peer}: CPU {cpu:.0%} (at most {max_cpu:.0%}), memory {memory:.0%} (at most {max_memory:.0%})")
        is_met = is_met and cpu <= max_cpu and memory <= max_memory
    if not is_met:
        raise LoadtestError("the agent misses a target")


if __name__ == "__main__":
    main()

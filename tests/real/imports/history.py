"""Imports the snapshot of a real Prometheus into a cluster under load, kills both ends meanwhile, and compares the answers.

The snapshot has scrapes, native histograms, staleness markers, tombstones, and 30 days from promtool. `--full` has a year,
and also reads it from MinIO. `--dashboard FILE` adds the queries of a dashboard for the node exporter.
"""

import json
import random
import re
import signal
import struct
import subprocess
import time
from pathlib import Path

from tests.real.harness import Cluster, Failed, Story, ask, free_ports, install, repeating, request, wait_for
from tests.real.imports.block_writer import STALE_BITS, signed
from tests.real.imports.command import check_output, iso_time, run_command
from tests.real.marks import mark
from tests.real.queries.streamed import field
from tests.real.senders.pushes import encode_series, push_series
from tests.real.stores.minio import S3_PASSWORD, S3_USER, Minio, install_minio

pytestmark = [mark.imports, mark.needs("micromamba", only_full=True)]

PACKAGES = {"prometheus": "prometheus", "prometheus-node-exporter": "prometheus-node-exporter"}
NOW = int(time.time())
HISTORY_END = NOW // 86_400 * 86_400 - 86_400
# Until 01:00 UTC, the block of the head begins yesterday. Without samples, that day would be a window without an upload.
SAMPLES_END = HISTORY_END + 3600
BLOCK_SECONDS = 486 * 3600
HOST = {"instance": "host", "job": "node"}
TENANT = {"X-Scope-OrgID": "infra"}
QUERIES = ["node_load1", "sum by (mode) (rate(node_cpu_seconds_total[1d]))", 'count({job="node"})', "max_over_time(node_load5[7d])"]
# Prometheus 2.42 miscounts integer histograms in a range. The steps of `latency` show each of their samples.
RECENT_QUERIES = ["gap", "latency", 'count_over_time(latency{kind="float"}[1m])', "histogram_sum(latency)"]
# Far below what the import brings.
LIMITS = '[limits]\nmax_series = 5\ningestion_rate = "10KiB"\n'


def start_exporter(story: Story, is_full: bool) -> str:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    collectors = "cpu loadavg" + " meminfo netdev netstat sockstat stat vmstat filefd time uname diskstats filesystem" * is_full
    flags = ["--collector.disable-defaults", *(f"--collector.{name}" for name in collectors.split())]
    child = story.start("exporter", "prometheus-node-exporter", f"--web.listen-address={address}", *flags)
    story.ready(child, "the exporter", lambda: request(f"http://{address}/metrics")[0] == 200)
    return address


def write_history(story: Story, exporter: str, start: int) -> None:
    """Gives each series of the exporter a sample an hour. promtool would read one long file again for each block."""
    rng = random.Random(1)
    scraped = re.findall(r"(?m)^(node_\w+)(?:\{(.*)\})? (\S+)$", request(f"http://{exporter}/metrics")[1])
    for first in range(start // BLOCK_SECONDS * BLOCK_SECONDS, SAMPLES_END, BLOCK_SECONDS):
        # No sample lies on the bound of a window, where Prometheus 2 and 3 differ.
        times = range(max(first, start) + 3583, min(first + BLOCK_SECONDS, SAMPLES_END), 3600)
        lines = []
        for name, labels, value in scraped:
            series = f'{name}{{instance="host",job="node"{"," * bool(labels)}{labels}}}'
            level = lambda at: at % 4_000_000 / 10 if name.endswith("_total") else float(value)
            lines += [f"{series} {level(at) + rng.randrange(9000) / 100} {at}\n" for at in times]
        text = story.write("history.txt", "".join(lines) + "# EOF\n")
        command = ["promtool", "tsdb", "create-blocks-from", "--quiet", "--max-block-duration=486h", "openmetrics"]
        subprocess.run([*command, text, story.folder / "tsdb"], check=True)


def encode_histogram(number: int, at: int, is_integer: bool) -> bytes:
    """Buckets appear, counters are reset, and some samples are staleness markers."""
    double = lambda tag, value: bytes([tag << 3 | 1]) + struct.pack("<d", value)
    is_stale = number % 70 >= 68
    counts = [] if is_stale else [(number % 90 + 1) ** 2 * (bucket % 3 + 1) for bucket in range(2 + number % 90 // 20)]
    out = field(1, 2 * sum(counts)) if is_integer else double(2, 2 * sum(counts))
    out += b"\x19" + struct.pack("<Q", STALE_BITS) if is_stale else double(3, number * 1.5) + field(4, 4) + double(5, 0.001)
    for tag in () if is_stale else (8, 11):
        out += field(tag, field(1, 3) + field(2, len(counts)))
        steps = b"".join(signed(count - before) for before, count in zip([0, *counts], counts))
        out += field(tag + 1, steps) if is_integer else field(tag + 2, struct.pack(f"<{len(counts)}d", *counts))
    return field(4, out + field(15, at * 1000))


def start_prometheus(story: Story, exporter: str) -> str:
    url = f"http://127.0.0.1:{free_ports(1)[0]}"
    job = {"job_name": "scraped", "scrape_interval": "1s", "static_configs": [{"targets": [exporter]}]}
    flags = ["--web.enable-remote-write-receiver", "--web.enable-admin-api", "--enable-feature=native-histograms",
             "--storage.tsdb.path=tsdb", "--storage.tsdb.retention.time=2y", f"--web.listen-address={url.removeprefix('http://')}"]
    config = story.write("prometheus.yml", json.dumps({"scrape_configs": [job]}))
    child = story.start("prometheus", "prometheus", f"--config.file={config}", *flags)
    story.ready(child, "Prometheus", lambda: request(f"{url}/-/ready")[0] == 200)

    times = range(NOW // 10 * 10 - 1503, NOW - 5, 5)
    for kind in ("integer", "float"):
        labels = b"".join(field(1, field(1, name) + field(2, value)) for name, value in [(b"__name__", b"latency"), (b"kind", kind.encode())])
        histograms = (encode_histogram(number, at, kind == "integer") for number, at in enumerate(times))
        push_series(url, {}, [field(1, labels + b"".join(histograms))])
    stale = struct.unpack("<d", struct.pack("<Q", STALE_BITS))[0]
    push_series(url, {}, [encode_series({"__name__": "gap"}, [(at, stale if at % 7 == 0 else at) for at in times])])
    return url


def take_snapshot(story: Story, prometheus: str) -> Path:
    story.ready(story.children[-1], "scrapes", lambda: ask(f"{prometheus}/api/v1/query", {"query": "count_over_time(up[1m]) > 2"})["result"])
    deleted = {"match[]": "node_load1", "start": HISTORY_END - 9 * 86_400, "end": HISTORY_END - 7 * 86_400}
    request(f"{prometheus}/api/v1/admin/tsdb/delete_series", deleted)
    return story.folder / "tsdb/snapshots" / ask(f"{prometheus}/api/v1/admin/tsdb/snapshot", {})["name"]


def import_with_kills(story: Story, cluster: Cluster, snapshot: Path, days: int) -> None:
    args = ["--blocks", snapshot, "--tenant", "infra"]
    compactor = next(name for name, member in cluster.members.items() if member["role"] == "compactor")
    count_uploads = lambda: request(f"{cluster.query}/compactor/import?tenant=infra&signal=metrics")[1].count('"id"')

    child = story.start("import", story.ouro_path, "import", "--address", cluster.query, *args)
    story.ready(child, "the first days", lambda: count_uploads() >= days // 10, 600)
    cluster.kill(compactor)
    child.process.send_signal(signal.SIGSTOP)
    cluster.restart(compactor)
    before = wait_for("the compactor", count_uploads)
    child.process.send_signal(signal.SIGCONT)
    story.ready(child, "the import to continue", lambda: count_uploads() > before + days // 10, 600)
    child.end(signal.SIGKILL)

    output = run_command(story, "import", cluster.query, *args)
    missing, windows = map(int, re.findall(r"(\d+) of (\d+) windows", output)[0])
    story.check("the import resumes after kills of a compactor and of itself", 0 < missing < windows == count_uploads(), output)
    check_output(story, "all samples of the source are counted", output, "in the source; 48 were repeated or deleted")
    check_output(story, "a repeat reads nothing", run_command(story, "import", cluster.query, *args), " 0 of ", "added 0;")


def check_bucket(story: Story, cluster: Cluster, snapshot: Path) -> None:
    program = install_minio()
    if not program:
        raise Failed("--full needs micromamba")
    minio = Minio(story, program)
    minio.send("PUT", "mimir")
    for file in filter(Path.is_file, snapshot.rglob("*")):
        minio.send("PUT", f"mimir/blocks/anonymous/{file.relative_to(snapshot)}", file.read_bytes())

    keys = {"AWS_ACCESS_KEY_ID": S3_USER, "AWS_SECRET_ACCESS_KEY": S3_PASSWORD, "AWS_REGION": minio.region}
    options = ["--bucket-option", f"endpoint={minio.url}", "--bucket-option", "allow_http=true"]
    output = run_command(story, "import", cluster.query, "--blocks", "s3://mimir/blocks", *options, "--rename", "anonymous=infra", env=keys)
    check_output(story, "a bucket yields the same samples", output, "added 0;", "in the source; 48 were")


def test_history(options) -> None:
    days = 365 if options.full else 30
    start = HISTORY_END - days * 86_400
    install(PACKAGES)

    with Story("import-history") as story:
        exporter = start_exporter(story, options.full)
        write_history(story, exporter, start)
        prometheus = start_prometheus(story, exporter)
        cluster = story.cluster("--ingesters", 3, "--zones", 3, limits=story.write("limits.toml", LIMITS))
        snapshot = take_snapshot(story, prometheus)
        cutover = int(time.time()) - 2
        between = lambda first, last: ["--from", iso_time(first * 1000), "--to", iso_time(last * 1000)]

        def compare(tenant: str, queries: list[str], *more: object, code: int = 0) -> str:
            flags = ["--old-metrics-url", prometheus, "--tenant", tenant, *(f"--query={query}" for query in queries), *more]
            return run_command(story, "compare", cluster.query, *flags, code=code)

        pushed = []

        def push_live() -> None:
            pushed.append(time.time())
            push_series(cluster.push, TENANT, [encode_series({"__name__": "node_load1", **HOST}, [(pushed[-1], 1)])])
            found = ask(f"{cluster.query}/prometheus/api/v1/query", {"query": 'node_load1{job="node"}[1h]'}, TENANT)["result"]
            if len(found[0]["values"]) != len(pushed):
                raise Failed(f"{len(pushed)} samples were pushed, but the answer is {found}")

        push_live()
        with repeating(push_live):
            import_with_kills(story, cluster, snapshot, days)
        status, text = request(f"{cluster.query}/compactor/import?id=1&window=1&rows=1&total=0&read=0", body=bytes(40 << 20))
        story.check("a querier passes a large upload on", status == 400 and "the upload" in text, text)

        history = [*between(start, HISTORY_END), "--step", "1d"]
        dashboard = ["--dashboard", options.dashboard, "--var", "job=node", "--var", "node=host"] if options.dashboard else []
        print(compare("infra", QUERIES, *history, *dashboard).splitlines()[-1])
        recent = between(NOW - 1600, cutover)
        run_command(story, "import", cluster.query, "--remote-read", f"{prometheus}/api/v1/read", "--tenant", "remote", *recent)
        for tenant in ("infra", "remote"):
            output = compare(tenant, RECENT_QUERIES, *recent, "--step", "5s")
            story.check(f"{tenant} has the recent samples", len(re.findall("(?m)^same", output)) == len(RECENT_QUERIES), output)

        planted = {"match[]": 'node_load1{job="node"}', "start": start + 86_400 - 60, "end": start + 86_400}
        request(f"{prometheus}/api/v1/admin/tsdb/delete_series", planted)
        check_output(story, "one sample that differs is found", compare("infra", QUERIES[:1], *history, code=1), "DIFFERENT")
        if options.full:
            check_bucket(story, cluster, snapshot)

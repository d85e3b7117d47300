"""Measures what other tenants cost one tenant: through their blocks in the catalog, and their saved rules and silences.

    python3 -m loadtest tenants.control_plane [--ouro target/release/ouro] [--tenants 100 10000] [--folder /dev/shm]

For each number of tenants, it writes an object store in which each has 100 blocks, a rule group and a silence. A single
process starts from that store and is backed up. The backup is restored, and a cluster starts from it. One more tenant
then pushes, flushes, queries and creates silences. The blocks are empty files, which nothing merges. The backup takes
them for damaged ones, so its time lacks the decoding of rows.

Needs `ss` and `zstd`. Exits with 1 if a block, a line or a silence is missing.
"""

import argparse
import json
import re
import shutil
import statistics
import subprocess
import tempfile
import time
import urllib.parse
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from loadtest.server import LoadtestError, Server, free_port, process_cpu_seconds

BLOCKS_PER_TENANT = 100
FLUSHES = 30
SILENCES = 200
HOUR_MS = 3_600_000
TENANT = "measured"


def describe_block(tenant: str, number: int, now_ms: int) -> dict[str, Any]:
    """Returns the entry of a block that is too large and too often merged to be merged again."""
    created = now_ms - (BLOCKS_PER_TENANT - number) * HOUR_MS
    shard = {"signal": "logs", "index": 0}
    return {
        "name": f"blocks/{tenant}/logs/{number + 1:016x}-00000000.blk", "signal": "logs", "tenant": tenant, "level": 5,
        "place": {"order": number + 1, "after": number, "shard": shard}, "created": created,
        "rows": hash((tenant, number)) % 10**7, "raw_bytes": 10**9 + hash((number, tenant)) % 10**9, "bytes": 0,
        "min": (created - HOUR_MS) * 10**6 + hash(tenant) % 10**9, "max": created * 10**6 - hash((tenant, number)) % 10**9,
        "flushed": [[shard, number + 1]],
    }


def describe_silence() -> dict[str, Any]:
    ends = time.strftime("%FT%TZ", time.gmtime(time.time() + 86_400))
    return {"matchers": [{"name": "alertname", "value": "Down", "isRegex": False}], "startsAt": time.strftime("%FT%TZ", time.gmtime()),
            "endsAt": ends, "createdBy": "benchmark", "comment": "maintenance"}


def write_store(objects: Path, tenant_count: int) -> None:
    now_ms = int(time.time() * 1000)
    tenants = [f"team-{number}" for number in range(tenant_count)]
    (objects / "catalog").mkdir(parents=True)
    command = ["zstd", "-q", "-o", str(objects / f"catalog/{BLOCKS_PER_TENANT:016x}.json.zst")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as compressor:
        assert compressor.stdin
        shards = [[{"signal": "logs", "index": 0}, {"through": BLOCKS_PER_TENANT, "version": BLOCKS_PER_TENANT}]]
        compressor.stdin.write(f'{{"version": {BLOCKS_PER_TENANT}, "shards": {json.dumps(shards)}, "segments": {{}}, "blocks": {{')
        for tenant in tenants:
            (objects / "blocks" / tenant / "logs").mkdir(parents=True)
            blocks = [describe_block(tenant, number, now_ms) for number in range(BLOCKS_PER_TENANT)]
            for block in blocks:
                (objects / block["name"]).touch()
            compressor.stdin.write(("," if tenant != tenants[0] else "") + json.dumps({block["name"]: block for block in blocks})[1:-1])
        compressor.stdin.write("}}")
    group = {"name": "g", "interval": "24h", "rules": [{"alert": "Down", "expr": "up == 0"}]}
    texts = [[{"rule_group": {"api": "metrics", "namespace": "n", "name": "g"}}, json.dumps(group)],
             [{"silence": {"id": "1"}}, json.dumps(describe_silence() | {"id": "1"})]]
    (objects / "alerting").mkdir()
    documents = {"version": 1, "tenants": {tenant: {"version": 1, "texts": texts} for tenant in tenants}}
    (objects / "alerting/documents.json").write_text(json.dumps(documents))


def send(url: str, body: Any = None, tenant: str = TENANT) -> str:
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"X-Scope-OrgID": tenant, "Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=120) as response:
        text: str = response.read().decode()
        return text


class DevCluster:
    def __init__(self, description: dict[str, Any]) -> None:
        self.push_url: str = description["push"]
        self.query_url: str = description["query"]
        self.members: list[dict[str, Any]] = description["members"]

    def member(self, role: str) -> dict[str, Any]:
        return next(member for member in self.members if member["role"] == role)

    def cpu_seconds(self, *roles: str) -> float:
        return sum(process_cpu_seconds(member["pid"]) for member in self.members if member["role"] in roles)

    def received_bytes(self, role: str) -> int:
        """Counts all open connections of the member, so gossip is included."""
        sockets = subprocess.run(["ss", "-tinpHO"], capture_output=True, text=True, check=True).stdout
        return sum(map(int, re.findall(rf"pid={self.member(role)['pid']},.* bytes_received:(\d+)", sockets)))

    def memory_mib(self, role: str) -> float:
        return int(Path(f"/proc/{self.member(role)['pid']}/status").read_text().split("VmRSS:")[1].split()[0]) / 1024

    def count_lines(self) -> int:
        query = urllib.parse.urlencode({"query": '{job="measured"}', "since": "1h", "limit": 1000})
        streams = json.loads(send(f"{self.query_url}/loki/api/v1/query_range?{query}"))["data"]["result"]
        return sum(len(stream["values"]) for stream in streams)

    def wait_until_idle(self) -> None:
        roles = ("ingester", "querier", "compactor", "ruler")
        for _ in range(60):
            before = self.cpu_seconds(*roles)
            time.sleep(3)
            if self.cpu_seconds(*roles) - before < 0.5:
                return


@contextmanager
def run_cluster(ouro: str, data: Path, base_port: int) -> Iterator[DevCluster]:
    command = [ouro, "dev", "--json", "--data", str(data), "--base-port", str(base_port)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout
            line = process.stdout.readline()
            if not line:
                raise LoadtestError("the cluster did not start; try another --base-port")
            yield DevCluster(json.loads(line))
        finally:
            process.terminate()


@contextmanager
def timed(figures: dict[str, float], name: str) -> Iterator[None]:
    begun = time.monotonic()
    yield
    figures[name] = time.monotonic() - begun


def copy_store(command: list[str | Path]) -> None:
    """Runs `ouro backup` or `ouro restore`, which warn of each empty block."""
    result = subprocess.run([*command, "--allow-missing"], stderr=subprocess.PIPE, text=True)
    if result.returncode != 0:
        raise LoadtestError(f"ouro {command[1]} failed: {result.stderr[-1000:]}")


def back_up_and_restore(ouro: str, folder: Path, figures: dict[str, float]) -> None:
    port = free_port()
    with timed(figures, "a single process starts from the store, s"):
        server = Server([ouro, "--data", str(folder / "single"), "--listen", f"127.0.0.1:{port}"], port, folder / "single.log")
    try:
        with timed(figures, "ouro backup, s"):
            copy_store([ouro, "backup", folder / "backups", "--data", folder / "single", "--address", server.url])
    finally:
        server.stop()
    shutil.rmtree(folder / "single")
    with timed(figures, "ouro restore, s"):
        copy_store([ouro, "restore", folder / "backups", "--data", folder / "cluster"])


def measure_flushes(cluster: DevCluster, figures: dict[str, float]) -> None:
    received = []
    cpu = []
    for number in range(FLUSHES):
        stream = {"stream": {"job": "measured"}, "values": [[str(time.time_ns()), f"line {number}"]]}
        send(f"{cluster.push_url}/loki/api/v1/push", {"streams": [stream]})
        bytes_before = cluster.received_bytes("querier")
        cpu_before = cluster.cpu_seconds("querier")
        send(f"{cluster.member('ingester')['http']}/flush?wait=true", {})
        if cluster.count_lines() != number + 1:
            raise LoadtestError(f"a line is missing after flush {number}")
        cpu.append(cluster.cpu_seconds("querier") - cpu_before)
        received.append(cluster.received_bytes("querier") - bytes_before)
    figures["a flush and the next query: the querier receives, bytes"] = statistics.median(received)
    figures["a flush and the next query: CPU of the querier, ms"] = statistics.median(cpu) * 1000


def measure_queries(cluster: DevCluster, figures: dict[str, float]) -> None:
    seconds = []
    for _ in range(200):
        begun = time.monotonic()
        cluster.count_lines()
        seconds.append(time.monotonic() - begun)
    figures["a query, ms"] = statistics.median(seconds) * 1000


def measure_silences(cluster: DevCluster, figures: dict[str, float]) -> None:
    """Each is for another tenant, since a tenant's own silences make its next one dearer."""
    url = f"{cluster.query_url}/alertmanager/api/v2/silences"
    roles = ("ingester", "querier", "ruler")
    before = cluster.cpu_seconds(*roles)
    for number in range(SILENCES):
        send(url, describe_silence(), f"{TENANT}-{number}")
    figures["a silence: CPU of ingesters, querier and ruler, ms"] = (cluster.cpu_seconds(*roles) - before) / SILENCES * 1000
    if [len(json.loads(send(url, tenant=tenant))) for tenant in ["team-0", f"{TENANT}-0"]] != [1, 1]:
        raise LoadtestError("a silence is missing")


def measure(ouro: str, folder: Path, tenant_count: int, base_port: int) -> dict[str, float]:
    figures: dict[str, float] = {}
    write_store(folder / "single/objects", tenant_count)
    back_up_and_restore(ouro, folder, figures)
    begun = time.monotonic()
    with run_cluster(ouro, folder / "cluster", base_port) as cluster:
        cluster.count_lines()
        figures["a cluster starts from the restored store, s"] = time.monotonic() - begun
        cluster.wait_until_idle()
        levels = json.loads(send(f"{cluster.member('compactor')['http']}/compactor/status"))["objects"]
        if sum(level["objects"] for level in levels if level["kind"] == "blocks of level 5") != tenant_count * BLOCKS_PER_TENANT:
            raise LoadtestError("the restored catalog lacks blocks")
        measure_silences(cluster, figures)
        measure_flushes(cluster, figures)
        measure_queries(cluster, figures)
        for role in ["ingester", "querier", "compactor"]:
            figures[f"memory of one {role}, MiB"] = cluster.memory_mib(role)
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ouro", default="target/release/ouro")
    parser.add_argument("--tenants", type=int, nargs="+", default=[100, 10_000])
    parser.add_argument("--folder", type=Path, help="for the stores, which have two files for each block")
    parser.add_argument("--base-port", type=int, default=3200)
    args = parser.parse_args()
    columns = []
    for tenant_count in args.tenants:
        with tempfile.TemporaryDirectory(dir=args.folder) as folder:
            columns.append(measure(args.ouro, Path(folder), tenant_count, args.base_port))
    print("| other tenants |", " | ".join(f"{count:,}" for count in args.tenants), "|")
    print("|---|" + "---|" * len(columns))
    for name in columns[0]:
        print(f"| {name} |", " | ".join(f"{column[name]:,.1f}" for column in columns), "|")


if __name__ == "__main__":
    main()

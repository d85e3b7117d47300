"""Measures what many small senders cost, and what the installation costs once they are silent.

    python3 -m loadtest tenants.small_senders target/release/ouro [--cluster] [--tenants 300] [--lines 6]

Each tenant has one agent, which pushes --lines lines once a second. The generator `loadtest` must lie beside the program.
--cluster runs `ouro dev` with a distributor in each zone, and needs `ss` to count what members send to each other.
"""

import argparse
import json
import re
import subprocess
import tempfile
import time
import urllib.request
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from loadtest.dev_cluster import DevCluster
from loadtest.ouro import Ouro
from loadtest.server import process_cpu_seconds

# Leaders are balanced within this time after the start, and recent lines are encoded within it after the last push.
SETTLE_SECONDS = 15


@dataclass
class Member:
    pid: int
    url: str
    role: str = "distributor"
    zone: str = ""


@dataclass
class Connection:
    """One end of a TCP connection."""

    zone: str
    sent_bytes: int
    sent_segments: int


class Usage:
    """A reading of the counters of all members. Threads and connections that end before the next one are not counted."""

    def __init__(self, members: list[Member]) -> None:
        self.time = time.monotonic()
        self.cpu_seconds = sum(process_cpu_seconds(member.pid) for member in members)
        self.wakeups = {thread: read_wakeups(thread) for member in members for thread in Path(f"/proc/{member.pid}/task").iterdir()}
        self.connections = read_connections(members) if len(members) > 1 else {}

    def wakeups_since(self, earlier: "Usage") -> int:
        return sum(max(0, count - earlier.wakeups.get(thread, 0)) for thread, count in self.wakeups.items())

    def traffic_since(self, earlier: "Usage") -> tuple[int, int]:
        """Returns the bytes between zones, and all segments between members."""
        crossing_bytes = segments = 0
        for (local, remote), end in self.connections.items():
            other_end = self.connections.get((remote, local))
            if other_end is None:
                continue
            before = earlier.connections.get((local, remote), Connection(end.zone, 0, 0))
            segments += end.sent_segments - before.sent_segments
            if other_end.zone != end.zone:
                crossing_bytes += end.sent_bytes - before.sent_bytes
        return crossing_bytes, segments


def find_number(name: str, text: str) -> int:
    found = re.search(rf"\b{name}\s*(\d+)", text)
    return int(found[1]) if found else 0


def read_wakeups(thread: Path) -> int:
    try:
        return find_number("voluntary_ctxt_switches:", (thread / "status").read_text())
    except OSError:
        return 0


def read_connections(members: list[Member]) -> dict[tuple[str, str], Connection]:
    zones = {member.pid: member.zone for member in members}
    connections = {}
    listing = subprocess.check_output(["ss", "--tcp", "--numeric", "--info", "--processes", "--oneline", "state", "established"], text=True)
    for line in listing.splitlines():
        zone = zones.get(find_number("pid=", line))
        if zone is not None:
            _, _, local, remote, *_ = line.split()
            connections[local, remote] = Connection(zone, find_number("bytes_sent:", line), find_number("segs_out:", line))
    return connections


def count_syncs(members: list[Member]) -> int:
    syncs = 0
    for member in members:
        with urllib.request.urlopen(f"{member.url}/metrics") as response:
            syncs += find_number("(?<=\n)ouro_journal_syncs_total", response.read().decode())
    return syncs


def start_members(args: argparse.Namespace, folder: Path, stack: ExitStack) -> list[Member]:
    if not args.cluster:
        ouro = Ouro(args.ouro, folder / "data")
        stack.callback(ouro.stop)
        return [Member(ouro.process.pid, ouro.url)]
    cluster = DevCluster(args.ouro, args.base_port, stack, "--distributors", "3")
    time.sleep(SETTLE_SECONDS)
    return [Member(member["pid"], member["http"], member["role"], member["zone"]) for member in cluster.members]


def push_lines(args: argparse.Namespace, members: list[Member], report: Path) -> Any:
    """Returns the report of the generator."""
    urls = [f"--push={member.url}" for member in members if member.role == "distributor"]
    shape = [f"--tenants={args.tenants}", f"--in-flight={args.tenants}", "--streams=3", f"--batch={args.lines}"]
    load = [f"--rate={args.tenants * args.lines}", f"--for={args.seconds}s", f"--json={report}"]
    subprocess.run([args.loadtest or args.ouro.with_name("loadtest"), "logs", *urls, *shape, *load], check=True, stdout=subprocess.DEVNULL)
    return json.loads(report.read_text())


def measure_pushes(args: argparse.Namespace, members: list[Member], folder: Path) -> None:
    syncs_before = count_syncs(members)
    before = Usage(members)
    report = push_lines(args, members, folder / "report.json")
    after = Usage(members)
    syncs = count_syncs(members) - syncs_before

    pushes = report["pushes"]
    print(f"{pushes} pushes of {report['raw_bytes'] // pushes} bytes, answered after {report['latency_ms']['p50']:.0f} ms in the median")
    cpu_micros = (after.cpu_seconds - before.cpu_seconds) * 1e6
    print(f"a push: {cpu_micros / pushes:.0f} µs of CPU, {syncs / pushes:.2f} syncs, {after.wakeups_since(before) / pushes:.1f} wake-ups")
    if args.cluster:
        print(f"a raw byte: {after.traffic_since(before)[0] / report['raw_bytes']:.2f} bytes between zones")


def measure_idle(members: list[Member], seconds: float) -> None:
    time.sleep(SETTLE_SECONDS)
    before = Usage(members)
    time.sleep(seconds)
    after = Usage(members)

    elapsed = after.time - before.time
    percent = (after.cpu_seconds - before.cpu_seconds) / elapsed * 100
    wakeups = after.wakeups_since(before) / elapsed
    print(f"idle: {percent:.2f} % of a core, {wakeups:.0f} wake-ups and {after.traffic_since(before)[1] / elapsed:.0f} TCP segments a second")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("ouro", type=Path)
    parser.add_argument("--loadtest", type=Path, help="the generator, if it is elsewhere")
    parser.add_argument("--cluster", action="store_true")
    parser.add_argument("--base-port", type=int, default=3200)
    parser.add_argument("--tenants", type=int, default=300)
    parser.add_argument("--lines", type=int, default=6)
    parser.add_argument("--seconds", type=int, default=60, help="how long agents push")
    parser.add_argument("--idle", type=float, default=60, help="the seconds in which the idle installation is measured")
    args = parser.parse_args()

    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        members = start_members(args, folder, stack)
        measure_pushes(args, members, folder)
        if args.idle:
            measure_idle(members, args.idle)


if __name__ == "__main__":
    main()

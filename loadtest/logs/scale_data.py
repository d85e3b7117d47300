"""Fills the bucket of scale.py: really pushed lines, and a stand-in for the days before. loadtest/README.md compares them."""

import json
import subprocess
import time
from pathlib import Path

from loadtest.logs.insights import flush
from loadtest.logs.scale_bucket import TENANT, Json, ScaleBucket
from loadtest.server import LoadtestError, Server

LINES_PER_SECOND = 57_870
LINE_BYTES = 620
DAY = 86_400
# The package of rank 100,000, and a name of the same parts that no package has.
PACKAGE = "pyaio-textsql"
RARE_WORD = "parseutils-testpy"
# Lines a second in the stand-in's last 25 hours, and before.
RECENT_THIN_RATE = 50
OLD_THIN_RATE = 2
# As the compactor leaves them: full indexes, and tiers of four for the newest blocks.
FULL_INDEX_BYTES = 3.2 * 2**30
MAX_INDEX_SOURCES = 2048
TIER_SOURCES = [512, 128, 32, 8, 2, 1]


def push(bucket: ScaleBucket, server: Server, start: int, end: int, rate: int, *flags: str) -> Json:
    print(f"pushing {(end - start) * rate:,} lines", flush=True)
    options = [f"--target={server.url}", f"--start={start}", f"--end={end}", f"--rate={rate}", f"--watch={PACKAGE}", f"--watch={RARE_WORD}"]
    pushed: Json = json.loads(subprocess.check_output([bucket.programs / "loadtest", "backfill", *options, *flags]))
    flush(server)
    return pushed


def plant_names(server: Server, second: int) -> Json:
    """Pushes a line with each name. The result has the form of that of `push`."""
    rows = [(second * 10**9 + 1, f"GET /simple/{name}/") for name in (PACKAGE, RARE_WORD)]
    stream = {"stream": {"service_name": "mirror", "pod": "mirror-0"}, "values": [[str(at), line] for at, line in rows]}
    server.send("/loki/api/v1/push", json.dumps({"streams": [stream]}).encode())
    return {"counts": {second // 60 * 60: {"mirror": len(rows)}}, "pods": ["mirror-0"], "watched": rows}


def push_thin_blocks(bucket: ScaleBucket, start: int, end: int) -> list[Json]:
    """Leaves a block for each minute, which is how long the real traffic takes to fill one."""
    pushes = []
    recent = max(start, end - DAY - 3600)
    for first, last, rate in ((start, recent, OLD_THIN_RATE), (recent, end, RECENT_THIN_RATE)):
        if first < last:
            scaled_rate = max(1, round(rate * bucket.scale))
            with bucket.change(shards=1) as server:
                pushes.append(push(bucket, server, first, last, scaled_rate, "--packages=popular", "--flush-minutes"))
            # Each segment is alone in its window. Its block is too large to be merged, and too small to be divided.
            bucket.merge_segments(window="1ms", block_bytes=f"{round(1.5 * pushes[-1]['raw_bytes'] * 60 / (last - first))}B")
    bucket.derive_objects()
    return pushes


def move_entries(thin: ScaleBucket, bucket: ScaleBucket) -> Json:
    """Moves blocks and rollups, under epochs that real objects do not have. Returns their entries of the catalog."""
    def rename(name: str) -> str:
        return name.replace("/logs/0000", "/logs/0001")

    catalog = thin.read_catalog()
    blocks = [{**block, "flushed": []} for block in catalog["blocks"].values()]
    rollups = [{**entry, "sources": list(map(rename, entry["sources"]))}
               for entry in catalog["derived"].values() if entry["kind"] == "rollup6"]
    for entry in blocks + rollups:
        (thin.objects / entry["name"]).rename(bucket.objects / rename(entry["name"]))
        entry["name"] = rename(entry["name"])
    return {part: {entry["name"]: entry for entry in entries} for part, entries in (("blocks", blocks), ("derived", rollups))}


def write_index(bucket: ScaleBucket, sample: str, sources: int) -> Path:
    path: Path = bucket.folder / f"stand-in/index-of-{sources}"
    if not path.exists():
        print(f"writing an index of {sources} blocks", flush=True)
        rows = round(60 * LINES_PER_SECOND * bucket.scale)
        options = [f"--objects={bucket.objects}", f"--block={sample}", f"--sources={sources}", f"--source-rows={rows}", f"--out={path}"]
        subprocess.run([bucket.programs / "stand-in-index", *options], check=True)
    return path


def add_stand_in(bucket: ScaleBucket, data: Json, days: float) -> Json:
    """Adds thin blocks before the real ones, with indexes of the size that full blocks would have."""
    first = data["start"] - round(days * DAY / 60) * 60
    thin = ScaleBucket(bucket.programs, bucket.folder / "stand-in", bucket.scale)
    pushes = push_thin_blocks(thin, first, data["start"])
    entries = move_entries(thin, bucket)

    with bucket.edit_catalog() as catalog:
        sample = max(catalog["blocks"].values(), key=lambda block: block["rows"])["name"]
        for part, named in entries.items():
            catalog[part].update(named)

        bytes_per_block = write_index(bucket, sample, 8).stat().st_size / 8
        full = min(MAX_INDEX_SOURCES, int(FULL_INDEX_BYTES / bytes_per_block))
        blocks = sorted(entries["blocks"].values(), key=lambda block: block["min"])
        while blocks:
            count = next(count for count in [full, *TIER_SOURCES] if count <= len(blocks))
            index = write_index(bucket, sample, count)
            name = f"blocks/{TENANT}/logs/{2**32 + len(blocks):016x}.index3.drv"
            (bucket.objects / name).hardlink_to(index)
            catalog["derived"][name] = {
                "name": name, "tenant": TENANT, "signal": "logs", "kind": "index3", "level": 1, "bytes": index.stat().st_size, "checksum": 0,
                "min": blocks[0]["min"], "max": blocks[count - 1]["max"], "sources": [block["name"] for block in blocks[:count]],
            }
            del blocks[:count]
    return {**data, "first": first, "pushes": pushes + data["pushes"]}


def compact_and_measure(bucket: ScaleBucket, gb: float) -> dict[str, float]:
    """Returns the costs of a GB. `ouro plan` has a constant for each name in capitals."""
    merge_cpu = bucket.merge_segments()
    if bucket.read_catalog()["segments"]:
        merge_cpu += bucket.merge_segments(window="1ms")
    derive_cpu = bucket.derive_objects()

    catalog = bucket.read_catalog()
    if catalog["segments"] or not catalog["blocks"]:
        raise LoadtestError("the compactor has not merged all segments")
    totals = {"CPU s of merges": merge_cpu, "CPU s of derived objects": derive_cpu}
    totals["bytes of blocks"] = sum(block["bytes"] for block in catalog["blocks"].values())
    for name, kind in (("INDEX_BYTES_PER_GB", "index3"), ("bytes of rollups", "rollup6")):
        totals[name] = sum(entry["bytes"] for entry in catalog["derived"].values() if entry["kind"] == kind)
    return {name: total / gb for name, total in totals.items()}


def fill_bucket(bucket: ScaleBucket, gb: float) -> Json:
    """Returns what was pushed, and what it cost."""
    rate = max(1, round(LINES_PER_SECOND * bucket.scale))
    half_seconds = round(gb * 1e9 / LINE_BYTES / rate / 2)
    end = int(time.time()) // 60 * 60
    middle = end - half_seconds
    start = middle - half_seconds

    with bucket.change() as server:
        older = push(bucket, server, start, middle, rate)
    costs = compact_and_measure(bucket, older["raw_bytes"] / 1e9)

    # Derived objects follow these flushes as in production, and leave the newest segments uncovered.
    with bucket.change(interval="5s", grace="1m", derive_bytes=bucket.scaled_size(256)) as server:
        planted = plant_names(server, max(middle, end - 300))
        newer = push(bucket, server, middle, end, rate)
        bucket.wait_for_compactor(server)

    times = {"first": start, "start": start, "middle": middle, "end": end}
    real_gb = (older["raw_bytes"] + newer["raw_bytes"]) / 1e9
    return {**times, "real_gb": real_gb, "pushes": [older, planted, newer], "samples": older["samples"], "costs": costs}

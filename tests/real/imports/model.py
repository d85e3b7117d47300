"""Imports random blocks beside pushed samples, and compares all answers with a plain model.

They must agree at once, after merges, after a repeat, and after the loss of the catalog. `--seeds 100` tries more.
"""

import json
import random
import shutil
import time
from pathlib import Path

from tests.real.harness import Failed, Ouro, Story, ask, request, wait_for
from tests.real.imports.block_gaps import check_block_gaps
from tests.real.imports.block_writer import STALE, XOR, XOR2, Labels, Samples, Value, write_block
from tests.real.imports.command import DAY_MS, check_output, delete_rows, iso_time, run_command
from tests.real.imports.url_sources import check_url_sources
from tests.real.marks import mark
from tests.real.senders.pushes import encode_series, push_series

pytestmark = mark.imports

TODAY = int(time.time() * 1000) // DAY_MS
# The four days lie in one window of the compactor.
START = (TODAY - 100) // 8 * 8 * DAY_MS
END = START + 4 * DAY_MS
MINUTE_MS = 60_000
# Around each midnight.
TIMES = [START + day * DAY_MS + minute * MINUTE_MS for day in (1, 2, 3) for minute in range(-12, 12)]
# Prometheus and Ouro order these differently. The long ones fill several groups of symbols.
SERIES: list[Labels] = [
    *((("Zone", zone * 700), ("__name__", "m")) for zone in "abcdé"),
    *((("__name__", "m"), ("le", bound), ("pod", pod)) for bound in ("+Inf", "10", "2") for pod in "ab"),
]
SETTINGS = 'limits.deletion = true\ntenants.short.retention.metrics = "30d"\n'
QUICK_COMPACTOR = """[compactor]
interval = "200ms"
grace = "1s"
segment_age = "0s"
delete_delay = "0s"
retention_delay = "0s"
fan_in = 2
"""

Model = dict[Labels, Samples]


def random_value(rng: random.Random, is_histogram: bool) -> Value:
    if rng.random() < 0.1:
        return STALE
    return tuple(rng.randint(1, 900) for _ in range(3)) if is_histogram else rng.choice([1.0, rng.uniform(-1e9, 1e9)])


def write_tenant(rng: random.Random, folder: Path) -> Model:
    """Writes overlapping blocks of two replicas. They disagree on some floats, of which the older block's counts."""
    truth = {}
    for labels in SERIES:
        first_histogram = rng.choice([START, END, rng.choice(TIMES)])
        truth[labels] = {at: random_value(rng, at >= first_histogram) for at in TIMES}

    model: Model = {labels: {} for labels in SERIES}
    for number in range(rng.randint(3, 8)):
        times = TIMES[rng.randrange(50):][:rng.randint(30, 70)]
        vary = lambda value: value + number if isinstance(value, float) else value
        series = {labels: {at: vary(truth[labels][at]) for at in rng.sample(times, 20)} for labels in rng.sample(SERIES, 8)}
        deleted = {labels: range(rng.choice(times[:10]), rng.choice(times[10:]) + 1) for labels in series if rng.random() < 0.3}
        block = folder / f"{number:026}"
        write_block(block, series, deleted, {"labels": {"replica": rng.choice("ab"), "__org_id__": folder.name}}, XOR2 if number % 2 else XOR)
        if number > 0 and rng.random() < 0.2:
            (block / "deletion-mark.json").write_text("{}")
            continue
        for labels, samples in series.items():
            model[labels] = {at: value for at, value in samples.items() if at not in deleted.get(labels, ())} | model[labels]
    return model


def push_live(rng: random.Random, ouro: Ouro, tenant: str, model: Model, times: list[int]) -> None:
    """An imported sample hides a pushed one of the same time."""
    for labels in rng.sample(SERIES, 4):
        own = sorted(rng.sample(times, 5))
        push_series(ouro.url, {"X-Scope-OrgID": tenant}, [encode_series(dict(labels), [(at // 1000, 0.5) for at in own])])
        model[labels] = {at: model[labels].get(at, 0.5) for at in (*model[labels], *own)}


def read_samples(ouro: Ouro, tenant: str, route: str, **form: object) -> Model:
    found: Model = {labels: {} for labels in SERIES}
    for series in ask(f"{ouro.url}/prometheus/api/v1/{route}", form, {"X-Scope-OrgID": tenant})["result"]:
        own = found.setdefault(tuple(sorted(series["metric"].items())), {})
        own |= {at * 1000: float(value) for at, value in series.get("values", [])}
        own |= {at * 1000: tuple(int(bucket[3]) for bucket in value["buckets"]) for at, value in series.get("histograms", [])}
    return found


def read_steps(ouro: Ouro, tenant: str) -> Model:
    return read_samples(ouro, tenant, "query_range", query="m", start=START // 1000, end=END // 1000, step=60)


def compare(ouro: Ouro, models: dict[str, Model], when: str) -> None:
    for tenant, model in models.items():
        # Only steps show staleness markers. Each has the newest sample of five minutes.
        steps = {labels: {at + late * MINUTE_MS: own[at] for at in sorted(own) for late in range(5)} for labels, own in model.items()}
        raw = read_samples(ouro, tenant, "query", query="m[4d]", time=END // 1000)
        for found, expected in ((raw, model), (read_steps(ouro, tenant), steps)):
            for labels, own in found.items():
                visible = {(at, value) for at, value in expected[labels].items() if value != STALE}
                if wrong := visible ^ set(own.items()):
                    raise Failed(f"{tenant} {when}: {labels} differs in {wrong}")
    print(f"  ok  {len(models)} tenants agree with the model {when}")


def list_blocks(ouro: Ouro, tenant: str) -> list[str]:
    return [entry["name"] for entry in json.loads(request(f"{ouro.url}/catalog")[1]) if entry["name"].startswith(f"blocks/{tenant}/")]


def check_model(story: Story, ouro: Ouro, seeds: int) -> None:
    bucket = story.folder / "bucket"
    run_import = lambda *args: run_command(story, "import", ouro.url, "--blocks", bucket, "--drop-label", "replica", *args)
    models = {f"seed{seed}": write_tenant(random.Random(seed), bucket / f"seed{seed}") for seed in range(seeds)}
    totals = [f"Ouro has {sum(map(len, model.values()))}\n" for model in models.values()]
    for tenant, model in models.items():
        push_live(random.Random(tenant), ouro, tenant, model, TIMES[:48])
    ouro.flush()
    for tenant, model in models.items():
        push_live(random.Random(tenant), ouro, tenant, model, TIMES[48:])
        read_steps(ouro, tenant)
    read_steps(ouro, "seed0")
    story.check("days are cached before their import", ouro.meter("ouro_querier_result_day_hits_total"))

    run_import("--dry-run")
    story.check("a dry run stores nothing", not list_blocks(ouro, "seed0"))
    run_import("--from", iso_time(START + 2 * DAY_MS + 5 * MINUTE_MS))
    check_output(story, "the counts are those of the model", run_import(), *totals)
    compare(ouro, models, "at once")

    ouro.flush()
    ouro.child.end()
    for path in (story.folder / "data").iterdir():
        if path.is_dir() and path.name != "objects":
            shutil.rmtree(path)
    story.write("ouro.toml", SETTINGS + QUICK_COMPACTOR)
    ouro.start()
    # One block has the imported samples, and one the pushed ones. Flushes of different days are not merged yet.
    block_counts = {2} if time.time() * 1000 // DAY_MS == TODAY else {2, 3}
    wait_for("the merges of the days", lambda: all(len(list_blocks(ouro, tenant)) in block_counts for tenant in models))
    compare(ouro, models, "after a rebuild of the catalog and merges")

    output = run_import()
    story.check("a repeat adds nothing", output.count("added 0;") == seeds, output)
    for block in list(bucket.glob("seed0/*")):
        block.rename(block.with_name("A" + block.name[1:]))
    check_output(story, "nor do the same samples in other blocks", run_import("--source-tenant", "seed0"), "added 0;")
    check_output(story, "expired days are skipped", run_import("--source-tenant", "seed0", "--rename", "seed0=short"), "has expired")

    delete_rows(f"{ouro.url}/prometheus/api/v1/admin/tsdb/delete_series", "seed0", {"match[]": "m", "start": START // 1000})
    run_import()
    compare(ouro, {"seed0": write_tenant(random.Random(0), story.folder / "again")}, "after a deletion and another import")


def check_damage(story: Story, ouro: Ouro) -> None:
    folder = story.folder / "damaged"
    blocks = [folder / f"{number:026}" for number in range(7)]
    for number, block in enumerate(blocks):
        thanos = {"downsample": {"resolution": 300_000 if number == 6 else 0}}
        write_block(block, {SERIES[number]: {TIMES[-1 if number == 6 else 0]: 1.0}}, thanos=thanos, encoding=9 if number == 5 else None)
    damaged = [blocks[1] / "index", blocks[2] / "chunks/000001", blocks[3] / "tombstones", blocks[4] / "meta.json"]

    def flip_and_import() -> tuple[str, int]:
        for file in damaged:
            data = file.read_bytes()
            file.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))
        output = run_command(story, "import", ouro.url, "--blocks", folder, "--tenant", "damaged", code=1)
        return output, sum(map(bool, read_steps(ouro, "damaged").values()))

    output, series = flip_and_import()
    check_output(story, "unreadable blocks are named", output, "encoding is unknown", "downsampled", *(block.name for block in blocks[1:]))
    story.check("the others are imported, and repaired ones by the next run", (series, flip_and_import()[1]) == (1, 5))

    stored = (story.folder / "data/objects" / list_blocks(ouro, "seed1")[0]).read_bytes()
    for body in (b"", stored[:-1], stored):
        status, text = request(f"{ouro.url}/compactor/import?id=1&window=1&rows=1&total=0&read=0", body=body)
        story.check("an invalid upload is refused", status == 400, text)


def test_model(options) -> None:
    with Story("import-model") as story:
        ouro = story.ouro("--config", story.write("ouro.toml", SETTINGS))
        check_model(story, ouro, options.seeds or 5)
        check_damage(story, ouro)
        check_block_gaps(story, ouro, START)
        check_url_sources(story, ouro)

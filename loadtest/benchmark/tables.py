"""Formats measurements as Markdown."""

import statistics
from typing import Any

from loadtest.benchmark.measurement import Measurement, QueryCost

MISSING = "–"


def format_number(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{value:.1f}" if value >= 1 else f"{value:.2f}"


def format_spread(values: list[float], digits: int = 1) -> str:
    if len(values) == 1:
        return f"{values[0]:.{digits}f}"
    return f"{statistics.median(values):.{digits}f} ({min(values):.{digits}f} to {max(values):.{digits}f})"


def format_ratio(cost: QueryCost | None, others: list[QueryCost | None]) -> str:
    """Divides a CPU time by the lowest of the others. Ratios above 1 are bold."""
    other_times = [other.cpu_ms for other in others if other and other.cpu_ms]
    if not cost or not other_times:
        return MISSING
    ratio = cost.cpu_ms / min(other_times)
    return f"**{format_number(ratio)}**" if ratio > 1 else format_number(ratio)


def markdown_table(header: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(cells)} |" for cells in [header, ["---"] * len(header), *rows])


def ingest_table(manifest: dict[str, Any], measurements: list[Measurement]) -> str:
    """Has a column for each system. `manifest` describes the rows of one tenant."""
    tenants = measurements[0].tenants
    if manifest["kind"] == "logs":
        unit = "GB"
        amount = manifest["raw_bytes"] * tenants / 1e9
        title = f"Logs: {amount:.2g} GB raw, {manifest['lines'] * tenants / 1e6:.2g} M lines"
    else:
        unit = "million samples"
        amount = manifest["samples"] * tenants / 1e6
        title = f"Metrics: {amount:.2g} M samples of {manifest['series'] * tenants:,} series"
    if tenants > 1:
        title += f", {tenants} tenants"
    rows = {
        f"ingest with flush, CPU s per {unit}": [f"{each.ingest_cpu_seconds / amount:.1f}" for each in measurements],
        "peak memory after the push / at the end, MiB": [f"{each.push_memory_mib:.0f} / {each.memory_mib:.0f}" for each in measurements],
        "data folder at rest, MB": [format_number(each.disk_bytes / 1e6) for each in measurements],
        "written to disk, MB": [format_number(each.written_bytes / 1e6) for each in measurements],
    }
    return markdown_table([title, *(each.system for each in measurements)], [[name, *cells] for name, cells in rows.items()])


def query_table(measurements: list[Measurement]) -> str:
    """Has the CPU times of all systems, fresh and flushed, and the ratios of the first system to the fastest other one."""
    subject = measurements[0]
    ratio_header = ["ratio"] if len(measurements) > 1 else []
    header = ["CPU ms"]
    for state in ("fresh", "flushed"):
        header += [f"{each.system} {state}" for each in measurements] + ratio_header
    header.append(f"{subject.system} fresh / flushed")
    rows = []
    for title in dict.fromkeys(title for each in measurements for title in each.flushed):
        fresh = [each.fresh.get(title) for each in measurements]
        flushed = [each.flushed.get(title) for each in measurements]
        slowdown = format_ratio(fresh[0], flushed[:1]).strip("*")
        rows.append([title, *cost_cells(fresh), *cost_cells(flushed), slowdown])
    return markdown_table(header, rows)


def cost_cells(costs: list[QueryCost | None]) -> list[str]:
    cells = [format_number(cost.cpu_ms) if cost else MISSING for cost in costs]
    return [*cells, format_ratio(costs[0], costs[1:])] if len(costs) > 1 else cells

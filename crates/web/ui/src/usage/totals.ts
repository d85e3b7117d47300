// Sums of usage rows over days, tenants and applications.

import type { DailyUsage, UsagePrices } from "../api/types";
import { formatBytes, formatCount, formatNumber } from "../format/number";
import { formatMoney } from "./money";

export interface Measure {
  title: string;
  read: (row: DailyUsage) => number;
  /** How the sums of single days become one number. */
  overDays: "sum" | "peak" | "last";
  format: (value: number, currency: string) => string;
}

/** The rows of one tenant, application or day. */
export interface UsagePart {
  name: string;
  rows: DailyUsage[];
}

const DAY_MS = 86_400_000;

const spansOf = (row: DailyUsage) => row.signals?.traces ?? { rows: 0, raw_bytes: 0, stored_bytes: 0 };

export const MEASURES: Record<string, Measure> = {
  cost: { title: "Cost", read: (row) => row.cost, overDays: "sum", format: formatMoney },
  bytes: { title: "Logs in", read: (row) => row.log_bytes, overDays: "sum", format: formatBytes },
  lines: { title: "Lines", read: (row) => row.log_lines, overDays: "sum", format: formatNumber },
  samples: { title: "Samples", read: (row) => row.samples, overDays: "sum", format: formatNumber },
  series: { title: "Series", read: (row) => row.series, overDays: "peak", format: formatCount },
  spans: { title: "Spans", read: (row) => spansOf(row).rows, overDays: "sum", format: formatNumber },
  logs: { title: "Stored logs", read: (row) => row.stored_log_bytes, overDays: "last", format: formatBytes },
  metrics: { title: "Stored metrics", read: (row) => row.stored_metric_bytes, overDays: "last", format: formatBytes },
  traces: { title: "Stored traces", read: (row) => spansOf(row).stored_bytes, overDays: "last", format: formatBytes },
};

export const sum = (values: number[]) => values.reduce((a, b) => a + b, 0);

/** Without prices there is no cost. Traces are left out if `rows` are given and have none. */
export function measuresFor(prices: UsagePrices, rows?: DailyUsage[]): Record<string, Measure> {
  const hasPrices = Object.values(prices).some((price) => typeof price === "number" && price > 0);
  const hasSpans = rows?.some((row) => row.signals?.traces) ?? true;
  const hidden = [...(hasPrices ? [] : ["cost"]), ...(hasSpans ? [] : ["spans", "traces"])];
  return Object.fromEntries(Object.entries(MEASURES).filter(([name]) => !hidden.includes(name)));
}

/** The parts are sorted by name. */
export function groupRows<Row extends DailyUsage>(rows: Row[], nameOf: (row: Row) => string): UsagePart[] {
  const groups = new Map(rows.map((row): [string, Row[]] => [nameOf(row), []]));
  for (const row of rows) groups.get(nameOf(row))!.push(row);
  return [...groups].map(([name, own]) => ({ name, rows: own })).toSorted((a, b) => a.name.localeCompare(b.name));
}

export function dailySums(rows: DailyUsage[], days: string[], { read }: Measure): number[] {
  const sums = new Map<string, number>();
  for (const row of rows) sums.set(row.day, (sums.get(row.day) ?? 0) + read(row));
  return days.map((day) => sums.get(day) ?? 0);
}

/**
 * Returns a function that gives the figure of any part of `all`. Peaks are read on the day of the peak of `all`, so the
 * figures of the parts add up to that of the whole.
 */
export function figureWithin(all: DailyUsage[], measure: Measure): (rows: DailyUsage[]) => number {
  if (measure.overDays === "sum") return (rows) => sum(rows.map(measure.read));
  const days = [...new Set(all.map(({ day }) => day))].toSorted();
  const sums = dailySums(all, days, measure);
  const chosen = days[measure.overDays === "last" ? days.length - 1 : sums.lastIndexOf(Math.max(...sums))];
  return (rows) => sum(rows.filter(({ day }) => day === chosen).map(measure.read));
}

/** The largest first. */
export function rankParts(parts: UsagePart[], measure: Measure): UsagePart[] {
  const all = parts.flatMap(({ rows }) => rows);
  const figure = figureWithin(all, measure);
  const figures = new Map(parts.map((part) => [part, figure(part.rows)]));
  return parts.toSorted((a, b) => figures.get(b)! - figures.get(a)!);
}

export const utcToday = () => new Date().toISOString().slice(0, 10);

export function addDays(day: string, count: number): string {
  return new Date(Date.parse(day) + count * DAY_MS).toISOString().slice(0, 10);
}

/** Includes both ends. */
export function listDays(from: string, to: string): string[] {
  return Array.from({ length: (Date.parse(to) - Date.parse(from)) / DAY_MS + 1 }, (_, index) => addDays(from, index));
}

/** The first and the last day of the month of `day`. */
export function monthOf(day: string): [first: string, last: string] {
  const first = `${day.slice(0, 8)}01`;
  return [first, addDays(`${addDays(first, 31).slice(0, 8)}01`, -1)];
}

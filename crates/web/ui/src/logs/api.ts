// Reads lines and counts from Loki's API.

import { gridTimes, gridValues, stepGrid } from "../api/grid";
import { getJson, request } from "../api/http";
import type { Params } from "../api/params";
import { noteMissingRows } from "../api/partial";
import type { InstantSeries, Interval, LokiResult, LokiSearchProgress, StepGrid } from "../api/types";
import { queryEachStep, queryWholeRange } from "./autoWindow";
import { type Direction, type ExactRange, type LogLine, makeLine, numberRepeats, sortLines } from "./line";
import { countQuery, type LogQuery } from "./query";
import { readSearch } from "./searchMessages";

export const LOKI_API = "loki/api/v1";
/** Asks for stream labels apart from other fields, for detected levels, and for the fields in each line. */
export const CATEGORIZE = { "X-Loki-Response-Encoding-Flags": "categorize-labels,line-fields" };
/** How far the lines around a time may be from it. */
const CONTEXT_NS = 6n * 3_600_000_000_000n;

/** What a search has found so far. */
export interface SearchReport extends LokiSearchProgress {
  lines: LogLine[];
}

export interface LinePage {
  lines: LogLine[];
  warnings: string[];
  /** The query returned numbers. */
  isMetric?: boolean;
}

interface ReadOptions {
  limit: number;
  direction: Direction;
  signal: AbortSignal;
  /** Is called while a long search runs. */
  onReport?: (report: SearchReport) => void;
}

function toLines(data: LokiResult, direction: Direction): LogLine[] {
  const streams = data.resultType === "streams" ? data.result : [];
  const lines = streams.flatMap(({ stream, values }) =>
    values.map(([time, text, more]) =>
      makeLine(time, text, stream, { ...more?.structuredMetadata, ...more?.parsed }, more),
    ),
  );
  return numberRepeats(sortLines(lines, direction));
}

export async function fetchLines(query: string, range: ExactRange, options: ReadOptions): Promise<LinePage> {
  const { limit, direction, signal, onReport } = options;
  const [start, end] = [range.startNs, range.endNs].map(String);
  const response = await request(`${LOKI_API}/query_range`, {
    params: { query, start, end, limit, direction, progress: onReport ? true : null },
    headers: CATEGORIZE,
    signal,
  });

  let lines: LogLine[] = [];
  const { data, warnings = [] } = await readSearch(response, (progress, found) => {
    if (found) lines = toLines(found, direction);
    onReport?.({ ...progress, lines });
  });
  noteMissingRows(warnings, signal);
  return { lines: toLines(data, direction), warnings, isMetric: data.resultType !== "streams" };
}

/** Returns the lines of one time, and `limit` lines on each side of them, oldest first. */
export async function fetchAround(
  query: string,
  timeNs: bigint,
  limit: number,
  maxLimit: number,
  signal: AbortSignal,
): Promise<LinePage> {
  const read = (from: bigint, to: bigint, direction: Direction, most: number) =>
    fetchLines(query, { startNs: timeNs + from, endNs: timeNs + to }, { limit: most, direction, signal });
  const pages = await Promise.all([
    read(-CONTEXT_NS, 0n, "backward", limit),
    read(0n, 1n, "forward", maxLimit),
    read(1n, CONTEXT_NS, "forward", limit),
  ]);
  const [before, at, after] = pages.map((page) => page.lines);
  return {
    lines: [...before.toReversed(), ...at, ...after],
    warnings: [...new Set(pages.flatMap((page) => page.warnings))],
  };
}

/** The tenant's `limits.max_log_rows`. */
export async function fetchMaxLimit(signal: AbortSignal): Promise<number> {
  const { limits } = await getJson(`${LOKI_API}/drilldown-limits`, { signal });
  return Number(limits.max_entries_limit_per_query);
}

export async function countLines(query: LogQuery, range: Interval, signal?: AbortSignal, extra?: Params) {
  const { data } = await queryWholeRange(countQuery(query), range, signal, extra);
  return Number((data.result as InstantSeries[])[0]?.value?.[1] ?? 0);
}

/** The steps of a chart. Each begins at one of `times`. The first and the last can reach beyond `range`. */
export interface ChartSteps extends StepGrid {
  times: number[];
  range: Interval;
}

export function chartSteps(range: Interval, maxSteps: number): ChartSteps {
  const grid = stepGrid(range, maxSteps);
  return { ...grid, times: gridTimes(grid).slice(0, -1), range };
}

/** Evaluates a query with `AUTO_WINDOW`. Each series has one value for each step. */
export async function fetchSteps(query: string, { start, end, step, range }: ChartSteps, signal: AbortSignal) {
  const { data } = await queryEachStep(query, range, step, signal);
  return data.result.map(({ metric, values = [] }) => ({
    labels: metric,
    values: gridValues(values, { start: start + step, end, step }),
  }));
}

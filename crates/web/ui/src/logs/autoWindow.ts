// Metric queries with the window `[$__auto]`. They count each line of a time range once, and no other line.

import { loki } from "../api/query";
import type { Params } from "../api/params";
import type { InstantSeries, Interval, RangeSeries } from "../api/types";
import { formatLabels } from "../format/labels";
import { durationOf, windowOf } from "./query";

/** Also matches strings, in which the window is only text. */
const STRING_OR_WINDOW = /"(?:[^"\\]|\\.)*"|`[^`]*`|(\[\$__auto\])(\s*offset\b)?/g;

/** Replaces the window where no time range applies. */
export const withFixedWindow = (text: string, window = "[5m]") =>
  text.replace(STRING_OR_WINDOW, (all, found?: string, offset = "") => (found ? window + offset : all));

export const hasAutoWindow = (text: string) => withFixedWindow(text) !== text;

export const withWindowOf = (text: string, seconds: number) =>
  text.replace(STRING_OR_WINDOW, (all, found?: string, offset?: string) => {
    if (!found) return all;
    return offset ? `[${durationOf(seconds)}]${offset}` : windowOf(seconds);
  });

/** Evaluates a query with one window. */
export const queryWholeRange = (text: string, { start, end }: Interval, signal?: AbortSignal, extra?: Params) =>
  loki.query(withWindowOf(text, end - start), end, signal, extra);

/**
 * Evaluates a query for each step that the range touches. A sample lies at the end of its step.
 *
 * The server begins steps at multiples of their length, so those that the range cuts are queries of their own.
 */
export async function queryEachStep(text: string, range: Interval, step: number, signal?: AbortSignal, extra?: Params) {
  const { start, end } = range;
  const wholeStart = Math.ceil(start / step) * step;
  const wholeEnd = Math.max(wholeStart, Math.floor(end / step) * step);

  async function queryWholeSteps(): Promise<StepsPart> {
    if (wholeStart === wholeEnd) return { series: [] };
    const samples = { start: wholeStart + step, end: wholeEnd, step };
    const { data, warnings } = await loki.queryRange(withWindowOf(text, step), samples, signal, extra);
    return { series: data.result as RangeSeries[], warnings };
  }

  async function queryCutStep(part: Interval, time: number): Promise<StepsPart> {
    if (part.start >= part.end) return { series: [] };
    const { data, warnings } = await queryWholeRange(text, part, signal, extra);
    const samples = data.result as InstantSeries[];
    return { series: samples.map(({ metric, value }) => ({ metric, values: [[time, value![1]]] })), warnings };
  }

  return joinParts(
    await Promise.all([
      queryCutStep({ start, end: Math.min(wholeStart, end) }, wholeStart),
      queryWholeSteps(),
      queryCutStep({ start: wholeEnd, end }, wholeEnd + step),
    ]),
  );
}

interface StepsPart {
  series: RangeSeries[];
  warnings?: string[];
}

function joinParts(parts: StepsPart[]) {
  const byLabels = new Map<string, RangeSeries>();
  for (const { metric, values = [] } of parts.flatMap(({ series }) => series)) {
    const key = formatLabels(metric);
    byLabels.set(key, { metric, values: [...(byLabels.get(key)?.values ?? []), ...values] });
  }
  const result = [...byLabels.keys()].toSorted().map((key) => byLabels.get(key)!);
  const warnings = [...new Set(parts.flatMap((part) => part.warnings ?? []))];
  return { status: "success" as const, data: { resultType: "matrix" as const, result }, warnings };
}

// The queries behind the chart of a field: its most frequent values, or the quantiles of its numbers.

import type { ChartSeries } from "../components/chart/model";
import { type ChartSteps, fetchSteps } from "./api";
import type { FieldSummary } from "./fields";
import { AUTO_WINDOW, countedLines, countQuery, labelFilter, type LogQuery, withAnyOf, withStage } from "./query";
import { shortText } from "./spans";
import { countValues } from "./valueCounts";

export type NumberKind = "number" | "duration";

const MAX_DRAWN_VALUES = 8;
const QUANTILES = { p95: 0.95, median: 0.5 };
const NUMBER = /^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i;
const DURATION = /^(?:\d+(?:\.\d+)?(?:ns|[uµ]s|ms|s|m|h))+$/;
/** Numbers that name something, and so have no median. */
const CODE_NAME = /(?:^|_)(?:status|code|id|pid|port|level|version)$/i;

/** What the listed values of a field are, or `null` if some are text. */
export function numberKind({ counts }: FieldSummary): NumberKind | null {
  const values = [...counts.keys()];
  if (values.length === 0) return null;
  if (values.every((value) => NUMBER.test(value))) return "number";
  return values.every((value) => DURATION.test(value)) ? "duration" : null;
}

export const isMeasurement = (field: FieldSummary) => numberKind(field) !== null && !CODE_NAME.test(field.name);

/** `query` must have the field. */
export function quantileQuery(query: LogQuery, field: FieldSummary, quantile: number): string {
  const sample = numberKind(field) === "duration" ? `duration(${field.name})` : field.name;
  const lines = countedLines(withStage(query, labelFilter(field.name, "!=", "")));
  const samples = `${lines} | unwrap ${sample} | __error__="" ${AUTO_WINDOW}`;
  return `quantile_over_time(${quantile}, ${samples}) by ()`;
}

export async function loadQuantiles(query: LogQuery, field: FieldSummary, steps: ChartSteps, signal: AbortSignal) {
  const load = async ([label, quantile]: [string, number]): Promise<ChartSeries[]> => {
    const found = await fetchSteps(quantileQuery(query, field, quantile), steps, signal);
    return found.map(({ values }) => ({ label, values }));
  };
  return (await Promise.all(Object.entries(QUANTILES).map(load))).flat();
}

export async function loadValueCounts(query: LogQuery, field: FieldSummary, steps: ChartSteps, signal: AbortSignal) {
  const { name } = field;
  // With too many values to count them all, those of the listed lines decide.
  const { values: top, others: cutOff } = await countValues(query, name, steps.range, {
    limit: MAX_DRAWN_VALUES,
    signal,
  }).catch(() => ({
    values: [...field.counts].toSorted(([, a], [, b]) => b - a).slice(0, MAX_DRAWN_VALUES),
    others: Infinity,
  }));
  const drawn = top.map(([value]) => value);
  if (drawn.length === 0) return [];
  const [found, [total]] = await Promise.all([
    fetchSteps(countQuery(withAnyOf(query, name, drawn), name), steps, signal),
    cutOff > 0 ? fetchSteps(countQuery(withStage(query, labelFilter(name, "!=", ""))), steps, signal) : [],
  ]);
  const series = drawn.flatMap((value): ChartSeries[] =>
    found.filter(({ labels }) => labels[name] === value).map(({ values }) => ({ label: shortText(value), values })),
  );
  if (!total) return series;
  const others = total.values.map(
    (all, at) => all && series.reduce((rest, { values }) => rest - (values[at] ?? 0), all),
  );
  return [...series, { label: "all others", color: "var(--neutral)", values: others }];
}

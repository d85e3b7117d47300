// Turns query results into names, counts and table rows.

import { parseSampleValue } from "../api/grid";
import type { QueryData } from "../api/query";
import type { Labels, PrometheusHistogramPoint, PrometheusPoint } from "../api/types";
import { formatLabels } from "../format/labels";
import { formatTime } from "../format/time";

export interface TableRow {
  labels: Labels;
  /** As exact as the server wrote it. */
  text: string;
  value: number;
}

const MAX_ROW_SAMPLES = 20;

/** The labels that all series have in common, if there are several. */
export function sharedLabels(all: Labels[]): Labels {
  const pairs = all.length > 1 ? Object.entries(all[0]) : [];
  return Object.fromEntries(pairs.filter(([name, value]) => all.every((other) => other[name] === value)));
}

/** Names each series by the labels that tell it from the others. */
export function shortNames(all: Labels[]): string[] {
  const shared = sharedLabels(all);
  const differs = ([name]: [string, string]) => !Object.hasOwn(shared, name);
  return all.map((labels) => formatLabels(Object.fromEntries(Object.entries(labels).filter(differs))));
}

function sampleText([, sample]: PrometheusPoint | PrometheusHistogramPoint): string {
  if (typeof sample === "string") return sample;
  const buckets = (sample.buckets ?? []).map(([, low, high, count]) => `${low} to ${high}: ${count}`);
  return [`count ${sample.count}, sum ${sample.sum}`, ...buckets].join("\n");
}

function toRow(labels: Labels, sample: PrometheusPoint | PrometheusHistogramPoint): TableRow {
  const value = parseSampleValue(typeof sample[1] === "string" ? sample[1] : sample[1].count);
  return { labels, text: sampleText(sample), value };
}

export function tableRows(data: QueryData): TableRow[] {
  switch (data.resultType) {
    case "vector":
      return data.result.map(({ metric, value, histogram }) => toRow(metric, value ?? histogram!));
    case "matrix":
      return data.result.map(({ metric, values = [], histograms = [] }) => {
        const samples = [...values, ...histograms].toSorted((a, b) => b[0] - a[0]);
        const lines = samples
          .slice(0, MAX_ROW_SAMPLES)
          .map((sample) => `${sampleText(sample)} at ${formatTime(sample[0])}`);
        if (samples.length > lines.length) lines.push(`and ${samples.length - lines.length} earlier`);
        return { ...toRow(metric, samples[0]), text: lines.join("\n") };
      });
    case "streams":
      return [];
    default:
      return [toRow({}, data.result)];
  }
}

/** Sorts by a label, or by the value if `label` is empty. `NaN` comes last. */
export function sortRows(rows: TableRow[], label: string, isDescending: boolean): TableRow[] {
  const { compare } = new Intl.Collator("en", { numeric: true });
  const sign = isDescending ? -1 : 1;
  return rows.toSorted((a, b) =>
    label
      ? sign * compare(a.labels[label] ?? "", b.labels[label] ?? "")
      : Number(Number.isNaN(a.value)) - Number(Number.isNaN(b.value)) || sign * (a.value - b.value),
  );
}

/** The number of series with each value of each label. */
export function countLabelValues(series: Labels[]): Map<string, Map<string, number>> {
  const labels = new Map<string, Map<string, number>>();
  for (const [name, value] of series.flatMap(Object.entries)) {
    const counts = labels.get(name) ?? new Map<string, number>();
    labels.set(name, counts.set(value, (counts.get(value) ?? 0) + 1));
  }
  return labels;
}

// Turns histograms into one series for each bucket.

import { parseSampleValue } from "../../api/grid";
import type { Labels, PrometheusHistogramPoint, PrometheusPoint } from "../../api/types";

export interface SampledSeries {
  labels: Labels;
  samples: PrometheusPoint[];
  histograms?: PrometheusHistogramPoint[];
}

/** Each result has the count of its own bucket, with the upper bound in `le`. Buckets with equal bounds are added up. */
export function separateBuckets(series: SampledSeries[]): SampledSeries[] {
  const native = series.flatMap(({ histograms = [] }) => histograms);
  if (native.length) return nativeBuckets(native);
  if (!series.every(({ labels }) => labels.le)) return series;
  const cumulative = new BucketSums();
  for (const { labels, samples } of series) {
    for (const [time, text] of samples) cumulative.add(labels, time, Number(text));
  }
  return cumulative.sorted().map(({ labels, counts }, index, all) => ({
    labels,
    samples: toSamples(counts, (time) => all[index - 1]?.counts.get(time) ?? 0),
  }));
}

/** The lower bound is in `ge`, because empty buckets are left out. */
function nativeBuckets(histograms: PrometheusHistogramPoint[]): SampledSeries[] {
  const sums = new BucketSums();
  for (const [time, { buckets = [] }] of histograms) {
    for (const [, ge, le, count] of buckets) sums.add({ ge, le }, time, Number(count));
  }
  return sums.sorted().map(({ labels, counts }) => ({ labels, samples: toSamples(counts, () => 0) }));
}

function toSamples(counts: Map<number, number>, below: (time: number) => number): PrometheusPoint[] {
  return [...counts].toSorted(([a], [b]) => a - b).map(([time, count]) => [time, `${count - below(time)}`]);
}

class BucketSums {
  private buckets = new Map<string, { labels: Labels; counts: Map<number, number> }>();

  add(labels: Labels, time: number, count: number): void {
    // Prometheus 2 writes `1` where Prometheus 3 writes `1.0`.
    const key = `${labels.ge} ${parseSampleValue(labels.le)}`;
    if (!this.buckets.has(key)) this.buckets.set(key, { labels, counts: new Map() });
    const { counts } = this.buckets.get(key)!;
    counts.set(time, (counts.get(time) ?? 0) + count);
  }

  sorted() {
    return [...this.buckets.values()].toSorted((a, b) => parseSampleValue(a.labels.le) - parseSampleValue(b.labels.le));
  }
}

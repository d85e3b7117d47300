// Ranks what sets selected spans apart from the others, from the results of TraceQL's metrics functions.

import type { OtlpValue, TempoSeries } from "../../api/types";
import { SERVICE_ATTRIBUTE } from "../api";
import { attributeText, valueText } from "../values";

export interface AttributeValue {
  attribute: string;
  value: OtlpValue;
}

export interface ValueDifference {
  /** Values with equal counts, such as the name and the route of a view, are one finding. */
  values: AttributeValue[];
  share: number;
  baselineShare: number;
  score: number;
}

export interface Comparison {
  selected: number;
  baseline: number;
  differences: ValueDifference[];
  /** The names with enough selected spans for a comparison of their own. Empty if all spans have one name. */
  mixedNames: string[];
}

export interface Outliers {
  count: number;
  /** They take longer than this, and all others do not. */
  seconds: number;
}

/** What the spans of one name below a request amount to, on average. */
export interface ChildWork {
  /** The number of requests that are averaged. */
  requests: number;
  count: number;
  /** Their self time. With that of their children, every middleware would seem as slow as what it wraps. */
  seconds: number;
}

/** Sums over spans, each by a service and a name. */
export interface WorkSums {
  counts: TempoSeries[];
  seconds: TempoSeries[];
  /** By the service and the name of the parent. */
  childSeconds: TempoSeries[];
}

export interface WorkDifference {
  service: string;
  name: string;
  selected: ChildWork;
  baseline: ChildWork;
  /** Where the longest of the selected spans go, if they are outgoing calls. */
  hosts?: string[];
}

/** The number of values of each attribute that `compare` is asked for. */
export const TOP_VALUES = 20;
const MAX_SLOW_SHARE = 1 / 3;
/** A larger share counts as slow only if it stands out this much more clearly, as in an outage. */
const LARGE_SHARE_PENALTY = 10;
const MAX_OUTLIER_SHARE = 0.05;
/** Bounds double, so this asks for an empty bucket in between. */
const MIN_OUTLIER_FACTOR = 3;
const MIN_COMPARED_SPANS = 5;
const MIN_SHARE_RISE = 0.1;
/** G² exceeds this by chance about once in a thousand values. */
const MIN_SCORE = 10.8;
const MIN_SHARE_OF_ADDED_TIME = 0.05;
const META_TYPE = "__meta_type";

/** Attributes that have words of their own, the most telling first. */
const SUBJECTS = new Map([
  ["name", "are"],
  [SERVICE_ATTRIBUTE, "run in the service"],
  ["resource.service.version", "run in the release"],
  ["resource.host.name", "run on the host"],
  ["resource.k8s.pod.name", "run in the pod"],
]);

const sum = (numbers: Iterable<number>) => [...numbers].reduce((total, number) => total + number, 0);
const rankOf = ({ attribute }: AttributeValue) => [...SUBJECTS.keys(), attribute].indexOf(attribute);
const valueOf = ({ value = 0 }: TempoSeries) => Number(value) || 0;

/** The buckets that have spans, the slowest first. */
const readBuckets = (histogram: TempoSeries[]) =>
  histogram
    .map((series) => ({ bound: Number(attributeText(series.labels, "__bucket")), count: valueOf(series) }))
    .filter(({ bound, count }) => bound > 0 && count > 0)
    .toSorted((a, b) => b.bound - a.bound);

/** Finds the few of `slowCount` requests that are far slower than the rest, and would decide every average. */
export function findOutliers(histogram: TempoSeries[], slowCount: number): Outliers | null {
  const buckets = readBuckets(histogram);
  let outliers: Outliers | null = null;
  let count = 0;
  for (const [index, next] of buckets.slice(1).entries()) {
    count += buckets[index].count;
    if (count > MAX_OUTLIER_SHARE * slowCount) break;
    // The bound lies amid empty buckets, so rounding it moves no request to the other side.
    if (buckets[index].bound > MIN_OUTLIER_FACTOR * next.bound) outliers = { count, seconds: 1.5 * next.bound };
  }
  return outliers;
}

/**
 * Returns the bound of a histogram of durations, in seconds, that best separates the slow spans from the others: the
 * one with the most variance between the two groups (Otsu's method). Returns `null` if only one bucket has spans.
 */
export function slowThreshold(histogram: TempoSeries[]): number | null {
  const buckets = readBuckets(histogram);
  const size = (group: typeof buckets) => sum(group.map(({ count }) => count));
  const mean = (group: typeof buckets) => sum(group.map(({ bound, count }) => count * Math.log(bound))) / size(group);
  const splits = buckets.slice(1).map(({ bound }, index) => {
    const slow = buckets.slice(0, index + 1);
    const share = size(slow) / size(buckets);
    const variance = share * (1 - share) * (mean(slow) - mean(buckets.slice(index + 1))) ** 2;
    return { bound, score: share > MAX_SLOW_SHARE ? variance / LARGE_SHARE_PENALTY : variance };
  });
  return splits.toSorted((a, b) => b.score - a.score).at(0)?.bound ?? null;
}

/** G² of a value that `a` of `aTotal` spans have in one group, and `b` of `bTotal` in the other. */
function gSquared(a: number, aTotal: number, b: number, bTotal: number): number {
  const share = (a + b) / (aTotal + bTotal);
  const term = (count: number, expected: number) => (count > 0 ? count * Math.log(count / expected) : 0);
  const group = (count: number, total: number) => term(count, total * share) + term(total - count, total * (1 - share));
  return 2 * (group(a, aTotal) + group(b, bTotal));
}

interface AttributeCounts {
  total: number;
  /** By the value as JSON. */
  counts: Map<string, number>;
}

function readGroup(all: TempoSeries[], group: "selection" | "baseline"): Map<string, AttributeCounts> {
  const attributes = new Map<string, AttributeCounts>();
  for (const series of all) {
    const type = attributeText(series.labels, META_TYPE);
    const label = series.labels?.find(({ key }) => !key?.startsWith("__"));
    if (!label?.key || !type.startsWith(group)) continue;
    const entry: AttributeCounts = attributes.get(label.key) ?? { total: 0, counts: new Map() };
    attributes.set(label.key, entry);
    if (type === group) entry.counts.set(JSON.stringify(label.value ?? {}), valueOf(series));
    else entry.total = valueOf(series);
  }
  return attributes;
}

/** A value that is not among the most frequent may still occur, at most as often as the last of them. */
function countAtMost(attribute: AttributeCounts | undefined, value: string): number {
  if (!attribute) return 0;
  const { total, counts } = attribute;
  return counts.get(value) ?? Math.max(0, Math.min(total - sum(counts.values()), ...counts.values()));
}

/** Returns the values that are clearly more frequent in the selection of `compare`, the clearest first. */
export function rankDifferences(series: TempoSeries[]): Comparison {
  const inSelection = readGroup(series, "selection");
  const inBaseline = readGroup(series, "baseline");
  // Every span has a name.
  const selected = inSelection.get("name")?.total ?? 0;
  const baseline = inBaseline.get("name")?.total ?? 0;
  const byCounts = new Map<string, ValueDifference>();
  for (const [attribute, { counts }] of selected > 0 && baseline > 0 ? inSelection : []) {
    for (const [value, reported] of counts) {
      // An attribute of events can occur several times in a span.
      const count = Math.min(reported, selected);
      const baselineCount = Math.min(countAtMost(inBaseline.get(attribute), value), baseline);
      const share = count / selected;
      const baselineShare = baselineCount / baseline;
      const score = gSquared(count, selected, baselineCount, baseline);
      if (share - baselineShare < MIN_SHARE_RISE || score < MIN_SCORE) continue;
      const key = `${count} ${baselineCount}`;
      const difference: ValueDifference = byCounts.get(key) ?? { values: [], share, baselineShare, score };
      byCounts.set(key, difference);
      difference.values.push({ attribute, value: JSON.parse(value) });
    }
  }
  for (const { values } of byCounts.values()) values.sort((a, b) => rankOf(a) - rankOf(b));
  const differences = [...byCounts.values()].toSorted((a, b) => b.score - a.score);
  const names = inSelection.get("name")?.counts ?? new Map<string, number>();
  const isMixed = new Set([...names.keys(), ...(inBaseline.get("name")?.counts.keys() ?? [])]).size > 1;
  const mixedNames = [...names]
    .filter(([, count]) => isMixed && count >= MIN_COMPARED_SPANS)
    .toSorted((a, b) => b[1] - a[1])
    .flatMap(([name]) => valueText(JSON.parse(name)) || []);
  return { selected, baseline, differences, mixedNames };
}

/** The sums are over the spans below `requests` requests. */
export function averageWork({ counts, seconds, childSeconds }: WorkSums, requests: number): Map<string, ChildWork> {
  const keyOf = ({ labels }: TempoSeries, scope = "") =>
    JSON.stringify([SERVICE_ATTRIBUTE, "name"].map((field) => attributeText(labels, scope + field)));
  const byKey = (all: TempoSeries[], scope = "") => new Map(all.map((one) => [keyOf(one, scope), valueOf(one)]));
  const total = byKey(seconds);
  const inChildren = byKey(childSeconds, "parent.");
  // Children can run at the same time, or outlast their parent.
  const selfSeconds = (key: string) => Math.max(0, (total.get(key) ?? 0) - (inChildren.get(key) ?? 0));
  return new Map(
    [...byKey(counts)].map(([key, count]) => [
      key,
      { requests, count: count / requests, seconds: selfSeconds(key) / requests },
    ]),
  );
}

/** Averages over only the `requests` that have such spans. */
export function averageAmong(work: ChildWork, requests: number): ChildWork {
  const factor = requests > 0 ? work.requests / requests : 0;
  return { requests, count: work.count * factor, seconds: work.seconds * factor };
}

/** Returns the spans that add most to a slow request, if they add a notable part of `slowSeconds`. */
export function rankWork(slow: Map<string, ChildWork>, usual: Map<string, ChildWork>, slowSeconds: number) {
  const added = ({ selected, baseline }: WorkDifference) => selected.seconds - baseline.seconds;
  return [...slow]
    .map(([key, selected]): WorkDifference => {
      const [service, name] = JSON.parse(key);
      return { service, name, selected, baseline: usual.get(key) ?? { requests: 0, count: 0, seconds: 0 } };
    })
    .filter((difference) => added(difference) >= MIN_SHARE_OF_ADDED_TIME * slowSeconds)
    .toSorted((a, b) => added(b) - added(a));
}

/** The words between `80% of the slow ones` and the value. */
export const describeAttribute = (attribute: string) =>
  SUBJECTS.get(attribute) ?? `have the ${attribute.replace(/^(?:span|resource)\./, "")}`;

/** Kinds and statuses are keywords in TraceQL, though results have them as strings. */
export const isKeyword = ({ attribute, value }: AttributeValue) =>
  /^(?:kind|status)$/.test(attribute) && /^[a-z]+$/.test(valueText(value));

// Changes in words, and the queries that lead from them to their lines.

import type { Changes, FieldChange, PatternChange } from "../api/types";
import { formatNumber } from "../format/number";
import { formatDuration, formatTime } from "../format/time";

export const ALL_STREAMS = '{service_name=~".+"}';

/** A release that is older than this when a change begins is not mentioned with it. */
const MAX_RELEASE_AGE_SECONDS = 3600;

const isRise = ({ change }: PatternChange) => change === "new" || change === "more";

/** Groups are in the order of their first member. All falls are one group. */
export function groupChanges(patterns: PatternChange[]): PatternChange[][] {
  const groupOf = (pattern: PatternChange) => (isRise(pattern) ? pattern.group : -1);
  return [...new Set(patterns.map(groupOf))].map((group) => patterns.filter((pattern) => groupOf(pattern) === group));
}

/** The first line of a new pattern, or the first step in which a known one is twice as frequent as expected. */
function startOfRise({ change, first_seen, counts, expected }: PatternChange, changes: RiseContext): number {
  const { selection, start, step } = changes;
  if (change === "new") return Math.max(selection.start, first_seen);
  const usual = (expected * step) / (selection.end - selection.start);
  const first = counts.findIndex((count, index) => start + index * step >= selection.start && count > 2 * usual);
  return Math.max(selection.start, start + first * step);
}

type RiseContext = Pick<Changes, "selection" | "releases" | "start" | "step">;

/** Such as "Since 14:02:07, 3 min after release 41". */
export function describeGroup(group: PatternChange[], changes: RiseContext): string {
  const risen = group.filter(isRise);
  if (risen.length === 0) return "Less than before";
  const since = startOfRise(risen[0], changes);
  const [release] = changes.releases
    .filter(({ application }) => application === risen[0].application)
    .map(({ name, time }) => ({ name, age: Math.round(since - (time ?? 0)) }))
    .filter(({ age }) => age >= 0 && age <= MAX_RELEASE_AGE_SECONDS)
    .toSorted((a, b) => a.age - b.age);
  const start = `Since ${formatTime(since)}`;
  return release
    ? `${start}, ${release.age > 0 ? formatDuration(release.age) : "right"} after release ${release.name}`
    : start;
}

/** `new`, `gone`, `×4.2` or `−80%`. */
export function describeChange({ change, count, expected }: PatternChange): string {
  if (change === "more" && expected >= 1) return `×${formatNumber(Number((count / expected).toPrecision(2)))}`;
  if (change === "fewer") return `−${Math.floor((100 * (expected - count)) / expected)}%`;
  return change;
}

export function isAgainstLastWeek({ baseline, start }: Pick<Changes, "baseline" | "start">): boolean {
  return baseline !== null && baseline.start !== start;
}

/** The comparison uses only the stream selector of a query. */
export function selectorOf(query = ""): string {
  return query.match(/\{(?:"(?:\\.|[^"\\])*"|`[^`]*`|[^"`}])+\}/)?.[0] ?? ALL_STREAMS;
}

export function fieldQuery(
  { name, value, is_label }: Pick<FieldChange, "name" | "value" | "is_label">,
  query = "",
): string {
  const selector = selectorOf(query);
  const matcher = `${name}=${JSON.stringify(value)}`;
  if (is_label) return `{${matcher}, ${selector.slice(1)}`;
  // The comparison of samples leaves these names out.
  if (["method", "route", "status"].includes(name)) return `${selector} | classify | request_${matcher}`;
  const classify = name.startsWith("request_") ? " | classify" : "";
  return `${selector} | extract_fields${classify} | ${matcher}`;
}

/** The names that contain `wanted` or differ from it by a few letters, the nearest first. */
export function similarNames(wanted: string, names: string[]): string[] {
  const lower = wanted.toLowerCase();
  return names
    .map((name) => ({ name, distance: editDistance(lower, name.toLowerCase()) }))
    .filter(({ name, distance }) => distance <= Math.max(2, wanted.length / 4) || name.toLowerCase().includes(lower))
    .toSorted((a, b) => a.distance - b.distance)
    .map(({ name }) => name);
}

function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let i = 0; i < a.length; i++) {
    const next = [i + 1];
    for (let j = 0; j < b.length; j++) next.push(Math.min(next[j] + 1, row[j + 1] + 1, row[j] + Number(a[i] !== b[j])));
    row = next;
  }
  return row[b.length];
}

// The time range in the URL, resolved against a clock that advances only on refresh and navigation.

import type { Interval } from "../api/types";
import { parseTime, withDate } from "../format/time";
import { route } from "./router";
import { Store, useStore } from "./store";

export interface TimeRange extends Interval {
  from: string;
  to: string;
  /** Whether the URL has an invalid range, which the default replaces. */
  isFallback: boolean;
}

const DEFAULT_FROM = "now-1h";

export function resolveRange(from: string, to: string, now = Math.ceil(Date.now() / 1000)): TimeRange {
  const [start, end] = [parseTime(from, now), parseTime(to, now)];
  if (start !== null && end !== null && start < end) return { from, to, start, end, isFallback: false };
  return { ...resolveRange(DEFAULT_FROM, "now", now), isFallback: true };
}

/** Also takes times of day, as the picker shows them. Such a start is the last one before the end, and such an end the first after the start. */
export function resolveTypedRange(from: string, to: string, now = Math.ceil(Date.now() / 1000)): TimeRange {
  const latest = parseTime(to, now) ?? now;
  const isAhead = (parseTime(withDate(from, latest), now) ?? 0) >= latest;
  const datedFrom = withDate(from, latest, isAhead ? -1 : 0);

  const start = parseTime(datedFrom, now) ?? now;
  const day = from.startsWith("now") ? now : start;
  const isBehind = (parseTime(withDate(to, day), now) ?? Infinity) <= start;
  return resolveRange(datedFrom, withDate(to, day, isBehind ? 1 : 0), now);
}

const range = new Store(resolveRange(DEFAULT_FROM, "now"));

/** The object is a new one after each refresh, so it can be a dependency of `useData`. */
export function useTimeRange(): TimeRange {
  return useStore(range);
}

export function refresh(): void {
  const { params } = route.value;
  range.set(resolveRange(params.get("from") ?? DEFAULT_FROM, params.get("to") ?? "now"));
}

/** Returns absolute `from` and `to` that cover the interval. */
export function rangeParams({ start, end }: Interval): { from: string; to: string } {
  const iso = (seconds: number) => new Date(seconds * 1000).toISOString().replace(".000", "");
  return { from: iso(Math.floor(start)), to: iso(Math.ceil(end)) };
}

let resolvedFor = "";
route.subscribe(({ page, params }) => {
  const key = JSON.stringify([
    page,
    ...["tenant", "from", "to", "query", "id", "live"].map((name) => params.getAll(name)),
  ]);
  if (key !== resolvedFor) refresh();
  resolvedFor = key;
});

// Where the time of a trace goes, and which span to show first.

import type { Interval } from "../../api/types";
import { MIN_REPEATS } from "../statements";
import { groupBy, type WaterfallRow } from "./rows";
import { hasPlausibleLength, lengthOf, spanName, type Trace, type TraceSpan } from "./trace";

/** Spans of one service with one statement, or one name and host. */
export interface TimeConsumer {
  /** The longest of them, or the first if they repeat a statement. */
  span: TraceSpan;
  count: number;
  /** Without the time of their children. Time in which several of them run counts once. */
  seconds: number;
  isRepeat: boolean;
}

const MAX_CONSUMERS = 4;
const MIN_SHARE = 0.1;

/** The times in which none of its children runs. */
function selfIntervals(span: TraceSpan): Interval[] {
  const intervals: Interval[] = [];
  let start = span.start;
  for (const child of span.children) {
    intervals.push({ start, end: Math.min(child.start, span.end) });
    start = Math.max(start, child.end);
  }
  return [...intervals, { start, end: span.end }].filter((interval) => lengthOf(interval) > 0);
}

function coveredSeconds(intervals: Interval[]): number {
  let seconds = 0;
  let coveredUntil = -Infinity;
  for (const { start, end } of intervals.toSorted((a, b) => a.start - b.start)) {
    seconds += Math.max(0, end - Math.max(start, coveredUntil));
    coveredUntil = Math.max(coveredUntil, end);
  }
  return seconds;
}

export const selfSeconds = (span: TraceSpan) => coveredSeconds(selfIntervals(span));

function toConsumer(spans: TraceSpan[]): TimeConsumer {
  const isRepeat = spans[0].statement !== "" && spans.length >= MIN_REPEATS;
  const times = spans.map(selfSeconds);
  const longest = times.reduce((best, time, index) => (time > times[best] ? index : best), 0);
  const seconds = coveredSeconds(spans.flatMap(selfIntervals));
  return { span: spans[isRepeat ? 0 : longest], count: spans.length, seconds, isRepeat };
}

/** Repeated statements come first: the loop around them costs time too, which counts as that of their parent. */
export function findConsumers({ spans }: Trace): TimeConsumer[] {
  const groups = groupBy(
    spans.filter(hasPlausibleLength),
    (span) => `${span.service}\n${span.statement || spanName(span)}`,
  );
  const all = [...groups.values()].map(toConsumer).toSorted((a, b) => b.seconds - a.seconds);
  const least = MIN_SHARE * all.reduce((sum, { seconds }) => sum + seconds, 0);
  const repeats = all.filter(({ isRepeat }) => isRepeat).slice(0, MAX_CONSUMERS - 1);
  const others = all.filter(({ isRepeat, seconds }) => !isRepeat && seconds >= least);
  const isMinor = ({ seconds }: TimeConsumer) => seconds < MIN_SHARE * (others[0]?.seconds ?? 0);
  return [...repeats.filter((one) => !isMinor(one)), ...others, ...repeats.filter(isMinor)].slice(0, MAX_CONSUMERS);
}

/** An error spreads to the callers, so its origin is the deepest span that has it. */
function findErrorOrigin(rows: WaterfallRow[], hasError: (span: TraceSpan) => boolean): WaterfallRow | undefined {
  let origin: WaterfallRow | undefined;
  for (const row of rows) {
    if (origin && row.index > origin.lastBelow) break;
    if (hasError(row.span)) origin = row;
  }
  return origin;
}

/** An exception says more than a status: ASGI's span for sending the response fails with each status of 500. */
export function initialRow(rows: WaterfallRow[], consumers: TimeConsumer[]): WaterfallRow {
  const hasException = ({ isError, otlp }: TraceSpan) =>
    isError && (otlp.events ?? []).some(({ name }) => name === "exception");
  return (
    findErrorOrigin(rows, hasException) ??
    findErrorOrigin(rows, ({ isError }) => isError) ??
    rows.find(({ span }) => span === consumers[0]?.span) ??
    rows[0]
  );
}

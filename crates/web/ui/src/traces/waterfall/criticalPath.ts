// The critical path: for each moment of a request, the span that it waits for.

import type { Interval } from "../../api/types";
import { lengthOf, type Trace, type TraceSpan } from "./trace";

/** The spans on the path, each with the times in which the path is in none of its children. */
export type CriticalPath = Map<TraceSpan, Interval[]>;

/** Spans in a row can overlap by this share of their length, because some SDKs round their starts. */
const MAX_OVERLAP = 0.1;

/** Goes back from the end: to the child that ended last, then to the one that ended before that began, and so on. */
function splitAmong(children: TraceSpan[], { start, end }: Interval) {
  const clipped = children
    .map((span) => ({ span, start: Math.max(span.start, start), end: Math.min(span.end, end) }))
    .filter((child) => lengthOf(child) > 0);

  const awaited: typeof clipped = [];
  const own: Interval[] = [];
  let until = end;
  for (const child of clipped.toSorted((a, b) => b.end - a.end)) {
    if (child.end - until > MAX_OVERLAP * lengthOf(child)) continue;
    awaited.push({ ...child, end: Math.min(child.end, until) });
    own.push({ start: child.end, end: until });
    until = child.start;
  }
  return { awaited, own: [...own, { start, end: until }].filter((interval) => lengthOf(interval) > 0) };
}

export function findCriticalPath({ roots, window }: Trace): CriticalPath {
  const path: CriticalPath = new Map();
  const entries = roots.filter(({ otlp }) => otlp.parentSpanId === roots[0].otlp.parentSpanId);
  const pending = splitAmong(entries, window).awaited;
  for (const { span, ...interval } of pending) {
    // A span does not wait for a task that outlasts it. It does wait for a server, until it times out.
    const children = span.children.filter(({ kind, end }) => kind !== "consumer" || end <= span.end);
    const { awaited, own } = splitAmong(children, interval);
    path.set(span, own);
    for (const child of awaited) pending.push(child);
  }
  return path;
}

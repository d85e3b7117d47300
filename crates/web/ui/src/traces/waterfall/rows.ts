// The rows of a waterfall: spans in the order of their tree, with repeated statements below a row of their own.

import type { Interval } from "../../api/types";
import { MIN_REPEATS } from "../statements";
import { startsIn, type TraceSpan } from "./trace";

export interface WaterfallRow extends Interval {
  /** Its place among all rows. The rows below it are those from `index + 1` to `lastBelow`. */
  index: number;
  lastBelow: number;
  depth: number;
  parent?: WaterfallRow;
  /** The first of `repeats`, if it has them. */
  span: TraceSpan;
  /** The siblings with one statement that this row stands for. */
  repeats?: TraceSpan[];
  /** Whether its span or one below it failed. */
  hasError: boolean;
}

type PendingRow = Pick<WaterfallRow, "span" | "repeats" | "parent">;

const MAX_INDENTS = 16;

export function groupBy<T>(items: T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (groups.has(key)) groups.get(key)!.push(item);
    else groups.set(key, [item]);
  }
  return groups;
}

/** A loop often runs several statements in turn, so equal ones need not be neighbours. */
function foldRepeats(siblings: TraceSpan[], parent?: WaterfallRow): PendingRow[] {
  const byStatement = groupBy(siblings, ({ statement }) => statement);
  return siblings.flatMap((span) => {
    const repeats = byStatement.get(span.statement)!;
    if (!span.statement || repeats.length < MIN_REPEATS) return { span, parent };
    return span === repeats[0] ? { span, repeats, parent } : [];
  });
}

export function buildRows(roots: TraceSpan[]): WaterfallRow[] {
  const rows: WaterfallRow[] = [];
  const pending = foldRepeats(roots).toReversed();
  for (let next; (next = pending.pop());) {
    const { span, repeats, parent } = next;
    const index = rows.length;
    const end = repeats?.reduce((latest, one) => Math.max(latest, one.end), span.end) ?? span.end;
    const depth = parent ? parent.depth + 1 : 0;
    const row = { ...next, index, lastBelow: index, depth, start: span.start, end, hasError: span.isError };
    rows.push(row);
    const below = repeats?.map((one) => ({ span: one, parent: row })) ?? foldRepeats(span.children, row);
    for (const child of below.toReversed()) pending.push(child);
  }
  for (const { parent, lastBelow, hasError } of rows.toReversed()) {
    if (!parent) continue;
    parent.lastBelow = Math.max(parent.lastBelow, lastBelow);
    parent.hasError ||= hasError;
  }
  return rows;
}

export const hasRowsBelow = ({ index, lastBelow }: WaterfallRow) => lastBelow > index;

export const spansOf = ({ span, repeats }: WaterfallRow) => repeats ?? [span];

export const contains = ({ index, lastBelow }: WaterfallRow, row: WaterfallRow) =>
  index <= row.index && row.index <= lastBelow;

export function visibleRows(rows: WaterfallRow[], closed: ReadonlySet<WaterfallRow>): WaterfallRow[] {
  const visible: WaterfallRow[] = [];
  for (let at = 0; at < rows.length; at = (closed.has(rows[at]) ? rows[at].lastBelow : at) + 1) visible.push(rows[at]);
  return visible;
}

/**
 * Returns the indent of each depth among the rows in sight, in steps. If they are too deep for the column, the levels
 * above all of them are left out, and then the steps shrink.
 */
export function fitIndents(depths: number[]): (depth: number) => number {
  const deepest = Math.max(MAX_INDENTS, ...depths);
  const skipped = Math.min(deepest - MAX_INDENTS, ...depths);
  return (depth) => ((depth - skipped) * MAX_INDENTS) / (deepest - skipped);
}

/** Returns the set without the rows that hide `row`. */
export function reveal(closed: ReadonlySet<WaterfallRow>, row: WaterfallRow): ReadonlySet<WaterfallRow> {
  const kept = [...closed].filter((other) => other === row || !contains(other, row));
  return kept.length === closed.size ? closed : new Set(kept);
}

/** Returns `main`, or for a row far from it, such as one in a delayed task, the time of its highest ancestor there. */
export function windowAround(row: WaterfallRow, main: Interval): Interval {
  if (startsIn(main, row)) return main;
  let top = row;
  while (top.parent && !startsIn(main, top.parent) && startsIn(top.parent, row)) top = top.parent;
  return top;
}

/** Returns the first of `candidates` after `row`, or else the first of all. */
export const nextAfter = (candidates: WaterfallRow[], row: WaterfallRow): WaterfallRow | undefined =>
  candidates.find(({ index }) => index > row.index) ?? candidates[0];

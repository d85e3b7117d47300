// The log lines of a trace, and which of them belong to a span.

import { loki } from "../../api/query";
import type { Interval } from "../../api/types";
import { SERVICE_LABEL } from "../../logs/line";
import { anyValueMatcher, quote } from "../../logs/query";
import { findTraceInLine } from "../ids";
import { searchedId } from "../links";
import type { WaterfallRow } from "./rows";
import { secondsAfter, type Trace } from "./trace";

export interface TraceLine {
  /** In seconds after the start of the trace. */
  time: number;
  text: string;
  spanId?: string;
}

export const MAX_LINES = 1000;
/** Allows for the clocks of hosts and agents. */
const MARGIN_SECONDS = 60;
/** Many loggers write whole milliseconds. */
const ROUNDING_SECONDS = 0.001;

/** Returns the Unix times around a part of the trace. */
export function rangeAround({ startNs }: Trace, { start, end }: Interval, margin = MARGIN_SECONDS): Interval {
  const origin = Number(startNs) / 1e9;
  return { start: Math.max(0, Math.floor(origin + start - margin)), end: Math.ceil(origin + end + margin) };
}

export async function fetchLines(traceId: string, trace: Trace, range: Interval, signal: AbortSignal) {
  const query = `{${anyValueMatcher(SERVICE_LABEL)}} | search ${quote(searchedId(traceId))}`;
  const extra = { step: null, limit: MAX_LINES, direction: "forward" };
  const { data } = await loki.queryRange(query, { ...range, step: 1 }, signal, extra);
  const lines = (data.resultType === "streams" ? data.result : []).flatMap(({ stream, values }) =>
    values.map(([timeNs, text]): TraceLine => {
      const spanId = findTraceInLine({ text, labels: stream, metadata: {} })?.spanId;
      return { time: secondsAfter(trace.startNs, timeNs), text, spanId };
    }),
  );
  return lines.toSorted((a, b) => a.time - b.time);
}

/** Those that name the row's span or one below it. A line that names no span counts if it was written meanwhile. */
export function linesOfRow(lines: TraceLine[], rows: WaterfallRow[], row: WaterfallRow): TraceLine[] {
  if (lines.length === 0) return [];
  const ids = new Set(rows.slice(row.index, row.lastBelow + 1).map(({ span }) => span.id));
  const isMeanwhile = (time: number) => time >= row.start - ROUNDING_SECONDS && time <= row.end + ROUNDING_SECONDS;
  return lines.filter(({ spanId, time }) => (spanId ? ids.has(spanId) : isMeanwhile(time)));
}

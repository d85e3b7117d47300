// The log lines of a trace, and which of them belong to a span.

import { useMemo } from "preact/hooks";
import { loki } from "../../api/query";
import type { Interval } from "../../api/types";
import { useData } from "../../api/useData";
import { SERVICE_LABEL } from "../../logs/line";
import { anyValueMatcher, quote } from "../../logs/query";
import { useTimeRange } from "../../shell/timeRange";
import { findTraceInLine } from "../ids";
import { searchedId, traceLogsUrl } from "../links";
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

async function fetchLines(traceId: string, trace: Trace, range: Interval, signal: AbortSignal) {
  const query = `{${anyValueMatcher(SERVICE_LABEL).text}} | search ${quote(searchedId(traceId))}`;
  const extra = { step: null, limit: MAX_LINES, direction: "forward" };
  const { data } = await loki.queryRange(query, { ...range, step: 1 }, signal, extra);
  return (data.resultType === "streams" ? data.result : []).flatMap(({ stream, values }) =>
    values.map(([timeNs, text]): TraceLine => {
      const spanId = findTraceInLine({ text, labels: stream, metadata: {} })?.spanId;
      return { time: secondsAfter(trace.startNs, timeNs), text, spanId };
    }),
  );
}

/** Joins the results of two searches whose times may overlap. */
export function mergeLines(first: TraceLine[], second: TraceLine[]): TraceLine[] {
  const keyOf = ({ time, text }: TraceLine) => `${time} ${text}`;
  const known = new Set(first.map(keyOf));
  return [...first, ...second.filter((line) => !known.has(keyOf(line)))].toSorted((a, b) => a.time - b.time);
}

/** Searches around `window`, and in the page's time range: a line that led here can be much later than its trace. */
export function useTraceLines(traceId: string, trace: Trace, window: Interval) {
  const near = rangeAround(trace, window);
  const { start, end } = useTimeRange();
  const nearState = useData((signal) => fetchLines(traceId, trace, near, signal), [trace, near.start, near.end]);
  const farState = useData((signal) => fetchLines(traceId, trace, { start, end }, signal), [trace, start, end]);
  const lines = useMemo(() => mergeLines(nearState.data ?? [], farState.data ?? []), [nearState.data, farState.data]);
  const covered = {
    start: Math.min(window.start, lines.at(0)?.time ?? Infinity),
    end: Math.max(window.end, lines.at(-1)?.time ?? -Infinity),
  };
  return {
    lines,
    logsUrl: traceLogsUrl(traceId, rangeAround(trace, covered)),
    isComplete: Boolean(nearState.data && farState.data),
    failed: [nearState, farState].find(({ error }) => error),
  };
}

export type TraceLines = ReturnType<typeof useTraceLines>;

/** Those that name the row's span or one below it. A line that names no span counts if it was written meanwhile. */
export function linesOfRow(lines: TraceLine[], rows: WaterfallRow[], row: WaterfallRow): TraceLine[] {
  if (lines.length === 0) return [];
  const ids = new Set(rows.slice(row.index, row.lastBelow + 1).map(({ span }) => span.id));
  const isMeanwhile = (time: number) => time >= row.start - ROUNDING_SECONDS && time <= row.end + ROUNDING_SECONDS;
  return lines.filter(({ spanId, time }) => (spanId ? ids.has(spanId) : isMeanwhile(time)));
}

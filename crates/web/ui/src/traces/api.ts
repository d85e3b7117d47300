// The routes for traces. Tempo's JSON may leave out empty lists and zeros, and has 64-bit numbers as strings.

import { request } from "../api/http";
import { getOuro } from "../api/ouro";
import type { Params } from "../api/params";
import type { Interval, StepGrid } from "../api/types";

export interface AnyValue {
  stringValue?: string;
  boolValue?: boolean;
  intValue?: string;
  /** A string if it is not finite. */
  doubleValue?: number | string;
  bytesValue?: string;
  arrayValue?: { values?: AnyValue[] };
  kvlistValue?: { values?: KeyValue[] };
}

export interface KeyValue {
  key?: string;
  value?: AnyValue;
}

/** Ids are in base64. */
export interface OtlpSpan {
  spanId?: string;
  parentSpanId?: string;
  name?: string;
  /** A number if it is unknown. */
  kind?: string | number;
  startTimeUnixNano?: string;
  endTimeUnixNano?: string;
  status?: { code?: string; message?: string };
  attributes?: KeyValue[];
  events?: { name?: string; timeUnixNano?: string; attributes?: KeyValue[] }[];
  links?: { traceId?: string; spanId?: string; attributes?: KeyValue[] }[];
}

export interface ResourceSpans {
  resource?: { attributes?: KeyValue[] };
  scopeSpans?: { scope?: { name?: string; version?: string }; spans?: OtlpSpan[] }[];
}

export interface MatchedSpan {
  spanID: string;
  name?: string;
  durationNanos?: string;
  attributes?: KeyValue[];
}

export interface FoundTrace {
  traceID: string;
  rootServiceName?: string;
  rootTraceName?: string;
  startTimeUnixNano?: string;
  durationMs?: number;
  spanSets?: { matched?: number; spans?: MatchedSpan[] }[];
  serviceStats?: Record<string, { spanCount?: number; errorCount?: number }>;
}

export interface SpanSeries {
  labels?: KeyValue[];
  /** Of an instant query. */
  value?: number | string;
  samples?: { timestampMs?: string; value?: number | string }[];
  exemplars?: { labels?: KeyValue[]; timestampMs?: string; value?: number | string }[];
}

/** `message` says what a partial answer lacks. */
type TempoResponse<T> = Partial<T> & { message?: string };

export const SERVICE_ATTRIBUTE = "resource.service.name";
const MAX_TAG_VALUES = 1000;
const ESTIMATED = "These figures are estimates: sampling has dropped some traces of this time range.";

async function getTempo<T>(path: string, params: Params, signal?: AbortSignal): Promise<TempoResponse<T>> {
  const response = await request(`tempo/api/${path}`, { params, signal });
  const body: TempoResponse<T> = await response.json();
  // Tempo's answer to a search has no field for a message.
  return { ...body, message: body.message || response.headers.get("Warning")?.replace(/^\d+ \S+ "(.*)"$/, "$1") };
}

const wholeSeconds = ({ start, end }: Interval) => ({ start: Math.floor(start), end: Math.ceil(end) });

export const warningsOf = (...responses: { message?: string }[]) => [
  ...new Set(responses.flatMap(({ message }) => message || [])),
];

export const tempo = {
  trace: (id: string, signal: AbortSignal) =>
    getTempo<{ trace: { resourceSpans?: ResourceSpans[] } }>(`v2/traces/${id}`, {}, signal),

  search: (q: string, range: Interval, limit: number, signal: AbortSignal) =>
    getTempo<{ traces: FoundTrace[] }>("search", { q, ...wholeSeconds(range), limit }, signal),

  queryRange: (q: string, { start, end, step }: StepGrid, exemplars: number, signal: AbortSignal) =>
    getTempo<{ series: SpanSeries[] }>("metrics/query_range", { q, start, end, step, exemplars }, signal),

  query: (q: string, range: Interval, signal: AbortSignal) =>
    getTempo<{ series: SpanSeries[] }>("metrics/query", { q, ...wholeSeconds(range) }, signal),

  async tags(range: Interval, signal: AbortSignal) {
    type Tags = { scopes: { name: string; tags?: string[] }[] };
    return (await getTempo<Tags>("v2/search/tags", wholeSeconds(range), signal)).scopes ?? [];
  },

  /** Returns the values of an attribute in the spans that match `q`, sorted. */
  async tagValues(attribute: string, range: Interval, signal: AbortSignal, q?: string) {
    type Values = { tagValues: { type: string; value?: string }[] };
    const path = `v2/search/tag/${encodeURIComponent(attribute)}/values`;
    const { tagValues = [] } = await getTempo<Values>(
      path,
      { q, ...wholeSeconds(range), limit: MAX_TAG_VALUES },
      signal,
    );
    return tagValues
      .map(({ type, value = "" }) => ({ type, value }))
      .toSorted((a, b) => a.value.localeCompare(b.value));
  },
};

export async function loadOperations({ start, end }: Interval, service: string | undefined, signal: AbortSignal) {
  const { warnings = [], ...report } = await getOuro("traces/operations", { params: { start, end, service }, signal });
  return { ...report, warnings: report.is_estimated ? [ESTIMATED, ...warnings] : warnings };
}

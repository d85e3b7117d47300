// The routes for traces.

import { request } from "../api/http";
import { getOuro } from "../api/ouro";
import type { Params } from "../api/params";
import { noteMissingRows } from "../api/partial";
import type {
  Interval,
  StepGrid,
  TempoMetrics,
  TempoScopedTags,
  TempoSearchResult,
  TempoTrace,
  TempoTypedValues,
} from "../api/types";

/** `message` says what a partial answer lacks. */
type TempoResponse<T> = T & { message?: string };

export const SERVICE_ATTRIBUTE = "resource.service.name";
const MAX_TAG_VALUES = 1000;
const ESTIMATED = "These figures are estimates: sampling has dropped some traces of this time range.";

async function getTempo<T>(path: string, params: Params, signal?: AbortSignal): Promise<TempoResponse<T>> {
  const response = await request(`tempo/api/${path}`, { params, signal });
  const body: TempoResponse<T> = await response.json();
  noteMissingRows([body.message ?? ""], signal);
  // Tempo's answer to a search has no field for a message.
  return { ...body, message: body.message || response.headers.get("Warning")?.replace(/^\d+ \S+ "(.*)"$/, "$1") };
}

const wholeSeconds = ({ start, end }: Interval) => ({ start: Math.floor(start), end: Math.ceil(end) });

export const warningsOf = (...responses: { message?: string }[]) => [
  ...new Set(responses.flatMap(({ message }) => message || [])),
];

export const tempo = {
  trace: (id: string, signal: AbortSignal) => getTempo<TempoTrace>(`v2/traces/${id}`, {}, signal),

  search: (q: string, range: Interval, limit: number, signal: AbortSignal, { slowest = false } = {}) =>
    getTempo<TempoSearchResult>("search", { q, ...wholeSeconds(range), limit, slowest: slowest || null }, signal),

  /** With `clip`, the range need not be whole steps: the spans outside of it are left out. */
  queryRange: (q: string, { start, end, step }: StepGrid, signal: AbortSignal, { exemplars = 0, clip = false } = {}) =>
    getTempo<TempoMetrics>(
      "metrics/query_range",
      { q, start, end, step, exemplars, clip, measured_quantiles: true },
      signal,
    ),

  query: (q: string, range: Interval, signal: AbortSignal) =>
    getTempo<TempoMetrics>("metrics/query", { q, ...wholeSeconds(range) }, signal),

  async tags(range: Interval, signal: AbortSignal) {
    return (await getTempo<TempoScopedTags>("v2/search/tags", wholeSeconds(range), signal)).scopes ?? [];
  },

  /** Returns the values of an attribute in the spans that match `q`, sorted. */
  async tagValues(attribute: string, range: Interval, signal: AbortSignal, q?: string) {
    const path = `v2/search/tag/${encodeURIComponent(attribute)}/values`;
    const { tagValues = [] } = await getTempo<TempoTypedValues>(
      path,
      { q, ...wholeSeconds(range), limit: MAX_TAG_VALUES },
      signal,
    );
    return tagValues
      .map(({ type, value = "" }) => ({ type, value }))
      .toSorted((a, b) => a.value.localeCompare(b.value));
  },
};

export async function loadOperations({ start, end }: Interval, q: string, signal: AbortSignal, sort?: string) {
  const { warnings = [], ...report } = await getOuro("traces/operations", { params: { start, end, q, sort }, signal });
  return { ...report, warnings: report.is_estimated ? [ESTIMATED, ...warnings] : warnings };
}

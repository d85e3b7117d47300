// The routes of Prometheus' API that only the Metrics page uses.

import { getJson, type RouteUnder } from "../api/http";
import type { Params } from "../api/params";
import { prometheus, type QueryResponse } from "../api/query";
import type { Interval, Labels } from "../api/types";
import { NAME_LABEL } from "./expression";
import { describeMetric, type MetricInfo } from "./suggestions";

export interface Exemplar {
  series: Labels;
  labels: Labels;
  time: number;
  value: number;
}

const PROMETHEUS_API = "prometheus/api/v1";
/** Tables and explanations read at most this many series of a query. */
export const MAX_SERIES = 2000;

const get = <Route extends RouteUnder<typeof PROMETHEUS_API>>(route: Route, params: Params, signal: AbortSignal) =>
  getJson(`${PROMETHEUS_API}/${route}`, { params, signal });

export const parseQuery = async (query: string, signal: AbortSignal) =>
  (await get("parse_query", { query }, signal)).data;

export const fetchInstant = (query: string, time: number, signal: AbortSignal): Promise<QueryResponse> =>
  get("query", { query, time, limit: MAX_SERIES }, signal);

export const fetchSeries = async (
  selector: string,
  { start, end }: Interval,
  signal: AbortSignal,
  limit = MAX_SERIES,
) => (await get("series", { "match[]": selector, start, end, limit }, signal)).data;

export async function fetchMetrics(range: Interval, signal: AbortSignal): Promise<MetricInfo[]> {
  const [names, metadata] = await Promise.all([
    prometheus.labelValues(NAME_LABEL, range, undefined, signal),
    get("metadata", { limit_per_metric: 1 }, signal),
  ]);
  return names.map((name) => describeMetric(name, metadata.data));
}

/** The largest first. */
export async function fetchExemplars(
  queries: string[],
  { start, end }: Interval,
  signal: AbortSignal,
): Promise<Exemplar[]> {
  const found = await Promise.all(queries.map((query) => get("query_exemplars", { query, start, end }, signal)));
  return found
    .flatMap(({ data }) => data ?? [])
    .flatMap(({ seriesLabels: series, exemplars }) =>
      exemplars.map(({ labels, timestamp, value }) => ({ series, labels, time: timestamp, value: Number(value) })),
    )
    .toSorted((a, b) => b.value - a.value);
}

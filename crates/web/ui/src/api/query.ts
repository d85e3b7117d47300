// The routes that the APIs of Prometheus and Loki have in common. Times are in Unix seconds.

import { getJson, requestJson } from "./http";
import type { Params } from "./params";
import type { GetResponses, Interval, LokiResponse, PrometheusResponse, StepGrid } from "./types";

export type QueryData = (PrometheusResponse | LokiResponse)["data"];

/** What pages use of the response of either API. */
export interface QueryResponse extends Pick<PrometheusResponse, "warnings" | "infos"> {
  data: QueryData;
}

type LabelValues = GetResponses["loki/api/v1/label/{name}/values" | "prometheus/api/v1/label/{name}/values"];

function queryClient(prefix: "prometheus/api/v1" | "loki/api/v1", selectorParam: string) {
  const select = ({ start, end }: Interval, selector?: string) => ({ start, end, [selectorParam]: selector });
  return {
    query: (query: string, time: number, signal?: AbortSignal, extra?: Params) =>
      getJson(`${prefix}/query`, { params: { query, time, ...extra }, signal }),
    queryRange: (query: string, { start, end, step }: StepGrid, signal?: AbortSignal, extra?: Params) =>
      getJson(`${prefix}/query_range`, { params: { query, start, end, step, ...extra }, signal }),
    labels: async (range: Interval, selector?: string, signal?: AbortSignal) =>
      (await getJson(`${prefix}/labels`, { params: select(range, selector), signal })).data ?? [],
    labelValues: async (name: string, range: Interval, selector?: string, signal?: AbortSignal) => {
      const path = `${prefix}/label/${encodeURIComponent(name)}/values`;
      return (await requestJson<LabelValues>(path, { params: select(range, selector), signal })).data ?? [];
    },
    series: async (selector: string, { start, end }: Interval, signal?: AbortSignal) =>
      (await getJson(`${prefix}/series`, { params: { start, end, "match[]": selector }, signal })).data ?? [],
  };
}

export const prometheus = queryClient("prometheus/api/v1", "match[]");
export const loki = queryClient("loki/api/v1", "query");

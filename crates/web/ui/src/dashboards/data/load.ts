// Runs the queries of panels, a few at a time.

import { loki, prometheus, type QueryResponse } from "../../api/query";
import type { RangeSeries } from "../../api/types";
import { toFrames, type Frame } from "./frames";
import { createLimiter } from "./limiter";
import type { PanelPlan, PanelQuery } from "./plan";

export type QueryRunner = (query: PanelQuery, signal: AbortSignal) => Promise<QueryResponse>;

export interface PanelData {
  plan: PanelPlan;
  frames: Frame[];
  errors: string[];
  warnings: string[];
}

export const CLIENTS = { promql: prometheus, logql: loki };

/** A browser has six connections to a server; two stay free for the rest of the interface. */
const limit = createLimiter(4);

export const runQuery: QueryRunner = async ({ language, query, start, end, step, newest }, signal) => {
  const client = CLIENTS[language];
  if (step === null) return client.query(query, end, signal);
  const response = await client.queryRange(query, { start, end, step }, signal);
  if (newest === undefined) return response;
  return joinRanges([response, await client.queryRange(query, { start: newest, end: newest, step }, signal)]);
};

function joinRanges(responses: QueryResponse[]): QueryResponse {
  const joined = new Map<string, RangeSeries>();
  for (const series of responses.flatMap(({ data }) => (data.resultType === "matrix" ? data.result : []))) {
    const key = JSON.stringify(series.metric);
    const { values = [], histograms } = joined.get(key) ?? {};
    joined.set(key, {
      metric: series.metric,
      values: values.concat(series.values ?? []),
      histograms: histograms?.concat(series.histograms ?? []) ?? series.histograms,
    });
  }
  const warnings = [...new Set(responses.flatMap((response) => response.warnings ?? []))];
  return { data: { resultType: "matrix", result: [...joined.values()] }, warnings };
}

/** A query that fails does not hide the results of the others. */
export async function loadPanel(plan: PanelPlan, run: QueryRunner, signal: AbortSignal): Promise<PanelData> {
  const { queries } = plan;
  const results = await Promise.allSettled(queries.map((query) => limit(signal, () => run(query, signal))));
  const responses = results.map((result) => (result.status === "fulfilled" ? result.value : undefined));
  return {
    plan,
    frames: responses.flatMap((response, i) =>
      response ? toFrames(response.data, queries[i], queries.length === 1) : [],
    ),
    errors: [...new Set(results.flatMap((result) => (result.status === "rejected" ? result.reason.message : [])))],
    warnings: responses.flatMap((response) => response?.warnings ?? []),
  };
}

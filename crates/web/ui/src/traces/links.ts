// The addresses that lead to traces, and from a trace to its log lines.

import type { Params } from "../api/params";
import type { HealthFinding, Interval } from "../api/types";
import { unquote } from "../logs/query";
import { pageUrl } from "../shell/router";
import { rangeParams } from "../shell/timeRange";
import type { SpanReference } from "./ids";
import { filterQuery } from "./query";
import { FAILED_STATUS } from "./spanMetrics";

export const traceUrl = ({ traceId, spanId }: SpanReference, params?: Params) =>
  pageUrl("traces", { id: traceId, span: spanId, ...params });

/** Leads on to the log lines with the id if there is no such trace: the tenant may keep its traces elsewhere. */
export const traceOrLogsUrl = (reference: SpanReference, params?: Params) =>
  traceUrl(reference, { else: "logs", ...params });

/** A line may have the id without its zeros in front. */
export const searchedId = (traceId: string) => traceId.replace(/^0{16}/, "").replace(/^0/, "");

export const traceLogsUrl = (traceId: string, range?: Interval) =>
  pageUrl("logs", { search: searchedId(traceId), ...(range && rangeParams(range)) });

export const failedSpansUrl = (service: string) =>
  pageUrl("traces", { query: filterQuery({ service, onlyErrors: true, others: [] }) });

/** With a slowdown, the slow route comes first, and the range leaves out the fast requests before it. */
export function serviceTracesUrl(service: string, finding?: HealthFinding | null): string {
  const query = filterQuery({ service, others: [] });
  if (finding?.kind !== "slowdown") return pageUrl("traces", { query });
  const { from } = rangeParams({ start: finding.since, end: finding.since });
  return pageUrl("traces", { query, from, route: finding.route });
}

export const serviceDashboardUrl = (service: string) =>
  pageUrl("dashboards", { id: "traced-service", "var-service": service });

/** Returns the search for the spans that a query counts, if its first selector is of a service's span metrics. */
export function countedSpans(promql = ""): string | null {
  const literal = /^[^{]*traces_(?:spanmetrics_\w+\{service|service_graph_\w+\{client)=("(?:[^"\\]|\\.)*")/.exec(
    promql,
  )?.[1];
  if (!literal) return null;
  return filterQuery({
    service: unquote(literal),
    onlyErrors: [FAILED_STATUS, "_failed_total"].some((text) => promql.includes(text)),
    others: [],
  });
}

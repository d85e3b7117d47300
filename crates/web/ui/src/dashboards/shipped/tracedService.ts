// The dashboard of one service, from its spans alone.

import { CALLS, FAILED_STATUS, REQUEST_KINDS, SPAN_COUNTER, spanQuantile } from "../../traces/spanMetrics";
import { datasourceOf } from "../model/edit";
import { dashboard, graph, guide, ranking, redFrom, row, stat } from "./build";

const REQUESTS = `service="$service", ${REQUEST_KINDS}`;
const FAILURES = `${REQUESTS}, ${FAILED_STATUS}`;
const OUTGOING = 'service="$service", span_kind=~"SPAN_KIND_CLIENT|SPAN_KIND_PRODUCER"';
const SAMPLE_INTERVAL = "15s";
const noValue = "No requests or tasks";

const count = (matchers: string) => `round(sum(increase(${SPAN_COUNTER}{${matchers}}[$__range])))`;
const rateBy = (label: string, selector: string) => `sum by (${label}) (rate(${selector}[$__rate_interval]))`;
const slowest = (matchers: string) =>
  `sort_desc(topk(8, ${spanQuantile(0.95, matchers, "$__range", "le, span_name")}))`;
const FAILED_COUNT = `${count(FAILURES)} or 0 * (${count(REQUESTS)} > 0)`;

export const tracedService = dashboard(
  "Traced service",
  "Requests, tasks and outgoing calls of one service, from its spans.",
  [
    {
      name: "service",
      label: "Service",
      type: "query",
      datasource: datasourceOf("promql"),
      query: `label_values(${SPAN_COUNTER}, service)`,
      sort: 1,
    },
  ],
  [
    guide(
      "The requests and tasks of one service, and the calls that it makes, from its spans.",
      "If it fails or slows down, check whether its calls do too. Drag across a chart to zoom in; its ? leads to the traces.",
    ),
    stat({
      title: "Requests and tasks",
      description: "Server and consumer spans that ended in the time range.",
      queries: { requests: count(REQUESTS) },
      noValue,
    }),
    stat({
      title: "Failed",
      description: "Those with the status error. Open them in Traces for the cause.",
      queries: { failed: FAILED_COUNT },
      thresholds: redFrom(1, "text"),
      noValue,
    }),
    stat({
      title: "Share of failures",
      description: "Over the whole time range. The shipped alert fires above 5%.",
      queries: { share: `(${FAILED_COUNT}) / (${count(REQUESTS)} > 0)` },
      thresholds: redFrom(0.05, "text"),
      unit: "percentunit",
      noValue,
    }),
    stat({
      title: "Duration, p95",
      description: "19 of 20 were faster than this, as estimated from buckets that double in size.",
      queries: { p95: spanQuantile(0.95, REQUESTS, "$__range") },
      unit: "s",
      noValue,
    }),
    graph({
      title: "Busiest operations",
      description: "If they stop, check that the service and its callers run.",
      queries: { "{{span_name}}": `topk(8, ${rateBy("span_name", `${SPAN_COUNTER}{${REQUESTS}}`)})` },
      unit: "reqps",
      noValue,
    }),
    graph({
      title: "Failures by operation",
      description: "If all operations fail at once, look for a call that they share.",
      queries: { "{{span_name}}": `topk(8, ${rateBy("span_name", `${SPAN_COUNTER}{${FAILURES}}`)})` },
      unit: "reqps",
      noValue: "No failures",
    }),
    graph({
      title: "Duration",
      description:
        "If only p99 rises, a few operations are slow. If the median rises too, check the calls and the CPU.",
      queries: {
        median: spanQuantile(0.5, REQUESTS, "$__rate_interval"),
        p95: spanQuantile(0.95, REQUESTS, "$__rate_interval"),
        p99: spanQuantile(0.99, REQUESTS, "$__rate_interval"),
      },
      unit: "s",
      noValue,
    }),
    row("Causes"),
    ranking({
      title: "Slowest operations, p95",
      description: "Over the whole time range. Begin with those that run often.",
      queries: { "{{span_name}}": slowest(REQUESTS) },
      unit: "s",
      noValue,
    }),
    ranking({
      title: "Slowest outgoing calls, p95",
      description: "Client and producer spans, such as database queries. A trace shows the host of each.",
      queries: { "{{span_name}}": slowest(OUTGOING) },
      unit: "s",
      noValue: "No outgoing calls",
    }),
    graph({
      title: "Failed calls by callee",
      description: "Calls of the service graph in which either side failed. Go on with the callee's dashboard.",
      queries: { "{{server}}": rateBy("server", `${CALLS}_failed_total{client="$service"}`) },
      unit: "reqps",
      noValue: "No failed calls in the service graph",
    }),
  ].map((panel) => ({ ...panel, interval: SAMPLE_INTERVAL })),
);

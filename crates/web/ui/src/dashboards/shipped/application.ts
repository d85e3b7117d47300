// The dashboard of one application, from its logs and its HTTP metrics or spans.

import { datasourceOf } from "../model/edit";
import { STACKED_BARS } from "../model/suggestions";
import {
  countAmong,
  ERROR_LINES,
  FAILURES,
  legendOf,
  LINES,
  loggedLatency,
  measuredLatency,
  REQUEST_LINES,
  REQUEST_RATE,
  REQUESTS,
  ROUTE_LATENCY,
} from "./applicationQueries";
import { dashboard, graph, guide, lines, ranking, redFrom, row, stat } from "./build";
import { PROBE_PANELS, PROBED_VARIABLE } from "./probes";

export const STATUS_COLORS = { "2..": "green", "3..": "blue", "4..": "orange", "5..": "red", STATUS_CODE_ERROR: "red" };
const NO_DURATIONS = "No durations in HTTP metrics or access lines. Home shows how to send metrics.";
/** OpenTelemetry has the exception beside the line. */
const WITH_EXCEPTION = "{{__line__}}{{if .exception_type}} ({{.exception_type}}: {{.exception_message}}){{end}}";
/** Zero is not green: a site that has stopped has no errors either. */
const RED_IF_ANY = redFrom(1, "text");

const MERGE = { id: "merge", options: {} };
const combine = (alias: string, reducer: string, refIds: string[], replaceFields: boolean) => ({
  id: "calculateField",
  options: {
    mode: "reduceRow",
    alias,
    replaceFields,
    reduce: { reducer, include: refIds.map((id) => `Value #${id}`) },
  },
});

/** A figure from access lines if they have more than half of the requests that metrics count, and else from metrics. */
function fromBetterSource({ logged, measured }: typeof REQUESTS) {
  const withSource = (source: string, query: string) => `label_replace(${query}, "source", "${source}", "source", "")`;
  return {
    queries: {
      "weight of metrics": { promql: withSource("metrics", REQUESTS.measured) },
      "weight of lines": { logql: withSource("lines", `2 * ${REQUESTS.logged}`) },
      metrics: { promql: withSource("metrics", measured) },
      lines: { logql: withSource("lines", logged) },
    },
    transformations: [
      MERGE,
      combine("weight", "sum", ["A", "B"], false),
      { id: "sortBy", options: { sort: [{ field: "weight", desc: true }] } },
      { id: "limit", options: { limitField: 1 } },
      combine("requests", "sum", ["C", "D"], true),
    ],
  };
}

export const application = dashboard(
  "Application",
  "Requests, errors and latency of one application, with its logs beside them.",
  [
    {
      name: "application",
      label: "Application",
      type: "query",
      datasource: datasourceOf("logql"),
      query: "label_values(service_name)",
      sort: 1,
    },
    PROBED_VARIABLE,
  ],
  [
    guide(
      "The requests, errors and latency of one application in the time range. Its tile on Home says how it is now.",
      "If errors rise, drag across the rise to zoom in. The ? of each panel explains it, and leads to what changed.",
    ),
    stat({
      title: "Requests",
      description:
        "From its own access lines, or from HTTP metrics or spans if those count at least twice as many. Health checks are left out. Its tile also has the requests that only its proxy has seen.",
      ...fromBetterSource(REQUESTS),
      noValue: "No access lines or HTTP metrics",
    }),
    stat({
      title: "Failed requests",
      description: "Requests with a server error, or spans with an error. Read the errors below for the cause.",
      ...fromBetterSource(FAILURES),
      thresholds: RED_IF_ANY,
      noValue: "No requests",
    }),
    stat({
      title: "Errors",
      description: "Lines with the level error, exceptions, and access lines of failed requests. The newest are below.",
      language: "logql",
      queries: { errors: countAmong(ERROR_LINES, LINES) },
      thresholds: RED_IF_ANY,
      noValue: "No lines",
    }),
    stat({
      title: "Latency, p95",
      description: "19 of 20 requests were faster than this. If it is high, look at the slowest routes.",
      queries: {
        metrics: { promql: measuredLatency(0.95, "$__range") },
        lines: { logql: loggedLatency("$__range") },
      },
      transformations: [MERGE, combine("p95", "firstNotNull", ["A", "B"], true)],
      unit: "s",
      noValue: "No durations",
    }),
    graph({
      title: "Lines by level",
      description: "All lines. If they stop, check that the application and its log agent run.",
      language: "logql",
      queries: { "{{line_level}}": `sum by (line_level) (count_over_time(${LINES} | classify [$__interval]))` },
      noValue: "No lines in this time range. Home shows how to send them.",
      colors: { ".*": "gray", info: "blue", warning: "orange", error: "red" },
      custom: STACKED_BARS,
    }),
    graph({
      title: "Requests in the access log",
      description: "By status. 5xx is a fault of the application; much 4xx is often a crawler or a bad link.",
      language: "logql",
      queries: { "{{request_status}}": `sum by (request_status) (count_over_time(${REQUEST_LINES} [$__interval]))` },
      noValue: "No access lines in this time range.",
      colors: STATUS_COLORS,
      custom: STACKED_BARS,
    }),
    graph({
      title: "Requests in metrics or spans",
      description: "By status, as the application counts them. Django leaves out requests for a host that it refuses.",
      queries: { [legendOf("status")]: REQUEST_RATE },
      unit: "reqps",
      colors: STATUS_COLORS,
      noValue: "No HTTP metrics or spans in this time range.",
    }),
    lines({
      title: "Newest errors",
      description: "Open them in Logs to see the lines before and after one.",
      queries: { errors: `${ERROR_LINES} | line_format \`${WITH_EXCEPTION}\`` },
      noValue: "No errors in this time range.",
    }),
    lines({ title: "Newest lines", description: "Open them in Logs to search or to follow.", queries: { all: LINES } }),
    ...PROBE_PANELS,
    row("Latency"),
    graph({
      title: "Latency",
      description: "If only p99 rises, a few routes are slow. If the median rises too, check the database and the CPU.",
      queries: {
        median: { promql: measuredLatency(0.5, "$__rate_interval") },
        p95: { promql: measuredLatency(0.95, "$__rate_interval") },
        p99: { promql: measuredLatency(0.99, "$__rate_interval") },
        "p95 in the log": { logql: loggedLatency("$__interval") },
      },
      unit: "s",
      noValue: NO_DURATIONS,
      width: 12,
    }),
    ranking({
      title: "Slowest routes, p95",
      description: "Over the whole time range. Begin with the routes that many people use.",
      queries: {
        [legendOf("route")]: { promql: `sort_desc(topk(8, ${ROUTE_LATENCY}))` },
        "{{request_route}} in the log": { logql: `sort_desc(topk(8, ${loggedLatency("$__range", "request_route")}))` },
      },
      unit: "s",
      noValue: NO_DURATIONS,
      width: 12,
    }),
  ],
);

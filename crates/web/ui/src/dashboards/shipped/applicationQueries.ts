// Requests, errors and latency of an application as Home counts them: lines with `classify`, and HTTP metrics or
// spans as in the crate requests.

import {
  FAILED_STATUSES,
  failureMatchers,
  REQUEST_REPORTERS,
  type RequestReporter,
  scaleToSeconds,
  withoutChecks,
} from "../../metrics/requestMetrics";
import { FAILED_STATUS, REQUEST_KINDS, SPAN_HISTOGRAM } from "../../traces/spanMetrics";

/** The second matcher keeps the selector valid while there is no application. */
export const LINES = '{service_name="$application", service_name=~".+"}';
export const errorLines = (lines: string) => `${lines} | classify | line_level="error"`;
export const requestLines = (lines: string) => `${lines} | classify | line_kind="request"`;
export const ERROR_LINES = errorLines(LINES);
export const REQUEST_LINES = requestLines(LINES);
const FAILED_REQUEST_LINES = `${REQUEST_LINES} | request_status=~"${FAILED_STATUSES}"`;

/** `job` is `service.namespace/service.name`. */
export const JOB = "job=~`(.+/)?${application:regex}`";

/** Panels need a histogram that has the status and the route. */
function httpConventions(reporter: RequestReporter) {
  const application = `${reporter.label}=~\`${reporter.pattern("${application:regex}")}\``;
  return reporter.metrics.flatMap((known) => {
    const { histogram: metric, labels } = known;
    if (!labels) return [];
    const matchers = withoutChecks(application, reporter, known);
    return {
      metric,
      matchers,
      ...labels,
      failed: failureMatchers(labels.status, known),
      scale: scaleToSeconds(metric),
    };
  });
}

export const CONVENTIONS = [
  ...REQUEST_REPORTERS.flatMap(httpConventions),
  {
    metric: SPAN_HISTOGRAM,
    matchers: `service="$application", ${REQUEST_KINDS}, __check__=""`,
    status: "status_code",
    failed: [FAILED_STATUS],
    route: "span_name",
    scale: "",
  },
];
type Convention = (typeof CONVENTIONS)[number];

/** An application can send several. The first that it has counts. */
const firstConvention = (queryOf: (convention: Convention) => string) => CONVENTIONS.map(queryOf).join("\nor on ()\n");

/** The legend of a series that has one of the conventions' labels. */
export const legendOf = (label: "status" | "route") =>
  [...new Set(CONVENTIONS.map((names) => `{{${names[label]}}}`))].join("");

export const countLines = (logs: string) => `sum(count_over_time(${logs} [$__range]))`;

/** 0 if only `all` has lines, and no result if neither has. */
export const countAmong = (logs: string, all: string) => `${countLines(logs)} or 0 * ${countLines(all)}`;

export const countRequests = ({ metric, matchers }: Convention) =>
  `round(sum(increase(${metric}_count{${matchers}}[$__range])))`;

/** `change` is `rate` or `increase`. The result is 0 if only other requests have series. */
export function sumFailures({ metric, matchers, failed }: Convention, change: string, window: string) {
  const select = (more: string) => `${change}(${metric}_count{${matchers}${more}}[${window}])`;
  return `sum(${failed.map((matcher) => select(`, ${matcher}`)).join(" or ")} or 0 * ${select("")})`;
}

const countFailures = (convention: Convention) =>
  `(round(${sumFailures(convention, "increase", "$__range")}) and on () ${countRequests(convention)} > 0)`;

export const REQUESTS = { logged: countLines(REQUEST_LINES), measured: firstConvention((each) => countRequests(each)) };
export const FAILURES = {
  logged: countAmong(FAILED_REQUEST_LINES, REQUEST_LINES),
  measured: firstConvention(countFailures),
};

export const requestRate = ({ metric, matchers, status }: Convention) =>
  `sum by (${status}) (rate(${metric}_count{${matchers}}[$__rate_interval]))`;
export const REQUEST_RATE = firstConvention(requestRate);

/** The comparison drops the NaN of a time without requests. */
export const quantile = (rank: number, { metric, matchers, scale }: Convention, window: string, by = "le") =>
  `histogram_quantile(${rank}, sum by (${by}) (rate(${metric}_bucket{${matchers}}[${window}])))${scale} >= 0`;

export const measuredLatency = (rank: number, window: string) =>
  firstConvention((convention) => quantile(rank, convention, window));

export const loggedLatency = (window: string, by = "", lines = LINES) =>
  `quantile_over_time(0.95, ${requestLines(lines)} | request_seconds!="" | unwrap request_seconds [${window}]) by (${by})`;

/** Django names no route for `/`, and none for a path that it does not know. */
export const ROUTE_LATENCY = firstConvention((convention) => {
  const { route } = convention;
  return `label_replace(${quantile(0.95, convention, "$__range", `le, ${route}`)}, "${route}", "(other)", "${route}", "")`;
});

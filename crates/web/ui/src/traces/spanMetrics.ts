// PromQL over the metrics that the server derives from spans.

export const SPAN_COUNTER = "traces_spanmetrics_calls_total";
export const SPAN_HISTOGRAM = "traces_spanmetrics_latency";
/** The prefix of the metrics of calls between services. */
export const CALLS = "traces_service_graph_request";

/** Requests and tasks, as Home counts them. */
export const REQUEST_KINDS = 'span_kind=~"SPAN_KIND_SERVER|SPAN_KIND_CONSUMER"';
export const FAILED_STATUS = 'status_code="STATUS_CODE_ERROR"';

/** The comparison drops the NaN of a time without spans. */
export const spanQuantile = (rank: number, matchers: string, window: string, by = "le") =>
  `histogram_quantile(${rank}, sum by (${by}) (rate(${SPAN_HISTOGRAM}_bucket{${matchers}}[${window}]))) >= 0`;

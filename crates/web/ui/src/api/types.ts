// Responses of the routes under /api/v1/ouro; docs/reference/web-api.md describes them.
// Times and steps are in Unix seconds, unless a name ends in `_ns`. Errors are plain text.

/** `GET session`. Answers 401 if the visitor must sign in at /auth. */
export interface Session {
  version: string;
  /** `null` if `access.mode` is `open`. */
  user: string | null;
  is_admin: boolean;
  /** The mode is `open`, and other machines can reach the port. */
  is_exposed: boolean;
  /** The tenants that the caller may read. An administrator may also name others. */
  /** Older queriers do not send `can_edit`. */
  tenants: { name: string; can_edit?: boolean; can_manage: boolean }[];
  /** Where agents push, if that is not the address of the interface. */
  push_url: string | null;
  grafana_url: string | null;
  alertmanager_url: string | null;
}

export interface Interval {
  start: number;
  end: number;
}

/** Count `i` of a list covers the step that begins at `start + i * step`. */
export interface StepGrid extends Interval {
  step: number;
}

export type Severity = "error" | "warning" | "info" | "debug";

/** Lines of one application that differ only in their variable parts. A traceback counts once. */
export interface LogPattern {
  application: string;
  severity: Severity;
  /** Such as `KeyError: 'DATABASE_URL'`, `GET /cart 500` or `user <_> signed in`. */
  title: string;
  /** The title with the words that never varied. An older querier lacks it. */
  text?: string;
  /** Such as "environment variable DATABASE_URL is missing". */
  explanation: string | null;
  count: number;
  counts: number[];
  first_seen: number;
  last_seen: number;
  /** LogQL that finds these lines. */
  query: string;
  /** The parameters of `GET event` for one of the lines. */
  example: { stream: string; time_ns: string };
  settings_url: string | null;
}

export interface Release {
  application: string;
  name: string;
  /** When its first line was written; `null` if it was already running when the range began. */
  time: number | null;
}

/** Why an application is failing, silent or slow. */
export interface Finding {
  kind: "restarts" | "errors" | "refusals" | "silence" | "slowdown";
  since: number;
  /** Such as "8% of its requests fail". */
  text: string;
  /** The route that slowed down. */
  route: string | null;
  /** Of a slowdown: times, and the median seconds of its requests then. */
  latency?: [number, number][];
}

type Evidence = "log_levels" | "access_lines" | "request_metrics" | "spans" | "probes" | "scrapes" | "restarts";

/** The fields from `health` to `last_seen` are about the end of the range, and do not depend on its start. */
export interface Application {
  name: string;
  /** LogQL stream selector. */
  selector: string;
  /** `errors`: there were some in the last 15 minutes, or there is a `doubt`. `ok`: no trouble was found. */
  health: "failing" | "silent" | "slow" | "errors" | "ok";
  finding: Finding | null;
  /** The verdict in a few words. An older querier sends neither this nor the next two. */
  badge?: string;
  /** What speaks against it, if it has no finding. */
  doubt?: string | null;
  evidence?: Evidence[];
  /** Its last line or sample. */
  last_seen: number;
  lines: number;
  errors: number;
  line_counts: number[];
  error_counts: number[];
  /** Only if `requests` come from metrics, and the range is between an hour and a day. */
  request_counts: number[] | null;
  /** The failed part of `request_counts`. An older querier sends neither this nor the next two. */
  failed_request_counts?: number[] | null;
  /** `requests` are spans, which fail by their own status and not by that of HTTP. */
  is_of_spans?: boolean;
  /** `requests` are all consumer spans. */
  has_only_tasks?: boolean;
  /** Since when it is failing, if it is. */
  errors_since: number | null;
  requests: number | null;
  failed_requests: number | null;
  p95_seconds: number | null;
  newest_error: LogPattern | null;
  release: Release | null;
  settings_url: string | null;
}

/** `GET overview?start&end[&query]`. The worst come first. */
export interface Overview extends StepGrid {
  applications: Application[];
  releases: Release[];
  warnings: string[];
}

/** An error that is resolved or ignored. Its lines count again after `until`, which is `time` if it is resolved. */
export interface ErrorMark {
  application: string;
  title: string;
  time: number;
  until: number | null;
}

export interface PatternChange extends LogPattern {
  /** `new`: not seen since `history_start`. `count` is that of the selection. */
  change: "new" | "more" | "fewer" | "gone";
  /** The count that the baseline predicts for the selection. */
  expected: number;
  score: number;
  /** Changes with the same number began together. */
  group: number;
}

/** A value in a sample of lines. Shares are fractions of the lines that have the field. */
export interface SampledChange {
  name: string;
  value: string;
  share: number;
  baseline_share: number;
}

/** `GET changes/fields?start&end&baseline_start&baseline_end&query`. */
export interface SampledChanges {
  /** The selection against the baseline. */
  lines: SampledChange[];
  /** The lines of the query against the other lines of its selector, both in the selection. */
  pattern: SampledChange[];
}

export interface FieldChange {
  name: string;
  value: string;
  /** Whether it is a stream label, and so can stand in a selector. */
  is_label: boolean;
  /** Fractions of all lines. */
  share: number;
  baseline_share: number;
  score: number;
}

/**
 * `GET changes?start&end[&query][&find=true][&baseline=week]`. The range is the selection; with `find`, the server
 * selects the trouble within it. Only the stream selector of `query` counts. The grid has the steps of the baseline,
 * even if that is a week earlier, and then those of the selection.
 */
export interface Changes extends StepGrid {
  selection: Interval;
  /** `null` if there are no lines before the selection. `patterns` then has its errors. */
  baseline: Interval | null;
  history_start: number;
  line_counts: number[];
  error_counts: number[];
  /** In the order in which to show them. Empty if nothing unusual happened. */
  patterns: PatternChange[];
  fields: FieldChange[];
  /** The most frequent patterns of the selection, errors first. */
  largest: LogPattern[];
  releases: Release[];
  /** The applications that are failing, silent or slow at the end of the range, the worst first. */
  findings: (Finding & { application: string })[];
  warnings: string[];
}

/** `GET event?stream&time_ns[&title]`: a line with the traceback that belongs to it. */
export interface LogEvent {
  text: string;
}

/** `GET complete?query`, with the LogQL before the cursor: what the parser accepts next. */
export interface Completion {
  /** The end of the query that a choice replaces. */
  partial: string;
  keywords: string[];
  /** Names or values from the data that fit too. A value is expected inside an open string. */
  expects: "label_name" | "label_value" | "field_name" | "field_value" | null;
  /** The label or field whose value is expected. */
  name: string | null;
  /** The complete matchers so far. */
  selector: string | null;
}

/** A database statement that an operation runs again and again. */
export interface RepeatedStatement {
  /** Literals are replaced by `?`. */
  statement: string;
  /** The most times in one request. */
  max_count: number;
  /** How many requests repeat it. */
  requests: number;
  seconds_mean: number;
  /** The worst example. */
  trace_id: string;
  span_id: string;
}

/** A view or a task: the root, server or consumer spans of one service and name. */
export interface Operation {
  service: string;
  name: string;
  kind: string;
  count: number;
  errors: number;
  seconds_p50: number;
  seconds_p95: number;
  seconds_total: number;
  /** Database queries in one request. */
  queries_mean: number;
  queries_max: number;
  query_seconds_mean: number;
  slowest_trace_id: string;
  repeated: RepeatedStatement[];
}

/** `GET traces/operations?start&end[&service]`. Those with the most total time come first. */
export interface Operations {
  operations: Operation[];
  /** Whether sampling has dropped traces of the range. */
  is_estimated?: boolean;
  warnings?: string[];
  is_complete: boolean;
}

/** `GET dashboards` lists these. `GET`, `PUT` and `DELETE dashboards/{id}` have Grafana's JSON as the body. */
export interface DashboardSummary {
  /** 1 to 64 letters, digits, `-` and `_`. */
  id: string;
  title: string;
  updated: number;
}

/** A query of a public link, without variables. `step` is `null` for an instant query. */
export interface PublicQuery {
  language: "promql" | "logql";
  query: string;
  step: number | null;
  /** Points lie at multiples of the step, instead of ending now. */
  aligned?: boolean;
}

/** What a public link shows. `GET public/dashboard` returns it for the secret in the header `X-Ouro-Link`. */
export interface PublicDashboard {
  title: string;
  /** The server does not interpret it. */
  dashboard: unknown;
  /** `GET public/query?index` runs one over the last `range_seconds`, and answers as Prometheus or Loki do. */
  queries: PublicQuery[];
  range_seconds: number;
  expires: number;
}

/** `GET links` lists these, `POST links` makes one of a `PublicDashboard`, and `DELETE links/{id}` revokes it. */
export interface PublicLink {
  id: string;
  title: string;
  expires: number;
  created_by: string;
  /** Only in the response to `POST`. */
  secret?: string;
}

/** Rows are counted on the day, in UTC, on which they reach the object store. */
export interface UsageRow {
  /** Such as `2026-03-01`. */
  day: string;
  tenant: string;
  log_lines: number;
  log_bytes: number;
  samples: number;
  series: number;
  stored_log_bytes: number;
  stored_metric_bytes: number;
  /** Missing if the tenant has no spans. */
  signals?: { traces?: { rows: number; raw_bytes: number; stored_bytes: number } };
  /** `null` if rows are kept for ever. */
  log_retention_seconds: number | null;
  metric_retention_seconds: number | null;
  /** Missing in the answer of an older release. */
  trace_retention_seconds?: number | null;
  cost: number;
}

/** `GET usage?from=DAY&to=DAY[&format=csv]`, for all tenants that the caller may read; at most 366 days. */
export interface Usage {
  prices: {
    currency: string;
    log_gb: number;
    span_gb?: number;
    million_samples: number;
    thousand_series_month: number;
    stored_gb_month: number;
  };
  rows: UsageRow[];
}

// The figures and the bars of a tile.

import type { Application } from "../api/types";
import { formatNumber, formatPercent } from "../format/number";
import { formatDuration } from "../format/time";

/** By their headings. Those that are unknown are null. */
export function tileFigures(application: Application): Record<string, string | null> {
  const { lines, errors, requests, failed_requests, p95_seconds, is_of_spans, has_only_tasks } = application;
  const work = has_only_tasks ? "Tasks" : "Requests";
  const failed = requests && failed_requests !== null ? formatPercent(failed_requests / requests) : null;
  const knowsErrors =
    errors > 0 || application.evidence?.some((kind) => ["log_levels", "access_lines"].includes(kind)) !== false;
  return {
    [requests === null ? "Lines" : work]: formatNumber(Math.round(requests ?? lines)),
    // A span can fail without an error in the log.
    [is_of_spans ? "Error lines" : "Errors"]: lines > 0 && knowsErrors ? formatNumber(errors) : null,
    [is_of_spans ? "Failed" : "5xx"]: failed,
    p95: p95_seconds === null ? null : formatDuration(p95_seconds),
  };
}

/** A failed request often logs an error too, so the two are not added. */
export function tileBars({ line_counts, error_counts, request_counts, failed_request_counts }: Application) {
  return {
    values: request_counts ?? line_counts,
    errors: error_counts.map((count, step) => Math.max(count, failed_request_counts?.[step] ?? 0)),
  };
}

// Figures as text. An unknown figure never looks like a number.

import type { ErrorBudget, PeriodFigures } from "../api/types";
import { formatBytes, formatCount, formatPercent, plural } from "../format/number";

export const UNKNOWN = "unknown";

/** Without a source, Ouro cannot tell an idle application from one that reports no requests. */
const formatRequests = (count: number, { request_sources }: PeriodFigures) =>
  request_sources.length > 0 ? formatCount(count) : UNKNOWN;

/** By their titles. */
export const FIGURE_COLUMNS: Record<string, (figures: PeriodFigures) => string> = {
  Availability: ({ availability }) => formatAvailability(availability),
  Requests: (figures) => formatRequests(figures.requests, figures),
  Failed: (figures) => formatRequests(figures.failed_requests, figures),
  Delivered: ({ delivered_bytes }) => (delivered_bytes === null ? UNKNOWN : formatBytes(delivered_bytes)),
  Lines: ({ lines }) => formatCount(lines),
};

/** Rounds down, so that a time with failures never shows 100%. The small addend undoes errors of floats. */
export function formatAvailability(share: number | null): string {
  return share === null ? UNKNOWN : `${Math.floor(share * 100_000 + 1e-9) / 1000}%`;
}

/** Returns sentences on the hours that were not counted like the others. */
export function describeOddHours(figures: Partial<PeriodFigures>): string[] {
  const { untrusted_hours: untrusted = 0, former_hours: former = 0 } = figures;
  const notes = [];
  if (untrusted > 0) {
    notes.push(`The requests of ${plural(untrusted, "hour")} are missing, because a counter fell without a restart.`);
  }
  if (former > 0) {
    notes.push(`Ouro 0.3.0 counted ${plural(former, "hour")}, with health checks and with downtime from verdicts.`);
  }
  return notes;
}

export function describeBudget({ remaining }: Pick<ErrorBudget, "remaining">): string {
  if (remaining === null) return "budget unknown";
  return remaining > 0 ? `${formatPercent(remaining)} of the budget left` : "budget spent";
}

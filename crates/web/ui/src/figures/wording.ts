// Figures as text. An unknown figure never looks like a number.

import type { ErrorBudget, PeriodFigures, ResourceFigures } from "../api/types";
import { formatBytes, formatCount, formatPercent, plural } from "../format/number";

export const UNKNOWN = "unknown";
/** The last minutes are never counted yet. */
const MIN_FULL_COVERAGE = 0.95;

/** Without a source, Ouro cannot tell an idle application from one that reports no requests. */
const formatRequests = ({ requests, request_sources }: PeriodFigures) =>
  request_sources.length > 0 ? formatCount(requests) : UNKNOWN;

/** An exact rule counts no failures, and neither does a counter without a status. */
export const knowsFailures = ({ requests, requests_without_status = 0 }: PeriodFigures) =>
  requests > requests_without_status;

/** By their titles. */
export const FIGURE_COLUMNS = {
  Availability: ({ availability }) => formatAvailability(availability),
  Requests: formatRequests,
  Failed: (figures) => (knowsFailures(figures) ? formatCount(figures.failed_requests) : UNKNOWN),
  Delivered: ({ delivered_bytes }) => (delivered_bytes === null ? UNKNOWN : formatBytes(delivered_bytes)),
  // The access lines of a site or a declared service are stored under the name of their proxy or application.
  Lines: ({ lines, request_sources }) =>
    lines === 0 && request_sources.includes("lines") ? UNKNOWN : formatCount(lines),
} satisfies Record<string, (figures: PeriodFigures) => string>;

/** By their titles. */
export const RESOURCE_COLUMNS = {
  "Core hours": (resources?: ResourceFigures) => formatHours(resources?.core_hours),
  "Memory, GiB hours": (resources?: ResourceFigures) => formatHours(resources?.memory_gib_hours),
};

/** Whether core hours are given, but lack a notable part of their time. */
export function isPartlyMeasured(resources?: ResourceFigures): resources is ResourceFigures {
  return resources !== undefined && resources.coverage > 0 && resources.coverage < MIN_FULL_COVERAGE;
}

/** Whole hours would hide a small pod. */
export function formatHours(hours?: number | null): string {
  if (hours === null || hours === undefined) return UNKNOWN;
  if (hours > 0 && hours < 0.01) return "<0.01";
  return hours.toLocaleString("en", { maximumFractionDigits: hours < 10 ? 2 : hours < 100 ? 1 : 0 });
}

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
  if (figures.proxy_chain_hours) {
    notes.push(
      `Several proxies logged it in ${plural(figures.proxy_chain_hours, "hour")}, and only the outer one counts. ` +
        "If they stand side by side, declare the service with all of them.",
    );
  }
  if (former > 0) {
    notes.push(`Ouro 0.3.0 counted ${plural(former, "hour")}, with health checks and with downtime from the tile.`);
  }
  return notes;
}

export function describeBudget({ remaining }: Pick<ErrorBudget, "remaining">): string {
  if (remaining === null) return "budget unknown";
  return remaining > 0 ? `${formatPercent(remaining)} of the budget left` : "budget spent";
}

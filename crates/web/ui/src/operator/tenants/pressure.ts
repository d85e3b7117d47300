// Which limits a tenant has hit or is near, and which setting changes each.

import type { Refusal } from "../../api/types";
import { formatBytes, formatCount, plural } from "../../format/number";
import { formatAgo } from "../../format/time";
import type { Tenant } from "./api";

const NEAR_SHARE = 0.8;
/** A refusal is current for this long, as in `ouro doctor`. */
const CURRENT_SECONDS = 300;

/** The limits that cause each reason. The text of the refusal chooses among several. */
const LIMITS_BY_REASON: Record<string, string[]> = {
  rate_limited: ["ingestion_rate", "ha.max_clusters"],
  push_too_large: ["max_push_body", "max_push_inflated", "ingestion_burst"],
  too_many_pushes: ["max_concurrent_pushes"],
  per_user_series_limit: ["max_series"],
  per_metric_series_limit: ["max_series_per_metric"],
  line_too_long: ["max_line_size"],
  structured_metadata_too_large: ["max_metadata_size"],
  max_label_names_per_series: ["max_label_names"],
  label_name_too_long: ["max_label_name_length"],
  label_value_too_long: ["max_label_value_length"],
  greater_than_max_sample_age: ["reject_old"],
  too_far_in_future: ["creation_grace"],
  sample_too_old: ["out_of_order_window"],
  beyond_retention: ["retention.logs", "retention.metrics", "retention.traces"],
  span_too_large: ["traces.max_span_size"],
  too_many_attributes: ["traces.max_attributes"],
  too_many_attribute_keys: ["traces.max_attribute_keys"],
  too_many_ha_clusters: ["ha.max_clusters"],
};
/** Rows that a tenant wants to be dropped. */
const INTENDED_REASONS = new Set(["replica_not_elected", "relabel_configuration"]);

/** The most urgent first. */
const URGENCIES = ["at", "near", "hit", "refused"] as const;

export interface Pressure {
  /** `at` a limit now, `near` it, `hit` it in the last hours, or `refused` for another reason than a limit. */
  urgency: (typeof URGENCIES)[number];
  /** The key below `limits`. */
  limit?: string;
  label: string;
  detail: string;
  example?: string;
}

export function findPressures(tenant: Tenant, now: number): Pressure[] {
  const refusals = tenant.refusals.filter(({ reason }) => !INTENDED_REASONS.has(reason));
  const all = [
    ...refusals.map((refusal) => describeRefusal(refusal, now)),
    ...describeNear("ingestion_rate", tenant.peakRate, tenant.ingestion_rate, (rate) => `${formatBytes(rate)}/s`),
    ...describeNear("max_series", tenant.today?.series, tenant.max_series, formatCount),
  ];
  const isImplied = ({ urgency, limit }: Pressure) =>
    urgency === "near" && all.some((other) => other.urgency === "at" && other.limit === limit);
  return all.filter((pressure) => !isImplied(pressure)).toSorted((a, b) => rankOf([a]) - rankOf([b]));
}

/** Lower is more urgent. */
export function rankOf([first]: Pressure[]): number {
  return first ? URGENCIES.indexOf(first.urgency) : URGENCIES.length;
}

function describeRefusal({ reason, pushes, rows, last_seen, example }: Refusal, now: number): Pressure {
  const amount = `${rows > 0 ? `${plural(rows, "row")} in ` : ""}${plural(pushes, "push", "pushes")}`;
  const detail = `${amount} refused, last ${formatAgo(last_seen, now)}`;
  const causes = LIMITS_BY_REASON[reason] ?? [];
  const limit = causes.find((key) => example.includes(key)) ?? causes[0];
  if (!limit) return { urgency: "refused", label: reason, detail, example };
  const urgency = now - last_seen <= CURRENT_SECONDS ? "at" : "hit";
  return { urgency, limit, label: `${urgency} ${limit}`, detail, example };
}

function describeNear(
  limit: string,
  used: number | undefined,
  allowed: number | null,
  format: (value: number) => string,
): Pressure[] {
  if (!used || allowed === null || used < allowed * NEAR_SHARE) return [];
  return [{ urgency: "near", limit, label: `near ${limit}`, detail: `${format(used)} of ${format(allowed)}` }];
}

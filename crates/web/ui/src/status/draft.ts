// A status page while it is edited.

import type { StatusPageChoices, StatusPageDefinition, StatusPageLookup } from "../api/types";

export type PageDraft = Required<Omit<StatusPageDefinition, "lookup">> & Pick<StatusPageDefinition, "lookup">;
export type LookupBreakdown = Required<StatusPageLookup>["breakdowns"][number];
export type KeptCounts = StatusPageChoices["counts"];

export const MAX_INCLUDED_PAGES = 5;
const MAX_BREAKDOWNS = 10;

const EMPTY_DRAFT: PageDraft = {
  title: "",
  description: "",
  hides_traffic: false,
  offers_mail: false,
  applications: [],
  panels: [],
  capacity_tenants: [],
  included_pages: [],
};

export const toDraft = (saved?: StatusPageDefinition): PageDraft => ({ ...EMPTY_DRAFT, ...saved });

/** During an upgrade, a querier of the previous release refuses the newer fields, so unused ones are left out. */
export function toDefinition(draft: PageDraft): StatusPageDefinition {
  const included_pages = draft.included_pages.length > 0 ? draft.included_pages : undefined;
  return { ...draft, offers_mail: draft.offers_mail || undefined, included_pages };
}

/** Visitors type the value of a label, so a metric needs one. */
export const listLookupMetrics = (counts: KeptCounts) =>
  Object.keys(counts).filter((metric) => counts[metric].labels.length > 0);

export function suggestLookup(tenant: string, counts: KeptCounts): StatusPageLookup | undefined {
  const [metric] = listLookupMetrics(counts);
  if (metric === undefined) return undefined;
  return { tenant, title: "Look-up", metric, label: counts[metric].labels[0], breakdowns: [] };
}

/** Returns the other labels of each metric that has the look-up's label, beginning with its own metric. */
function listBreakdowns(lookup: StatusPageLookup, counts: KeptCounts): LookupBreakdown[] {
  const breakdowns: LookupBreakdown[] = [];
  for (const metric of new Set([lookup.metric, ...Object.keys(counts)])) {
    const labels = counts[metric]?.labels ?? [];
    if (!labels.includes(lookup.label)) continue;
    for (const label of labels.filter((other) => other !== lookup.label)) {
      breakdowns.push(metric === lookup.metric ? { label } : { label, metric });
    }
  }
  return breakdowns;
}

/** Returns those that can be added. The server refuses a label twice. */
export function suggestBreakdowns(lookup: StatusPageLookup, counts: KeptCounts): LookupBreakdown[] {
  const chosen = lookup.breakdowns ?? [];
  if (chosen.length >= MAX_BREAKDOWNS) return [];
  return listBreakdowns(lookup, counts).filter(({ label }) => !chosen.some((other) => other.label === label));
}

/** Changes the metric or the label, and keeps the label and the breakdowns that still fit. */
export function withLookupSource(
  lookup: StatusPageLookup,
  metric: string,
  label: string,
  counts: KeptCounts,
): StatusPageLookup {
  const labels = counts[metric]?.labels ?? [label];
  const changed = { ...lookup, metric, label: labels.includes(label) ? label : labels[0] };
  const offered = listBreakdowns(changed, counts);
  const fits = (one: LookupBreakdown) =>
    offered.some((other) => other.label === one.label && (other.metric ?? metric) === (one.metric ?? metric));
  return { ...changed, breakdowns: lookup.breakdowns?.filter(fits) };
}

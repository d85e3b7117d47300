// Collects what is known about all tenants. Only their list is essential; the rest may fail with a warning.

import { getJson } from "../../api/http";
import { getOuro } from "../../api/ouro";
import type { ListedTenant, Refusal, TenantListing, UsageRow } from "../../api/types";
import { utcToday } from "../../usage/totals";

/** A request may name 100 tenants, and proxies commonly refuse a header of more than 8 kB. */
const TENANTS_PER_REQUEST = 50;
const PEAK_RATE_QUERY = "max_over_time(sum by (tenant) (rate(ouro_tenant_pushed_bytes_total[2m]))[1h:30s])";

export interface Tenant extends ListedTenant {
  name: string;
  today?: UsageRow;
  /** The highest rate of the last hour, in bytes per second, if Ouro stores its own metrics. */
  peakRate?: number;
  /** Of the last six hours, the newest first. */
  refusals: Refusal[];
}

export function listTenants(signal: AbortSignal): Promise<TenantListing> {
  return getOuro("tenants", { tenant: null, signal });
}

export async function loadTenants(signal: AbortSignal) {
  const listing = await listTenants(signal);
  const warnings = new Set(listing.warnings);
  const warn = (what: string) => (error: Error) => {
    warnings.add(`${what} cannot be read: ${error.message}`);
    return [];
  };
  const [usage, rates, refusals] = await Promise.all([
    loadToday(signal).catch(warn("Today's use")),
    loadPeakRates(signal).catch(warn("Rates")),
    loadRefusals(Object.keys(listing.tenants), warnings, signal).catch(warn("Refusals")),
  ]);
  const usageByTenant = new Map(usage.map((row) => [row.tenant, row]));
  const rateByTenant = new Map(rates);
  const tenants = Object.entries(listing.tenants).map(([name, listed]): Tenant => ({
    ...listed,
    name,
    today: usageByTenant.get(name),
    peakRate: rateByTenant.get(name) ?? (rates.length > 0 ? 0 : undefined),
    refusals: refusals.filter(({ tenant }) => tenant === name),
  }));
  return { limits: listing.limits, tenants, warnings: [...warnings] };
}

async function loadToday(signal: AbortSignal): Promise<UsageRow[]> {
  return (await getOuro("usage", { params: { from: utcToday(), to: utcToday() }, tenant: null, signal })).rows;
}

async function loadPeakRates(signal: AbortSignal): Promise<[string, number][]> {
  const options = { params: { query: PEAK_RATE_QUERY, timeout: "10s" }, tenant: "ouro", signal };
  const { data } = await getJson("prometheus/api/v1/query", options);
  return data.resultType === "vector"
    ? data.result.map(({ metric, value }) => [metric.tenant, Number(value?.[1])])
    : [];
}

async function loadRefusals(names: string[], warnings: Set<string>, signal: AbortSignal): Promise<Refusal[]> {
  const batches = Array.from({ length: Math.ceil(names.length / TENANTS_PER_REQUEST) }, (_, index) =>
    names.slice(index * TENANTS_PER_REQUEST, (index + 1) * TENANTS_PER_REQUEST).join("|"),
  );
  const load = (tenant: string) => getOuro("refused", { tenant, signal });
  const reports = await Promise.all(batches.map(load));
  for (const warning of reports.flatMap((report) => report.warnings)) warnings.add(warning);
  return reports.flatMap(({ refused }) => refused);
}

// The limits of a tenant, each with the setting from which it comes.

import type { LimitValues, WrittenLimits } from "../../api/types";

export interface TenantLimit {
  /** Such as `retention.logs`. */
  key: string;
  value: string;
  /** The full key of the setting that applies. */
  origin: string;
  isDefault: boolean;
}

/** Tenants can have names such as `constructor`. */
const ownValue = <T>(values: Record<string, T>, name: string) =>
  Object.hasOwn(values, name) ? values[name] : undefined;

export const templateOf = (limits: WrittenLimits, tenant: string) => ownValue(limits.assignments, tenant);

/** The tenant's own settings override its template, and that overrides the defaults. */
export function resolveLimits(limits: WrittenLimits, tenant: string): Map<string, TenantLimit> {
  const template = templateOf(limits, tenant) ?? "";
  const layers = Object.entries({
    limits: limits.defaults,
    [`limit_templates.${template}`]: ownValue(limits.templates, template),
    [`tenants.${tenant}`]: ownValue(limits.tenants, tenant),
  });
  const resolved = new Map<string, TenantLimit>();
  for (const [prefix, values] of layers) {
    for (const [key, value] of flatten(values ?? {})) {
      resolved.set(key, { key, value: describe(value), origin: `${prefix}.${key}`, isDefault: prefix === "limits" });
    }
  }
  return resolved;
}

/** A limit with several fields is overridden field by field. */
function flatten(values: LimitValues): [string, unknown][] {
  return Object.entries(values).flatMap(([key, value]): [string, unknown][] => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) return [[key, value]];
    return Object.entries(value).map(([field, inner]) => [`${key}.${field}`, inner]);
  });
}

function describe(value: unknown): string {
  if (value === null) return "unlimited";
  if (Array.isArray(value)) return value.map(describe).join(", ") || "none";
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}

// Chooses a tenant for a visitor whose address names none.

import { getJson } from "../api/http";
import type { Session } from "../api/types";

/** Has Ouro's own logs and metrics. */
export const OWN_TENANT = "ouro";
/** Receives the pushes that name no tenant. */
export const DEFAULT_TENANT = "anonymous";

/** `a|b` names several tenants that are read together. */
export const splitTenants = (tenant: string) => tenant.split("|").filter(Boolean);

/** Whether it has only the characters that the server allows. A browser refuses to put some others in a header. */
export const isTenantName = (name: string) => /^[\w!.*'()-]+$/.test(name);

const MAX_PROBED_TENANTS = 8;
const PROBED_SECONDS = 86_400;

/** Returns `undefined` if the visitor may read none. */
export async function chooseTenant(session: Session, signal: AbortSignal): Promise<string | undefined> {
  const names = session.tenants.map(({ name }) => name);
  const active = names.length > 1 ? await findActiveTenant(session, signal) : undefined;
  return active ?? (session.is_admin || names.includes(OWN_TENANT) ? OWN_TENANT : names[0]);
}

/** Returns the first tenant with recent lines or samples, other than Ouro's own. */
export async function findActiveTenant({ tenants }: Session, signal: AbortSignal): Promise<string | undefined> {
  const params = { start: Math.floor(Date.now() / 1000) - PROBED_SECONDS };
  for (const { name: tenant } of tenants.filter(({ name }) => name !== OWN_TENANT).slice(0, MAX_PROBED_TENANTS)) {
    for (const api of ["loki", "prometheus"] as const) {
      // A tenant whose queries fail must not keep the visitor from the others.
      const labels = await getJson(`${api}/api/v1/labels`, { tenant, params, signal }).catch(() => null);
      if (labels?.data?.length) return tenant;
    }
  }
  return undefined;
}

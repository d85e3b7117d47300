// A dashboard is saved in one tenant, its owner. Its panels read the tenants in the URL, with the viewer's rights.

import type { Session } from "../api/types";
import { route } from "../shell/router";
import { useSession } from "../shell/session";
import { splitTenants } from "../shell/tenants";
import type { DashboardJson } from "./model/grafana";

export const readTenants = () => splitTenants(route.value.params.get("tenant") ?? "");

/** A change that takes several requests must stay with its tenant, even if the reader chooses another meanwhile. */
export function ownerTenant(): string {
  const { params } = route.value;
  const owner = params.get("owner");
  return owner && (params.has("id") || readTenants().includes(owner)) ? owner : readTenants()[0];
}

export const readsOnlyOwner = () => readTenants().join("|") === ownerTenant();

/** For links that keep the tenants that are read now. */
export const ownerParams = () => ({ owner: readsOnlyOwner() ? null : ownerTenant() });

export const useOwnerSession = () => useSession(ownerTenant());

export function withReadTenants({ tenants: _tenants, ...json }: DashboardJson): DashboardJson {
  return readsOnlyOwner() ? json : { ...json, tenants: readTenants() };
}

/** The tenants that a dashboard opens with. The API stores any JSON. */
export function savedTenants({ tenants }: DashboardJson, session: Session) {
  const names = Array.isArray(tenants) ? tenants.map(String) : [];
  const mayRead = (tenant: string) => session.is_admin || session.tenants.some(({ name }) => name === tenant);
  return { readable: names.filter(mayRead), refused: names.filter((name) => !mayRead(name)) };
}

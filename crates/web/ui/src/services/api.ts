// Requests for services, and for the sources that they can have.

import { getJson, request } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type { ServiceDeclaration, TenantCandidates } from "../api/types";
import { type DataState, useData } from "../api/useData";

/** By name. A null deletes the service. */
export const changeServices = (tenant: string, services: Record<string, ServiceDeclaration | null>) =>
  request(`${OURO_API}/services/changes`, { method: "POST", tenant: null, body: { tenant, services } });

/** Has no data while those of another tenant load, so that nobody chooses from the wrong one. */
export function useCandidates(tenant: string): DataState<TenantCandidates> {
  const state = useData((signal) => getOuro("services/candidates", { tenant, signal }), [tenant]);
  return { ...state, data: state.data?.tenant === tenant ? state.data : undefined };
}

/** Lists the exact rules that add up something other than lines. */
export async function listSumRules(tenant: string, signal: AbortSignal): Promise<string[]> {
  const { data } = await getJson("prometheus/api/v1/rules", { tenant, signal });
  const exact = data.groups.flatMap(({ rules }) => rules).filter((rule) => rule.exact);
  return exact.filter(({ query }) => /\b(sum|bytes)_over_time\b/.test(query)).map(({ name }) => name);
}

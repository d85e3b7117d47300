// Requests for services, and for the sources that they can have.

import { fetchSubscriptions, switchSubscription, type TitledSubscription } from "../alerts/subscriptions/subscriptions";
import { getJson, request } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type { ServiceDeclaration, TenantCandidates } from "../api/types";
import { type DataState, useData } from "../api/useData";

/** By name. A null deletes the service. */
export const changeServices = (tenant: string, services: Record<string, ServiceDeclaration | null>) =>
  request(`${OURO_API}/services/changes`, { method: "POST", tenant: null, body: { tenant, services } });

/** Returns none if no ruler answers: services work without one. */
export async function listSubscribers(name: string, signal: AbortSignal): Promise<TitledSubscription[]> {
  const list = await fetchSubscriptions(signal).catch(() => null);
  return list?.subscriptions.filter(({ applications }) => applications.includes(name)) ?? [];
}

/** `declaration` must be the saved one: the server knows a renamed service by it. */
export async function renameService(tenant: string, from: string, to: string, declaration: ServiceDeclaration) {
  // Without these sources, the name stands for an application, which is not renamed.
  const isWatched = declaration.requests || declaration.probe;
  const subscribers = isWatched ? await listSubscribers(from, new AbortController().signal) : [];
  const own = subscribers.filter(({ is_own }) => is_own);

  for (const subscription of own) await switchSubscription(subscription, true, to);
  await changeServices(tenant, { [from]: null, [to]: declaration });
  // The old name does no harm where it stays, and a second attempt would declare it again.
  for (const subscription of own) await switchSubscription(subscription, false, from).catch(() => {});
}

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

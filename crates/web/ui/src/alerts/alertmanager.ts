// Alertmanager's API, as Ouro serves it.

import { request, requestJson, type RequestOptions } from "../api/http";
import type { AlertmanagerPostedSilence, GetResponses } from "../api/types";

export type AlertmanagerLists = {
  [Name in "alerts" | "silences" | "receivers"]: GetResponses[`${typeof API}/${Name}`];
};

const API = "alertmanager/api/v2";
/** The page does not refresh while a request is open, so a hanging one would freeze the rules too. */
const LIST_TIMEOUT_MS = 20_000;

export function fetchList<Name extends keyof AlertmanagerLists>(
  name: Name,
  signal: AbortSignal,
  params?: RequestOptions["params"],
) {
  const bounded = AbortSignal.any([signal, AbortSignal.timeout(LIST_TIMEOUT_MS)]);
  return requestJson<AlertmanagerLists[Name]>(`${API}/${name}`, { params, signal: bounded });
}

export const createSilence = (body: AlertmanagerPostedSilence) => request(`${API}/silences`, { method: "POST", body });

export const expireSilence = (id: string) => request(`${API}/silence/${encodeURIComponent(id)}`, { method: "DELETE" });

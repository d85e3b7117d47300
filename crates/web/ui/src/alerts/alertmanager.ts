// Alertmanager's API, as Ouro serves it.

import { request, requestJson, type RequestOptions } from "../api/http";
import type { Labels } from "../api/query";

export interface SilenceMatcher {
  name: string;
  value: string;
  isRegex: boolean;
  isEqual: boolean;
}

export interface Silence {
  id: string;
  status: { state: "active" | "pending" | "expired" };
  matchers: SilenceMatcher[];
  startsAt: string;
  endsAt: string;
  createdBy: string;
  comment: string;
}

/** A firing alert, with the labels that the ruler adds for notifications. */
export interface RoutedAlert {
  labels: Labels;
  receivers: { name: string }[];
  /** `mutedBy` names time intervals if they mute all routes of the alert. Older rulers do not send it. */
  status: { silencedBy: string[]; inhibitedBy: string[]; mutedBy?: string[] };
}

export interface Receiver {
  name: string;
  /** Such as `email`. */
  integrations: string[];
  /** Whether a route sends it the alerts that name it. */
  isSelectable?: boolean;
  lastError?: string;
}

export interface AlertmanagerLists {
  alerts: RoutedAlert[];
  silences: Silence[];
  receivers: Receiver[];
}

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

export const createSilence = (body: Omit<Silence, "id" | "status">) =>
  request(`${API}/silences`, { method: "POST", body });

export const expireSilence = (id: string) => request(`${API}/silence/${encodeURIComponent(id)}`, { method: "DELETE" });

// Who is told when an application breaks. Without an application, these functions are about the whole tenant.

import { getJson, request, requestJson, serverUrl } from "../../api/http";
import type { Subscription, SubscriptionKind } from "../../api/types";

const PATH = "api/v1/alerts/subscriptions";
/** A page does not refresh while a request is open. */
const LIST_TIMEOUT_MS = 10_000;

export const NOT_JUDGING =
  "Nobody is told when something breaks: the operator has turned judging off (ruler.health.enabled).";

export const KIND_NAMES: Record<SubscriptionKind, string> = {
  mail: "Mail",
  slack: "Slack",
  discord: "Discord",
  mattermost: "Mattermost",
  teams: "Teams",
  webhook: "Webhook",
  receiver: "A receiver of the tenant",
};

export const fetchSubscriptions = (signal: AbortSignal) =>
  getJson(PATH, { signal: AbortSignal.any([signal, AbortSignal.timeout(LIST_TIMEOUT_MS)]) });

export function createSubscription(kind: SubscriptionKind, target: string, application?: string) {
  const body = { destination: { kind, target }, application, base_url: serverUrl("") };
  return requestJson<Subscription>(PATH, { method: "POST", body });
}

export const switchSubscription = ({ id }: Subscription, is_on: boolean, application?: string) =>
  request(`${PATH}/${id}/switch`, { method: "POST", body: { application, is_on } });

export const confirmSubscription = ({ id }: Subscription, code: string) =>
  request(`${PATH}/${id}/confirm`, { method: "POST", body: { code } });

export const removeSubscription = ({ id }: Subscription) => request(`${PATH}/${id}`, { method: "DELETE" });

export const isSwitchedOn = ({ is_for_tenant, applications }: Subscription, application?: string) =>
  application === undefined ? is_for_tenant : applications.includes(application);

export const describeDestination = ({ kind, target }: Subscription) => target ?? KIND_NAMES[kind];

export const switchTitle = (application?: string) => `Tell me when ${application ?? "something here"} breaks`;

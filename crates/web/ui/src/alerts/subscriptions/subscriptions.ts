// Who is told when an application breaks. Without an application, these functions are about the whole tenant.

import { getJson, request, requestJson, serverUrl } from "../../api/http";
import type { Subscription, SubscriptionKind, SubscriptionList } from "../../api/types";

const PATH = "api/v1/alerts/subscriptions";
/** A page does not refresh while a request is open. */
const LIST_TIMEOUT_MS = 10_000;

export const NOT_JUDGING =
  "Nobody is told when something breaks: the operator has turned judging off (ruler.health.enabled).";

export const NEEDS_EDIT =
  "To be told when something breaks, ask someone who manages this tenant for the right to edit.";

export const KIND_NAMES: Record<SubscriptionKind, string> = {
  mail: "Mail",
  slack: "Slack",
  discord: "Discord",
  mattermost: "Mattermost",
  teams: "Teams",
  webhook: "Webhook",
  receiver: "A receiver of the tenant",
};

export type TitledSubscription = Subscription & { title: string };
export type TitledSubscriptions = Omit<SubscriptionList, "subscriptions"> & { subscriptions: TitledSubscription[] };

export async function fetchSubscriptions(signal: AbortSignal): Promise<TitledSubscriptions> {
  const list = await getJson(PATH, { signal: AbortSignal.any([signal, AbortSignal.timeout(LIST_TIMEOUT_MS)]) });
  return { ...list, subscriptions: addTitles(list.subscriptions) };
}

/** Those of one owner that would look alike get numbers, the oldest first. */
export function addTitles(subscriptions: Subscription[]): TitledSubscription[] {
  const describe = ({ kind, target, name }: Subscription) => target ?? `${KIND_NAMES[kind]} ${name ?? ""}`.trim();
  return subscriptions.map((one) => {
    const alike = subscriptions.filter((other) => other.owner === one.owner && describe(other) === describe(one));
    return { ...one, title: alike.length > 1 ? `${describe(one)} (${alike.indexOf(one) + 1})` : describe(one) };
  });
}

export function createSubscription(kind: SubscriptionKind, target: string, name: string, application?: string) {
  // During an upgrade, a server of release 0.4.0 refuses the field `name`.
  const body = { destination: { kind, target }, name: name || undefined, application, base_url: serverUrl("") };
  return requestJson<Subscription>(PATH, { method: "POST", body });
}

export const switchSubscription = ({ id }: Subscription, is_on: boolean, application?: string) =>
  request(`${PATH}/${id}/switch`, { method: "POST", body: { application, is_on } });

export const confirmSubscription = ({ id }: Subscription, code: string) =>
  request(`${PATH}/${id}/confirm`, { method: "POST", body: { code } });

export const removeSubscription = ({ id }: Subscription) => request(`${PATH}/${id}`, { method: "DELETE" });

export const isSwitchedOn = ({ is_for_tenant, applications }: Subscription, application?: string) =>
  application === undefined ? is_for_tenant : applications.includes(application);

export const switchTitle = (application?: string) => `Tell me when ${application ?? "something here"} breaks`;

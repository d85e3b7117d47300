// Joins the alerts of rules with Alertmanager's lists. Each list loads by itself, and any of them can be missing.

import type { AlertmanagerAlert, AlertmanagerReceiver, Labels, RulerAlert } from "../../api/types";
import { type DataState, useData } from "../../api/useData";
import { useTimeRange } from "../../shell/timeRange";
import { type AlertmanagerLists, fetchList } from "../alertmanager";
import { matchesLiterally } from "../silences/matchers";

export type DeliveryState = { [Name in keyof AlertmanagerLists]: DataState<AlertmanagerLists[Name]> };

export function useDelivery(): DeliveryState {
  const range = useTimeRange();
  return {
    alerts: useData((signal) => fetchList("alerts", signal), [range]),
    silences: useData((signal) => fetchList("silences", signal), [range]),
    receivers: useData((signal) => fetchList("receivers", signal), [range]),
  };
}

export const canNotify = (receiver: AlertmanagerReceiver) => receiver.integrations.length > 0;

/** An external Alertmanager gets every alert, whatever the routes say. */
export const isExternal = (receiver: AlertmanagerReceiver) => receiver.integrations.includes("alertmanager");

export const isRoutedTo = (alert: AlertmanagerAlert, receiver: AlertmanagerReceiver) =>
  isExternal(receiver) || alert.receivers.some(({ name }) => name === receiver.name);

/** Whether a rule names a receiver in vain. A template gives other names, and an external Alertmanager has its own. */
export function isMissing(name: string, { receivers }: DeliveryState): boolean {
  if (!receivers.data || name.includes("{{")) return false;
  return !receivers.data.some((receiver) => receiver.name === name || isExternal(receiver));
}

type RaisedAlert = Pick<RulerAlert, "labels" | "state">;

export function deliveryOf({ labels, state }: RaisedAlert, { alerts, silences, receivers }: DeliveryState) {
  const routed = state === "firing" ? findRouted(labels, alerts.data ?? []) : undefined;
  const notifying = receivers.data?.filter(canNotify) ?? [];
  const matching = silences.data?.filter(
    ({ id, status, matchers }) =>
      status.state === "active" && (routed?.status.silencedBy.includes(id) ?? matchesLiterally(matchers, labels)),
  );
  return {
    /** The one that ends last. */
    silence: matching?.toSorted((a, b) => Date.parse(a.endsAt) - Date.parse(b.endsAt)).at(-1),
    isInhibited: Boolean(routed?.status.inhibitedBy.length),
    /** The time intervals because of which no receiver is notified now. */
    mutedBy: routed?.status.mutedBy ?? [],
    /** Other alerts reach somebody, but this one does not. */
    isUnrouted: routed && notifying.length > 0 && !notifying.some((receiver) => isRoutedTo(routed, receiver)),
    /** The alert's own labels, with the values that silences see. */
    sentLabels: Object.fromEntries(Object.keys(labels).map((name) => [name, (routed?.labels ?? labels)[name]])),
  };
}

/** The ruler adds labels, and by default overwrites `tenant`. The match with the fewest labels is the alert itself. */
export function findRouted<T extends { labels: Labels }>(labels: Labels, alerts: T[]): T | undefined {
  const names = Object.keys(labels);
  const closest = (matches: (other: Labels, name: string) => boolean) =>
    alerts
      .filter((alert) => names.every((name) => matches(alert.labels, name)))
      .toSorted((a, b) => Object.keys(a.labels).length - Object.keys(b.labels).length)
      .at(0);
  const isSame = (other: Labels, name: string) => other[name] === labels[name];
  return closest(isSame) ?? closest((other, name) => (name === "tenant" ? name in other : isSame(other, name)));
}

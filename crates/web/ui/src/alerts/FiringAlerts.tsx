// The alerts that fire now, for Home. It shows nothing if there are none, or if no ruler answers.

import "./FiringAlerts.css";
import { getJson } from "../api/http";
import type { RulerAlert } from "../api/types";
import { useData } from "../api/useData";
import { plural } from "../format/number";
import { formatTime } from "../format/time";
import { pageUrl } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { fetchList } from "./alertmanager";
import { BURN_ALERT } from "./builtInAlerts";
import { findRouted } from "./notifications/delivery";

type FiringAlert = Pick<RulerAlert, "labels" | "annotations" | "activeAt">;

const MAX_SHOWN = 3;
/** Home does not refresh while a request is open. */
const TIMEOUT_MS = 10_000;

/** Leaves out those that are silenced or inhibited. Critical ones come first, then the newest. */
async function fetchFiring(outer: AbortSignal): Promise<FiringAlert[]> {
  const signal = AbortSignal.any([outer, AbortSignal.timeout(TIMEOUT_MS)]);
  const [ofRules, burns] = await Promise.all([fetchOfRules(signal), fetchBurns(signal).catch(() => [])]);
  const urgency = ({ labels }: FiringAlert) => Number(labels.severity === "critical");
  const alerts: FiringAlert[] = [...ofRules, ...burns];
  return alerts.toSorted((a, b) => urgency(b) - urgency(a) || Date.parse(b.activeAt) - Date.parse(a.activeAt));
}

async function fetchOfRules(signal: AbortSignal): Promise<FiringAlert[]> {
  const { alerts } = (await getJson("prometheus/api/v1/alerts", { signal })).data;
  const firing = alerts.filter(({ state }) => state === "firing");
  const muted = firing.length > 0 ? await fetchList("alerts", signal, { active: false }).catch(() => []) : [];
  return firing.filter(({ labels }) => !findRouted(labels, muted));
}

/** A budget can burn while its tile is green. The alert of an outage would only repeat a red tile. */
async function fetchBurns(signal: AbortSignal): Promise<FiringAlert[]> {
  const params = { filter: `alertname="${BURN_ALERT}"`, silenced: false, inhibited: false };
  const burns = await fetchList("alerts", signal, params);
  return burns.map(({ labels, annotations, startsAt }) => ({ labels, annotations, activeAt: startsAt }));
}

export function FiringAlerts() {
  const range = useTimeRange();
  const { data: firing = [] } = useData(fetchFiring, [range]);
  const alerts = firing.filter(({ activeAt }) => range.to === "now" || Date.parse(activeAt) / 1000 <= range.end);
  if (alerts.length === 0) return null;
  return (
    <section class="card firing-alerts" aria-label="Firing alerts">
      {alerts.slice(0, MAX_SHOWN).map(({ labels, annotations, activeAt }) => (
        <p key={JSON.stringify(labels)}>
          <span class={labels.severity === "warning" || labels.severity === "info" ? "badge warning" : "badge error"}>
            firing
          </span>
          <a class="truncate" href={pageUrl("alerts", { search: labels.alertname })}>
            {labels.alertname}
          </a>
          <span class="grow truncate">{annotations?.summary}</span>
          <span class="muted small">since {formatTime(Date.parse(activeAt) / 1000)}</span>
        </p>
      ))}
      {alerts.length > MAX_SHOWN && (
        <a class="small" href={pageUrl("alerts", { state: "firing" })}>
          {plural(alerts.length - MAX_SHOWN, "more alert")}
        </a>
      )}
    </section>
  );
}

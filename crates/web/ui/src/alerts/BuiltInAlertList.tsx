// The alerts of outages and of error budgets, above those of rules.

import type { AlertmanagerAlert } from "../api/types";
import { useFilter } from "../components/FilterInput";
import { formatAgo, formatTime } from "../format/time";
import { pageUrl, useParams } from "../shell/router";
import { MuteBadges, SilenceAction } from "./AlertRow";
import { BURN_ALERT, isBuiltIn } from "./builtInAlerts";
import { type DeliveryState, deliveryOf } from "./notifications/delivery";
import { SilenceButton } from "./silences/SilenceForm";

function searchText({ labels }: AlertmanagerAlert): string {
  const pairs = Object.entries(labels).map((pair) => pair.join("="));
  return pairs.join(" ");
}

/** Returns those that match the text of the filter. */
export function useBuiltInAlerts({ alerts }: DeliveryState): AlertmanagerAlert[] {
  const matchesFilter = useFilter();
  return alerts.data?.filter((alert) => isBuiltIn(alert) && matchesFilter(searchText(alert))) ?? [];
}

/** Follows the filters of the rules. */
export function BuiltInAlertList({ delivery }: { delivery: DeliveryState }) {
  const state = useParams().get("state") ?? "all";
  const alerts = useBuiltInAlerts(delivery);
  if (alerts.length === 0 || (state !== "all" && state !== "firing")) return null;

  const newestFirst = alerts.toSorted((a, b) => Date.parse(b.startsAt) - Date.parse(a.startsAt));
  return (
    <ul class="card rules" aria-label="Alerts of services">
      {newestFirst.map((alert) => (
        <BuiltInAlertRow key={alert.fingerprint} alert={alert} delivery={delivery} />
      ))}
    </ul>
  );
}

function BuiltInAlertRow({ alert, delivery }: { alert: AlertmanagerAlert; delivery: DeliveryState }) {
  const { alertname, service_name } = alert.labels;
  const { summary, description } = alert.annotations;
  const since = Date.parse(alert.startsAt) / 1000;
  // A silence for all labels would end with this outage, since the next one has another label `outage`.
  const labels = { alertname, service_name };
  return (
    <li class="alerts-item">
      <div class="row">
        <div class="row alert-labels">
          <span class="badge error">firing</span>
          <strong>{alertname}</strong>
          <code class="badge">service_name={service_name}</code>
          {summary}
          <MuteBadges {...deliveryOf({ labels: alert.labels, state: "firing" }, delivery)} />
        </div>
        <span class="muted small">
          since {formatTime(since)} ({formatAgo(since)})
        </span>
        {alertname === BURN_ALERT ? (
          <>
            <a class="button small" href={pageUrl("figures", { application: service_name })}>
              Budget
            </a>
            <SilenceAction labels={labels} sentLabels={labels} />
          </>
        ) : (
          <>
            <a class="button small" href={pageUrl("alerts", { view: "outages", service: service_name })}>
              Outage
            </a>
            {/* This alert never reaches an external Alertmanager. */}
            <SilenceButton class="small" label="Silence" labels={labels} />
          </>
        )}
      </div>
      {description && (
        <p class="muted">
          {alertname === BURN_ALERT ? "Last burn" : "At first"}: {description}
        </p>
      )}
    </li>
  );
}

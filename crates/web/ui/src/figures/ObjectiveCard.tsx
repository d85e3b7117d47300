// The objective of an application, its remaining budget, and the form that sets it.

import { useState } from "preact/hooks";
import { fetchList } from "../alerts/alertmanager";
import { BURN_ALERT, isBuiltIn } from "../alerts/builtInAlerts";
import { request } from "../api/http";
import { OURO_API } from "../api/ouro";
import type { ErrorBudget, Objective } from "../api/types";
import { useData } from "../api/useData";
import { ActionForm } from "../components/ActionForm";
import { DialogButton } from "../dashboards/DialogButton";
import { formatPercent, plural } from "../format/number";
import { formatDuration, formatTime } from "../format/time";
import { FileBadge } from "../projects/FileBadge";
import { pageUrl } from "../shell/router";
import { useSession } from "../shell/session";
import { describeBudget, formatAvailability } from "./wording";

const DEFAULT_OBJECTIVE = { percent: 99.9, days: 30 };
const LOW_BUDGET = 0.25;

interface ObjectiveCardProps {
  application: string;
  budget?: ErrorBudget;
  onChange: () => void;
}

export function ObjectiveCard({ application, budget, onChange }: ObjectiveCardProps) {
  const { canEdit } = useSession();
  const current = budget?.objective;

  async function save(objective: Objective | null) {
    await request(`${OURO_API}/objectives`, { method: "POST", body: { application, objective } });
    onChange();
  }

  return (
    <section class="card stack" aria-label="Objective">
      <div class="row">
        <h2>{current ? `Objective: ${current.percent}% over ${plural(current.days, "day")}` : "No objective"}</h2>
        {budget && <BudgetBadge {...budget} />}
        {budget && <FileBadge kind="objectives" id={application} />}
        <span class="grow" />
        {canEdit && (
          <DialogButton label={current ? "Change" : "Set an objective"} title={`Objective of ${application}`}>
            {(close) => <ObjectiveForm initial={current ?? DEFAULT_OBJECTIVE} save={save} onDone={close} />}
          </DialogButton>
        )}
        {canEdit && current && (
          <DialogButton label="Remove" title={`Remove the objective of ${application}?`}>
            {(close) => (
              <ActionForm label="Remove objective" action={() => save(null)} onDone={close}>
                <p>
                  Ouro stops watching its budget of {current.percent}% over {plural(current.days, "day")}, and ends the
                  alert of that budget if it fires. The figures stay.
                </p>
              </ActionForm>
            )}
          </DialogButton>
        )}
      </div>
      {budget && <AlertNotice application={application} />}
      {budget && <BudgetDetails {...budget} />}
      <p class="muted small">
        An objective allows some downtime: its error budget. When that burns fast, Ouro alerts the tenant's receivers,
        and whoever has turned on “Tell me” on <a href={pageUrl("")}>Home</a>.
      </p>
    </section>
  );
}

/** The alert links to this page. Its description is left out: those numbers can be older than the ones around it. */
function AlertNotice({ application }: { application: string }) {
  const { data: alerts = [] } = useData((signal) => fetchList("alerts", signal), []);
  const all = alerts.filter((alert) => alert.labels.service_name === application && isBuiltIn(alert));
  const own = all.find(({ labels }) => labels.alertname === BURN_ALERT) ?? all[0];
  if (!own) return null;
  return (
    <p class="notice error">
      <span class="grow">
        An alert has been firing since {formatTime(Date.parse(own.startsAt) / 1000)}: {own.annotations.summary}.
      </span>
      <a href={pageUrl("alerts", { search: `service_name=${application}` })}>Show the alert</a>
    </p>
  );
}

export function BudgetBadge({ remaining, is_unknown_name }: ErrorBudget) {
  if (is_unknown_name) return <span class="badge warning">unknown name</span>;
  return <span class={`badge ${budgetTone(remaining)}`}>{describeBudget({ remaining })}</span>;
}

function budgetTone(remaining: number | null): string {
  if (remaining === null) return "";
  if (remaining <= 0) return "error";
  return remaining < LOW_BUDGET ? "warning" : "ok";
}

function BudgetDetails(budget: ErrorBudget) {
  const { availability, coverage, spent_seconds, allowed_seconds, is_incomplete } = budget;
  if (budget.is_unknown_name) {
    return (
      <p>
        No service has had this name in these days, so the objective watches nothing. If it was renamed,{" "}
        <a href={pageUrl("services")}>declare a service</a> with this name, or remove the objective.
      </p>
    );
  }
  if (availability === null) return <p>These days have no data on its availability.</p>;
  return (
    <p>
      It was available {formatAvailability(availability)} of the time, and has lost {formatDuration(spent_seconds)} of
      the {formatDuration(allowed_seconds)} allowed.{" "}
      {coverage < 0.99 && `Only the ${formatPercent(coverage)} of the time that has data earns a budget.`}{" "}
      {is_incomplete && "Some of these days are incomplete."}
    </p>
  );
}

interface ObjectiveFormProps {
  initial: Objective;
  save: (objective: Objective) => Promise<void>;
  onDone: () => void;
}

function ObjectiveForm({ initial, save, onDone }: ObjectiveFormProps) {
  const [percent, setPercent] = useState(String(initial.percent));
  const [days, setDays] = useState(String(initial.days));
  const objective = { percent: Number(percent), days: Number(days) };
  const allowedSeconds = (1 - objective.percent / 100) * objective.days * 86_400;
  return (
    <ActionForm label="Save objective" action={() => save(objective)} onDone={onDone}>
      <label class="field">
        Availability in percent
        <input
          type="number"
          required
          min={90}
          max={99.999}
          step="any"
          value={percent}
          onInput={(event) => setPercent(event.currentTarget.value)}
        />
      </label>
      <label class="field">
        Days
        <input
          type="number"
          required
          min={1}
          max={90}
          value={days}
          onInput={(event) => setDays(event.currentTarget.value)}
        />
      </label>
      {allowedSeconds > 0 && <p class="muted">This allows {formatDuration(allowedSeconds)} of downtime.</p>}
    </ActionForm>
  );
}

// A rule and its alerts, with all their labels in sight.

import { ExactStatus } from "../counts/ExactStatus";
import { TotalLinks } from "../counts/TotalLinks";
import { plural } from "../format/number";
import { formatDuration } from "../format/time";
import { useOutline } from "../logs/outline";
import { pageUrl, setParams, useParams } from "../shell/router";
import { AlertRow } from "./AlertRow";
import { mayBeFromForm } from "./form/storage";
import { GroupButtons } from "./GroupEditor";
import { RECEIVER_LABEL } from "./notifications/config";
import { type DeliveryState, isMissing } from "./notifications/delivery";
import { RuleGraph } from "./RuleGraph";
import { linesQuery, type ListedRule, STATUS_TONES } from "./rules";

const MAX_ALERTS_WHEN_CLOSED = 5;
/** The name of an alert from the form is unique. Those of other rules can differ only in their severity. */
const FORM_LABELS = ["severity", RECEIVER_LABEL];

export function RuleRow({ rule, delivery }: { rule: ListedRule; delivery: DeliveryState }) {
  const isOpen = useParams().get("rule") === rule.id;
  const alerts = isOpen ? rule.alerts : rule.alerts.slice(0, MAX_ALERTS_WHEN_CLOSED);
  const hidden = rule.alerts.length - alerts.length;
  const receiver = rule.labels?.[RECEIVER_LABEL];
  const lacksReceiver = receiver !== undefined && isMissing(receiver, delivery);
  const logql = rule.signal === "logs" && alerts.length > 0 ? rule.query : "";
  const outlined = useOutline(logql, rule.lastEvaluation);
  const toggle = () => setParams({ rule: isOpen ? null : rule.id }, { replace: true });

  return (
    <li class="rule">
      <button class="disclosure" aria-expanded={isOpen} onClick={toggle}>
        <span class={`badge ${STATUS_TONES[rule.status]}`}>{rule.status}</span>
        <strong class="truncate">{rule.name}</strong>
        <code class="muted truncate">{rule.query}</code>
        <span class="muted small truncate">{receiver && !lacksReceiver ? `tells ${receiver}` : rule.group.name}</span>
      </button>
      <div class="rule-detail">
        {rule.lastError && <p class="notice error">{rule.lastError}</p>}
        {lacksReceiver && (
          <p class="notice warning">There is no receiver “{receiver}”. Its alerts go where those that name none go.</p>
        )}
        {rule.exact && <ExactStatus {...rule.exact} />}
        {alerts.map((alert) => (
          <AlertRow
            key={JSON.stringify(alert.labels)}
            query={outlined?.text === logql ? linesQuery(rule, alert.labels, outlined.outline?.log_queries[0]) : null}
            alert={alert}
            changeableLabels={mayBeFromForm(rule.group) ? FORM_LABELS : []}
            delivery={delivery}
            isOpen={isOpen}
          />
        ))}
        {hidden > 0 && (
          <p>
            <button class="small" onClick={toggle}>
              Show {plural(hidden, "more alert")}
            </button>
          </p>
        )}
        {isOpen && <RuleDefinition rule={rule} />}
        {isOpen && rule.exact && <TotalLinks name={rule.name} labels={rule.labels} interval={rule.group.interval} />}
        {isOpen && !rule.exact && <RuleGraph rule={rule} />}
      </div>
    </li>
  );
}

function RuleDefinition({ rule }: { rule: ListedRule }) {
  const { query, group, duration, signal = "metrics" } = rule;
  const origins = { file: "the file", shipped: "Ouro's rule set", mimir: "the namespace", loki: "the Loki namespace" };
  return (
    <>
      <pre class="code-block">{query}</pre>
      <div class="row">
        <p class="muted small alert-labels">
          From {origins[group.source ?? "file"]} {group.file}; {rule.exact ? "one sample" : "evaluated"} every{" "}
          {formatDuration(group.interval)}
          {duration ? `; fires after ${formatDuration(duration)}` : ""}.{" "}
          <a href={pageUrl(signal, { query })}>Open in {signal === "logs" ? "Logs" : "Metrics"}</a>
        </p>
        <GroupButtons group={group} />
      </div>
    </>
  );
}

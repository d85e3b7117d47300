// The rules that match the filters in the URL, and the controls of these filters.

import { Choice } from "../components/Choice";
import { FilterInput, useFilter } from "../components/FilterInput";
import { Empty } from "../components/Status";
import { pageUrl, setParams, useParams } from "../shell/router";
import { useSession } from "../shell/session";
import { useBuiltInAlerts } from "./BuiltInAlertList";
import type { DeliveryState } from "./notifications/delivery";
import { RuleRow } from "./RuleRow";
import { type ListedRule, searchText } from "./rules";

function useRuleFilters(rules: ListedRule[]) {
  const matchesFilter = useFilter();
  const matching = rules.filter((rule) => matchesFilter(searchText(rule)));
  return {
    chosen: useParams().get("state") ?? "all",
    withStatus: (status: string) => matching.filter((rule) => status === "all" || rule.status === status),
  };
}

export function RuleFilters({ rules, delivery }: { rules: ListedRule[]; delivery: DeliveryState }) {
  const { chosen, withStatus } = useRuleFilters(rules);
  const builtIn = useBuiltInAlerts(delivery).length;
  const count = (status: string) => withStatus(status).length + (status === "all" || status === "firing" ? builtIn : 0);
  const statuses = new Set(["all", ...(builtIn > 0 ? ["firing"] : []), ...rules.map(({ status }) => status)]);
  const options = Object.fromEntries([...statuses].map((status) => [status, `${status} ${count(status)}`]));
  return (
    <>
      <FilterInput label="Filter by name or label" />
      <Choice label="State" options={options} value={chosen} onChange={(state) => setParams({ state })} />
    </>
  );
}

export function RuleList({ rules, delivery }: { rules: ListedRule[]; delivery: DeliveryState }) {
  const { chosen, withStatus } = useRuleFilters(rules);
  const shown = withStatus(chosen);
  if (rules.length === 0) return <NoRules />;
  if (shown.length === 0)
    return (
      <Empty title="No rule matches">
        <a href={pageUrl("alerts")}>Show all</a>
      </Empty>
    );
  return (
    <ul class="card rules">
      {shown.map((rule) => (
        <RuleRow key={rule.id} rule={rule} delivery={delivery} />
      ))}
    </ul>
  );
}

function NoRules() {
  return (
    <Empty title="This tenant has no rules">
      <p>
        A rule raises an alert from logs or metrics.{" "}
        {useSession().canEdit
          ? "Click “New alert”, or “Alert on this” on a query or a panel."
          : "Ask someone who manages this tenant for the right to edit."}
      </p>
      <p>
        An administrator can turn on rules for services and Kubernetes with <code>limits.rules.shipped</code>.
      </p>
    </Empty>
  );
}

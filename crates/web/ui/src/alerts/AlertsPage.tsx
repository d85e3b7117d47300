// The tenant's alerts and rules, its outages, its silences, and who is notified.

import "./alerts.css";
import { getJson } from "../api/http";
import { useData } from "../api/useData";
import { Choice } from "../components/Choice";
import { Loaded, Warnings } from "../components/Status";
import { setParams, useParams } from "../shell/router";
import { useSession } from "../shell/session";
import { useTimeRange } from "../shell/timeRange";
import { BuiltInAlertList } from "./BuiltInAlertList";
import { openQueryAlert } from "./form/dialogs";
import { AddGroupButton } from "./GroupEditor";
import { ConfigButton } from "./notifications/ConfigEditor";
import { useDelivery } from "./notifications/delivery";
import { DeliveryNotices } from "./notifications/DeliveryNotices";
import { AddReceiverButton } from "./notifications/ReceiverForm";
import { ReceiverList } from "./notifications/ReceiverList";
import { OutageList } from "./OutageList";
import { RuleFilters, RuleList } from "./RuleList";
import { listRules } from "./rules";
import { SilenceButton } from "./silences/SilenceForm";
import { SilenceList } from "./silences/SilenceList";
import { NEEDS_EDIT } from "./subscriptions/subscriptions";
import { SubscriptionSection } from "./subscriptions/SubscriptionSection";

export function AlertsPage() {
  const state = useData((signal) => getJson("prometheus/api/v1/rules", { signal }), [useTimeRange()]);
  const delivery = useDelivery();
  const { canEdit } = useSession();
  const chosen = useParams().get("view");
  const view = chosen === "outages" || chosen === "silences" || chosen === "notifications" ? chosen : "rules";
  const rules = listRules(state.data?.data.groups ?? []);
  const activeSilences = delivery.silences.data?.filter(({ status }) => status.state === "active").length;
  const views = {
    rules: "Rules",
    outages: "Outages",
    silences: `Silences ${activeSilences || ""}`,
    notifications: "Notifications",
  };

  return (
    <>
      <div class="row">
        <h1>Alerts</h1>
        <div class="alerts-views">
          <Choice label="View" options={views} value={view} onChange={(next) => setParams({ view: next })} />
        </div>
        {view === "rules" && rules.length > 0 && <RuleFilters rules={rules} delivery={delivery} />}
        {view === "rules" && <AddGroupButton />}
        {view === "rules" && <NewAlertButton />}
        {view === "silences" && <SilenceButton label="New silence" labels={{}} />}
        {view === "notifications" && <ConfigButton />}
        {view === "notifications" && <AddReceiverButton class="primary" />}
      </div>
      {view === "rules" && (
        <>
          <Warnings warnings={state.data?.warnings} />
          {rules.some((rule) => rule.state) && <DeliveryNotices delivery={delivery} />}
          <BuiltInAlertList delivery={delivery} />
          <Loaded state={state}>{() => <RuleList rules={rules} delivery={delivery} />}</Loaded>
        </>
      )}
      {view === "outages" && <OutageList />}
      {view === "silences" && <SilenceList delivery={delivery} />}
      {view === "notifications" && (canEdit ? <SubscriptionSection /> : <p class="muted">{NEEDS_EDIT}</p>)}
      {view === "notifications" && <h2>When a rule fires</h2>}
      {view === "notifications" && <ReceiverList delivery={delivery} />}
    </>
  );
}

function NewAlertButton() {
  if (!useSession().canEdit) return null;
  const open = () =>
    openQueryAlert({ language: "logql", query: '{service_name=~".+"} | classify | line_level="error"' });
  return (
    <button type="button" class="primary" aria-haspopup="dialog" onClick={open}>
      New alert
    </button>
  );
}

// The dialogs that make an alert: of a query, of an application, or from nothing.

import { useState } from "preact/hooks";
import { useData } from "../../api/useData";
import { Choice } from "../../components/Choice";
import { Loaded } from "../../components/Status";
import { outlineIfAvailable } from "../../logs/outline";
import { pageUrl, route } from "../../shell/router";
import { openManageDialog } from "../ManageDialog";
import { TestButton } from "../notifications/TestButton";
import { AlertForm } from "./AlertForm";
import { type AlertedApplication, chooseOffer, loadOffers } from "./applicationAlerts";
import { type AlertDraft, type AlertedQuery, logqlOf, newDraft } from "./draft";
import { suggestAbovePeak } from "./history";
import { ruleIdOf } from "./storage";

export async function openQueryAlert(alerted: AlertedQuery): Promise<void> {
  const outline = await outlineIfAvailable(logqlOf(alerted));
  // Without an outline, the query may end in a label filter, which must not become the condition.
  const draft = newDraft(alerted, logqlOf(alerted) !== "" && !outline?.is_metric);
  const suggest = draft.threshold ? undefined : suggestAbovePeak;
  openManageDialog({
    title: "New alert",
    isWide: true,
    children: (onDone) => <AlertForm draft={draft} suggest={suggest} onSaved={confirmAfter(onDone)} />,
  });
}

export function openApplicationAlert(application: AlertedApplication): void {
  openManageDialog({
    title: `New alert for ${application.name}`,
    isWide: true,
    children: (onDone) => <ApplicationAlertForm application={application} onSaved={confirmAfter(onDone)} />,
  });
}

function ApplicationAlertForm(props: { application: AlertedApplication; onSaved: (draft: AlertDraft) => void }) {
  const state = useData((signal) => loadOffers(props.application, signal), []);
  const [chosen, setChosen] = useState<string>();
  const titles = Object.keys(state.data ?? {});
  const title = chosen ?? chooseOffer(titles, props.application.finding);
  const options = Object.fromEntries(titles.map((text) => [text, text]));
  return (
    <Loaded state={state}>
      {(offers) => (
        <>
          <div class="alert-offers">
            <Choice label="Alert on" options={options} value={title} onChange={setChosen} />
          </div>
          <AlertForm key={title} {...offers[title]} onSaved={props.onSaved} />
        </>
      )}
    </Loaded>
  );
}

/** On the Alerts page, the list shows that the alert is saved. */
const confirmAfter = (onDone: () => void) => (draft: AlertDraft) => {
  onDone();
  if (route.value.page === "alerts") return;
  openManageDialog({ title: "The alert is saved", children: () => <SavedAlert {...draft} /> });
};

function SavedAlert({ name, receiver }: AlertDraft) {
  return (
    <>
      <p>
        Ouro checks “{name.trim()}” every minute{receiver && `, and tells ${receiver} when it fires`}.
      </p>
      <div class="row">
        <a class="button" href={pageUrl("alerts", { search: name.trim(), rule: ruleIdOf(name.trim()) })}>
          Show the alert
        </a>
        {receiver && <TestButton request={() => ({ receiver })} />}
      </div>
    </>
  );
}

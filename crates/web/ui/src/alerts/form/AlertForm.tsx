// The form of an alert: its condition with a preview, its name, and who is told.

import { useState } from "preact/hooks";
import { useData } from "../../api/useData";
import { ActionForm } from "../../components/ActionForm";
import { Choice } from "../../components/Choice";
import { Loaded, Loading } from "../../components/Status";
import { useOutline } from "../../logs/outline";
import { useSession } from "../../shell/session";
import { AlertPreview } from "./AlertPreview";
import type { AlertOffer } from "./applicationAlerts";
import { ConditionFields, QueryFields } from "./ConditionFields";
import { type AlertDraft, logqlOf, valueQuery, withOutline } from "./draft";
import { lastDay, loadHistory } from "./history";
import { ReceiverChoice } from "./ReceiverChoice";
import { SilenceWarning } from "./SilenceWarning";
import { saveAlert, type StoredAlert } from "./storage";

const SEVERITIES = ["critical", "warning", "info"];
const PREVIEW_DAYS = { 1: "Last day", 7: "Last week" };

interface AlertFormProps extends AlertOffer {
  /** The alert that is edited. */
  stored?: StoredAlert;
  onSaved: (draft: AlertDraft) => void;
}

export function AlertForm({ draft: initial, suggest, note, stored, onSaved }: AlertFormProps) {
  const { tenant } = useSession();
  const [edits, setEdits] = useState<Partial<AlertDraft>>({});
  const [days, setDays] = useState("1");
  const typed = { ...initial, ...edits };
  const outlined = useOutline(logqlOf(typed));
  const history = useData(
    async (signal) => loadHistory(await withOutline(typed), Number(days), signal),
    [typed.query, typed.language, typed.window, days],
  );
  const outline = outlined?.text === logqlOf(typed) ? outlined.outline : undefined;
  const loaded = history.data?.query === valueQuery({ ...typed, outline }) ? history.data : undefined;
  const draft = { ...initial, ...(loaded && suggest?.(lastDay(loaded))), ...edits, outline };
  const change = (fields: Partial<AlertDraft>) => setEdits((before) => ({ ...before, ...fields }));

  async function save() {
    await saveAlert(draft, tenant, stored);
    onSaved(draft);
  }

  return (
    <ActionForm class="stack alert-form" label="Save alert" action={save}>
      <QueryFields draft={draft} isOpen={!initial.subject} onChange={change} />
      <ConditionFields draft={draft} isLines={outlined?.outline?.is_metric === false} onChange={change} />
      {note && draft.query === initial.query && <p class="muted small">{note}</p>}
      <section class="card stack alert-preview" aria-label="Preview" aria-busy={history.isLoading}>
        <div class="alert-preview-days">
          <Choice label="Time of the preview" options={PREVIEW_DAYS} value={days} onChange={setDays} />
        </div>
        {history.isLoading ? (
          <Loading />
        ) : (
          <Loaded state={history}>{(data) => <AlertPreview history={data} draft={draft} />}</Loaded>
        )}
      </section>
      <div class="alert-fields">
        <label class="field grow">
          Name
          <input
            required
            pattern=".*\S.*"
            maxLength={200}
            autocomplete="off"
            value={draft.name}
            onInput={(event) => change({ name: event.currentTarget.value })}
          />
        </label>
        <label class="field">
          Severity
          <select value={draft.severity} onChange={(event) => change({ severity: event.currentTarget.value })}>
            {[...new Set([...SEVERITIES, initial.severity])].map((severity) => (
              <option key={severity}>{severity}</option>
            ))}
          </select>
        </label>
        <ReceiverChoice value={draft.receiver} onChange={(receiver) => change({ receiver })} />
      </div>
      {stored && <SilenceWarning saved={initial} edited={draft} />}
    </ActionForm>
  );
}

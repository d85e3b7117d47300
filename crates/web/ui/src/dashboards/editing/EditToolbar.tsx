// The buttons above a dashboard that is being edited, and the dialogs that they open.

import { useLayoutEffect, useRef } from "preact/hooks";
import { ActionForm, TitleField } from "../../components/ActionForm";
import { DialogButton } from "../DialogButton";
import type { DashboardJson } from "../model/grafana";
import type { ResolvedDashboard } from "../useResolvedDashboard";
import { addRow } from "./arrange";
import type { DashboardDraft } from "./draft";
import { newPanel } from "./panelChanges";
import { PanelEditor } from "./PanelEditor";
import { SaveButton } from "./SaveButton";
import { SettingsForm } from "./SettingsForm";
import { confirmDiscard, useLeaveWarning } from "./useLeaveWarning";
import { VariableEditor } from "./VariableEditor";

interface EditToolbarProps {
  id: string;
  draft: DashboardDraft;
  resolved?: ResolvedDashboard;
  /** Gets the dashboard that is saved now. */
  onDone: (saved: DashboardJson, notice?: string) => void;
}

export function EditToolbar({ id, draft, resolved, onDone }: EditToolbarProps) {
  const { json, earlier, later, openPanel } = draft.value;
  const firstButton = useRef<HTMLButtonElement>(null);
  const hasOpenChanges = useRef(false);
  useLeaveWarning(() => draft.hasChanges || hasOpenChanges.current, ["tenant", "owner", "id", "saved"]);
  useUndoKeys(draft);
  useLayoutEffect(() => firstButton.current!.focus({ preventScroll: true }), []);

  return (
    <div class="row">
      <button ref={firstButton} type="button" onClick={() => draft.open(newPanel(json))}>
        Add panel
      </button>
      <DialogButton label="Add row" title="Add a row">
        {(close) => (
          <ActionForm label="Add" action={({ title }) => draft.edit((old) => addRow(old, title.trim()))} onDone={close}>
            <TitleField />
          </ActionForm>
        )}
      </DialogButton>
      <VariableEditor draft={draft} hasOpenChanges={hasOpenChanges} />
      <DialogButton label="Settings" title="Settings of the dashboard">
        {(close) => <SettingsForm draft={draft} resolved={resolved} onDone={close} />}
      </DialogButton>
      <span class="segmented">
        <button type="button" disabled={!earlier.length} onClick={() => draft.undo()}>
          Undo
        </button>
        <button type="button" disabled={!later.length} onClick={() => draft.redo()}>
          Redo
        </button>
      </span>
      <button type="button" onClick={() => (!draft.hasChanges || confirmDiscard()) && onDone(draft.base)}>
        Cancel
      </button>
      <SaveButton id={id} draft={draft} onDone={onDone} />
      <p id="dash-handle-help" hidden>
        Drag it, or press the arrow keys.
      </p>
      {openPanel && resolved && (
        <PanelEditor draft={draft} initial={openPanel} resolved={resolved} hasOpenChanges={hasOpenChanges} />
      )}
    </div>
  );
}

/** Text fields and dialogs keep these keys for themselves. */
function useUndoKeys(draft: DashboardDraft): void {
  useLayoutEffect(() => {
    function handle(event: KeyboardEvent) {
      if (!(event.ctrlKey || event.metaKey) || event.key.toLowerCase() !== "z") return;
      if (document.querySelector("dialog[open], input:focus, textarea:focus")) return;
      event.preventDefault();
      if (event.shiftKey) draft.redo();
      else draft.undo();
    }
    addEventListener("keydown", handle);
    return () => removeEventListener("keydown", handle);
  }, [draft]);
}

// The dialog that edits one panel, with a preview that follows each change.

import { useContext, useMemo, useState } from "preact/hooks";
import { Dialog } from "../../components/Dialog";
import type { DashboardJson, PanelJson } from "../model/grafana";
import { layOut } from "../model/layout";
import { normalizeDashboard } from "../model/normalize";
import { PanelCard } from "../panels/PanelCard";
import { PanelHostContext } from "../panels/props";
import type { ResolvedDashboard } from "../useResolvedDashboard";
import { scopeOf } from "../variables/resolve";
import type { DashboardDraft } from "./draft";
import { TextField } from "./fields";
import { followQueries, isNewPanel } from "./followQueries";
import { isEqual, setPath } from "./json";
import { applyPanel } from "./panelChanges";
import { PanelOptions } from "./PanelOptions";
import { PresetChoice } from "./PresetChoice";
import { QueryList } from "./QueryList";
import { sortThresholds } from "./ThresholdList";
import { useSettled } from "./useSettled";

export type PanelUpdate = (change: (panel: PanelJson) => PanelJson) => void;

interface PanelEditorProps {
  draft: DashboardDraft;
  initial: PanelJson;
  resolved: ResolvedDashboard;
  /** Tells the page whether leaving it would lose something here. */
  hasOpenChanges: { current: boolean };
}

export function PanelEditor({ draft, initial, resolved, hasOpenChanges }: PanelEditorProps) {
  const { json } = draft.value;
  const [panel, setPanel] = useState(initial);
  const hasChanges = !isEqual(panel, initial);
  const shown = normalizeAlone(json, panel)[0].panels[0];
  const isNew = isNewPanel(initial);
  const update: PanelUpdate = (change) => setPanel((old) => followQueries(json, old, change(old)));
  hasOpenChanges.current = hasChanges;

  function close() {
    hasOpenChanges.current = false;
    draft.open(undefined);
  }

  function apply() {
    if (hasChanges || isNew) draft.edit((old) => applyPanel(old, sortThresholds(panel)), isNew ? panel.id : undefined);
    close();
  }

  return (
    <Dialog title={isNew ? "Add a panel" : "Edit the panel"} isWide hasUnsavedChanges={hasChanges} onClose={close}>
      <div class="dash-editor">
        <PanelOptions json={json} panel={panel} shown={shown} update={update} />
        <div class="stack">
          {isNew && <PresetChoice json={json} range={resolved.range} update={update} />}
          <Preview json={json} panel={panel} resolved={resolved} />
          {shown.type === "text" ? (
            <TextField
              label="Markdown"
              rows={8}
              isCode
              value={panel.options?.content ?? shown.options?.content}
              onChange={(text) => setPanel((old) => setPath(old, "options.content", text))}
            />
          ) : (
            <QueryList json={json} panel={panel} update={update} />
          )}
        </div>
      </div>
      <div class="row dash-dialog-actions">
        <button type="button" onClick={close}>
          Discard
        </button>
        <button type="button" class="primary" onClick={apply}>
          Apply
        </button>
      </div>
    </Dialog>
  );
}

const normalizeAlone = (json: DashboardJson, panel: PanelJson) =>
  normalizeDashboard({ templating: json.templating, __inputs: json["__inputs"], panels: [panel] }).sections;

function Preview({ json, panel, resolved }: { json: DashboardJson; panel: PanelJson; resolved: ResolvedDashboard }) {
  const { range, variables } = resolved;
  const host = useContext(PanelHostContext);
  const targets = useSettled(panel.targets);
  const placed = useMemo(
    () =>
      layOut(normalizeAlone(json, { ...sortThresholds(panel), targets }), scopeOf(variables, range), true)[0].panels[0],
    [panel, targets, resolved],
  );
  return (
    <section class="dash-preview" aria-label="Preview">
      <PanelHostContext.Provider value={{ ...host, isPreview: true, tools: undefined }}>
        <PanelCard key={placed.type} panel={placed} range={range} />
      </PanelHostContext.Provider>
    </section>
  );
}

// One dashboard: its heading, its variables and its panels.

import { useMemo, useState } from "preact/hooks";
import { withParams } from "../api/params";
import { useData } from "../api/useData";
import { ActionForm } from "../components/ActionForm";
import { Empty, Loaded, Warnings } from "../components/Status";
import { pageUrl, route, setParams, useParams } from "../shell/router";
import { useSession } from "../shell/session";
import { resolveRange } from "../shell/timeRange";
import { DashboardActions } from "./DashboardActions";
import { runQuery } from "./data/load";
import { planPanel } from "./data/plan";
import { withPanelIds, type DashboardEdit } from "./model/edit";
import type { DashboardJson } from "./model/grafana";
import { lookUp } from "./model/scalars";
import { PanelGrid } from "./panels/PanelGrid";
import { PanelHostContext, type PanelHost } from "./panels/props";
import { SHIPPED } from "./shipped/all";
import { readDashboard, updateDashboard } from "./storage";
import { useResolvedDashboard, type ResolvedDashboard } from "./useResolvedDashboard";
import { VariableBar, variableParam } from "./variables/VariableBar";

export function DashboardView({ id }: { id: string }) {
  const stored = useData((signal) => openDashboard(id, signal), []);
  return (
    <>
      {stored.error && <Heading title={id} />}
      <Loaded state={stored}>{(json) => <StoredDashboard id={id} initial={json} />}</Loaded>
    </>
  );
}

/** The saved range applies unless the URL has one. */
async function openDashboard(id: string, signal: AbortSignal): Promise<DashboardJson> {
  const json = lookUp(SHIPPED, id) ?? (await readDashboard(id, signal));
  const { from, to, isFallback } = resolveRange(String(json.time?.from), String(json.time?.to));
  if (!isFallback && !["from", "to"].some((name) => route.value.params.has(name)))
    setParams({ from, to }, { replace: true });
  return json;
}

function Heading({ title }: { title?: string }) {
  return (
    <h1 class="dash-heading">
      <a href={pageUrl("dashboards")}>Dashboards</a> <span class="muted">/</span> {title}
    </h1>
  );
}

function StoredDashboard({ id, initial }: { id: string; initial: DashboardJson }) {
  const [saved, setSaved] = useState(initial);
  /** The unsaved edits while panels are being arranged. */
  const [edits, setEdits] = useState<DashboardEdit[]>();
  const applyEdits: DashboardEdit = (base) => (edits ?? []).reduce((result, edit) => edit(result), base);
  const json = useMemo(() => applyEdits(saved), [saved, edits]);
  const resolved = useResolvedDashboard(json);

  async function save(edit: DashboardEdit) {
    setSaved(await updateDashboard(id, edit));
    setEdits(undefined);
  }

  return (
    <>
      <div class="row">
        <Heading title={json.title} />
        {edits ? (
          <ActionForm class="row" label="Save" action={() => save(applyEdits)}>
            <button type="button" onClick={() => setEdits(undefined)}>
              Cancel
            </button>
          </ActionForm>
        ) : (
          <DashboardActions
            id={id}
            json={json}
            resolved={resolved.data}
            onSave={save}
            onArrange={() => setEdits([withPanelIds])}
          />
        )}
      </div>
      <Loaded state={resolved}>
        {(dashboard) => (
          <DashboardContent
            dashboard={dashboard}
            uid={json.uid}
            edit={edits && ((edit) => setEdits([...edits, edit]))}
          />
        )}
      </Loaded>
    </>
  );
}

function DashboardContent({
  dashboard,
  uid,
  edit,
}: {
  dashboard: ResolvedDashboard;
  uid?: string;
  edit: PanelHost["edit"];
}) {
  const { range, variables, sections } = dashboard;
  const { grafana_url } = useSession();
  const toggled = useParams().getAll("row");
  const logs = sections.flatMap(({ panels }) => panels).find(({ type }) => type === "logs");
  const host: PanelHost = {
    run: runQuery,
    grafanaUrl: grafana_url && uid ? grafanaUrlOf(grafana_url, uid, dashboard) : undefined,
    changesQuery: logs && planPanel(logs, range).queries[0]?.query,
    edit,
  };
  return (
    <PanelHostContext.Provider value={host}>
      <VariableBar variables={variables} />
      <Warnings warnings={variables.flatMap(({ json, error }) => (error ? `Variable ${json.name}: ${error}` : []))} />
      <PanelGrid
        sections={sections}
        range={range}
        toggled={toggled}
        onToggle={(row) => setParams({ row }, { replace: true })}
      />
      {!sections.length && <Empty title="No panels">Pin a query in Logs or Metrics.</Empty>}
    </PanelHostContext.Provider>
  );
}

function grafanaUrlOf(base: string, uid: string, { range, variables }: ResolvedDashboard): string {
  const choices = Object.fromEntries(variables.map(({ json, chosen }) => [variableParam(json.name), chosen]));
  const params = withParams({ from: range.start * 1000, to: range.end * 1000, ...choices });
  return `${base.replace(/\/$/, "")}/d/${encodeURIComponent(uid)}?${params}`;
}

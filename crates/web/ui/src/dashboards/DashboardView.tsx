// One dashboard: its heading, its variables and its panels.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { withParams } from "../api/params";
import type { Session } from "../api/types";
import { useData } from "../api/useData";
import { useReleaseMarkers } from "../components/chart/useReleaseMarkers";
import { Empty, ErrorNotice, Loaded, Warnings } from "../components/Status";
import { FileBadge } from "../projects/FileBadge";
import { pageUrl, route, setParams, useParams } from "../shell/router";
import { useSession } from "../shell/session";
import { resolveRange, useTimeRange } from "../shell/timeRange";
import { DashboardActions } from "./DashboardActions";
import { runQuery } from "./data/load";
import { planPanel } from "./data/plan";
import { DialogButton } from "./DialogButton";
import type { DashboardJson } from "./model/grafana";
import { ignoredOfDashboard } from "./model/ignored";
import { lookUp } from "./model/scalars";
import { PanelGrid } from "./panels/PanelGrid";
import { PanelHostContext, type PanelHost } from "./panels/props";
import { SHIPPED } from "./shipped/all";
import { readDashboard } from "./storage";
import { ownerParams, ownerTenant, readsOnlyOwner, readTenants, savedTenants, useOwnerSession } from "./tenants";
import { loadEditor, useEditing } from "./useEditing";
import { useResolvedDashboard, type ResolvedDashboard } from "./useResolvedDashboard";
import { VariableBar, variableParam } from "./variables/VariableBar";

export function DashboardView({ id }: { id: string }) {
  const shipped = useParams().has("saved") ? undefined : lookUp(SHIPPED, id);
  const session = useSession();
  const stored = useData(async (signal) => {
    const json = shipped ?? (await readDashboard(id, { signal })).json;
    applySavedTenants(json, session);
    return applySavedRange(json);
  }, []);
  return (
    <>
      {stored.error && <Heading title={id} />}
      <Loaded state={stored}>
        {(json) => <StoredDashboard id={id} initial={json} isShipped={json === shipped} />}
      </Loaded>
    </>
  );
}

/** The saved range applies unless the URL has one. */
function applySavedRange(json: DashboardJson): DashboardJson {
  const { from, to, isFallback } = resolveRange(String(json.time?.from), String(json.time?.to));
  if (!isFallback && !["from", "to"].some((name) => route.value.params.has(name)))
    setParams({ from, to }, { replace: true });
  return json;
}

/** The saved tenants apply unless the URL has a choice of its own. */
function applySavedTenants(json: DashboardJson, session: Session): void {
  const { readable } = savedTenants(json, session);
  if (readable.length === 0 || route.value.params.has("owner") || !readsOnlyOwner()) return;
  setParams({ tenant: readable.join("|"), owner: ownerTenant() }, { replace: true });
}

function TenantNotes({ json, isShipped }: { json: DashboardJson; isShipped: boolean }) {
  const { refused } = savedTenants(json, useSession());
  return (
    <>
      {!readsOnlyOwner() && (
        <p class="muted small">
          Reads {readTenants().join(", ")}.{" "}
          {isShipped ? "Equal names in several tenants count together." : `Saved in ${ownerTenant()}.`}
        </p>
      )}
      {refused.length > 0 && (
        <Warnings warnings={[`The panels leave out ${refused.join(", ")}, which you may not read.`]} />
      )}
    </>
  );
}

function Heading({ title }: { title?: string }) {
  return (
    <h1 class="dash-heading">
      <a href={pageUrl("dashboards", ownerParams())}>Dashboards</a> <span class="muted">/</span> {title}
    </h1>
  );
}

function StoredDashboard({ id, initial, isShipped }: { id: string; initial: DashboardJson; isShipped: boolean }) {
  const canEdit = useOwnerSession().canEdit && !isShipped;
  const [saved, setSaved] = useState(initial);
  const [notice, setNotice] = useState<string>();
  const editButton = useRef<HTMLButtonElement>(null);
  const { session, error, start, stop } = useEditing(saved);
  const json = session?.draft.value.json ?? saved;
  const ignored = ignoredOfDashboard(json);
  const resolved = useResolvedDashboard(json, Boolean(session));
  const markers = useReleaseMarkers(
    useTimeRange(),
    resolved.data?.variables.flatMap(({ chosen }) => chosen),
  );
  const grafanaUrl = useGrafanaUrl(json.uid, resolved.data);

  useLayoutEffect(() => {
    if (!route.value.params.has("edit")) return;
    setParams({ edit: null }, { replace: true });
    if (canEdit) void start();
  }, []);

  function showSaved(next: DashboardJson, text?: string) {
    setSaved(next);
    setNotice(text);
    stop();
    requestAnimationFrame(() => editButton.current?.focus({ preventScroll: true }));
  }

  const host: PanelHost = {
    run: runQuery,
    markers,
    grafanaUrl,
    changesQuery: resolved.data && logsQueryOf(resolved.data),
    onEdit: canEdit
      ? (panelId) => start((draft, editor) => draft.open(editor.editablePanel(draft.value.json, panelId)))
      : undefined,
    tools: session && {
      ofPanel: (panel) => <session.editor.PanelTools draft={session.draft} panel={panel} />,
      ofRow: (index) => <session.editor.RowTools draft={session.draft} index={index} />,
    },
  };
  return (
    <PanelHostContext.Provider value={host}>
      <div class={session ? "row dash-editing" : "row"}>
        <Heading title={json.title} />
        {!isShipped && <FileBadge kind="dashboards" id={id} tenant={ownerTenant()} />}
        {session ? (
          <session.editor.EditToolbar id={id} draft={session.draft} resolved={resolved.data} onDone={showSaved} />
        ) : (
          <DashboardActions id={id} json={json} isShipped={isShipped} resolved={resolved.data}>
            <button ref={editButton} type="button" onClick={() => start()}>
              Edit
            </button>
            <VersionsButton
              id={id}
              onOpen={(version) => start((draft) => draft.replace(version))}
              onRestored={showSaved}
            />
          </DashboardActions>
        )}
      </div>
      <TenantNotes json={json} isShipped={isShipped} />
      {ignored.length > 0 && <p class="muted small">Ignored: {ignored.join(", ")}.</p>}
      {resolved.data?.variables.some((variable) => variable.json.filters?.length) && (
        <Warnings warnings={["This dashboard has ad hoc filters, which its panels do not apply."]} />
      )}
      {error && <ErrorNotice error={error} />}
      {notice && !session && (
        <p class="notice ok" role="status">
          {notice}
        </p>
      )}
      <Loaded state={resolved}>{(dashboard) => <DashboardContent dashboard={dashboard} />}</Loaded>
      {resolved.data?.sections.length === 0 && (
        <Empty title="No panels">
          {canEdit && `Choose ${session ? "" : "Edit and "}Add panel, or pin a query in Logs or Metrics.`}
        </Empty>
      )}
    </PanelHostContext.Provider>
  );
}

interface VersionsProps {
  id: string;
  onOpen: (json: DashboardJson) => void;
  onRestored: (json: DashboardJson, notice: string) => void;
}

function VersionsButton({ onRestored, ...props }: VersionsProps) {
  return (
    <DialogButton label="Versions" title="Versions">
      {(close) => (
        <LazyVersionList
          {...props}
          onRestored={(json, notice) => {
            close();
            onRestored(json, notice);
          }}
        />
      )}
    </DialogButton>
  );
}

function LazyVersionList(props: VersionsProps) {
  return <Loaded state={useData(loadEditor, [])}>{({ VersionList }) => <VersionList {...props} />}</Loaded>;
}

function DashboardContent({ dashboard: { range, variables, sections } }: { dashboard: ResolvedDashboard }) {
  const params = useParams();
  return (
    <>
      <VariableBar variables={variables} />
      <Warnings warnings={variables.flatMap(({ json, error }) => (error ? `Variable ${json.name}: ${error}` : []))} />
      <PanelGrid
        sections={sections}
        range={range}
        toggled={params.getAll("row")}
        onToggle={(row) => setParams({ row }, { replace: true })}
        viewed={params.get("viewPanel")}
        onView={(viewPanel) => setParams({ viewPanel })}
      />
    </>
  );
}

function logsQueryOf({ sections, range }: ResolvedDashboard): string | undefined {
  const logs = sections.flatMap(({ panels }) => panels).find(({ type }) => type === "logs");
  return logs && planPanel(logs, range).queries[0]?.query;
}

function useGrafanaUrl(uid: string | undefined, dashboard: ResolvedDashboard | undefined): string | undefined {
  const base = useSession().grafana_url;
  if (!base || !uid || !dashboard) return undefined;
  const { range, variables } = dashboard;
  const choices = Object.fromEntries(variables.map(({ json, chosen }) => [variableParam(json.name), chosen]));
  const params = withParams({ from: range.start * 1000, to: range.end * 1000, ...choices });
  return `${base.replace(/\/$/, "")}/d/${encodeURIComponent(uid)}?${params}`;
}

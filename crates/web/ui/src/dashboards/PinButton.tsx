// Adds a query to a dashboard, as a panel.

import { useState } from "preact/hooks";
import type { DashboardSummary } from "../api/types";
import { useData } from "../api/useData";
import { ActionForm, TitleField } from "../components/ActionForm";
import { Loaded } from "../components/Status";
import { pageUrl } from "../shell/router";
import { useSession } from "../shell/session";
import { DialogButton } from "./DialogButton";
import { emptyDashboard, pinPanel, type PinnedQuery } from "./model/edit";
import type { DashboardJson } from "./model/grafana";
import { createDashboard, listDashboards, savedParams, updateDashboard } from "./storage";

export function PinButton(pinned: PinnedQuery) {
  if (!useSession().canEdit || !pinned.query.trim()) return null;
  return (
    <DialogButton label="Pin" title="Pin to a dashboard">
      {() => <PinForm {...pinned} />}
    </DialogButton>
  );
}

const newestOf = (list: DashboardSummary[] = []) => list.toSorted((a, b) => b.updated - a.updated).at(0);

function PinForm(pinned: PinnedQuery) {
  const dashboards = useData(listDashboards, []);
  const [choice, setChoice] = useState<string>();
  const [pinnedTo, setPinnedTo] = useState<string>();
  const id = choice ?? newestOf(dashboards.data)?.id ?? "";

  async function pin({ title, name }: Record<string, string>) {
    const addPanel = (json: DashboardJson) => pinPanel(json, title.trim(), pinned);
    if (id) await updateDashboard(id, addPanel, `Pinned “${title.trim()}”`);
    setPinnedTo(id || (await createDashboard(addPanel(emptyDashboard(name.trim())))));
  }

  if (pinnedTo) {
    return (
      <p role="status">
        Pinned.{" "}
        <a href={pageUrl("dashboards", savedParams(pinnedTo))} ref={(link) => link?.focus()}>
          Open the dashboard
        </a>
      </p>
    );
  }
  return (
    <Loaded state={dashboards}>
      {(list) => (
        <ActionForm label="Pin" action={pin}>
          <TitleField label="Title of the panel" initial={pinned.query.replace(/\s+/g, " ").slice(0, 80)} />
          <label class="field">
            Dashboard
            <select value={id} onChange={(event) => setChoice(event.currentTarget.value)}>
              {list.map((dashboard) => (
                <option value={dashboard.id}>{dashboard.title}</option>
              ))}
              <option value="">New dashboard…</option>
            </select>
          </label>
          {!id && <TitleField label="Title of the new dashboard" name="name" initial="Pinned" />}
        </ActionForm>
      )}
    </Loaded>
  );
}

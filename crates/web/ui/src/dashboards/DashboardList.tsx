// The shipped dashboards, those of the tenant, and its public links.

import type { DashboardSummary } from "../api/types";
import { useData } from "../api/useData";
import { ActionForm, TitleField } from "../components/ActionForm";
import { Empty, Loaded } from "../components/Status";
import { formatAgo } from "../format/time";
import { FileBadge } from "../projects/FileBadge";
import { navigate, pageUrl, setParams } from "../shell/router";
import { useSession } from "../shell/session";
import { DialogButton } from "./DialogButton";
import { ImportForm } from "./ImportForm";
import { emptyDashboard } from "./model/edit";
import { LinkList } from "./sharing/LinkList";
import { SHIPPED } from "./shipped/all";
import { createDashboard, listDashboards, savedParams, SHIPPED_IDS } from "./storage";
import { ownerParams, ownerTenant, readTenants, useOwnerSession } from "./tenants";

export function DashboardList() {
  const { canManage, hasSeveralTenants, tenant, tenants, is_admin } = useSession();
  const { canEdit } = useOwnerSession();
  const saved = useData(listDashboards, []);
  const mayReadOuro = is_admin || tenants.some(({ name }) => name === "ouro");
  return (
    <>
      <div class="row">
        <h1 class="grow">Dashboards</h1>
        {canEdit && saved.data && (
          <DialogButton label="Import from Grafana" title="Import a dashboard">
            {() => <ImportForm existing={saved.data!} />}
          </DialogButton>
        )}
        {canEdit && <NewDashboardButton />}
      </div>
      <div class="dash-shipped">
        {SHIPPED_IDS.filter((id) => id !== "ouro" || mayReadOuro).map((id) => (
          <a
            class="card"
            href={pageUrl("dashboards", id === "ouro" ? { id, tenant: "ouro" } : { id, ...ownerParams() })}
          >
            <h2>{SHIPPED[id].title}</h2>
            <p class="muted">{SHIPPED[id].description}</p>
          </a>
        ))}
      </div>
      <h2>Saved in {hasSeveralTenants ? <OwnerPicker /> : tenant}</h2>
      <div class="card dash-list">
        <Loaded state={saved}>{(list) => <SavedDashboards list={list} />}</Loaded>
      </div>
      {canManage && <LinkList />}
    </>
  );
}

function OwnerPicker() {
  return (
    <select
      aria-label="Saved in"
      value={ownerTenant()}
      onChange={(event) => setParams({ owner: event.currentTarget.value })}
    >
      {readTenants().map((name) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}

function NewDashboardButton() {
  async function create({ title }: Record<string, string>) {
    const id = await createDashboard(emptyDashboard(title.trim()));
    navigate(pageUrl("dashboards", { id, ...ownerParams(), edit: 1 }));
  }
  return (
    <DialogButton class="primary" label="New dashboard" title="Create a dashboard">
      {() => (
        <ActionForm label="Create" action={create}>
          <TitleField />
        </ActionForm>
      )}
    </DialogButton>
  );
}

function SavedDashboards({ list }: { list: DashboardSummary[] }) {
  const { canEdit } = useOwnerSession();
  if (!list.length) {
    return (
      <Empty title="No saved dashboards">
        {canEdit
          ? "Create one, pin a query in Logs or Metrics, or import a dashboard from Grafana."
          : "Ask someone who manages this tenant for the right to edit."}
      </Empty>
    );
  }
  return (
    <table>
      <tbody>
        {list.map(({ id, title, updated }) => (
          <tr>
            <td>
              <a href={pageUrl("dashboards", { ...savedParams(id), ...ownerParams() })}>{title || id}</a>{" "}
              <FileBadge kind="dashboards" id={id} tenant={ownerTenant()} />
            </td>
            <td class="number muted">saved {formatAgo(updated)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

// The buttons above a dashboard. Readers can only export it.

import type { ComponentChildren } from "preact";
import { ActionForm, TitleField } from "../components/ActionForm";
import { saveFile } from "../logs/saveFile";
import { currentUrl, navigate, pageUrl, setParams } from "../shell/router";
import { DialogButton } from "./DialogButton";
import type { DashboardJson } from "./model/grafana";
import { ShareForm } from "./sharing/ShareForm";
import { createDashboard, deleteDashboard } from "./storage";
import { ownerParams, ownerTenant, readsOnlyOwner, useOwnerSession } from "./tenants";
import type { ResolvedDashboard } from "./useResolvedDashboard";

interface ActionsProps {
  id: string;
  json: DashboardJson;
  isShipped: boolean;
  resolved?: ResolvedDashboard;
  /** The first buttons of a saved dashboard, for those who may change it. */
  children: ComponentChildren;
}

export function DashboardActions({ id, json, isShipped, resolved, children }: ActionsProps) {
  const { canEdit, canManage } = useOwnerSession();
  return (
    <div class="row">
      {canEdit && (isShipped ? <SaveCopy json={json} /> : children)}
      <button type="button" onClick={() => saveFile(`${id}.json`, [JSON.stringify({ ...json, id: null }, null, 2)])}>
        Export
      </button>
      {canManage && resolved && (
        <DialogButton label="Share" title="Create a public link">
          {() =>
            readsOnlyOwner() ? (
              <ShareForm title={json.title ?? id} savedId={isShipped ? undefined : id} dashboard={resolved} />
            ) : (
              <OneTenantNote />
            )
          }
        </DialogButton>
      )}
      {canEdit && !isShipped && <DeleteButton id={id} title={json.title} />}
    </div>
  );
}

function OneTenantNote() {
  const owner = ownerTenant();
  return (
    <p>
      A public link reads only the tenant in which it is saved.{" "}
      <a href={currentUrl({ tenant: owner, owner })}>Show only {owner}</a>, and share that.
    </p>
  );
}

function SaveCopy({ json: { uid: _uid, ...json } }: { json: DashboardJson }) {
  const save = async ({ title }: Record<string, string>) =>
    setParams({ ...ownerParams(), id: await createDashboard({ ...json, title: title.trim() }) });
  return (
    <DialogButton label="Save a copy" title="Save a copy that you can change">
      {() => (
        <ActionForm label="Save" action={save}>
          <TitleField initial={`${json.title} (copy)`} />
          {!readsOnlyOwner() && <p class="muted">It is saved in {ownerTenant()}.</p>}
        </ActionForm>
      )}
    </DialogButton>
  );
}

function DeleteButton({ id, title }: { id: string; title?: string }) {
  const openList = () => navigate(pageUrl("dashboards", ownerParams()), { replace: true });
  return (
    <DialogButton label="Delete" title={`Delete “${title}”?`}>
      {() => (
        <ActionForm label="Delete" action={() => deleteDashboard(id)} onDone={openList}>
          <p>This deletes its versions and revokes its public links. It cannot be undone.</p>
        </ActionForm>
      )}
    </DialogButton>
  );
}

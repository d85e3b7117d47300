// The buttons above a dashboard. Readers can only export it.

import { ActionForm, TitleField } from "../components/ActionForm";
import { saveFile } from "../logs/saveFile";
import { navigate, pageUrl, setParams } from "../shell/router";
import { useSession } from "../shell/session";
import { DialogButton } from "./DialogButton";
import type { DashboardEdit } from "./model/edit";
import type { DashboardJson } from "./model/grafana";
import { ShareForm } from "./sharing/ShareForm";
import { SHIPPED } from "./shipped/all";
import { createDashboard, deleteDashboard } from "./storage";
import type { ResolvedDashboard } from "./useResolvedDashboard";

interface ActionsProps {
  id: string;
  json: DashboardJson;
  resolved?: ResolvedDashboard;
  onSave: (edit: DashboardEdit) => Promise<void>;
  onArrange: () => void;
}

export function DashboardActions(props: ActionsProps) {
  const { id, json, resolved } = props;
  const { canManage } = useSession();
  return (
    <div class="row">
      {canManage && (Object.hasOwn(SHIPPED, id) ? <SaveCopy json={json} /> : <EditButtons {...props} />)}
      <button type="button" onClick={() => saveFile(`${id}.json`, [JSON.stringify({ ...json, id: null }, null, 2)])}>
        Export
      </button>
      {canManage && resolved && (
        <DialogButton label="Share" title="Create a public link">
          {() => <ShareForm title={json.title ?? id} dashboard={resolved} />}
        </DialogButton>
      )}
    </div>
  );
}

function SaveCopy({ json }: { json: DashboardJson }) {
  const save = async ({ title }: Record<string, string>) =>
    setParams({ id: await createDashboard({ ...json, title: title.trim() }) });
  return (
    <DialogButton label="Save a copy" title="Save a copy that you can change">
      {() => (
        <ActionForm label="Save" action={save}>
          <TitleField initial={`${json.title} (copy)`} />
        </ActionForm>
      )}
    </DialogButton>
  );
}

function EditButtons({ id, json, onSave, onArrange }: ActionsProps) {
  const rename = ({ title }: Record<string, string>) => onSave((newest) => ({ ...newest, title: title.trim() }));
  const openList = () => navigate(pageUrl("dashboards"), { replace: true });
  return (
    <>
      <button type="button" onClick={onArrange}>
        Arrange
      </button>
      <DialogButton label="Rename" title="Rename the dashboard">
        {(close) => (
          <ActionForm label="Rename" action={rename} onDone={close}>
            <TitleField initial={json.title} />
          </ActionForm>
        )}
      </DialogButton>
      <DialogButton label="Delete" title={`Delete “${json.title}”?`}>
        {() => (
          <ActionForm label="Delete" action={() => deleteDashboard(id)} onDone={openList}>
            <p>This cannot be undone. Its public links keep working until they expire or you revoke them.</p>
          </ActionForm>
        )}
      </DialogButton>
    </>
  );
}

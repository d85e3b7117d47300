// Edits the tenant's own Alertmanager configuration. Its template files are kept as they are.

import { request } from "../../api/http";
import { useData } from "../../api/useData";
import { ActionForm } from "../../components/ActionForm";
import { Loaded } from "../../components/Status";
import { ManageButton, openManageDialog } from "../ManageDialog";
import { YamlField } from "../YamlField";
import { readConfig, writeConfig } from "./config";

const EXAMPLE = `route:
  receiver: team
  group_by: [alertname]
receivers:
  - name: team
    # Remove the # before what you need.
    #slack_configs:
    #  - api_url: https://chat.example/hooks/SECRET
    #email_configs:
    #  - to: team@example.org
    #    from: alerts@example.org
    #    smarthost: smtp.example.org:587
    #    auth_username: alerts
    #    auth_password: SECRET
    #pagerduty_configs:
    #  - routing_key: SECRET
    #webhook_configs:
    #  - url: https://example.org/alerts
`;

export function ConfigButton() {
  return (
    <ManageButton label="Edit as YAML" title="Notifications of this tenant" isWide>
      {(onDone) => <ConfigForms onDone={onDone} />}
    </ManageButton>
  );
}

async function save(version: string, text: string) {
  const warnings = await writeConfig({ version, text });
  if (warnings.length === 0) return;
  const notices = warnings.map((warning) => (
    <p key={warning} class="notice warning">
      {warning}
    </p>
  ));
  openManageDialog({ title: "Saved, with warnings", isWide: true, children: () => notices });
}

function ConfigForms({ onDone }: { onDone: () => void }) {
  const state = useData(readConfig, []);
  return (
    <Loaded state={state}>
      {({ version, text, config }) => (
        <>
          <ActionForm label="Save" action={({ yaml }) => save(version, yaml)} onDone={onDone}>
            <p class="muted">
              The format is that of <code>alertmanager.yml</code>. For this tenant, it replaces the routes and receivers
              of the installation. Everyone who manages the tenant can read the secrets in it.
            </p>
            <YamlField initial={text ?? EXAMPLE} />
          </ActionForm>
          {text !== null && (
            <details>
              <summary>Delete this configuration</summary>
              <ActionForm label="Delete" action={() => request("api/v1/alerts", { method: "DELETE" })} onDone={onDone}>
                <p>
                  This deletes its routes and receivers
                  {config && ` (${config.receivers.map(({ name }) => name).join(", ")})`}, and cannot be undone. Alerts
                  then go to the receivers of the installation, if it has any.
                </p>
              </ActionForm>
            </details>
          )}
        </>
      )}
    </Loaded>
  );
}

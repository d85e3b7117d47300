// Edits the tenant's own Alertmanager configuration. Its template files are kept as they are.

import { nullIfMissing, request, requestJson } from "../../api/http";
import { useData } from "../../api/useData";
import { ActionForm } from "../../components/ActionForm";
import { Loaded } from "../../components/Status";
import { ManageButton } from "../ManageDialog";
import { YamlField } from "../YamlField";

interface TenantConfig {
  alertmanager_config: string;
  template_files?: Record<string, string>;
}

const PATH = "api/v1/alerts";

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

const readConfig = (signal: AbortSignal) =>
  requestJson<TenantConfig>(PATH, { signal, headers: { Accept: "application/json" } }).catch(nullIfMissing);

export function ConfigButton(props: { class?: string }) {
  return (
    <ManageButton {...props} label="Configure" title="Notifications of this tenant" isWide>
      {(onDone) => <ConfigForms onDone={onDone} />}
    </ManageButton>
  );
}

function ConfigForms({ onDone }: { onDone: () => void }) {
  const state = useData(readConfig, []);
  const save = ({ yaml }: Record<string, string>) =>
    request(PATH, { method: "POST", body: { ...state.data, alertmanager_config: yaml } });
  return (
    <Loaded state={state}>
      {(stored) => (
        <>
          <ActionForm label="Save" action={save} onDone={onDone}>
            <p class="muted">
              The format is that of <code>alertmanager.yml</code>. For this tenant, it replaces the routes and receivers
              of the installation. Everyone who manages the tenant can read the secrets in it.
            </p>
            <YamlField initial={stored?.alertmanager_config ?? EXAMPLE} />
          </ActionForm>
          {stored && (
            <details>
              <summary>Delete this configuration</summary>
              <ActionForm label="Delete" action={() => request(PATH, { method: "DELETE" })} onDone={onDone}>
                <p>This cannot be undone. Alerts then go to the receivers of the installation, if it has any.</p>
              </ActionForm>
            </details>
          )}
        </>
      )}
    </Loaded>
  );
}

// The receivers of the tenant's alerts, with their last errors and the buttons that test and change them.

import type { AlertmanagerAlert, AlertmanagerReceiver, StoredConfig } from "../../api/types";
import { useData } from "../../api/useData";
import { ExternalLink } from "../../components/ExternalLink";
import { Empty, Loaded, Warnings } from "../../components/Status";
import { plural } from "../../format/number";
import { useSession } from "../../shell/session";
import { useTimeRange } from "../../shell/timeRange";
import { findDefault, findReceiver, readConfig } from "./config";
import { canNotify, type DeliveryState, isExternal, isRoutedTo } from "./delivery";
import { ReceiverButtons } from "./ReceiverForm";
import { TestButton } from "./TestButton";

const NO_DEFAULT_WARNING =
  "Alerts that name no receiver reach nobody, also those of error budgets. Edit a receiver to make it the default.";

export function ReceiverList({ delivery }: { delivery: DeliveryState }) {
  const { canManage } = useSession();
  const { data: stored } = useData(async (signal) => (canManage ? readConfig(signal) : undefined), [useTimeRange()]);
  const reachable = delivery.receivers.data ?? [];
  const lacksDefault = reachable.some(canNotify) && findDefault(stored?.config, reachable) === null;
  return (
    <>
      <ExternalNotice delivery={delivery} />
      <Warnings warnings={lacksDefault ? [NO_DEFAULT_WARNING] : []} />
      <Loaded state={delivery.receivers}>
        {(receivers) =>
          receivers.some(canNotify) ? (
            <ul class="card rules">
              {receivers.map((receiver) => (
                <ReceiverRow key={receiver.name} receiver={receiver} alerts={delivery.alerts.data} stored={stored} />
              ))}
            </ul>
          ) : (
            <Empty title="No receivers">Ouro can send alerts by e-mail, and to chats, pagers or a webhook.</Empty>
          )
        }
      </Loaded>
    </>
  );
}

interface ReceiverRowProps {
  receiver: AlertmanagerReceiver;
  alerts?: AlertmanagerAlert[];
  /** Only those who manage the tenant can read it. */
  stored?: StoredConfig;
}

function ReceiverRow({ receiver, alerts, stored }: ReceiverRowProps) {
  const { name, integrations, lastError } = receiver;
  const routed = alerts?.filter((alert) => isRoutedTo(alert, receiver));
  const isOwn = findReceiver(stored?.config ?? null, name) !== undefined;
  const isOfInstallation = stored?.text === null || (Boolean(stored?.config) && !isOwn);
  return (
    <li class="alerts-item stack">
      <div class="row">
        <strong>{name}</strong>
        {stored?.config?.route.receiver === name && <span class="badge">default</span>}
        {isOfInstallation && <span class="badge">of the installation</span>}
        <span class="receiver-kinds muted">{integrations.join(", ") || "notifies nobody"}</span>
        {routed && <span class="muted small">{plural(routed.length, "firing alert")}</span>}
        {stored && isOwn && canNotify(receiver) && <ReceiverButtons name={name} stored={stored} />}
        {canNotify(receiver) && !isExternal(receiver) && (
          <TestButton class="small" request={() => ({ receiver: name })} />
        )}
      </div>
      {lastError && <p class="notice error">The last notification failed: {lastError}</p>}
    </li>
  );
}

export function ExternalNotice({ delivery }: { delivery: DeliveryState }) {
  const { alertmanager_url } = useSession();
  if (!alertmanager_url && !delivery.receivers.data?.some(isExternal)) return null;
  return (
    <p class="muted">
      Alerts also go to an <ExternalLink href={alertmanager_url ?? ""}>external Alertmanager</ExternalLink>, which has
      its own silences and receivers. Those on this page do not affect it.
    </p>
  );
}

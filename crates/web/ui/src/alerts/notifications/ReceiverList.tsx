// The receivers of the tenant's alerts, and their last errors.

import { ExternalLink } from "../../components/ExternalLink";
import { Empty, Loaded } from "../../components/Status";
import { plural } from "../../format/number";
import { useSession } from "../../shell/session";
import type { Receiver, RoutedAlert } from "../alertmanager";
import { canNotify, type DeliveryState, isExternal, isRoutedTo } from "./delivery";

export function ReceiverList({ delivery }: { delivery: DeliveryState }) {
  return (
    <>
      <ExternalNotice delivery={delivery} />
      <Loaded state={delivery.receivers}>
        {(receivers) =>
          receivers.some(canNotify) ? (
            <ul class="card rules">
              {receivers.map((receiver) => (
                <ReceiverRow key={receiver.name} receiver={receiver} alerts={delivery.alerts.data} />
              ))}
            </ul>
          ) : (
            <Empty title="No receivers">Ouro can send alerts by e-mail, and to Slack, PagerDuty or a webhook.</Empty>
          )
        }
      </Loaded>
    </>
  );
}

function ReceiverRow({ receiver, alerts }: { receiver: Receiver; alerts?: RoutedAlert[] }) {
  const { name, integrations, lastError } = receiver;
  const routed = alerts?.filter((alert) => isRoutedTo(alert, receiver));
  return (
    <li class="alerts-item stack">
      <div class="row">
        <strong>{name}</strong>
        <span class="grow muted">{integrations.join(", ") || "notifies nobody"}</span>
        {routed && <span class="muted small">{plural(routed.length, "firing alert")}</span>}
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

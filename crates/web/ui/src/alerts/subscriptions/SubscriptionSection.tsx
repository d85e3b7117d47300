// The subscriptions on the Alerts page, with their failures.

import { useState } from "preact/hooks";
import { useData } from "../../api/useData";
import { ErrorNotice, Loaded, Warnings } from "../../components/Status";
import { formatTime } from "../../format/time";
import { FileBadge } from "../../projects/FileBadge";
import { useTimeRange } from "../../shell/timeRange";
import { EditButton } from "../ManageDialog";
import { CodeForm, openSubscriptionForm } from "./SubscriptionForm";
import { fetchSubscriptions, NOT_JUDGING, removeSubscription, type TitledSubscription } from "./subscriptions";

/** A file names its subscriptions, but anyone can give their own the same name. */
const DECLARED_ID_PREFIX = "file-";

export function SubscriptionSection() {
  const state = useData(fetchSubscriptions, [useTimeRange()]);
  const list = state.data;
  return (
    <section class="stack" aria-label="Subscriptions">
      <div class="row">
        <h2 class="grow">When something here breaks</h2>
        {list?.is_judging && (
          <button type="button" aria-haspopup="dialog" onClick={() => openSubscriptionForm(list)}>
            Subscribe
          </button>
        )}
      </div>
      {list?.is_judging === false && <Warnings warnings={[NOT_JUDGING]} />}
      <Loaded state={state}>
        {({ subscriptions }) =>
          subscriptions.length === 0 ? (
            <p class="muted">You are not told when a service breaks.</p>
          ) : (
            <ul class="card rules">
              {subscriptions.map((subscription) => (
                <SubscriptionRow key={subscription.id} subscription={subscription} onChange={state.reload} />
              ))}
            </ul>
          )
        }
      </Loaded>
    </section>
  );
}

function SubscriptionRow({ subscription, onChange }: { subscription: TitledSubscription; onChange: () => void }) {
  const { title, owner, is_own, is_for_tenant, applications, is_confirmed, expires, last_error } = subscription;
  const [error, setError] = useState<Error>();

  function remove() {
    if (confirm(`Stop all messages to ${title}${is_own ? "" : ` of ${owner}`}?`))
      removeSubscription(subscription).then(onChange, setError);
  }

  return (
    <li class="alerts-item stack">
      <div class="row">
        <strong class="truncate">{title}</strong>
        {!is_own && <span class="badge">of {owner}</span>}
        {subscription.id.startsWith(DECLARED_ID_PREFIX) && <FileBadge kind="subscriptions" id={subscription.name} />}
        {!is_confirmed && <span class="badge warning">not confirmed</span>}
        <span class="receiver-kinds muted">
          {is_for_tenant ? "all services" : applications.join(", ") || "switched off"}
        </span>
        {expires && <span class="muted small">until {formatTime(expires)}</span>}
        {is_own && !is_confirmed && (
          <EditButton label="Enter the code" title="Confirm your address" class="small">
            {(onDone) => <CodeForm subscription={subscription} onDone={onDone} />}
          </EditButton>
        )}
        <button type="button" class="small" onClick={remove}>
          Remove
        </button>
      </div>
      {last_error && <p class="notice error">Messages do not arrive: {last_error}</p>}
      {error && <ErrorNotice error={error} />}
    </li>
  );
}

// Asks for a destination, and for a mail address also for the code that was sent to it.

import { useState } from "preact/hooks";
import type { Subscription, SubscriptionKind, SubscriptionList } from "../../api/types";
import { ActionForm } from "../../components/ActionForm";
import { refresh } from "../../shell/timeRange";
import { openManageDialog } from "../ManageDialog";
import { confirmSubscription, createSubscription, isSwitchedOn, KIND_NAMES, switchTitle } from "./subscriptions";

interface FormProps {
  list: SubscriptionList;
  application?: string;
  onDone: () => void;
}

export function openSubscriptionForm(list: SubscriptionList, application?: string): void {
  openManageDialog({
    title: switchTitle(application),
    children: (onDone) => <SubscriptionForm {...{ list, application, onDone }} />,
  });
}

function SubscriptionForm({ list, application, onDone }: FormProps) {
  const kinds = (Object.keys(KIND_NAMES) as SubscriptionKind[]).filter(
    (one) => (one !== "mail" || list.has_mail) && (one !== "receiver" || list.receivers.length > 0),
  );
  const [kind, setKind] = useState(kinds[0]);
  const [pending, setPending] = useState(
    list.subscriptions.findLast((one) => one.is_own && !one.is_confirmed && isSwitchedOn(one, application)),
  );

  async function subscribe({ target, name = "" }: Record<string, string>) {
    const created = await createSubscription(kind, target, name.trim(), application);
    if (created.is_confirmed) return onDone();
    setPending(created);
    refresh();
  }

  if (pending) {
    return (
      <>
        <CodeForm subscription={pending} onDone={onDone} />
        <p class="row small muted">
          No mail?
          <button type="button" class="small" onClick={() => setPending(undefined)}>
            Start again
          </button>
        </p>
      </>
    );
  }
  return (
    <ActionForm label={kind === "mail" ? "Send me a code" : "Turn on"} action={subscribe}>
      <p>You get one message with the cause when a tile turns red, and one when it is over.</p>
      <label class="field">
        Send to
        <select value={kind} onChange={(event) => setKind(event.currentTarget.value as SubscriptionKind)}>
          {kinds.map((one) => (
            <option key={one} value={one}>
              {KIND_NAMES[one]}
            </option>
          ))}
        </select>
      </label>
      <TargetField key={kind} kind={kind} receivers={list.receivers} />
      {!list.has_mail && (
        <p class="notice">Mail is not available: the operator has set up no mail server (ruler.notifications.mail).</p>
      )}
    </ActionForm>
  );
}

function TargetField({ kind, receivers }: { kind: SubscriptionKind; receivers: string[] }) {
  if (kind === "mail") {
    return (
      <label class="field">
        Your address
        <input name="target" type="email" required autocomplete="email" />
      </label>
    );
  }
  if (kind === "receiver") {
    return (
      <label class="field">
        Receiver
        <select name="target">
          {receivers.map((name) => (
            <option key={name} value={name}>
              {name}
            </option>
          ))}
        </select>
      </label>
    );
  }
  return (
    <>
      <label class="field">
        URL of the incoming webhook. It gets a greeting now, and is never shown again.
        <input name="target" type="url" required autocomplete="off" placeholder="https://" />
      </label>
      <label class="field">
        Name, to tell it from others (optional)
        <input name="name" maxLength={60} autocomplete="off" placeholder="#ops" />
      </label>
    </>
  );
}

export function CodeForm({ subscription, onDone }: { subscription: Subscription; onDone: () => void }) {
  return (
    <ActionForm label="Turn on" action={({ code }) => confirmSubscription(subscription, code)} onDone={onDone}>
      <p role="status">A code was mailed to {subscription.target}. It is valid for an hour.</p>
      <label class="field">
        Code
        <input name="code" class="mono" required autocomplete="one-time-code" placeholder="XXXX-XXXX-XXXX" />
      </label>
    </ActionForm>
  );
}

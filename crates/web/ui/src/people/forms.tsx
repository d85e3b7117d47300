// The forms that invite and remove people, and the link of a new invitation.

import { useLayoutEffect, useRef } from "preact/hooks";
import { serverUrl } from "../api/http";
import type { Person } from "../api/types";
import { useData } from "../api/useData";
import { ActionForm } from "../components/ActionForm";
import { CopyButton } from "../components/CopyButton";
import { ErrorNotice, Warnings } from "../components/Status";
import { plural } from "../format/number";
import { formatDateTime } from "../format/time";
import { useSession } from "../shell/session";
import { hasRight, type Invitation, invite, loadGrants, loadTokenNames, remove } from "./people";

const LIFETIME_DAYS = [1, 7, 30];
const DEFAULT_DAYS = 7;
/** In addition to `read`, without which the interface shows nothing. */
const FURTHER_RIGHTS = [
  ["edit", "change dashboards, saved searches, alerts and silences"],
  ["manage", "edit, set up notifications, publish links, delete data, invite and remove people"],
  ["write", "send logs, metrics and traces"],
] as const;
const LOCAL_HOSTS = /^(localhost|127\.[\d.]+|\[::1\])$/;
const LOCAL_WARNING =
  "This address works only on this machine. For a link that others can open, set access.public_url.";

export function InviteForm({ onInvited }: { onInvited: (invitation: Invitation) => void }) {
  const { tenant } = useSession();
  const { data: grants } = useData(loadGrants, []);

  async function create(values: Record<string, string>) {
    const further = FURTHER_RIGHTS.map(([right]) => right).filter((right) => values[right]);
    onInvited(
      await invite(values.name.trim(), { tenants: [tenant], rights: ["read", ...further] }, Number(values.days)),
    );
  }

  return (
    <ActionForm label="Create link" action={create}>
      <label class="field">
        Their name
        <input name="name" required pattern=".*\S.*" maxLength={80} autocomplete="off" />
      </label>
      <fieldset class="people-rights">
        <legend>Rights for {tenant}</legend>
        <label>
          <input type="checkbox" checked disabled /> <strong>read</strong>
          <span class="muted">see logs, metrics, traces, dashboards and alerts</span>
        </label>
        {FURTHER_RIGHTS.map(([right, meaning]) => {
          const isLacking = grants && !hasRight(grants, tenant, right);
          return (
            <label key={right}>
              <input type="checkbox" name={right} disabled={isLacking} /> <strong>{right}</strong>
              <span class="muted">{isLacking ? `${meaning}; you do not have this right yourself` : meaning}</span>
            </label>
          );
        })}
      </fieldset>
      <label class="field">
        The link expires in
        <select name="days">
          {LIFETIME_DAYS.map((count) => (
            <option key={count} value={count} selected={count === DEFAULT_DAYS}>
              {plural(count, "day")}
            </option>
          ))}
        </select>
      </label>
    </ActionForm>
  );
}

export function InvitationLink({ invitation: { name, link, expires } }: { invitation: Invitation }) {
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    field.current!.focus();
    field.current!.select();
  }, []);
  return (
    <>
      <p role="status">
        Send this link to {name} only: the first person who accepts it gets in. It works until {formatDateTime(expires)}
        , and is not shown again.
      </p>
      <div class="row">
        <input class="grow mono" aria-label="Invitation link" readOnly value={link} ref={field} />
        <CopyButton text={link} class="primary" />
      </div>
      <Warnings warnings={LOCAL_HOSTS.test(new URL(link).hostname) ? [LOCAL_WARNING] : []} />
    </>
  );
}

export function ReplaceForm({ person, onInvited }: { person: Person; onInvited: (invitation: Invitation) => void }) {
  // In this order, a visitor who may not grant the person's rights removes nobody.
  async function replace() {
    const { name, tenants, all_tenants, rights, admin } = person;
    const invitation = await invite(name, { tenants, all_tenants, rights, admin });
    await remove(person);
    onInvited(invitation);
  }

  return (
    <ActionForm label="Create link" action={replace}>
      <p>
        {person.joined
          ? "For someone who has lost their key. The old key stops working, and they are signed out on all devices."
          : "The old link stops working."}{" "}
        The new link gives the same rights.
      </p>
    </ActionForm>
  );
}

export function RemoveForm({ person, onRemoved }: { person: Person; onRemoved: () => void }) {
  const { data: tokens = [], error } = useData((signal) => loadTokenNames(person, signal), [person.id]);
  return (
    <ActionForm label={person.joined ? "Remove" : "Withdraw"} action={() => remove(person)} onDone={onRemoved}>
      <p>
        {person.joined
          ? "They are signed out on all devices, and their key and open invitations stop working. Their dashboards, alerts and public links stay."
          : "The link stops working. If it was accepted in the meantime, that person is removed."}
      </p>
      {error && <ErrorNotice error={error} />}
      {tokens.length > 0 && (
        <p class="notice warning" role="status">
          <span>
            The <a href={serverUrl("auth")}>tokens</a> that they created stay valid until you revoke them:{" "}
            {tokens.join(", ")}.
          </span>
        </p>
      )}
    </ActionForm>
  );
}

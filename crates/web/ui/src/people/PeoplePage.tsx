// Who was invited to the tenant, with buttons to invite and remove people.

import "./people.css";
import { useState } from "preact/hooks";
import { serverUrl } from "../api/http";
import type { Person } from "../api/types";
import { useData } from "../api/useData";
import { Dialog } from "../components/Dialog";
import { Empty, Loaded } from "../components/Status";
import { formatAgo, formatDateTime, formatDuration } from "../format/time";
import { FileBadge } from "../projects/FileBadge";
import { useSession } from "../shell/session";
import { InvitationLink, InviteForm, RemoveForm, ReplaceForm } from "./forms";
import { describeRights, type Invitation, isNameOf, loadPeople } from "./people";
import { shortName } from "./shortName";

type PeopleAction = { kind: "invite" } | { kind: "remove" | "replace"; person: Person };

/** The server records a use only once in this time. */
const LAST_USE_SECONDS = 600;

export function PeoplePage() {
  const { user, canManage, tenant } = useSession();
  if (user === null) {
    return (
      <Empty title="This server is open, so nobody needs an invitation">
        To require a sign-in, start Ouro with <code>--access tokens</code>.
      </Empty>
    );
  }
  if (canManage) return <ManagedPeople />;
  return <Empty title={`You do not manage ${tenant}`}>Someone who does can invite people.</Empty>;
}

function ManagedPeople() {
  const { tenant } = useSession();
  const state = useData((signal) => loadPeople(tenant, signal), [tenant]);
  const [action, setAction] = useState<PeopleAction>();
  return (
    <div class="stack people">
      <div class="row">
        <h1 class="grow truncate">People of {tenant}</h1>
        <button class="primary" aria-haspopup="dialog" onClick={() => setAction({ kind: "invite" })}>
          Invite someone
        </button>
      </div>
      <div class="card">
        <Loaded state={state}>
          {(people) =>
            people.length > 0 ? (
              <PeopleTable people={people} onAction={setAction} />
            ) : (
              <Empty title="Nobody is invited yet">
                An invitation is a link that you send to one person. They need no account anywhere else.
              </Empty>
            )
          }
        </Loaded>
      </div>
      <p class="muted">
        Not listed: people who sign in with GitHub or an identity provider, those with a tenant that you do not manage,
        and <a href={serverUrl("auth")}>tokens</a>.
      </p>
      {action && <ActionDialog action={action} onChange={state.reload} onClose={() => setAction(undefined)} />}
    </div>
  );
}

function PeopleTable({ people, onAction }: { people: Person[]; onAction: (action: PeopleAction) => void }) {
  const { user } = useSession();
  const button = (kind: "remove" | "replace", label: string, person: Person) => (
    <button class="small" aria-label={`${label}: ${person.name}`} onClick={() => onAction({ kind, person })}>
      {label}
    </button>
  );
  return (
    <table>
      <thead>
        <tr>
          <th>Name</th>
          <th>Rights</th>
          <th>Status</th>
          <th>Invited by</th>
          <th aria-label="Actions" />
        </tr>
      </thead>
      <tbody>
        {people.map((person) => (
          <tr key={person.id}>
            <td>
              <strong>{person.name}</strong> {isNameOf(user, person) && <span class="badge">you</span>}{" "}
              <FileBadge kind="people" id={person.name} />
            </td>
            <td>{describeRights(person)}</td>
            <td>
              <PersonStatus person={person} />
            </td>
            <td class="muted inviter" title={person.invited_by}>
              {shortName(person.invited_by)}
            </td>
            <td class="actions">
              {!isNameOf(user, person) && button("replace", "New link", person)}{" "}
              {button("remove", person.joined ? "Remove" : "Withdraw", person)}
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function PersonStatus({ person: { joined, expires, last_used } }: { person: Person }) {
  const now = Date.now() / 1000;
  if (joined) {
    const seen = last_used ?? joined;
    const when = now - seen < LAST_USE_SECONDS ? "minutes ago" : formatAgo(seen);
    return <span title={`Joined ${formatDateTime(joined)}`}>seen {when}</span>;
  }
  if (!expires || expires <= now) return <span class="badge warning">invitation expired</span>;
  return (
    <>
      <span class="badge accent">invited</span>{" "}
      <span class="muted">{formatDuration(Math.round(expires - now))} left</span>
    </>
  );
}

interface ActionDialogProps {
  action: PeopleAction;
  onChange: () => void;
  onClose: () => void;
}

function ActionDialog({ action, onChange, onClose }: ActionDialogProps) {
  const [invitation, setInvitation] = useState<Invitation>();

  function showLink(created: Invitation) {
    setInvitation(created);
    onChange();
  }

  function finish() {
    onChange();
    onClose();
  }

  function content() {
    if (invitation) return <InvitationLink invitation={invitation} />;
    if (action.kind === "invite") return <InviteForm onInvited={showLink} />;
    if (action.kind === "replace") return <ReplaceForm person={action.person} onInvited={showLink} />;
    return <RemoveForm person={action.person} onRemoved={finish} />;
  }

  return (
    <Dialog title={invitation ? `Invitation for ${invitation.name}` : titleOf(action)} onClose={onClose}>
      {content()}
    </Dialog>
  );
}

function titleOf(action: PeopleAction): string {
  if (action.kind === "invite") return "Invite someone";
  const { name, joined } = action.person;
  if (action.kind === "replace") return `New link for ${name}?`;
  return joined ? `Remove ${name}?` : `Withdraw the invitation for ${name}?`;
}

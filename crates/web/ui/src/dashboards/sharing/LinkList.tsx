// The public links of the tenant, each with a button that revokes it.

import { request } from "../../api/http";
import { getOuro, OURO_API } from "../../api/ouro";
import type { PublicLink } from "../../api/types";
import { useData } from "../../api/useData";
import { ActionForm } from "../../components/ActionForm";
import { Empty, Loaded } from "../../components/Status";
import { formatDateTime } from "../../format/time";
import { DialogButton } from "../DialogButton";

export function LinkList() {
  const state = useData((signal) => getOuro("links", { signal }), []);
  return (
    <>
      <h2>Public links</h2>
      <div class="card dash-list">
        <Loaded state={state}>
          {(links) =>
            links.length ? (
              <table>
                <tbody>
                  {links.map((link) => (
                    <LinkRow key={link.id} link={link} onRevoked={state.reload} />
                  ))}
                </tbody>
              </table>
            ) : (
              <Empty title="No public links">
                To show a dashboard to people without an account, open it and choose Share.
              </Empty>
            )
          }
        </Loaded>
      </div>
    </>
  );
}

function LinkRow({ link, onRevoked }: { link: PublicLink; onRevoked: () => void }) {
  const revoke = () => request(`${OURO_API}/links/${link.id}`, { method: "DELETE" });
  return (
    <tr>
      <td>{link.title}</td>
      <td class="muted">
        by {link.created_by}, expires {formatDateTime(link.expires)}
      </td>
      <td style={{ width: "0" }}>
        <DialogButton class="small" label="Revoke" title={`Revoke “${link.title}”?`}>
          {() => (
            <ActionForm label="Revoke" action={revoke} onDone={onRevoked}>
              <p>The link stops working for everyone. This cannot be undone.</p>
            </ActionForm>
          )}
        </DialogButton>
      </td>
    </tr>
  );
}

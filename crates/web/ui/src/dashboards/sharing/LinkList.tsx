// The public links of the tenant, each with a button that revokes it.

import { request } from "../../api/http";
import { getOuro, OURO_API } from "../../api/ouro";
import type { PublicLink } from "../../api/types";
import { useData } from "../../api/useData";
import { ActionForm } from "../../components/ActionForm";
import { Empty, Loaded } from "../../components/Status";
import { plural } from "../../format/number";
import { formatDateTime } from "../../format/time";
import { shortName } from "../../people/shortName";
import { useSession } from "../../shell/session";
import { DialogButton } from "../DialogButton";

export interface TenantLink extends PublicLink {
  /** The tenant that keeps the link. */
  tenant: string;
}

export async function listLinks(tenant: string, signal: AbortSignal): Promise<TenantLink[]> {
  const links = await getOuro("links", { tenant, signal });
  return links.map((link) => ({ ...link, tenant }));
}

export function LinkList() {
  const { tenant } = useSession();
  const state = useData((signal) => listLinks(tenant, signal), [tenant]);
  return (
    <>
      <h2>Public links</h2>
      <div class="card dash-list">
        <Loaded state={state}>
          {(links) =>
            links.length ? (
              <LinkTable links={links} onRevoked={state.reload} />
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

export function LinkTable({ links, onRevoked }: { links: TenantLink[]; onRevoked: () => void }) {
  return (
    <table>
      <tbody>
        {links.map((link) => (
          <LinkRow key={link.id} link={link} onRevoked={onRevoked} />
        ))}
      </tbody>
    </table>
  );
}

function describeTenants(tenants: string[]): string {
  return tenants.length > 3 ? plural(tenants.length, "tenant") : tenants.join(", ");
}

function LinkRow({ link, onRevoked }: { link: TenantLink; onRevoked: () => void }) {
  const revoke = () => request(`${OURO_API}/links/${link.id}`, { method: "DELETE", tenant: link.tenant });
  return (
    <tr>
      <td>{link.title}</td>
      <td class="muted">
        {link.usage_of && `use and cost of ${describeTenants(link.usage_of)}, `}
        by {shortName(link.created_by)}, expires {formatDateTime(link.expires)}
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

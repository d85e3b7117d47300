// Who is signed in, and which tenant they look at.

import { getOuro } from "../api/ouro";
import type { Session } from "../api/types";
import { useParams } from "./router";
import { Store, useStore } from "./store";
import { splitTenants } from "./tenants";

export interface TenantSession extends Session {
  tenant: string;
  /** Whether `tenant` is a list such as `a|b`, which can only be read. */
  hasSeveralTenants: boolean;
  /** Whether they may change dashboards, searches, rules and silences. */
  canEdit: boolean;
  canManage: boolean;
}

const current = new Store<Session | null>(null);

export async function loadSession(signal: AbortSignal): Promise<Session> {
  const session = await getOuro("session", { signal, tenant: null });
  current.set(session);
  return session;
}

/** The rights are for `named`, or else for the tenant in the URL. Throws on a public page, which has no session. */
export function useSession(named?: string): TenantSession {
  const session = useStore(current);
  const params = useParams();
  const tenant = named ?? params.get("tenant") ?? "";
  if (!session) throw new Error("this page has no session");
  const hasSeveralTenants = splitTenants(tenant).length > 1;
  const rights = session.tenants.find(({ name }) => name === tenant);
  const canManage = !hasSeveralTenants && (session.is_admin || Boolean(rights?.can_manage));
  return { ...session, tenant, hasSeveralTenants, canEdit: canManage || Boolean(rights?.can_edit), canManage };
}

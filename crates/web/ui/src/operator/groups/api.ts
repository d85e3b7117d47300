// Groups of people, and what they may do.

import { request } from "../../api/http";
import { getOuro, OURO_API } from "../../api/ouro";
import type { GroupRights } from "../../api/types";

const pathOf = (name: string) => `${OURO_API}/groups/${encodeURIComponent(name)}`;

export const listGroups = (signal: AbortSignal) => getOuro("groups", { tenant: null, signal });
export const saveGroup = (name: string, body: GroupRights) =>
  request(pathOf(name), { method: "PUT", body, tenant: null });
export const deleteGroup = (name: string) => request(pathOf(name), { method: "DELETE", tenant: null });

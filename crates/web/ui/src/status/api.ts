// Requests for status pages. A page spans tenants, so they name none.

import { request, requestJson, serverUrl } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type {
  SavedStatusPage,
  StatusMaintenance,
  StatusNotice,
  StatusPageDefinition,
  StatusPagePreview,
  StatusUpdateRequest,
} from "../api/types";

const pathOf = (id: string) => `${OURO_API}/status-pages/${encodeURIComponent(id)}`;

export const publicUrl = (id: string) => serverUrl(`status/${id}`);

export const listPages = (signal: AbortSignal) => getOuro("status-pages", { tenant: null, signal });

export const loadPage = (id: string, signal: AbortSignal) =>
  requestJson<SavedStatusPage>(pathOf(id), { tenant: null, signal });

/** Without a `version`, the address must be free. */
export function savePage(id: string, definition: StatusPageDefinition, version?: string) {
  const headers: Record<string, string> = version ? { "If-Match": `"${version}"` } : { "If-None-Match": "*" };
  return request(pathOf(id), { method: "PUT", tenant: null, headers, body: definition });
}

export const deletePage = (id: string) => request(pathOf(id), { method: "DELETE", tenant: null });

export const leavePage = (id: string) =>
  request(pathOf(id), { method: "DELETE", tenant: null, params: { only_own_tenants: "true" } });

export const saveNotice = (id: string, body: StatusNotice) =>
  request(`${pathOf(id)}/notice`, { method: "PUT", tenant: null, body });

export const saveUpdate = (id: string, body: StatusUpdateRequest) =>
  request(`${pathOf(id)}/updates`, { method: "POST", tenant: null, body });

export const saveMaintenance = (id: string, body: StatusMaintenance) =>
  request(`${pathOf(id)}/notice`, { method: "POST", tenant: null, body });

export const removeEvent = (id: string, event: string) =>
  request(`${pathOf(id)}/notice`, { method: "DELETE", tenant: null, params: { event } });

export const previewPage = (definition: StatusPageDefinition, signal: AbortSignal) =>
  requestJson<StatusPagePreview>(`${OURO_API}/status-page/preview`, {
    method: "POST",
    tenant: null,
    body: definition,
    signal,
  });

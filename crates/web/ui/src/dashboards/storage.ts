// The tenant's dashboards on the server.

import { ApiError, request, requestJson, type RequestOptions } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type { DashboardVersion } from "../api/types";
import { freeId, type DashboardEdit } from "./model/edit";
import type { DashboardJson } from "./model/grafana";
import { compareNaturally } from "./model/scalars";
import { ownerTenant, readsOnlyOwner, withReadTenants } from "./tenants";

export const SHIPPED_IDS = ["application", "traced-service", "host", "kubernetes", "ouro"] as const;

export interface TaggedDashboard {
  json: DashboardJson;
  /** `null` from a querier that keeps no versions. */
  etag: string | null;
}

interface WriteOptions {
  tenant: string | null;
  /** The write fails unless this is what the server has; `null` stands for no dashboard. */
  replaces?: TaggedDashboard | null;
  message?: string;
}

const MAX_SAVE_ATTEMPTS = 4;
const MAX_MESSAGE_LENGTH = 300;
/** The server converts a dashboard that is stored in Grafana's V2 format. */
const AS_CLASSIC = { classic: "true" };

const pathOf = (id: string) => `${OURO_API}/dashboards/${encodeURIComponent(id)}`;

/** The parameters of a saved dashboard's page. A script can give one the ID of a shipped dashboard. */
export const savedParams = (id: string) => ({ id, saved: SHIPPED_IDS.some((other) => other === id) ? 1 : null });

export async function listDashboards(signal?: AbortSignal) {
  return (await getOuro("dashboards", { signal, tenant: ownerTenant() })).toSorted((a, b) =>
    compareNaturally(a.title, b.title),
  );
}

export async function readDashboard(id: string, options?: RequestOptions): Promise<TaggedDashboard> {
  const response = await request(pathOf(id), { tenant: ownerTenant(), ...options, params: AS_CLASSIC });
  return { json: await response.json(), etag: response.headers.get("ETag") };
}

export function writeDashboard(id: string, body: DashboardJson, { tenant, replaces, message }: WriteOptions) {
  const headers: Record<string, string> = {};
  if (replaces === null) headers["If-None-Match"] = "*";
  if (replaces?.etag) headers["If-Match"] = replaces.etag;
  const params = { message: message?.slice(0, MAX_MESSAGE_LENGTH) };
  return request(pathOf(id), { method: "PUT", body, tenant, headers, params });
}

export const deleteDashboard = (id: string) => request(pathOf(id), { method: "DELETE", tenant: ownerTenant() });

/** Newest first. */
export const listVersions = (id: string, signal?: AbortSignal) =>
  requestJson<DashboardVersion[]>(`${pathOf(id)}/versions`, { signal, tenant: ownerTenant() });

export const readVersion = (id: string, version: number) =>
  requestJson<DashboardJson>(`${pathOf(id)}/versions/${version}`, { params: AS_CLASSIC, tenant: ownerTenant() });

/** Repeats a read and a write if someone else saved between the two. */
export async function retryConflicts<T>(readAndWrite: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await readAndWrite();
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 412) || attempt === MAX_SAVE_ATTEMPTS) throw error;
    }
  }
}

/** Changes the newest version, so that what others saved since the page was opened stays. */
export function updateDashboard(id: string, edit: DashboardEdit, message: string): Promise<DashboardJson> {
  const tenant = ownerTenant();
  return retryConflicts(async () => {
    const newest = await readDashboard(id, { tenant });
    const json = edit(newest.json);
    await writeDashboard(id, json, { tenant, replaces: newest, message });
    return json;
  });
}

/** Saves a dashboard beside the others, and returns its ID. That is its `uid` if possible, by which scripts know it. */
export function createDashboard(json: DashboardJson, tenant = ownerTenant()): Promise<string> {
  const body = readsOnlyOwner() ? json : withReadTenants(json);
  return retryConflicts(async () => {
    const taken = [...SHIPPED_IDS, ...(await getOuro("dashboards", { tenant })).map((other) => other.id)];
    const uid = String(json.uid ?? "");
    const id = /^[\w-]{1,64}$/.test(uid) && !taken.includes(uid) ? uid : freeId(json.title ?? "", taken);
    await writeDashboard(id, body, { tenant, replaces: null, message: "Created" });
    return id;
  });
}

// Requests to the server that serves the interface.

import { route } from "../shell/router";
import { type Params, withParams } from "./params";
import { noteMissingRows, readsRows } from "./partial";
import type { GetResponses } from "./types";

export interface RequestOptions {
  params?: Params;
  signal?: AbortSignal;
  method?: "GET" | "POST" | "PUT" | "DELETE";
  headers?: Record<string, string>;
  /** Sent as JSON, unless it is a `Blob`. */
  body?: unknown;
  /** By default the tenant in the URL; `null` sends none. */
  tenant?: string | null;
}

/** The rest of each described path that begins with `Prefix`. */
export type RouteUnder<Prefix extends string, Path = keyof GetResponses> = Path extends `${Prefix}/${infer Rest}`
  ? Rest
  : never;

export class ApiError extends Error {
  /** `status` is 0 if there was no response. */
  constructor(
    message: string,
    readonly status: number,
  ) {
    super(message);
  }
}

/** Proxies commonly refuse request lines of more than 8 kB. */
const MAX_QUERY_STRING_BYTES = 4000;

/** Returns the absolute address of a path such as `loki/api/v1/tail`. */
export function serverUrl(path: string, params: Params = {}): string {
  const url = new URL(`../${path}`, location.href);
  url.search = withParams(params).toString();
  return url.href;
}

/** Throws `ApiError` unless the status is 2xx. Opens the sign-in page if the session is missing or has ended. */
export async function request(path: string, options: RequestOptions = {}): Promise<Response> {
  const { signal, method, body, tenant = route.value.params.get("tenant") } = options;
  const params = { partial_response: readsRows(path) || null, ...options.params };
  const headers = new Headers(options.headers);
  if (tenant) headers.set("X-Scope-OrgID", tenant);
  const payload = body instanceof Blob ? body : JSON.stringify(body);
  if (typeof payload === "string") headers.set("Content-Type", "application/json");

  const form = withParams(params);
  const needsForm = /\/(query(_range)?|outline|export)$/.test(path) && form.toString().length > MAX_QUERY_STRING_BYTES;
  const pending = needsForm
    ? fetch(serverUrl(path), { signal, headers, method: "POST", body: form })
    : fetch(serverUrl(path, params), { signal, headers, method, body: payload });
  const response = await pending.catch((error: unknown) => {
    throw signal?.aborted ? error : new ApiError("Cannot reach the server. Check that it runs, then try again.", 0);
  });

  noteMissingRows([response.headers.get("Warning") ?? ""], signal);
  if (response.ok) return response;
  // An ended session that was tried too often gets 429 with this header.
  const needsSignIn = response.status === 401 || response.headers.has("WWW-Authenticate");
  if (needsSignIn && route.value.page !== "public") {
    location.replace(serverUrl("auth", { next: location.pathname + location.search }));
  }
  throw new ApiError(errorText(await response.text()) || `The server answered ${response.status}.`, response.status);
}

export async function requestJson<T>(path: string, options?: RequestOptions): Promise<T> {
  const body = await (await request(path, options)).json();
  if (readsRows(path)) noteMissingRows(body.warnings ?? [], options?.signal);
  return body;
}

/** The path determines the type. For a path with parameters or another method, use `requestJson`. */
export const getJson = <Path extends keyof GetResponses>(path: Path, options?: RequestOptions) =>
  requestJson<GetResponses[Path]>(path, options);

/** Prometheus' routes wrap the text in a JSON object, Alertmanager's in a JSON string, and the others not at all. */
function errorText(body: string): string {
  try {
    const json = JSON.parse(body);
    return typeof json === "string" ? json : String(json.error ?? body);
  } catch {
    return body.trim();
  }
}

/** For `catch`: turns the status 404 into `null`. */
export function nullIfMissing(error: unknown): null {
  if (error instanceof ApiError && error.status === 404) return null;
  throw error;
}

// The searches that a tenant has saved on the server.

import { request } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type { SavedSearch } from "../api/types";
import { pageUrl } from "../shell/router";

const SEARCHES = `${OURO_API}/searches`;

export const listSearches = (signal: AbortSignal) => getOuro("searches", { signal });

/** Replaces the one of `saved` that has the same title. */
export function saveSearch(search: Omit<SavedSearch, "id" | "updated">, saved: SavedSearch[]) {
  const id =
    saved.find(({ title }) => title === search.title)?.id ?? crypto.getRandomValues(new Uint32Array(2)).join("-");
  return request(`${SEARCHES}/${id}`, { method: "PUT", body: search });
}

export const deleteSearch = ({ id }: SavedSearch) => request(`${SEARCHES}/${id}`, { method: "DELETE" });

export const searchUrl = ({ query, columns }: SavedSearch) => pageUrl("logs", { query, column: columns });

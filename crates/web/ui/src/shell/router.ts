// The URL as the state of the interface. Ordinary links to its pages navigate without a reload.

import { type Params, withParams } from "../api/params";
import { Store, useStore } from "./store";

/** The last segment of the path. Home has none. */
export type PageName =
  | ""
  | "changes"
  | "errors"
  | "logs"
  | "metrics"
  | "traces"
  | "dashboards"
  | "alerts"
  | "usage"
  | "reports"
  | "figures"
  | "services"
  | "operator"
  | "people"
  | "status";

/** Parameters that links carry from page to page. */
const COMMON_PARAMS = ["tenant", "from", "to"];

export const route = new Store({ page: "", params: new URLSearchParams() });

/** Each is asked before the address changes, and can refuse. */
export const leaveGuards = new Set<(target: URL) => boolean>();

const mayOpen = (target: URL) => [...leaveGuards].every((guard) => guard(target));

export function useParams(): URLSearchParams {
  return useStore(route).params;
}

/** Returns the address of a page, with the current tenant and time range unless `params` has others. */
export function pageUrl(page: PageName, params: Params = {}): string {
  const common = [...route.value.params].filter(([name]) => COMMON_PARAMS.includes(name));
  return relativeUrl(page, withParams(params, new URLSearchParams(common)));
}

/** Returns the current address with some parameters changed. */
export function currentUrl(changes: Params = {}): string {
  return relativeUrl(route.value.page, withParams(changes, route.value.params));
}

export function setParams(changes: Params, options?: { replace?: boolean }): void {
  navigate(currentUrl(changes), options);
}

export function navigate(url: string, { replace = false } = {}): void {
  const target = new URL(url, location.href);
  if (target.href === location.href || !mayOpen(target)) return;
  const isOtherPage = target.pathname !== location.pathname;
  history[replace ? "replaceState" : "pushState"](null, "", target);
  if (isOtherPage) scrollTo(0, 0);
  readLocation();
}

export function startRouter(): void {
  readLocation();
  addEventListener("popstate", followHistory);
  addEventListener("click", followLink);
}

function relativeUrl(page: string, params: URLSearchParams): string {
  return params.size > 0 ? `./${page}?${params}` : `./${page}`;
}

/** The browser has changed the address already, so a refusal puts the former one back. */
function followHistory(): void {
  if (mayOpen(new URL(location.href))) readLocation();
  else history.pushState(null, "", currentUrl());
}

function readLocation(): void {
  route.set({ page: location.pathname.split("/").pop()!, params: new URLSearchParams(location.search) });
}

function followLink(event: MouseEvent): void {
  if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  const link = event.composedPath().find((target) => target instanceof HTMLAnchorElement);
  if (!link || link.target || link.hash || link.hasAttribute("download")) return;
  if (!link.href.startsWith(new URL(".", location.href).href)) return;
  event.preventDefault();
  navigate(link.href);
}

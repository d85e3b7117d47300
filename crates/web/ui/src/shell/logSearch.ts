// Starts a search of the logs from any page, or opens the trace whose id was given.

import { MIN_SHORT_ID_DIGITS, parseTypedTrace } from "../traces/ids";
import { traceOrLogsUrl } from "../traces/links";
import { currentUrl, navigate, pageUrl, route } from "./router";

export const SEARCH_FIELD_ID = "log-search";

const ADDRESSES_AND_IDS = [
  /^\d{1,3}(?:\.\d{1,3}){3}(?::\d+)?$/,
  /^(?=.*\d)(?:[\da-f]{0,4}:){2,7}[\da-f]{0,4}$/i,
  /^[\w.+-]+@[a-z][\w-]*(?:\.[\w-]+)+$/i,
  /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i,
  /^(?=.*[a-f])[\da-f]{16,}$/i,
];

/** Whether `text` is an IP address, a mail address, a UUID or a trace id. */
export const isAddressOrId = (text: string) => ADDRESSES_AND_IDS.some((pattern) => pattern.test(text));

/** On the Logs page the search keeps the other filters. From other pages it covers all lines. */
export const logSearchUrl = (search: string) =>
  route.value.page === "logs" ? currentUrl({ search, view: null }) : pageUrl("logs", { search });

/** Returns `null` unless `text` is a trace id. Shorter ids count only on the Traces page. */
export function typedTraceUrl(text: string): string | null {
  const reference = parseTypedTrace(text, route.value.page === "traces" ? MIN_SHORT_ID_DIGITS : undefined);
  return reference && traceOrLogsUrl(reference);
}

/** On the Logs page, a trace id finds its lines, which link to the trace. */
export const openSearch = (text: string) =>
  navigate((route.value.page !== "logs" && typedTraceUrl(text)) || logSearchUrl(text));

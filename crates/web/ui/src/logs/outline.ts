// The parts of a LogQL text, from the server's parser.

import { useRef } from "preact/hooks";
import { getOuro } from "../api/ouro";
import type { QueryOutline } from "../api/types";
import { useData } from "../api/useData";
import { withFixedWindow } from "./autoWindow";
import { knownOutlines, rememberOutline } from "./query";

export interface OutlinedText {
  text: string;
  /** Missing if the text is empty or invalid, or if the request failed. */
  outline?: QueryOutline;
}

/** Failures are not remembered. */
export async function loadOutline(text: string): Promise<QueryOutline> {
  const outline = knownOutlines.get(text) ?? (await getOuro("outline", { params: { query: withFixedWindow(text) } }));
  rememberOutline(text, outline);
  return outline;
}

export const outlineIfAvailable = async (text: string) => (text ? loadOutline(text).catch(() => undefined) : undefined);

/** Returns `undefined` for a metric query. */
export const asLogQuery = (outline?: QueryOutline) => (outline?.is_metric ? undefined : outline?.log_queries[0]);

/**
 * Returns a known outline at once. While another loads, returns the previous text with its own outline.
 * After a failure, a change of `retryKey` asks again.
 */
export function useOutline(text: string, retryKey?: unknown): OutlinedText | undefined {
  const shown = useRef<OutlinedText>(undefined);
  const { data } = useData(async () => ({ text, outline: await outlineIfAvailable(text) }), [text, retryKey]);
  const known = knownOutlines.get(text);
  // Loads depend on the outline's identity, so it stays the same for as long as the text does.
  if (shown.current?.text === text && shown.current.outline) return shown.current;

  if (known || !text) shown.current = { text, outline: known };
  else if (data?.text === text) shown.current = data;
  return shown.current;
}

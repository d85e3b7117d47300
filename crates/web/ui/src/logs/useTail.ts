// Follows new lines. It uses `fetch`, because a browser's WebSocket cannot send the tenant's header.

import { useEffect, useMemo } from "preact/hooks";
import { ApiError, request } from "../api/http";
import { loki } from "../api/query";
import type { Labels, LokiTailEntry, LokiTailMessage } from "../api/types";
import { Store, useStore } from "../shell/store";
import type { TimeRange } from "../shell/timeRange";
import { CATEGORIZE, LOKI_API } from "./api";
import { readJsonLines } from "./jsonLines";
import { type LogLine, makeLine, mergeLines } from "./line";
import { joinQuery, type LogQuery, selectorOf, withClassify } from "./query";

export interface TailState {
  /** The newest lines, newest first. */
  lines: LogLine[];
  isConnected: boolean;
  /** Lines that came faster than the browser read them. */
  dropped: number;
  error?: Error;
}

interface TailRequest {
  query: LogQuery;
  /** How far back the first lines may be. */
  seconds: number;
  limit: number;
}

const RETRY_MS = 3000;

/** A tail sends stream labels and other fields together. This tells them apart by the label names of the selector. */
function lineMaker({ query, seconds }: TailRequest, signal: AbortSignal) {
  const isLabel = new Map<string, boolean>();
  const pick = (fields: Labels, wanted: boolean) =>
    Object.fromEntries(Object.entries(fields).filter(([name]) => isLabel.get(name) === wanted));
  return async (entries: LokiTailEntry[]) => {
    const unknown = entries.flatMap(({ labels }) => Object.keys(labels)).filter((name) => !isLabel.has(name));
    if (unknown.length > 0) {
      const now = Date.now() / 1000;
      const names = await loki.labels({ start: now - seconds, end: now + seconds }, selectorOf(query), signal);
      for (const name of unknown) isLabel.set(name, names.includes(name));
    }
    return entries.map(({ time, line, labels, ...found }) =>
      makeLine(time, line, pick(labels, true), pick(labels, false), found),
    );
  };
}

/** Each connection begins with the newest `limit` lines, which closes the gap since the one before. */
async function follow(wanted: TailRequest, store: Store<TailState>, signal: AbortSignal) {
  const update = (changes: Partial<TailState>) => signal.aborted || store.set({ ...store.value, ...changes });
  const { query, seconds, limit } = wanted;
  const toLines = lineMaker(wanted, signal);
  while (!signal.aborted) {
    try {
      const params = { query: joinQuery(withClassify(query)), start: Math.ceil(Date.now() / 1000 - seconds), limit };
      const headers = { ...CATEGORIZE, Accept: "application/x-ndjson" };
      const response = await request(`${LOKI_API}/tail`, { params, headers, signal });
      update({ isConnected: true, error: undefined });
      for await (const messages of readJsonLines<LokiTailMessage>(response.body!)) {
        const arrived = await toLines(messages.filter((message) => "line" in message));
        const dropped = messages.reduce((sum, message) => sum + ("dropped" in message ? message.dropped : 0), 0);
        update({ lines: mergeLines(store.value.lines, arrived, limit), dropped: store.value.dropped + dropped });
      }
    } catch (error) {
      if (error instanceof ApiError) update({ error });
    }
    update({ isConnected: false });
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/** Does nothing without a query. */
export function useTail(query: LogQuery | null, range: TimeRange, limit: number): TailState {
  const store = useMemo(
    () => new Store<TailState>({ lines: [], isConnected: false, dropped: 0 }),
    [query, range.from, limit],
  );

  useEffect(() => {
    if (!query) return;
    let connection: AbortController | undefined;
    // A browser has six connections to a host over HTTP/1.1, so hidden tabs must not hold one.
    const connectIfVisible = () => {
      connection?.abort();
      connection = new AbortController();
      store.set({ ...store.value, isConnected: false });
      if (!document.hidden) void follow({ query, seconds: range.end - range.start, limit }, store, connection.signal);
    };
    connectIfVisible();
    document.addEventListener("visibilitychange", connectIfVisible);
    return () => {
      document.removeEventListener("visibilitychange", connectIfVisible);
      connection?.abort();
    };
  }, [store]);

  return useStore(store);
}

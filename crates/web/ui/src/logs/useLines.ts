// Loads the stored lines of a view. A long search reports what it has found so far, and can be stopped.

import { useState } from "preact/hooks";
import { ApiError } from "../api/http";
import type { Interval } from "../api/types";
import { useData } from "../api/useData";
import { fetchAround, fetchLines, type LinePage, type SearchReport } from "./api";
import { exactRange } from "./line";
import { joinQuery, type LogQuery, withClassify } from "./query";
import type { LogsView } from "./view";

/** A search that runs, was stopped or has failed. */
export interface UnfinishedSearch extends SearchReport {
  stop: () => void;
}

/** `text` is `query` as it was typed. */
export function useLines(text: string, query: LogQuery | undefined, range: Interval, view: LogsView) {
  const { isLive, aroundNs, limit, maxLimit, direction } = view;
  const [unfinished, setUnfinished] = useState<UnfinishedSearch>();

  async function load(obsolete: AbortSignal): Promise<LinePage | null> {
    setUnfinished(undefined);
    if (isLive) return null;

    const controller = new AbortController();
    const { signal } = controller;
    const stop = () => controller.abort();
    obsolete.addEventListener("abort", stop);

    let hasReported = false;
    function onReport(report: SearchReport) {
      hasReported = true;
      if (!signal.aborted) setUnfinished({ ...report, stop });
    }
    const read = (sent: string) =>
      aroundNs === null
        ? fetchLines(sent, exactRange(range), { limit, direction, signal, onReport })
        : fetchAround(sent, aroundNs, limit, maxLimit, signal);

    try {
      if (!query) return await read(text);
      return await read(joinQuery(withClassify(query))).catch((error: unknown) => {
        // A rejected query runs again as it was typed, so that the positions in the error are right.
        if (!hasReported && error instanceof ApiError && error.status === 400) return read(text);
        throw error;
      });
    } catch (error) {
      if (signal.aborted) return null;
      throw error;
    }
  }

  const stored = useData(load, [text, range, isLive, aroundNs, limit, direction]);
  return { ...stored, unfinished: stored.isLoading || !stored.data ? unfinished : undefined };
}

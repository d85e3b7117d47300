// The services that send spans.

import { type DataState, useData } from "../api/useData";
import { useTimeRange } from "../shell/timeRange";
import { SERVICE_ATTRIBUTE, tempo } from "./api";

/** With `maxAgeSeconds`, not every refresh asks again: the server looks into all stored spans of the range. */
export function useServices(maxAgeSeconds = 0): DataState<string[]> {
  const range = useTimeRange();
  return useData(
    async (signal) => (await tempo.tagValues(SERVICE_ATTRIBUTE, range, signal)).map(({ value }) => value),
    [range.from, range.to, maxAgeSeconds > 0 ? Math.floor(range.end / maxAgeSeconds) : range],
  );
}

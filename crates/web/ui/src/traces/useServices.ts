// The services that send spans.

import { type DataState, useData } from "../api/useData";
import { useTimeRange } from "../shell/timeRange";
import { SERVICE_ATTRIBUTE, tempo } from "./api";

export function useServices(): DataState<string[]> {
  const range = useTimeRange();
  return useData(
    async (signal) => (await tempo.tagValues(SERVICE_ATTRIBUTE, range, signal)).map(({ value }) => value),
    [range],
  );
}

// The releases in a time range, as markers for charts.

import { useMemo } from "preact/hooks";
import { getOuro } from "../../api/ouro";
import type { Interval } from "../../api/types";
import { useData } from "../../api/useData";
import type { ChartMarker } from "./model";

/** Releases are read from logs, so a page that refreshes asks for them at most once in this many seconds. */
const REFRESH_SECONDS = 60;

/** If `chosen` names applications, only their releases count. A chart also works without markers, so errors are ignored. */
export function useReleaseMarkers(range: Interval, chosen: string[] = []): ChartMarker[] | undefined {
  const start = Math.floor(range.start / REFRESH_SECONDS) * REFRESH_SECONDS;
  const end = Math.ceil(range.end / REFRESH_SECONDS) * REFRESH_SECONDS;
  const { data } = useData((signal) => getOuro("releases", { params: { start, end }, signal }), [start, end]);
  return useMemo(() => {
    const named = data?.applications.filter((name) => chosen.includes(name)) ?? [];
    const markers = (data?.releases ?? []).flatMap(({ application, name, time }) => {
      if (time === null || (named.length && !named.includes(application))) return [];
      return { time, label: named.length === 1 ? name : `${application} ${name}` };
    });
    return markers.length ? markers : undefined;
  }, [data, chosen.join("\n")]);
}

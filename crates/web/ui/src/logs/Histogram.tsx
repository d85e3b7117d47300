// The number of lines over time, by level.

import type { Interval } from "../api/types";
import { useData } from "../api/useData";
import { Loaded } from "../components/Status";
import { TimeChart } from "../components/TimeChart";
import { formatCount } from "../format/number";
import { formatDuration } from "../format/time";
import { pageUrl } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { chartSteps, fetchSteps } from "./api";
import { LEVEL_FIELD } from "./classified";
import { toLevel, toSeconds } from "./line";
import { countQuery, type LogQuery, selectorOf, withClassify } from "./query";
import { zoomTo } from "./view";

const MAX_BARS = 150;
const STACKED_LEVELS = ["error", "warning", "info", "debug", ""];

async function loadBars(query: LogQuery, range: Interval, signal: AbortSignal) {
  const steps = chartSteps(range, MAX_BARS);
  const found = await fetchSteps(countQuery(withClassify(query), LEVEL_FIELD), steps, signal);
  const series = STACKED_LEVELS.flatMap((level) => {
    // A line has no level if a stage of the query has dropped the field.
    const counts = found.find(({ labels }) => (labels[LEVEL_FIELD] ?? "") === level)?.values;
    const color = `var(--level-${toLevel(level)})`;
    return counts ? { label: level || "unknown", color, values: counts.map((count) => count ?? 0) } : [];
  });
  return { label: `Lines in ${formatDuration(steps.step)} by level`, range: steps, times: steps.times, series };
}

export function Histogram({ query, aroundNs }: { query: LogQuery; aroundNs: bigint | null }) {
  const range = useTimeRange();
  const state = useData((signal) => loadBars(query, range, signal), [query, range]);
  const markers = aroundNs === null ? undefined : [{ time: toSeconds(aroundNs), label: "this line" }];
  return (
    <div class="card log-histogram">
      <Loaded state={state}>
        {(bars) => (
          <>
            <TimeChart
              {...bars}
              kind="bars"
              stacked
              height={104}
              format={formatCount}
              markers={markers}
              onSelect={zoomTo}
            />
            <p class="small muted log-histogram-hint">
              Drag to zoom · <a href={pageUrl("changes", { query: selectorOf(query) })}>What is unusual here?</a>
            </p>
          </>
        )}
      </Loaded>
    </div>
  );
}

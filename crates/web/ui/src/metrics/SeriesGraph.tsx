// The graph of range queries in PromQL or LogQL.

import type { ComponentChildren } from "preact";
import { gridTimes, gridValues, stepGrid } from "../api/grid";
import type { prometheus, QueryResponse } from "../api/query";
import type { PrometheusPoint, RangeSeries, StepGrid } from "../api/types";
import { useData } from "../api/useData";
import type { ChartProps } from "../components/chart/model";
import { Empty, Loaded, Warnings } from "../components/Status";
import { TimeChart } from "../components/TimeChart";
import { guessSharedUnit } from "../dashboards/display/guessUnit";
import { unitAxis } from "../dashboards/display/units";
import { formatDuration, parseDuration } from "../format/time";
import { useParams } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { resultTable } from "../tables/resultTable";
import { COMPLETE_RESULT, SaveTable } from "../tables/SaveTable";
import { shortNames } from "./series";

interface SeriesGraphProps extends Pick<ChartProps, "stacked" | "points" | "changesQuery" | "markers"> {
  api: typeof prometheus;
  queries: string[];
  /** Shown for each query without series. */
  explain?: (query: string) => ComponentChildren;
}

const MAX_DRAWN_SERIES = 200;
const MAX_POINTS = 400;

const seriesOf = ({ data }: QueryResponse) => (data.resultType === "matrix" ? data.result : []);

const samplesOf = ({ values = [], histograms = [] }: RangeSeries) => [
  ...values,
  ...histograms.map(([time, { count }]): PrometheusPoint => [time, count]),
];

function notesOf(response: QueryResponse): string[] {
  const notes = [...(response.warnings ?? []), ...(response.infos ?? [])];
  if (seriesOf(response).length > MAX_DRAWN_SERIES) {
    notes.push(`Only ${MAX_DRAWN_SERIES} series of a query are drawn. Aggregate with sum by (…), or use topk.`);
  }
  if (seriesOf(response).some(({ histograms }) => histograms)) {
    notes.push("Native histograms are drawn as their counts. Use histogram_quantile to see their values.");
  }
  return notes;
}

async function loadGraph(api: typeof prometheus, queries: string[], grid: StepGrid, signal: AbortSignal) {
  const responses = await Promise.all(
    queries.map((query) => api.queryRange(query, grid, signal, { limit: MAX_DRAWN_SERIES + 1 })),
  );
  const series = responses.flatMap((response, index) => {
    const drawn = seriesOf(response).slice(0, MAX_DRAWN_SERIES);
    const prefix = queries.length > 1 ? `${index + 1}: ` : "";
    return shortNames(drawn.map(({ metric }) => metric)).map((name, place) => ({
      label: prefix + (name === "{}" ? queries[index] : name),
      values: gridValues(samplesOf(drawn[place]), grid),
    }));
  });
  const emptyQueries = queries.filter((_, index) => seriesOf(responses[index]).length === 0);
  const notes = [...new Set(responses.flatMap(notesOf))];
  const hasHistograms = responses.flatMap(seriesOf).some(({ histograms }) => histograms);
  const unit = hasHistograms ? undefined : guessSharedUnit(queries);
  return { grid, times: gridTimes(grid), series, emptyQueries, notes, unit };
}

export function SeriesGraph({ api, queries, explain, ...chart }: SeriesGraphProps) {
  const range = useTimeRange();
  // Links to totals set it. A shorter step would repeat each total, and the rows of a file would not add up.
  const minStep = parseDuration(useParams().get("step") ?? "") ?? 1;
  const state = useData(
    (signal) => loadGraph(api, queries, stepGrid(range, MAX_POINTS, minStep), signal),
    [queries.join("\n"), range, minStep],
  );
  return (
    <Loaded state={state}>
      {({ grid, times, series, emptyQueries, notes, unit }) => (
        <>
          <Warnings warnings={notes} />
          {series.length > 0 ? (
            <>
              <TimeChart
                {...chart}
                {...(unit && unitAxis(unit))}
                label="Graph"
                range={grid}
                times={times}
                series={series}
                kind={chart.stacked ? "areas" : "lines"}
                height={340}
              />
              <p class="muted small" role="status">
                {state.isLoading ? "Loading…" : `${series.length} series, a point every ${formatDuration(grid.step)}`}
              </p>
              {queries.map((query, index) => (
                <SaveTable
                  label={queries.length > 1 ? `Save query ${index + 1} as` : undefined}
                  load={async () => resultTable(await api.queryRange(query, grid, undefined, COMPLETE_RESULT))}
                />
              ))}
            </>
          ) : (
            <Empty title="No series">Check the query, or choose a longer time range.</Empty>
          )}
          {explain && emptyQueries.map(explain)}
        </>
      )}
    </Loaded>
  );
}

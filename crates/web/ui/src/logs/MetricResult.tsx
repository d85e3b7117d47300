// The result of a metric query in LogQL, as a graph or as a table.

import { stepGrid } from "../api/grid";
import { loki } from "../api/query";
import type { Interval } from "../api/types";
import { Choice } from "../components/Choice";
import { Empty } from "../components/Status";
import { formatDateTime, formatInterval } from "../format/time";
import { SeriesGraph } from "../metrics/SeriesGraph";
import { SeriesTable } from "../metrics/SeriesTable";
import { currentUrl, setParams, useParams } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { hasAutoWindow, queryEachStep, queryWholeRange, withFixedWindow, withWindowOf } from "./autoWindow";
import { AUTO_WINDOW, joinQuery, type LogQuery } from "./query";
import { QueryPlan } from "./QueryPlan";

const MAX_PLAN_STEPS = 250;
const VIEWS = { graph: "Graph", table: "Table" };

/** Evaluates queries with `AUTO_WINDOW` over exactly this range. */
const withinRange = (range: Interval): typeof loki => ({
  ...loki,
  query: (text, _, signal, extra) => queryWholeRange(text, range, signal, extra),
  queryRange: (text, { step }, signal, extra) => queryEachStep(text, range, step, signal, extra),
});

/** `lines` is the first log query in `text`. */
export function MetricResult({ text, lines }: { text: string; lines?: LogQuery }) {
  const view = useParams().get("view") === "table" ? "table" : "graph";
  const range = useTimeRange();
  const followsRange = hasAutoWindow(text);
  const api = followsRange ? withinRange(range) : loki;
  const grid = stepGrid(range, MAX_PLAN_STEPS);
  const covered = followsRange ? formatInterval(range) : `At ${formatDateTime(range.end)}`;
  const whenEmpty = <Empty title="No series">Check the query, or choose another time range.</Empty>;
  return (
    <div class="card stack">
      <div class="row">
        <Choice label="View" options={VIEWS} value={view} onChange={(chosen) => setParams({ view: chosen })} />
        <span class="grow muted">{view === "table" && covered}</span>
        {lines && <a href={currentUrl({ query: joinQuery(lines), view: null })}>Show the lines</a>}
      </div>
      {view === "table" ? (
        <SeriesTable query={text} api={api} whenEmpty={whenEmpty} />
      ) : (
        <SeriesGraph api={api} queries={[text]} changesQuery={withFixedWindow(text)} />
      )}
      {!followsRange && (
        <p class="muted small">
          Each value covers the window in the query. With <code>{AUTO_WINDOW}</code>, each line of the time range counts
          once.
        </p>
      )}
      {view === "table" ? (
        <QueryPlan route="query" params={{ query: withWindowOf(text, range.end - range.start), time: range.end }} />
      ) : (
        <QueryPlan route="query_range" params={{ query: withWindowOf(text, grid.step), ...grid }} />
      )}
    </div>
  );
}

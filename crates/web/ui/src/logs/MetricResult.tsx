// The result of a metric query in LogQL, as a graph or as a table.

import { stepGrid } from "../api/grid";
import { loki } from "../api/query";
import { Choice } from "../components/Choice";
import { Empty } from "../components/Status";
import { formatDateTime } from "../format/time";
import { SeriesGraph } from "../metrics/SeriesGraph";
import { SeriesTable } from "../metrics/SeriesTable";
import { currentUrl, setParams, useParams } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { joinQuery, type LogQuery } from "./query";
import { QueryPlan } from "./QueryPlan";

const MAX_PLAN_STEPS = 250;
const VIEWS = { graph: "Graph", table: "Table" };

/** `lines` is the first log query in `text`. */
export function MetricResult({ text, lines }: { text: string; lines?: LogQuery }) {
  const view = useParams().get("view") === "table" ? "table" : "graph";
  const range = useTimeRange();
  const whenEmpty = <Empty title="No series">The table has the values at the end of the time range.</Empty>;
  return (
    <div class="card stack">
      <div class="row">
        <Choice label="View" options={VIEWS} value={view} onChange={(chosen) => setParams({ view: chosen })} />
        <span class="grow muted">{view === "table" && `At ${formatDateTime(range.end)}`}</span>
        {lines && <a href={currentUrl({ query: joinQuery(lines), view: null })}>Show the lines</a>}
      </div>
      {view === "table" ? (
        <SeriesTable query={text} api={loki} whenEmpty={whenEmpty} />
      ) : (
        <SeriesGraph api={loki} queries={[text]} changesQuery={text} />
      )}
      {view === "table" ? (
        <QueryPlan route="query" params={{ query: text, time: range.end }} />
      ) : (
        <QueryPlan route="query_range" params={{ query: text, ...stepGrid(range, MAX_PLAN_STEPS) }} />
      )}
    </div>
  );
}

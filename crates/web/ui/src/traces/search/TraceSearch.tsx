// The search: controls, the TraceQL that they stand for, charts, and four views of the result.

import { useData } from "../../api/useData";
import { Choice } from "../../components/Choice";
import { CopyButton } from "../../components/CopyButton";
import { Empty, Loaded } from "../../components/Status";
import { QueryEditor } from "../../editor/QueryEditor";
import { SendYours } from "../../home/SendYours";
import { currentUrl, navigate, setParams, useParams } from "../../shell/router";
import { rangeParams, refresh, useTimeRange } from "../../shell/timeRange";
import { tempo } from "../api";
import { ServiceGraph } from "../graph/ServiceGraph";
import { MIN_SHORT_ID_DIGITS, parseTypedTrace } from "../ids";
import { traceUrl } from "../links";
import { isMetricsQuery, parseFilter, type SpanFilter } from "../query";
import { useServices } from "../useServices";
import { MetricsChart, RequestCharts } from "./Charts";
import { DifferenceList } from "./DifferenceList";
import { FilterControls, showQuery } from "./FilterControls";
import { OperationTable } from "./OperationTable";
import { TraceTable } from "./TraceTable";

const VIEWS = { operations: "Views and tasks", traces: "Traces", differences: "What differs?", graph: "Service graph" };
const RECIPES_WITH_SPANS = ["django", "celery", "python"];

export function TraceSearch() {
  const query = useParams().get("query") || "{}";
  const filter = parseFilter(query);
  const services = useServices();
  // A range such as "the last hour" would show the receiver other traces.
  const permalink = new URL(currentUrl(rangeParams(useTimeRange())), location.href);

  function run(typed: string) {
    const reference = parseTypedTrace(typed, MIN_SHORT_ID_DIGITS);
    if (reference) navigate(traceUrl(reference));
    else if (typed === query) refresh();
    else showQuery(typed);
  }

  return (
    <>
      <div class="row trace-controls">
        <h1>Traces</h1>
        <FilterControls filter={filter ?? { others: [] }} services={services.data ?? []} />
        <CopyButton label="Copy link" text={permalink.href} />
      </div>
      <QueryEditor language="traceql" value={query === "{}" ? "" : query} onRun={run} />
      <Loaded state={services}>
        {(names) =>
          names.length === 0 && query === "{}" ? <WithoutServices /> : <Results query={query} filter={filter} />
        }
      </Loaded>
    </>
  );
}

/** Spans need not name their service. */
function WithoutServices() {
  const range = useTimeRange();
  return (
    <Loaded state={useData((signal) => tempo.search("{}", range, 1, signal), [range])}>
      {({ traces = [] }) => (traces.length > 0 ? <Results query="{}" filter={{ others: [] }} /> : <NoSpans />)}
    </Loaded>
  );
}

function NoSpans() {
  return (
    <>
      <Empty title="No spans in this time range">
        Look at <a href={currentUrl({ from: "now-30d", to: null })}>the last 30 days</a>, or send spans with
        OpenTelemetry. Its SDKs for other languages read the same variables.
      </Empty>
      <SendYours sources={RECIPES_WITH_SPANS} />
    </>
  );
}

function Results({ query, filter }: { query: string; filter: SpanFilter | null }) {
  const requested = useParams().get("view") ?? "";
  if (isMetricsQuery(query)) return <MetricsChart query={query} />;
  const isNarrow = !filter || filter.operation || filter.slowerThan || filter.onlyErrors || filter.others.length > 0;
  const defaultView = isNarrow ? "traces" : "operations";
  const view = filter && Object.hasOwn(VIEWS, requested) ? requested : defaultView;
  return (
    <>
      <RequestCharts query={query} filter={filter} />
      {filter && (
        <Choice label="View" options={VIEWS} value={view} onChange={(next) => setParams({ view: next, more: null })} />
      )}
      {view === "traces" && <TraceTable query={query} filter={filter} />}
      {filter && view === "operations" && <OperationTable filter={filter} />}
      {filter && view === "graph" && <ServiceGraph filter={filter} />}
      {filter && view === "differences" && <DifferenceList filter={filter} />}
    </>
  );
}

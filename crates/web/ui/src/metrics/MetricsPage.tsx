// The Metrics page: queries, their result as a graph, a table or an explanation, and the explorer of metrics.

import "./metrics.css";
import { useState } from "preact/hooks";
import { AlertButton } from "../alerts/AlertButton";
import { Empty } from "../components/Status";
import { PinButton } from "../dashboards/PinButton";
import { QueryEditor } from "../editor/QueryEditor";
import { setParams, useParams } from "../shell/router";
import { refresh } from "../shell/timeRange";
import { MetricExplorer } from "./MetricExplorer";
import { MetricResults } from "./MetricResults";

export function MetricsPage() {
  const params = useParams();
  const texts = params.has("query") ? params.getAll("query") : [""];
  const queries = texts.filter(Boolean);
  // By the number of the editor. The buttons take what is typed, also before it has run.
  const [drafts, setDrafts] = useState<Record<number, string>>({});
  const typed = texts.map((text, index) => drafts[index] ?? text);

  function run(all: string[]) {
    if (all.length === texts.length && all.every((text, index) => text === texts[index])) refresh();
    else setParams({ query: all, step: null });
  }

  return (
    <>
      <h1 class="visually-hidden">Metrics</h1>
      {texts.map((text, index) => (
        <QueryEditor
          language="promql"
          value={text}
          onRun={(query) => run(typed.with(index, query))}
          onType={(query) => setDrafts((others) => ({ ...others, [index]: query }))}
        >
          <PinButton language="promql" query={typed[index]} kind="timeseries" />
          <AlertButton language="promql" query={typed[index]} />
          <button
            type="button"
            class="metric-add"
            onClick={() => setParams({ query: index === 0 ? [...typed, ""] : typed.toSpliced(index, 1) })}
          >
            {index === 0 ? "Add query" : "Remove"}
          </button>
        </QueryEditor>
      ))}
      <div class="explore metric-frame">
        <MetricExplorer onQuery={(query, metric) => setParams({ query: typed.with(-1, query), metric, step: null })} />
        <section class="card stack" aria-label="Result">
          {queries.length > 0 ? (
            <MetricResults queries={queries} />
          ) : (
            <Empty title="Choose a metric">Pick one from the list, or type PromQL above.</Empty>
          )}
        </section>
      </div>
    </>
  );
}

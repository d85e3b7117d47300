// One field of the result over time.

import { useData } from "../api/useData";
import { Choice } from "../components/Choice";
import { Empty, Loaded } from "../components/Status";
import { TimeChart } from "../components/TimeChart";
import { IconButton } from "../editor/buttons";
import { formatBytes, formatCount, formatNumber } from "../format/number";
import { formatDuration } from "../format/time";
import { currentUrl, setParams, useParams } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { chartSteps, topValuesQuery } from "./api";
import { type FieldSummary, withParsersOf } from "./fields";
import { isMeasurement, loadQuantiles, loadValueCounts, numberKind, quantileQuery } from "./fieldSeries";
import { countQuery, joinQuery, labelFilter, type LogQuery, withStage } from "./query";
import { zoomTo } from "./view";

const MAX_STEPS = 100;
const MEASURES = { count: "Lines by value", quantiles: "Quantiles" };

function valueFormat(field: FieldSummary): (value: number) => string {
  if (numberKind(field) === "duration" || field.name.endsWith("seconds")) return formatDuration;
  return field.name.endsWith("bytes") ? formatBytes : formatNumber;
}

export function FieldChart({ query, field }: { query: LogQuery; field: FieldSummary }) {
  const range = useTimeRange();
  const chosen = useParams().get("measure");
  const hasNumbers = numberKind(field) !== null;
  const showsQuantiles = hasNumbers && (chosen ? chosen === "quantiles" : isMeasurement(field));
  const parsed = withParsersOf(query, field);
  const steps = chartSteps(range, MAX_STEPS);

  async function load(signal: AbortSignal) {
    const series = await (showsQuantiles ? loadQuantiles : loadValueCounts)(parsed, field, steps, signal);
    const style = showsQuantiles
      ? { format: valueFormat(field) }
      : { format: formatCount, kind: "bars" as const, stacked: true };
    return { ...style, series, range: steps, times: steps.times };
  }
  const state = useData(load, [joinQuery(parsed), range, showsQuantiles]);

  const withField = withStage(parsed, labelFilter(field.name, "!=", ""));
  const graphQuery = showsQuantiles
    ? quantileQuery(parsed, field, 0.95, steps.step)
    : countQuery(withField, steps.step, field.name);
  const tableQuery = topValuesQuery(withField, field.name, range);
  return (
    <section class="card log-field-chart" aria-label={`Chart of ${field.name}`}>
      <div class="row">
        <h2 class="grow truncate">{field.name}</h2>
        {hasNumbers && (
          <Choice
            label="Measure"
            options={MEASURES}
            value={showsQuantiles ? "quantiles" : "count"}
            onChange={(measure) => setParams({ measure })}
          />
        )}
        {!showsQuantiles && (
          <a class="button small" href={currentUrl({ query: tableQuery, view: "table", sort: "", descending: 1 })}>
            As a table
          </a>
        )}
        <a class="button small" href={currentUrl({ query: graphQuery, view: null })}>
          As a query
        </a>
        <IconButton icon="×" label="Close the chart" onClick={() => setParams({ chart: null, measure: null })} />
      </div>
      <Loaded state={state}>
        {(chart) =>
          chart.series.length > 0 ? (
            <TimeChart {...chart} label={`${field.name} over time`} height={140} onSelect={zoomTo} />
          ) : (
            <Empty title="No values in this time range" />
          )
        }
      </Loaded>
    </section>
  );
}

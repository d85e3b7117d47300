// One field of the result over time, or as a table.

import { useData } from "../api/useData";
import { Choice } from "../components/Choice";
import { Empty, Loaded } from "../components/Status";
import { TimeChart } from "../components/TimeChart";
import { IconButton } from "../editor/buttons";
import { formatBytes, formatCount, formatNumber } from "../format/number";
import { formatDuration } from "../format/time";
import { currentUrl, setParams, useParams } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { chartSteps } from "./api";
import type { FieldSummary } from "./fields";
import { isMeasurement, loadQuantiles, loadValueCounts, numberKind, quantileQuery } from "./fieldSeries";
import { FieldTable } from "./FieldTable";
import { countQuery, labelFilter, type LogQuery, withField, withStage } from "./query";
import { withFieldIn } from "./valueCounts";
import { showChart, zoomTo } from "./view";

const MAX_STEPS = 100;
const MEASURES = { count: "Lines by value", quantiles: "Quantiles" };

function valueFormat(field: FieldSummary): (value: number) => string {
  if (numberKind(field) === "duration" || field.name.endsWith("seconds")) return formatDuration;
  return field.name.endsWith("bytes") ? formatBytes : formatNumber;
}

export function FieldChart({ query, field }: { query: LogQuery; field: FieldSummary }) {
  const { name } = field;
  const params = useParams();
  const chosen = params.get("measure");
  const hasNumbers = numberKind(field) !== null;
  const showsTable = params.has("table");
  const showsQuantiles = hasNumbers && !showsTable && (chosen ? chosen === "quantiles" : isMeasurement(field));

  const withIt = withStage(withField(query, name), labelFilter(name, "!=", ""));
  const asQuery = showsQuantiles ? quantileQuery(withIt, field, 0.95) : countQuery(withIt, name);
  return (
    <section class="card log-field-chart" aria-label={`Chart of ${name}`}>
      <div class="row">
        <h2 class="grow truncate">{name}</h2>
        {hasNumbers && !showsTable && (
          <Choice
            label="Measure"
            options={MEASURES}
            value={showsQuantiles ? "quantiles" : "count"}
            onChange={(measure) => setParams({ measure })}
          />
        )}
        {!showsQuantiles && (
          <a class="button small" href={currentUrl({ table: showsTable ? null : 1, rarest: null })}>
            {showsTable ? "As a chart" : "As a table"}
          </a>
        )}
        <a class="button small" href={currentUrl({ query: asQuery, view: showsTable ? "table" : null })}>
          As a query
        </a>
        <IconButton icon="×" label="Close the chart" onClick={() => showChart(null)} />
      </div>
      {showsTable ? (
        <FieldTable query={query} field={field} />
      ) : (
        <FieldOverTime query={query} field={field} showsQuantiles={showsQuantiles} />
      )}
    </section>
  );
}

interface FieldOverTimeProps {
  query: LogQuery;
  field: FieldSummary;
  showsQuantiles: boolean;
}

function FieldOverTime({ query, field, showsQuantiles }: FieldOverTimeProps) {
  const range = useTimeRange();

  async function load(signal: AbortSignal) {
    const steps = chartSteps(range, MAX_STEPS);
    const withIt = await withFieldIn(query, field, range, signal);
    const series = await (showsQuantiles ? loadQuantiles : loadValueCounts)(withIt, field, steps, signal);
    const style = showsQuantiles
      ? { format: valueFormat(field) }
      : { format: formatCount, kind: "bars" as const, stacked: true };
    return { ...style, series, range: steps, times: steps.times };
  }
  const state = useData(load, [query, range, showsQuantiles, showsQuantiles && numberKind(field)]);

  return (
    <Loaded state={state}>
      {(chart) =>
        chart.series.length > 0 ? (
          <TimeChart {...chart} label={`${field.name} over time`} height={140} onSelect={zoomTo} />
        ) : (
          <Empty title="No values in this time range" />
        )
      }
    </Loaded>
  );
}

// Number, errors and duration of the searched spans, and the chart of a typed metrics query.

import { gridTimes, gridValues, stepGrid } from "../../api/grid";
import type { Interval, PrometheusPoint, StepGrid, TempoSeries } from "../../api/types";
import { useData } from "../../api/useData";
import { type ChartPoint, type ChartProps, seriesColor } from "../../components/chart/model";
import { Empty, Loaded, Warnings } from "../../components/Status";
import { TimeChart } from "../../components/TimeChart";
import { formatCount } from "../../format/number";
import { formatDuration } from "../../format/time";
import { shortText } from "../../logs/spans";
import { navigate, setParams } from "../../shell/router";
import { rangeParams, useTimeRange } from "../../shell/timeRange";
import { tempo, warningsOf } from "../api";
import { fullId } from "../ids";
import { traceUrl } from "../links";
import { countsRequests, filterQuery, measuredSpans, type SpanFilter, withStage } from "../query";
import { attributeText, valueText } from "../values";

const MAX_POINTS = 200;
const MAX_SMALL_CHART_POINTS = 60;
/** Spans are counted in steps of this length, so multiples of it need not read them. */
const MIN_STEP_SECONDS = 15;
const MAX_EXEMPLARS = 30;
const MAX_DRAWN_SERIES = 200;
const QUANTILES = { p95: 0.95, median: 0.5 };

const zoomTo = (range: Interval) => setParams(rangeParams(range));

function valuesOf(series: TempoSeries | undefined, grid: StepGrid) {
  const samples = series?.samples ?? [];
  return gridValues(
    samples.map(({ timestampMs, value = 0 }): PrometheusPoint => [Number(timestampMs) / 1000, String(value)]),
    grid,
  );
}

function exemplarPoints(series: TempoSeries[]): ChartPoint[] {
  return series
    .flatMap(({ exemplars = [] }) => exemplars)
    .flatMap(({ labels, timestampMs, value = 0 }) => {
      const traceId = fullId(attributeText(labels, "trace:id"), 32);
      if (!traceId || !Number.isFinite(Number(value))) return [];
      const onClick = () => navigate(traceUrl({ traceId }));
      return { time: Number(timestampMs) / 1000, value: Number(value), label: "Click to open this trace", onClick };
    });
}

/** A sample counts the step before its time, and a bar begins at its time. The first sample has only that instant. */
function toBars([atStart, first, ...others]: (number | null)[]): (number | null)[] {
  return [(atStart ?? 0) + (first ?? 0), ...others];
}

async function loadRequests(spans: string, range: Interval, signal: AbortSignal) {
  const grid = stepGrid(range, MAX_SMALL_CHART_POINTS, MIN_STEP_SECONDS);
  const clipped = { start: range.start, end: range.end, step: grid.step };
  const quantileStage = `quantile_over_time(duration, ${Object.values(QUANTILES).join(", ")})`;
  const [counts, quantiles] = await Promise.all([
    tempo.queryRange(withStage(spans, "count_over_time() by (status)"), clipped, signal, { clip: true }),
    tempo.queryRange(withStage(spans, quantileStage), clipped, signal, { clip: true, exemplars: MAX_EXEMPLARS }),
  ]);
  const find = (all: TempoSeries[] = [], label: string, value: unknown) =>
    all.find(({ labels }) => attributeText(labels, label) === String(value));
  const byStatus = (counts.series ?? []).map((series) => valuesOf(series, grid));
  return {
    grid,
    total: toBars(gridTimes(grid).map((_, index) => byStatus.reduce((sum, values) => sum + (values[index] ?? 0), 0))),
    errors: toBars(valuesOf(find(counts.series, "status", "error"), grid)),
    durations: Object.entries(QUANTILES).map(([label, quantile], index) => ({
      label,
      color: seriesColor(index),
      values: valuesOf(find(quantiles.series, "p", quantile), grid).map((value) => value || null),
    })),
    points: exemplarPoints(quantiles.series ?? []),
    warnings: warningsOf(counts, quantiles),
  };
}

export function RequestCharts({ query, filter }: { query: string; filter: SpanFilter | null }) {
  const range = useTimeRange();
  const measured = filter && measuredSpans(filter);
  const spans = measured ? filterQuery(measured) : query;
  const state = useData((signal) => loadRequests(spans, range, signal), [spans, range]);
  // The view below reports a mistake in the query.
  if (state.error && "status" in state.error && state.error.status === 400) return null;

  return (
    <Loaded state={state}>
      {({ grid, total, errors, durations, points, warnings }) => {
        const times = gridTimes(grid);
        const perStep = `per ${formatDuration(grid.step).replace(/^1 /, "")}`;
        const bars = { kind: "bars", range: grid, times: times.slice(0, -1), format: formatCount } as const;
        return (
          <>
            <Warnings warnings={warnings} />
            <div class="trace-charts">
              <SmallChart
                {...bars}
                label={`${measured && countsRequests(measured) ? "Requests and tasks" : "Spans"} ${perStep}`}
                series={[{ label: perStep, values: total, color: "var(--neutral)" }]}
              />
              <SmallChart
                {...bars}
                label={`Errors ${perStep}`}
                series={[{ label: perStep, values: errors, color: "var(--error-fill)" }]}
              />
              <SmallChart
                label="Durations"
                range={grid}
                times={times}
                series={durations}
                points={points}
                format={formatDuration}
                min={0}
              />
            </div>
          </>
        );
      }}
    </Loaded>
  );
}

function SmallChart(props: ChartProps) {
  return (
    <section class="card">
      <div class="row">
        <h2>{props.label}</h2>
        {props.series.length > 1 &&
          props.series.map(({ label, color }) => (
            <span class="muted small">
              <i class="swatch" style={{ background: color }} /> {label}
            </span>
          ))}
        {Boolean(props.points?.length) && (
          <span class="muted small">
            <i class="swatch exemplar" /> a trace
          </span>
        )}
      </div>
      <TimeChart {...props} height={120} legend={false} onSelect={zoomTo} />
    </section>
  );
}

const seriesName = ({ labels = [] }: TempoSeries) =>
  shortText(labels.map(({ key, value }) => (key === "__name__" ? "" : `${key}=`) + valueText(value)).join(", "));

async function loadMetrics(query: string, range: Interval, signal: AbortSignal) {
  const grid = stepGrid(range, MAX_POINTS, MIN_STEP_SECONDS);
  const response = await tempo.queryRange(query, grid, signal);
  const { series = [] } = response;
  const warnings = warningsOf(response);
  if (series.length > MAX_DRAWN_SERIES) warnings.push(`Only ${MAX_DRAWN_SERIES} series are drawn. Add | topk(10).`);
  const drawn = series
    .slice(0, MAX_DRAWN_SERIES)
    .map((one) => ({ label: seriesName(one), values: valuesOf(one, grid) }));
  return { grid, series: drawn, warnings };
}

export function MetricsChart({ query }: { query: string }) {
  const range = useTimeRange();
  return (
    <Loaded state={useData((signal) => loadMetrics(query, range, signal), [query, range])}>
      {({ grid, series, warnings }) => (
        <section class="card stack" aria-label="Result">
          <Warnings warnings={warnings} />
          {series.length > 0 ? (
            <TimeChart
              label="Graph"
              range={grid}
              times={gridTimes(grid)}
              series={series}
              height={340}
              onSelect={zoomTo}
            />
          ) : (
            <Empty title="No series">Check the query, or choose a longer time range.</Empty>
          )}
        </section>
      )}
    </Loaded>
  );
}

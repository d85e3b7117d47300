// One measure by day, stacked by tenant or application.

import type { UsagePrices } from "../api/types";
import { Choice } from "../components/Choice";
import { TimeChart } from "../components/TimeChart";
import { formatTick } from "./money";
import { addDays, dailySums, type Measure, MEASURES, measuresFor, type UsagePart } from "./totals";

/** The palette has ten colours. */
const MAX_PARTS = 8;

interface UsageChartProps {
  /** The largest first. */
  parts: UsagePart[];
  remainder?: UsagePart;
  days: string[];
  prices: UsagePrices;
  measure: Measure;
  onMeasure: (name: string) => void;
}

/** Returns the measure of this name, or else the first. */
export function chooseMeasure(prices: UsagePrices, name: string | null): Measure {
  const measures = Object.entries(measuresFor(prices));
  return (measures.find(([own]) => own === name) ?? measures[0])[1];
}

export function UsageChart({ parts, remainder, days, prices, measure, onMeasure }: UsageChartProps) {
  const all = [...parts.flatMap(({ rows }) => rows), ...(remainder?.rows ?? [])];
  const measures = Object.entries(measuresFor(prices, all));
  const toSeries = ({ name, rows }: UsagePart, color?: string) => ({
    label: name,
    values: dailySums(rows, days, measure),
    color,
  });
  const small = parts.length > MAX_PARTS + 1 ? parts.slice(MAX_PARTS) : [];
  const series = parts.slice(0, parts.length - small.length).map((part) => toSeries(part));
  if (small.length) series.push(toSeries({ name: `${small.length} others`, rows: small.flatMap(({ rows }) => rows) }));
  if (remainder) series.push(toSeries(remainder, "var(--neutral)"));
  const format = measure === MEASURES.cost ? formatTick : measure.format;
  // The axis is in the reader's zone. A bar at local midnight stands above its own date.
  const midnight = (day: string) => Date.parse(`${day}T00:00`) / 1000;

  return (
    <section class="card stack">
      <Choice
        label="Measure"
        options={Object.fromEntries(measures.map(([name, { title }]) => [name, title]))}
        value={Object.entries(MEASURES).find(([, own]) => own === measure)![0]}
        onChange={onMeasure}
      />
      <TimeChart
        label={`${measure.title} by day`}
        kind="bars"
        stacked
        height={170}
        onSelect={null}
        range={{ start: midnight(days[0]), end: midnight(addDays(days[0], days.length)) }}
        times={days.map(midnight)}
        series={series}
        format={(value) => format(value, prices.currency)}
      />
    </section>
  );
}

// What a time chart shows. Times are in Unix seconds.

import type { Interval } from "../../api/types";

export interface ChartSeries {
  label: string;
  /** One for each time; `null` is a gap. */
  values: (number | null)[];
  /** Any CSS colour, also `var(--error)`. By default from the palette. */
  color?: string;
  /** By default that of the chart. */
  kind?: ChartProps["kind"];
  /** Series with the same name here are stacked. */
  stack?: string;
  /** Whether it is measured on the chart's `rightAxis`. */
  isRight?: boolean;
  /** In a heatmap, the part of the value axis that this row covers. */
  band?: [low: number, high: number];
}

/** An event, such as a release. */
export interface ChartMarker {
  time: number;
  label: string;
}

/** A point outside the series, such as an exemplar. */
export interface ChartPoint {
  time: number;
  value: number;
  label: string;
  onClick?: () => void;
}

export interface ValueAxis {
  format?: (value: number) => string;
  /** For ticks that `format` rounds to the same text. */
  formatFixed?: (value: number, decimals: number) => string;
  /** Puts ticks at multiples of a power of two. */
  isBinary?: boolean;
  min?: number;
  max?: number;
}

export interface ChartProps extends ValueAxis {
  /** The name for screen readers. */
  label: string;
  range: Interval;
  /** A bar begins at its time. */
  times: number[];
  series: ChartSeries[];
  kind?: "lines" | "areas" | "bars";
  stacked?: boolean;
  rightAxis?: ValueAxis;
  /** Of the plot, in pixels. With `fill`, plot and legend share the height of the parent. */
  height?: number | "fill";
  legend?: boolean;
  /** Makes the chart a heatmap, with cells of this width. */
  cellSeconds?: number;
  markers?: ChartMarker[];
  points?: ChartPoint[];
  highlight?: Interval;
  /** The LogQL that "What changed?" gets when a range is drawn with Shift. */
  changesQuery?: string;
  /** Replaces the zoom when a range is drawn; `null` turns drawing off. */
  onSelect?: ((range: Interval, hasShiftKey: boolean) => void) | null;
  /** Says in the tooltip what `onSelect` does. */
  selectHint?: string;
}

export type ColoredSeries = ChartSeries & { color: string };

const PALETTE_SIZE = 10;

export function seriesColor(index: number): string {
  return `var(--series-${index % PALETTE_SIZE})`;
}

/** Returns the outer edge of each series. Negative values stack downwards. */
export function stackValues(series: Pick<ChartSeries, "values" | "stack">[]): (number | null)[][] {
  const stacks = new Map(series.map(({ stack }) => [stack, { above: [0], below: [0] }]));
  return series.map(({ values, stack }) =>
    values.map((value, index) => {
      if (value === null || stack === undefined) return value;
      const sums = stacks.get(stack)![value < 0 ? "below" : "above"];
      sums[index] = (sums[index] ?? 0) + value;
      return sums[index];
    }),
  );
}

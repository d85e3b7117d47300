// Steps of range queries, and their results as columns for a chart.

import type { Interval, PrometheusPoint, StepGrid } from "./types";

const DAY = 86_400;
const ROUND_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200];

/** Widens the range to multiples of a round step, so that a graph keeps its shape when it is refreshed. */
export function stepGrid({ start, end }: Interval, maxPoints = 300, minStep = 1): StepGrid {
  const least = Math.max((end - start) / maxPoints, minStep);
  const step = ROUND_STEPS.find((round) => round >= least) ?? Math.ceil(least / DAY) * DAY;
  return { start: Math.floor(start / step) * step, end: Math.ceil(end / step) * step, step };
}

/** Includes both ends. */
export function gridTimes({ start, end, step }: StepGrid): number[] {
  return Array.from({ length: Math.floor((end - start) / step) + 1 }, (_, index) => start + index * step);
}

export function parseSampleValue(text: string): number {
  return Number(text.replace("Inf", "Infinity"));
}

/** Returns one value for each of `gridTimes`; `null` where the sample is missing or not finite. */
export function gridValues(samples: PrometheusPoint[], grid: StepGrid): (number | null)[] {
  const values: (number | null)[] = gridTimes(grid).map(() => null);
  for (const [time, text] of samples) {
    const index = Math.round((time - grid.start) / grid.step);
    const value = parseSampleValue(text);
    if (index in values && Number.isFinite(value)) values[index] = value;
  }
  return values;
}

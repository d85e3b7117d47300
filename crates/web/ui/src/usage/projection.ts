// What the month will add up to, if the rest of it is like the last week.

import type { DailyUsage } from "../api/types";
import { addDays, dailySums, listDays, type Measure, monthOf, sum } from "./totals";

/** A whole week has each weekday once. */
const BASIS_DAYS = 7;

export interface MonthProjection {
  soFar: number;
  /** With two significant digits, or more if that would be less than `soFar`. `null` before the first whole day. */
  projected: number | null;
  /** The number of whole days whose mean is continued. */
  basisDays: number;
}

/** The first day whose rows `projectMonth` needs. One more than the basis shows whether counting began in it. */
export function firstNeededDay(today: string): string {
  return [monthOf(today)[0], addDays(today, -BASIS_DAYS - 1)].toSorted()[0];
}

export function projectMonth(rows: DailyUsage[], measure: Measure, today: string): MonthProjection {
  const [first, last] = monthOf(today);
  const counted = dailySums(rows, listDays(first, today), measure);
  const soFar = sum(counted);
  // The first day with data is rarely a whole one.
  const start = rows.reduce((earliest, { day }) => (day < earliest ? day : earliest), today);
  const basis = listDays(addDays(today, -BASIS_DAYS), addDays(today, -1)).filter((day) => day > start);
  if (basis.length === 0) return { soFar, projected: null, basisDays: 0 };
  const mean = sum(dailySums(rows, basis, measure)) / basis.length;
  const restOfToday = Math.max(0, mean - counted.at(-1)!);
  const exact = soFar + restOfToday + mean * (listDays(today, last).length - 1);
  const rounded = [2, 3].map((digits) => Number(exact.toPrecision(digits))).find((value) => value >= soFar);
  return { soFar, projected: rounded ?? exact, basisDays: basis.length };
}

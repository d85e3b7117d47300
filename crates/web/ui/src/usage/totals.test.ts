// Sums over days, the projection, and rounding.

import { expect, test } from "vitest";
import type { DailyUsage } from "../api/types";
import { formatMoney } from "./money";
import { projectMonth } from "./projection";
import { figureWithin, groupRows, listDays, MEASURES, monthOf } from "./totals";

const row = (day: string, tenant: string, amount: number) =>
  ({ day, tenant, log_bytes: amount, series: amount, stored_log_bytes: amount }) as DailyUsage;
const ROWS = [row("2024-02-28", "a", 10), row("2024-02-28", "b", 20), row("2024-03-01", "a", 15)];

test.each([
  ["bytes", [25, 20], 45],
  ["series", [10, 20], 30],
  ["logs", [15, 0], 15],
])("the parts of %s are %j, which add up to %d", (name, parts, total) => {
  const figure = figureWithin(ROWS, MEASURES[name]);
  expect(groupRows(ROWS, ({ tenant }) => tenant).map(({ rows }) => figure(rows))).toEqual(parts);
  expect(figure(ROWS)).toBe(total);
});

test.each([
  ["2024-02-10", "2024-02-29"],
  ["2025-12-31", "2025-12-31"],
])("the month of %s ends on %s", (day, last) => expect(monthOf(day)[1]).toBe(last));

test.each([
  ["a steady month", "2026-04-10", [...Array(12).fill(100), 40], 940, 3000],
  ["the first of a month", "2026-04-01", [...Array(9).fill(100), 1], 1, 3000],
  ["a first day in part", "2026-04-10", [3, 100, 50], 153, 2200],
  ["no whole day", "2026-04-10", [3, 50], 53, null],
  ["a flood today", "2026-04-29", [100, 100, 9000], 9200, 9300],
  ["a tenant that stopped", "2026-04-10", [1234, 0, 0, 0], 1234, 1234],
])("%s", (_, today, amounts, soFar, projected) => {
  const days = listDays("2026-03-01", today).slice(-amounts.length);
  const rows = days.map((day, index) => row(day, "a", amounts[index]));
  expect(projectMonth(rows, MEASURES.bytes, today)).toMatchObject({ soFar, projected });
});

test.each([
  [0, "0 EUR"],
  [0.0000004, "<0.01 EUR"],
  [0.014, "0.01 EUR"],
  [12.3, "12.30 EUR"],
  [999.999, "1,000 EUR"],
  [1234.56, "1,235 EUR"],
  [0.4, "<1 JPY"],
  [12.3, "12 JPY"],
])("%d is %s", (amount, text) => expect(formatMoney(amount, text.slice(-3))).toBe(text));

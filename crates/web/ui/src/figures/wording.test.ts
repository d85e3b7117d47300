// Figures do not flatter.

import { expect, test } from "vitest";
import type { PeriodFigures } from "../api/types";
import { describeBudget, describeOddHours, FIGURE_COLUMNS, formatAvailability, formatHours } from "./wording";

test("an availability is rounded down, or unknown", () => {
  const texts = [null, 0, 0.29, 0.999, 0.999_999_99, 1].map(formatAvailability);
  expect(texts).toEqual(["unknown", "0%", "29%", "99.9%", "99.999%", "100%"]);
});

test("hours of pods are not rounded to nothing", () => {
  const texts = [undefined, null, 0, 0.002, 1.234, 12.34, 1234.5].map(formatHours);
  expect(texts).toEqual(["unknown", "unknown", "0", "<0.01", "1.23", "12.3", "1,235"]);
});

test("the failures of requests without a status are unknown", () => {
  const all = [{ requests: 0 }, { requests: 9, requests_without_status: 9 }, { requests: 9 }].map(
    (own) => ({ failed_requests: 0, ...own }) as PeriodFigures,
  );
  expect(all.map(FIGURE_COLUMNS.Failed)).toEqual(["unknown", "unknown", "0"]);
});

test("hours that were counted in another way are named", () => {
  expect(describeOddHours({})).toEqual([]);
  expect(describeOddHours({ untrusted_hours: 1, former_hours: 30 })).toEqual([
    expect.stringContaining("of 1 hour are missing"),
    expect.stringContaining("0.3.0 counted 30 hours"),
  ]);
});

test("a budget without data is not full", () => {
  const texts = [null, 0.25, -3].map((remaining) => describeBudget({ remaining }));
  expect(texts).toEqual(["budget unknown", "25% of the budget left", "budget spent"]);
});

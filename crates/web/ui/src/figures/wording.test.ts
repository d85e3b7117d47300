// Figures do not flatter.

import { expect, test } from "vitest";
import { describeBudget, formatAvailability } from "./wording";

test("an availability is rounded down, or unknown", () => {
  const texts = [null, 0, 0.29, 0.999, 0.999_999_99, 1].map(formatAvailability);
  expect(texts).toEqual(["unknown", "0%", "29%", "99.9%", "99.999%", "100%"]);
});

test("a budget without data is not full", () => {
  const texts = [null, 0.25, -3].map((remaining) => describeBudget({ remaining }));
  expect(texts).toEqual(["budget unknown", "25% of the budget left", "budget spent"]);
});

import { expect, test } from "vitest";
import { describeRange } from "./range";

test.each([
  ["start=1700000000&end=1700003600&step=15", "over 1 h, step 15"],
  ["start=1700000000000000000&end=1700086400000000000", "over 1 d"],
  ["start=2026-03-01T01:00:00+01:00&end=2026-03-01T00:30:00Z", "over 30 min"],
  ["time=1700000000", "time=1700000000"],
  ["start=yesterday&end=1700000000", "start=yesterday&end=1700000000"],
])("%s is shown as %s", (range, expected) => {
  expect(describeRange(range)).toBe(expected);
});

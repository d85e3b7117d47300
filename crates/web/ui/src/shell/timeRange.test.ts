// What is typed into the time picker. The tests run in the zone Europe/Berlin.

import { expect, test } from "vitest";
import { formatDateTime } from "../format/time";
import { resolveTypedRange } from "./timeRange";

const NOW = Date.parse("2020-07-02T14:00") / 1000;

test.for([
  ["9:30", "now", "07-02 09:30:00 to 07-02 14:00:00"],
  ["19:00", "now", "07-01 19:00:00 to 07-02 14:00:00"],
  ["12:00", "13:00:30", "07-02 12:00:00 to 07-02 13:00:30"],
  ["23:00", "01:00", "07-01 23:00:00 to 07-02 01:00:00"],
  ["2020-06-10 18:00", "19:00", "06-10 18:00:00 to 06-10 19:00:00"],
  ["18:00", "2020-06-10 19:00", "06-10 18:00:00 to 06-10 19:00:00"],
  ["now-7d", "12:00", "06-25 14:00:00 to 07-02 12:00:00"],
  ["25:00", "now", "refused"],
  ["2020-02-31", "now", "refused"],
])("from %s to %s", ([from, to, want]) => {
  const { start, end, isFallback } = resolveTypedRange(from, to, NOW);
  expect(isFallback ? "refused" : [start, end].map((time) => formatDateTime(time).slice(5)).join(" to ")).toBe(want);
});

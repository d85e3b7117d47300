// The notes about parts that Ouro does not apply.

import { expect, test } from "vitest";
import { ignoredOfDashboard, ignoredVariables } from "./ignored";

test("a dashboard names what it ignores, but not Grafana's defaults", () => {
  const annotations = { list: [{ builtIn: 1, enable: true }] };
  expect(ignoredOfDashboard({ time: { from: "now-6h", to: "now" }, timezone: "", annotations, links: [] })).toEqual([]);
  expect(ignoredOfDashboard({ time: { from: "now/d", to: "now" }, timezone: "utc" })).toEqual([
    "time range “now/d to now”",
    "time zone “utc”",
  ]);
});

test.for([
  ["$1", []],
  ["${host}", ["variables in transformations"]],
])("a transformation with %s", ([renamePattern, notes]) => {
  const options = { regex: "^(.*)$", renamePattern };
  expect(ignoredVariables({ transformations: [{ id: "renameByRegex", options }] } as never)).toEqual(notes);
});

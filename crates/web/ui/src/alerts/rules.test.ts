// Thresholds of rules, and the lines behind their alerts.

import { expect, test } from "vitest";
import { anyValueMatcher, newMatcher } from "../logs/query";
import { linesQuery, splitThreshold } from "./rules";

const RULE = { name: "A", type: "alerting", health: "ok", evaluationTime: 0, lastEvaluation: "" } as const;

test.each([
  ["up < 1", "up", 1],
  ["a / b\n>= 1e-02\n", "a / b", 0.01],
  ['(rate({a="b"} |= ") or #"[1m]) > 2)', 'rate({a="b"} |= ") or #"[1m])', 2],
  ["count(a > 1) > -2.5", "count(a > 1)", -2.5],
])("%j has a threshold", (query, expression, threshold) => {
  expect(splitThreshold(query)).toEqual({ expression, threshold });
});

test.each(["", "up == 0", "a > 1 and b > 2", "a > bool 1", "a > 2 * 3", "count(a > 1)", "a # > 1", "(a) / (b > 1)"])(
  "%j has none",
  (query) => {
    expect(splitThreshold(query)).toEqual({ expression: query });
  },
);

test.each([
  [anyValueMatcher("app"), '{app="shop"}'],
  [newMatcher("a", "=", "b"), '{a="b"} | app="shop"'],
  [newMatcher("app", "=", "shop"), '{app="shop"}'],
  [undefined, null],
])("the lines behind an alert: %#", (matcher, expected) => {
  const labels = { severity: "page" };
  const lines = matcher && { matchers: [matcher], stages: [] };
  expect(linesQuery({ ...RULE, query: "", labels }, { ...labels, alertname: "A", app: "shop" }, lines)).toBe(expected);
});

test("an alert over recorded series leads to the lines of its application", () => {
  expect(linesQuery({ ...RULE, query: "a > 1" }, { service_name: "shop", b: "c" })).toBe('{service_name="shop"}');
});

import { expect, test } from "vitest";
import type { Application } from "../api/types";
import { isDismissible, troubleParams } from "./health";

const NOW = 1_800_000_000;

test.each([
  [undefined, { find: true }],
  [NOW - 600, { find: true }],
  [NOW - 3 * 3600, { find: true, from: (NOW - 3.5 * 3600) * 1000 }],
])("the link covers trouble since %s", (since, expected) => {
  expect(troubleParams(since, NOW)).toStrictEqual(expected);
});

test.each([
  ["failing", "log_levels", 0, true],
  ["failing", "probes", 600, false],
  ["failing", "probes", 1200, true],
  ["silent", "probes", 600, true],
  ["slow", "access_lines", 1200, false],
])("a %s tile with %s, %d seconds old, can be dismissed: %s", (health, kind, age, expected) => {
  const tile = { health, badge: health, evidence: [kind], last_seen: NOW - age } as Application;
  expect(isDismissible(tile, NOW)).toBe(expected);
});

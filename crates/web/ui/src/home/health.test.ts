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
  ["failing", 600, false],
  ["failing", 1200, true],
  ["silent", 600, true],
  ["slow", 1200, false],
])("a %s tile without data for %d seconds can be dismissed: %s", (health, age, expected) => {
  expect(isDismissible({ health, badge: health, last_seen: NOW - age } as Application, NOW)).toBe(expected);
});

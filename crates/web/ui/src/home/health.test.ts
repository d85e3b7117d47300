import { expect, test } from "vitest";
import { troubleParams } from "./health";

const NOW = 1_800_000_000;

test.each([
  [undefined, { find: true }],
  [NOW - 600, { find: true }],
  [NOW - 3 * 3600, { find: true, from: (NOW - 3.5 * 3600) * 1000 }],
])("the link covers trouble since %s", (since, expected) => {
  expect(troubleParams(since, NOW)).toStrictEqual(expected);
});

// Which searches must read every line.

import { expect, test } from "vitest";
import { ALL_LINES } from "./fixture";
import { findFullScan } from "./fullScan";
import { labelFilter, withField, withStage } from "./query";
import { withSearch } from "./search";

const scanOf = (typed: string, isWholeWords = false, query = withField(ALL_LINES, "c")) =>
  findFullScan(withSearch(query, typed, isWholeWords));

test.for([
  "",
  "/qz/",
  "0.0.1337",
  "flask",
  "größe",
  "4bf92f3577b34da6",
  "qz timeout",
  "flask OR /qz/",
  "qz status=500",
])("the index may answer %j", (typed) => {
  expect(scanOf(typed)).toBeNull();
  expect(scanOf(typed, true)).toBeNull();
});

test.for(["qz", "4194", "/qz", "1.2", '"qz 17"', "qz -timeout", "/qz*/a", "qz OR timeout"])(
  "%j needs whole words",
  (typed) => {
    expect(scanOf(typed)).toEqual({ isFixedByWholeWords: true });
    expect(scanOf(typed, true)).toBeNull();
  },
);

test.for(["-timeout", "qz*", "=>"])("%j reads every line in any case", (typed) => {
  expect(scanOf(typed)).toEqual({ isFixedByWholeWords: false });
  expect(scanOf(typed, true)).toEqual({ isFixedByWholeWords: false });
});

test("another filter may use the index", () => {
  expect(scanOf("qz", false, withStage(ALL_LINES, labelFilter("c", "=", "timeout")))).toBeNull();
});

// Parameters and step grids.

import { expect, test } from "vitest";
import { gridValues, stepGrid } from "./grid";
import { type Params, withParams } from "./params";
import { missingRows, noteMissingRows, readsRows } from "./partial";
import type { PrometheusPoint } from "./types";

test.each<[Params, string]>([
  [{ a: 1 }, "a=1&b=2"],
  [{ a: null, c: undefined }, "b=2"],
  [{ b: ["x", "&"], c: false }, "a=1&b=x&b=%26&c=false"],
])("parameters change by %j", (changes, expected) => {
  expect(withParams(changes, new URLSearchParams("a=1&b=2")).toString()).toBe(expected);
});

test("a grid has a round step and covers its range", () => {
  expect(stepGrid({ start: 7, end: 3607 })).toEqual({ start: 0, end: 3615, step: 15 });
});

test("missing and infinite samples are gaps, and those outside the grid are dropped", () => {
  const samples = ["9", "0", "+Inf", "NaN"].map((value, time): PrometheusPoint => [time, value]);
  expect(gridValues(samples, { start: 1, end: 4, step: 1 })).toEqual([0, null, null, null]);
});

test("a page lacks rows for as long as it shows a partial answer", () => {
  const controller = new AbortController();
  noteMissingRows(["results truncated due to limit"]);
  noteMissingRows(['199 - "the answer is partial: no leader"'], controller.signal);
  expect(missingRows.value).toEqual([["the answer is partial: no leader"]]);
  controller.abort();
  expect(missingRows.value).toEqual([]);
  expect(["loki/api/v1/labels", "loki/api/v1/rules"].map(readsRows)).toEqual([true, false]);
});

import { expect, test } from "vitest";
import type { Application } from "../api/types";
import { tileBars, tileFigures } from "./figures";

const SITE = {
  lines: 20,
  errors: 1,
  requests: 20,
  failed_requests: 5,
  p95_seconds: null,
  line_counts: [10, 10],
  error_counts: [1, 0],
  request_counts: [8, 12],
} as Application;

test.each<[Partial<Application>, string[]]>([
  [{}, ["Requests", "Errors", "5xx"]],
  [{ requests: null }, ["Lines", "Errors"]],
  [{ is_of_spans: true }, ["Requests", "Error lines", "Failed"]],
  [{ is_of_spans: true, has_only_tasks: true, lines: 0 }, ["Tasks", "Failed"]],
])("the headings for %j are %j", (fields, want) => {
  const figures = tileFigures({ ...SITE, ...fields });
  expect(Object.keys(figures).filter((heading) => figures[heading])).toEqual(want);
});

test("failed requests are red without an error line", () => {
  expect(tileBars({ ...SITE, failed_request_counts: [1, 4] })).toEqual({ values: [8, 12], errors: [1, 4] });
  expect(tileBars(SITE).errors).toEqual([1, 0]);
});

// The controls and TraceQL agree, and statements of one loop are equal.

import { expect, test } from "vitest";
import { filterQuery, isMetricsQuery, measuredSpans, parseFilter, type SpanFilter, withStage } from "./query";
import { abbreviateStatement, describeRepeats, normalizeStatement } from "./statements";

test.for<[string, Partial<SpanFilter> | null]>([
  ["", {}],
  [
    '{resource.service.name="shop"&&span:name = "a && \\"}" && duration>1.5s && status=error} // why',
    { service: "shop", operation: 'a && "}', slowerThan: "1.5s", onlyErrors: true },
  ],
  [
    '{ name = "a" && name = "b" && (.x = 1 || .y = 2) }',
    { operation: "a", others: ['name = "b"', "(.x = 1 || .y = 2)"] },
  ],
  ['{ name = "a" && .x = 1 || .y = 2 }', { others: ['(name = "a" && .x = 1 || .y = 2)'] }],
  ['{ .url = "http://a" && duration < 1s }', { others: ['.url = "http://a"', "duration < 1s"] }],
  ["{ .x = 1 } >> { .y = 2 }", null],
  ["{} | count() > 2", null],
  ["{ .x = ", null],
])("the filter of %s", ([query, want]) => {
  const filter = parseFilter(query);
  expect(filter).toEqual(want && { others: [], ...want });
  if (filter) expect(parseFilter(filterQuery(filter))).toEqual(filter);
});

test.for([
  [
    "{ duration > 1s && status = error }",
    '{ duration > 1s && status = error && (kind = server || kind = consumer || span:parentID = "") }',
  ],
  ['{ name = "SELECT" && duration > 1s }', '{ name = "SELECT" && duration > 1s }'],
  ['{ span.db.system = "redis" }', '{ span.db.system = "redis" }'],
])("the charts of %s", ([query, want]) => expect(filterQuery(measuredSpans(parseFilter(query)!))).toBe(want));

test("a stage follows neither a comment nor hints", () => {
  expect(withStage("{} >> {} with(most_recent=true) // new", "rate()")).toBe("{} >> {} | rate()");
  expect(["{} | rate() by (name)", '{ name = "| rate(" }'].map(isMetricsQuery)).toEqual([true, false]);
});

test.for([
  [`SELECT "t1"."a" FROM "t1"\n WHERE id = 17 AND b = 'it''s 5'`, 'SELECT "t1"."a" FROM "t1" WHERE id = ? AND b = ?'],
  ["SELECT a FROM t2 WHERE id IN (%s, %s,$3) LIMIT 21", "SELECT a FROM t2 WHERE id IN (?) LIMIT ?"],
  ["GET user:4711", "GET user:?"],
])("the statement %j", ([statement, want]) => expect(normalizeStatement(statement)).toBe(want));

test("repeats are named by their verb, and shown without their columns", () => {
  expect(describeRepeats("select 1", 1214)).toBe("the same SELECT, 1,214 times");
  expect(describeRepeats('{"find": ?}', 5)).toBe("the same statement, 5 times");
  expect(abbreviateStatement(`SELECT ${"a, ".repeat(20)}b FROM t WHERE c`)).toBe("SELECT … FROM t WHERE c");
});

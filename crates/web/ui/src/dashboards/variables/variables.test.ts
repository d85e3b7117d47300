// Options and choices of variables, and their values in queries.

import { expect, test } from "vitest";
import type { VariableJson } from "../model/grafana";
import { interpolateQuery, optionOf, withMacros, type VariableValue } from "./interpolate";
import { resolveVariables, scopeOf } from "./resolve";

const range = { start: 0, end: 3600 };
const VALUES: Record<string, VariableValue> = {
  one: { options: [optionOf('C:\\ "$&"')] },
  tick: { options: [optionOf("a` or `b")] },
  host: { options: [optionOf("a.b")], isList: true },
  hosts: { options: ["a.b", "c"].map(optionOf), isList: true },
  all: { options: [], isList: true, verbatim: ".+" },
};

test.each([
  ['{a="$one"}', String.raw`{a="C:\\ \"$&\""}`],
  ['{a="${one:csv}"}', String.raw`{a="C:\\ \"$&\""}`],
  ["|= `$tick`", '|= "a` or `b"'],
  ['{a=~"$hosts", b=~"[[all]]"}', String.raw`{a=~"(a\\.b|c)", b=~".+"}`],
  ['{a="$host", b=~`${host}:80`}', '{a="a.b", b=~`a\\.b:80`}'],
  ['{a=~"${hosts:regex}"}', String.raw`{a=~"(a\\.b|c)"}`],
  ['sum by ($hosts) ({a=~"${hosts:pipe}"})', 'sum by (a.b,c) ({a=~"a.b|c"})'],
  ['"$1 $constructor ^a$"', '"$1 $constructor ^a$"'],
  ["$__interval $__interval_ms $__rate_interval $__range ${__range_s}s", "1m 60000 75s 1h 3600s"],
])("%s becomes %s", (query, expected) => {
  expect(interpolateQuery(query, withMacros(new Map(Object.entries(VALUES)), range, 60))).toBe(expected);
});

test.each<[string, Partial<VariableJson>, string[]?]>([
  ["a", { query: "a b", current: { value: "gone" } }],
  ["b", { query: "a b", current: { value: "b" } }],
  ["linked", { query: "a b" }, ["linked", "b"]],
  ["a,b", { query: "a b", includeAll: true }, ["All"]],
  ["10,2", { query: "n2 n10 n2 x", regex: "/n(.*)/", sort: 4, includeAll: true }],
  ["1", { query: "a=1", regex: "/(?<text>.)=(?<value>.)/" }],
  ["saved", { query: "a", regex: "/(/", current: { value: "saved" } }],
  ["defined-later", { query: "$later" }],
  ["defined-later-([1-9][0-9]*)$", { query: "a", includeAll: true, allValue: "$later-([1-9][0-9]*)$" }],
  ["$v", { query: "$v" }],
  ["label_values(app)", { query: { type: 1, label: "app" } }],
  ["1,2", { type: "custom", query: "One : 1\\,2, 3" }],
  ["fixed", { type: "constant", query: "fixed" }, ["other"]],
  ["", { type: "textbox", query: "default" }, [""]],
  ["2m", { type: "interval", query: "1h", auto: true, current: { value: "$__auto_interval_v" } }],
])("resolves to “%s”: %j", async (expected, json, requested = []) => {
  const list = [
    { name: "v", type: "query", ...json },
    { name: "later", type: "constant", query: "defined-later" },
  ];
  const variables = await resolveVariables(list, {
    range,
    requested: () => requested,
    fetchValues: async (query) => query.split(" "),
  });
  expect(interpolateQuery("$v", scopeOf(variables, range))).toBe(expected);
});

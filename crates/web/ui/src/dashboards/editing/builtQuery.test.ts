// The builder reads back each query that it writes, and no other.

import { expect, test } from "vitest";
import { AGGREGATIONS, type BuiltQuery, isQuantile, printBuiltQuery, readBuiltQuery } from "./builtQuery";

const METRICS = ["up", "sum", "rate", "summary_total", "job:up:sum", "wait_bucket", "http.requests", "inf"];
const LABELS = ["job", "by", "k8s.pod", 'a"),b'];
const VALUES = ["", "a b", "$pod", "5..", '"}, x="', "\\d+", "`", "# é\n"];

test("random choices are read back", () => {
  let seed = 1;
  const pick = <T>(list: readonly T[]) => list[(seed = (seed * 48_271) % 0x7fffffff) % list.length];
  const someLabels = () => LABELS.filter(() => pick([true, false, false]));
  for (let round = 0; round < 2000; round++) {
    const measure = pick(["value", "rate", "0.95"]);
    const aggregation = isQuantile(measure) ? "sum" : pick(["", ...Object.keys(AGGREGATIONS)]);
    const query: BuiltQuery = {
      metric: pick(METRICS),
      matchers: someLabels().map((name) => ({ name, type: pick(["=", "!=", "=~", "!~"]), value: pick(VALUES) })),
      measure,
      aggregation,
      by: aggregation ? someLabels() : [],
    };
    expect(readBuiltQuery(printBuiltQuery(query))).toEqual(query);
  }
});

test("spaces and the kind of quotes do not matter", () => {
  const query = readBuiltQuery("sum by(a)(\n  rate(x{ b =~ `\\d` } [$__rate_interval])\n)");
  expect(printBuiltQuery(query!)).toBe('sum by (a) (rate(x{b=~"\\\\d"}[$__rate_interval]))');
});

test.each([
  "rate(x[5m])",
  "x offset 1h",
  "x or y",
  "x # why",
  "sum(x) / 2",
  "sum without (a) (x)",
  '{__name__=~"x"}',
  'x{a="\\x41"}',
  "x{a='b'}",
  "sum(x",
  "42",
])("%s is left to the text field", (text) => expect(readBuiltQuery(text)).toBeNull());

// Which requests count as slow, and what is said to set them apart.

import { expect, test } from "vitest";
import type { TempoSeries } from "../../api/types";
import { keyValues } from "../fixture";
import { valueText } from "../values";
import {
  averageAmong,
  averageWork,
  findOutliers,
  type Outliers,
  rankDifferences,
  rankWork,
  slowThreshold,
} from "./differences";

const series = (labels: Record<string, string>, value: number): TempoSeries => ({ labels: keyValues(labels), value });

test.for<[Record<string, number>, number | null]>([
  [{ 0.5: 40, 1: 38, 16: 12, 32: 12 }, 1],
  [{ 0.01: 50, 1: 40, 2: 10 }, 1],
  [{ 1: 10, 2: 90 }, 1],
  [{ 1: 50, 16: 300, 32: 1 }, 1],
  [{ 1: 999, 8: 1 }, 1],
  [{ 1: 0, 2: 10 }, null],
  [{}, null],
])("the threshold of the histogram %j", ([counts, want]) => {
  expect(slowThreshold(Object.entries(counts).map(([__bucket, count]) => series({ __bucket }, count)))).toBe(want);
});

/** Each attribute is on all `total` spans of the group. */
const group = (__meta_type: string, total: number, attributes: Record<string, Record<string, number>>) =>
  Object.entries(attributes).flatMap(([attribute, counts]) => [
    series({ __meta_type: `${__meta_type}_total`, [attribute]: "nil" }, total),
    ...Object.entries(counts).map(([value, count]) => series({ __meta_type, [attribute]: value }, count)),
  ]);

test("values are ranked, equal ones are folded, and chance and unlisted values are not reported", () => {
  const { selected, baseline, differences, mixedNames } = rankDifferences([
    ...group("selection", 40, {
      "span.route": { cart: 30 },
      name: { "GET cart": 30, "GET home": 10 },
      "resource.pod": { b: 40 },
      "span.method": { GET: 40 },
      "span.browser": { old: 14 },
      "span.user": { ann: 8 },
    }),
    ...group("baseline", 1000, {
      "span.route": { cart: 20 },
      name: { "GET cart": 20, "GET home": 980 },
      "resource.pod": { a: 600, b: 400 },
      "span.method": { GET: 1000 },
      "span.browser": { old: 240 },
      "span.user": { bob: 200, eve: 190 },
    }),
  ]);
  expect([selected, baseline]).toEqual([40, 1000]);
  expect(mixedNames).toEqual(["GET cart", "GET home"]);
  expect(differences.map(({ values, share }) => [values.map(({ value }) => valueText(value)).join(), share])).toEqual([
    ["GET cart,cart", 0.75],
    ["b", 1],
  ]);
});

type WorkRow = [count: number, seconds: number, childSeconds?: number];

function work(requests: number, byName: Record<string, WorkRow>) {
  const column = (at: number, label = "name") =>
    Object.entries(byName).map(([name, sums]) => series({ [label]: name }, sums[at] ?? 0));
  return averageWork({ counts: column(0), seconds: column(1), childSeconds: column(2, "parent.name") }, requests);
}

test("spans that only wrap the slow one are not listed", () => {
  const slow = work(1, { cors: [1, 2.01, 2], router: [1, 2, 2], all: [1, 1, 3], SELECT: [1, 2] });
  expect(rankWork(slow, new Map(), 2).map(({ name }) => name)).toEqual(["SELECT"]);
});

test("work is ranked by the time that it adds to a request", () => {
  const slow = work(2, { render: [2, 1], SELECT: [400, 0.8], retry: [2, 1.2] });
  const usual = work(100, { render: [100, 49], SELECT: [200, 1] });
  expect(
    rankWork(slow, usual, 1.5).map(({ name, selected, baseline }) => [name, selected.count, baseline.count]),
  ).toEqual([
    ["retry", 1, 0],
    ["SELECT", 200, 2],
  ]);
});

test.for<[Record<string, number>, number, Outliers | null]>([
  [{ 1: 900, 2: 429, 512: 1 }, 430, { count: 1, seconds: 3 }],
  [{ 1: 900, 2: 427, 16: 2, 512: 1 }, 430, { count: 3, seconds: 3 }],
  [{ 1: 900, 2: 429, 4: 1 }, 430, null],
  [{ 1: 900, 2: 50, 512: 50 }, 100, null],
  [{ 1: 900, 512: 1 }, 1, null],
])("the outliers of the histogram %j", ([counts, slowCount, want]) => {
  const histogram = Object.entries(counts).map(([__bucket, count]) => series({ __bucket }, count));
  expect(findOutliers(histogram, slowCount)).toEqual(want);
});

test("work is averaged over the requests that have it", () => {
  expect(averageAmong({ requests: 400, count: 0.25, seconds: 0.125 }, 5)).toEqual({
    requests: 5,
    count: 20,
    seconds: 10,
  });
});

test.for<[Record<string, number>, string[]]>([
  [{ cart: 9 }, []],
  [{ cart: 8, export: 1 }, ["cart"]],
])("the names of %j to compare within", ([name, want]) => {
  const names = { name };
  expect(rankDifferences([...group("selection", 9, names), ...group("baseline", 9, names)]).mixedNames).toEqual(want);
});

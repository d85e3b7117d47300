// Plans of queries, calculations and transformations.

import { expect, test, vi } from "vitest";
import type { PrometheusPoint } from "../../api/types";
import type { PanelJson } from "../model/grafana";
import { layOut } from "../model/layout";
import { normalizeDashboard } from "../model/normalize";
import { toFrames, type Frame } from "./frames";
import { createLimiter } from "./limiter";
import { CLIENTS, runQuery } from "./load";
import { planPanel } from "./plan";
import { reduceValues } from "./reduce";
import { transformFrames } from "./transform";

function plan(panel: PanelJson) {
  const { sections } = normalizeDashboard({ panels: [{ targets: [{ expr: "up" }], ...panel }] });
  return planPanel(layOut(sections, new Map())[0].panels[0], { start: 7207, end: 10_807 });
}

test.each<[PanelJson, object]>([
  [{ targets: [{ expr: "increase(a[$__interval])" }] }, { query: "increase(a[15s])", alertQuery: "increase(a[5m])" }],
  [{ type: "timeseries" }, { language: "promql", start: 7200, end: 10_800, step: 15 }],
  [
    { type: "stat", interval: ">7m" },
    { start: 7447, end: 10_807, step: 420 },
  ],
  [
    { timeFrom: "1m", timeShift: "1h" },
    { start: 7147, end: 7207 },
  ],
  [{ targets: [{ expr: 'up{a=~"b|c"}', instant: true }] }, { language: "promql", step: null }],
  [{ targets: [{ expr: 'rate({a="b"} |= "c" [1m])' }] }, { language: "logql" }],
  [
    { datasource: "Loki", targets: [{ expr: "$__auto", queryType: "instant" }] },
    { language: "logql", query: "1h" },
  ],
])("plans %j", (panel, query) => expect(plan(panel).queries).toMatchObject([query]));

test("a single value over days asks for cached points, and ends now", async () => {
  const panel = { type: "stat", timeFrom: "7d" };
  vi.spyOn(CLIENTS.promql, "queryRange").mockImplementation(async (_, { end }) => ({
    status: "success",
    data: { resultType: "matrix", result: [{ metric: {}, values: [[end, "1"]] }] },
  }));
  const [query] = plan(panel).queries;
  expect(query).toMatchObject({ start: -329 * 1800, step: 1800 });
  const { data } = await runQuery(query, new AbortController().signal);
  expect(data.result).toMatchObject([{ values: [10_800, 10_807].map((time) => [time, "1"]) }]);
  expect(plan({ ...panel, options: { reduceOptions: { calcs: ["sum"] } } }).queries[0].end).toBe(10_807);
});

test("names what it ignores", () => {
  expect(plan({ datasource: { type: "mysql" }, timeFrom: "now/d" }).ignored).toEqual([
    "time override “now/d”",
    "query A (mysql)",
  ]);
  const transformations = [{ id: "constructor" }, { id: "calculateField", options: { mode: "unary" } }];
  expect(transformFrames(TABLE, transformations).ignored).toHaveLength(2);
});

test.each(
  Object.entries({ lastNotNull: 5, last: NaN, mean: 4, median: 4.5, diff: 1, delta: 7, range: 5, other: null }),
)("%s is %s", (id, expected) => expect(reduceValues([null, 4, 6, 1, 5, NaN], id)).toBe(expected));

function frames(refId: string, values: Record<string, number>, format?: string, label = "pod"): Frame[] {
  const result = Object.entries(values).map(([name, value]) => ({
    metric: { [label]: name },
    value: [Math.PI, `${value}`] as PrometheusPoint,
  }));
  return toFrames(
    { resultType: "vector", result },
    { ...plan({}).queries[0], end: 9, refId, format, legendFormat: `{{ ${label} }}` },
    false,
  );
}
const SERIES = frames("A", { a: 1, b: 2 });
const TABLE = frames("A", { a: 1, b: 2 }, "table");
const TABLES = [...TABLE, ...frames("B", { b: 5 }, "table")];
const ABOVE_ONE = { fieldName: "Value #A", config: { id: "greater", options: { value: 1 } } };
const BY_TIME = { Time: { operation: "groupby" }, "Value #A": { operation: "aggregate", aggregations: ["sum"] } };

test.each<[string, object, Frame[], string]>([
  ["merge", {}, TABLES, "Time=9,9 pod=a,b Value #A=1,2 Value #B=,5"],
  ["merge", {}, [], ""],
  ["joinByField", { byField: "pod", mode: "inner" }, TABLES, "pod=b Time 1=9 Value #A=2 Time 2=9 Value #B=5"],
  ["joinByField", {}, frames("A", { "+Inf": 7, 1: 4 }, "heatmap", "le"), "Time=9 1=4 +Inf=3"],
  ["organize", { indexByName: { pod: 0 }, renameByName: { pod: "P" } }, TABLE, "P=a,b Time=9,9 Value #A=1,2"],
  ["filterFieldsByName", { include: { pattern: "p.*" } }, TABLE, "pod=a,b"],
  ["filterByValue", { filters: [ABOVE_ONE] }, TABLE, "Time=9 pod=b Value #A=2"],
  ["sortBy", { sort: [{ field: "pod", desc: true }] }, TABLE, "Time=9,9 pod=b,a Value #A=2,1"],
  ["limit", { limitField: 1 }, TABLE, "Time=9 pod=a Value #A=1"],
  ["groupBy", { fields: BY_TIME }, TABLE, "Time=9 Value #A (sum)=3"],
  ["renameByRegex", { regex: "Value #(.)" }, TABLE, "Time=9,9 pod=a,b A=1,2"],
  ["reduce", { reducers: ["max"] }, SERIES, "Field=a,b Max=1,2"],
  ["seriesToRows", {}, SERIES, "Time=9,9 Metric=a,b Value=1,2"],
  ["labelsToFields", {}, SERIES.slice(1), "Time=9 pod=b Value=2"],
  ["calculateField", { replaceFields: true }, SERIES, "Time=9 Total=3"],
  ["calculateField", { mode: "binary", binary: { left: "b", right: "4" } }, SERIES, "Time=9 a=1 b=2 b + 4=6"],
])("%s %j", (id, options, input, expected) => {
  const fields = transformFrames(input, [{ id, options }]).frames.flat();
  expect(fields.map(({ name, values }) => `${name}=${values}`).join(" ")).toBe(expected);
});

const column = (name: string, values: string[]) => ({ name, type: "string" as const, values });

test("a join keeps repeated keys, up to a limit", () => {
  const join = (input: Frame[]) =>
    transformFrames(input, [{ id: "joinByField", options: { byField: "pod" } }]).frames[0];
  const containers = [column("pod", ["a", "a", "b"]), column("container", ["x", "y", "z"])];
  const nodes = [column("pod", ["a", "c"]), column("node", ["n", "m"])];
  expect(join([containers, nodes]).map(({ values }) => values.join())).toEqual(["a,a,b,c", "x,y,z,", "n,n,,m"]);
  const same = [column("pod", Array(1000).fill("a"))];
  expect(() => join([same, [...same]])).toThrow("over 100000 rows");
});

test("a transformation applies to the frames that its filter selects", () => {
  const only = (options: string, id = "byRefId") => ({ id, options });
  const { frames: result, ignored } = transformFrames(
    [...TABLES, ...frames("C", { a: 7, c: 8 }, "table")],
    [
      { id: "limit", options: { limitField: 1 }, filter: only("C") },
      { id: "merge", filter: only("/^(?:A|B)$/") },
      { id: "filterFieldsByName", options: { include: { names: ["pod"] } }, filter: only("merge-A-B") },
      { id: "limit", options: { limitField: 0 }, filter: only("x", "byName") },
    ],
  );
  expect(result.map((frame) => frame.map(({ values }) => values).join(" "))).toEqual(["a,b", "9 a 7"]);
  expect(ignored).toEqual(["transformation “limit” with the filter “byName”"]);
});

test("the limiter bounds tasks, survives failures and skips aborted tasks", async () => {
  const limit = createLimiter(2);
  const started: number[] = [];
  const tasks = [0, 1, 2, 3].map((n) =>
    limit(n === 2 ? AbortSignal.abort() : new AbortController().signal, () => Promise.reject(started.push(n))),
  );
  expect(started).toEqual([0, 1]);
  await Promise.allSettled(tasks);
  expect(started).toEqual([0, 1, 3]);
});

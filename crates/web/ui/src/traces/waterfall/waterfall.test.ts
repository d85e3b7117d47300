// The rows of a trace, however its ids and times are, and where its time goes.

import { expect, test } from "vitest";
import { hexId, resourceSpans, type TestSpan } from "../fixture";
import { findConsumers, initialRow, selfSeconds } from "./causes";
import { linesOfRow, mergeLines } from "./lines";
import { buildRows, fitIndents, reveal, visibleRows, type WaterfallRow, windowAround } from "./rows";
import { buildTrace } from "./trace";

const traceOf = (spans: TestSpan[]) => buildTrace(resourceSpans(spans))!;
const rowsOf = (spans: TestSpan[]) => buildRows(traceOf(spans).roots);
const folds = (rows: WaterfallRow[]) => new Set(rows.filter(({ repeats }) => repeats));

/** A dot for each level, the name, the number of repeats, and `?` for a flaw. */
const outline = (rows: WaterfallRow[]) =>
  rows
    .map(({ depth, span, repeats }) => [
      ".".repeat(depth),
      span.name,
      repeats && `×${repeats.length}`,
      span.flaws[0] && "?",
    ])
    .map((parts) => parts.join(""))
    .join(" ");

const loop = (count: number, table: string, firstId: number): TestSpan[] =>
  Array.from({ length: count }, (_, n) => ({
    id: firstId + n,
    parent: 1,
    name: table,
    time: [10 * n, 10 * n + 4],
    sql: `SELECT * FROM ${table} WHERE id = ${n}`,
  }));

test.for<[string, TestSpan[], string]>([
  ["children by their start", [{ id: 3, parent: 1, time: [2, 3] }, { id: 2, parent: 1 }, { id: 1 }], "1 .2 .3"],
  ["a parent of zeros", [{ id: 1, parent: 0 }], "1"],
  [
    "an orphan",
    [
      { id: 2, parent: 9 },
      { id: 3, parent: 2 },
      { id: 1, time: [5, 6] },
    ],
    "1 2? .3",
  ],
  [
    "a loop",
    [
      { id: 4, parent: 3 },
      { id: 2, parent: 3 },
      { id: 3, parent: 2 },
    ],
    "3? .4 .2",
  ],
  ["its own parent", [{ id: 1, parent: 1 }], "1?"],
  ["a doubled id", [{ id: 1 }, { id: 1, name: "twin" }, { id: 2, parent: 1 }], "1 .2 twin?"],
  [
    "Zipkin's shared id",
    [
      { id: 1 },
      { id: 2, parent: 1, kind: "SERVER", name: "s" },
      { id: 2, parent: 1, kind: "CLIENT" },
      { id: 3, parent: 2 },
    ],
    "1 .2 ..s ...3",
  ],
  [
    "wrong clocks",
    [{ id: 1 }, { id: 2, parent: 1, time: [-900, -800] }, { id: 3, parent: 1, time: [5, 2] }],
    "1 .2? .3?",
  ],
  [
    "statements in turn",
    [{ id: 1 }, ...loop(5, "a", 10), ...loop(6, "b", 20), ...loop(2, "c", 30)],
    "1 .a×5 .b×6 .c .c",
  ],
])("%s", ([, spans, want]) => {
  const rows = rowsOf(spans);
  expect(outline(visibleRows(rows, folds(rows)))).toBe(want);
  expect(rows.filter(({ repeats }) => !repeats)).toHaveLength(spans.length);
});

test("a chain of 12,000 spans overflows no stack", { timeout: 60_000 }, () => {
  const chain = Array.from({ length: 12_000 }, (_, n) => ({ id: n + 1, parent: n }));
  expect(rowsOf(chain)[0].lastBelow).toBe(11_999);
});

test("a hidden row is revealed, and a closed row shows the errors below it", () => {
  const rows = rowsOf([
    { id: 1 },
    ...loop(5, "a", 10),
    ...loop(5, "b", 20),
    { id: 2, parent: 14, time: [41, 42], isError: true },
  ]);
  const failed = rows.find(({ span }) => span.isError)!;
  expect(outline(visibleRows(rows, reveal(folds(rows), failed)))).toBe("1 .a×5 ..a ..a ..a ..a ..a ...2 .b×5");
  expect(outline(rows.filter(({ hasError }) => hasError))).toBe("1 .a×5 ..a ...2");
});

test.for<[string, TestSpan["time"], number[]]>([
  ["a task soon after the request", [300, 3000], [0, 3]],
  ["a task an hour later", [3_600_000, 3_601_000], [0, 0.1]],
  ["a clock that is a day behind", [-86_400_000, -86_399_000], [0, 0.1]],
  ["an end in ten years", [50, 3e11], [0, 0.1]],
])("the window with %s", ([, time, [start, end]]) => {
  const { window } = traceOf([
    { id: 1, time: [0, 100] },
    { id: 2, parent: 1, time },
  ]);
  expect(window).toEqual({ start, end });
});

test("a span of a delayed task is shown in the time of that task", () => {
  const trace = traceOf([
    { id: 1 },
    { id: 2, parent: 1, time: [60_000, 62_000] },
    { id: 3, parent: 2, time: [61_000, 61_001] },
  ]);
  expect(buildRows(trace.roots).map((row) => windowAround(row, trace.window).end)).toEqual([0.001, 62, 62]);
});

test("the time of overlapping children counts once", () => {
  const times: TestSpan["time"][] = [
    [10, 50],
    [20, 30],
    [40, 60],
    [90, 200],
  ];
  const { roots } = traceOf([{ id: 1, time: [0, 100] }, ...times.map((time, n) => ({ id: n + 2, parent: 1, time }))]);
  expect(selfSeconds(roots[0])).toBeCloseTo(0.04);
});

test.for<[string, TestSpan[], string]>([
  ["a loop of queries", loop(50, "a", 10), ".a×50"],
  ["a slow call beside a short loop", [...loop(5, "a", 10), { id: 2, parent: 1, time: [100, 490] }], ".2"],
  [
    "the origin of an error",
    [
      { id: 2, parent: 1, isError: true },
      { id: 3, parent: 2, isError: true },
    ],
    "..3",
  ],
  [
    "an exception",
    [
      { id: 2, parent: 1, isError: true, more: { events: [{ name: "exception" }] } },
      { id: 3, parent: 2, isError: true },
    ],
    ".2",
  ],
])("a trace opens at %s", ([, spans, want]) => {
  const trace = traceOf([{ id: 1, time: [0, 500] }, ...spans]);
  expect(outline([initialRow(buildRows(trace.roots), findConsumers(trace))])).toBe(want);
});

test("a span has the lines that name it or its children, and those without a span that were written meanwhile", () => {
  const rows = rowsOf([
    { id: 1, time: [0, 100] },
    { id: 2, parent: 1, time: [10, 20] },
    { id: 3, parent: 2, time: [10, 12] },
  ]);
  const lines = [
    { text: "parent", time: 0.015, spanId: hexId(1) },
    { text: "child", time: 5, spanId: hexId(3) },
    { text: "meanwhile", time: 0.015 },
    { text: "later", time: 0.05 },
  ];
  expect(linesOfRow(lines, rows, rows[1]).map(({ text }) => text)).toEqual(["child", "meanwhile"]);
});

test.for(["db.query.text", "db.statement", "sql.query"])("%s holds a statement", (key) => {
  expect(traceOf([{ id: 1, attributes: { [key]: "SELECT 1" } }]).spans[0].statement).toBe("SELECT ?");
});

test("a trace lasts from its first start to its last end, and no part of it takes longer", () => {
  const calls = [2, 3, 4].map((id): TestSpan => ({ id, parent: 1, name: "call", time: [60_000, 120_000] }));
  const trace = traceOf([{ id: 1, time: [0, 100] }, ...calls, { id: 5, parent: 1, time: [-5000, -4999] }]);
  expect(trace.extent).toEqual({ start: -5, end: 120 });
  expect(findConsumers(trace)).toMatchObject([{ count: 3, seconds: 60 }]);
});

test.for([
  { depths: [3, 4, 16], indents: [3, 4, 16] },
  { depths: [900, 901, 902], indents: [14, 15, 16] },
  { depths: [2, 33, 34], indents: [0, 15.5, 16] },
])("the depths $depths have different indents", ({ depths, indents }) => {
  expect(depths.map(fitIndents(depths))).toEqual(indents);
});

test("a line that both searches find is listed once", () => {
  const [early, near, late] = [-90, 0, 660].map((time) => ({ time, text: "paid" }));
  expect(mergeLines([near, near], [early, near, near, late])).toEqual([early, near, near, late]);
});

// The rows of a trace, however its ids and times are, and where its time goes.

import { expect, test } from "vitest";
import { hexId, resourceSpans, seededRandom, type TestSpan } from "../fixture";
import { findConsumers, initialRow, selfSeconds } from "./causes";
import { findCriticalPath } from "./criticalPath";
import { linesOfRow, mergeLines } from "./lines";
import { buildRows, fitIndents, reveal, visibleRows, type WaterfallRow, windowAround } from "./rows";
import { buildTrace, spanName } from "./trace";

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
  ["a caller elsewhere", [9, 9, 8].map((parent, n) => ({ id: n + 1, parent })), "1 2 3?"],
  ["its own parent", [{ id: 1, parent: 1 }], "1?"],
  ["a doubled id", [{ id: 1 }, { id: 1, name: "twin" }, { id: 2, parent: 1 }], "1 .2 twin?"],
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
  expect(findCriticalPath(traceOf(chain)).size).toBe(12_000);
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

test.for<[string, Record<string, string>, string]>([
  ["GET", { "server.address": "bank" }, "GET bank"],
  ["GET", { "http.url": "https://ann:secret@bank:8443/a@b?key=1" }, "GET bank:8443/a@b"],
  ["GET bank", { "net.peer.name": "bank" }, "GET bank"],
  ["GET", { "url.full": "/rates" }, "GET"],
])("the call %s with %j reads %s", ([name, attributes, want]) => {
  const spans = (["CLIENT", "SERVER"] as const).map((kind, n) => ({ id: n + 1, name, kind, attributes }));
  expect(traceOf(spans).spans.map((span) => spanName(span, { withPath: true }))).toEqual([want, name]);
});

const child = (id: number, start: number, end: number, more?: Partial<TestSpan>): TestSpan => ({
  id,
  parent: 1,
  time: [start, end],
  ...more,
});

/** Below a request of 100 ms whose caller is missing. */
const criticalSteps = (spans: TestSpan[]) =>
  [...findCriticalPath(traceOf([child(1, 0, 100, { parent: 99 }), ...spans]))]
    .flatMap(([span, intervals]) => intervals.map((interval) => ({ span, ...interval })))
    .toSorted((a, b) => a.start - b.start);

test.for<[string, TestSpan[], string]>([
  ["calls in a row", [child(2, 10, 41), child(3, 40, 90)], "1 2 3 1"],
  ["calls at once", [child(2, 10, 40), child(3, 11, 90), child(4, 12, 20, { parent: 2 })], "1 3 1"],
  ["a timeout", [child(2, 10, 500, { kind: "SERVER" })], "1 2"],
  ["a task", [child(2, 10, 500, { kind: "CONSUMER" })], "1"],
  ["a second request of the caller", [child(2, 110, 150, { parent: 99 })], "1 2"],
])("the critical path with %s", ([, spans, want]) => {
  expect(
    criticalSteps(spans)
      .map(({ span }) => span.name)
      .join(" "),
  ).toBe(want);
});

test("each moment of a random request belongs to one span that runs then", () => {
  const random = seededRandom(1);
  for (let round = 0; round < 30; round++) {
    const steps = criticalSteps(
      Array.from({ length: 30 }, (_, n) => child(n + 2, random(120) - 10, random(120), { parent: 1 + random(n + 1) })),
    );
    expect([...steps.map(({ start }) => start), 0.1]).toEqual([0, ...steps.map(({ end }) => end)]);
    expect(steps.every(({ span, start, end }) => span.start <= start && end <= span.end)).toBe(true);
  }
});

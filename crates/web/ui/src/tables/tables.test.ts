import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import type { RangeSeries } from "../api/types";
import { toParquet } from "./parquet";
import { resultTable, toCsv } from "./resultTable";

const tableOf = (result: RangeSeries[]) => resultTable({ data: { resultType: "matrix", result } });
const TABLE = tableOf([
  { metric: { value: "é€" }, values: [[1.5, "+Inf"]] },
  { metric: { constructor: '=A("b")' }, values: [[1_800_000_000, "5000000000"]] },
] as RangeSeries[]);

test("CSV has a column for each label", () => {
  expect(toCsv(TABLE)).toEqual([
    `constructor,label_value,time,value
,é€,1970-01-01T00:00:01.500Z,Infinity
"'=A(""b"")",,2027-01-15T08:00:00Z,5000000000
`,
  ]);
});

test("histograms are refused", () => {
  expect(() => tableOf([{ metric: {}, histograms: [[1, { count: "1", sum: "1" }]] }])).toThrow("histogram_count");
});

// After a change, read the file with DuckDB and PyArrow before you update the digest.
test("Parquet has the bytes that other readers accept", async () => {
  const bytes = new Uint8Array(await new Blob(toParquet(TABLE)).arrayBuffer());
  expect(createHash("sha1").update(bytes).digest("hex")).toBe("e26ab5e2927b949c3aaf58537f2672f33ea46cef");
});

// Lines: exact times, merging, fields, export formats and the stream of a tail.

import { expect, test } from "vitest";
import { EXPORT_FORMATS } from "./exportFormats";
import { listedFields } from "./fields";
import { readJsonLines } from "./jsonLines";
import { makeLine, mergeLines, toRfc3339 } from "./line";
import { readView } from "./view";

const lineAt = (nanos: number, text = "", labels = {}) =>
  makeLine(String(1_700_000_000_000_000_000n + BigInt(nanos)), text, labels);

test("writes times without rounding", () => {
  expect(toRfc3339(lineAt(999_999_999).timeNs)).toBe("2023-11-14T22:13:20.999999999Z");
});

test("merges by nanoseconds, each line once, up to the limit", () => {
  const known = [lineAt(3, "c"), lineAt(1, "a")];
  const arrived = [lineAt(2, "late"), lineAt(3, "c"), lineAt(3, "c", { pod: "2" }), lineAt(3, "d")];
  expect(mergeLines(known, arrived, 4).map((line) => line.text)).toEqual(["d", "c", "c", "late"]);
});

test("a label comes before metadata, and both before the fields of the text", () => {
  const fields = JSON.parse('{"__proto__":"x","line_level":"own","app_extracted":"b"}');
  const line = makeLine("1", "", { app: "a" }, { line_level: "info", __error__: "E", empty: "" }, { fields });
  const found = listedFields(line).map(({ name, value }) => `${name}=${value}`);
  expect(found).toEqual(["app=a", "line_level=info", "__proto__=x", "app_extracted=b"]);
});

test.for([
  ["-1.5", "-1.5,-1.5"],
  ['a,"b"\nc', '-1.5,"a,""b""\nc"'],
  ["=1+1", "-1.5,'=1+1"],
])("writes %j as CSV", ([text, want]) => {
  expect(EXPORT_FORMATS.csv.row(lineAt(1, text, { k: "-1.5" }), ["k"])).toBe(`2023-11-14T22:13:20.000000001Z,${want}`);
});

test("reads JSON lines that are cut anywhere", async () => {
  const body = new ReadableStream({
    start(controller) {
      for (const byte of new TextEncoder().encode('"é😀"\n\n2\n{"cut')) controller.enqueue(Uint8Array.of(byte));
      controller.close();
    },
  });
  const values = [];
  for await (const batch of readJsonLines(body)) values.push(...batch);
  expect(values).toEqual(["é😀", 2]);
});

test.for<[string, object]>([
  ["around=1e9&limit=-1&column=&line=x", { aroundNs: null, limit: 1000, columns: [], markedHash: null }],
  ["around=1700000000000000001&live=1", { aroundNs: 1_700_000_000_000_000_001n, limit: 50, isLive: false }],
  ["limit=99999&column=b&column=a&column=b", { limit: 2000, columns: ["b", "a"] }],
])("reads the address ?%s", ([search, want]) => {
  expect(readView(new URLSearchParams(search), { matchers: [], stages: [] }, 2000)).toMatchObject(want);
});

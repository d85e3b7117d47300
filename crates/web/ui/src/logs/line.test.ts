// Lines: exact times, merging, fields, export formats and the stream of a tail.

import { expect, test } from "vitest";
import { listedFields } from "./fields";
import { readJsonLines } from "./jsonLines";
import { makeLine, mergeLines } from "./line";
import { readView } from "./view";

const lineAt = (nanos: number, text = "", labels = {}) =>
  makeLine(String(1_700_000_000_000_000_000n + BigInt(nanos)), text, labels);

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

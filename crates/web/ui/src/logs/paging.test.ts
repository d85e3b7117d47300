// Paging neither loses nor repeats lines, however many have one time.

import { expect, test } from "vitest";
import { type LogLine, makeLine } from "./line";
import { allLines, type PageReader } from "./paging";
import { unquote } from "./query";

/** The filters that paging appends. */
const FILTER = / (?:\| (\w+))?(\S\S) ?("(?:[^"\\]|\\.)*")/g;

function passes(line: LogLine, [, name, operator, literal]: string[]): boolean {
  const text = unquote(literal);
  const isMatch = name ? new RegExp(text.replace("(?s)", "")).test(line.labels[name] ?? "") : line.text.includes(text);
  return isMatch !== operator.startsWith("!");
}

async function readAll(stored: LogLine[], limit: number): Promise<LogLine[]> {
  const read: PageReader = async (query, { startNs, endNs }) =>
    [...query.matchAll(FILTER)]
      .reduce((lines, stage) => lines.filter((line) => passes(line, stage)), stored)
      .filter(({ timeNs }) => timeNs >= startNs && timeNs < endNs)
      .slice(0, limit);
  const lines = [];
  for await (const page of allLines(read, '{a="b"}', { startNs: 0n, endNs: 200n }, limit)) lines.push(...page);
  return lines;
}

const generate = (make: (index: number) => LogLine) => Array.from({ length: 200 }, (_, index) => make(index));

test.for(
  Object.entries({
    "no lines": [],
    "different times": generate((i) => makeLine(`${i}`, "x")),
    "runs of seven": generate((i) => makeLine(`${Math.floor(i / 7)}`, `${i}`)),
    "one time": generate((i) => makeLine("5", `😀 "line" ${i}`)),
    "texts that are prefixes": generate((i) => makeLine(`${Math.floor(i / 40)}`, "a".repeat(i % 40))),
    "one text in many streams": generate((i) => makeLine("199", "x", i ? { pod: `web.${i}` } : {})),
  }),
)("%s", { timeout: 120_000 }, async ([, stored]) => {
  for (const limit of [5, 7, 8, 50, 200, 201]) {
    const lines = await readAll(stored, limit);
    expect(lines.map((line) => line.timeNs)).toEqual(stored.map((line) => line.timeNs));
    expect(new Set(lines).size).toBe(stored.length);
  }
});

test("fails rather than lose lines that no filter tells apart", async () => {
  const equal = generate(() => makeLine("1", "x"));
  await expect(readAll(equal, 50)).rejects.toThrow("cannot be told apart");
});

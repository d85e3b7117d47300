// Untrusted text as spans.

import { expect, test } from "vitest";
import { clip, foldLines, toSpans } from "./spans";

test.for([
  ["\x1b[1;31mred\x1b[22m thin\x1b[m end", "[ansi-1 ansi-bold|red][ansi-1| thin] end"],
  ["\x1b[38;5;46ma\x1b[38;2;0;0;255mb\x1b[39;48;5;31mc", "[ansi-2|a][ansi-4|b]c"],
  ["\x1b[8mnot hidden\x1b[2J\x1b]0;title\x07", "not hidden"],
  ["\x1b]8;;javascript:x\x1b\\text\x1b]8;;\x1b\\", "text"],
  ["cut\x1b[3", "cut[log-control|\\u001b][3"],
  ["a\u202eb\rc\r\n\td", "a[log-control|\\u202e]b[log-control|\\u000d]c\n\td"],
  ["(https://a.example/b?c=1).", "([https://a.example/b?c=1|https://a.example/b?c=1])."],
  ["javascript:x data:x http://a.example@b.example", "javascript:x data:x http://a.example@b.example"],
  ["a Needle", "a [log-hit|Needle]"],
  ["\x1b[31ma\x1b[32mb".repeat(500), "ab".repeat(500)],
])("case %#", ([text, want]) => {
  const spans = toSpans(text, /(needle)/i).map((span) => {
    const kind = span.href ?? span.classes;
    return kind ? `[${kind}|${span.text}]` : span.text;
  });
  expect(spans.join("")).toBe(want);
});

test("clips between characters", () => {
  expect([clip("a😀b", 2), clip("ab", 2)]).toEqual(["a…", "ab"]);
});

test.for([
  ["Traceback\n  a\n  b\nKeyError\n", "Traceback ⋯ 2 lines ⋯ KeyError"],
  ["a\nb", "a\nb"],
  ["[\n1,\n2\n]", "[\n1,\n2\n]"],
])("folds %j", ([text, want]) => {
  expect(foldLines(text)).toBe(want);
});

test("a folded trace of Java shows its exception", () => {
  expect(foldLines("failed\na.BException: c\n\tat d\n\tat e")).toBe("failed ⋯ 2 lines ⋯ a.BException: c");
});

// Which frames of a stack trace are shown at first.

import { expect, test } from "vitest";
import { shortenStack } from "./stacks";

const HEAD = "Traceback (most recent call last):";
const python = (file: string) => `  File "${file}.py", line 1, in f\n    f()`;
const django = (name: string) => python(`/v/site-packages/django/${name}`);
const go = (file: string) => `main.f()\n\t${file}.go:1 +0x1d`;
const ruby = (file: string) => `\tfrom ${file}.rb:1:in 'f'`;
const ONE = "  ⋯ 1 library frame";
const TWO = "  ⋯ 2 library frames";

test.for<[string, string[], string[], number?]>([
  [
    "Python",
    [HEAD, django("a"), django("b"), python("views"), "    ^^^", django("c"), django("d"), "DoesNotExist"],
    [HEAD, TWO, python("views"), ONE, django("d"), "DoesNotExist"],
  ],
  [
    "Python, cut at its start",
    [HEAD, ...["a", "b", "c", "d", "e"].map(python), "Error"],
    ["⋯", ...["b", "c", "d", "e"].map(python), "Error"],
    120,
  ],
  ["only libraries", [HEAD, django("a"), django("b"), "Error"], [HEAD, django("a"), django("b"), "Error"]],
  [
    "Java",
    ["Error", "\tat java.A.f()", "\tat java.B.f()", "\tat shop.C.f()", "Caused by: E", "\tat sun.D.f()"],
    ["Error", "\tat java.A.f()", ONE, "\tat shop.C.f()", "Caused by: E", "\tat sun.D.f()"],
  ],
  [
    "Node.js",
    ["Error", "    at f (/a.js:1:1)", "    at g (/node_modules/b.js:1:1)", "    at h (node:events:1:1)"],
    ["Error", "    at f (/a.js:1:1)", TWO],
  ],
  [
    "Go, cut at its end",
    [go("/a"), go("/go/pkg/mod/b"), go("/c"), go("/d"), go("/e")],
    [go("/a"), ONE, go("/c"), go("/d"), "⋯"],
    75,
  ],
  [
    "Ruby, with a cause",
    ["a.rb:1:in `f': no (E)", ruby("/gems/b"), ruby("/usr/lib/ruby/c"), "/gems/d.rb:1:in 'D#f': cause (F)", ruby("e")],
    ["a.rb:1:in `f': no (E)", TWO, "/gems/d.rb:1:in 'D#f': cause (F)", ruby("e")],
  ],
  [
    "Go of Debian, and with -trimpath",
    [go("shop/a"), go("/usr/lib/go-1.19/src/sort/b"), go("net/http/c")],
    [go("shop/a"), TWO],
  ],
  ["PHP", ["#0 /app/a.php(1): f()", "#1 /app/vendor/b.php(2): g()"], ["#0 /app/a.php(1): f()", ONE]],
  ["a long message", [python("a"), "x".repeat(500)], [python("a"), `${"x".repeat(40)}…`], 120],
])("%s", ([, lines, want, length = 900]) => {
  expect(shortenStack(lines.join("\n"), length)).toBe(want.join("\n"));
});

test("other text is no stack trace", () => {
  expect(shortenStack("SELECT *\n  FROM books", 900)).toBeNull();
});

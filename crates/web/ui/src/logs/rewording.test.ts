// What is offered when a search finds nothing.

import { expect, test } from "vitest";
import { ALL_LINES } from "./fixture";
import { operatorHint, rewordSearch } from "./rewording";
import { withSearch } from "./search";

const reword = (typed: string) => rewordSearch(withSearch(ALL_LINES, typed));

test.for([
  ["Status:502 /cart", "Status=502 /cart"],
  ["status: 502", "status=502"],
  ["status >= 500 app == cart", "status>=500 app=cart"],
  ["5xx -method:get", "status=5xx -method=get"],
  ["errors", "level=error"],
  ["severity:WARN", "level=WARN"],
  ["timeout NOT healthz", "timeout -healthz"],
  ["(timeout)", "timeout"],
  ["a or b and c", "a OR b c"],
  ["can’t", "can't"],
  ["id=4bf9", '"id=4bf9"'],
])("%s may mean %s", ([typed, label]) => {
  expect(reword(typed)!.label).toBe(label);
});

test.for(["", "502", "terror", "https://a"])("%j has no other meaning", (typed) => {
  expect(reword(typed)).toBeNull();
});

test.for<[string, boolean, string?]>([
  ["a NOT b", false, "NOT"],
  ["a OR -b", false, "OR"],
  ["a=1 OR NOT b=2", false, "NOT"],
  ["NOT (a AND b)", false, "NOT"],
  ["(a OR b", true, "("],
  ["(a OR b", false, "("],
  ["a=1 or b=2", true, "or"],
  ['"a OR b"', true, "OR"],
  ["not found (404)", false],
  ["(a OR b) NOT c=1", true],
])("the hint for %s", ([typed, isEmpty, operator]) => {
  const hint = operatorHint(withSearch(ALL_LINES, typed), isEmpty);
  expect(hint?.split(/[“”]/)[1]).toBe(operator);
});

test("an impossible network is named", () => {
  expect(operatorHint(withSearch(ALL_LINES, "ip=192.0.2.0/33"), true)).toMatch("at most 32");
});

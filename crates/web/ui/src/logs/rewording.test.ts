// What is offered when a search finds nothing.

import { expect, test } from "vitest";
import { rewordSearch } from "./rewording";
import { withSearch } from "./search";

const reword = (typed: string) => rewordSearch(withSearch({ matchers: ['a="b"'], stages: [] }, typed));

test.for([
  ["Status:502 /cart", "Status=502 /cart"],
  ["status: 502", "status=502"],
  ["status >= 500 app == cart", "status>=500 app=cart"],
  ["5xx -method:get", "status=5xx -method=get"],
  ["errors", "level=error"],
  ["severity:WARN", "level=WARN"],
  ["can’t", "can't"],
  ["id=4bf9", '"id=4bf9"'],
])("%s may mean %s", ([typed, label]) => {
  expect(reword(typed)!.label).toBe(label);
});

test.for(["", "502", "terror", "https://a"])("%j has no other meaning", (typed) => {
  expect(reword(typed)).toBeNull();
});

// From typed words to a search stage, and back.

import { expect, test } from "vitest";
import { ALL_LINES } from "./fixture";
import { countQuery, joinQuery } from "./query";
import { findSearch, isSameSearch, searchedTerms, withSearch } from "./search";
import { wordsInsteadOfQuery } from "./typedWords";

const ALL = '{a="b"}';

test.for([
  ["timed  out", '"timed" "out"'],
  ['"timed out" -retry -"second try"', '"timed out" -"retry" -"second try"'],
  ['db "not closed', '"db" "not closed"'],
  ['"status":500 say"', '"\\"status\\":500" "say\\""'],
  ["KeyError: 'DATABASE_URL'", `"KeyError" "'DATABASE_URL'"`],
  ['<_>: open() "<_>" failed for /a/<_>', '"open()" "failed" "for" "/a/<_>"'],
  ["a - b --force -> -404", '"a" "-" "b" "--force" "->" -"404"'],
  ["[10/Oct/2000:13:55:36 -0700] 2001:db8:: C:\\x", '"[10/Oct/2000:13:55:36" "-0700]" "2001:db8::" "C:\\\\x"'],
  ["[<_> - -] -<_>", '"[<_>" "-" "-]" "-<_>"'],
  ['"-x" "a:"', '"-x" "a:"'],
  ['“timed out” -„second try“ “a b"', '"timed out" -"second try" "a b"'],
  ["*.png -/static/* a*b", '"<_>.png" -"/static/<_>" "a<_>b"'],
  ['SELECT * "count(*)" ***', '"SELECT" "count(*)" "***"'],
  ['a AND b "OR" c or d OR -e OR', '"a" "b" "OR" "c" "or" "d" "OR" -"e" "OR"'],
  ["x a AND b OR c", '"x" "a" or "c" "b" or "c"'],
  ["a OR b c", '"a" or "b" "c"'],
  ['x *.png OR "a|b c" OR d e OR f', '"x" "<_>.png" or "a|b c" or "d" "e" or "f"'],
  ['"request_id": "b31"', String.raw`"\"request_id\"" "b31"`],
  ['x größe>1 名前="a b"', String.raw`"x" | where "größe>1" | where "名前=\"a b\""`],
  ["app=cart panic status>=500", '"panic" | where "app=cart" | where "status>=500"'],
  ['x -res.code!=2* msg="timed out"', String.raw`"x" | where -"res.code!=2<_>" | where "msg=\"timed out\""`],
  ['x "a b" OR level>=warn', '"x" | where "a b" or "level>=warn"'],
  ["x ip=10.0.0.0/8 -2001:db8::/32", '"x" | where "ip=10.0.0.0/8" | where -"2001:db8::/32"'],
  ["x AND NOT status=200", '"x" | where -"status=200"'],
  ['x (a=1 OR b="c d")', String.raw`"x" | where "a=1" or "b=\"c d\""`],
  ['x NOT ("a b" OR f(c)) -(d=1)', '"x" -"a b" -"f(c)" | where -"d=1"'],
  ["x ((a AND b) OR c)", '"x" "a" or "c" "b" or "c"'],
  ["404 NOT FOUND (code=7)", '"404" "NOT" "FOUND" | where "code=7"'],
  ["do NOT retry (111: refused)", '"do" "NOT" "retry" "(111" "refused)"'],
  ['"NOT (a OR b)" "NOT" c=1', '"NOT (a OR b)" "NOT" | where "c=1"'],
  ['"a=b" a==b YQ== List<T> /p?a=b --n=1 a->1', '"a=b" "a==b" "YQ==" "List<T>" "/p?a=b" "--n=1" "a->1"'],
])("searches for %s", ([typed, terms]) => {
  const query = withSearch(ALL_LINES, typed);
  expect(joinQuery(query)).toBe(`${ALL} | search ${terms}`);
  expect(isSameSearch(findSearch(query)!.typed, typed)).toBe(true);
});

test.for([
  ["10.0.0.1", "10.0.0.1"],
  ['{"id":7}', '{"id":7}'],
  ["count failed", "count failed"],
  ['{c="d"}10.0.0.1', "10.0.0.1", '{c="d"}'],
  ['{c="}"} "a|b" e!=1 != "f" | json', '"a|b" e!=1', '{c="}"} != "f" | json'],
])("the query field takes %s for a search", ([typed, words, query]) => {
  expect(wordsInsteadOfQuery(typed)).toEqual({ words, query });
});

test.for([
  "",
  '{c="d"} |= "e"',
  '{c="d',
  "{",
  "{c}",
  '{c="d"} # e',
  '{c="d"} ',
  '{c="d"}[5m]',
  'sum(rate({c="d"}[1m]))',
  "sum by (",
  "vector(1)",
])("the query field takes %j for LogQL", (typed) => expect(wordsInsteadOfQuery(typed)).toBeNull());

test.for([
  ['qz -"a b"', '| search words "qz" -"a b"'],
  ["qz app=cart", '| search words "qz" | where "app=cart"'],
  ["qz OR f(x)", '| search words "qz" or "f(x)"'],
])("searches for %s as whole words", ([typed, stages]) => {
  const query = withSearch(ALL_LINES, typed, true);
  expect(joinQuery(query)).toBe(`${ALL} ${stages}`);
  expect(findSearch(query)).toMatchObject({ typed, isWholeWords: true });
  expect(joinQuery(withSearch(query, typed, false))).toBe(joinQuery(withSearch(ALL_LINES, typed)));
  expect(joinQuery(withSearch(query, "next"))).toBe(`${ALL} | search words "next"`);
});

test("the next search replaces any search that was typed", () => {
  const parts = [
    "a",
    "id",
    '"',
    '"',
    '"',
    ":",
    ",",
    " ",
    " ",
    " ",
    "-",
    "=",
    "{",
    "}",
    "*",
    "(",
    ")",
    " OR ",
    "“",
    "1",
  ];
  let state = 1;
  const pick = () => parts[(state = (state * 48_271) % 2_147_483_647) % parts.length];
  const kept = [];
  for (let round = 0; round < 2000; round++) {
    const typed = Array.from({ length: 2 + (round % 12) }, pick).join("");
    if (withSearch(withSearch(ALL_LINES, typed), "next").stages.length > 1) kept.push(typed);
  }
  expect(kept).toEqual([]);
});

test("counts of whole words need not drop errors", () => {
  expect(countQuery(withSearch(ALL_LINES, "c", true))).not.toContain("__error__");
});

test("highlights the parts of terms that are not excluded", () => {
  expect(searchedTerms(withSearch(ALL_LINES, "c*d -e f").stages)).toEqual(["c", "d", "f"]);
});

test("a field can have a list of values", () => {
  expect(joinQuery(withSearch(ALL_LINES, "status=(200 OR 404)"))).toBe(`${ALL} | where "status=200" or "status=404"`);
});

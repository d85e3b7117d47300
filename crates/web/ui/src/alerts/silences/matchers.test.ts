// Matchers as people type them.

import { expect, test } from "vitest";
import { formatMatcher, matchersText, matchesLiterally, parseMatchers, stopsMatching } from "./matchers";

test.each([
  [" host = db 1 \r\n\n", 'host="db 1"'],
  ['a=~"db-\\d+"', 'a=~"db-\\\\d+"'],
  ["service.name!~a|b", '"service.name"!~"a|b"'],
  ["a!=", 'a!=""'],
])("%j is read as %s", (text, expected) => expect(parseMatchers(text).map(formatMatcher)).toEqual([expected]));

test.each(["host", "=a", 'a="b', "a=b, c=d", 'a="b", c="d"', "a==b"])("%j is refused", (text) => {
  expect(() => parseMatchers(text)).toThrow("is not a matcher");
});

test("the matchers of any labels match these labels", () => {
  const labels = { "a b=": '~"x"\n\\d, ü', host: "db" };
  const matchers = parseMatchers(matchersText(labels));
  expect(matchesLiterally(matchers, labels)).toBe(true);
  expect(matchesLiterally(matchers, { ...labels, host: "web" })).toBe(false);
});

test.each([
  ["alertname=Full\nseverity=warning\nhost=db", { severity: "critical" }, true],
  ["alertname=Full\nhost=db", { severity: "critical" }, false],
  ["alertname=Full\nhost=db", { alertname: "Fuller" }, true],
  ["alertname=Other\nseverity=warning", { severity: "critical" }, false],
  ["severity=warning\nhost=other", { severity: "critical" }, false],
])("the silence %j loses its alert by the edit %j: %s", (text, edit, expected) => {
  const before = { alertname: "Full", severity: "warning" };
  expect(stopsMatching(parseMatchers(text), before, { ...before, ...edit })).toBe(expected);
});

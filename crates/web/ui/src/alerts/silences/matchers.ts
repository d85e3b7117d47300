// The matchers of a silence as text, one on each line.

import type { AlertmanagerMatcher, Labels } from "../../api/types";
import { quote } from "../../logs/query";

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"`;
const MATCHER = new RegExp(String.raw`^(${QUOTED}|[\w.:-]+)\s*(=~|!~|!=|=(?!~))\s*(${QUOTED}|[^"=]*)$`, "s");

export function formatMatcher({ name, value, isRegex, isEqual }: AlertmanagerMatcher): string {
  const [positive, negative] = isRegex ? ["=~", "!~"] : ["=", "!="];
  return (/^\w+$/.test(name) ? name : quote(name)) + (isEqual ? positive : negative) + quote(value);
}

export function matchersText(labels: Labels): string {
  return Object.entries(labels)
    .map(([name, value]) => formatMatcher({ name, value, isRegex: false, isEqual: true }))
    .join("\n");
}

/** Throws an error that names the first invalid line. */
export function parseMatchers(text: string): AlertmanagerMatcher[] {
  return text
    .split("\n")
    .map((line) => line.trim())
    .filter(Boolean)
    .map(parseMatcher);
}

function parseMatcher(line: string): AlertmanagerMatcher {
  const [, name, operator, value] = MATCHER.exec(line) ?? [];
  if (!name) throw new Error(`“${line}” is not a matcher. Write one on each line, such as host="db-1".`);
  return {
    name: readText(name),
    value: readText(value),
    isRegex: operator.endsWith("~"),
    isEqual: operator.startsWith("="),
  };
}

function readText(token: string): string {
  if (!token.startsWith('"')) return token;
  try {
    return JSON.parse(token) as string;
  } catch {
    // Such as "db-\d+", whose backslash is meant for the regular expression.
    return token.slice(1, -1);
  }
}

/** For pending alerts, which the server does not match. Regular expressions never match: they could backtrack for ever. */
export function matchesLiterally(matchers: AlertmanagerMatcher[], labels: Labels): boolean {
  return matchers.every(
    ({ name, value, isRegex, isEqual }) => !isRegex && ((labels[name] ?? "") === value) === isEqual,
  );
}

/** Whether a silence names an alert, and an edit takes the alert out of it. Looks only at the labels in `before`. */
export function stopsMatching(matchers: AlertmanagerMatcher[], before: Labels, after: Labels): boolean {
  const known = matchers.filter(({ name, isRegex }) => !isRegex && Object.hasOwn(before, name));
  return (
    known.some(({ name }) => name === "alertname") && matchesLiterally(known, before) && !matchesLiterally(known, after)
  );
}

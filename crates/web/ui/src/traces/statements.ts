// Database statements, and the words for those that repeat.

import type { OtlpAttribute } from "../api/types";
import { formatCount } from "../format/number";
import { attributeText } from "./values";

/** Fewer equal statements are common in healthy requests. */
export const MIN_REPEATS = 5;

const MAX_COMPARED_CHARACTERS = 4000;
const LITERAL = /"[^"]*"|'(?:[^']|'')*'?|%s|\$\d+|\b\d[\w.-]*|\b[\da-f]{8}-[\da-f-]{27}\b/gi;

/** Reads OpenTelemetry's key, its former one, and Zipkin's. ioredis reports `connect` as a statement. */
export const statementOf = (attributes?: OtlpAttribute[]) =>
  attributeText(attributes, "db.query.text", "db.statement", "sql.query").replace(/^connect$/, "");

/** Replaces literals and parameters by `?`, so that the statements of one loop are equal. */
export function normalizeStatement(statement: string): string {
  return statement
    .slice(0, MAX_COMPARED_CHARACTERS)
    .replace(LITERAL, (token) => (token.startsWith('"') ? token : "?"))
    .replace(/\s+/g, " ")
    .replace(/\?(?: ?, ?\?)+/g, "?")
    .trim();
}

/** An ORM names every column, which would push the table and the condition out of sight. */
export const abbreviateStatement = (statement: string) =>
  statement.replace(/^(\s*SELECT(?: DISTINCT)? )[^]{40,}?( FROM )/i, "$1…$2");

/** `the same SELECT, 214 times`. */
export function describeRepeats(statement: string, count: number): string {
  const verb = /^\s*([a-z]{2,12})(?:\s|$)/i.exec(statement)?.[1].toUpperCase() ?? "statement";
  return `the same ${verb}, ${formatCount(count)} times`;
}

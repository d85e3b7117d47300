// Translates between the controls of the search and TraceQL. The server decides whether a query is valid.

import type { OtlpValue } from "../api/types";
import { quote, unquote } from "../logs/query";
import { SERVICE_ATTRIBUTE } from "./api";

/** A query of one pair of braces, whose conditions all have to hold. */
export interface SpanFilter {
  service?: string;
  operation?: string;
  /** Such as `500ms`. */
  slowerThan?: string;
  onlyErrors?: boolean;
  /** Conditions that have no control. */
  others: string[];
}

export const IS_ERROR = "status = error";
export const IS_ROOT = 'span:parentID = ""';
/** The spans with which a service begins to work on a request or a task. */
const IS_REQUEST = `(kind = server || kind = consumer || ${IS_ROOT})`;

const TOKEN = /"(?:[^"\\]|\\.)*"|`[^`]*`|\/\/.*|&&|\|\||[^]/g;
const TEXT_CONDITION = /^(resource\.service\.name|(?:span:)?name)\s*=\s*("(?:[^"\\]|\\.)*")$/;
const DURATION_CONDITION = /^(?:span:)?duration\s*>\s*(\d+(?:\.\d+)?(?:ns|us|ms|s|m|h))$/;
const ERROR_CONDITION = /^(?:span:)?status\s*=\s*error$/;
const METRICS_STAGE = /\|\s*(?:rate|compare|\w+_over_time)\s*\(/;

const tokensOf = (query: string) => (query.match(TOKEN) ?? []).filter((token) => !token.startsWith("//"));

/** Splits at each `&&` outside of parentheses. Returns `null` unless the query is one pair of braces. */
function splitConditions(query: string): string[] | null {
  const tokens = tokensOf(tokensOf(query).join("").trim() || "{}");
  const inner = tokens.slice(1, -1);
  if (tokens[0] !== "{" || tokens.at(-1) !== "}" || inner.includes("{") || inner.includes("}")) return null;
  const conditions = [""];
  let depth = 0;
  for (const token of inner) {
    depth += Number(token === "(") - Number(token === ")");
    if (depth === 0 && token === "||") return [`(${inner.join("").trim()})`];
    conditions.push(depth === 0 && token === "&&" ? "" : conditions.pop() + token);
  }
  return conditions.map((condition) => condition.trim()).filter(Boolean);
}

/** Returns `null` for a query with structure, a pipeline or hints. */
export function parseFilter(query: string): SpanFilter | null {
  const conditions = splitConditions(query);
  if (!conditions) return null;
  const filter: SpanFilter = { others: [] };
  for (const condition of conditions) {
    const [, attribute, literal = ""] = TEXT_CONDITION.exec(condition) ?? [];
    const field = attribute === SERVICE_ATTRIBUTE ? "service" : "operation";
    const duration = DURATION_CONDITION.exec(condition)?.[1];
    if (unquote(literal) && !filter[field]) filter[field] = unquote(literal);
    else if (duration && !filter.slowerThan) filter.slowerThan = duration;
    else if (ERROR_CONDITION.test(condition)) filter.onlyErrors = true;
    else filter.others.push(condition);
  }
  return filter;
}

export function filterQuery({ service, operation, slowerThan, onlyErrors, others }: SpanFilter): string {
  const conditions = [
    service && `${SERVICE_ATTRIBUTE} = ${quote(service)}`,
    operation && `name = ${quote(operation)}`,
    slowerThan && `duration > ${slowerThan}`,
    onlyErrors && IS_ERROR,
    ...others,
  ].filter(Boolean);
  return conditions.length > 0 ? `{ ${conditions.join(" && ")} }` : "{}";
}

export const withCondition = (filter: SpanFilter, condition: string): SpanFilter =>
  filter.others.includes(condition) ? filter : { ...filter, others: [...filter.others, condition] };

/**
 * The spans that charts and comparisons count. Unless the filter says which spans it means, they are requests and
 * tasks, whose database queries would otherwise outnumber them.
 */
export function measuredSpans(filter: SpanFilter): SpanFilter {
  const { operation, others } = filter;
  const namesSpans = operation || others.some((condition) => !condition.startsWith("resource."));
  return namesSpans ? filter : withCondition(filter, IS_REQUEST);
}

export const countsRequests = ({ others }: SpanFilter) => others.includes(IS_REQUEST);

const withoutStrings = (query: string) =>
  tokensOf(query)
    .filter((token) => !/^["`]./s.test(token))
    .join("");

export const isMetricsQuery = (query: string) => METRICS_STAGE.test(withoutStrings(query));

/** Adds a stage to a search. Comments and the hints at its end are left out. */
export function withStage(query: string, stage: string): string {
  const search = tokensOf(query).join("");
  return `${search.replace(/\bwith\s*\([^(){}]*\)\s*$/, "").trim()} | ${stage}`;
}

export const attributeName = (scope: string, key: string) => `${scope}.${/^[\w.-]+$/.test(key) ? key : quote(key)}`;

/** Returns `null` for values that TraceQL cannot write. */
export function valueLiteral({ stringValue, boolValue, intValue, doubleValue }: OtlpValue = {}): string | null {
  if (stringValue !== undefined) return quote(stringValue);
  const text = String(boolValue ?? intValue ?? doubleValue);
  return /^(?:true|false|-?[\d.]+)$/.test(text) ? text : null;
}

/** With three digits: `2.15s`, `67.1ms`. */
export function durationLiteral(seconds: number): string {
  const [unit, size] = Object.entries({ s: 1, ms: 1e-3, us: 1e-6 }).find(([, least]) => seconds >= least) ?? [
    "ns",
    1e-9,
  ];
  return Number((seconds / size).toPrecision(3)) + unit;
}

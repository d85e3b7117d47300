// An alert as the form has it, and its expression.

import type { QueryOutline } from "../../api/types";
import { asLogQuery, loadOutline } from "../../logs/outline";
import { IGNORE_ERRORS, joinQuery } from "../../logs/query";
import { splitComparison } from "../rules";

export const CONDITIONS = {
  ">": "is above",
  ">=": "is at least",
  "<": "is below",
  "<=": "is at most",
  "==": "equals",
  "!=": "is not",
  absent: "has no data",
};
export type AlertCondition = keyof typeof CONDITIONS;

export interface AlertedQuery {
  query: string;
  language: "logql" | "promql";
  name?: string;
}

export interface AlertDraft extends Required<AlertedQuery> {
  /** Of a `query` in LogQL. `withOutline` adds it, and the functions that write the rule need it. */
  outline?: QueryOutline;
  /** What the number means, for the message. */
  subject: string;
  /** The tile that a query of metrics is about, or "". LogQL names its application itself. */
  application: string;
  /** The lines of a log query are counted over this duration. */
  window: string;
  condition: AlertCondition;
  /** As typed. */
  threshold: string;
  /** The rule's `for`. */
  duration: string;
  severity: string;
  /** Empty if the routes decide. */
  receiver: string;
}

export const INTERVAL_SECONDS = 60;

export const logqlOf = ({ language, query }: AlertedQuery) => (language === "logql" && query.trim() ? query : "");

/** Fails if the outline is not available, because the rule depends on it. */
export const withOutline = async (draft: AlertDraft): Promise<AlertDraft> => ({
  ...draft,
  outline: logqlOf(draft) ? await loadOutline(draft.query) : undefined,
});

/** A metric query that ends in a comparison brings its own condition. */
export function newDraft({ query, language, name = "" }: AlertedQuery, isLines = false): AlertDraft {
  const compared = isLines ? null : splitComparison(query);
  return {
    name,
    language,
    query: compared?.expression ?? query.trim(),
    subject: "",
    application: "",
    window: "5m",
    condition: compared?.operator ?? ">",
    threshold: String(compared?.threshold ?? (isLines ? 0 : "")),
    duration: isLines ? "0m" : "5m",
    severity: "warning",
    receiver: "",
  };
}

/** Returns the query of the number that the condition tests. No lines count as 0, so that "is below" can fire. */
export function valueQuery(draft: AlertDraft): string {
  const lines = asLogQuery(draft.outline);
  if (!lines) return draft.query.trim();
  // A single line that a parser rejects would fail the whole rule.
  const canFail = lines.stages.some((stage) => stage.kind !== "line_filter");
  return `sum(count_over_time(${joinQuery(lines)}${canFail ? IGNORE_ERRORS : ""} [${draft.window}])) or vector(0)`;
}

export function ruleExpression(draft: AlertDraft): string {
  const value = valueQuery(draft);
  // A comment would swallow the rest of its line.
  const operand = /#.*$/.test(value) ? `(${value}\n)` : `(${value})`;
  if (draft.condition !== "absent") return `${operand} ${draft.condition} ${Number(draft.threshold)}`;
  return draft.language === "promql" ? `absent${operand}` : `vector(1) unless on () ${operand}`;
}

export const subjectOf = (draft: AlertDraft) =>
  draft.subject || (asLogQuery(draft.outline) ? `The number of lines in ${draft.window}` : "The value");

/** Returns the application of an alert, or "". In LogQL, all selectors must name it. */
export function serviceOf({ language, outline, application }: AlertDraft): string {
  if (language !== "logql") return application;
  const names = (outline?.log_queries ?? []).map(
    ({ matchers }) => matchers.find(({ name, operator }) => name === "service_name" && operator === "=")?.value ?? "",
  );
  return new Set(names).size === 1 ? names[0] : "";
}

// The rules of Prometheus' API as one list, the most urgent first.

import type { Labels, RulerAlert, RulerGroupState, RulerRuleState } from "../api/types";
import { formatLabels } from "../format/labels";
import { joinQuery, type LogQuery, withFilter } from "../logs/query";

/** The class of each status' badge, in order of urgency. A broken rule is one whose evaluation failed. */
export const STATUS_TONES = {
  firing: "error",
  broken: "error",
  pending: "warning",
  unknown: "",
  inactive: "ok",
  recording: "",
};

export interface ListedRule extends RulerRuleState {
  id: string;
  group: RulerGroupState;
  status: keyof typeof STATUS_TONES;
  alerts: RulerAlert[];
}

/** Names of rules need not be unique. */
export const ruleId = ({ source, file, name }: Pick<RulerGroupState, "source" | "file" | "name">, index: number) =>
  `${source ?? "file"}/${file}/${name}/${index}`;

export function listRules(groups: RulerGroupState[]): ListedRule[] {
  const urgency = ({ status }: ListedRule) => Object.keys(STATUS_TONES).indexOf(status);
  const rules = groups.flatMap((group) =>
    group.rules.map((rule, index): ListedRule => ({
      ...rule,
      group,
      id: ruleId(group, index),
      status: statusOf(rule),
      alerts: (rule.alerts ?? []).toSorted((a, b) => activeSince(a) - activeSince(b)),
    })),
  );
  return rules.toSorted((a, b) => urgency(a) - urgency(b));
}

function statusOf({ state, health, lastError }: RulerRuleState): ListedRule["status"] {
  if (lastError && state !== "firing") return "broken";
  return state === "inactive" && health === "unknown" ? "unknown" : (state ?? "recording");
}

export function activeSince(alert: RulerAlert): number {
  return Date.parse(alert.activeAt) / 1000;
}

/** Returns the text that the filter searches. */
export function searchText({ name, group, labels = {}, alerts }: ListedRule): string {
  const pairs = [labels, ...alerts.map((alert) => alert.labels)].flatMap((set) => Object.entries(set));
  return [name, group.name, ...pairs.map((pair) => pair.join("="))].join(" ");
}

const STRING_LITERAL = /"(?:[^"\\]|\\.)*"|`[^`]*`/g;

/** The server prints each binary operation of LogQL in parentheses. */
function withoutParentheses(query: string): string {
  const inner = /^\((.*)\)$/s.exec(query)?.[1] ?? query;
  let depth = 0;
  for (const character of inner.replace(STRING_LITERAL, "")) {
    depth += Number(character === "(") - Number(character === ")");
    if (depth < 0) return query;
  }
  return inner;
}

type ComparisonOperator = ">" | ">=" | "<" | "<=" | "==" | "!=";

/** Splits `expression > 5`. Returns `null` unless the query ends in a comparison with a number. */
export function splitComparison(query: string) {
  const match = withoutParentheses(query.trim()).match(/^(.+?)\s*([<>]=?|[=!]=)\s*(-?\d*\.?\d+(?:e[+-]?\d+)?)$/is);
  if (!match) return null;
  // Set operators bind less tightly than the comparison, and a comment could contain it.
  const code = match[1].replace(STRING_LITERAL, "");
  if (code.includes("#") || /\b(and|or|unless)\b/i.test(outsideParentheses(code))) return null;
  return { expression: match[1], operator: match[2] as ComparisonOperator, threshold: Number(match[3]) };
}

function outsideParentheses(code: string): string {
  const shorter = code.replace(/\([^()]*\)/g, " ");
  return shorter === code ? code : outsideParentheses(shorter);
}

/** Lets a graph also show the values on the good side of the threshold. */
export function splitThreshold(query: string): { expression: string; threshold?: number } {
  const split = splitComparison(query);
  return split && /[<>]/.test(split.operator)
    ? { expression: split.expression, threshold: split.threshold }
    : { expression: query };
}

/**
 * Returns LogQL for the lines behind an alert. Labels that the rule adds are not in the lines. For a rule over metrics,
 * such as series recorded from logs, these are the lines of the alert's application.
 * `ruleLines` is the first log query of the rule.
 */
export function linesQuery(rule: RulerRuleState, alertLabels: Labels, ruleLines?: LogQuery): string | null {
  let query = ruleLines;
  const { service_name } = alertLabels;
  if (!query) return service_name ? formatLabels({ service_name }) : null;
  for (const [name, value] of Object.entries(alertLabels)) {
    if (name === "alertname" || Object.hasOwn(rule.labels ?? {}, name)) continue;
    const isSelected: boolean = query.matchers.some((matcher) => matcher.name === name && matcher.operator[0] === "=");
    query = withFilter(query, { name, value, source: isSelected ? "label" : "pipeline" }, "=");
  }
  return joinQuery(query);
}

/** The ruler adds the label `tenant`. Without it, the silence would match the alerts of other tenants too. */
export function silenceUrl(alertmanagerUrl: string, labels: Labels, tenant: string): string {
  const filter = encodeURIComponent(formatLabels({ ...labels, tenant }));
  return `${alertmanagerUrl.replace(/\/$/, "")}/#/silences/new?filter=${filter}`;
}

// Chooses a useful first query for a metric from its type.

import type { PrometheusMetadata, PromqlExpression, PromqlMatcher } from "../api/types";
import { NAME_LABEL, outline, printLabelList, printMatchers } from "./expression";

export interface MetricInfo {
  name: string;
  type: string;
  help: string;
}

export type MetricMetadata = Record<string, Pick<PrometheusMetadata, "type" | "help">[]>;

const FAMILY_SUFFIX = /_(bucket|count|sum|total)$/;

/** Metadata is stored for a family, such as a histogram. Without metadata, the suffix tells the type. */
export function describeMetric(name: string, metadata: MetricMetadata): MetricInfo {
  const own = metadata[name]?.[0];
  const suffix = FAMILY_SUFFIX.exec(name)?.[1];
  const help = (own ?? metadata[name.replace(FAMILY_SUFFIX, "")]?.[0])?.help ?? "";
  const guessed = suffix === "bucket" ? "histogram" : suffix ? "counter" : "";
  return { name, help, type: own && own.type !== "unknown" ? own.type : guessed };
}

export const metricSelector = (name: string, matchers: PromqlMatcher[] = []) =>
  printMatchers([{ name: NAME_LABEL, type: "=", value: name }, ...matchers]);

/** The rate of a counter, the 95th percentile of a histogram, or the values of anything else. */
export function suggestQuery({ name, type }: MetricInfo, matchers: PromqlMatcher[] = [], by: string[] = []): string {
  const selector = metricSelector(name, matchers);
  const rate = `rate(${selector}[5m])`;
  if (type === "histogram") {
    const kept = name.endsWith("_bucket") ? [...new Set(["le", ...by])] : by;
    return `histogram_quantile(0.95, sum${kept.length ? ` by ${printLabelList(kept)} ` : ""}(${rate}))`;
  }
  const [operator, series] = type === "counter" ? ["sum", rate] : ["avg", selector];
  return by.length ? `${operator} by ${printLabelList(by)} (${series})` : series;
}

/** The metrics that have all words in their name or help text, those with all in the name first. */
export function searchMetrics(metrics: MetricInfo[], search: string): MetricInfo[] {
  const words = search.toLowerCase().split(/\s+/);
  const hasWords = (text: string) => words.every((word) => text.toLowerCase().includes(word));
  return metrics
    .filter(({ name, help }) => hasWords(`${name} ${help}`))
    .toSorted((a, b) => Number(hasWords(b.name)) - Number(hasWords(a.name)));
}

/** The matchers of the first selector of `metric` in a query, and the labels by which it is grouped. */
export function readChoices(
  node: PromqlExpression,
  metric: string,
  by: string[] = [],
): { matchers: PromqlMatcher[]; by: string[] } | undefined {
  if ("matchers" in node) {
    const matchers = node.matchers.filter(({ name, value }) => name !== NAME_LABEL || value !== metric);
    return matchers.length < node.matchers.length ? { matchers, by } : undefined;
  }
  const grouping = node.type === "aggregation" && !node.without ? node.grouping : by;
  return outline(node)
    .operands.map((operand) => readChoices(operand, metric, grouping))
    .find(Boolean);
}

// The choices of the query builder. The query is their only copy: the builder reads them back from it.

import type { PromqlMatcher } from "../../api/types";
import { quote, unquote } from "../../logs/query";
import { NAME_LABEL, printLabelList } from "../../metrics/expression";
import { type MetricInfo, metricSelector } from "../../metrics/suggestions";

export const PLAIN_MEASURES = { value: "Its value", rate: "Increase per second" };
export const QUANTILES = { "0.5": "Median", "0.95": "95th percentile", "0.99": "99th percentile" };
export const AGGREGATIONS = { sum: "Sum", avg: "Average", min: "Minimum", max: "Maximum", count: "Count" };

export interface BuiltQuery {
  metric: string;
  matchers: PromqlMatcher[];
  /** A key of `PLAIN_MEASURES` or `QUANTILES`. */
  measure: string;
  /** A key of `AGGREGATIONS`, or empty to show each series. A quantile is always of the sum. */
  aggregation: string;
  by: string[];
}

export const EMPTY_QUERY: BuiltQuery = { metric: "", matchers: [], measure: "value", aggregation: "", by: [] };

const STRING = String.raw`"(?:[^"\\]|\\.)*"`;
const PROMQL_TOKEN = /"(?:[^"\\]|\\.)*"|`[^`]*`|#.*|![=~]|\w+|\S/g;
const LABEL = new RegExp(String.raw`\w+|${STRING}`, "g");
const MATCHER = new RegExp(`(${LABEL.source})(=~|!~|!=|=)(${STRING})`, "g");
const QUERY_START = new RegExp(
  String.raw`^(?:histogram_quantile\((?<quantile>[\d.]+),)?` +
    String.raw`(?:(?<aggregation>${Object.keys(AGGREGATIONS).join("|")})(?:by\((?<by>(?:[\w,]|${STRING})*)\))?\()?` +
    String.raw`(?:(?<rate>rate)\()?(?<name>[\w:]*)(?<rest>.*)`,
);

export const isQuantile = (measure: string) => !Object.hasOwn(PLAIN_MEASURES, measure);

/** Shows a metric in the way that fits its type. Filters and groups stay. */
export function withMetric(query: BuiltQuery, { name: metric, type }: MetricInfo): BuiltQuery {
  if (type === "histogram") return { ...query, metric, measure: "0.95", aggregation: "sum" };
  if (type === "counter") return { ...query, metric, measure: "rate", aggregation: "sum" };
  return { ...query, metric, measure: "value", aggregation: query.by.length ? "avg" : "" };
}

export function printBuiltQuery({ metric, matchers, measure, aggregation, by }: BuiltQuery): string {
  if (!metric) return "";
  const selector = metricSelector(metric, matchers);
  const series = measure === "value" ? selector : `rate(${selector}[$__rate_interval])`;
  const aggregate = (operator: string, labels: string[]) =>
    labels.length ? `${operator} by ${printLabelList(labels)} (${series})` : `${operator}(${series})`;

  if (!isQuantile(measure)) return aggregation ? aggregate(aggregation, by) : series;
  const kept = metric.endsWith("_bucket") ? [...new Set(["le", ...by])] : by;
  return `histogram_quantile(${measure}, ${aggregate("sum", kept)})`;
}

/** Returns `null` unless the builder would write the same query, so that it never drops a part of one. */
export function readBuiltQuery(text: string): BuiltQuery | null {
  const tokens = significantTokens(text);
  const { quantile, aggregation = "", by = "", rate, name, rest } = QUERY_START.exec(tokens.join(""))!.groups!;
  const matchers = [...rest.matchAll(MATCHER)].map(([, label, type, value]) => ({
    name: readLabel(label),
    type: type as PromqlMatcher["type"],
    value: unquote(value),
  }));

  const query = {
    metric: name || (matchers.find((matcher) => matcher.name === NAME_LABEL)?.value ?? ""),
    matchers: matchers.filter((matcher) => matcher.name !== NAME_LABEL),
    measure: quantile ?? rate ?? "value",
    aggregation,
    by: (by.match(LABEL) ?? []).map(readLabel).filter((label) => !quantile || label !== "le"),
  };
  return significantTokens(printBuiltQuery(query)).join(" ") === tokens.join(" ") ? query : null;
}

const readLabel = (token: string) => unquote(token) || token;

function significantTokens(text: string): string[] {
  const tokens = text.match(PROMQL_TOKEN) ?? [];
  return tokens.map((token) => (/^`.*`$/s.test(token) ? quote(unquote(token)) : token));
}

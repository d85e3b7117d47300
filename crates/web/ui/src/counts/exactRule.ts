// The exact rule that keeps the counts of a search.

import type { FieldSummary } from "../logs/fields";
import { numberKind } from "../logs/fieldSeries";
import { countedLines, type LogQuery, quote, withField } from "../logs/query";

export interface CountChoice {
  name: string;
  sum: "lines" | "bytes" | FieldSummary;
  by: FieldSummary[];
  interval: "1h" | "1d";
}

export function countExpression(query: LogQuery, { sum, by, interval }: CountChoice): string {
  const grouping = by.length > 0 ? ` by (${by.map(({ name }) => name).join(", ")}) ` : "";
  const fields = typeof sum === "string" ? by : [...by, sum];
  const lines = countedLines(fields.map(({ name }) => name).reduce(withField, query));
  if (sum === "lines") return `sum${grouping}(count_over_time(${lines} [${interval}]))`;
  if (sum === "bytes") return `sum${grouping}(bytes_over_time(${lines} [${interval}]))`;

  const sample = numberKind(sum) === "duration" ? `duration(${sum.name})` : sum.name;
  return `sum${grouping}(sum_over_time(${lines} | unwrap ${sample} | __error__="" [${interval}]))`;
}

export const exactGroup = (query: LogQuery, choice: CountChoice) => `name: ${quote(choice.name)}
interval: ${choice.interval}
exact: true
rules:
  - record: ${quote(choice.name)}
    expr: ${quote(countExpression(query, choice))}
`;

// Counts the lines of a whole range by the values of a field.

import type { Params } from "../api/params";
import type { InstantSeries, Interval } from "../api/types";
import { countLines } from "./api";
import { queryWholeRange } from "./autoWindow";
import type { FieldSummary } from "./fields";
import { countQuery, labelFilter, type LogQuery, newMatcher, selectsLabel, withField, withStage } from "./query";

export type NamedField = Pick<FieldSummary, "name" | "isLabel">;

/** The three parts add up to all lines of the query. */
export interface ValueCounts {
  /** In the order of the server. */
  values: [value: string, lines: number][];
  /** The lines with any other value. */
  others: number;
  /** The lines without the field. */
  missing: number;
}

export interface CountOptions {
  /** The most values to return. */
  limit: number;
  isRarestFirst?: boolean;
  signal?: AbortSignal;
  extra?: Params;
}

/** Whether all streams of the range have the field as a label. A query then needs no stage, and reads much less. */
export async function isLabelOfAll(query: LogQuery, field: NamedField, range: Interval, signal?: AbortSignal) {
  if (!field.isLabel) return false;
  if (selectsLabel(query, field.name)) return true;
  const withoutLabel = { matchers: [...query.matchers, newMatcher(field.name, "=", "")], stages: [] };
  return (await countLines(withoutLabel, range, signal)) === 0;
}

/** Like `withField`, without needless stages for this range. */
export const withFieldIn = async (query: LogQuery, field: NamedField, range: Interval, signal?: AbortSignal) =>
  (await isLabelOfAll(query, field, range, signal)) ? query : withField(query, field.name);

/** `query` must have the field. */
export async function countValues(
  query: LogQuery,
  name: string,
  range: Interval,
  { limit, isRarestFirst, signal, extra }: CountOptions,
): Promise<ValueCounts> {
  // One series can be that of the lines without the field, and one more shows that the result is cut.
  const chosen = `${limit + 2}, ${countQuery(query, name)}`;
  const sorted = isRarestFirst ? `sort(bottomk(${chosen}))` : `sort_desc(topk(${chosen}))`;
  const { data } = await queryWholeRange(sorted, range, signal, extra);
  const found = (data.result as InstantSeries[]).map(({ metric, value }): [string, number] => [
    Object.hasOwn(metric, name) ? metric[name] : "",
    Number(value![1]),
  ]);

  const values = found.filter(([value]) => value !== "");
  if (values.length <= limit) return { values, others: 0, missing: sumOf(found) - sumOf(values) };

  const [total, missing] = await Promise.all([
    countLines(query, range, signal, extra),
    countLines(withStage(query, labelFilter(name, "=", "")), range, signal, extra),
  ]);
  const kept = values.slice(0, limit);
  return { values: kept, others: total - missing - sumOf(kept), missing };
}

export const sumOf = (values: ValueCounts["values"]) => values.reduce((sum, [, lines]) => sum + lines, 0);

// The state of the Logs page, which is all in the URL.

import type { Interval } from "../api/types";
import { currentUrl, route, setParams } from "../shell/router";
import { splitTenants } from "../shell/tenants";
import { rangeParams } from "../shell/timeRange";
import type { LineField } from "./fields";
import { type Direction, type LogLine, SERVICE_LABEL, TENANT_LABEL, toSeconds } from "./line";
import { joinQuery, type LogQuery, withFilter } from "./query";
import { isLabelOfAll } from "./valueCounts";

export interface LogsView {
  columns: string[];
  direction: Direction;
  /** With `aroundNs`, on each side. */
  limit: number;
  maxLimit: number;
  wraps: boolean;
  /** JSON and logfmt are shown as they were written. */
  isRaw: boolean;
  isLive: boolean;
  /** Instead of the lines. */
  showsPatterns: boolean;
  /** Shows the lines around this time instead of those of the range. */
  aroundNs: bigint | null;
  /** Tells apart lines of the time `aroundNs`. */
  markedHash: number | null;
  /** The `lineId` of each line that shows its details. */
  opened: string[];
}

export const LIMITS = [50, 200, 1000, 5000];
/** The parameters that leave the lines around a time, and close all lines. */
export const NOT_AROUND = { around: null, line: null, open: null };
const MAX_OPENED_LINES = 20;
const LINK_MARGIN_SECONDS = 900;

export function readView(params: URLSearchParams, query: LogQuery | undefined, tenantLimit: number): LogsView {
  const digits = (name: string) => /^\d{1,19}$/.exec(params.get(name) ?? "")?.[0];
  const [around, line] = [digits("around"), digits("line")];
  const isLive = params.has("live") && !around && query !== undefined;
  const maxLimit = Math.min(tenantLimit, LIMITS.at(-1)!);
  const mixesServices = query?.matchers.some(({ name, operator }) => name === SERVICE_LABEL && operator === "=~");
  const mixesTenants = splitTenants(params.get("tenant") ?? "").length > 1;
  const defaultColumns = [mixesTenants ? TENANT_LABEL : "", mixesServices ? SERVICE_LABEL : ""];
  const columns = params.has("column") ? params.getAll("column") : defaultColumns;
  return {
    columns: [...new Set(columns)].filter(Boolean),
    direction: params.has("oldest") && !isLive ? "forward" : "backward",
    limit: Math.min(Number(digits("limit")) || (around ? 50 : 1000), maxLimit),
    maxLimit,
    wraps: params.has("wrap"),
    isRaw: params.has("raw"),
    isLive,
    showsPatterns: params.get("view") === "patterns" && !isLive && !around,
    aroundNs: around ? BigInt(around) : null,
    markedHash: line ? Number(line) : null,
    opened: params.getAll("open"),
  };
}

export const isMarked = (line: LogLine, { aroundNs, markedHash }: LogsView) =>
  line.timeNs === aroundNs && line.hash === (markedHash ?? line.hash);

export const showQuery = (query: LogQuery) => setParams({ query: joinQuery(query) });

/** Keeps (`=`) or drops (`!=`) the lines with a value, wherever they have the field. */
export async function showFiltered(query: LogQuery, field: LineField, operator: "=" | "!=", range: Interval) {
  const startedAt = route.value;
  const isLabel = await isLabelOfAll(query, field, range).catch(() => false);
  const source = isLabel ? "label" : "anywhere";
  if (route.value === startedAt) showQuery(withFilter(query, { ...field, source }, operator));
}

export const showChart = (name: string | null) => setParams({ chart: name, measure: null, table: null, rarest: null });

/** Is the same in the results of all queries. */
export const lineId = ({ timeNs, hash }: LogLine) => `${timeNs}-${hash}`;

/** Going back to the address opens the line again. The address keeps the lines that were opened last. */
export function toggleLine(line: LogLine): void {
  const opened = toggled(route.value.params.getAll("open"), lineId(line));
  setParams({ open: opened.slice(-MAX_OPENED_LINES) }, { replace: true });
}

/** What drawing a range on a chart of this page does. */
export const zoomTo = (range: Interval) => setParams({ ...rangeParams(range), ...NOT_AROUND, live: null });

export const toggled = (names: string[], name: string) =>
  names.includes(name) ? names.filter((other) => other !== name) : [...names, name];

/** An empty parameter stands for no columns, and a missing one for the default. */
export function toggleColumn(columns: string[], name: string): void {
  const chosen = toggled(columns, name);
  setParams({ column: chosen.length > 0 ? chosen : "" });
}

/** The address of `line` among its neighbours in the result of `query`, with absolute times. */
export function lineUrl(line: LogLine, query: LogQuery): string {
  const time = toSeconds(line.timeNs);
  const range = rangeParams({ start: time - LINK_MARGIN_SECONDS, end: time + LINK_MARGIN_SECONDS });
  const place = { query: joinQuery(query), around: String(line.timeNs), line: line.hash };
  return new URL(
    currentUrl({ ...place, ...range, live: null, limit: null, explain: null, view: null, open: null }),
    location.href,
  ).href;
}

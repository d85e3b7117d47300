// Turns the targets of a panel into queries without variables.

import { stepGrid } from "../../api/grid";
import type { Interval, PublicQuery } from "../../api/types";
import type { DatasourceRef, TargetJson } from "../model/grafana";
import type { PlacedPanel } from "../model/layout";
import { clamp, parseInterval } from "../model/scalars";
import { DEFAULT_SCRAPE_SECONDS, interpolateQuery, interpolateText, withMacros } from "../variables/interpolate";

export interface PanelQuery extends PublicQuery, Interval {
  refId: string;
  /** The query with a fixed step. A rule that runs once a minute would miss most rows of a chart's short step. */
  alertQuery: string;
  legendFormat: string;
  format?: string;
  /** The time of one more point after `end`, which takes a request of its own. */
  newest?: number;
}

export interface PanelPlan {
  queries: PanelQuery[];
  range: Interval;
  /** Such as "last 24h", if the range is not the dashboard's. */
  rangeLabel: string;
  /** How long before the dashboard's range this one ends. */
  shiftSeconds: number;
  /** The parts of the panel that have no effect. */
  ignored: string[];
}

/** The step does not depend on the width of the screen, so that everybody sees the same numbers. */
const DEFAULT_POINTS = 400;
const HEATMAP_POINTS = 120;
const MAX_POINTS = 2000;
const ALERT_STEP_SECONDS = 300;
/** The cache of results has only past days. */
const MIN_CACHED_SECONDS = 86_400;

export function planPanel(panel: PlacedPanel, dashboardRange: Interval): PanelPlan {
  const plan: PanelPlan = { ...planRange(panel, dashboardRange), queries: [] };
  for (const [index, target] of (panel.targets ?? []).entries()) {
    if (target.hide || panel.type === "text") continue;
    const refId = target.refId ?? String.fromCharCode(65 + index);
    const language = languageOf(target.datasource ?? (panel.type === "logs" ? "loki" : undefined), target.expr);
    if (language && target.expr) plan.queries.push({ refId, ...planQuery(panel, target, language, plan.range) });
    else if (target.expr !== "") plan.ignored.push(`query ${refId} (${target.datasource ?? "another data source"})`);
  }
  return plan;
}

/** Without a known data source, a pipeline or a function of LogQL tells the languages apart. */
export function languageOf(plugin: DatasourceRef | undefined, query = ""): PublicQuery["language"] | undefined {
  if (plugin === "loki") return "logql";
  if (plugin) return /prometheus|metrics-datasource/.test(String(plugin)) ? "promql" : undefined;
  return /\||\bbytes_(rate|over_time)\s*\(/.test(syntaxOf(query)) ? "logql" : "promql";
}

/** A query without its strings and comments. */
export function syntaxOf(query: string): string {
  return String(query).replace(/"(?:\\.|[^"\\])*"|'[^']*'|`[^`]*`|(?:#|\/\/).*|\/\*[^]*?\*\//g, "");
}

function planRange({ timeFrom, timeShift, scope }: PlacedPanel, { start, end }: Interval) {
  const texts = [timeFrom, timeShift].map((text) => interpolateQuery(text, scope).replace(/^now-/, ""));
  const [length, shift = 0] = texts.map(parseInterval);
  return {
    range: { start: (length ? end - length : start) - shift, end: end - shift },
    rangeLabel: [length && `last ${texts[0]}`, shift && `${texts[1]} earlier`].filter(Boolean).join(", "),
    shiftSeconds: shift,
    ignored: texts.filter((text) => text && !parseInterval(text)).map((text) => `time override “${text}”`),
  };
}

function planQuery(panel: PlacedPanel, target: TargetJson, language: PublicQuery["language"], range: Interval) {
  const interval = String(target.interval || panel.interval || "").replace(/\$\{?__.*/, "");
  const minimum = parseInterval(interpolateQuery(interval, panel.scope)) ?? DEFAULT_SCRAPE_SECONDS;
  const points = clamp(
    panel.maxDataPoints || (panel.type === "heatmap" ? HEATMAP_POINTS : DEFAULT_POINTS),
    1,
    MAX_POINTS,
  );
  const step = Math.ceil(Math.max(minimum, stepGrid(range, points).step));
  const isInstant = panel.type !== "logs" && (target.queryType === "instant" || (target.instant && !target.range));
  const expression = isInstant ? String(target.expr).replaceAll("$__auto", "$__range") : target.expr;
  const scope = withMacros(panel.scope, range, step, minimum);
  // Grafana presents the instant queries of Loki as tables.
  const isLokiTable = isInstant && language === "logql" && panel.type === "table";
  return {
    language,
    query: interpolateQuery(expression, scope).trim(),
    alertQuery: interpolateQuery(expression, withMacros(panel.scope, range, ALERT_STEP_SECONDS, 0)).trim(),
    step: isInstant ? null : step,
    ...(isInstant || language === "logql" ? range : alignRange(range, step, panel)),
    legendFormat: target.legendFormat === "__auto" ? "" : interpolateText(target.legendFormat, scope),
    format: panel.type === "heatmap" ? "heatmap" : (target.format ?? (isLokiTable ? "table" : undefined)),
  };
}

/**
 * A graph has points at multiples of the step, so that it holds still and is cached. Other panels end with the newest
 * value. They get both only if a shorter last step does no harm, as it would to a sum.
 */
function alignRange({ start, end }: Interval, step: number, panel: PlacedPanel) {
  const floor = (seconds: number) => Math.floor(seconds / step) * step;
  const isLong = end - start > Math.max(MIN_CACHED_SECONDS, step);
  if (panel.type === "timeseries" || panel.type === "heatmap")
    return { start: floor(start), end: floor(end), aligned: isLong };
  if (isLong && floor(end) < end && showsOnlyNewest(panel))
    return { start: floor(start) + step, end: floor(end), newest: end };
  return { start: end - floor(end - start), end };
}

function showsOnlyNewest({ type, options, transformations, targets = [] }: PlacedPanel): boolean {
  const { calcs = [], values } = options?.reduceOptions ?? {};
  const dependsOnRange = targets.some(({ expr }) => syntaxOf(expr ?? "").includes("@"));
  const isReduced = ["stat", "gauge", "bargauge", "piechart"].includes(type) && !values && !transformations?.length;
  return isReduced && !dependsOnRange && calcs.every((id) => id === "last" || id === "lastNotNull");
}

// Ready-made panels of an application. Each looks for the data that the application has, and queries only that.

import type { Application, Interval } from "../../api/types";
import { CLIENTS } from "../data/load";
import type { DashboardJson, PanelJson } from "../model/grafana";
import { suggestLegend } from "../model/suggestions";
import { STATUS_COLORS } from "../shipped/application";
import * as shipped from "../shipped/applicationQueries";
import { colorOverrides, MIN_STEP } from "../shipped/build";
import { interpolateQuery, optionOf, withMacros } from "../variables/interpolate";
import { type QueryLanguage, setLanguage, setType } from "./panelChanges";

interface PresetQuery {
  language: QueryLanguage;
  query: string;
  legend?: string;
}

interface ApplicationProbe {
  /** LogQL stream selector. */
  lines: string;
  /** Returns the value of a query at the end of the time range, if it has one. */
  evaluate: (query: PresetQuery) => Promise<number | undefined>;
}

export interface PanelPreset {
  /** Follows the name of the application. */
  title: string;
  unit: string;
  /** By regular expressions of legends. */
  colors?: Record<string, string>;
  /** What an application lacks if `find` returns no query. */
  needs: string;
  find: (probe: ApplicationProbe) => Promise<PresetQuery[]>;
}

const promql = (query: string, legend?: string): PresetQuery => ({ language: "promql", query, legend });
const logql = (query: string, legend?: string): PresetQuery => ({ language: "logql", query, legend });

/** Kubernetes generates suffixes without vowels, so the pods of `shop-admin` are not taken for those of `shop`. */
const POD = "pod=~`${application:regex}-([0-9]+|([^aeiou-]{6,10}-)?[^aeiou-]{5})`";

/** The containers of Kubernetes, Compose and Docker come first, because they include child processes. */
const resourceSources = (ofContainer: string, ofProcess: string[]) => [
  { series: `${ofContainer}{${POD}, container!~"POD|"}`, by: "pod" },
  { series: `${ofContainer}{container="$application"}`, by: "pod" },
  { series: `${ofContainer}{container_label_com_docker_compose_service="$application"}`, by: "name" },
  { series: `${ofContainer}{name="$application"}`, by: "name" },
  ...ofProcess.map((metric) => ({ series: `${metric}{${shipped.JOB}}`, by: "instance" })),
];

const CPU_SOURCES = resourceSources("container_cpu_usage_seconds_total", [
  "process_cpu_seconds_total",
  "process_cpu_time_seconds_total",
  "jvm_cpu_time_seconds_total",
]);
const MEMORY_SOURCES = resourceSources("container_memory_working_set_bytes", [
  "process_resident_memory_bytes",
  "process_memory_usage_bytes",
  "jvm_memory_used_bytes",
]);

export const PRESETS: Record<string, PanelPreset> = {
  Requests: {
    title: "requests",
    unit: "reqps",
    colors: STATUS_COLORS,
    needs: "access lines, HTTP metrics or spans",
    find: findRequests,
  },
  Errors: { title: "errors per minute", unit: "short", needs: "lines, HTTP metrics or spans", find: findErrors },
  Latency: { title: "latency", unit: "s", needs: "durations of requests", find: findLatency },
  CPU: { title: "CPU cores in use", unit: "short", needs: "metrics of its CPU time", find: findCpu },
  Memory: { title: "memory", unit: "bytes", needs: "metrics of its memory", find: findMemory },
};

async function firstWithSamples<T>({ evaluate }: ApplicationProbe, sources: T[], seriesOf: (source: T) => string) {
  const count = (source: T) => evaluate(promql(`count(last_over_time(${seriesOf(source)}[$__range]))`));
  const counts = await Promise.all(sources.map(count));
  return sources.find((_, index) => counts[index]);
}

const findConvention = (probe: ApplicationProbe, suffix: string) =>
  firstWithSamples(probe, shipped.CONVENTIONS, ({ metric, matchers }) => `${metric}_${suffix}{${matchers}}`);

/** As on Home, access lines count if they have more than half of the requests that metrics have. */
async function findRequests(probe: ApplicationProbe): Promise<PresetQuery[]> {
  const lines = shipped.requestLines(probe.lines);
  const convention = await findConvention(probe, "count");
  const [logged = 0, measured = 0] = await Promise.all([
    probe.evaluate(logql(shipped.countLines(lines))),
    convention && probe.evaluate(promql(shipped.countRequests(convention))),
  ]);
  if (2 * logged > measured) return [logql(`sum by (request_status) (rate(${lines} [$__interval]))`)];
  return convention ? [promql(shipped.requestRate(convention))] : [];
}

async function findErrors(probe: ApplicationProbe): Promise<PresetQuery[]> {
  const perMinute = (failed: string, all: string) => `60 * sum(rate(${failed})) or 0 * sum(rate(${all}))`;
  const queries = [];
  if (await probe.evaluate(logql(shipped.countLines(probe.lines)))) {
    const query = perMinute(`${shipped.errorLines(probe.lines)} [$__interval]`, `${probe.lines} [$__interval]`);
    queries.push(logql(query, "errors in the log"));
  }

  const convention = await findConvention(probe, "count");
  if (convention) {
    queries.push(promql(`60 * ${shipped.sumFailures(convention, "rate", "$__rate_interval")}`, "failed requests"));
  }
  return queries;
}

async function findLatency(probe: ApplicationProbe): Promise<PresetQuery[]> {
  const convention = await findConvention(probe, "bucket");
  if (convention) return [promql(shipped.quantile(0.95, convention, "$__rate_interval"), "95th percentile")];

  const logged = (window: string) => logql(shipped.loggedLatency(window, "", probe.lines), "95th percentile");
  return (await probe.evaluate(logged("$__range"))) === undefined ? [] : [logged("$__interval")];
}

async function findCpu(probe: ApplicationProbe): Promise<PresetQuery[]> {
  const source = await firstWithSamples(probe, CPU_SOURCES, ({ series }) => series);
  return source ? [promql(`sum by (${source.by}) (rate(${source.series}[$__rate_interval]))`)] : [];
}

async function findMemory(probe: ApplicationProbe): Promise<PresetQuery[]> {
  const source = await firstWithSamples(probe, MEMORY_SOURCES, ({ series }) => series);
  return source ? [promql(`sum by (${source.by}) (${source.series})`)] : [];
}

export async function findQueries(preset: PanelPreset, application: Application, range: Interval, signal: AbortSignal) {
  const scope = new Map([["application", { options: [optionOf(application.name)] }]]);
  async function evaluate({ language, query }: PresetQuery) {
    const text = interpolateQuery(query, withMacros(scope, range));
    const { data } = await CLIENTS[language].query(text, range.end, signal);
    return data.resultType === "vector" && data.result[0] ? Number(data.result[0].value?.[1]) : undefined;
  }

  const queries = await preset.find({ lines: application.selector, evaluate });
  return queries.map((found) => ({ ...found, query: interpolateQuery(found.query, scope) }));
}

/** Replaces the queries, unit and colours of a panel. Its type stays if it can show numbers over time. */
export function applyPreset(
  json: DashboardJson,
  panel: PanelJson,
  preset: PanelPreset,
  queries: PresetQuery[],
): PanelJson {
  const targets = queries.map(({ query, legend }, index) => ({
    refId: String.fromCharCode(65 + index),
    expr: query,
    legendFormat: legend ?? suggestLegend(query),
  }));
  const type = ["logs", "text", "heatmap"].includes(panel.type!) ? "timeseries" : panel.type!;

  let changed = setType(json, { ...panel, targets, interval: MIN_STEP }, type);
  for (const [index, { language }] of queries.entries()) changed = setLanguage(json, changed, index, language);

  const defaults = { ...changed.fieldConfig?.defaults, unit: preset.unit, min: 0 };
  return { ...changed, fieldConfig: { defaults, overrides: colorOverrides(preset.colors ?? {}) } };
}

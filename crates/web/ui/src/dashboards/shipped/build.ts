// Builds the JSON of the shipped dashboards.

import type { PublicQuery } from "../../api/types";
import { append, datasourceOf, datasourceVariable, emptyDashboard, withPanelIds } from "../model/edit";
import {
  GRID_COLUMNS,
  type DashboardJson,
  type FieldConfig,
  type PanelJson,
  type Transformation,
  type VariableJson,
} from "../model/grafana";

type Language = PublicQuery["language"];

/** A query of a panel that uses both languages. */
type MixedQuery = { promql: string } | { logql: string };

interface PanelSpec extends FieldConfig {
  title: string;
  /** What it shows, and what to do. */
  description: string;
  /** Queries by their legends. */
  queries: Record<string, string | MixedQuery>;
  language?: Language;
  /** With transformations, the results are tables with the columns `Value #A`, `Value #B` and so on. */
  transformations?: Transformation[];
  width?: number;
  /** Colours by regular expressions of legends. */
  colors?: Record<string, string>;
}

/** OpenTelemetry and many scrapers send a sample a minute. */
export const MIN_STEP = "1m";

export const GUIDE_START = "**What this shows.**";

const MIXED_DATASOURCE = { type: "datasource", uid: "-- Mixed --" };

export function dashboard(
  title: string,
  description: string,
  variables: VariableJson[],
  panels: PanelJson[],
): DashboardJson {
  // `refresh` makes Grafana load the options for each time range.
  const list = [
    datasourceVariable("promql"),
    datasourceVariable("logql"),
    ...variables.map((json) => ({ ...json, refresh: 2 })),
  ];
  return withPanelIds({
    ...emptyDashboard(title),
    description,
    templating: { list },
    panels: panels.reduce(append, []),
  });
}

export const row = (title: string): PanelJson => ({ type: "row", title, gridPos: { w: GRID_COLUMNS, h: 1 } });

export function guide(shows: string, action: string): PanelJson {
  const content = `${GUIDE_START} ${shows}\n\n**What to do.** ${action}`;
  return { type: "text", options: { mode: "markdown", content }, gridPos: { w: GRID_COLUMNS, h: 2 } };
}

export const redFrom = (value: number, below = "green") => ({
  mode: "absolute",
  steps: [{ color: below }, { value, color: "red" }],
});

export const stat = (spec: PanelSpec): PanelJson => ({
  ...panel("stat", { width: 6, ...spec }, 3),
  options: { colorMode: spec.thresholds ? "value" : "none" },
});

export const graph = (spec: PanelSpec): PanelJson => ({
  ...panel("timeseries", { min: 0, ...spec }, 6),
  interval: MIN_STEP,
});

export const ranking = (spec: PanelSpec): PanelJson => ({
  ...panel("bargauge", { color: { mode: "fixed", fixedColor: "blue" }, ...spec }, 6),
  options: { orientation: "horizontal" },
});

export const lines = (spec: PanelSpec) => panel("logs", { language: "logql", width: 12, ...spec }, 9);

function panel(type: string, spec: PanelSpec, h: number): PanelJson {
  const {
    title,
    description,
    queries,
    language = "promql",
    width = 8,
    colors = {},
    transformations,
    ...defaults
  } = spec;
  const timing = type === "stat" || type === "bargauge" ? { instant: true, queryType: "instant" } : {};
  const targets = Object.entries(queries).map(([legendFormat, query], index) => ({
    refId: "ABCDEF"[index],
    ...target(query),
    legendFormat,
    ...timing,
    ...(transformations && { format: "table" }),
  }));
  const isMixed = Object.values(queries).some((query) => typeof query !== "string");
  const fieldConfig = { defaults: { unit: "short", ...defaults }, overrides: colorOverrides(colors) };
  return {
    type,
    title,
    description,
    datasource: isMixed ? MIXED_DATASOURCE : datasourceOf(language),
    targets,
    transformations,
    fieldConfig,
    gridPos: { w: width, h },
  };
}

export const colorOverrides = (colors: Record<string, string>) =>
  Object.entries(colors).map(([pattern, fixedColor]) => ({
    matcher: { id: "byRegexp", options: pattern },
    properties: [{ id: "color", value: { mode: "fixed", fixedColor } }],
  }));

function target(query: string | MixedQuery) {
  if (typeof query === "string") return { expr: query };
  if ("logql" in query) return { expr: query.logql, datasource: datasourceOf("logql") };
  return { expr: query.promql, datasource: datasourceOf("promql") };
}

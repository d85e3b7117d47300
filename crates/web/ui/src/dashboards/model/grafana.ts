// The parts of Grafana's dashboard JSON that Ouro reads. All other keys are stored and exported unchanged.

export interface DashboardJson {
  uid?: string;
  title?: string;
  description?: string;
  schemaVersion?: number;
  /** Only Ouro has this: the tenants that the dashboard opens with. */
  tenants?: string[];
  time?: { from?: string; to?: string };
  timezone?: string;
  refresh?: string | boolean;
  annotations?: { list?: ({ enable?: boolean; builtIn?: number } | null)[] };
  links?: unknown[];
  panels?: PanelJson[];
  /** The layout before Grafana 5. */
  rows?: RowJson[];
  templating?: { list?: VariableJson[] };
  /** What Grafana asks for when it imports a dashboard that was exported for sharing. */
  __inputs?: { name: string; type?: string; pluginId?: string; value?: string }[];
  /** The library panels of such an export. */
  __elements?: Record<string, { uid?: string; model?: PanelJson }>;
}

export interface RowJson {
  title?: string;
  showTitle?: boolean;
  collapse?: boolean;
  height?: string | number;
  repeat?: string;
  repeatRowId?: number;
  panels?: (PanelJson & { span?: number; height?: string | number })[];
}

export const GRID_COLUMNS = 24;

export interface GridPosition {
  x: number;
  y: number;
  w: number;
  h: number;
}

export type DatasourceRef = string | { type?: string; uid?: string };

export interface PanelJson {
  /** Only Ouro has this: a row is hidden while this variable has no values. */
  requiredVariable?: string;
  id?: number;
  type?: string;
  title?: string;
  description?: string;
  links?: LinkJson[];
  gridPos?: Partial<GridPosition>;
  datasource?: DatasourceRef;
  targets?: TargetJson[];
  interval?: string;
  maxDataPoints?: number;
  timeFrom?: string;
  timeShift?: string;
  fieldConfig?: { defaults?: FieldConfig; overrides?: FieldOverride[] };
  options?: PanelOptions;
  transformations?: Transformation[];
  repeat?: string;
  repeatDirection?: string;
  maxPerRow?: number;
  /** Marks a copy of a repeated panel, which old versions saved too. */
  repeatPanelId?: number;
  libraryPanel?: { uid?: string; name?: string };
  collapsed?: boolean;
  /** The panels of a collapsed row. */
  panels?: PanelJson[];
}

export interface LinkJson {
  title?: string;
  url?: string;
}

export interface TargetJson {
  refId?: string;
  datasource?: DatasourceRef;
  expr?: string;
  legendFormat?: string;
  format?: string;
  hide?: boolean;
  instant?: boolean;
  range?: boolean;
  queryType?: string;
  interval?: string;
}

export interface PanelOptions {
  reduceOptions?: { calcs?: string[]; fields?: string; values?: boolean; limit?: number };
  legend?: {
    showLegend?: boolean;
    displayMode?: string;
    placement?: string;
    calcs?: string[];
    sortBy?: string;
    sortDesc?: boolean;
  };
  /** Whether a heatmap sorts values into buckets itself. */
  calculate?: boolean;
  yAxis?: { unit?: string };
  orientation?: string;
  colorMode?: string;
  graphMode?: string;
  textMode?: string;
  sortBy?: { displayName?: string; desc?: boolean }[];
  sortOrder?: string;
  wrapLogMessage?: boolean;
  content?: string;
  mode?: string;
}

export interface FieldConfig {
  links?: LinkJson[];
  displayName?: string;
  unit?: string;
  decimals?: number;
  min?: number;
  max?: number;
  noValue?: string;
  color?: { mode?: string; fixedColor?: string };
  thresholds?: { mode?: string; steps?: { value?: number; color?: string }[] };
  mappings?: ValueMapping[];
  custom?: {
    drawStyle?: string;
    fillOpacity?: number;
    spanNulls?: boolean | number;
    stacking?: { mode?: string; group?: string };
    transform?: string;
    axisPlacement?: string;
    scaleDistribution?: { type?: string };
    thresholdsStyle?: { mode?: string };
    hideFrom?: { legend?: boolean; viz?: boolean };
    hidden?: boolean;
    cellOptions?: { type?: string };
    displayMode?: string;
  };
}

export interface MappingResult {
  text?: string;
  color?: string;
}

export type ValueMapping =
  | { type: "value"; options: Record<string, MappingResult> }
  | { type: "range"; options: { from?: number; to?: number; result: MappingResult } }
  | { type: "regex"; options: { pattern: string; result: MappingResult } }
  | { type: "special"; options: { match: string; result: MappingResult } };

export interface FieldOverride {
  matcher: { id: string; options?: string | { names?: string[]; mode?: string } };
  properties?: { id: string; value?: unknown }[];
}

export interface Transformation {
  id: string;
  disabled?: boolean;
  /** Selects the frames that it applies to. */
  filter?: { id?: string; options?: unknown };
  options?: object;
}

export interface VariableJson {
  name: string;
  type?: string;
  label?: string;
  /** 1 hides the label, 2 the variable. */
  hide?: number;
  datasource?: DatasourceRef;
  /** Loki's editor saves `label` and `stream` in place of a text. */
  query?: string | { query?: string; type?: number; label?: string; stream?: string };
  regex?: string;
  sort?: number;
  multi?: boolean;
  includeAll?: boolean;
  allValue?: string;
  /** Of the type `adhoc`. */
  filters?: unknown[];
  definition?: string;
  refresh?: number;
  current?: { text?: string | string[]; value?: string | string[] };
  auto?: boolean;
  auto_count?: number;
  auto_min?: string;
}

// Results of queries as tables of columns, named as Grafana names them, because dashboards refer to these names.

import { parseSampleValue } from "../../api/grid";
import type { QueryData } from "../../api/query";
import type { Labels, LokiStream, PrometheusPoint } from "../../api/types";
import { formatLabels } from "../../format/labels";
import { levelOf, makeLine, sortLines, toSeconds } from "../../logs/line";
import { compareNaturally, lookUp } from "../model/scalars";
import { separateBuckets, type SampledSeries } from "./buckets";
import type { PanelQuery } from "./plan";

export type Cell = number | string | null;

export interface Field {
  name: string;
  /** The name before a legend or a transformation changed it. Overrides match both. */
  originalName?: string;
  /** Times are in Unix seconds. */
  type: "time" | "number" | "string";
  values: Cell[];
  labels?: Labels;
  refId?: string;
  /** By which a filter selects a frame that a transformation made of others, such as `merge-A-B`. */
  combinedRefId?: string;
}

export type Frame = Field[];
export type Row = Map<string, Cell>;

/** One frame for each series, or one for all with the format `table`. */
export function toFrames(data: QueryData, query: PanelQuery, isOnlyQuery: boolean): Frame[] {
  const { refId, format } = query;
  if (data.resultType === "streams")
    return data.result.length ? [linesFrame(data.result).map((field) => ({ ...field, refId }))] : [];
  const sampled = sampledSeries(data, query.end);
  const series = (format === "heatmap" ? separateBuckets(sampled) : sampled).filter(({ samples }) => samples.length);
  if (format === "table") {
    const name = isOnlyQuery && query.language === "promql" ? "Value" : `Value #${refId}`;
    return series.length ? [tableFrame(series, name).map((field) => ({ ...field, refId }))] : [];
  }
  return series.map(({ labels, samples }) => [
    timeField(samples),
    { ...valueField(samples, legendOf(labels, query)), originalName: "Value", labels, refId },
  ]);
}

/** Instant results all get `time`: a public link evaluates each at another moment, and tables merge by time. */
function sampledSeries(data: Exclude<QueryData, { resultType: "streams" }>, time: number): SampledSeries[] {
  switch (data.resultType) {
    case "matrix":
      return data.result.map(({ metric, values = [], histograms }) => ({
        labels: metric,
        samples: values,
        histograms,
      }));
    case "vector":
      return data.result.map(({ metric, value, histogram }) => ({
        labels: metric,
        samples: value ? [[time, value[1]]] : [],
        histograms: histogram && [[time, histogram[1]]],
      }));
    default:
      return [{ labels: {}, samples: [[time, data.result[1]]] }];
  }
}

const TENANT_LABEL = "__tenant_id__";

function legendOf(labels: Labels, { legendFormat, query }: PanelQuery): string {
  const legend = legendFormat.replace(/\{\{\s*(.+?)\s*\}\}/g, (_, name) => lookUp(labels, name) ?? "");
  // Series of several tenants can differ in nothing else.
  const tenant = legendFormat.includes(TENANT_LABEL) ? undefined : labels[TENANT_LABEL];
  if (legend.trim()) return tenant ? `${legend} (${tenant})` : legend;
  return Object.keys(labels).length ? formatLabels(labels) : query;
}

const timeField = (samples: PrometheusPoint[]): Field => ({
  name: "Time",
  type: "time",
  values: samples.map(([time]) => time),
});

function valueField(samples: PrometheusPoint[], name: string): Field {
  return { name, type: "number", values: samples.map(([, text]) => parseSampleValue(text)) };
}

function tableFrame(series: SampledSeries[], valueName: string): Frame {
  const names = [...new Set(series.flatMap(({ labels }) => Object.keys(labels)))].toSorted();
  const labelFields = names.map((name): Field => {
    const values = series.flatMap(({ labels, samples }) => samples.map(() => labels[name] ?? null));
    return { name, type: "string", values };
  });
  const all = series.flatMap(({ samples }) => samples);
  return [timeField(all), ...labelFields, valueField(all, valueName)];
}

/** Newest first. */
function linesFrame(streams: LokiStream[]): Frame {
  const lines = streams.flatMap(({ stream, values }) => values.map(([time, text]) => makeLine(time, text, stream)));
  const sorted = sortLines(lines, "backward");
  return [
    { name: "Time", type: "time", values: sorted.map(({ timeNs }) => toSeconds(timeNs)) },
    { name: "Level", type: "string", values: sorted.map(levelOf) },
    { name: "Line", type: "string", values: sorted.map(({ text }) => text) },
  ];
}

export function findField(frame: Frame, name: string | undefined): Field | undefined {
  return frame.find((field) => field.name === name);
}

/** Each numeric field that has times beside it. */
export function seriesOf<F extends Field>(frames: F[][]): { field: F; times: number[] }[] {
  return frames.flatMap((frame) => {
    const times = frame.find(({ type }) => type === "time")?.values as number[] | undefined;
    return times ? frame.filter(({ type }) => type === "number").map((field) => ({ field, times })) : [];
  });
}

export const rowIndexes = (frame: Frame) => [...(frame[0]?.values.keys() ?? [])];

export function rowsOf(frame: Frame): Row[] {
  return rowIndexes(frame).map((row) => new Map(frame.map(({ name, values }) => [name, values[row]])));
}

export function pickRows<F extends Field>(frame: F[], rows: number[]): F[] {
  return frame.map((field) => ({ ...field, values: rows.map((row) => field.values[row]) }));
}

/** Missing values come last in both directions. */
export function compareCells(a: Cell, b: Cell, isDescending = false): number {
  if (!isPresent(a) || !isPresent(b)) return Number(isPresent(b)) - Number(isPresent(a));
  const order = typeof a === "number" && typeof b === "number" ? a - b : compareNaturally(String(a), String(b));
  return isDescending ? -order : order;
}

export const isPresent = (cell: Cell) => cell !== null && !Number.isNaN(cell);

export function sortRows<F extends Field>(frame: F[], by: Field | undefined, isDescending?: boolean): F[] {
  if (!by) return frame;
  const rows = rowIndexes(frame).toSorted((a, b) => compareCells(by.values[a], by.values[b], isDescending));
  return pickRows(frame, rows);
}

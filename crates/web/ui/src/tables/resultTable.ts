// Results of queries with the columns of `ouro export`: one for each label, then `time` and `value`.

import { parseSampleValue } from "../api/grid";
import type { QueryData, QueryResponse } from "../api/query";
import type { RangeSeries } from "../api/types";
import type { Field, Frame } from "../dashboards/data/frames";

function seriesOf(data: QueryData): RangeSeries[] {
  if (data.resultType === "matrix") return data.result;
  if (data.resultType === "scalar") return [{ metric: {}, values: [data.result] }];
  if (data.resultType !== "vector") throw new Error("Only numbers can be saved.");
  return data.result.map(({ metric, value, histogram }) =>
    value ? { metric, values: [value] } : { metric, histograms: [histogram!] },
  );
}

export function resultTable({ data }: QueryResponse): Frame {
  const series = seriesOf(data);
  if (series.some(({ histograms }) => histograms))
    throw new Error("Only numbers can be saved. Use histogram_count or histogram_quantile.");
  const rows = series.flatMap(({ metric, values = [] }) => values.map(([time, text]) => ({ metric, time, text })));
  const labels = [...new Set(series.flatMap(({ metric }) => Object.keys(metric)))].toSorted();

  const frame: Frame = [];
  for (const label of labels) {
    let name = label;
    while (["time", "value"].includes(label) && labels.includes(name)) name = `label_${name}`;
    const values = rows.map(({ metric }) => (Object.hasOwn(metric, label) ? metric[label] : null));
    frame.push({ name, type: "string", values });
  }
  return [
    ...frame,
    { name: "time", type: "time", values: rows.map(({ time }) => time) },
    { name: "value", type: "number", values: rows.map(({ text }) => parseSampleValue(text)) },
  ];
}

function cellText({ type, values }: Field, row: number): string {
  const cell = values[row] ?? "";
  if (type !== "time" || cell === "") return String(cell);
  return new Date(Math.round(Number(cell) * 1000)).toISOString().replace(".000", "");
}

/** A leading apostrophe keeps spreadsheets from running a cell as a formula. */
function csvCell(text: string): string {
  const safe = /^\s*[=+\-@]/.test(text) && Number.isNaN(Number(text)) ? `'${text}` : text;
  return /[",;\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

const csvRow = (cells: string[]) => cells.map(csvCell).join(",");

export function toCsv(frame: Frame): BlobPart[] {
  const rows = frame[0].values.map((_, row) => csvRow(frame.map((field) => cellText(field, row))));
  return [[csvRow(frame.map(({ name }) => name)), ...rows, ""].join("\n")];
}

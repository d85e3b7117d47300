// The file formats in which lines are exported.

import { fieldValue } from "./fields";
import { type LogLine, toRfc3339 } from "./line";

export interface ExportFormat {
  title: string;
  header?: (columns: string[]) => string;
  row: (line: LogLine, columns: string[]) => string;
}

/** A leading apostrophe keeps spreadsheets from running a cell as a formula. */
function csvCell(text: string): string {
  const safe = /^\s*[=+\-@]/.test(text) && Number.isNaN(Number(text)) ? `'${text}` : text;
  return /[",;\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

export const csvRow = (cells: string[]) => cells.map(csvCell).join(",");

/** By file extension. */
export const EXPORT_FORMATS: Record<string, ExportFormat> = {
  jsonl: {
    title: "JSON lines",
    row: ({ timeNs, labels, metadata, text }) =>
      JSON.stringify({ time: toRfc3339(timeNs), labels, metadata, line: text }),
  },
  csv: {
    title: "CSV",
    header: (columns) => csvRow(["time", ...columns, "line"]),
    row: (line, columns) =>
      csvRow([toRfc3339(line.timeNs), ...columns.map((name) => fieldValue(line, name)), line.text]),
  },
  log: { title: "Plain text", row: (line) => line.text },
};

// Buttons that save a table as a file.

import { useState } from "preact/hooks";
import { ErrorNotice } from "../components/Status";
import type { Frame } from "../dashboards/data/frames";
import { saveFile } from "../logs/saveFile";
import { toParquet } from "./parquet";
import { toCsv } from "./resultTable";

const FORMATS = { CSV: toCsv, Parquet: toParquet };

/** A file has no place for a warning that rows are missing. */
export const COMPLETE_RESULT = { partial_response: false, all_series: true };

/** `load` returns all rows, also those that the page does not show. */
export function SaveTable({ label = "Save as", load }: { label?: string; load: () => Frame | Promise<Frame> }) {
  const [state, setState] = useState<Error | "busy" | null>(null);

  async function save(format: string, encode: typeof toCsv) {
    if (state === "busy") return;
    setState("busy");
    try {
      saveFile(`table.${format.toLowerCase()}`, encode(await load()));
      setState(null);
    } catch (error) {
      setState(error as Error);
    }
  }

  return (
    <div class="row">
      <span class="muted small">{state === "busy" ? "Reading…" : label}</span>
      {Object.entries(FORMATS).map(([format, encode]) => (
        <button type="button" class="small" onClick={() => save(format, encode)}>
          {format}
        </button>
      ))}
      {state instanceof Error && <ErrorNotice error={state} />}
    </div>
  );
}

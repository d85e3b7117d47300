// Saves all lines of the range to a file.

import { useState } from "preact/hooks";
import { useData } from "../api/useData";
import { Dialog } from "../components/Dialog";
import { ErrorNotice } from "../components/Status";
import { formatBytes, plural } from "../format/number";
import { formatDateTime, formatInterval } from "../format/time";
import { resolveRange, useTimeRange } from "../shell/timeRange";
import { fetchLines } from "./api";
import { isClassifiedField } from "./classified";
import { EXPORT_FORMATS } from "./exportFormats";
import { exactRange } from "./line";
import { allLines, type PageReader } from "./paging";
import { joinQuery, type LogQuery, withClassify } from "./query";
import { saveFile } from "./saveFile";
import type { LogsView } from "./view";

/** The browser holds the file until it is complete. */
const MAX_FILE_BYTES = 1e9;

/** Paging appends line filters, and `!=` cannot follow `| classify` or `| drop a`. */
function exportedQuery(query: LogQuery, columns: string[]): string {
  const exported = columns.some(isClassifiedField) ? withClassify(query) : query;
  return joinQuery(exported) + (exported.stages.some((stage) => stage.ends_with_name) ? ' |= ""' : "");
}

export function ExportDialog({ query, view, onClose }: { query: LogQuery; view: LogsView; onClose: () => void }) {
  const { columns, maxLimit: limit } = view;
  const shown = useTimeRange();
  // A tail has lines beyond the range of the charts, which moves only now and then.
  const currentRange = () => (view.isLive ? resolveRange(shown.from, shown.to) : shown);
  const [range, setRange] = useState(currentRange);
  const [extension, setExtension] = useState("");
  const [progress, setProgress] = useState("");

  async function exportLines(signal: AbortSignal) {
    const { header, row } = EXPORT_FORMATS[extension];
    const read: PageReader = async (text, part) =>
      (await fetchLines(text, part, { limit, direction: "forward", mustBeComplete: true, signal })).lines;
    const parts = header ? [new Blob([header(columns), "\n"])] : [];
    let [count, bytes] = [0, 0];
    const exported = currentRange();
    setRange(exported);
    setProgress("");
    for await (const lines of allLines(read, exportedQuery(query, columns), exactRange(exported), limit)) {
      parts.push(new Blob([lines.map((line) => `${row(line, columns)}\n`).join("")]));
      count += lines.length;
      bytes += parts.at(-1)!.size;
      if (bytes > MAX_FILE_BYTES)
        throw new Error(`The file exceeds ${formatBytes(MAX_FILE_BYTES)}. Shorten the range.`);
      setProgress(`${plural(count, "line")}, ${formatBytes(bytes)}`);
    }
    saveFile(`logs-${formatDateTime(exported.start).replace(/\D/g, "-")}.${extension}`, parts);
  }
  const { error, isLoading, reload } = useData(async (signal) => extension && exportLines(signal), [extension]);

  return (
    <Dialog title="Export all lines" onClose={onClose}>
      <p>
        Saves every line that the query finds in {formatInterval(range)}, oldest first. For more than{" "}
        {formatBytes(MAX_FILE_BYTES)}, use the command <code>ouro export</code>.
      </p>
      <div class="row">
        {Object.entries(EXPORT_FORMATS).map(([name, { title }]) => (
          <button type="button" onClick={() => (name === extension ? reload() : setExtension(name))}>
            {title}
          </button>
        ))}
      </div>
      {error && !isLoading ? (
        <ErrorNotice error={error} onRetry={reload} />
      ) : (
        <p role="status" class="muted">
          {extension && `${isLoading ? "Reading…" : "Saved"} ${progress}`}
        </p>
      )}
    </Dialog>
  );
}

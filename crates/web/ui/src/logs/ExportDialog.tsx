// Saves all lines of the range to a file.

import { useState } from "preact/hooks";
import { request } from "../api/http";
import { useData } from "../api/useData";
import { Dialog } from "../components/Dialog";
import { ErrorNotice } from "../components/Status";
import { formatBytes, plural } from "../format/number";
import { formatDateTime, formatInterval } from "../format/time";
import { resolveRange, useTimeRange } from "../shell/timeRange";
import { LOKI_API } from "./api";
import { isClassifiedField } from "./classified";
import { exactRange } from "./line";
import { joinQuery, type LogQuery, withClassify } from "./query";
import { saveFile } from "./saveFile";
import type { LogsView } from "./view";

/** By file extension. */
const EXPORT_FORMATS: Record<string, { title: string; format: string }> = {
  jsonl: { title: "JSON lines", format: "jsonl" },
  csv: { title: "CSV", format: "csv" },
  log: { title: "Plain text", format: "text" },
};

export function ExportDialog({ query, view, onClose }: { query: LogQuery; view: LogsView; onClose: () => void }) {
  const { columns } = view;
  const shown = useTimeRange();
  // A tail has lines beyond the range of the charts, which moves only now and then.
  const currentRange = () => (view.isLive ? resolveRange(shown.from, shown.to) : shown);
  const [range, setRange] = useState(currentRange);
  const [extension, setExtension] = useState("");
  const [progress, setProgress] = useState("");

  async function exportLines(signal: AbortSignal) {
    const exported = currentRange();
    setRange(exported);
    setProgress("");
    const { format } = EXPORT_FORMATS[extension];
    const { startNs, endNs } = exactRange(exported);
    const params = {
      query: joinQuery(columns.some(isClassifiedField) ? withClassify(query) : query),
      start: String(startNs),
      end: String(endNs),
      format,
      column: format === "csv" ? columns : null,
    };

    // Browsers keep large blobs on the disk. The file is saved only when it is complete.
    const parts: Blob[] = [];
    let [count, bytes] = [0, 0];
    for (let cursor: string | null = "first"; cursor;) {
      const page: Response = await request(`${LOKI_API}/export`, { params: { ...params, cursor }, signal });
      const part = await page.blob();
      // A proxy may end a broken response as if it were whole.
      if (page.headers.get("X-Ouro-Bytes") !== String(part.size)) throw new Error("The export arrived incomplete.");
      parts.push(part);
      count += Number(page.headers.get("X-Ouro-Lines"));
      bytes += part.size;
      cursor = page.headers.get("X-Ouro-Cursor");
      setProgress(`${plural(count, "line")}, ${formatBytes(bytes)}`);
    }
    saveFile(`logs-${formatDateTime(exported.start).replace(/\D/g, "-")}.${extension}`, parts);
  }
  const { error, isLoading, reload } = useData(async (signal) => extension && exportLines(signal), [extension]);

  return (
    <Dialog title="Export all lines" onClose={onClose}>
      <p>
        Saves every line that the query finds in {formatInterval(range)}, oldest first. For Parquet, use the command{" "}
        <code>ouro export</code>.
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

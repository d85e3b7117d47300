// The controls above the lines.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Choice } from "../components/Choice";
import { KeepCountsDialog } from "../counts/KeepCountsDialog";
import { ParamToggle } from "../editor/buttons";
import { formatCount } from "../format/number";
import { setParams } from "../shell/router";
import { useSession } from "../shell/session";
import { useTimeRange } from "../shell/timeRange";
import { ExportDialog } from "./ExportDialog";
import type { FieldSummary } from "./fields";
import type { LogQuery } from "./query";
import { LIMITS, type LogsView, NOT_AROUND } from "./view";

const VIEWS = { lines: "Lines", patterns: "Patterns" };

export function ListToolbar({
  query,
  fields,
  view,
  children,
}: {
  query: LogQuery;
  fields: FieldSummary[];
  view: LogsView;
  children: ComponentChildren;
}) {
  const [isExporting, setExporting] = useState(false);
  const [isKeeping, setKeeping] = useState(false);
  const { canEdit } = useSession();
  const untilNow = useTimeRange().to === "now" ? {} : { from: null, to: null };
  const isAround = view.aroundNs !== null;
  const limits = new Set(
    [...LIMITS, view.limit].map((limit) => Math.min(limit, view.maxLimit)).toSorted((a, b) => a - b),
  );
  return (
    <div class="row log-toolbar">
      {!isAround && !view.isLive && (
        <Choice
          label="View"
          options={VIEWS}
          value={view.showsPatterns ? "patterns" : "lines"}
          onChange={(chosen) => setParams({ view: chosen === "lines" ? null : chosen })}
        />
      )}
      <div class="row log-status">{children}</div>
      <select
        aria-label="Number of lines"
        hidden={view.showsPatterns}
        value={view.limit}
        onChange={(event) => setParams({ limit: event.currentTarget.value })}
      >
        {[...limits].map((limit) => (
          <option value={limit}>{`${isAround ? "± " : ""}${formatCount(limit)} lines`}</option>
        ))}
      </select>
      {!isAround && !view.isLive && !view.showsPatterns && <ParamToggle name="oldest" label="Oldest first" />}
      {!view.showsPatterns && <ParamToggle name="wrap" label="Wrap" />}
      {!view.showsPatterns && <ParamToggle name="raw" label="Raw" />}
      <ParamToggle name="explain" label="Explain" />
      <ParamToggle name="live" label="Live" also={{ ...NOT_AROUND, ...untilNow }} />
      <button type="button" class="small" onClick={() => setExporting(true)}>
        Export
      </button>
      {canEdit && !isAround && (
        <button type="button" class="small" aria-haspopup="dialog" onClick={() => setKeeping(true)}>
          Keep these counts
        </button>
      )}
      {isKeeping && <KeepCountsDialog query={query} fields={fields} onClose={() => setKeeping(false)} />}
      {isExporting && <ExportDialog query={query} view={view} onClose={() => setExporting(false)} />}
    </div>
  );
}

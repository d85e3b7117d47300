// Exemplars as points of the graph and as a table. Each leads to its trace, or else to the log lines with its id.

import type { ChartPoint } from "../components/chart/model";
import { formatLabels } from "../format/labels";
import { formatPrecise, plural } from "../format/number";
import { formatTime } from "../format/time";
import { navigate, pageUrl } from "../shell/router";
import { rangeParams } from "../shell/timeRange";
import { fullId } from "../traces/ids";
import { traceOrLogsUrl } from "../traces/links";
import type { Exemplar } from "./api";

const MAX_POINTS = 500;
const MAX_ROWS = 20;
const TRACE_MARGIN_SECONDS = 300;

/** Without a trace id, it leads to all lines of that time. */
function exemplarUrl({ labels, time }: Exemplar): string {
  const id = Object.entries(labels).find(([name]) => /^trace_?id$/i.test(name))?.[1];
  const traceId = fullId(id, 32);
  const range = rangeParams({ start: time - TRACE_MARGIN_SECONDS, end: time + TRACE_MARGIN_SECONDS });
  if (!traceId) return pageUrl("logs", { search: id, ...range });
  return traceOrLogsUrl({ traceId, spanId: labels.span_id }, range);
}

export const exemplarPoints = (exemplars: Exemplar[]): ChartPoint[] =>
  exemplars.slice(0, MAX_POINTS).map((exemplar) => ({
    ...exemplar,
    label: formatLabels(exemplar.labels),
    onClick: () => navigate(exemplarUrl(exemplar)),
  }));

export function ExemplarTable({ exemplars }: { exemplars: Exemplar[] }) {
  if (exemplars.length === 0) return <p class="notice">These series have no exemplars in this time range.</p>;
  return (
    <div class="scroll">
      <table class="metric-table">
        <caption class="muted small">
          {exemplars.length > MAX_ROWS && `The ${MAX_ROWS} largest of `}
          {plural(exemplars.length, "exemplar")}
        </caption>
        <thead>
          <tr>
            <th>Time</th>
            <th class="number">Value</th>
            <th>Trace</th>
            <th>Series</th>
          </tr>
        </thead>
        <tbody class="mono">
          {exemplars.slice(0, MAX_ROWS).map((exemplar) => (
            <tr>
              <td>{formatTime(exemplar.time)}</td>
              <td class="number">{formatPrecise(exemplar.value)}</td>
              <td>
                <a href={exemplarUrl(exemplar)}>{formatLabels(exemplar.labels)}</a>
              </td>
              <td class="muted">{formatLabels(exemplar.series)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

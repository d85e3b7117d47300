// The newest or the slowest traces that match.

import type { TempoTraceMatch } from "../../api/types";
import { useData } from "../../api/useData";
import { Empty, Loaded, Warnings } from "../../components/Status";
import { ParamToggle } from "../../editor/buttons";
import { formatCount, plural } from "../../format/number";
import { formatDuration, formatTime } from "../../format/time";
import { shortText } from "../../logs/spans";
import { currentUrl, useParams } from "../../shell/router";
import { useTimeRange } from "../../shell/timeRange";
import { tempo, warningsOf } from "../api";
import { traceUrl } from "../links";
import type { SpanFilter } from "../query";
import { valueText } from "../values";

const DEFAULT_LIMIT = 50;
const MAX_LIMIT = 1000;
const MAX_SERVICES = 3;

const durationOf = ({ durationMs = 0 }: TempoTraceMatch) => durationMs / 1000;
const startOf = ({ startTimeUnixNano = "0" }: TempoTraceMatch) => Number(startTimeUnixNano) / 1e9;

export function TraceTable({ query, filter }: { query: string; filter: SpanFilter | null }) {
  const params = useParams();
  const range = useTimeRange();
  const limit = params.has("more") ? MAX_LIMIT : DEFAULT_LIMIT;
  const slowest = params.has("slowest");
  const state = useData(
    (signal) => tempo.search(query, range, limit, signal, { slowest }),
    [query, range, limit, slowest],
  );
  const showsMatches = !filter || filter.others.length > 0;

  return (
    <Loaded state={state}>
      {({ traces = [], ...response }) => {
        const longest = Math.max(...traces.map(durationOf));
        return (
          <section class="card stack" aria-label="Traces">
            <Warnings warnings={warningsOf(response)} />
            {traces.length === 0 ? (
              <Empty title="No trace matches">Remove a condition, or choose a longer time range.</Empty>
            ) : (
              <>
                <div class="row">
                  <p class="grow muted" role="status">
                    {traces.length >= limit && (slowest ? "The slowest " : "The newest ")}
                    {plural(traces.length, "trace")}{" "}
                    {traces.length === DEFAULT_LIMIT && limit < MAX_LIMIT && (
                      <a href={currentUrl({ more: 1 })}>Show up to {formatCount(MAX_LIMIT)}</a>
                    )}
                  </p>
                  <ParamToggle name="slowest" label="Slowest first" />
                </div>
                <table class="trace-table">
                  <thead>
                    <tr>
                      <th>Start</th>
                      <th>Trace</th>
                      {showsMatches && <th class="if-wide">Matching spans</th>}
                      <th class="number if-wide">Spans</th>
                      <th class="number">Duration</th>
                    </tr>
                  </thead>
                  <tbody>
                    {traces.map((trace) => (
                      <TraceRow key={trace.traceID} {...{ trace, longest, showsMatches }} />
                    ))}
                  </tbody>
                </table>
              </>
            )}
          </section>
        );
      }}
    </Loaded>
  );
}

function TraceRow({
  trace,
  longest,
  showsMatches,
}: {
  trace: TempoTraceMatch;
  longest: number;
  showsMatches: boolean;
}) {
  const { traceID, rootServiceName = "", rootTraceName, spanSets = [], serviceStats = {} } = trace;
  const sum = (count: "spanCount" | "errorCount") =>
    Object.values(serviceStats).reduce((total, stats) => total + (stats[count] ?? 0), 0);
  const services = [...new Set([rootServiceName, ...Object.keys(serviceStats)])].filter(Boolean);
  const match = showsMatches ? spanSets[0]?.spans?.[0] : undefined;
  const attributes = match?.attributes?.map(({ key, value }) => `${key}=${valueText(value)}`) ?? [];
  return (
    <tr>
      <td class="trace-start">{formatTime(startOf(trace))}</td>
      <td>
        <a href={traceUrl({ traceId: traceID, spanId: match?.spanID })}>{shortText(rootTraceName || traceID)}</a>{" "}
        <span class="muted small">
          {shortText(services.slice(0, MAX_SERVICES).join(", "))}
          {services.length > MAX_SERVICES && ` and ${services.length - MAX_SERVICES} more`}
        </span>{" "}
        {sum("errorCount") > 0 && <span class="badge error">{plural(sum("errorCount"), "error")}</span>}
      </td>
      {showsMatches && (
        <td class="if-wide">
          {formatCount(spanSets.reduce((total, { matched = 0 }) => total + matched, 0))}{" "}
          <code class="muted">{shortText([match?.name, ...attributes].filter(Boolean).join(" "))}</code>
        </td>
      )}
      <td class="number if-wide">{formatCount(sum("spanCount"))}</td>
      <td class="number share-bar" style={{ "--share": durationOf(trace) / (longest || 1) }}>
        {durationOf(trace) > 0 ? formatDuration(durationOf(trace)) : "<1 ms"}
      </td>
    </tr>
  );
}

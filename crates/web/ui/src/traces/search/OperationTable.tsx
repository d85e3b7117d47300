// For each view and task: its durations, its database queries, and the statements that it repeats.

import type { Operation, RepeatedStatement } from "../../api/types";
import { useData } from "../../api/useData";
import { Empty, Loaded, Warnings } from "../../components/Status";
import { formatCount, formatNumber, formatPercent } from "../../format/number";
import { formatDuration } from "../../format/time";
import { shortText } from "../../logs/spans";
import { currentUrl, useParams } from "../../shell/router";
import { useTimeRange } from "../../shell/timeRange";
import { loadOperations } from "../api";
import { traceUrl } from "../links";
import { filterQuery, type SpanFilter } from "../query";
import { abbreviateStatement, describeRepeats } from "../statements";

const MAX_ROWS = 200;
const MAX_STATEMENTS = 3;
const INCOMPLETE = "These numbers are of the newest spans only. Choose a shorter time range for exact ones.";

export function OperationTable({ filter: { service, operation } }: { filter: SpanFilter }) {
  const range = useTimeRange();
  const route = useParams().get("route");
  const state = useData((signal) => loadOperations(range, service, signal), [range, service]);
  const hasSlowedDown = ({ name }: Operation) =>
    route !== null && [route, `/${route}`].some((one) => ` ${name}`.endsWith(` ${one}`));

  return (
    <Loaded state={state}>
      {({ operations, is_complete, warnings }) => {
        const listed = operations
          .filter(({ name }) => !operation || name === operation)
          .toSorted((a, b) => Number(hasSlowedDown(b)) - Number(hasSlowedDown(a)));
        if (listed.length === 0) {
          return (
            <Empty title="No views or tasks">They are the root, server and consumer spans of the time range.</Empty>
          );
        }
        const totalSeconds = operations.reduce((sum, { seconds_total }) => sum + seconds_total, 0);
        return (
          <section class="card stack" aria-label="Views and tasks">
            <Warnings warnings={is_complete ? warnings : [INCOMPLETE, ...warnings]} />
            <table class="trace-table operations">
              <thead>
                <tr>
                  <th>View or task</th>
                  <th class="number if-wide">Share of time</th>
                  <th class="number if-wide">Requests</th>
                  <th class="number if-wide">Errors</th>
                  <th class="number if-wide">Median</th>
                  <th class="number">p95</th>
                  <th class="number">Queries per request</th>
                  <th class="number">Time in them</th>
                  <th class="if-wide">Example</th>
                </tr>
              </thead>
              {listed.slice(0, MAX_ROWS).map((one) => (
                <OperationRows operation={one} totalSeconds={totalSeconds} hasSlowedDown={hasSlowedDown(one)} />
              ))}
            </table>
            {listed.length > MAX_ROWS && <p class="muted">and {formatCount(listed.length - MAX_ROWS)} more</p>}
          </section>
        );
      }}
    </Loaded>
  );
}

interface OperationRowsProps {
  operation: Operation;
  totalSeconds: number;
  hasSlowedDown: boolean;
}

function OperationRows({ operation, totalSeconds, hasSlowedDown }: OperationRowsProps) {
  const { service, name, kind, count, errors, queries_mean, queries_max, repeated } = operation;
  const query = filterQuery({ service, operation: name, others: [] });
  const share = operation.seconds_total / (totalSeconds || 1);
  const slowest = <a href={traceUrl({ traceId: operation.slowest_trace_id })}>Slowest</a>;
  return (
    <tbody>
      <tr>
        <th scope="row">
          <a href={currentUrl({ query, view: null, route: null })}>{shortText(name) || "(no name)"}</a>{" "}
          <span class="muted small">{shortText(service)}</span> {kind === "consumer" && <span class="badge">task</span>}{" "}
          {hasSlowedDown && <span class="badge warning">slowed down</span>}{" "}
          {errors > 0 && <span class="badge error if-narrow">{formatPercent(errors / count)} errors</span>}
        </th>
        <td class="number if-wide share-bar" style={{ "--share": share }}>
          {formatPercent(share)}
        </td>
        <td class="number if-wide">{formatCount(count)}</td>
        <td class="number if-wide">{errors > 0 && <span class="badge error">{formatPercent(errors / count)}</span>}</td>
        <td class="number if-wide">{formatDuration(operation.seconds_p50)}</td>
        <td class="number">
          {formatDuration(operation.seconds_p95)}
          <div class="if-narrow">{slowest}</div>
        </td>
        <td class="number">
          {queries_max > 0 && formatNumber(queries_mean)}
          {queries_max > Math.ceil(queries_mean) && (
            <span class="muted if-wide">, up to {formatCount(queries_max)}</span>
          )}
        </td>
        <td class="number">{queries_max > 0 && formatDuration(operation.query_seconds_mean)}</td>
        <td class="if-wide">{slowest}</td>
      </tr>
      {repeated.slice(0, MAX_STATEMENTS).map((statement) => (
        <RepeatRow {...statement} count={count} />
      ))}
    </tbody>
  );
}

function RepeatRow({
  statement,
  max_count,
  requests,
  count,
  trace_id,
  span_id,
}: RepeatedStatement & { count: number }) {
  return (
    <tr>
      <td colSpan={9}>
        <a class="repeated-statement" href={traceUrl({ traceId: trace_id, spanId: span_id })}>
          <strong class="badge warning">{describeRepeats(statement, max_count)}</strong>
          <code class="truncate">{shortText(abbreviateStatement(statement))}</code>
          <span class="muted small">
            repeated in {formatCount(requests)} of {formatCount(count)}
          </span>
        </a>
      </td>
    </tr>
  );
}

// For each view and task: its durations, its database queries, and the statements that it repeats.

import type { Operation, RepeatedStatement } from "../../api/types";
import { useData } from "../../api/useData";
import { Empty, Loaded, Warnings } from "../../components/Status";
import { formatCount, formatNumber, formatPercent } from "../../format/number";
import { formatDuration } from "../../format/time";
import { shortText } from "../../logs/spans";
import { currentUrl, setParams, useParams } from "../../shell/router";
import { useTimeRange } from "../../shell/timeRange";
import { loadOperations } from "../api";
import { traceUrl } from "../links";
import { filterQuery, type SpanFilter } from "../query";
import { abbreviateStatement, describeRepeats } from "../statements";

const MAX_ROWS = 200;
const MAX_STATEMENTS = 3;
const INCOMPLETE = "These numbers are of the newest spans only. Choose a shorter time range for exact ones.";
/** By the server's name for their order. */
const COLUMNS = {
  time: { title: "Share of time", isOnPhone: false },
  count: { title: "Requests", isOnPhone: false },
  errors: { title: "Errors", isOnPhone: false },
  p50: { title: "Median", isOnPhone: false },
  p95: { title: "p95", isOnPhone: true },
  queries: { title: "Queries per request", isOnPhone: true },
  query_time: { title: "Time in them", isOnPhone: true },
};

const sumOf = (operations: Operation[], figure: "seconds_total" | "count" | "errors") =>
  operations.reduce((sum, operation) => sum + operation[figure], 0);

export function OperationTable({ filter }: { filter: SpanFilter }) {
  const range = useTimeRange();
  const params = useParams();
  const route = params.get("route");
  const sort = Object.keys(COLUMNS).find((name) => name === params.get("sort"));
  const query = filterQuery(filter);
  const state = useData((signal) => loadOperations(range, query, signal, sort), [range, query, sort]);
  const hasSlowedDown = ({ name }: Operation) =>
    route !== null && [route, `/${route}`].some((one) => ` ${name}`.endsWith(` ${one}`));

  return (
    <Loaded state={state}>
      {({ operations, is_complete, warnings }) => {
        const listed = sort
          ? operations
          : operations.toSorted((a, b) => Number(hasSlowedDown(b)) - Number(hasSlowedDown(a)));
        const totalSeconds = sumOf(operations, "seconds_total") || 1;
        return (
          <section class="card stack" aria-label="Views and tasks">
            <Warnings warnings={is_complete ? warnings : [INCOMPLETE, ...warnings]} />
            {listed.length === 0 ? (
              <Empty title="No view or task matches">
                They are the root, server and consumer spans of the time range.
              </Empty>
            ) : (
              <table class="trace-table operations">
                <Headings sort={sort ?? "time"} />
                {listed.slice(0, MAX_ROWS).map((operation) => (
                  <OperationRows {...{ operation, filter, totalSeconds }} hasSlowedDown={hasSlowedDown(operation)} />
                ))}
                {listed.length > MAX_ROWS && <RestRow rest={listed.slice(MAX_ROWS)} totalSeconds={totalSeconds} />}
              </table>
            )}
          </section>
        );
      }}
    </Loaded>
  );
}

function Headings({ sort }: { sort: string }) {
  return (
    <thead>
      <tr>
        <th>View or task</th>
        {Object.entries(COLUMNS).map(([name, { title, isOnPhone }]) => (
          <th class={isOnPhone ? "number" : "number if-wide"} aria-sort={name === sort ? "descending" : undefined}>
            <button type="button" class="quiet small muted" onClick={() => setParams({ sort: name })}>
              {title}
            </button>
          </th>
        ))}
        <th class="if-wide">Example</th>
      </tr>
    </thead>
  );
}

function RestRow({ rest, totalSeconds }: { rest: Operation[]; totalSeconds: number }) {
  const [seconds, count, errors] = [sumOf(rest, "seconds_total"), sumOf(rest, "count"), sumOf(rest, "errors")];
  return (
    <tfoot>
      <tr class="muted">
        <td>{formatCount(rest.length)} more</td>
        <td class="number if-wide">{formatPercent(seconds / totalSeconds)}</td>
        <td class="number if-wide">{formatCount(count)}</td>
        <td class="number if-wide">{errors > 0 && formatPercent(errors / count)}</td>
      </tr>
    </tfoot>
  );
}

interface OperationRowsProps {
  operation: Operation;
  filter: SpanFilter;
  totalSeconds: number;
  hasSlowedDown: boolean;
}

function OperationRows({ operation, filter, totalSeconds, hasSlowedDown }: OperationRowsProps) {
  const { service, name, kind, count, errors, queries_mean, queries_max, repeated } = operation;
  const query = filterQuery({ ...filter, service, operation: name });
  const share = operation.seconds_total / totalSeconds;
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

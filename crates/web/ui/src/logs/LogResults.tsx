// The result of a log query: fields at the side, histogram, and the lines of the range, of a tail or around a time.

import { useMemo, useRef } from "preact/hooks";
import { ApiError } from "../api/http";
import type { Interval } from "../api/types";
import { useData } from "../api/useData";
import { Empty, ErrorNotice, Loading, Warnings } from "../components/Status";
import { currentUrl, pageUrl, useParams } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { fetchAround, fetchLines, type LinePage } from "./api";
import { FieldChart } from "./FieldChart";
import { FieldPanel } from "./FieldPanel";
import { summarizeFields } from "./fields";
import { FilterBar } from "./FilterBar";
import { Histogram } from "./Histogram";
import { exactRange } from "./line";
import { LineList } from "./LineList";
import { ContextStatus, LiveStatus, MoreLines, RangeStatus } from "./ListStatus";
import { ListToolbar } from "./ListToolbar";
import { LogExplanation } from "./LogExplanation";
import { joinQuery, type LogQuery, withClassify } from "./query";
import { QueryPlan } from "./QueryPlan";
import { ResultPatterns } from "./ResultPatterns";
import { RewordedSearch } from "./RewordedSearch";
import { useHeld } from "./useHeld";
import { useTail } from "./useTail";
import { type LogsView, NOT_AROUND } from "./view";

async function loadLines(text: string, range: Interval, view: LogsView, signal: AbortSignal): Promise<LinePage | null> {
  if (view.isLive) return null;
  if (view.aroundNs !== null) return fetchAround(text, view.aroundNs, view.limit, view.maxLimit, signal);
  return fetchLines(text, exactRange(range), { ...view, signal });
}

/** A rejected query runs again as it was typed, so that the positions in the error are right. */
function loadClassified(text: string, query: LogQuery, range: Interval, view: LogsView, signal: AbortSignal) {
  return loadLines(joinQuery(withClassify(query)), range, view, signal).catch((error: unknown) => {
    if (error instanceof ApiError && error.status === 400) return loadLines(text, range, view, signal);
    throw error;
  });
}

function planParams(query: LogQuery, range: Interval, { limit, direction }: LogsView) {
  const { startNs, endNs } = exactRange(range);
  return { query: joinQuery(withClassify(query)), start: String(startNs), end: String(endNs), limit, direction };
}

/** `text` is `query` as it was typed. */
export function LogResults({ text, query, view }: { text: string; query: LogQuery; view: LogsView }) {
  const { isLive, aroundNs, limit, direction } = view;
  const range = useTimeRange();
  const params = useParams();
  const list = useRef<HTMLDivElement>(null);
  const stored = useData(
    (signal) => loadClassified(text, query, range, view, signal),
    [text, range, isLive, aroundNs, limit, direction],
  );
  const tail = useTail(isLive ? query : null, range, limit);
  const held = useHeld(tail.lines, list, isLive);
  const lines = isLive ? held.lines : stored.data?.lines;
  const fields = useMemo(() => summarizeFields(lines ?? []), [lines]);
  if (stored.error) return <ErrorNotice error={stored.error} onRetry={stored.reload} />;

  const charted = fields.find(({ name }) => name === params.get("chart"));
  const isEmpty = !isLive && lines?.length === 0;
  const isRange = !isLive && aroundNs === null;
  return (
    <div class="explore">
      <FieldPanel query={query} fields={fields} columns={view.columns} />
      <div class="stack">
        <FilterBar query={query} />
        <Warnings warnings={stored.data?.warnings} />
        {isEmpty ? <RewordedSearch key={text} query={query} /> : <Histogram query={query} aroundNs={aroundNs} />}
        {charted && <FieldChart key={charted.name} query={query} field={charted} />}
        {(params.has("explain") || isEmpty) && <LogExplanation query={query} />}
        <section class="card log-card" aria-label="Lines" aria-busy={stored.isLoading}>
          <ListToolbar query={query} view={view}>
            {isLive && <LiveStatus tail={tail} held={held} />}
            {aroundNs !== null && <ContextStatus aroundNs={aroundNs} />}
            {isRange && lines && !view.showsPatterns && <RangeStatus query={query} shown={lines.length} view={view} />}
          </ListToolbar>
          {isRange && !view.showsPatterns && <QueryPlan route="query_range" params={planParams(query, range, view)} />}
          {tail.error && <ErrorNotice error={tail.error} />}
          <div ref={list}>
            {!lines && <Loading />}
            {isEmpty && <NoLines />}
            {isLive && !tail.error && lines?.length === 0 && <Empty title="Waiting for lines" />}
            {lines &&
              lines.length > 0 &&
              (view.showsPatterns ? (
                <ResultPatterns query={query} />
              ) : (
                <LineList lines={lines} query={query} view={view} />
              ))}
          </div>
          {isRange && !view.showsPatterns && lines?.length === limit && <MoreLines lines={lines} view={view} />}
        </section>
      </div>
    </div>
  );
}

function NoLines() {
  const lastWeek = currentUrl({ from: "now-7d", to: null, ...NOT_AROUND });
  return (
    <Empty title="No lines">
      Remove a filter, <a href={lastWeek}>search the last 7 days</a>, or <a href={pageUrl("")}>send logs</a>.
    </Empty>
  );
}

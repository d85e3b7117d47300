// The result of a log query: fields at the side, histogram, and the lines of the range, of a tail or around a time.

import { useMemo, useRef } from "preact/hooks";
import type { Interval } from "../api/types";
import { Empty, ErrorNotice, Loading, Warnings } from "../components/Status";
import { currentUrl, pageUrl, useParams } from "../shell/router";
import { refresh, useTimeRange } from "../shell/timeRange";
import { FieldChart } from "./FieldChart";
import { FieldPanel } from "./FieldPanel";
import { findField, summarizeFields } from "./fields";
import { FilterBar } from "./FilterBar";
import { Histogram } from "./Histogram";
import { exactRange } from "./line";
import { LineList } from "./LineList";
import { ContextStatus, LiveStatus, MoreLines, RangeStatus } from "./ListStatus";
import { ListToolbar } from "./ListToolbar";
import { LogExplanation } from "./LogExplanation";
import { MetricResult } from "./MetricResult";
import { joinQuery, type LogQuery, withClassify } from "./query";
import { QueryPlan } from "./QueryPlan";
import { ResultPatterns } from "./ResultPatterns";
import { OperatorHint, RewordedSearch } from "./RewordedSearch";
import { SearchStatus } from "./SearchStatus";
import { useHeld } from "./useHeld";
import { useLines } from "./useLines";
import { useTail } from "./useTail";
import { type LogsView, NOT_AROUND } from "./view";

function planParams(query: LogQuery, range: Interval, { limit, direction }: LogsView) {
  const { startNs, endNs } = exactRange(range);
  return { query: joinQuery(withClassify(query)), start: String(startNs), end: String(endNs), limit, direction };
}

/** `text` is `query` as it was typed. */
export function LogResults({ text, query, view }: { text: string; query: LogQuery; view: LogsView }) {
  const { isLive, aroundNs, limit } = view;
  const range = useTimeRange();
  const params = useParams();
  const list = useRef<HTMLDivElement>(null);
  const stored = useLines(text, query, range, view);
  const { unfinished } = stored;
  const tail = useTail(isLive ? query : null, range, limit);
  const held = useHeld(tail.lines, list, isLive);
  const lines = isLive ? held.lines : (unfinished ?? stored.data)?.lines;
  const fields = useMemo(() => summarizeFields(lines ?? []), [lines]);
  if (stored.error && !unfinished) return <ErrorNotice error={stored.error} onRetry={stored.reload} />;

  const charted = lines && findField(fields, params.get("chart") ?? "");
  const isEmpty = !isLive && !unfinished && lines?.length === 0;
  const listsRange = !isLive && aroundNs === null && !view.showsPatterns;
  // Charts and counts read the same lines. Removing them cancels their requests.
  const isStopped = unfinished !== undefined && !stored.isLoading;
  return (
    <div class="explore">
      <FieldPanel
        query={query}
        fields={unfinished ? [] : fields}
        columns={view.columns}
        hasAllLines={!isLive && aroundNs === null && lines !== undefined && lines.length < limit}
      />
      <div class="stack">
        <FilterBar query={query} />
        <Warnings warnings={stored.data?.warnings} />
        {isStopped && stored.error && <ErrorNotice error={stored.error} />}
        <OperatorHint query={query} isEmpty={isEmpty} />
        {isEmpty && <RewordedSearch key={text} query={query} />}
        {!isEmpty && !isStopped && <Histogram query={query} aroundNs={aroundNs} />}
        {charted && !unfinished && <FieldChart key={charted.name} query={query} field={charted} />}
        {(params.has("explain") || isEmpty) && !isStopped && <LogExplanation query={query} />}
        <section class="card log-card" aria-label="Lines" aria-busy={stored.isLoading}>
          <ListToolbar query={query} fields={fields} view={view}>
            {isLive && <LiveStatus tail={tail} held={held} />}
            {aroundNs !== null && <ContextStatus aroundNs={aroundNs} />}
            {listsRange && lines && !unfinished && <RangeStatus query={query} shown={lines.length} view={view} />}
          </ListToolbar>
          {unfinished && <SearchStatus search={unfinished} isRunning={!isStopped} onRepeat={stored.reload} />}
          {listsRange && !isStopped && <QueryPlan route="query_range" params={planParams(query, range, view)} />}
          {tail.error && <ErrorNotice error={tail.error} />}
          <div ref={list}>
            {!lines && <Loading />}
            {isEmpty && <NoLines />}
            {isLive && !tail.error && lines?.length === 0 && <Empty title="Waiting for lines" />}
            {lines &&
              lines.length > 0 &&
              (view.showsPatterns && !unfinished ? (
                <ResultPatterns query={query} />
              ) : (
                <LineList lines={lines} query={query} view={view} />
              ))}
          </div>
          {listsRange && !unfinished && lines?.length === limit && <MoreLines lines={lines} view={view} />}
        </section>
      </div>
    </div>
  );
}

/** Runs a query that has no outline. Its result tells whether it is valid, and whether it returns lines. */
export function PlainResults({ text, view }: { text: string; view: LogsView }) {
  const stored = useLines(text, undefined, useTimeRange(), view);
  if (stored.error) return <ErrorNotice error={stored.error} onRetry={refresh} />;
  if (!stored.data) return <Loading />;

  const { lines, warnings, isMetric } = stored.data;
  if (isMetric) return <MetricResult text={text} />;
  return (
    <section class="card log-card" aria-label="Lines" aria-busy={stored.isLoading}>
      <Warnings warnings={warnings} />
      {lines.length > 0 ? <LineList lines={lines} view={view} /> : <NoLines />}
      {lines.length === view.limit && <MoreLines lines={lines} view={view} />}
    </section>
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

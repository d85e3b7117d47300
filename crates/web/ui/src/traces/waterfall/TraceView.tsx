// One trace: its summary, where its time goes, the waterfall, and the selected span.

import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { OtlpResourceSpans } from "../../api/types";
import { useData } from "../../api/useData";
import { seriesColor } from "../../components/chart/model";
import { CopyButton } from "../../components/CopyButton";
import { Empty, Loaded, Loading, Warnings } from "../../components/Status";
import { ParamToggle } from "../../editor/buttons";
import { plural } from "../../format/number";
import { formatDateTime, formatDuration } from "../../format/time";
import { saveFile } from "../../logs/saveFile";
import { shortText } from "../../logs/spans";
import { navigate, pageUrl, setParams, useParams } from "../../shell/router";
import { useTimeRange } from "../../shell/timeRange";
import { tempo, warningsOf } from "../api";
import { fullId } from "../ids";
import { traceLogsUrl } from "../links";
import { filterQuery } from "../query";
import { abbreviateStatement, describeRepeats } from "../statements";
import { findConsumers, initialRow, type TimeConsumer } from "./causes";
import { findCriticalPath } from "./criticalPath";
import { toOtlpJson } from "./download";
import { useTraceLines } from "./lines";
import { buildRows, contains, hasRowsBelow, reveal, type WaterfallRow, windowAround } from "./rows";
import { SpanDetails } from "./SpanDetails";
import { SpanFinder } from "./SpanFinder";
import { buildTrace, lengthOf, spanName, startsIn, type Trace, type TraceSpan } from "./trace";
import { Waterfall } from "./Waterfall";

interface TraceProps {
  traceId: string;
  trace: Trace;
  resources: OtlpResourceSpans[];
}

/** Safari refuses more than 100 changes of the address in 30 seconds, which a held key would make. */
const ADDRESS_DELAY_MS = 300;

const countSpans = (resources: OtlpResourceSpans[]) =>
  resources.flatMap(({ scopeSpans = [] }) => scopeSpans).reduce((count, { spans = [] }) => count + spans.length, 0);

export function TraceView({ traceId }: { traceId: string }) {
  // The time range only tells when to refresh. The view stays as it is unless more spans have arrived.
  const state = useData((signal) => tempo.trace(traceId, signal), [traceId, useTimeRange()]);
  const resources = state.data?.trace?.resourceSpans ?? [];
  const count = useMemo(() => countSpans(resources), [state.data]);
  const trace = useMemo(() => buildTrace(resources), [count]);
  return (
    <Loaded state={state}>
      {(response) => (
        <>
          <Warnings warnings={warningsOf(response)} />
          {trace ? (
            <TraceExplorer key={count} traceId={traceId} trace={trace} resources={resources} />
          ) : (
            <NoTrace traceId={traceId} onRetry={state.reload} />
          )}
        </>
      )}
    </Loaded>
  );
}

function NoTrace({ traceId, onRetry }: { traceId: string; onRetry: () => void }) {
  const leadsToLogs = useParams().get("else") === "logs";
  useLayoutEffect(() => {
    if (leadsToLogs) navigate(traceLogsUrl(traceId), { replace: true });
  }, [leadsToLogs]);
  if (leadsToLogs) return <Loading />;
  return (
    <Empty title="This tenant has no such trace">
      <p>
        The spans of <code>{traceId}</code> may still be on their way, or were not sampled, or have expired.
      </p>
      <p class="row tenant-links">
        <button type="button" onClick={onRetry}>
          Try again
        </button>
        <a class="button" href={traceLogsUrl(traceId)}>
          Log lines with this id
        </a>
        <a class="button" href={pageUrl("traces")}>
          Other traces
        </a>
      </p>
    </Empty>
  );
}

/** The address has the span's id, but the row is kept here: two rows can have one id. */
function useSelection(rows: WaterfallRow[], consumers: TimeConsumer[]) {
  const spanId = fullId(useParams().get("span"), 16);
  const named = () => rows.find(({ span }) => span.id === spanId);
  const [first] = useState(() => named() ?? initialRow(rows, consumers));
  const [selected, setSelected] = useState(first);
  const onlyRepeats = () => reveal(new Set(rows.filter(({ repeats }) => repeats)), selected);
  const [closed, setClosed] = useState(onlyRepeats);

  function select(row = selected) {
    setSelected(row);
    setClosed((before) => reveal(before, row));
  }

  function collapseAll() {
    setSelected(rows.find((row) => contains(row, selected))!);
    setClosed(new Set(rows.filter(hasRowsBelow)));
  }

  useLayoutEffect(() => {
    if (spanId !== selected.span.id) select(named());
  }, [spanId]);
  useLayoutEffect(() => {
    if (selected === first && !spanId) return;
    const timer = setTimeout(
      () => setParams({ span: selected.span.id, else: null }, { replace: true }),
      ADDRESS_DELAY_MS,
    );
    return () => clearTimeout(timer);
  }, [selected]);
  return { selected, select, closed, setClosed, collapseAll, expandAll: () => setClosed(onlyRepeats()) };
}

function TraceExplorer({ traceId, trace, resources }: TraceProps) {
  const rows = useMemo(() => buildRows(trace.roots), [trace]);
  const consumers = useMemo(() => findConsumers(trace), [trace]);
  const colors = useMemo(() => serviceColors(trace), [trace]);
  const criticalPath = useMemo(() => findCriticalPath(trace), [trace]);
  const showsOnlyCritical = useParams().has("critical");
  const { selected, select, closed, setClosed, collapseAll, expandAll } = useSelection(rows, consumers);
  const [zoomed, setZoomed] = useState<WaterfallRow>();
  const window = zoomed ?? windowAround(selected, trace.window);
  const traceLines = useTraceLines(traceId, trace, windowAround(selected, trace.window));
  const zoom = (row: WaterfallRow) => setZoomed(zoomed === row ? undefined : row);

  return (
    <>
      <TraceHeader traceId={traceId} trace={trace} resources={resources} logsUrl={traceLines.logsUrl} />
      <ConsumerList consumers={consumers} onSelect={(span) => select(rows.find((row) => row.span === span))} />
      <section class="card waterfall" aria-label="Waterfall">
        <div class="row waterfall-tools">
          <SpanFinder rows={rows} selected={selected} onSelect={select} />
          <ParamToggle name="critical" label="Only the critical path" />
          <div class="segmented">
            <button type="button" class="small" onClick={collapseAll}>
              Collapse all
            </button>
            <button type="button" class="small" onClick={expandAll}>
              Expand all
            </button>
          </div>
          <button type="button" class="small" title="Key: z" onClick={() => zoom(zoomed ?? selected)}>
            {zoomed ? "Zoom out" : "Zoom to the span"}
          </button>
        </div>
        <Waterfall
          {...{ rows, selected, closed, window, colors, criticalPath, showsOnlyCritical }}
          onSelect={select}
          onClose={setClosed}
          onZoom={zoom}
        />
      </section>
      <SpanDetails traceId={traceId} trace={trace} rows={rows} row={selected} traceLines={traceLines} />
    </>
  );
}

function serviceColors({ roots, spans }: Trace): Map<string, string> {
  const services = new Set([roots[0], ...spans].map(({ service }) => service));
  return new Map([...services].map((service, index) => [service, seriesColor(index)]));
}

function summarize({ spans, extent, window }: Trace): string {
  const queries = spans.filter(({ statement }) => statement);
  const querySeconds = queries.reduce((sum, span) => sum + lengthOf(span), 0);
  const near = spans.filter((span) => startsIn(window, span)).length;
  return [
    plural(spans.length, "span"),
    lengthOf(window) < lengthOf(extent) &&
      `${formatDuration(lengthOf(window))} for the ${plural(near, "span")} around the root`,
    queries.length > 0 && `${plural(queries.length, "query", "queries")} in ${formatDuration(querySeconds)}`,
  ]
    .filter(Boolean)
    .join(" · ");
}

function TraceHeader({ traceId, trace, resources, logsUrl }: TraceProps & { logsUrl: string }) {
  const [{ name, service }] = trace.roots;
  const summary = useMemo(() => summarize(trace), [trace]);
  return (
    <header class="row trace-header">
      <h1 class="truncate">{shortText(name) || "Trace"}</h1>
      <span class="badge accent" title="From the first start to the last end">
        {formatDuration(lengthOf(trace.extent))}
      </span>
      <span class="grow muted">
        {formatDateTime(Number(trace.startNs) / 1e9)} · {summary}
        {trace.beginsElsewhere && (
          <span title="The caller reports to another tenant or nowhere, or is still running.">
            {" "}
            · called from elsewhere
          </span>
        )}
      </span>
      <a class="button small" href={logsUrl}>
        Log lines
      </a>
      <a
        class="button small"
        href={pageUrl("traces", { query: filterQuery({ service, operation: name, others: [] }) })}
      >
        Similar traces
      </a>
      <button
        type="button"
        class="small"
        title="As OTLP/JSON"
        onClick={() => saveFile(`trace-${traceId}.json`, [toOtlpJson(resources)])}
      >
        Download
      </button>
      <CopyButton class="small" label="Copy id" text={traceId} />
    </header>
  );
}

function ConsumerList({ consumers, onSelect }: { consumers: TimeConsumer[]; onSelect: (span: TraceSpan) => void }) {
  if (consumers.length === 0) return null;
  return (
    <section class="card time-consumers" aria-label="Where the time goes">
      <h2>Where the time goes</h2>
      {consumers.map(({ span, count, seconds, isRepeat }) => (
        <button type="button" class="quiet small" onClick={() => onSelect(span)}>
          <b class="number">{formatDuration(seconds)}</b>
          {isRepeat && <strong class="badge warning">{describeRepeats(span.statement, count)}</strong>}
          <code class="truncate">{shortText(abbreviateStatement(span.statement) || spanName(span))}</code>
          <span class="muted small truncate">
            {[
              span.children.length > 0 && "itself",
              !isRepeat && count > 1 && `${plural(count, "span")} together`,
              span.service && `in ${shortText(span.service)}`,
            ]
              .filter(Boolean)
              .join(", ")}
          </span>
        </button>
      ))}
    </section>
  );
}

// The tree of spans with their bars. Only the rows in sight are in the document.

import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Interval } from "../../api/types";
import { formatCount } from "../../format/number";
import { formatDuration } from "../../format/time";
import { shortText } from "../../logs/spans";
import { abbreviateStatement } from "../statements";
import type { CriticalPath } from "./criticalPath";
import { contains, fitIndents, hasRowsBelow, spansOf, visibleRows, type WaterfallRow } from "./rows";
import { lengthOf, spanName } from "./trace";

interface WaterfallProps {
  rows: WaterfallRow[];
  selected: WaterfallRow;
  closed: ReadonlySet<WaterfallRow>;
  /** The time that the width stands for. */
  window: Interval;
  /** By service. */
  colors: Map<string, string>;
  criticalPath: CriticalPath;
  showsOnlyCritical: boolean;
  onSelect: (row?: WaterfallRow) => void;
  onClose: (closed: ReadonlySet<WaterfallRow>) => void;
  onZoom: (row: WaterfallRow) => void;
}

const ROW_PIXELS = 24;
const SPARE_ROWS = 10;
const MAX_EVENT_MARKS = 20;
const TICKS = [0, 0.25, 0.5, 0.75];
/** The resolution of a bar of many parts. */
const BAR_COLUMNS = 1000;
const KEY_MOVES: Record<string, number> = { ArrowDown: 1, j: 1, ArrowUp: -1, k: -1, Home: -Infinity, End: Infinity };
const KEY_PAGES: Record<string, number> = { PageDown: 1, PageUp: -1 };

const clamp = (value: number, least: number, most: number) => Math.min(Math.max(value, least), most);
const fractionOf = (window: Interval, time: number) => clamp((time - window.start) / (lengthOf(window) || 1), 0, 1);

export function Waterfall(props: WaterfallProps) {
  const { rows, selected, closed, window, criticalPath, showsOnlyCritical, onSelect, onClose, onZoom } = props;
  const tree = useRef<HTMLDivElement>(null);
  const [topRow, setTopRow] = useState(0);
  const open = useMemo(() => visibleRows(rows, closed), [rows, closed]);
  const visible = useMemo(() => {
    const isCritical = (row: WaterfallRow) => spansOf(row).some((span) => criticalPath.has(span));
    return showsOnlyCritical ? open.filter((row) => isCritical(row) || contains(row, selected)) : open;
  }, [open, showsOnlyCritical, selected]);
  const place = useMemo(() => visible.indexOf(selected), [visible, selected]);

  useLayoutEffect(() => {
    const element = tree.current!;
    const top = place * ROW_PIXELS;
    const nearest = clamp(element.scrollTop, top + ROW_PIXELS - element.clientHeight, top);
    const isFar = Math.abs(nearest - element.scrollTop) > 2 * ROW_PIXELS;
    element.scrollTop = isFar ? top - element.clientHeight / 2 : nearest;
    setTopRow(Math.floor(element.scrollTop / ROW_PIXELS));
  }, [selected, showsOnlyCritical]);

  function toggle(row: WaterfallRow) {
    const next = new Set(closed);
    if (!next.delete(row) && hasRowsBelow(row)) next.add(row);
    onClose(next);
  }

  function onKeyDown(event: KeyboardEvent) {
    const { key } = event;
    const isOpen = hasRowsBelow(selected) && !closed.has(selected);
    const move = KEY_MOVES[key] ?? KEY_PAGES[key] * Math.floor(tree.current!.clientHeight / ROW_PIXELS);
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (move) onSelect(visible[clamp(place + move, 0, visible.length - 1)]);
    else if (key === "ArrowRight" && isOpen) onSelect(visible[place + 1]);
    else if (key === "ArrowLeft" && !isOpen) onSelect(selected.parent);
    else if (["ArrowRight", "ArrowLeft", "Enter", " "].includes(key)) toggle(selected);
    else if (key === "z") onZoom(selected);
    else return;
    event.preventDefault();
  }

  const first = Math.max(0, topRow - SPARE_ROWS);
  const last = Math.min(visible.length, topRow + Math.ceil(innerHeight / ROW_PIXELS) + SPARE_ROWS);
  const inSight = Array.from({ length: Math.max(0, last - first) }, (_, offset) => first + offset);
  // Screen readers need the selected row even when it is scrolled away.
  const places = place < 0 || inSight.includes(place) ? inSight : [...inSight, place];
  const indentOf = fitIndents(inSight.map((at) => visible[at].depth));
  return (
    <>
      <div class="waterfall-axis muted small" aria-hidden="true">
        <span class="critical-legend">critical path</span>
        <div>
          {TICKS.map((tick) => (
            <span class="truncate">{formatDuration(tick * lengthOf(window))}</span>
          ))}
        </div>
      </div>
      <div
        ref={tree}
        class="waterfall-rows"
        role="tree"
        aria-label="Spans"
        aria-activedescendant={`span-row-${selected.index}`}
        tabIndex={0}
        onKeyDown={onKeyDown}
        onScroll={(event) => setTopRow(Math.floor(event.currentTarget.scrollTop / ROW_PIXELS))}
      >
        <div style={{ height: `${visible.length * ROW_PIXELS}px`, "--row-height": `${ROW_PIXELS}px` }}>
          {places.map((at) => (
            <SpanRow
              key={visible[at].index}
              {...props}
              row={visible[at]}
              place={at}
              indent={indentOf(visible[at].depth)}
              onToggle={toggle}
            />
          ))}
        </div>
      </div>
    </>
  );
}

interface SpanRowProps extends WaterfallProps {
  row: WaterfallRow;
  place: number;
  indent: number;
  onToggle: (row: WaterfallRow) => void;
}

function SpanRow(props: SpanRowProps) {
  const { rows, row, place, indent, selected, closed, window, colors, criticalPath, onSelect, onToggle, onZoom } =
    props;
  const { span, repeats, depth, parent } = row;
  const isClosed = closed.has(row);
  const isError = isClosed || repeats ? row.hasError : span.isError;
  const seconds = useMemo(() => spansOf(row).reduce((sum, one) => sum + lengthOf(one), 0), [row]);
  const color = isError ? "var(--error-fill)" : colors.get(span.service);
  const label = shortText(abbreviateStatement(span.statement) || spanName(span, { withPath: true }));
  const critical = useMemo(() => {
    const represented = isClosed ? rows.slice(row.index, row.lastBelow + 1) : [row];
    return represented.flatMap((one) => (one.repeats ? [] : (criticalPath.get(one.span) ?? [])));
  }, [row, isClosed]);

  return (
    <div
      id={`span-row-${row.index}`}
      class="waterfall-row"
      role="treeitem"
      aria-level={depth + 1}
      aria-selected={row === selected}
      aria-expanded={hasRowsBelow(row) ? !isClosed : undefined}
      style={{ top: `${place * ROW_PIXELS}px`, "--depth": indent, "--color": color }}
      onClick={() => onSelect(row)}
    >
      <div class="span-label">
        <span class="span-toggle" onClick={() => onToggle(row)} />
        {span.service !== parent?.span.service && <b class="span-service truncate">{shortText(span.service)}</b>}
        {repeats && <span class="badge warning">{formatCount(repeats.length)} times</span>}
        <span class="truncate" title={label}>
          {label}
        </span>
        {isError && <span class="badge error">error</span>}
        {span.flaws.length > 0 && (
          <span class="badge" title={span.flaws.join(" ")}>
            ?
          </span>
        )}
      </div>
      <div class="span-track" onDblClick={() => onZoom(row)}>
        <SpanBar row={row} window={window} />
        {critical.length > 0 && <Stripes class="span-critical" intervals={critical} window={window} />}
      </div>
      <span class="number">{formatDuration(seconds)}</span>
    </div>
  );
}

function SpanBar({ row, window }: { row: WaterfallRow; window: Interval }) {
  const { span, repeats, start, end } = row;
  const fraction = (time: number) => fractionOf(window, time);

  if (end < window.start) return <span class="muted small">← {formatDuration(window.start - end)} earlier</span>;
  if (start > window.end) return <span class="muted small later">{formatDuration(start - window.end)} later →</span>;
  if (repeats) return <Stripes intervals={repeats} window={window} />;

  const eventTimes = (span.otlp.events ?? [])
    .slice(0, MAX_EVENT_MARKS)
    .map(
      ({ timeUnixNano = 0 }) => start + Number(BigInt(timeUnixNano) - BigInt(span.otlp.startTimeUnixNano ?? 0)) / 1e9,
    );
  return (
    <>
      <i class="span-bar" style={{ "--from": fraction(start), "--to": fraction(end) }} />
      {eventTimes.map((time) => (
        <i class="span-event" style={{ "--from": fraction(clamp(time, start, end)) }} />
      ))}
    </>
  );
}

function Stripes({ intervals, window, class: className }: { intervals: Interval[]; window: Interval; class?: string }) {
  const path = useMemo(() => {
    const column = (time: number) => Math.floor(fractionOf(window, time) * BAR_COLUMNS);
    const inWindow = intervals.filter(({ start, end }) => end >= window.start && start <= window.end);
    return [...new Set(inWindow.map(({ start, end }) => `M${column(start)} 0H${column(end) + 1}`))].join("");
  }, [intervals, window]);
  return (
    <svg class={className} viewBox={`0 -1 ${BAR_COLUMNS} 2`} preserveAspectRatio="none" aria-hidden="true">
      <path d={path} />
    </svg>
  );
}

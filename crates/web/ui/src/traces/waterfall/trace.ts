// A trace as a tree. Every span is in it once, whatever its ids and times say. Nothing here recurses: traces can be deep.

import type { Interval, OtlpAttribute, OtlpInteger, OtlpResourceSpans, OtlpSpan } from "../../api/types";
import { targetOf } from "../hosts";
import { normalizeStatement, statementOf } from "../statements";
import { attributeText, base64ToHex } from "../values";

/** `start` and `end` are seconds after the start of the trace's main root. */
export interface TraceSpan extends Interval {
  id: string;
  name: string;
  service: string;
  /** `server`, `client` and so on. */
  kind: string;
  isError: boolean;
  /** The normalized statement of a database query. */
  statement: string;
  parent?: TraceSpan;
  /** By their start. */
  children: TraceSpan[];
  /** What is wrong with its ids or times. */
  flaws: string[];
  otlp: OtlpSpan;
  resource: OtlpAttribute[];
  scope: string;
}

export interface Trace {
  spans: TraceSpan[];
  /** The first is the main root. */
  roots: TraceSpan[];
  /** Whether the parent of the main root is missing, as behind a proxy that reports to another tenant. */
  beginsElsewhere: boolean;
  startNs: bigint;
  /** From the first start to the last end. A search reports this as the duration. */
  extent: Interval;
  /** Covers the spans, except those that are far from the main root. */
  window: Interval;
}

/** A pause is skipped if it is this many times longer than all before it. */
const MAX_PAUSE_FACTOR = 10;
const MIN_SKIPPED_PAUSE_SECONDS = 1;
const MAX_PLAUSIBLE_SECONDS = 30 * 86_400;
/** Clocks of two hosts commonly differ by this much. */
const CLOCK_TOLERANCE_SECONDS = 0.005;
const MISSING_PARENT = "Its parent is missing: it is still running, or was not sent.";

/** A wrong clock can make a span last for decades. */
export const hasPlausibleLength = (span: Interval) => lengthOf(span) < MAX_PLAUSIBLE_SECONDS;

/** A missing start would be 1970. */
const startNsOf = ({ startTimeUnixNano, endTimeUnixNano }: OtlpSpan) =>
  BigInt(startTimeUnixNano ?? 0) || BigInt(endTimeUnixNano ?? 0);

export const secondsAfter = (startNs: bigint, timeNs: bigint | OtlpInteger = 0n) =>
  Number(BigInt(timeNs) - startNs) / 1e9;

export const lengthOf = ({ start, end }: Interval) => end - start;

export const startsIn = (window: Interval, { start }: Interval) => start >= window.start && start <= window.end;

export function spanName({ name, kind, otlp }: TraceSpan, { withPath = false } = {}): string {
  const { host, path } = targetOf(kind === "client" ? otlp.attributes : []);
  if (name.includes(host)) return name || "(no name)";
  return `${name} ${host}${withPath && !name.includes("/") ? path : ""}`;
}

function readSpans(resourceSpans: OtlpResourceSpans[]): TraceSpan[] {
  return resourceSpans.flatMap(({ resource: { attributes: resource = [] } = {}, scopeSpans = [] }) => {
    const service = attributeText(resource, "service.name");
    return scopeSpans.flatMap(({ scope, spans = [] }) =>
      spans.map((otlp) => ({
        id: base64ToHex(otlp.spanId),
        name: otlp.name ?? "",
        service,
        kind: String(otlp.kind ?? "")
          .replace(/^SPAN_KIND_(?:UNSPECIFIED)?/, "")
          .toLowerCase(),
        isError: otlp.status?.code === "STATUS_CODE_ERROR",
        statement: normalizeStatement(statementOf(otlp.attributes)),
        start: 0,
        end: 0,
        children: [],
        flaws: [],
        otlp,
        resource,
        scope: [scope?.name, scope?.version].filter(Boolean).join(" "),
      })),
    );
  });
}

function findParents(spans: TraceSpan[]): void {
  const byId = new Map<string, TraceSpan>();
  for (const span of spans) {
    if (byId.has(span.id)) span.flaws.push("Another span has the same id.");
    else byId.set(span.id, span);
  }

  for (const span of spans) {
    const parentId = base64ToHex(span.otlp.parentSpanId);
    if (!/[^0]/.test(parentId)) continue;
    span.parent = byId.get(parentId);
    if (!span.parent) span.flaws.push(MISSING_PARENT);
  }
}

function cutLoops(spans: TraceSpan[]): void {
  const reachedFrom = new Map<TraceSpan, TraceSpan>();
  for (const first of spans) {
    let span: TraceSpan | undefined = first;
    for (; span && !reachedFrom.has(span); span = span.parent) reachedFrom.set(span, first);
    if (!span || reachedFrom.get(span) !== first) continue;
    span.parent = undefined;
    span.flaws.push("It is its own ancestor.");
  }
}

function setTimes(span: TraceSpan, startNs: bigint): void {
  span.start = secondsAfter(startNs, startNsOf(span.otlp));
  span.end = Math.max(span.start, secondsAfter(startNs, span.otlp.endTimeUnixNano));
  if (BigInt(span.otlp.endTimeUnixNano ?? 0) < startNsOf(span.otlp)) span.flaws.push("It ends before it starts.");
}

/** One wrong clock, or a task that ran an hour later, would squeeze all other spans into a pixel. */
function findWindow(spans: TraceSpan[], root: TraceSpan): Interval {
  const plausibleEnd = (span: TraceSpan) => (hasPlausibleLength(span) ? span.end : span.start);
  const window = { start: root.start, end: plausibleEnd(root) };
  const reach = () => Math.max(MAX_PAUSE_FACTOR * lengthOf(window), MIN_SKIPPED_PAUSE_SECONDS);
  for (const span of spans) {
    if (span.start < root.start - reach() || span.start > window.end + reach()) continue;
    window.start = Math.min(window.start, span.start);
    window.end = Math.max(window.end, plausibleEnd(span));
  }
  return window;
}

/** Returns `null` if there are no spans. */
export function buildTrace(resourceSpans: OtlpResourceSpans[]): Trace | null {
  const spans = readSpans(resourceSpans)
    .map((span) => ({ span, startNs: startNsOf(span.otlp) }))
    .toSorted((a, b) => Number(a.startNs - b.startNs))
    .map(({ span }) => span);
  if (spans.length === 0) return null;
  findParents(spans);
  cutLoops(spans);
  for (const span of spans) span.parent?.children.push(span);

  const rank = ({ flaws, children }: TraceSpan) => 2 * Number(flaws.length > 0) + Number(children.length === 0);
  const unordered = spans.filter(({ parent }) => !parent);
  const main = unordered.reduce((best, root) => (rank(root) < rank(best) ? root : best));
  const beginsElsewhere = main.flaws.includes(MISSING_PARENT);
  for (const root of unordered.filter(({ otlp }) => otlp.parentSpanId === main.otlp.parentSpanId)) {
    root.flaws = root.flaws.filter((flaw) => flaw !== MISSING_PARENT);
  }

  const startNs = startNsOf(main.otlp);
  for (const span of spans) setTimes(span, startNs);
  for (const { start, parent, flaws } of spans) {
    if (parent && start < parent.start - CLOCK_TOLERANCE_SECONDS)
      flaws.push("It starts before its parent: a clock is wrong.");
  }
  const roots = [main, ...unordered.filter((root) => root !== main)];
  const extent = { start: spans[0].start, end: spans.reduce((latest, { end }) => Math.max(latest, end), 0) };
  return { spans, roots, beginsElsewhere, startNs, extent, window: findWindow(spans, main) };
}

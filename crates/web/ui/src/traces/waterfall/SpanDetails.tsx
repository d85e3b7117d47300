// The selected span: its times, its error, its attributes, events and links, and its log lines.

import { useMemo, useState } from "preact/hooks";
import type { OtlpAttribute } from "../../api/types";
import { CopyButton } from "../../components/CopyButton";
import { ErrorNotice } from "../../components/Status";
import { formatCount, plural } from "../../format/number";
import { formatDuration } from "../../format/time";
import { clip, foldLines, plainText, shortText } from "../../logs/spans";
import { pageUrl } from "../../shell/router";
import { traceLogsUrl, traceUrl } from "../links";
import { attributeName, valueLiteral } from "../query";
import { describeRepeats, statementOf } from "../statements";
import { attributeText, base64ToHex, valueText } from "../values";
import { selfSeconds } from "./causes";
import { linesOfRow, rangeAround, type TraceLines } from "./lines";
import type { WaterfallRow } from "./rows";
import { shortenStack } from "./stacks";
import { lengthOf, secondsAfter, spanName, type Trace, type TraceSpan } from "./trace";

interface SpanDetailsProps {
  traceId: string;
  trace: Trace;
  rows: WaterfallRow[];
  row: WaterfallRow;
  traceLines: TraceLines;
}

const MAX_LISTED = 200;
const MAX_LINES_SHOWN = 20;
const SHORT_VALUE_CHARACTERS = 600;
const SHORT_STACK_CHARACTERS = 1200;
const LONG_VALUE_CHARACTERS = 200_000;
const MAX_LINKED_CHARACTERS = 1000;

export function SpanDetails(props: SpanDetailsProps) {
  const { trace, row } = props;
  const { span, repeats } = row;
  const { attributes = [], events = [], links = [] } = span.otlp;
  const statement = statementOf(attributes);
  return (
    <section class="card span-details" aria-label="Span">
      <div class="stack">
        <h2>
          {shortText(spanName(span))} <span class="muted small">{shortText(`${span.service} ${span.kind}`)}</span>
        </h2>
        {repeats ? <RepeatNotice repeats={repeats} /> : <SpanTimes span={span} />}
        {span.isError && <p class="notice error">{plainText(clip(errorText(span), SHORT_VALUE_CHARACTERS))}</p>}
        {span.flaws.length > 0 && <p class="notice">{span.flaws.join("\n")}</p>}
        {statement && (
          <pre key={`statement ${row.index}`} class="code-block">
            <LongText text={statement} />
          </pre>
        )}
        {events.slice(0, MAX_LISTED).map(({ name = "", timeUnixNano, attributes: ofEvent }, index) => (
          <div key={`event ${row.index} ${index}`}>
            <h3>
              Event {shortText(name)}{" "}
              <span class="muted small">
                after {formatDuration(secondsAfter(trace.startNs, timeUnixNano) - span.start)}
              </span>
            </h3>
            <AttributeList scope="event" attributes={ofEvent} />
          </div>
        ))}
        <Omitted count={events.length} noun="events" />
        <SpanLines key="lines" {...props} />
      </div>
      <div class="stack">
        <div key={`attributes ${row.index}`}>
          <h3>Attributes</h3>
          <AttributeList
            scope="span"
            attributes={attributes.filter(({ value }) => !statement || value?.stringValue !== statement)}
          />
        </div>
        {links.slice(0, MAX_LISTED).map((link) => (
          <div>
            <h3>
              Link to{" "}
              <a class="mono" href={traceUrl({ traceId: base64ToHex(link.traceId), spanId: base64ToHex(link.spanId) })}>
                {base64ToHex(link.traceId)}
              </a>
            </h3>
            <AttributeList scope="link" attributes={link.attributes} />
          </div>
        ))}
        <Omitted count={links.length} noun="links" />
        <div key={`resource ${row.index}`}>
          <h3>Resource</h3>
          <AttributeList scope="resource" attributes={span.resource} />
        </div>
        <p class="muted small">
          Span <code>{span.id}</code>
          {span.scope && `, from ${shortText(span.scope)}`}
        </p>
      </div>
    </section>
  );
}

function errorText({ otlp: { status, events } }: TraceSpan): string {
  const exception = events?.findLast(({ name }) => name === "exception")?.attributes;
  const parts = ["exception.type", "exception.message"].map((key) => attributeText(exception, key));
  return status?.message || parts.filter(Boolean).join(": ") || "It failed.";
}

function SpanTimes({ span }: { span: TraceSpan }) {
  return (
    <p>
      Takes <strong>{formatDuration(lengthOf(span))}</strong>
      {span.children.length > 0 && `, ${formatDuration(selfSeconds(span))} of it outside of its children`}.{" "}
      {span.start !== 0 &&
        `Starts ${formatDuration(Math.abs(span.start))} ${span.start < 0 ? "before" : "into"} the trace.`}
    </p>
  );
}

function RepeatNotice({ repeats }: { repeats: TraceSpan[] }) {
  const [{ statement, parent }] = repeats;
  const seconds = repeats.reduce((sum, span) => sum + lengthOf(span), 0);
  return (
    <p class="notice warning">
      <span>
        {parent ? shortText(spanName(parent)) : "This trace"} runs{" "}
        <strong>{describeRepeats(statement, repeats.length)}</strong>, in {formatDuration(seconds)}.{" "}
        {/^select\b/i.test(statement) &&
          "One query can often fetch all these rows: in Django, with select_related or prefetch_related. "}
        This is the first of them.
      </span>
    </p>
  );
}

function SpanLines({ traceId, trace, rows, row, traceLines }: SpanDetailsProps) {
  const { lines: all, logsUrl, isComplete, failed } = traceLines;
  const lines = linesOfRow(all, rows, row);
  const range = lines.length > 0 && rangeAround(trace, { start: lines[0].time, end: lines.at(-1)!.time }, 0.001);
  return (
    <div role="group" aria-label="Log lines of the span">
      <h3>
        Log lines{" "}
        <a class="small" href={range ? traceLogsUrl(traceId, range) : logsUrl}>
          Open in Logs
        </a>
      </h3>
      {failed?.error && <ErrorNotice error={failed.error} onRetry={failed.reload} />}
      {isComplete && all.length === 0 && (
        <p class="muted">No line around this trace or in the time range has its id.</p>
      )}
      {lines.length === 0 && all.length > 0 && (
        <p class="muted">
          This span has none. The trace has <a href={logsUrl}>{plural(all.length, "line")}</a>.
        </p>
      )}
      {lines.slice(0, MAX_LINES_SHOWN).map(({ text }) => (
        <pre class="span-line">{plainText(clip(foldLines(text), SHORT_VALUE_CHARACTERS))}</pre>
      ))}
      <Omitted count={lines.length} shown={MAX_LINES_SHOWN} noun="lines" />
    </div>
  );
}

function Omitted({ count, shown = MAX_LISTED, noun }: { count: number; shown?: number; noun: string }) {
  if (count <= shown) return null;
  return (
    <p class="muted">
      and {formatCount(count - shown)} more {noun}
    </p>
  );
}

function AttributeList({ scope, attributes = [] }: { scope: string; attributes?: OtlpAttribute[] }) {
  return (
    <>
      <dl class="mono">
        {attributes.slice(0, MAX_LISTED).map(({ key = "", value }) => {
          const literal = valueLiteral(value);
          const text = valueText(value);
          const query =
            key && literal && literal.length < MAX_LINKED_CHARACTERS && `{ ${attributeName(scope, key)} = ${literal} }`;
          return (
            <div class={text.includes("\n") ? "has-lines" : undefined}>
              <dt class="muted">
                {query ? (
                  <a href={pageUrl("traces", { query })} title="Find traces with this value">
                    {shortText(key)}
                  </a>
                ) : (
                  shortText(key)
                )}
              </dt>
              <dd>
                <LongText text={text} />
              </dd>
            </div>
          );
        })}
      </dl>
      <Omitted count={attributes.length} noun="attributes" />
    </>
  );
}

function LongText({ text }: { text: string }) {
  const [isOpen, setIsOpen] = useState(false);
  const short = useMemo(() => {
    if (text.length <= SHORT_VALUE_CHARACTERS) return text;
    return shortenStack(text, SHORT_STACK_CHARACTERS) ?? clip(text, SHORT_VALUE_CHARACTERS);
  }, [text]);
  return (
    <>
      {plainText(isOpen ? clip(text, LONG_VALUE_CHARACTERS) : short)}
      {text.length > SHORT_VALUE_CHARACTERS && (
        <span class="row">
          <button type="button" class="small" aria-expanded={isOpen} onClick={() => setIsOpen(!isOpen)}>
            {isOpen ? "Show less" : `Show ${formatCount(Math.min(text.length, LONG_VALUE_CHARACTERS))} characters`}
          </button>
          <CopyButton class="small" text={text} />
        </span>
      )}
    </>
  );
}

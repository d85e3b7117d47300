// Trace ids in pasted text and in log lines.

/** Ids have their full length, in lower case. */
export interface SpanReference {
  traceId: string;
  spanId?: string;
}

const TRACEPARENT = /\b00-([\da-f]{32})-([\da-f]{16})-[\da-f]{2}\b/i;
/** A name such as `trace_id`, `otelTraceID` or `X-B3-TraceId`, and its value. Sixteen decimal digits are Datadog's. */
const NAMED_TRACE = /trace(?:[ _.-]?id)?\\?["']?\s?[=: ]\s?\\?["']?([\da-f]{31,32}|(?!\d{16}\b)[\da-f]{16})\b/i;
const NAMED_SPAN = /(?<!parent[ _.-]?)span[ _.-]?id\\?["']?\s?[=: ]\s?\\?["']?([\da-f]{16})\b/i;
/** Spring Boot's `[TRACE-SPAN]` and Sleuth's `[application,TRACE,SPAN]`. */
const BRACKETED = /[[,]([\da-f]{32}|[\da-f]{16})[-,]([\da-f]{16})[\],]/i;
/** Google Cloud's `projects/NAME/traces/TRACE`, and addresses of other trace viewers. */
const IN_PATH = /\/traces?\/([\da-f]{32})\b/i;
const X_RAY = /\b1-([\da-f]{8})-([\da-f]{24})\b/i;
const MAX_SEARCHED_CHARACTERS = 20_000;

/** Of ids with 128 and 64 bits. A zero in front may be missing. */
const MIN_ID_DIGITS = 31;
export const MIN_SHORT_ID_DIGITS = 15;

/** Returns `null` unless `text` is a hexadecimal id other than zero. Zeros in front may be missing. */
export function fullId(text: string | null | undefined, digits: 16 | 32): string | null {
  const isValid = text && text.length <= digits && /^[\da-f]+$/i.test(text) && /[^0]/.test(text);
  return isValid ? text.toLowerCase().padStart(digits, "0") : null;
}

function toReference(trace: string | undefined, span?: string): SpanReference | null {
  const traceId = fullId(trace, 32);
  return traceId ? { traceId, spanId: fullId(span, 16) ?? undefined } : null;
}

/** Finds an id that the text marks as that of a trace. Bare ids are as often those of requests or files. */
export function findTraceInText(whole: string): SpanReference | null {
  const text = whole.slice(0, MAX_SEARCHED_CHARACTERS);
  const pair = TRACEPARENT.exec(text) ?? BRACKETED.exec(text);
  return (
    toReference(NAMED_TRACE.exec(text)?.[1], NAMED_SPAN.exec(text)?.[1]) ??
    toReference(pair?.[1], pair?.[2]) ??
    toReference(IN_PATH.exec(text)?.[1] ?? X_RAY.exec(text)?.slice(1).join(""))
  );
}

/** Metadata and labels come before the text, which may quote the id of another trace. */
export function findTraceInLine(line: { text: string; labels: object; metadata: object }): SpanReference | null {
  const fields = Object.entries({ ...line.labels, ...line.metadata }).filter(([name]) => /trace|span/i.test(name));
  return findTraceInText(fields.map((field) => field.join("=")).join("\n")) ?? findTraceInText(line.text);
}

/** Reads a single word that someone pasted or typed: an id of at least `minDigits`, or a header with one. */
export function parseTypedTrace(typed: string, minDigits = MIN_ID_DIGITS): SpanReference | null {
  const text = typed.trim().replace(/^"(.*)"$/, "$1");
  if (/^[\da-f]+$/i.test(text)) return text.length >= minDigits ? toReference(text) : null;
  return /^(?:[\w-]+: )?[^\s{}]+$/.test(text) ? findTraceInText(text) : null;
}

// Which texts have the id of a trace.

import { expect, test } from "vitest";
import { findTraceInLine, findTraceInText, parseTypedTrace } from "./ids";

const traceId = "4bf92f3577b34da6a3ce929d0e0e4736";
const spanId = "00f067aa0ba902b7";
const padded = "0000000000000000a3ce929d0e0e4736";

test.for<[string, string | null, string?]>([
  [`level=info trace_id=${traceId} span_id=${spanId}`, traceId, spanId],
  [`{"traceId": "${traceId}", "parentSpanId": "aaaaaaaaaaaaaaaa", "spanId": "${spanId}"}`, traceId, spanId],
  [`{"log":"{\\"trace.id\\":\\"${traceId}\\"}"}`, traceId],
  [`{'otelTraceID': '${traceId.toUpperCase()}'}`, traceId],
  [`Trace ID: ${traceId}`, traceId],
  ["X-B3-TraceId: a3ce929d0e0e4736", padded],
  [`"GET / HTTP/1.1" 200 "00-${traceId}-${spanId}-01"`, traceId, spanId],
  [`INFO [shop] [${traceId}-${spanId}] started`, traceId, spanId],
  [`INFO [shop,a3ce929d0e0e4736,${spanId},true] started`, padded, spanId],
  [`"logging.googleapis.com/trace":"projects/shop/traces/${traceId}"`, traceId],
  ["Root=1-4bf92f35-77b34da6a3ce929d0e0e4736;Sampled=1", traceId],
  [`request_id=${traceId}`, null],
  [`[trace_id=${"0".repeat(32)} span_id=0]`, null],
  [`trace_id=${traceId}ff`, null],
  ["dd.trace_id=1234567890123456", null],
])("in %s", ([text, trace, span]) => expect(findTraceInText(text)).toEqual(trace && { traceId: trace, spanId: span }));

test("metadata comes before the text", () => {
  const line = { text: `retrying trace_id=${padded}`, labels: {}, metadata: { span_id: spanId, trace_id: traceId } };
  expect(findTraceInLine(line)).toEqual({ traceId, spanId });
});

test.for<[string, string | null]>([
  [` "${traceId}"\n`, traceId],
  [traceId.slice(1), `0${traceId.slice(1)}`],
  [`traceparent: 00-${traceId}-${spanId}-01`, traceId],
  [`trace_id=${traceId}`, traceId],
  ["a3ce929d0e0e4736", null],
  [`${traceId}abcdef12`, null],
  [`{.trace_id="${traceId}"}`, null],
  [`failed with trace_id=${traceId}`, null],
])("typed %j", ([text, want]) => expect(parseTypedTrace(text)?.traceId ?? null).toBe(want));

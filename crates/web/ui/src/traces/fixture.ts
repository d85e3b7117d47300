// Traces for tests, in the form in which the server returns them.

import type { OtlpAttribute, OtlpResourceSpans, OtlpSpan } from "../api/types";

export interface TestSpan {
  id: number;
  parent?: number;
  /** Milliseconds after the origin. */
  time?: [start: number, end: number];
  /** By default the id. */
  name?: string;
  service?: string;
  kind?: "SERVER" | "CLIENT" | "PRODUCER" | "CONSUMER";
  isError?: boolean;
  sql?: string;
  attributes?: Record<string, string>;
  more?: Partial<OtlpSpan>;
}

export const hexId = (id: number, digits = 16) => id.toString(16).padStart(digits, "0");

const base64Id = (id: number) => btoa(hexId(id).replace(/../g, (byte) => String.fromCharCode(parseInt(byte, 16))));

export const keyValues = (pairs: Record<string, string | undefined>): OtlpAttribute[] =>
  Object.entries(pairs).flatMap(([key, stringValue]) =>
    stringValue === undefined ? [] : { key, value: { stringValue } },
  );

/** `origin` is in Unix seconds. Pushes need `hexId` as `writeId`. */
export function resourceSpans(spans: TestSpan[], origin = 1_700_000_000, writeId = base64Id): OtlpResourceSpans[] {
  const nanoseconds = (ms: number) => String(BigInt(origin) * 1_000_000_000n + BigInt(Math.round(ms * 1e6)));
  const toOtlp = ({ id, parent, time = [0, 1], name, kind, isError, sql, attributes, more }: TestSpan): OtlpSpan => ({
    traceId: "",
    spanId: writeId(id),
    parentSpanId: parent === undefined ? "" : writeId(parent),
    name: name ?? String(id),
    kind: `SPAN_KIND_${kind ?? "INTERNAL"}`,
    startTimeUnixNano: nanoseconds(time[0]),
    endTimeUnixNano: nanoseconds(time[1]),
    status: isError ? { code: "STATUS_CODE_ERROR" } : {},
    attributes: keyValues({ "db.statement": sql, ...attributes }),
    ...more,
  });
  const serviceOf = ({ service = "shop" }: TestSpan) => service;
  return [...new Set(spans.map(serviceOf))].map((service) => ({
    resource: { attributes: keyValues({ "service.name": service }) },
    scopeSpans: [{ spans: spans.filter((span) => serviceOf(span) === service).map(toOtlp) }],
  }));
}

/** Returns a source of whole numbers below a bound. */
export const seededRandom = (seed: number) => (bound: number) => (seed = (seed * 48_271) % 0x7fff_ffff) % bound;

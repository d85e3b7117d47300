// Sends test data. A time is a number of Unix seconds, or a string of nanoseconds.

import type { Labels } from "../../src/api/types";
import { hexId, resourceSpans, type TestSpan } from "../../src/traces/fixture";
import type { OuroServer } from "./server";

export type TestLine = [time: number | string, text: string, metadata?: Labels];

export interface TestSeries {
  name: string;
  labels?: Labels;
  help?: string;
  /** A trace id, of 32 hexadecimal digits, adds an exemplar. */
  samples: [time: number, value: number, traceId?: string][];
}

export function nowSeconds(): number {
  return Math.floor(Date.now() / 1000);
}

export async function pushLogs(ouro: OuroServer, tenant: string, stream: Labels, lines: TestLine[]): Promise<void> {
  const values = lines.map(([time, ...rest]) => [nanoseconds(time), ...rest]);
  await ouro.request("POST", "/loki/api/v1/push", tenant, { streams: [{ stream, values }] });
}

/** A name that ends in `_total` is a counter; others are gauges. */
export async function pushMetrics(ouro: OuroServer, tenant: string, series: TestSeries[]): Promise<void> {
  const body = { resourceMetrics: [{ scopeMetrics: [{ metrics: series.map(otlpMetric) }] }] };
  const { partialSuccess } = await (await ouro.request("POST", "/otlp/v1/metrics", tenant, body)).json();
  if (partialSuccess?.errorMessage) throw new Error(partialSuccess.errorMessage);
}

/** `origin` is in whole Unix seconds. */
export type TestTrace = [id: string, origin: number, spans: TestSpan[]];

export async function pushTraces(ouro: OuroServer, tenant: string, traces: TestTrace[]): Promise<void> {
  const resources = traces.flatMap(([traceId, origin, spans]) => {
    const withId = spans.map((span) => ({ ...span, more: { ...span.more, traceId } }));
    return resourceSpans(withId, origin, hexId);
  });
  const response = await ouro.request("POST", "/otlp/v1/traces", tenant, { resourceSpans: resources });
  const { partialSuccess } = await response.json();
  if (partialSuccess?.errorMessage) throw new Error(partialSuccess.errorMessage);
}

function otlpMetric({ name, labels = {}, help, samples }: TestSeries) {
  const attributes = Object.entries(labels).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const dataPoints = samples.map(([time, asDouble, traceId]) => {
    const point = { timeUnixNano: nanoseconds(time), asDouble };
    return { ...point, attributes, exemplars: traceId ? [{ ...point, traceId }] : [] };
  });
  const cumulative = { dataPoints, isMonotonic: true, aggregationTemporality: 2 };
  return { name, description: help, ...(name.endsWith("_total") ? { sum: cumulative } : { gauge: { dataPoints } }) };
}

function nanoseconds(time: number | string): string {
  return typeof time === "string" ? time : `${Math.round(time * 1000)}000000`;
}

// The traffic of services and between them, and the spans that it stands for.

import { prometheus } from "../../api/query";
import type { Interval, Labels } from "../../api/types";
import { formatNumber } from "../../format/number";
import { quote } from "../../logs/query";
import { SERVICE_ATTRIBUTE } from "../api";
import { IS_ERROR, IS_ROOT, type SpanFilter, withCondition } from "../query";
import { CALLS, FAILED_STATUS, REQUEST_KINDS, SPAN_COUNTER, SPAN_HISTOGRAM } from "../spanMetrics";

export interface Traffic {
  /** Per second. */
  rate: number;
  failedShare: number;
  meanSeconds: number;
  spans: SpanFilter;
  failedSpans: SpanFilter;
}

export interface ServiceCall extends Traffic {
  client: string;
  server: string;
  /** The label `connection_type`. */
  connection: string;
}

export interface ServiceTraffic {
  /** The requests and tasks of each service. */
  services: Map<string, Traffic>;
  calls: ServiceCall[];
}

/** These name a callee that sends no spans, as in the server's peers.rs. */
const PEER_ATTRIBUTES = ["peer.service", "server.address", "db.namespace", "db.name", "db.system", "db.system.name"];

const withFailures = (spans: SpanFilter) => ({ spans, failedSpans: { ...spans, onlyErrors: true } });

function spansOfCall(client: string, server: string, connection: string) {
  if (connection === "virtual_node" && client === "user") {
    return withFailures({ service: server, others: [IS_ROOT] });
  }
  if (connection === "virtual_node" || connection === "database") {
    const hasName = PEER_ATTRIBUTES.map((key) => `span.${key} = ${quote(server)}`).join(" || ");
    const hasPeer = `(${hasName} || span.network.peer.address = ${quote(server.replace(/:\d+$/, ""))})`;
    return withFailures({ service: client, others: ["kind != server", hasPeer] });
  }

  // TraceQL cannot follow a link to its producer, so every linked consumer matches.
  const isCalled = `parent.${SERVICE_ATTRIBUTE} = ${quote(client)}`;
  const others = connection ? [`(${isCalled} || link:spanID != "")`, "kind = consumer"] : [isCalled, "kind = server"];
  const spans = { service: server, others };
  return { spans, failedSpans: withCondition(spans, `(${IS_ERROR} || parent.${IS_ERROR})`) };
}

/** Those with the most failures come first, and then the busiest. */
export async function loadTraffic({ start, end }: Interval, signal: AbortSignal) {
  const warnings = new Set<string>();
  const window = Math.max(60, Math.round(end - start));

  async function sumRates(selector: string, by: string) {
    const response = await prometheus.query(`sum by (${by}) (rate(${selector}[${window}s])) > 0`, end, signal);
    for (const warning of response.warnings ?? []) warnings.add(warning);
    const series = response.data.resultType === "vector" ? response.data.result : [];
    return new Map(series.map(({ metric, value }) => [JSON.stringify(metric), Number(value?.[1])]));
  }

  async function loadFigures(by: string, selectors: [all: string, failed: string, seconds: string]) {
    const [all, failed, seconds] = await Promise.all(selectors.map((selector) => sumRates(selector, by)));
    const figures = [...all].map(([key, rate]) => ({
      labels: JSON.parse(key) as Labels,
      rate,
      failedShare: Math.min(1, (failed.get(key) ?? 0) / rate),
      meanSeconds: (seconds.get(key) ?? 0) / rate,
    }));
    return figures.toSorted((a, b) => b.rate * b.failedShare - a.rate * a.failedShare || b.rate - a.rate);
  }

  const [ofServices, ofCalls] = await Promise.all([
    loadFigures("service", [
      `${SPAN_COUNTER}{${REQUEST_KINDS}}`,
      `${SPAN_COUNTER}{${REQUEST_KINDS}, ${FAILED_STATUS}}`,
      `${SPAN_HISTOGRAM}_sum{${REQUEST_KINDS}}`,
    ]),
    loadFigures("client, server, connection_type", [
      `${CALLS}_total`,
      `${CALLS}_failed_total`,
      `${CALLS}_client_seconds_sum`,
    ]),
  ]);

  const services = new Map<string, Traffic>();
  for (const { labels, ...figures } of ofServices) {
    const { service = "" } = labels;
    services.set(service, { ...figures, ...withFailures({ service, others: [] }) });
  }
  const calls = ofCalls.map(({ labels, ...figures }): ServiceCall => {
    const { client = "", server = "", connection_type: connection = "" } = labels;
    return { client, server, connection, ...figures, ...spansOfCall(client, server, connection) };
  });
  return { services, calls, warnings: [...warnings] };
}

/** In the shortest unit that has a call: `12/s`, `3.5/min`. */
export function formatRate(perSecond: number): string {
  const units = Object.entries({ s: 1, min: 60, h: 3600 });
  const [unit, seconds] = units.find(([, length]) => perSecond * length >= 1) ?? ["day", 86_400];
  return `${formatNumber(Number((perSecond * seconds).toPrecision(2)))}/${unit}`;
}

// The alerts that a tile offers: from lines, or from HTTP metrics or spans if those have more requests.

import { parseSampleValue } from "../../api/grid";
import { loki, prometheus } from "../../api/query";
import type { Labels } from "../../api/types";
import { escapeRegex, quote } from "../../logs/query";
import {
  countersOf,
  FAILED_STATUSES,
  failureMatchers,
  REQUEST_REPORTERS,
  type RequestReporter,
  scaleToSeconds,
  withoutChecks,
} from "../../metrics/requestMetrics";
import { FAILED_STATUS, REQUEST_KINDS, SPAN_COUNTER, spanQuantile } from "../../traces/spanMetrics";
import { type AlertDraft, type AlertedQuery, newDraft } from "./draft";
import { type DraftSuggestion, suggestSilence, suggestSlowdown } from "./history";

/** The title of the offer that fits each kind of finding. */
const OFFER_OF_FINDING = {
  restarts: "Errors",
  errors: "Errors",
  refusals: "Refused requests",
  silence: "Silence",
  slowdown: "Slowness",
};

export interface AlertedApplication {
  name: string;
  /** LogQL stream selector. */
  selector: string;
  /** What is wrong with it now. */
  finding?: keyof typeof OFFER_OF_FINDING;
}

export interface AlertOffer {
  draft: AlertDraft;
  suggest?: DraftSuggestion;
  /** What the query does besides the condition. */
  note?: string;
}

const STATUS_LABELS = ["http_response_status_code", "http_status_code", "status_code", "code", "status"];
/** A share or a percentile of fewer requests than this, in the window, says nothing. */
const MIN_REQUESTS = 5;
const WINDOW = "5m";
const TRAFFIC_NOTE = `It fires only while there are at least ${MIN_REQUESTS} requests in five minutes.`;
/** The longer one is read only if the application has sent nothing in the shorter one. */
const PROBED_RANGES = ["1h", "1d"];

/** Queries about an application's requests. */
interface RequestSource {
  language: AlertedQuery["language"];
  requests: number;
  /** Counts the requests whose status matches a regular expression. */
  count: (status?: string) => string;
  /** A span has no HTTP status: with any `status`, those that failed are counted. */
  isOfSpans?: boolean;
  /** `null` if the durations are unknown. */
  p95Seconds: string | null;
}

async function countBy(api: typeof loki, query: string, signal: AbortSignal) {
  const { data } = await api.query(query, Date.now() / 1000, signal);
  const series = data.resultType === "vector" ? data.result : [];
  return series.map(({ metric, value }) => ({ labels: metric, count: parseSampleValue(value?.[1] ?? "0") }));
}

async function probeLines(selector: string, range: string, signal: AbortSignal) {
  const marked = `${selector} | classify | label_format timed="{{ if .request_seconds }}yes{{ end }}"`;
  const counts = await countBy(loki, `sum by (line_kind, timed) (count_over_time(${marked} [${range}]))`, signal);
  const total = (isCounted: (labels: Labels) => unknown) =>
    counts.reduce((sum, { labels, count }) => (isCounted(labels) ? sum + count : sum), 0);
  const requests = `${selector} | classify | line_kind="request"`;
  const durations = `${requests} | request_seconds!="" | unwrap request_seconds [${WINDOW}]`;
  const source: RequestSource = {
    language: "logql",
    requests: total(({ line_kind }) => line_kind === "request"),
    count: (status) => `sum(count_over_time(${requests}${status ? ` | request_status=~"${status}"` : ""} [${WINDOW}]))`,
    p95Seconds: total(({ timed }) => timed) > 0 ? `quantile_over_time(0.95, ${durations}) by ()` : null,
  };
  return { ...source, hasLines: counts.length > 0 };
}

async function probeMeasured(name: string, range: string, signal: AbortSignal): Promise<RequestSource | null> {
  for (const reporter of REQUEST_REPORTERS) {
    const source = await probeMetrics(reporter, name, range, signal);
    if (source) return source;
  }
  return probeSpans(name, range, signal);
}

async function probeMetrics(
  reporter: RequestReporter,
  name: string,
  range: string,
  signal: AbortSignal,
): Promise<RequestSource | null> {
  const matcher = `${reporter.label}=~${quote(reporter.pattern(escapeRegex(name)))}`;
  const known = reporter.metrics.flatMap((metric) => countersOf(metric).map((counter) => ({ ...metric, counter })));
  const names = known.flatMap(({ counter, histogram }) => [counter, `${histogram}_bucket`]).join("|");
  const series = `last_over_time({__name__=~"${names}", ${matcher}}[${range}])`;
  const found = await countBy(prometheus, `count by (__name__, ${STATUS_LABELS.join(", ")}) (${series})`, signal);
  const labelsOf = (metric: string) => found.find(({ labels }) => labels["__name__"] === metric)?.labels;
  const statusOf = (metric: string) => STATUS_LABELS.find((label) => labelsOf(metric)?.[label]);
  const metrics = known.find(({ counter }) => statusOf(counter));
  if (!metrics) return null;

  const { counter, histogram } = metrics;
  const visitors = withoutChecks(matcher, reporter, metrics);
  const [total] = await countBy(prometheus, `sum(increase(${counter}{${visitors}}[${range}]))`, signal);
  const label = statusOf(counter)!;
  const matchersOf = (status?: string) => {
    if (status === FAILED_STATUSES) return failureMatchers(label, metrics).map((more) => `${visitors}, ${more}`);
    return [status ? `${visitors}, ${label}=~"${status}"` : visitors];
  };
  const p95 = `histogram_quantile(0.95, sum by (le) (rate(${histogram}_bucket{${visitors}}[${WINDOW}])))`;
  return {
    language: "promql",
    requests: total?.count ?? 0,
    count: (status) =>
      `sum(${matchersOf(status)
        .map((matchers) => `increase(${counter}{${matchers}}[${WINDOW}])`)
        .join(" or ")})`,
    p95Seconds: labelsOf(`${histogram}_bucket`) ? p95 + scaleToSeconds(histogram) : null,
  };
}

async function probeSpans(name: string, range: string, signal: AbortSignal): Promise<RequestSource | null> {
  const matchers = `service=${quote(name)}, ${REQUEST_KINDS}, __check__=""`;
  const [total] = await countBy(prometheus, `sum(increase(${SPAN_COUNTER}{${matchers}}[${range}]))`, signal);
  if (!total) return null;

  return {
    language: "promql",
    requests: total.count,
    count: (status) => `sum(increase(${SPAN_COUNTER}{${matchers}${status ? `, ${FAILED_STATUS}` : ""}}[${WINDOW}]))`,
    isOfSpans: true,
    p95Seconds: spanQuantile(0.95, matchers, WINDOW),
  };
}

/** Returns, by their titles, only the alerts for which the application has data. */
export async function loadOffers(application: AlertedApplication, signal: AbortSignal) {
  for (const range of PROBED_RANGES) {
    const [lines, metrics] = await Promise.all([
      probeLines(application.selector, range, signal),
      probeMeasured(application.name, range, signal),
    ]);
    if (lines.hasLines || metrics) return listOffers(application, lines, metrics);
  }
  throw new Error(`${application.name} has sent no lines, HTTP metrics or spans of requests in the last day.`);
}

/** Returns the title on which the dialog opens. */
export function chooseOffer(titles: string[], finding: AlertedApplication["finding"]): string {
  return titles.find((title) => finding && title === OFFER_OF_FINDING[finding]) ?? titles[0];
}

function listOffers(
  { name, selector }: AlertedApplication,
  lines: RequestSource & { hasLines: boolean },
  metrics: RequestSource | null,
): Record<string, AlertOffer> {
  const offers: Record<string, AlertOffer> = {};
  const offer = (title: string, fields: AlertedQuery & Partial<AlertDraft>, more: Omit<AlertOffer, "draft"> = {}) =>
    (offers[title] = { draft: { ...newDraft(fields), application: name, ...fields }, ...more });
  const sources = metrics && 2 * lines.requests <= metrics.requests ? [metrics, lines] : [lines, metrics];
  const counted = sources.find((source) => source && (source === metrics || source.requests > 0));
  const timed = sources.find((source) => source?.p95Seconds);

  if (lines.hasLines) {
    const query = `${selector} | classify | line_level="error"`;
    offer("Errors", { name: `${name} logs errors`, language: "logql", query, threshold: "0", duration: "0m" });
  }
  if (counted) {
    const share = (status: string) => ({
      language: counted.language,
      query: `100 * (${counted.count(status)} or vector(0))\n  / (${counted.count()} >= ${MIN_REQUESTS})`,
      severity: "critical",
    });
    const subject = `The percentage of requests ${counted.isOfSpans ? "and tasks that fail" : "with a server error"}`;
    // A single failure leaves the window before the alert fires.
    const failed = { subject, threshold: "5", duration: WINDOW };
    offer(
      "Failed requests",
      { name: `${name} fails requests`, ...share(FAILED_STATUSES), ...failed },
      { note: TRAFFIC_NOTE },
    );
    const refused = { subject: "The percentage of requests with status 400", threshold: "90", duration: "10m" };
    if (!counted.isOfSpans) {
      offer(
        "Refused requests",
        { name: `${name} refuses requests`, ...share("400"), ...refused },
        { note: TRAFFIC_NOTE },
      );
    }
  }
  const activity =
    lines.hasLines || !metrics
      ? ({ language: "logql", query: selector } as const)
      : ({
          language: "promql",
          query: `${metrics.count()} or vector(0)`,
          subject: `The number of requests in ${WINDOW}`,
        } as const);
  const silent = {
    name: `${name} is silent`,
    condition: "<",
    threshold: "1",
    duration: "15m",
    severity: "critical",
  } as const;
  offer("Silence", { ...silent, ...activity }, { suggest: suggestSilence });
  if (timed?.p95Seconds) {
    const { language, p95Seconds, count } = timed;
    const query = `${p95Seconds}\n  and ${count()} >= ${MIN_REQUESTS}`;
    const slow = { subject: "The 95th percentile of response times, in seconds,", threshold: "1", duration: "10m" };
    offer(
      "Slowness",
      { name: `${name} is slow`, language, query, ...slow },
      { suggest: suggestSlowdown, note: TRAFFIC_NOTE },
    );
  }
  return offers;
}

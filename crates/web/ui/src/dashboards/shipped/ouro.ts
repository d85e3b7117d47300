// The dashboard of Ouro itself, from the metrics and lines that it stores in the tenant `ouro`.

import { datasourceOf } from "../model/edit";
import { dashboard, graph, guide, lines, redFrom, row, stat } from "./build";

/** The empty value selects the installation without the label. */
const INSTALLATION = 'namespace="$namespace"';

const metric = (name: string, ...matchers: string[]) => `ouro_${name}{${[INSTALLATION, ...matchers].join(", ")}}`;
const rate = (name: string, by = "", ...matchers: string[]) =>
  `sum by (${by}) (rate(${metric(name, ...matchers)}[$__rate_interval]))`;
const total = (name: string) => `round(sum(increase(${metric(name)}[$__range])))`;
const usedShare = (name: string) =>
  `max(sum without (signal) (${metric(`${name}_bytes`)}) / ${metric(`${name}_limit_bytes`)})`;

export const ouro = dashboard(
  "Ouro",
  "Ingestion, queries, memory and the object store of one installation.",
  [
    {
      name: "namespace",
      label: "Installation",
      type: "query",
      datasource: datasourceOf("promql"),
      // `label_values` would leave out an installation without the label. For its series, the regex matches the end.
      query: "ouro_build_info",
      regex: '/(?:[{,]namespace="|$)([^"]*)/',
      sort: 1,
    },
  ],
  [
    guide(
      "Whether Ouro stores what it gets and answers queries. Its own metrics are in the tenant `ouro`.",
      "If a number is red, read the warnings at the bottom. The ? of each panel explains it.",
    ),
    stat({
      title: "Rows stored",
      description: "Lines and samples of all tenants in the time range. “Use and cost” has them by tenant.",
      queries: { stored: total("rows_stored_total") },
    }),
    stat({
      title: "Rows refused",
      description: "The reasons are below. The sender got an error that names the limit.",
      queries: { refused: total("rows_refused_total") },
      thresholds: redFrom(1),
    }),
    stat({
      title: "Object store",
      description: "While it is unreachable, rows wait in the journal. Check `objects.url` and the credentials.",
      queries: { unreachable: `max(${metric("object_store_unreachable")})` },
      mappings: [{ type: "value", options: { 0: { text: "Reachable" }, 1: { text: "Unreachable" } } }],
      thresholds: redFrom(1),
    }),
    stat({
      title: "Compaction lag",
      description: "The age of the oldest segment that is not merged. If it grows for days, add a compactor.",
      queries: { lag: `max(${metric("compactor_lag_seconds")})` },
      unit: "s",
    }),
    row("Ingestion and queries"),
    graph({
      title: "Rows stored per second",
      description: "If this falls and nothing is refused, check the senders.",
      queries: { "{{signal}}": rate("rows_stored_total", "signal") },
    }),
    graph({
      title: "Rows refused per second",
      description: "By reason. Correct the sender, or raise the limit under `limits` or `tenants.NAME`.",
      queries: { "{{reason}}": `${rate("distributor_discarded_rows_total", "reason")} > 0` },
      noValue: "No refused rows reported.",
    }),
    graph({
      title: "Queries per second",
      description: "If many fail, compare the memory of queries with its limit below.",
      queries: { received: rate("queries_total"), failed: rate("query_failures_total") },
      colors: { failed: "red" },
    }),
    row("Resources"),
    graph({
      title: "Share of limits",
      description: "Of the fullest process. Near 100%, add memory, disk or members.",
      queries: {
        heads: usedShare("head_memory"),
        queries: usedShare("query_memory"),
        pushes: usedShare("push_inflight"),
        journal: usedShare("journal"),
      },
      unit: "percentunit",
    }),
    graph({
      title: "Memory",
      description: "Heads hold rows until they are flushed. `querier.cache` limits the cache.",
      queries: {
        resident: `sum(process_resident_memory_bytes{${INSTALLATION}} and on (job, instance) ${metric("build_info")})`,
        heads: `sum(${metric("head_memory_bytes")})`,
        cache: `sum(${metric("querier_cache_bytes")})`,
      },
      unit: "bytes",
    }),
    graph({
      title: "Object store requests",
      description: "Providers charge for requests. If most are reads, raise `querier.cache`.",
      queries: {
        "{{operation}}": rate("object_store_requests_total", "operation"),
        failed: rate("object_store_requests_total", "", 'outcome="failed"'),
      },
      unit: "reqps",
      colors: { failed: "red" },
    }),
    lines({
      title: "Warnings and errors",
      description: "Ouro's own log. Open it in Logs to see the lines around one.",
      queries: { warnings: `{service_name="ouro", ${INSTALLATION}, level=~"warn|error"}` },
      noValue: "No warnings in this time range.",
      width: 24,
    }),
  ],
);

// The probes of an application, from the agent or from blackbox exporter.

import { datasourceOf } from "../model/edit";
import type { PanelJson, VariableJson } from "../model/grafana";
import { JOB } from "./applicationQueries";
import { graph, row, stat } from "./build";

/** The labels by which the crate `insights` finds the application of a target. `service_name` wins. */
const OWNERS = [
  'service_name="$application", service_name!=""',
  ...["app", "application", "service"].map((label) => `service_name="", ${label}="$application", ${label}!=""`),
  `service_name="", ${JOB}`,
  'service_name="", instance=~`(.+://)?${application:regex}(/.*)?`',
];
const TARGETS = OWNERS.map((owner) => `last_over_time(probe_success{${owner}}[$__range])`).join(" or ");
const PROBED = "{instance=~`${probed:regex}`}";

export const PROBED_VARIABLE: VariableJson = {
  name: "probed",
  type: "query",
  datasource: datasourceOf("promql"),
  query: `query_result(count by (instance) (${TARGETS}))`,
  regex: '/instance="(.*)"/',
  multi: true,
  includeAll: true,
  hide: 2,
};

export const PROBE_PANELS: PanelJson[] = [
  { ...row("Probes"), requiredVariable: PROBED_VARIABLE.name },
  graph({
    title: "Probes that succeed",
    description: "If they fail while the application logs no error, check its proxy, DNS and certificate.",
    queries: { "{{instance}}": `avg by (instance) (avg_over_time(probe_success${PROBED}[$__rate_interval]))` },
    unit: "percentunit",
  }),
  graph({
    title: "Duration of probes",
    description: "From the lookup of the name to the end of the response.",
    queries: { "{{instance}}": `max by (instance) (probe_duration_seconds${PROBED})` },
    unit: "s",
  }),
  stat({
    title: "Days until a certificate expires",
    description: "Of the certificate in the chain that expires first. Below zero, it has expired.",
    queries: { "{{instance}}": `sort((min by (instance) (probe_ssl_earliest_cert_expiry${PROBED}) - time()) / 86400)` },
    decimals: 0,
    width: 8,
    noValue: "No probe has seen a certificate.",
  }),
];

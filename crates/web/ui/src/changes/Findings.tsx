// The applications that are failing, silent or slow at the end of the range.

import type { Changes } from "../api/types";
import { TimeChart } from "../components/TimeChart";
import { hostDashboard, useHosts } from "../dashboards/hosts";
import { formatLabels } from "../format/labels";
import { formatDuration } from "../format/time";
import { findingBadge } from "../home/health";
import { navigate, pageUrl } from "../shell/router";
import { rangeParams } from "../shell/timeRange";
import { failedSpansUrl, serviceTracesUrl } from "../traces/links";
import { useServices } from "../traces/useServices";

/** Links show this much of the time before a finding. */
const LEAD_SECONDS = 1800;

export function Findings({ changes: { findings, end } }: { changes: Changes }) {
  const { data: tracedServices = [] } = useServices();
  const hosts = useHosts(true);
  const latency = findings.length === 1 && findings[0].latency;
  return (
    <section class="card findings" aria-label="Health">
      {findings.map((finding) => {
        const { application, kind, since, text } = finding;
        const dashboard = hostDashboard(hosts, application, text) ?? {
          id: "application",
          "var-application": application,
        };
        const badge = findingBadge(finding);
        const range = rangeParams({ start: since - LEAD_SECONDS, end });
        return (
          <p key={application} class="row">
            <span class={`badge ${badge.tone}`}>{badge.text}</span>
            <span class="grow">
              <strong>{application}</strong>: {text}
            </span>
            {tracedServices.includes(application) && kind === "errors" && (
              <a class="button small" href={failedSpansUrl(application)}>
                Show the failed spans
              </a>
            )}
            {tracedServices.includes(application) && (
              <a class={kind === "slowdown" ? "button small" : "small"} href={serviceTracesUrl(application, finding)}>
                {kind === "slowdown" ? "Find the slow operation" : "Traces"}
              </a>
            )}
            <a class="small" href={pageUrl("logs", { ...range, query: formatLabels({ service_name: application }) })}>
              {kind === "silence" ? "Last lines" : "Lines"}
            </a>
            <a class="small" href={pageUrl("dashboards", { ...range, ...dashboard })}>
              Dashboard
            </a>
          </p>
        );
      })}
      {latency && (
        <TimeChart
          label="Median latency before and in the slowdown"
          height={130}
          range={{ start: latency[0][0], end }}
          times={latency.map(([time]) => time)}
          series={[
            { label: "median latency", values: latency.map(([, seconds]) => seconds), color: "var(--warning-fill)" },
          ]}
          format={formatDuration}
          onSelect={(range) => navigate(pageUrl("changes", rangeParams(range)))}
        />
      )}
    </section>
  );
}

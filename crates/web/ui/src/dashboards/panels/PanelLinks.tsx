// Links from a panel: those of its author, to its queries in the explorers, and to the same panel in Grafana.

import { useContext } from "preact/hooks";
import { ExternalLink } from "../../components/ExternalLink";
import { pageUrl } from "../../shell/router";
import { rangeParams } from "../../shell/timeRange";
import { countedSpans } from "../../traces/links";
import { listLinks } from "../model/links";
import { PanelHostContext, type PanelProps } from "./props";

export function PanelLinks({ panel, plan }: Omit<PanelProps, "frames">) {
  const { isPublic, isPreview, grafanaUrl } = useContext(PanelHostContext);
  if (isPublic || isPreview) return null;
  const range = plan.rangeLabel ? rangeParams(plan.range) : {};
  const metrics = plan.queries.flatMap(({ language, query }) => (language === "promql" ? query : []));
  const logs = plan.queries.filter(({ language }) => language === "logql");
  const spans = countedSpans(metrics[0]);
  return (
    <span class="dash-links">
      {listLinks(panel, panel.scope, plan.range).map((link) =>
        "url" in link ? (
          <ExternalLink href={link.url}>{link.title}</ExternalLink>
        ) : (
          <a href={dashboardUrl(link.params)}>{link.title}</a>
        ),
      )}
      {spans && <a href={pageUrl("traces", { ...range, query: spans })}>Open in Traces</a>}
      {metrics.length > 0 && <a href={pageUrl("metrics", { ...range, query: metrics })}>Open in Metrics</a>}
      {logs.map(({ query, refId }) => (
        <a href={pageUrl("logs", { ...range, query })}>Open {logs.length > 1 && `${refId} `}in Logs</a>
      ))}
      {grafanaUrl && <ExternalLink href={`${grafanaUrl}&viewPanel=${panel.id}`}>Open in Grafana</ExternalLink>}
    </span>
  );
}

function dashboardUrl(params: URLSearchParams): string {
  return pageUrl("dashboards", Object.fromEntries([...params.keys()].map((name) => [name, params.getAll(name)])));
}

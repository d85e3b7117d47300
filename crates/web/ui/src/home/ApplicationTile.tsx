// The health of one application, site or declared service. The whole tile is a link: see `tileLink`. That of a host
// leads to its dashboard.

import { useState } from "preact/hooks";
import { ApplicationAlertButton } from "../alerts/AlertButton";
import { ApplicationSwitch } from "../alerts/subscriptions/SubscriptionSwitch";
import type { Application } from "../api/types";
import { ExternalLink } from "../components/ExternalLink";
import { Sparkline } from "../components/Sparkline";
import { ErrorNotice } from "../components/Status";
import { hostDashboard, useHosts } from "../dashboards/hosts";
import { formatAgo, formatDuration } from "../format/time";
import { pageUrl } from "../shell/router";
import { useSession } from "../shell/session";
import { OWN_TENANT } from "../shell/tenants";
import { failedSpansUrl, serviceDashboardUrl, serviceTracesUrl } from "../traces/links";
import { BlindSpot } from "./BlindSpot";
import { tileBars, tileFigures } from "./figures";
import { describeEvidence, healthBadge, isDismissible, setDismissed } from "./health";
import { hasSelector, type WithParts } from "./parts";
import { logsUrl, tileLink } from "./tileLink";
import { TileParts } from "./TileParts";

interface TileProps {
  application: WithParts<Application>;
  /** The time of the verdict. */
  now: number;
  isDismissed: boolean;
  /** The names of the applications with spans. */
  traced: string[];
  onChange: () => void;
}

export function ApplicationTile(props: TileProps) {
  const { application, now, traced } = props;
  const { name, selector: query, health, finding, newest_error, release, settings_url, blind_spot } = application;
  const { proxy, is_service, parts } = application;
  const hasSpans = traced.includes(name);
  const isBroken = health === "failing" || health === "silent";
  const { tone, text } = healthBadge(application);
  const reason = finding?.text ?? application.doubt;
  const headline = newest_error?.headline || newest_error?.text || "";
  const hasFigures = application.lines > 0 || application.requests !== null;
  const host = hostDashboard(useHosts(application.evidence?.includes("scrapes")), name, reason);
  const dashboard =
    useSession().tenant === OWN_TENANT ? { id: "ouro" } : { id: "application", "var-application": proxy ?? name };
  // The spans of a declared service can have another name or tenant.
  const hasOnlySpans = application.is_of_spans && application.lines === 0 && (!is_service || hasSpans);
  const hasLines = hasSelector(application);
  const dashboardUrl = hasOnlySpans ? serviceDashboardUrl(name) : pageUrl("dashboards", host ?? dashboard);
  const dismissal = isDismissible(application, now) && <Dismissal {...props} />;
  // A server that logs nothing may be running, so its settings come before the dismissal.
  const foldsDismissal = blind_spot?.kind === "requests" && !props.isDismissed;
  const tracesUrl = serviceTracesUrl(name, finding);
  const link =
    host && !hasFigures && parts.length === 0
      ? { href: pageUrl("dashboards", host), title: `The dashboard of ${name}` }
      : tileLink(application, traced, now);

  return (
    <article class={`card tile tile-${health}`} aria-label={name}>
      <header class="row">
        <h2 class="grow truncate">
          <a {...link}>{name}</a>
        </h2>
        <span class={`badge ${tone}`}>{text}</span>
      </header>
      {proxy && <p class="muted small truncate">Behind {proxy}</p>}
      {reason && <p class="tile-finding">{reason}</p>}
      {hasSpans && health === "slow" && (
        <a class="button tile-traces" href={tracesUrl}>
          Find the slow operation
        </a>
      )}
      {hasSpans && finding?.kind === "errors" && (
        <a class="button tile-traces" href={failedSpansUrl(name)}>
          Show the failed spans
        </a>
      )}
      {hasFigures && <Figures {...application} />}
      {application.counter_problem && <p class="notice warning small">{application.counter_problem}</p>}
      {finding?.latency ? (
        <Latency points={finding.latency} />
      ) : (
        hasFigures && <Sparkline {...tileBars(application)} height={36} />
      )}
      {newest_error && (
        <div>
          {!reason?.includes(headline) && (
            <p class="row">
              <code class="grow tile-error" title={headline}>
                {headline}
              </code>
              <span class="muted small">{formatAgo(newest_error.last_seen, now)}</span>
            </p>
          )}
          {newest_error.explanation && health === "failing" && (
            <strong class="tile-explanation">{newest_error.explanation}</strong>
          )}
        </div>
      )}
      {parts.length > 0 && <TileParts {...{ parts, traced, now }} shownText={`${reason ?? ""} ${headline}`} />}
      {blind_spot && <BlindSpot spot={blind_spot}>{foldsDismissal && dismissal}</BlindSpot>}
      <p class="muted small">{describeEvidence(application)}</p>
      {!foldsDismissal && dismissal}
      <ApplicationSwitch name={name} />
      <footer class="row small">
        <span class="tile-release truncate muted">
          {release && `Release ${release.name}${release.time ? `, ${formatAgo(release.time, now)}` : ""}`}
        </span>
        {hasLines && !hasOnlySpans && <a href={logsUrl(application, now)}>Logs</a>}
        {hasLines && application.errors > 0 && <a href={pageUrl("errors", { query })}>Errors</a>}
        {hasSpans && <a href={tracesUrl}>Traces</a>}
        {(hasLines || hasOnlySpans || host) && <a href={dashboardUrl}>Dashboard</a>}
        <a href={pageUrl("figures", { application: name })}>Figures</a>
        {isBroken && <a href={pageUrl("alerts", { view: "outages", service: name })}>Outages</a>}
        {settings_url && <ExternalLink href={settings_url}>Settings</ExternalLink>}
        {hasLines && !proxy && (
          <ApplicationAlertButton name={name} selector={query} finding={finding?.kind} class="tile-action" />
        )}
      </footer>
    </article>
  );
}

function Latency({ points }: { points: [number, number][] }) {
  const seconds = points.map(([, median]) => median);
  return (
    <div>
      <Sparkline values={seconds} color="var(--warning-fill)" height={36} />
      <p class="muted small">Its latency before and since, up to {formatDuration(Math.max(...seconds))}</p>
    </div>
  );
}

function Dismissal({ application, now, isDismissed, onChange }: TileProps) {
  const { health, last_seen, parts } = application;
  const [error, setError] = useState<Error>();
  // The parts of a hidden service would otherwise get tiles of their own.
  async function dismissWithParts() {
    const tiles = [application, ...parts.filter((part) => isDismissible(part, now))];
    for (const { name } of tiles) await setDismissed(name, !isDismissed);
  }
  const toggle = () => dismissWithParts().then(onChange, setError);
  const isFailing = health === "failing";
  const action = isFailing ? "End the outage and hide the tile" : "Dismiss as retired";
  return (
    <>
      <p class="row small">
        <span class="grow muted">
          {last_seen > 0 ? `Last data ${formatAgo(last_seen, now)}` : "No data yet"}
          {isFailing && ". It stays red until what failed works again."}
        </span>
        {useSession().canEdit && (
          <button class="tile-action" title="The tile is hidden until the next data comes" onClick={toggle}>
            {isDismissed ? "Restore" : action}
          </button>
        )}
      </p>
      {error && <ErrorNotice error={error} />}
    </>
  );
}

function Figures(application: Application) {
  return (
    <dl>
      {Object.entries(tileFigures(application)).map(
        ([name, value]) =>
          value && (
            <div key={name}>
              <dt class="muted small">{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

// The health of one application. The whole tile is a link to "What changed?", or to Traces if it has only spans,
// or to the dashboard of a host.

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
import { describeEvidence, healthBadge, isDismissible, setDismissed, troubleParams } from "./health";

interface TileProps {
  application: Application;
  /** The time of the verdict. */
  now: number;
  isDismissed: boolean;
  hasSpans: boolean;
  onChange: () => void;
}

export function ApplicationTile(props: TileProps) {
  const { application, now, hasSpans } = props;
  const { name, selector: query, health, finding, newest_error, release, settings_url, blind_spot } = application;
  const { tone, text } = healthBadge(application);
  const reason = finding?.text ?? application.doubt;
  const headline = newest_error?.headline || newest_error?.text || "";
  const hasFigures = application.lines > 0 || application.requests !== null;
  const host = hostDashboard(useHosts(application.evidence?.includes("scrapes")), name, reason);
  const dashboard =
    useSession().tenant === OWN_TENANT ? { id: "ouro" } : { id: "application", "var-application": name };
  const hasOnlySpans = application.is_of_spans && application.lines === 0;
  const dismissal = isDismissible(application, now) && <Dismissal {...props} />;
  // A server that logs nothing may be running, so its settings come before the dismissal.
  const foldsDismissal = blind_spot?.kind === "requests" && !props.isDismissed;
  // The lines of a nightly job's failure are long out of the default range.
  const oldTroubleStart = application.lines === 0 ? troubleParams(finding?.since, now).from : undefined;
  const tracesUrl = serviceTracesUrl(name, finding);
  let link =
    hasSpans && application.lines === 0
      ? { href: tracesUrl, title: `The traces of ${name}` }
      : {
          href: pageUrl("changes", { query, ...troubleParams(finding?.since, now) }),
          title: `What changed in ${name}?`,
        };
  if (host && !hasFigures) link = { href: pageUrl("dashboards", host), title: `The dashboard of ${name}` };

  return (
    <article class={`card tile tile-${health}`} aria-label={name}>
      <header class="row">
        <h2 class="grow truncate">
          <a {...link}>{name}</a>
        </h2>
        <span class={`badge ${tone}`}>{text}</span>
      </header>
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
      {blind_spot && <BlindSpot spot={blind_spot}>{foldsDismissal && dismissal}</BlindSpot>}
      <p class="muted small">{describeEvidence(application)}</p>
      {!foldsDismissal && dismissal}
      <ApplicationSwitch name={name} />
      <footer class="row small">
        <span class="tile-release truncate muted">
          {release && `Release ${release.name}${release.time ? `, ${formatAgo(release.time, now)}` : ""}`}
        </span>
        {!hasOnlySpans && <a href={pageUrl("logs", { query, from: oldTroubleStart })}>Logs</a>}
        {application.errors > 0 && <a href={pageUrl("errors", { query })}>Errors</a>}
        {hasSpans && <a href={tracesUrl}>Traces</a>}
        <a href={hasOnlySpans ? serviceDashboardUrl(name) : pageUrl("dashboards", host ?? dashboard)}>Dashboard</a>
        <a href={pageUrl("figures", { application: name })}>Figures</a>
        {settings_url && <ExternalLink href={settings_url}>Settings</ExternalLink>}
        <ApplicationAlertButton name={name} selector={query} finding={finding?.kind} class="tile-action" />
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

function Dismissal({ application: { name, health, last_seen }, now, isDismissed, onChange }: TileProps) {
  const [error, setError] = useState<Error>();
  const toggle = () => setDismissed(name, !isDismissed).then(onChange, setError);
  const isFailing = health === "failing";
  const action = isFailing ? "End the outage and hide the tile" : "Dismiss as retired";
  return (
    <>
      <p class="row small">
        <span class="grow muted">
          Last data {formatAgo(last_seen, now)}
          {isFailing && ". It stays red until something succeeds."}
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

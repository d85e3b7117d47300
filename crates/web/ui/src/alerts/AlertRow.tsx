// An alert with its labels, and whether anybody hears of it.

import { Fragment } from "preact";
import { parseSampleValue } from "../api/grid";
import type { Labels, RulerAlert } from "../api/types";
import { ExternalLink } from "../components/ExternalLink";
import { formatNumber } from "../format/number";
import { formatAgo, formatTime } from "../format/time";
import { pageUrl } from "../shell/router";
import { useSession } from "../shell/session";
import { type DeliveryState, deliveryOf } from "./notifications/delivery";
import { activeSince, silenceUrl } from "./rules";
import { SilenceButton } from "./silences/SilenceForm";

interface AlertRowProps {
  /** LogQL for the lines behind the alert. */
  query: string | null;
  alert: RulerAlert;
  /** A silence leaves them out, so that it outlasts an edit of the rule. */
  changeableLabels: string[];
  delivery: DeliveryState;
  isOpen: boolean;
}

export function AlertRow({ query, alert, changeableLabels, delivery, isOpen }: AlertRowProps) {
  const { alertmanager_url } = useSession();
  const { summary, ...annotations }: Labels = alert.annotations ?? {};
  const labels = Object.entries(alert.labels).filter(([name]) => name !== "alertname");
  const since = activeSince(alert);
  const { isUnrouted, sentLabels, ...muting } = deliveryOf(alert, delivery);
  const lasting = (all: Labels) =>
    Object.fromEntries(Object.entries(all).filter(([name]) => !changeableLabels.includes(name)));

  return (
    <div>
      <div class="row">
        <div class="row alert-labels">
          {labels.map(([name, value]) => (
            <code key={name} class="badge">
              {name}={value}
            </code>
          ))}
          {summary}
          <MuteBadges {...muting} />
          {isUnrouted && !alertmanager_url && <span class="badge warning">notifies nobody</span>}
        </div>
        <code title={`Value: ${alert.value}`}>{formatNumber(parseSampleValue(alert.value))}</code>
        <span class="muted small">
          {alert.state}, active since {formatTime(since)} ({formatAgo(since)})
        </span>
        {query && (
          <a class="button small" href={pageUrl("logs", { query })}>
            Lines
          </a>
        )}
        <SilenceAction labels={lasting(alert.labels)} sentLabels={lasting(sentLabels)} />
      </div>
      {isOpen && <Annotations annotations={annotations} />}
    </div>
  );
}

type Muting = Pick<ReturnType<typeof deliveryOf>, "silence" | "isInhibited" | "mutedBy">;

export function MuteBadges({ silence, isInhibited, mutedBy }: Muting) {
  return (
    <>
      {silence && (
        <a class="badge accent" title={silence.comment} href={pageUrl("alerts", { view: "silences" })}>
          silenced until {formatTime(Date.parse(silence.endsAt) / 1000)}
        </a>
      )}
      {isInhibited && <span class="badge accent">inhibited by another alert</span>}
      {mutedBy.length > 0 && <span class="badge accent">muted by quiet hours: {mutedBy.join(", ")}</span>}
    </>
  );
}

/** Leads to the external Alertmanager if there is one, and otherwise opens Ouro's form with `sentLabels`. */
export function SilenceAction({ labels, sentLabels }: { labels: Labels; sentLabels: Labels }) {
  const { alertmanager_url, tenant } = useSession();
  if (!alertmanager_url) return <SilenceButton class="small" label="Silence" labels={sentLabels} />;
  return (
    <ExternalLink class="button small" href={silenceUrl(alertmanager_url, labels, tenant)}>
      Silence
    </ExternalLink>
  );
}

function Annotations({ annotations }: { annotations: Labels }) {
  const texts = Object.entries(annotations).map(([name, text]) => [name, text.trimEnd()]);
  return (
    <dl class="alert-annotations small">
      {texts.map(([name, text]) => (
        <Fragment key={name}>
          <dt class="muted">{name}</dt>
          <dd class={text.includes("\n") ? "mono" : undefined}>
            {/\s/.test(text) ? text : <ExternalLink href={text}>{text}</ExternalLink>}
          </dd>
        </Fragment>
      ))}
    </dl>
  );
}

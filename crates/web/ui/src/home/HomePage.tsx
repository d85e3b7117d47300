// One tile for each application, and for a newcomer the way to their first data.

import "./home.css";
import { FiringAlerts } from "../alerts/FiringAlerts";
import { getOuro } from "../api/ouro";
import type { Application, Interval, Overview } from "../api/types";
import { useData } from "../api/useData";
import { FilterInput, useFilter } from "../components/FilterInput";
import { Empty, Loaded, Warnings } from "../components/Status";
import { formatTime } from "../format/time";
import { currentUrl, pageUrl, setParams, useParams } from "../shell/router";
import { loadSession, useSession } from "../shell/session";
import { findActiveTenant, OWN_TENANT } from "../shell/tenants";
import { useTimeRange } from "../shell/timeRange";
import { usePolling } from "../shell/usePolling";
import { useServices } from "../traces/useServices";
import { ApplicationTile } from "./ApplicationTile";
import { fetchDismissed, isQuiet } from "./health";
import { Refusals } from "./Refusals";
import { SendYours } from "./SendYours";

const FIRST_DATA_POLL_SECONDS = 2;
const SERVICES_MAX_AGE_SECONDS = 60;
/** A verdict that is older is named with its time. */
const PAST_SECONDS = 300;
const TROUBLE_TONES = { failing: "error", silent: "error", slow: "warning" };

interface HomeData extends Overview {
  /** The time of the verdicts. */
  now: number;
  dismissed: Set<string>;
}

async function fetchHome({ start, end }: Interval, signal: AbortSignal): Promise<HomeData> {
  const overview = await getOuro("overview", { params: { start, end }, signal });
  const now = Math.min(end, Date.now() / 1000);
  const quiet = overview.applications.filter(isQuiet);
  return { ...overview, now, dismissed: await fetchDismissed(quiet, signal) };
}

export function HomePage() {
  const range = useTimeRange();
  const isOwn = useSession().tenant === OWN_TENANT;
  const overview = useData((signal) => fetchHome(range, signal), [range]);
  const isNewcomer = isOwn || overview.data?.applications.length === 0;
  const wantsToSend = useParams().has("send");

  return (
    <>
      <div class="row">
        <h1>Applications</h1>
        <span class="grow row">{overview.data && <Summary {...overview.data} />}</span>
        {!isNewcomer && (
          <div class="row">
            <FilterInput label="Filter applications" />
            <button aria-pressed={wantsToSend} onClick={() => setParams({ send: wantsToSend ? null : "line" })}>
              Send data
            </button>
          </div>
        )}
      </div>
      {isOwn && <FirstDataNotice />}
      <Refusals />
      <FiringAlerts />
      {wantsToSend && !isNewcomer && <SendYours />}
      <Warnings warnings={overview.data?.warnings} />
      <div class={isOwn ? "home-welcome" : "stack"}>
        <Loaded state={overview}>{(home) => <Tiles {...home} onChange={overview.reload} />}</Loaded>
        {isNewcomer && <SendYours />}
      </div>
    </>
  );
}

function Summary({ applications, dismissed, now }: HomeData) {
  const count = (health: string) => applications.filter((one) => one.health === health && !dismissed.has(one.name));
  const wantsDismissed = useParams().has("dismissed");
  return (
    <>
      {Object.entries(TROUBLE_TONES)
        .filter(([health]) => count(health).length > 0)
        .map(([health, tone]) => (
          <span key={health} class={`badge ${tone}`}>
            {count(health).length} {health}
          </span>
        ))}
      {Date.now() / 1000 - now > PAST_SECONDS && <span class="muted">as they were at {formatTime(now)}</span>}
      {dismissed.size > 0 && (
        <a class="small" href={currentUrl({ dismissed: wantsDismissed ? null : "shown" })}>
          {wantsDismissed ? "Hide" : "Show"} {dismissed.size} dismissed
        </a>
      )}
    </>
  );
}

function Tiles({ applications, dismissed, now, onChange }: HomeData & { onChange: () => void }) {
  const matchesFilter = useFilter();
  const { data: tracedServices = [] } = useServices(SERVICES_MAX_AGE_SECONDS);
  const wantsDismissed = useParams().has("dismissed");
  const isShown = ({ name }: Application) => matchesFilter(name) && (wantsDismissed || !dismissed.has(name));
  const shown = applications.filter(isShown);
  if (applications.length === 0) {
    return (
      <Empty title="No log lines in the last ten days">
        Look at <a href={pageUrl("logs", { from: "now-90d", to: null })}>older lines</a> or at{" "}
        <a href={pageUrl("metrics")}>the tenant's metrics</a>, or send a line.
      </Empty>
    );
  }
  if (shown.length === 0)
    return (
      <Empty title="No application matches">
        <a href={currentUrl({ search: null, dismissed: "shown" })}>Show all</a>
      </Empty>
    );
  return (
    <div class="home-tiles">
      {shown.map((application) => (
        <ApplicationTile
          key={application.selector}
          isDismissed={dismissed.has(application.name)}
          hasSpans={tracedServices.includes(application.name)}
          {...{ application, now, onChange }}
        />
      ))}
    </div>
  );
}

/** Watches the other tenants while the visitor looks at Ouro's own. */
function FirstDataNotice() {
  const { data: tenant, reload } = useData(async (signal) => findActiveTenant(await loadSession(signal), signal), []);
  usePolling(reload, tenant ? null : FIRST_DATA_POLL_SECONDS);
  return (
    <p class={tenant ? "notice ok" : "notice"} role="status">
      {tenant ? (
        <>
          Data has arrived in the tenant {tenant}.
          <a class="button primary" href={pageUrl("", { tenant })}>
            Show it
          </a>
        </>
      ) : (
        "These are Ouro's own logs and metrics. This page tells you when yours arrive."
      )}
    </p>
  );
}

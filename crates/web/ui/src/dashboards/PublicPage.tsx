// The dashboard or the usage behind a public link. It needs no session, and can run only the queries of the link.

import "./dashboards.css";
import { useLayoutEffect, useState } from "preact/hooks";
import { ApiError, nullIfMissing } from "../api/http";
import { getOuro } from "../api/ouro";
import type { PublicQuery } from "../api/types";
import { useData } from "../api/useData";
import { Empty, Loaded } from "../components/Status";
import { formatDuration, formatTime, timeZoneName } from "../format/time";
import { usePolling } from "../shell/usePolling";
import { PublicUsage } from "../usage/PublicUsage";
import { layOut } from "./model/layout";
import { normalizeDashboard } from "./model/normalize";
import { PanelGrid } from "./panels/PanelGrid";
import { PanelHostContext, type PanelHost } from "./panels/props";
import { findQuery, thawDashboard } from "./sharing/freeze";

const REFRESH_SECONDS = 60;

const credentials = () => ({ tenant: null, headers: { "X-Ouro-Link": location.hash.slice(1) } });

function publicHost(queries: PublicQuery[], end: number): PanelHost {
  return {
    isPublic: true,
    async run({ language, query, step }, signal) {
      const params = { index: findQuery(queries, { language, query, step }) };
      const response = await getOuro("public/query", {
        ...credentials(),
        params,
        signal,
      });
      if (language === "promql" && step && response.data.resultType === "matrix") {
        // The server ends each query at another moment, but stacks and joins need equal times.
        for (const sample of response.data.result.flatMap(({ values = [] }) => values)) {
          sample[0] = end + Math.round((sample[0] - end) / step) * step;
        }
      }
      return response;
    },
  };
}

export function PublicPage() {
  const state = useData(loadLink, []);
  const [toggled, setToggled] = useState<string[]>([]);
  const [viewed, setViewed] = useState<string | null>(null);
  usePolling(state.reload, REFRESH_SECONDS);
  useLayoutEffect(() => {
    addEventListener("hashchange", state.reload);
    return () => removeEventListener("hashchange", state.reload);
  }, []);

  if (state.error instanceof ApiError && [400, 401, 403, 404, 410].includes(state.error.status)) {
    return (
      <Empty title="This link does not work">
        It has expired, was revoked or is incomplete. Ask its sender for a new one.
      </Empty>
    );
  }
  return (
    <Loaded state={state}>
      {({ title, usage, queries, sections, range }) =>
        usage ? (
          <PublicUsage title={title} report={usage} />
        ) : (
          <PanelHostContext.Provider value={publicHost(queries, range.end)}>
            <div class="row">
              <h1 class="dash-heading">{title}</h1>
              <p class="muted">
                Last {formatDuration(range.end - range.start)}, until {formatTime(range.end)} ({timeZoneName()})
              </p>
            </div>
            <PanelGrid
              sections={sections}
              range={range}
              toggled={toggled}
              onToggle={setToggled}
              viewed={viewed}
              onView={setViewed}
            />
          </PanelHostContext.Provider>
        )
      }
    </Loaded>
  );
}

async function loadLink(signal: AbortSignal) {
  const options = { ...credentials(), signal };
  const link = await getOuro("public/dashboard", options);
  const { title, dashboard, queries, range_seconds } = link;
  // During an upgrade, the second request can reach a querier without the route. The link's dashboard says so.
  const usage = link.shows_usage ? await getOuro("public/usage", options).catch(nullIfMissing) : null;
  const end = Math.ceil(Date.now() / 1000);
  document.title = title;
  const sections = layOut(normalizeDashboard(thawDashboard(dashboard, queries)).sections, new Map());
  return { title, usage, queries, sections, range: { start: end - range_seconds, end } };
}

// The dashboard or the usage behind a public link. It needs no session, and can run only the queries of the link.

import "./dashboards.css";
import { useLayoutEffect, useState } from "preact/hooks";
import { ApiError, nullIfMissing } from "../api/http";
import { getOuro } from "../api/ouro";
import type { QueryResponse } from "../api/query";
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
import { nameApplication, withoutAdvice, withoutEmptyPanels } from "./sharing/visitors";

const REFRESH_SECONDS = 60;

const credentials = () => ({ tenant: null, headers: { "X-Ouro-Link": location.hash.slice(1) } });

function publicHost(queries: PublicQuery[], end: number): PanelHost {
  // The search for empty panels has run most queries before their panels do.
  const responses = new Map<number, QueryResponse>();
  return {
    isPublic: true,
    async run({ language, query, step }, signal) {
      const params = { index: findQuery(queries, { language, query, step }) };
      const known = responses.get(params.index);
      if (known) return known;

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
      responses.set(params.index, response);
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
      {({ title, usage, host, sections, range }) =>
        usage ? (
          <PublicUsage title={title} report={usage} />
        ) : (
          <PanelHostContext.Provider value={host}>
            <div class="row">
              <h1 class="dash-heading">{title}</h1>
              <p class="muted">
                Last {formatDuration(range.end - range.start)}, until {formatTime(range.end)} ({timeZoneName()})
              </p>
            </div>
            {sections.length === 0 && <Empty title="There is no data for this time" />}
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
  const { dashboard, queries, range_seconds } = link;
  const title = nameApplication(link.title, queries);
  // During an upgrade, the second request can reach a querier without the route. The link's dashboard says so.
  const usage = link.shows_usage ? await getOuro("public/usage", options).catch(nullIfMissing) : null;
  const end = Math.ceil(Date.now() / 1000);
  document.title = title;

  const range = { start: end - range_seconds, end };
  const host = publicHost(queries, end);
  const placed = layOut(normalizeDashboard(thawDashboard(dashboard, queries)).sections, new Map());
  const sections = await withoutEmptyPanels(withoutAdvice(placed), range, host.run, signal);
  return { title, usage, host, sections, range };
}

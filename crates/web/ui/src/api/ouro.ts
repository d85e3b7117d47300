// Ouro's own routes.

import { type RequestOptions, requestJson } from "./http";
import type * as api from "./types";

interface Responses {
  session: api.Session;
  overview: api.Overview;
  changes: api.Changes;
  "changes/fields": api.SampledChanges;
  /** When each application was dismissed, by its name. */
  dismissals: Record<string, number>;
  "errors/marks": { marks: api.ErrorMark[] };
  event: api.LogEvent;
  complete: api.Completion;
  dashboards: api.DashboardSummary[];
  links: api.PublicLink[];
  "public/dashboard": api.PublicDashboard;
  "traces/operations": api.Operations;
  usage: api.Usage;
}

export const OURO_API = "api/v1/ouro";

export function getOuro<Path extends keyof Responses>(path: Path, options?: RequestOptions): Promise<Responses[Path]> {
  return requestJson(`${OURO_API}/${path}`, options);
}

// Resolves a dashboard for the time range and the variables in the URL.

import { useMemo } from "preact/hooks";
import { useData, type DataState } from "../api/useData";
import { useParams } from "../shell/router";
import { useTimeRange, type TimeRange } from "../shell/timeRange";
import { withPanelIds } from "./model/edit";
import type { DashboardJson } from "./model/grafana";
import { layOut, type PlacedSection } from "./model/layout";
import { normalizeDashboard } from "./model/normalize";
import { fetchValues } from "./variables/fetchValues";
import { resolveVariables, scopeOf, type ResolvedVariable } from "./variables/resolve";
import { variableParam } from "./variables/VariableBar";

/** The parts belong together, so no panel queries a new range with old variables. */
export interface ResolvedDashboard {
  range: TimeRange;
  variables: ResolvedVariable[];
  sections: PlacedSection[];
}

/** While a dashboard is being edited, a repeated panel or row appears once, so that each has one place. */
export function useResolvedDashboard(json: DashboardJson, isEditing: boolean): DataState<ResolvedDashboard> {
  const range = useTimeRange();
  const params = useParams();
  const choices = [...params].filter(([name]) => name.startsWith(variableParam("")));
  const dashboard = useMemo(() => attempt(() => normalizeDashboard(withPanelIds(json))), [json]);
  const list = dashboard instanceof Error ? [] : dashboard.variables;

  async function resolve(signal: AbortSignal) {
    const variables = await resolveVariables(list, {
      range,
      requested: (name) => params.getAll(variableParam(name)),
      fetchValues: (query, variable) => fetchValues(query, variable, range, signal),
    });
    return { range, variables };
  }

  const state = useData(resolve, [range, JSON.stringify([list, choices])]);
  const result = useMemo(() => {
    if (dashboard instanceof Error) return dashboard;
    const scope = state.data && scopeOf(state.data.variables, state.data.range);
    return scope && attempt(() => ({ ...state.data!, sections: layOut(dashboard.sections, scope, isEditing) }));
  }, [dashboard, state.data, isEditing]);
  return result instanceof Error ? { ...state, data: undefined, error: result } : { ...state, data: result };
}

/** The API stores any JSON that has a title. */
function attempt<T>(read: () => T): T | Error {
  try {
    return read();
  } catch (cause) {
    return new Error(`This dashboard is not in Grafana's format: ${(cause as Error).message}`, { cause });
  }
}

// What drawing a range on a panel's chart does: it zooms the dashboard, and with Shift it looks for the cause.

import { useContext } from "preact/hooks";
import type { Interval } from "../../api/types";
import type { ChartProps } from "../../components/chart/model";
import { navigate, pageUrl, setParams } from "../../shell/router";
import { rangeParams } from "../../shell/timeRange";
import { countedSpans } from "../../traces/links";
import type { PanelPlan } from "../data/plan";
import { type PanelHost, PanelHostContext } from "./props";

export function changesUrl(host: PanelHost, { queries }: PanelPlan, range: Interval): string {
  const query = queries.find(({ language }) => language === "logql")?.query ?? host.changesQuery;
  return pageUrl("changes", { ...rangeParams(range), query });
}

export function useRangeSelection(plan: PanelPlan): Pick<ChartProps, "onSelect" | "selectHint"> {
  const host = useContext(PanelHostContext);
  if (host.isPublic || host.isPreview) return { onSelect: null };

  const spans = countedSpans(plan.queries[0]?.query);
  return {
    selectHint: `Drag: zoom · Shift-drag: ${spans ? "traces" : "what changed?"}`,
    onSelect(range, hasShiftKey) {
      const { shiftSeconds } = plan;
      if (!hasShiftKey) setParams(rangeParams({ start: range.start + shiftSeconds, end: range.end + shiftSeconds }));
      else if (spans) navigate(pageUrl("traces", { ...rangeParams(range), query: spans }));
      else navigate(changesUrl(host, plan, range));
    },
  };
}

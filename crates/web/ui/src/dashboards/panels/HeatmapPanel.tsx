// A distribution over time. The stronger the colour of a cell, the more observations fell into its bucket.

import { useContext } from "preact/hooks";
import { HEAT_COLOR, largestCell } from "../../components/chart/cells";
import { TimeChart } from "../../components/TimeChart";
import { formatNumber } from "../../format/number";
import { heatmapOf } from "../display/heatmap";
import { PanelHostContext, type PanelProps } from "./props";
import { useRangeSelection } from "./useRangeSelection";

export function HeatmapPanel({ panel, plan, frames }: PanelProps) {
  const host = useContext(PanelHostContext);
  const selection = useRangeSelection(plan);
  const { times, series, ...axis } = heatmapOf(frames, panel.options);
  const step = plan.queries[0].step ?? plan.range.end - plan.range.start;
  return (
    <div class="dash-graph">
      <TimeChart
        {...axis}
        label={panel.title || "Heatmap"}
        kind="bars"
        // A sample sums up the step before its time, and a cell begins at its time.
        times={times.map((time) => time - step)}
        series={series.map((row) => ({ ...row, color: HEAT_COLOR }))}
        cellSeconds={step}
        range={plan.range}
        height="fill"
        legend={false}
        markers={host.markers}
        {...selection}
      />
      <p class="dash-heat-scale muted small">
        0 <i /> {formatNumber(largestCell(series))}
      </p>
    </div>
  );
}

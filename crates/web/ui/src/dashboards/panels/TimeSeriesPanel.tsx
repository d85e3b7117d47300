// A chart with a legend, which can show calculations and selects series.

import { useContext, useState } from "preact/hooks";
import { seriesColor } from "../../components/chart/model";
import { TimeChart } from "../../components/TimeChart";
import { compareCells, seriesOf } from "../data/frames";
import { reducerTitle, reduceValues } from "../data/reduce";
import { chartOf, type PanelSeries } from "../display/chart";
import { displayValue, fixedColor } from "../display/value";
import type { PanelOptions } from "../model/grafana";
import { PanelHostContext, type PanelProps } from "./props";
import { useRangeSelection } from "./useRangeSelection";

export function TimeSeriesPanel({ panel, plan, frames }: PanelProps) {
  const host = useContext(PanelHostContext);
  const selection = useRangeSelection(plan);
  const [chosen, setChosen] = useState<string[]>([]);
  const { legend = {} } = panel.options ?? {};
  const hasRoomBeside = panel.gridPos.w >= 12 + 2 * (legend.calcs?.length ?? 0);
  const all = seriesOf(frames).map(({ field, times }, index) => ({
    field,
    times,
    color: fixedColor(field.config) ?? seriesColor(index),
    step: (plan.queries.find(({ refId }) => refId === field.refId) ?? plan.queries[0]).step,
  }));
  const matching = all.filter(({ field }) => chosen.includes(field.title));
  const shown = matching.length ? matching : all.filter(({ field }) => !field.config.custom?.hideFrom?.viz);

  function choose(title: string, keepsOthers: boolean) {
    const others = shown.map(({ field }) => field.title).filter((other) => other !== title);
    const isShown = others.length < shown.length;
    if (keepsOthers) setChosen(isShown ? others : [...others, title]);
    else setChosen(isShown && !others.length ? [] : [title]);
  }

  return (
    <div class="dash-graph" data-legend={hasRoomBeside ? legend.placement : undefined}>
      <TimeChart
        {...chartOf(shown)}
        label={panel.title || "Chart"}
        range={plan.range}
        height="fill"
        legend={false}
        markers={host.markers}
        {...selection}
      />
      {legend.showLegend !== false && legend.displayMode !== "hidden" && (
        <Legend all={all} shown={shown} options={legend} onChoose={choose} />
      )}
    </div>
  );
}

interface LegendProps {
  all: PanelSeries[];
  shown: PanelSeries[];
  options: NonNullable<PanelOptions["legend"]>;
  onChoose: (title: string, keepsOthers: boolean) => void;
}

function Legend({ all, shown, options: { calcs = [], sortBy, sortDesc }, onChoose }: LegendProps) {
  const sortColumn = calcs.findIndex((id) => id === sortBy || reducerTitle(id) === sortBy);
  const entries = all
    .filter(({ field }) => !field.config.custom?.hideFrom?.legend)
    .map((series) => ({ series, cells: calcs.map((id) => reduceValues(series.field.values, id)) }))
    .toSorted((a, b) => compareCells(a.cells[sortColumn] ?? null, b.cells[sortColumn] ?? null, sortDesc));
  const button = (series: PanelSeries) => (
    <button
      type="button"
      title={series.field.title}
      aria-pressed={shown.includes(series)}
      onClick={(event) => onChoose(series.field.title, event.shiftKey || event.ctrlKey || event.metaKey)}
    >
      <i class="swatch" style={{ background: series.color }} />
      <span class="truncate">{series.field.title}</span>
    </button>
  );

  if (!calcs.length) return <div class="chart-legend">{entries.map(({ series }) => button(series))}</div>;
  return (
    <div class="chart-legend">
      <table>
        <thead>
          <tr>
            <td />
            {calcs.map((id) => (
              <th class="number">{reducerTitle(id).replace(" *", "")}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {entries.map(({ series, cells }) => (
            <tr>
              <td>{button(series)}</td>
              {cells.map((cell) => (
                <td class="number">
                  <data value={String(cell)}>{displayValue(cell, series.field).text}</data>
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

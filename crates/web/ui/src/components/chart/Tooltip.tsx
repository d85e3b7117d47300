// The values of a chart under the cursor.

import { formatNumber } from "../../format/number";
import { formatDateTime } from "../../format/time";
import type { ChartMarker, ChartPoint } from "./model";
import { axisOf, type PlotProps } from "./options";

/** `x` and `y` are relative to the window. */
export interface ChartCursor {
  x: number;
  y: number;
  index: number;
  value: number;
  point?: ChartPoint;
  /** Those near the cursor, whose labels may have had no room on the chart. */
  markers: ChartMarker[];
}

const MAX_ROWS = 10;
const OFFSET_PIXELS = 14;

export function Tooltip({ cursor, chart }: { cursor: ChartCursor; chart: PlotProps }) {
  const { x, y, index, point } = cursor;

  const time = point?.time ?? chart.times[index];
  if (time === undefined) return null;

  const rows = point
    ? [{ ...point, color: "var(--accent)", isRight: false, band: undefined }]
    : chart.series.flatMap(({ values, ...series }) =>
        typeof values[index] === "number" ? [{ ...series, value: values[index] }] : [],
      );
  const height = ({ band, value }: (typeof rows)[number]) => (band ? (band[0] + band[1]) / 2 : value);
  const distance = (value: number) => (chart.stacked ? -Math.abs(value) : Math.abs(value - cursor.value));
  const nearest = rows.toSorted((a, b) => distance(height(a)) - distance(height(b))).slice(0, MAX_ROWS);
  const position = {
    [x < innerWidth / 2 ? "left" : "right"]: `${Math.min(x, innerWidth - x) + OFFSET_PIXELS}px`,
    [y < innerHeight / 2 ? "top" : "bottom"]: `${Math.min(y, innerHeight - y) + OFFSET_PIXELS}px`,
  };

  return (
    <div class="chart-tooltip" role="status" style={position}>
      <strong>{formatDateTime(time)}</strong>
      {nearest
        .toSorted((a, b) => height(b) - height(a))
        .map(({ label, color, value, isRight, band }) => (
          <div>
            <i class="swatch" style={{ background: color }} />
            <span class="grow">{label}</span>
            <b>{band ? formatNumber(value) : axisOf(chart, isRight).format(value)}</b>
          </div>
        ))}
      {cursor.markers.map(({ label }) => (
        <p>│ {label}</p>
      ))}
      {rows.length > MAX_ROWS && <p class="muted">and {rows.length - MAX_ROWS} more</p>}
      {chart.onSelect === undefined && <p class="muted">Drag: zoom · Shift-drag: what changed?</p>}
      {chart.selectHint && <p class="muted">{chart.selectHint}</p>}
    </div>
  );
}

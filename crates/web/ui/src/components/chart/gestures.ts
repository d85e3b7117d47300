// Drawing a range on a chart. uPlot handles the mouse; keyboard and touch are added here.

import type uPlot from "uplot";
import { navigate, pageUrl, setParams } from "../../shell/router";
import { rangeParams } from "../../shell/timeRange";
import type { PlotProps } from "./options";

const KEY_STEPS = 60;
/** A shorter movement of a finger is a tap. */
const MIN_TOUCH_PIXELS = 16;

export function openSelection(plot: uPlot, { onSelect, changesQuery }: PlotProps, hasShiftKey = false): void {
  const { left, width } = plot.select;
  if (width === 0 || onSelect === null) return;
  const range = { start: plot.posToVal(left, "x"), end: plot.posToVal(left + width, "x") };
  select(plot, 0, 0);
  if (onSelect) onSelect(range, hasShiftKey);
  else if (hasShiftKey) navigate(pageUrl("changes", { ...rangeParams(range), query: changesQuery }));
  else setParams(rangeParams(range));
}

/** Arrows move the cursor, and with Shift they draw a range. Enter opens it. */
export function handleKey(event: KeyboardEvent, plot: uPlot, props: PlotProps): void {
  if (event.key === "Enter") return openSelection(plot, props, event.shiftKey);
  const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
  if (!direction || event.altKey || event.metaKey) return;
  event.preventDefault();

  const width = plot.over.clientWidth;
  const previous = plot.cursor.left! < 0 ? width : plot.cursor.left!;
  const left = clamp(plot, previous + direction * Math.ceil(width / KEY_STEPS));
  const drawn = plot.select;
  const otherEnd = previous > drawn.left ? previous - drawn.width : previous + drawn.width;
  plot.setCursor({ left, top: 0 });
  select(plot, event.shiftKey ? otherEnd : left, left);
}

/** The browser cancels the gesture if the finger scrolls the page instead. */
export function listenToTouch(plot: uPlot, onDrawn: () => void): void {
  let start = 0;
  const listen = (type: `pointer${"down" | "move" | "up" | "cancel"}`, action: (left: number) => void) =>
    plot.over.addEventListener(type, (event) => event.pointerType === "touch" && action(clamp(plot, event.offsetX)));
  listen("pointerdown", (left) => (start = left));
  listen("pointermove", (left) => select(plot, start, Math.abs(left - start) < MIN_TOUCH_PIXELS ? start : left));
  listen("pointerup", onDrawn);
  listen("pointercancel", () => select(plot, 0, 0));
}

function clamp(plot: uPlot, left: number): number {
  return Math.min(Math.max(left, 0), plot.over.clientWidth);
}

function select(plot: uPlot, from: number, to: number): void {
  plot.setSelect(
    { left: Math.min(from, to), width: Math.abs(to - from), top: 0, height: plot.over.clientHeight },
    false,
  );
}

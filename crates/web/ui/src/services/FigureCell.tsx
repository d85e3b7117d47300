// One figure of one day, as the page of figures writes it.

import type { PeriodFigures } from "../api/types";
import { FIGURE_COLUMNS, UNKNOWN } from "../figures/wording";

interface FigureCellProps {
  column: "Requests" | "Failed" | "Delivered" | "Availability";
  day: PeriodFigures;
}

export function FigureCell({ column, day }: FigureCellProps) {
  const text = FIGURE_COLUMNS[column](day);
  return <td class={text === UNKNOWN ? "number muted" : "number"}>{text}</td>;
}

// One figure in a table.

import type { PeriodFigures } from "../api/types";
import { FIGURE_COLUMNS, UNKNOWN } from "./wording";

export function NumberCell({ text }: { text: string }) {
  return <td class={text === UNKNOWN ? "number muted" : "number"}>{text}</td>;
}

export function FigureCell({ column, figures }: { column: keyof typeof FIGURE_COLUMNS; figures: PeriodFigures }) {
  return <NumberCell text={FIGURE_COLUMNS[column](figures)} />;
}

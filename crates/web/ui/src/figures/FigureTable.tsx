// Figures by application or by day.

import type { ComponentChildren } from "preact";
import type { PeriodFigures } from "../api/types";
import { formatPercent } from "../format/number";
import { FIGURE_COLUMNS, UNKNOWN } from "./wording";

const COLUMNS = { ...FIGURE_COLUMNS, "Time with data": ({ coverage }: PeriodFigures) => formatPercent(coverage) };

interface FigureTableProps {
  by: string;
  noteTitle: string;
  rows: { heading: ComponentChildren; figures?: PeriodFigures; note: ComponentChildren }[];
}

export function FigureTable({ by, noteTitle, rows }: FigureTableProps) {
  return (
    <section class="card scroll" aria-label={`By ${by.toLowerCase()}`} tabIndex={0}>
      <table class="truncate">
        <thead>
          <tr>
            <th>{by}</th>
            {Object.keys(COLUMNS).map((title) => (
              <th class="number">{title}</th>
            ))}
            <th>{noteTitle}</th>
          </tr>
        </thead>
        <tbody>
          {rows.map(({ heading, figures, note }) => (
            <tr>
              <td>{heading}</td>
              {Object.values(COLUMNS).map((format) => {
                const text = figures ? format(figures) : UNKNOWN;
                return <td class={text === UNKNOWN ? "number muted" : "number"}>{text}</td>;
              })}
              <td>{note}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

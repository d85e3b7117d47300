// Figures by application or by day.

import type { ComponentChildren } from "preact";
import type { PeriodFigures, ResourceFigures } from "../api/types";
import { formatPercent } from "../format/number";
import { NumberCell } from "./FigureCell";
import { FIGURE_COLUMNS, RESOURCE_COLUMNS, UNKNOWN } from "./wording";

const COLUMNS = { ...FIGURE_COLUMNS, "Time with data": ({ coverage }: PeriodFigures) => formatPercent(coverage) };

interface FigureTableProps {
  by: string;
  noteTitle: string;
  rows: { heading: ComponentChildren; figures?: PeriodFigures; resources?: ResourceFigures; note: ComponentChildren }[];
}

export function FigureTable({ by, noteTitle, rows }: FigureTableProps) {
  const resourceColumns = rows.some(({ resources }) => resources) ? Object.entries(RESOURCE_COLUMNS) : [];
  return (
    <section class="card scroll" aria-label={`By ${by.toLowerCase()}`} tabIndex={0}>
      <table class="truncate">
        <thead>
          <tr>
            <th>{by}</th>
            {[...Object.entries(COLUMNS), ...resourceColumns].map(([title]) => (
              <th class="number">{title}</th>
            ))}
            <th>{noteTitle}</th>
          </tr>
        </thead>
        <tbody>
          {rows.map(({ heading, figures, resources, note }) => (
            <tr>
              <td>{heading}</td>
              {Object.values(COLUMNS).map((format) => (
                <NumberCell text={figures ? format(figures) : UNKNOWN} />
              ))}
              {resourceColumns.map(([, format]) => (
                <NumberCell text={format(resources)} />
              ))}
              <td>{note}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

// Tables of services show each figure for yesterday and for today.

import type { PeriodFigures, ResourceFigures } from "../api/types";
import { FigureCell, NumberCell } from "../figures/FigureCell";
import { type FIGURE_COLUMNS, RESOURCE_COLUMNS } from "../figures/wording";

export const RESOURCE_TITLES = Object.keys(RESOURCE_COLUMNS);

interface RecentDays<Figures> {
  yesterday: Figures;
  today: Figures;
}

interface DayHeaderProps {
  /** The columns before the figures. */
  titles: string[];
  figures: string[];
  hasButtons?: boolean;
}

export function DayHeader({ titles, figures, hasButtons }: DayHeaderProps) {
  return (
    <thead class="services-days">
      <tr>
        {titles.map((title) => (
          <th rowSpan={2}>{title}</th>
        ))}
        {figures.map((title) => (
          <th scope="colgroup" colSpan={2}>
            {title}
          </th>
        ))}
        {hasButtons && <td rowSpan={2} />}
      </tr>
      <tr>
        {figures.map(() => (
          <>
            <th class="number">yesterday</th>
            <th class="number">today</th>
          </>
        ))}
      </tr>
    </thead>
  );
}

export function DayCells({ column, days }: { column: keyof typeof FIGURE_COLUMNS; days: RecentDays<PeriodFigures> }) {
  return (
    <>
      <FigureCell column={column} figures={days.yesterday} />
      <FigureCell column={column} figures={days.today} />
    </>
  );
}

/** In the order of `RESOURCE_TITLES`. */
export function ResourceCells({ days }: { days?: RecentDays<ResourceFigures> | null }) {
  return (
    <>
      {Object.values(RESOURCE_COLUMNS).map((format) => (
        <>
          <NumberCell text={format(days?.yesterday)} />
          <NumberCell text={format(days?.today)} />
        </>
      ))}
    </>
  );
}

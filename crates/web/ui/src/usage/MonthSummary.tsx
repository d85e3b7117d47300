// This month so far, and where it is heading.

import type { DailyUsage, UsagePrices } from "../api/types";
import { plural } from "../format/number";
import { projectMonth } from "./projection";
import { measuresFor } from "./totals";

/** `rows` must begin at `firstNeededDay`. */
export function MonthSummary({ rows, prices, today }: { rows: DailyUsage[]; prices: UsagePrices; today: string }) {
  const { cost, bytes, samples } = measuresFor(prices);
  const measures = [cost, bytes, samples].filter(Boolean);
  const figures = measures.map((measure) => ({ ...measure, ...projectMonth(rows, measure, today) }));
  const { basisDays } = figures[0];
  const month = new Date(today).toLocaleString("en", { month: "long", timeZone: "UTC" });

  return (
    <section class="card usage-month" aria-label="This month">
      {figures.map(({ title, format, soFar, projected }) => (
        <div key={title}>
          <p class="muted">
            {title}, {month} so far
          </p>
          <strong>{format(soFar, prices.currency)}</strong>
          {projected !== null && <p>{describeEstimate(format(projected, prices.currency))} by its end</p>}
        </div>
      ))}
      <p class="muted small">
        {basisDays > 0
          ? `The projection continues the mean of the last ${plural(basisDays, "whole day")}.`
          : "A projection follows after the first whole day."}
      </p>
    </section>
  );
}

function describeEstimate(text: string): string {
  return text.startsWith("<") ? text : `about ${text.replace(/\.00 /, " ")}`;
}

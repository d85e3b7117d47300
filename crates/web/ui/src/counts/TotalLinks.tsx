// Links to the samples of an exact rule.

import type { Labels } from "../api/types";
import { formatLabels } from "../format/labels";
import { pageUrl } from "../shell/router";

const CHARTED_INTERVALS = 48;

/** `interval` is in seconds. */
export function TotalLinks({ name, labels, interval }: { name: string; labels?: Labels; interval: number }) {
  const selector = formatLabels({ ...labels, __name__: name });
  const step = interval % 3600 === 0 ? `${interval / 3600}h` : `${interval}s`;
  // A sample lies at the end of its interval. The offset draws it over the interval, and includes the open one.
  const totals = (range: string) => `sum_over_time(${selector}[${range}] offset -${step})`;
  const range = { from: `now-${CHARTED_INTERVALS * interval}s`, to: null };
  return (
    <p class="row">
      <a class="button" href={pageUrl("metrics", { ...range, query: `sort_desc(${totals("30d")})`, view: "table" })}>
        Totals of 30 days
      </a>
      <a class="button" href={pageUrl("metrics", { ...range, query: totals(step), step, stacked: 1 })}>
        Chart
      </a>
    </p>
  );
}

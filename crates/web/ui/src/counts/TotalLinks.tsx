// Links to the samples of an exact rule.

import type { Labels } from "../api/types";
import { formatLabels } from "../format/labels";
import { pageUrl } from "../shell/router";

const CHARTED_INTERVALS = 48;

interface KeptMetric {
  name: string;
  labels?: Labels;
  /** In seconds. */
  interval: number;
}

const stepOf = (interval: number) => (interval % 3600 === 0 ? `${interval / 3600}h` : `${interval}s`);

/** A sample lies at the end of its interval. The offset draws it over the interval, and includes the open one. */
export const totalsQuery = ({ name, labels, interval }: KeptMetric, range = "30d") =>
  `sum_over_time(${formatLabels({ ...labels, __name__: name })}[${range}] offset -${stepOf(interval)})`;

export function TotalLinks(metric: KeptMetric) {
  const { interval } = metric;
  const step = stepOf(interval);
  const range = { from: `now-${CHARTED_INTERVALS * interval}s`, to: null };
  return (
    <p class="row">
      <a
        class="button"
        href={pageUrl("metrics", { ...range, query: `sort_desc(${totalsQuery(metric)})`, view: "table" })}
      >
        Totals of 30 days
      </a>
      <a class="button" href={pageUrl("metrics", { ...range, query: totalsQuery(metric, step), step, stacked: 1 })}>
        Chart
      </a>
    </p>
  );
}

// Label sets as text.

import type { Labels } from "../api/types";

/** `up{job="node"}`, which is also a valid selector. */
export function formatLabels({ __name__: metric = "", ...labels }: Labels): string {
  const quote = (name: string) => (/^[a-z_:][\w:]*$/i.test(name) ? name : JSON.stringify(name));
  const pairs = Object.entries(labels).map(([name, value]) => `${quote(name)}=${JSON.stringify(value)}`);
  if (metric && quote(metric) !== metric) return `{${[quote(metric), ...pairs].join(", ")}}`;
  return metric && pairs.length === 0 ? metric : `${metric}{${pairs.join(", ")}}`;
}

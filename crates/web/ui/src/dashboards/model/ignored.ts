// The parts of a Grafana dashboard that change what it shows there, and that Ouro does not apply.

import { parseTime } from "../../format/time";
import type { DashboardJson, PanelJson } from "./grafana";

/** `$name`, `${name}` or `[[name]]`. `$1` refers to a group of a regular expression, and `${__field…}` to the data. */
const VARIABLE = /\$\{?(?!__)[a-z_]|\[\[\w+\]\]/i;

export function ignoredOfDashboard({ time, timezone, refresh, annotations, links }: DashboardJson): string[] {
  const ignored = [];
  if ([time?.from, time?.to].some((text) => text && parseTime(String(text), Date.now() / 1000) === null)) {
    ignored.push(`time range “${time?.from} to ${time?.to}”`);
  }
  if (timezone && timezone !== "browser") ignored.push(`time zone “${timezone}”`);
  if (refresh) ignored.push("refresh interval");
  if (Array.isArray(annotations?.list) && annotations.list.some((one) => one?.enable && !one.builtIn)) {
    ignored.push("annotations");
  }
  if (links?.length) ignored.push("links of the dashboard");
  return ignored;
}

export function ignoredVariables({ transformations, fieldConfig }: PanelJson): string[] {
  const matchers = fieldConfig?.overrides?.map(({ matcher }) => matcher);
  return Object.entries({ transformations, overrides: matchers })
    .filter(([, json]) => VARIABLE.test(JSON.stringify(json ?? [])))
    .map(([part]) => `variables in ${part}`);
}

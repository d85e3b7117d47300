// The links that a dashboard's author has given a panel.

import type { Interval } from "../../api/types";
import { ALL, interpolateText, interpolateUrl, URL_TIME_RANGE, type VariableScope } from "../variables/interpolate";
import type { PanelJson } from "./grafana";

/** A link to a page of the web, or to a dashboard with the parameters of its page. */
export type PanelLink = { title: string } & ({ url: string } | { params: URLSearchParams });

const DASHBOARD_PATH = /^\/?d\/([\w-]*)[^?#]*\??([^#]*)/;

/** Links that need a clicked value, such as `${__field.name}`, are left out. So are other pages of Grafana. */
export function listLinks(panel: PanelJson, scope: VariableScope, range: Interval): PanelLink[] {
  const saved = [panel.links, panel.fieldConfig?.defaults?.links].flatMap((list) => (Array.isArray(list) ? list : []));
  return saved.flatMap((link): PanelLink[] => {
    const template = String(link.url ?? "");
    // Another dashboard opens with the page's range, which may be relative, and knows Grafana's value for "All".
    const url = DASHBOARD_PATH.test(template)
      ? interpolateUrl(template.replace(URL_TIME_RANGE, ""), scope, range, ALL)
      : interpolateUrl(template, scope, range);
    if (/\$\{?__/.test(url)) return [];

    const title = interpolateText(link.title, scope) || url;
    if (/^(https?:\/\/|mailto:)/i.test(url)) return [{ title, url }];
    const [, id, query] = DASHBOARD_PATH.exec(url) ?? [];
    if (!id) return [];
    const kept = [...new URLSearchParams(query)].filter(([name]) => /^(var-.+|from|to)$/.test(name));
    return [{ title, params: new URLSearchParams([["id", id], ...kept]) }];
  });
}

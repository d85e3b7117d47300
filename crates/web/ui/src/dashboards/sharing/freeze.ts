// Makes what a public link stores: queries without variables, and only the JSON that draws their results.

import type { Interval, PublicQuery } from "../../api/types";
import { planPanel, syntaxOf, type PanelQuery } from "../data/plan";
import type { DashboardJson, PanelJson, TargetJson } from "../model/grafana";
import type { PlacedPanel, PlacedSection } from "../model/layout";
import { withoutHtml } from "../panels/Markdown";
import { viewOf } from "../panels/views";

export const MAX_LINK_QUERIES = 500;

export interface FrozenDashboard {
  dashboard: DashboardJson;
  queries: PublicQuery[];
  /** The titles of panels that a public page cannot show. */
  omitted: string[];
  /** The titles of panels that return log lines. They are only included `withLines`. */
  linePanels: string[];
}

/** The `expr` of a frozen target stands for the query with this index. */
const placeholderOf = (index: number) => `Query ${index + 1}`;

/** Puts the queries back in place of their placeholders. A series without labels or legend is named after its query. */
export function thawDashboard(dashboard: unknown, queries: PublicQuery[]): DashboardJson {
  const texts = new Map(queries.map(({ query }, index) => [placeholderOf(index), query]));
  return JSON.parse(JSON.stringify(dashboard), (key, value) => (key === "expr" ? (texts.get(value) ?? value) : value));
}

/** Returns the index of a thawed query. Its step can differ if another release planned it. */
export function findQuery(queries: PublicQuery[], { language, query, step }: PublicQuery): number {
  const isSame = (own: PublicQuery) => own.language === language && own.query === query && !own.step === !step;
  const exact = queries.findIndex((own) => isSame(own) && own.step === step);
  return exact >= 0 ? exact : queries.findIndex(isSame);
}

export function freezeDashboard(sections: PlacedSection[], range: Interval, withLines: boolean): FrozenDashboard {
  const queries: PublicQuery[] = [];
  const omitted: string[] = [];
  const linePanels: string[] = [];

  function freezeTarget({ language, query, step, aligned, refId, legendFormat, format }: PanelQuery): TargetJson {
    const known = queries.findIndex(
      (other) => other.query === query && other.step === step && other.language === language,
    );
    const index = known >= 0 ? known : queries.push({ language, query, step, aligned }) - 1;
    // A panel that needs the newest value may share its query with a graph.
    if (!aligned) delete queries[index].aligned;
    const expr = placeholderOf(index);
    const timing = step === null ? { instant: true } : { interval: `${step}s` };
    return { refId, expr, legendFormat, format, datasource: language === "logql" ? "loki" : undefined, ...timing };
  }

  function freezePanel(panel: PlacedPanel, top: number): PanelJson[] {
    const { type, title, gridPos } = panel;
    const plan = planPanel(panel, range);
    // The server runs all queries of a link over one range.
    if (type !== "text" && (!viewOf(type) || plan.rangeLabel || plan.ignored.length)) {
      omitted.push(title || type);
      return [];
    }
    if (plan.queries.some(returnsLines)) {
      linePanels.push(title || type);
      if (!withLines) return [];
    }
    return [
      { ...drawnParts(panel), targets: plan.queries.map(freezeTarget), gridPos: { ...gridPos, y: top + gridPos.y } },
    ];
  }

  let bottom = 0;
  const panels = sections.flatMap(({ title, isCollapsed, panels: placed }): PanelJson[] => {
    const y = bottom;
    bottom += 1 + Math.max(0, ...placed.map(({ gridPos }) => gridPos.y + gridPos.h));
    const frozen = placed.flatMap((panel) => freezePanel(panel, y + 1));
    if (title === undefined || !frozen.length) return frozen;
    return [{ type: "row", title, collapsed: isCollapsed, gridPos: { y }, panels: frozen }];
  });
  return { dashboard: { panels }, queries, omitted, linePanels };
}

/** Every metric query of LogQL has a range in brackets, or no selector. */
export function returnsLines({ language, query }: PublicQuery): boolean {
  const syntax = syntaxOf(query);
  return language === "logql" && syntax.includes("{") && !syntax.includes("[");
}

function drawnParts(panel: PanelJson): PanelJson {
  const { type, title, maxDataPoints, fieldConfig, transformations, options: { content, ...options } = {} } = panel;
  const heading = { type, title, description: withoutHtml(panel.description) };
  if (type === "text") return { ...heading, options: { content: withoutHtml(content) } };
  return withoutLinks({ ...heading, maxDataPoints, fieldConfig, options, transformations });
}

/** Data links and actions name internal addresses, and the page does not use them. */
function withoutLinks(panel: PanelJson): PanelJson {
  const isLink = (key: unknown) => key === "links" || key === "dataLinks" || key === "actions";
  return JSON.parse(JSON.stringify(panel), (key, value) => {
    if (isLink(key)) return undefined;
    return Array.isArray(value) ? value.filter((item) => !isLink(item?.id)) : value;
  });
}

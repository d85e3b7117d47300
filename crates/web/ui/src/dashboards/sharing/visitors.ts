// Adapts a shared dashboard to visitors, who do not know Ouro. It is applied on display, so it covers all links.

import type { Interval, PublicQuery } from "../../api/types";
import { loadPanel, type QueryRunner } from "../data/load";
import { planPanel } from "../data/plan";
import { compact, type PlacedPanel, type PlacedSection } from "../model/layout";
import { SHIPPED } from "../shipped/all";
import { GUIDE_START } from "../shipped/build";

/** Further panels load when they come into sight, and slower ones do not delay the page. Both stay if empty. */
const MAX_CHECKED_PANELS = 40;
const MAX_CHECK_MS = 5000;

const SHIPPED_PANELS = Object.values(SHIPPED).flatMap(({ panels = [] }) => panels);
const ADVICE = new Set(SHIPPED_PANELS.flatMap((panel) => [panel.description, panel.fieldConfig?.defaults?.noValue]));

/** The title of a shipped dashboard does not say whose it is. A title that somebody chose stays. */
export function nameApplication(title: string, queries: PublicQuery[]): string {
  if (!Object.values(SHIPPED).some((json) => json.title === title)) return title;
  const matches = queries.flatMap(({ query }) => [...query.matchAll(/\bservice(?:_name)?="([^"\\]+)"/g)]);
  const names = [...new Set(matches.map(([, name]) => name))];
  return names.length === 1 ? `${title}: ${names[0]}` : title;
}

/** Removes the texts of the shipped dashboards, which tell insiders what to do. An author's own texts stay. */
export function withoutAdvice(sections: PlacedSection[]): PlacedSection[] {
  const kept = removePanels(sections, ({ options }) => Boolean(options?.content?.startsWith(GUIDE_START)));
  return kept.map((section) => ({ ...section, panels: section.panels.map(clearAdvice) }));
}

function clearAdvice(panel: PlacedPanel): PlacedPanel {
  const defaults = { ...panel.fieldConfig?.defaults };
  if (ADVICE.has(defaults.noValue)) delete defaults.noValue;
  const description = ADVICE.has(panel.description) ? "" : panel.description;
  return { ...panel, description, fieldConfig: { ...panel.fieldConfig, defaults } };
}

/** A panel stays if its query fails, or if its author says what no data means. */
export async function withoutEmptyPanels(
  sections: PlacedSection[],
  range: Interval,
  run: QueryRunner,
  signal: AbortSignal,
): Promise<PlacedSection[]> {
  const empty = new Set<PlacedPanel>();
  async function check(panel: PlacedPanel) {
    const { frames, errors } = await loadPanel(planPanel(panel, range), run, signal);
    if (frames.length === 0 && errors.length === 0) empty.add(panel);
  }

  const open = sections.flatMap(({ isCollapsed, panels }) => (isCollapsed ? [] : panels));
  const candidates = open.filter(({ type, fieldConfig }) => type !== "text" && !fieldConfig?.defaults?.noValue);
  const checks = Promise.allSettled(candidates.slice(0, MAX_CHECKED_PANELS).map(check));
  await Promise.race([checks, new Promise((resolve) => setTimeout(resolve, MAX_CHECK_MS))]);
  return removePanels(sections, (panel) => empty.has(panel));
}

function removePanels(sections: PlacedSection[], isRemoved: (panel: PlacedPanel) => boolean): PlacedSection[] {
  return sections.flatMap((section) => {
    const kept = section.panels.filter((panel) => !isRemoved(panel));
    if (kept.length === 0) return [];
    return { ...section, panels: compact(kept.map((panel) => widenPanel(panel, section.panels, kept))) };
  });
}

/** The panels of a line share the room of their removed neighbours. */
function widenPanel(panel: PlacedPanel, all: PlacedPanel[], kept: PlacedPanel[]): PlacedPanel {
  const line = all.filter(({ gridPos }) => gridPos.y === panel.gridPos.y);
  const remaining = line.filter((other) => kept.includes(other));
  if (remaining.length === line.length) return panel;

  const left = Math.min(...line.map(({ gridPos }) => gridPos.x));
  const right = Math.max(...line.map(({ gridPos }) => gridPos.x + gridPos.w));
  const w = Math.floor((right - left) / remaining.length);
  return { ...panel, gridPos: { ...panel.gridPos, x: left + w * remaining.indexOf(panel), w } };
}

// Repeats rows and panels for the values of variables, and closes the gaps between panels.

import { interpolateText, type VariableScope } from "../variables/interpolate";
import { GRID_COLUMNS, type GridPosition } from "./grafana";
import type { Panel, Section } from "./normalize";
import { clamp } from "./scalars";

export interface PlacedPanel extends Panel {
  key: string;
  title: string;
  scope: VariableScope;
}

export interface PlacedSection {
  key: string;
  /** `undefined` for the panels above the first row. */
  title?: string;
  isCollapsed: boolean;
  panels: PlacedPanel[];
}

/** While a dashboard is being edited, each row and panel appears exactly once. */
export function layOut(sections: Section[], variables: VariableScope, isEditing = false): PlacedSection[] {
  const maxCopies = isEditing ? 1 : Infinity;
  return sections.flatMap(({ row, panels }, index) => {
    if (!isEditing && variables.get(row?.requiredVariable ?? "")?.options.length === 0) return [];
    return repeatScope(variables, row?.repeat, maxCopies).map((scope, copy) => {
      return {
        key: sectionKey(index, copy),
        title: row && interpolateText(row.title || "Row", scope),
        isCollapsed: Boolean(row?.collapsed),
        panels: compact(panels.flatMap((panel) => repeatPanel(panel, scope, keyOf(panel, panels), maxCopies))),
      };
    });
  });
}

export const sectionKey = (index: number, copy: number) => `${index}.${copy}`;

/** Stays the same when the panel moves, unless its ID is missing or used twice. */
function keyOf(panel: Panel, siblings: Panel[]): string {
  return `${panel.id}.${siblings.filter(({ id }) => id === panel.id).indexOf(panel)}`;
}

function repeatScope(scope: VariableScope, name: string | undefined, maxCopies: number): VariableScope[] {
  const variable = scope.get(name ?? "");
  if (!variable?.options.length) return [scope];
  const options = variable.options.slice(0, maxCopies);
  return options.map((option) => new Map(scope).set(name!, { options: [option], isList: variable.isList }));
}

function repeatPanel(panel: Panel, variables: VariableScope, key: string, maxCopies: number): PlacedPanel[] {
  const scopes = repeatScope(variables, panel.repeat, maxCopies);
  const isHorizontal = scopes.length > 1 && panel.repeatDirection !== "v";
  const perRow = clamp(panel.maxPerRow || 4, 1, Math.min(scopes.length, GRID_COLUMNS));
  const w = Math.floor(GRID_COLUMNS / perRow);
  return scopes.map((scope, copy) => ({
    ...panel,
    scope,
    key: `${key}.${copy}`,
    title: interpolateText(panel.title, scope),
    description: interpolateText(panel.description, scope),
    options: { ...panel.options, content: interpolateText(panel.options?.content, scope) },
    gridPos: isHorizontal ? { ...panel.gridPos, w, x: (copy % perRow) * w } : panel.gridPos,
  }));
}

/** Puts each panel directly below the earlier ones in its columns. */
export function compact<P extends { gridPos: GridPosition }>(panels: P[]): P[] {
  const bottoms = Array.from({ length: GRID_COLUMNS }, () => 0);
  return panels.map((panel) => {
    const { x, w, h } = panel.gridPos;
    const y = Math.max(...bottoms.slice(x, x + w));
    bottoms.fill(y + h, x, x + w);
    return { ...panel, gridPos: { ...panel.gridPos, y } };
  });
}

export const gridArea = ({ x, y, w, h }: GridPosition) => `${y + 1} / ${x + 1} / span ${h} / span ${w}`;

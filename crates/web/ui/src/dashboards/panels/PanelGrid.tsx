// The rows of a dashboard, with their panels.

import "./panels.css";
import { useContext } from "preact/hooks";
import type { Interval } from "../../api/types";
import { plural } from "../../format/number";
import type { PlacedPanel, PlacedSection } from "../model/layout";
import { PanelCard } from "./PanelCard";
import { PanelHostContext } from "./props";

interface PanelGridProps {
  sections: PlacedSection[];
  range: Interval;
  /** The keys of the rows that the reader opened or closed. */
  toggled: string[];
  onToggle: (toggled: string[]) => void;
  /** The name of the panel that fills the screen. */
  viewed: string | null;
  onView: (name: string | null) => void;
}

export function PanelGrid({ sections, range, toggled, onToggle, viewed, onView }: PanelGridProps) {
  const { tools } = useContext(PanelHostContext);
  const names = namePanels(sections);
  const alone = tools ? undefined : [...names.keys()].find((panel) => names.get(panel) === viewed);

  function card(panel: PlacedPanel) {
    const isOn = panel === alone;
    // A text without a title has no room for the button.
    const hasButton = isOn || (!tools && (panel.title || panel.type !== "text"));
    const fullScreen = { isOn, onToggle: () => onView(isOn ? null : names.get(panel)!) };
    return <PanelCard key={panel.key} panel={panel} range={range} fullScreen={hasButton ? fullScreen : undefined} />;
  }

  return sections.map(({ key, title, isCollapsed, panels }, index) => {
    if (alone && !panels.includes(alone)) return null;
    const isToggled = toggled.includes(key);
    const isOpen = title === undefined || isCollapsed === isToggled;
    const toggle = () => onToggle(isToggled ? toggled.filter((other) => other !== key) : [...toggled, key]);
    return (
      <section key={key} class="dash-section">
        {title !== undefined && !alone && (
          <div class="dash-row">
            <h2>
              <button type="button" class="quiet" aria-expanded={isOpen} onClick={toggle}>
                <span class="truncate">{title}</span>
                {!isOpen && <small class="muted">{plural(panels.length, "panel")}</small>}
              </button>
            </h2>
            {tools?.ofRow(index)}
          </div>
        )}
        <div class={alone ? "dash-full-screen" : "dash-grid"}>
          {panels.filter((panel) => (alone ? panel === alone : isOpen)).map(card)}
        </div>
      </section>
    );
  });
}

/** A panel's name is its ID, as in Grafana's links. The copies of a repeated panel are `ID-2`, `ID-3` and so on. */
function namePanels(sections: PlacedSection[]): Map<PlacedPanel, string> {
  const names = new Map<PlacedPanel, string>();
  const counts = new Map<number | undefined, number>();
  for (const panel of sections.flatMap(({ panels }) => panels)) {
    const count = (counts.get(panel.id) ?? 0) + 1;
    counts.set(panel.id, count);
    names.set(panel, count > 1 ? `${panel.id}-${count}` : String(panel.id));
  }
  return names;
}

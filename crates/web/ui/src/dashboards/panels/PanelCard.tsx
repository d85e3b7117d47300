// The frame of a panel: its place on the grid, its title and its buttons.

import { useContext, useErrorBoundary, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { AlertButton } from "../../alerts/AlertButton";
import type { Interval } from "../../api/types";
import { ErrorNotice } from "../../components/Status";
import { planPanel, type PanelPlan } from "../data/plan";
import { DialogButton } from "../DialogButton";
import { gridArea, type PlacedPanel } from "../model/layout";
import { FullScreenButton, type FullScreenControl } from "./FullScreenButton";
import { Markdown } from "./Markdown";
import { PanelBody } from "./PanelBody";
import { PanelLinks } from "./PanelLinks";
import { PanelHostContext } from "./props";
import { changesUrl } from "./useRangeSelection";

interface PanelCardProps {
  panel: PlacedPanel;
  range: Interval;
  fullScreen?: FullScreenControl;
}

export function PanelCard({ panel, range, fullScreen }: PanelCardProps) {
  const { tools, isPublic, isPreview, onEdit } = useContext(PanelHostContext);
  const [error, retry] = useErrorBoundary();
  const plan = useMemo(() => planPanel(panel, range), [panel, range]);
  const [ref, seen] = useLastSeen({ panel, plan, range });
  const { w, h } = panel.gridPos;
  const hasLinks = !isPublic && (plan.queries.length > 0 || Boolean(panel.links?.length));
  const hasDetails = !isPreview && (panel.description || onEdit || hasLinks);
  // A change in the editor may have mended the panel.
  useLayoutEffect(() => error && retry(), [panel]);
  return (
    <article
      ref={ref}
      class={w < 4 && !fullScreen?.isOn ? "card dash-panel dash-narrow" : "card dash-panel"}
      aria-label={panel.title || undefined}
      data-type={panel.type}
      data-id={panel.id}
      style={{ "--area": gridArea(panel.gridPos), "--rows": h }}
    >
      <header>
        {panel.title && (
          <h3 class="truncate" title={panel.title}>
            {panel.title}
          </h3>
        )}
        {plan.rangeLabel && <span class="badge truncate">{plan.rangeLabel}</span>}
        {fullScreen && <FullScreenButton {...fullScreen} />}
        {tools ? tools.ofPanel(panel) : hasDetails && <Details panel={panel} plan={plan} />}
      </header>
      {error ? (
        <ErrorNotice error={new Error(`Cannot draw this panel: ${error.message}`)} onRetry={retry} />
      ) : (
        seen && <PanelBody {...seen} />
      )}
    </article>
  );
}

/** Returns `value` as it was when the element was last in or near the window, so that hidden panels load nothing. */
function useLastSeen<T>(value: T) {
  const ref = useRef<HTMLElement>(null);
  const seen = useRef<T | null>(null);
  const [isInSight, setIsInSight] = useState(false);
  useLayoutEffect(() => {
    const update = (entries: IntersectionObserverEntry[]) => setIsInSight(entries.at(-1)!.isIntersecting);
    const observer = new IntersectionObserver(update, { rootMargin: "200px" });
    observer.observe(ref.current!);
    return () => observer.disconnect();
  }, []);
  if (isInSight) seen.current = value;
  return [ref, seen.current] as const;
}

function Details({ panel, plan }: { panel: PlacedPanel; plan: PanelPlan }) {
  const host = useContext(PanelHostContext);
  const { isPublic, onEdit } = host;
  return (
    <DialogButton
      class="quiet small"
      label={panel.description ? "?" : "⋯"}
      aria-label="About this panel"
      title={panel.title || "Panel"}
    >
      {() => (
        <>
          {panel.description && <Markdown text={panel.description} />}
          <div class="row">
            {onEdit && (
              <button type="button" onClick={() => onEdit(panel.id!)}>
                Edit the panel
              </button>
            )}
            <PanelLinks panel={panel} plan={plan} />
            {!isPublic && plan.queries.length > 0 && <a href={changesUrl(host, plan, plan.range)}>What changed?</a>}
          </div>
          {!isPublic &&
            plan.queries.map(({ query, alertQuery, language }) => (
              <div class="row dash-panel-query">
                <pre class="code-block">{query}</pre>
                <AlertButton query={alertQuery} language={language} name={panel.title} />
              </div>
            ))}
        </>
      )}
    </DialogButton>
  );
}

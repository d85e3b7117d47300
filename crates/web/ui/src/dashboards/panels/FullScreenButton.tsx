// Shows one panel alone, and returns to its place among the others.

import { useLayoutEffect, useRef } from "preact/hooks";

export interface FullScreenControl {
  isOn: boolean;
  onToggle: () => void;
}

const OUTWARD_CORNERS = "M1 4V1h3M8 1h3v3M11 8v3H8M4 11H1V8";

export function FullScreenButton({ isOn, onToggle }: FullScreenControl) {
  const ref = useRef<HTMLButtonElement>(null);
  useLayoutEffect(() => {
    if (!isOn) return undefined;
    const leave = (event: KeyboardEvent) =>
      event.key === "Escape" && !document.querySelector("dialog[open], :popover-open") && onToggle();
    scrollTo(0, 0);
    addEventListener("keydown", leave);
    return () => {
      removeEventListener("keydown", leave);
      requestAnimationFrame(() => ref.current?.closest("article")!.scrollIntoView({ block: "center" }));
    };
  }, [isOn]);

  const label = isOn ? "Show all panels" : "Full screen";
  return (
    <button
      ref={ref}
      type="button"
      class={isOn ? "small dash-enlarge" : "quiet small dash-enlarge"}
      aria-label={label}
      title={label}
      onClick={onToggle}
    >
      {isOn ? (
        label
      ) : (
        <svg width="12" height="12" fill="none" stroke="currentColor" stroke-width="1.4" aria-hidden="true">
          <path d={OUTWARD_CORNERS} />
        </svg>
      )}
    </button>
  );
}

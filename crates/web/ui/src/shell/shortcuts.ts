// The keys that work on every page, and a paste outside of fields.

import { useLayoutEffect } from "preact/hooks";
import { openSearch, SEARCH_FIELD_ID } from "./logSearch";

/** A longer text was hardly copied in order to search for it. */
const MAX_PASTED_CHARACTERS = 500;

/** The query editor is in a shadow root, so the event's `target` would be its host. */
function isInField(event: Event): boolean {
  const [target] = event.composedPath();
  if (!(target instanceof HTMLElement)) return false;
  return target.isContentEditable || target.matches("textarea, input:not([type=checkbox], [type=radio])");
}

/** Leaving the page could lose what was entered in a dialog. */
const isTaken = (event: Event) => event.defaultPrevented || document.querySelector("dialog[open]") !== null;

/** Goes to the search field of the page, or else to the palette. */
export function focusSearch(openPalette: () => void): void {
  const field = document.querySelector<HTMLInputElement>(`#${SEARCH_FIELD_ID}`);
  if (!field) return openPalette();
  field.focus();
  field.select();
}

export function useShortcuts(openPalette: () => void): void {
  function onKeyDown(event: KeyboardEvent) {
    const hasCommandKey = event.ctrlKey || event.metaKey;
    const wantsPalette = hasCommandKey && event.key === "k" && !event.altKey;
    const wantsSearch = !hasCommandKey && event.key === "/" && !isInField(event);
    if ((!wantsPalette && !wantsSearch) || isTaken(event)) return;
    event.preventDefault();
    if (wantsPalette) openPalette();
    else focusSearch(openPalette);
  }

  function onPaste(event: ClipboardEvent) {
    const text = event.clipboardData?.getData("text/plain").trim() ?? "";
    if (!text || text.length > MAX_PASTED_CHARACTERS || isInField(event) || isTaken(event)) return;
    event.preventDefault();
    openSearch(text);
  }

  useLayoutEffect(() => {
    const listening = new AbortController();
    addEventListener("keydown", onKeyDown, { signal: listening.signal });
    addEventListener("paste", onPaste, { signal: listening.signal });
    return () => listening.abort();
  }, []);
}

// Asks before unsaved edits are lost by a link, the back button, a reload or closing the tab.

import { useLayoutEffect } from "preact/hooks";
import { leaveGuards, route } from "../../shell/router";

export const confirmDiscard = () => confirm("Discard your unsaved changes?");

/** `hasChanges` is called when the reader is about to leave. The parameters `keys` say what is being edited. */
export function useLeaveWarning(hasChanges: () => boolean, keys: string[]): void {
  useLayoutEffect(() => {
    const warn = (event: Event) => hasChanges() && event.preventDefault();
    const mayOpen = (target: URL) => isSameEditor(target, keys) || !hasChanges() || confirmDiscard();
    addEventListener("beforeunload", warn);
    leaveGuards.add(mayOpen);
    return () => {
      removeEventListener("beforeunload", warn);
      leaveGuards.delete(mayOpen);
    };
  });
}

function isSameEditor({ pathname, searchParams }: URL, keys: string[]): boolean {
  const { page, params } = route.value;
  return pathname.endsWith(`/${page}`) && keys.every((name) => searchParams.get(name) === params.get(name));
}

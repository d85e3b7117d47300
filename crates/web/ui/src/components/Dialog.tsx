// A modal dialog, open for as long as it is rendered.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { isRepeatedClick } from "./doubleClick";

interface DialogProps {
  title: string;
  onClose: () => void;
  isWide?: boolean;
  /** Asks before it closes. */
  hasUnsavedChanges?: boolean;
  children: ComponentChildren;
}

export function Dialog({ title, onClose, isWide, hasUnsavedChanges, children }: DialogProps) {
  const ref = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = ref.current!;
    dialog.showModal();
    // Closing returns the focus to the element that had it before.
    return () => dialog.close();
  }, []);

  function close() {
    if (!hasUnsavedChanges || confirm("Discard your changes?")) onClose();
  }

  // Browsers let a page prevent only the first of several `cancel` events, but every key.
  function guardEscape(event: KeyboardEvent) {
    if (event.key !== "Escape" || !hasUnsavedChanges || event.defaultPrevented) return;
    event.preventDefault();
    close();
  }

  // A double click on the button that opens it ends on the backdrop.
  function closeOnBackdrop(event: MouseEvent) {
    if (event.target === ref.current && isOutside(event, ref.current!) && !isRepeatedClick(event)) close();
  }

  return (
    <dialog
      ref={ref}
      class={isWide ? "wide" : undefined}
      aria-label={title}
      onCancel={(event) => event.target === ref.current && onClose()}
      onKeyDown={guardEscape}
      onMouseDown={closeOnBackdrop}
    >
      <div class="stack">
        <h2>{title}</h2>
        {children}
        <button type="button" class="quiet dialog-close" aria-label="Close" onClick={close}>
          ×
        </button>
      </div>
    </dialog>
  );
}

/** The scroll bar of a dialog has the same target as its backdrop. */
function isOutside({ clientX, clientY }: MouseEvent, dialog: Element): boolean {
  const { left, right, top, bottom } = dialog.getBoundingClientRect();
  return clientX < left || clientX > right || clientY < top || clientY > bottom;
}

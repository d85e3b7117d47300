// Dialogs that change something. The page owns them, because a refresh can remove the row whose button opened one.

import { type ComponentChildren, createContext } from "preact";
import { useContext, useState } from "preact/hooks";
import { Dialog } from "../components/Dialog";
import { useSession } from "../shell/session";
import { refresh } from "../shell/timeRange";

interface DialogContent {
  title: string;
  isWide?: boolean;
  /** `onDone` closes the dialog and refreshes the page. */
  children: (onDone: () => void) => ComponentChildren;
}

const OpenDialog = createContext<(content: DialogContent) => void>(() => {});

export function ManageDialogHost({ children }: { children: ComponentChildren }) {
  const [content, setContent] = useState<DialogContent | null>(null);
  // A slow request must not close a dialog that was opened after its own.
  const close = () => setContent((current) => (current === content ? null : current));
  return (
    <OpenDialog.Provider value={setContent}>
      {children}
      {content && <ManageDialog {...content} onClose={close} />}
    </OpenDialog.Provider>
  );
}

function ManageDialog({ children, ...dialog }: DialogContent & { onClose: () => void }) {
  const [isEdited, setIsEdited] = useState(false);
  function finish() {
    dialog.onClose();
    refresh();
  }
  return (
    <Dialog {...dialog} hasUnsavedChanges={isEdited}>
      <div class="stack" onInput={() => setIsEdited(true)}>
        {children(finish)}
      </div>
    </Dialog>
  );
}

/** Renders nothing without the right `manage`. */
export function ManageButton({
  label,
  class: className,
  ...content
}: DialogContent & { label: string; class?: string }) {
  const open = useContext(OpenDialog);
  if (!useSession().canManage) return null;
  return (
    <button type="button" class={className} aria-haspopup="dialog" onClick={() => open(content)}>
      {label}
    </button>
  );
}

// Dialogs that change something. Each has a root of its own, because a refresh can remove the row or tile that opened it.

import "./alerts.css";
import { type ComponentChildren, render } from "preact";
import { useMemo, useState } from "preact/hooks";
import { Dialog } from "../components/Dialog";
import { route } from "../shell/router";
import { useSession } from "../shell/session";
import { refresh } from "../shell/timeRange";

interface DialogContent {
  title: string;
  isWide?: boolean;
  /** `onDone` closes the dialog and refreshes the page. */
  children: (onDone: () => void) => ComponentChildren;
}

/** Some dialogs open only after a request, during which their button can be clicked again. */
const openTitles = new Set<string>();

/** The dialog closes when the page or the tenant changes. */
export function openManageDialog(content: DialogContent): void {
  if (openTitles.has(content.title)) return;
  openTitles.add(content.title);
  const root = document.body.appendChild(document.createElement("div"));
  const { page, params } = route.value;
  const unsubscribe = route.subscribe((next) => {
    if (next.page !== page || next.params.get("tenant") !== params.get("tenant")) close();
  });
  function close() {
    openTitles.delete(content.title);
    unsubscribe();
    render(null, root);
    root.remove();
  }
  render(<ManageDialog {...content} onClose={close} />, root);
}

function ManageDialog({ children, ...dialog }: DialogContent & { onClose: () => void }) {
  const [isEdited, setIsEdited] = useState(false);
  function finish() {
    dialog.onClose();
    refresh();
  }
  // A list or a box sends `input` before `change`. Rendering it in between would put its old value back.
  const content = useMemo(() => children(finish), []);
  return (
    <Dialog {...dialog} hasUnsavedChanges={isEdited}>
      <div class="stack" onInput={() => setIsEdited(true)}>
        {content}
      </div>
    </Dialog>
  );
}

type ButtonProps = DialogContent & { label: string; class?: string };

/** Renders nothing without the right `manage`. */
export const ManageButton = (props: ButtonProps) => (useSession().canManage ? <EditButton {...props} /> : null);

/** Renders nothing without the right `edit`. */
export function EditButton({ label, class: className, ...content }: ButtonProps) {
  if (!useSession().canEdit) return null;
  return (
    <button type="button" class={className} aria-haspopup="dialog" onClick={() => openManageDialog(content)}>
      {label}
    </button>
  );
}

// Buttons that make an alert of a query or an application. The form's code loads on the first click.

import { useSession } from "../shell/session";
import type { AlertedApplication } from "./form/applicationAlerts";
import type { AlertedQuery } from "./form/draft";

const loadDialogs = () => import("./form/dialogs");

/** Takes log queries too, whose lines it counts. Renders nothing without a query or without the right `edit`. */
export function AlertButton({ class: className, ...alerted }: AlertedQuery & { class?: string }) {
  if (!useSession().canEdit || !alerted.query.trim()) return null;
  const open = async () => (await loadDialogs()).openQueryAlert(alerted);
  return (
    <button type="button" class={className} aria-haspopup="dialog" onClick={open}>
      Alert on this
    </button>
  );
}

export function ApplicationAlertButton(props: AlertedApplication & { class?: string }) {
  const { class: className = "quiet small", ...application } = props;
  if (!useSession().canEdit) return null;
  const open = async () => (await loadDialogs()).openApplicationAlert(application);
  return (
    <button type="button" class={className} aria-haspopup="dialog" onClick={open}>
      Custom alert
    </button>
  );
}

// Saves the alerts of the form. Each is a rule group of its own, so that saving one never touches another.

import { nullIfMissing, serverUrl } from "../../api/http";
import type { RulerGroupState } from "../../api/types";
import { deleteGroup, readGroup, saveGroup } from "../groupStorage";
import { routeByLabel } from "../notifications/config";
import { ruleId } from "../rules";
import { type AlertDraft, withOutline } from "./draft";
import { formatGroup } from "./group";

const NAMESPACE = { source: "mimir", file: "alerts" } as const;

export interface StoredAlert {
  name: string;
  yaml: string;
}

export const mayBeFromForm = ({ source, file, rules }: RulerGroupState) =>
  source === NAMESPACE.source && file === NAMESPACE.file && rules.length === 1;

export const ruleIdOf = (name: string) => ruleId({ ...NAMESPACE, name }, 0);

const readAlert = (name: string) => readGroup({ ...NAMESPACE, name }).catch(nullIfMissing);

export async function saveAlert(draft: AlertDraft, tenant: string, edited?: StoredAlert): Promise<void> {
  const name = draft.name.trim();
  if (edited && (await readAlert(edited.name)) !== edited.yaml)
    throw new Error("Someone else has changed or deleted this alert. Close the form and open it again.");
  if (name !== edited?.name && (await readAlert(name)) !== null)
    throw new Error(`There is already an alert “${name}”. Choose another name, or edit that one on the Alerts page.`);
  const yaml = formatGroup(await withOutline(draft), { server: serverUrl("").replace(/\/$/, ""), tenant });
  if (draft.receiver) await routeByLabel(draft.receiver);
  await saveGroup(NAMESPACE, yaml, name);
  if (edited && edited.name !== name) await deleteGroup({ ...NAMESPACE, name: edited.name });
}

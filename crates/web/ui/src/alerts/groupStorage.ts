// Rule groups in the configuration APIs of Mimir and Loki, which have separate namespaces.

import { nullIfMissing, request } from "../api/http";
import type { RulerGroupState } from "../api/types";
import { unquote } from "../logs/query";

type Namespace = Pick<RulerGroupState, "source" | "file">;
type GroupAddress = Pick<RulerGroupState, "source" | "file" | "name">;

export const isEditable = ({ source }: RulerGroupState) => source === "mimir" || source === "loki";

function pathOf({ source, file }: Namespace, ...name: string[]): string {
  const api = source === "loki" ? "loki/api/v1/rules" : "prometheus/config/v1/rules";
  const segments = [file, ...name];
  // A browser resolves these even if they are escaped, so deleting such a group would delete its namespace.
  if (segments.some((segment) => /^\.\.?$/.test(segment))) throw new Error("A name cannot be “.” or “..” here.");
  return [api, ...segments.map(encodeURIComponent)].join("/");
}

export async function readGroup(group: GroupAddress, signal?: AbortSignal): Promise<string> {
  return (await request(pathOf(group, group.name), { signal })).text();
}

export const deleteGroup = (group: GroupAddress) => request(pathOf(group, group.name), { method: "DELETE" });

/** The API replaces any group of the same name. This refuses to, unless that is the group being edited. */
export async function saveGroup(namespace: Namespace, yaml: string, editedName?: string): Promise<void> {
  const name = groupName(yaml);
  if (name && name !== editedName && (await request(pathOf(namespace, name)).catch(nullIfMissing)))
    throw new Error(
      `The namespace ${namespace.file} already has a group ${name}. Choose another name, or edit that group.`,
    );
  await request(pathOf(namespace), { method: "POST", body: new Blob([yaml], { type: "application/yaml" }) });
}

/** Returns "" unless `name:` begins a line. */
export function groupName(yaml: string): string {
  const [, scalar = ""] = /^name: +(".*?"|'.*?'|.*?)(?: +#.*| *)$/m.exec(yaml) ?? [];
  return scalar.startsWith("'") ? scalar.slice(1, -1).replaceAll("''", "'") : unquote(scalar) || scalar;
}

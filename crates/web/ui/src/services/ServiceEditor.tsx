// The dialog that adds, renames or changes a service.

import { useState } from "preact/hooks";
import type { ListedService, ServiceDeclaration } from "../api/types";
import { ActionForm } from "../components/ActionForm";
import { Dialog } from "../components/Dialog";
import { FileBadge } from "../projects/FileBadge";
import { useSession } from "../shell/session";
import { changeServices, renameService } from "./api";
import { ProbeFields } from "./ProbeFields";
import { RequestFields } from "./RequestFields";
import { ResourceFields } from "./ResourceFields";
import { RenameNotice } from "./ServiceUses";

export interface ServiceDraft {
  name: string;
  /** A new service has none. */
  savedName?: string;
  declaration: ServiceDeclaration;
}

interface ServiceEditorProps {
  draft: ServiceDraft;
  services: ListedService[];
  onSaved: () => void;
  onClose: () => void;
}

const isEmpty = ({ requests, probe, resources }: ServiceDeclaration) => !requests && !probe && !resources;

export function ServiceEditor({ draft, services, onSaved, onClose }: ServiceEditorProps) {
  const { tenant } = useSession();
  const { savedName } = draft;
  const [typedName, setTypedName] = useState(draft.name);
  const [declaration, setDeclaration] = useState(draft.declaration);
  const change = (fields: ServiceDeclaration) => setDeclaration({ ...declaration, ...fields });
  const name = typedName.trim();
  const isRenamed = savedName !== undefined && name !== savedName;
  const formerOwner = services.find((other) => other.name !== savedName && other.former_names?.includes(name));
  const isChanged = name !== draft.name || declaration !== draft.declaration;

  async function save() {
    if (name !== savedName && services.some((other) => other.name === name)) {
      throw new Error(`There is a service ${name} already. Choose another name, or change that service.`);
    }
    if (isEmpty(declaration)) throw new Error("Choose a source of requests, a probe, or namespaces or hosts.");
    await changeServices(tenant, { [savedName ?? name]: declaration });
    if (isRenamed) await renameService(tenant, savedName, name, declaration);
  }

  return (
    <Dialog
      title={savedName === undefined ? `New service of ${tenant}` : `Change ${savedName}`}
      isWide
      hasUnsavedChanges={isChanged}
      onClose={onClose}
    >
      <ActionForm class="stack services-editor" label="Save service" action={save} onDone={onSaved}>
        {savedName !== undefined && <FileBadge kind="services" id={savedName} />}
        <label class="field services-name">
          Name
          <input
            required
            pattern=".*\S.*"
            maxLength={256}
            autocomplete="off"
            value={typedName}
            onInput={(event) => setTypedName(event.currentTarget.value)}
          />
        </label>
        {isRenamed && (declaration.requests || declaration.probe) && <RenameNotice name={savedName} />}
        {formerOwner && (
          <p class="notice warning">
            {formerOwner.name} had this name before. Entries that were put on status pages then will show this service
            instead.
          </p>
        )}
        <RequestFields
          choice={declaration.requests}
          services={services}
          onChange={(requests) => change({ requests })}
        />
        <ProbeFields choice={declaration.probe} onChange={(probe) => change({ probe })} />
        <ResourceFields
          choice={declaration.resources}
          startsOpen={isEmpty(draft.declaration)}
          onChange={(resources) => change({ resources })}
        />
      </ActionForm>
    </Dialog>
  );
}

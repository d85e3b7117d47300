// The dialog that adds, renames or changes a service.

import { useState } from "preact/hooks";
import type { ListedService, ServiceDeclaration } from "../api/types";
import { ActionForm } from "../components/ActionForm";
import { Dialog } from "../components/Dialog";
import { useSession } from "../shell/session";
import { changeServices } from "./api";
import { ProbeFields } from "./ProbeFields";
import { RequestFields } from "./RequestFields";
import { ResourceFields } from "./ResourceFields";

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
  const isChanged = name !== draft.name || declaration !== draft.declaration;

  function save() {
    if (name !== savedName && services.some((other) => other.name === name)) {
      throw new Error(`There is a service ${name} already. Choose another name, or change that service.`);
    }
    if (isEmpty(declaration)) throw new Error("Choose a source of requests, a probe, or namespaces or hosts.");
    return changeServices(tenant, { ...(isRenamed && { [savedName]: null }), [name]: declaration });
  }

  return (
    <Dialog
      title={savedName === undefined ? `New service of ${tenant}` : `Change ${savedName}`}
      isWide
      hasUnsavedChanges={isChanged}
      onClose={onClose}
    >
      <ActionForm class="stack services-editor" label="Save service" action={save} onDone={onSaved}>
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
        {isRenamed && (
          <p class="notice warning">
            Status pages and objectives find a service by its name. Those with {savedName} need the new one.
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

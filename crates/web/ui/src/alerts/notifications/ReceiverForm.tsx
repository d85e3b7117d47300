// Adds, edits and deletes the tenant's own receivers.

import { useState } from "preact/hooks";
import type { StoredConfig, TenantConfig } from "../../api/types";
import { useData } from "../../api/useData";
import { ActionForm } from "../../components/ActionForm";
import { Loaded, Warnings } from "../../components/Status";
import { ManageButton } from "../ManageDialog";
import {
  destinationsOf,
  findReceiver,
  kindsOf,
  readConfig,
  REWRITE_WARNING,
  rewriteLoses,
  updateConfig,
  withDestinations,
  withoutReceiver,
  withReceiver,
} from "./config";
import { DeletionConsequences } from "./DeletionConsequences";
import { Checkbox, DestinationFields } from "./DestinationFields";
import { newDestination } from "./destinations";
import { TestButton } from "./TestButton";

export function AddReceiverButton(props: { class?: string; onSaved?: (name: string) => void }) {
  return (
    <ManageButton class={props.class} label="Add receiver" title="New receiver">
      {(onDone) => (
        <ReceiverLoader
          onSaved={(name) => {
            onDone();
            props.onSaved?.(name);
          }}
        />
      )}
    </ManageButton>
  );
}

export function ReceiverButtons({ name, stored }: { name: string; stored: StoredConfig }) {
  const remove = () => updateConfig((config) => withoutReceiver(checkUnchanged(config, stored, name), name));
  return (
    <>
      <ManageButton class="small" label="Edit" title={`Edit the receiver ${name}`}>
        {(onDone) => <ReceiverLoader edited={name} onSaved={onDone} />}
      </ManageButton>
      <ManageButton class="small" label="Delete" title={`Delete the receiver ${name}?`}>
        {(onDone) => (
          <ActionForm label="Delete" action={remove} onDone={onDone}>
            <DeletionConsequences name={name} config={stored.config!} />
            {rewriteLoses(stored) && <Warnings warnings={[REWRITE_WARNING]} />}
          </ActionForm>
        )}
      </ManageButton>
    </>
  );
}

/** What others have saved meanwhile is kept, unless it concerns this receiver. */
function checkUnchanged(config: TenantConfig | null, opened: StoredConfig, name: string): TenantConfig {
  const describe = (version: TenantConfig | null) =>
    JSON.stringify([findReceiver(version, name), version?.route.receiver === name]);
  if (config && describe(config) === describe(opened.config)) return config;
  throw new Error(`Someone else has changed or deleted ${name}. Close the form and open it again.`);
}

interface ReceiverFormProps {
  /** The name of an existing receiver. */
  edited?: string;
  onSaved: (name: string) => void;
}

function ReceiverLoader(props: ReceiverFormProps) {
  const state = useData((signal) => readConfig(signal), []);
  return <Loaded state={state}>{(stored) => <ReceiverForm {...props} stored={stored} />}</Loaded>;
}

function ReceiverForm(props: ReceiverFormProps & { stored: StoredConfig }) {
  const { edited, stored, onSaved } = props;
  const existing = edited === undefined ? undefined : findReceiver(stored.config, edited);
  const otherKinds = existing ? kindsOf(withDestinations(existing, [])) : [];
  const initial = existing && kindsOf(existing).length > 0 ? destinationsOf(existing) : [newDestination("slack")];
  const [typedName, setTypedName] = useState(edited ?? "");
  const [destinations, setDestinations] = useState(initial);
  const wasDefault = stored.config ? stored.config.route.receiver === edited : true;
  const [isDefault, setIsDefault] = useState(wasDefault);
  const name = edited ?? typedName.trim();
  const receiver = withDestinations({ ...existing, name }, destinations);
  const canRemove = destinations.length + otherKinds.length > 1;

  function change(config: TenantConfig | null): TenantConfig {
    if (edited !== undefined) return withReceiver(checkUnchanged(config, stored, name), receiver, isDefault);
    if (findReceiver(config, name)) throw new Error(`There is already a receiver ${name}. Choose another name.`);
    // Someone else's first receiver stays the default.
    const hasNewDefault = !stored.config && config !== null;
    return withReceiver(config, receiver, isDefault && !hasNewDefault);
  }

  return (
    <ActionForm label="Save receiver" action={() => updateConfig(change)} onDone={() => onSaved(name)}>
      <Warnings warnings={rewriteLoses(stored) ? [REWRITE_WARNING] : []} />
      {edited === undefined && (
        <label class="field">
          Name
          <input
            required
            pattern=".*\S.*"
            maxLength={60}
            autocomplete="off"
            placeholder="Web team"
            value={typedName}
            onInput={(event) => setTypedName(event.currentTarget.value)}
          />
        </label>
      )}
      {destinations.map((destination, index) => (
        <DestinationFields
          destination={destination}
          defaults={stored.config?.global ?? {}}
          onChange={(changed) => setDestinations((list) => list.with(index, changed))}
          onRemove={canRemove ? () => setDestinations(destinations.toSpliced(index, 1)) : undefined}
        />
      ))}
      {otherKinds.length > 0 && (
        <p class="muted small">It also notifies through {otherKinds.join(", ")}. To change that, use “Edit as YAML”.</p>
      )}
      <div class="row">
        <button type="button" onClick={() => setDestinations([...destinations, newDestination("email")])}>
          Add destination
        </button>
        {/* A change clears the outcome of the last test. */}
        <TestButton
          key={JSON.stringify(destinations)}
          request={() => ({ receiver: name, config: withReceiver(stored.config, receiver, isDefault) })}
        />
      </div>
      <Checkbox
        label="Default receiver: gets the alerts that name no other"
        isChecked={isDefault}
        onChange={setIsDefault}
      />
      {!isDefault && wasDefault && <Warnings warnings={["The tenant will have no default receiver."]} />}
      <p class="muted small">Everyone who manages this tenant can read these addresses and secrets.</p>
    </ActionForm>
  );
}

// A form whose action runs once at a time, and which shows why it failed.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { isRepeatedClick } from "./doubleClick";
import { ErrorNotice } from "./Status";

interface ActionFormProps {
  /** Of the button. */
  label: string;
  /** Gets the values of the controls by their names. */
  action: (values: Record<string, string>) => unknown;
  onDone?: () => void;
  class?: string;
  children: ComponentChildren;
}

export function ActionForm({ label, action, onDone, class: className = "stack", children }: ActionFormProps) {
  const [state, setState] = useState<Error | "busy" | null>(null);

  async function submit(event: Event & { currentTarget: HTMLFormElement }) {
    event.preventDefault();
    // A dialog can be inside the form of a query.
    event.stopPropagation();
    if (state === "busy") return;
    setState("busy");
    try {
      await action(Object.fromEntries(new FormData(event.currentTarget)) as Record<string, string>);
      setState(null);
      onDone?.();
    } catch (error) {
      setState(error as Error);
    }
  }

  return (
    <form class={className} aria-busy={state === "busy"} onSubmit={submit}>
      {children}
      {state instanceof Error && <ErrorNotice error={state} />}
      <div>
        <button class="primary" onClick={(event) => isRepeatedClick(event) && event.preventDefault()}>
          {label}
        </button>
      </div>
    </form>
  );
}

export function TitleField({ label = "Title", name = "title", initial = "" }) {
  return (
    <label class="field">
      {label}
      <input name={name} defaultValue={initial} required pattern=".*\S.*" maxLength={200} autocomplete="off" />
    </label>
  );
}

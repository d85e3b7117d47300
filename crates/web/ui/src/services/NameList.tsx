// The names that a source has had. They are typed, because a former one is no candidate any more.

import { useState } from "preact/hooks";

interface NameListProps {
  /** What a name belongs to. */
  noun: string;
  names: string[];
  onChange: (names: string[]) => void;
}

export function NameList({ noun, names, onChange }: NameListProps) {
  const [typed, setTyped] = useState("");

  function add() {
    const name = typed.trim();
    if (name && !names.includes(name)) onChange([...names, name]);
    setTyped("");
  }

  function addOnEnter(event: KeyboardEvent) {
    if (event.key !== "Enter") return;
    event.preventDefault();
    add();
  }

  // A name that is only typed must not be lost when the form is saved.
  const requireAdding = (input: HTMLInputElement | null) =>
    input?.setCustomValidity(typed.trim() ? "Press Add, or clear this field." : "");

  return (
    <div>
      <div class="row">
        {names.map((name) => (
          <span key={name} class="badge services-chip">
            {name}
            {names.length > 1 && (
              <button
                type="button"
                class="quiet small"
                aria-label={`Remove ${name}`}
                onClick={() => onChange(names.filter((other) => other !== name))}
              >
                ×
              </button>
            )}
          </span>
        ))}
        <input
          ref={requireAdding}
          aria-label={`Further ${noun}`}
          placeholder={`Further ${noun}`}
          maxLength={256}
          autocomplete="off"
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
          onKeyDown={addOnEnter}
        />
        <button type="button" aria-label={`Add the ${noun}`} onClick={add}>
          Add
        </button>
      </div>
      <p class="muted small services-hint">
        After a rename, list both the old and the new {noun}. The service then keeps its history.
      </p>
    </div>
  );
}

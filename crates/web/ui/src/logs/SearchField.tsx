// The field in which people type words instead of LogQL. It shows the search of the current query.

import { useLayoutEffect, useRef } from "preact/hooks";
import { SEARCH_FIELD_ID } from "../shell/logSearch";
import { isSameSearch } from "./search";

export function SearchField({ value, onSearch }: { value: string; onSearch: (typed: string) => void }) {
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    // What was typed stays as it is for as long as it means the same.
    if (!isSameSearch(field.current!.value, value)) field.current!.value = value;
  }, [value]);

  function submit(event: Event) {
    event.preventDefault();
    onSearch(field.current!.value);
  }

  /** The field's own × sends a plain event. Deleting by key does not search, because new words may follow. */
  function searchIfCleared(event: Event) {
    if (value && !field.current!.value && !(event instanceof InputEvent)) onSearch("");
  }

  return (
    <form class="log-search" role="search" onSubmit={submit}>
      <input
        ref={field}
        id={SEARCH_FIELD_ID}
        type="search"
        aria-label="Search lines"
        aria-keyshortcuts="/"
        placeholder={'Search: words, "a phrase", -without, status>=500, app=cart, an id'}
        spellcheck={false}
        autocapitalize="off"
        autocomplete="off"
        onInput={searchIfCleared}
      />
      <kbd aria-hidden="true">/</kbd>
    </form>
  );
}

// The field in which people type words instead of LogQL. It shows the search of the current query, and beside it
// whether that is for whole words.

import { useLayoutEffect, useRef } from "preact/hooks";
import { SEARCH_FIELD_ID } from "../shell/logSearch";
import { isSameSearch } from "./search";

interface SearchFieldProps {
  value: string;
  isWholeWords: boolean;
  onSearch: (typed: string, isWholeWords: boolean) => void;
  /** Gets the words whenever they change, for buttons that must not take the search that ran before. */
  onType: (typed: string) => void;
}

export function SearchField({ value, isWholeWords, onSearch, onType }: SearchFieldProps) {
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    // What was typed stays as it is for as long as it means the same.
    if (!isSameSearch(field.current!.value, value)) field.current!.value = value;
    onType(field.current!.value);
  }, [value]);

  function submit(event: Event) {
    event.preventDefault();
    onSearch(field.current!.value, isWholeWords);
  }

  /** The field's own × sends a plain event. Deleting by key does not search, because new words may follow. */
  function handleInput(event: Event) {
    onType(field.current!.value);
    if (value && !field.current!.value && !(event instanceof InputEvent)) onSearch("", isWholeWords);
  }

  return (
    <>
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
          onInput={handleInput}
        />
        <kbd aria-hidden="true">/</kbd>
      </form>
      <button
        type="button"
        aria-pressed={isWholeWords}
        title="No letter or digit may touch either end of a word or phrase"
        onClick={() => onSearch(field.current!.value, !isWholeWords)}
      >
        Whole words
      </button>
    </>
  );
}

// Whether the index can answer a search, or the server must read every line. The rules are those of "What the index
// finds" in docs/reference/query-languages.md.

import type { SearchTerm } from "./groupedSearch";
import type { LogQuery } from "./query";
import { findSearch, parseSearch, WILDCARD } from "./search";

const INDEXED_TEXTS = [
  // A token with both its ends.
  /[^\p{L}\p{N}][\p{L}\p{N}]+[^\p{L}\p{N}]/u,
  /\p{L}{5}/u,
  /[\da-f]{16}/i,
];

function isIndexed(text: string, isWholeWords: boolean): boolean {
  const parts = (isWholeWords ? ` ${text} ` : text).split(WILDCARD);
  return parts.some((part) => INDEXED_TEXTS.some((pattern) => pattern.test(part)));
}

const usesIndex = ({ texts, isExcluded }: SearchTerm, isWholeWords: boolean) =>
  !isExcluded && texts.every((text) => isIndexed(text, isWholeWords));

/** Returns `null` if there is no search, or if the index may answer it or another filter of the query. */
export function findFullScan(query: LogQuery): { isFixedByWholeWords: boolean } | null {
  const search = findSearch(query);
  if (!search || query.stages.some((stage) => stage.is_filter && !search.stages.includes(stage))) return null;

  const terms = parseSearch(search.typed);
  if (terms.some((term) => term.isFilter || usesIndex(term, search.isWholeWords ?? false))) return null;
  return { isFixedByWholeWords: terms.some((term) => usesIndex(term, true)) };
}

// What a search that finds nothing may have meant: a filter that is spelled otherwise, or a part of a text with `=`.

import type { LogQuery } from "./query";
import { findSearch, formatSearch, parseSearch, withSearch } from "./search";

const SPELLINGS: [RegExp, string][] = [
  [/[‘’]/g, "'"],
  [/[“”„]/g, '"'],
  [/(?<=\w) ?==? ?(?=\w)/g, "="],
  [/(?<=\w) ?([<>]=?|!=) ?(?=\w)/g, "$1"],
  [/(?<=^|\s)(-?[a-z][\w.]*):(?=\w)/gi, "$1="],
  [/\b(status|level|method) (?=\w)/gi, "$1="],
  [/(?<=^|\s)(-?)(?:(?:status_)?code=|(?=[1-5]xx\b))/gi, "$1status="],
  [/(?<=^|\s)(-?)(?:level=|severity=)?(error|warn|info|debug)(?:s|ings?)?(?=\s|$)/gi, "$1level=$2"],
];

/** Returns `null` if the search has no other meaning. */
export function rewordSearch(query: LogQuery): { query: LogQuery; label: string } | null {
  const typed = findSearch(query)?.typed ?? "";
  const respelled = SPELLINGS.reduce((text, [pattern, replacement]) => text.replace(pattern, replacement), typed);
  const asText = formatSearch(parseSearch(typed).map(({ texts, isExcluded }) => ({ texts, isExcluded })));
  const label = [respelled, asText].find((text) => text !== typed);
  return label ? { query: withSearch(query, label), label } : null;
}

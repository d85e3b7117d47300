// What a search that finds nothing may have meant: a filter that is spelled otherwise, or a part of a text with `=`.

import type { LogQuery } from "./query";
import { findSearch, formatSearch, parseSearch, searchedTerms, withSearch } from "./search";

const SPELLINGS: [RegExp, string][] = [
  [/[‘’]/g, "'"],
  [/[“”„]/g, '"'],
  [/(?<=^|\s)(?:"NOT"|not) (?![-"]|OR\b)/g, "-"],
  [/(?<=^|\s)"\(([^\s"]+)\)"/g, "$1"],
  [/ (?:or|\|\|) /g, " OR "],
  [/ (?:and|&&) /g, " "],
  [/(?<=\w) ?==? ?(?=\w)/g, "="],
  [/(?<=\w) ?([<>]=?|!=) ?(?=\w)/g, "$1"],
  [/(?<=^|\s)(-?[a-z][\w.]*):(?=\w)/gi, "$1="],
  [/\b(status|level|method) (?=\w)/gi, "$1="],
  [/(?<=^|\s)(-?)(?:(?:status_)?code=|(?=[1-5]xx\b))/gi, "$1status="],
  [/(?<=^|\s)(-?)(?:level=|severity=)?(error|warn|info|debug)(?:s|ings?)?(?=\s|$)/gi, "$1level=$2"],
];

const IPV4_NETWORK = /(?:^|=)\d+(?:\.\d+){3}\/(\d+)$/;
const OPEN_GROUP = /(?:^|=)\([^)]*$/;

/** Returns `null` if the search has no other meaning. */
export function rewordSearch(query: LogQuery): { query: LogQuery; label: string } | null {
  const typed = findSearch(query)?.typed ?? "";
  const respelled = SPELLINGS.reduce((text, [pattern, replacement]) => text.replace(pattern, replacement), typed);
  const asText = formatSearch(parseSearch(typed).map(({ texts, isExcluded }) => ({ texts, isExcluded })));
  const label = [respelled, asText].find((text) => text !== typed);
  return label ? { query: withSearch(query, label), label } : null;
}

/** Tells that an operator is searched as text. Those that are common in lines are named only if nothing was found. */
export function operatorHint(query: LogQuery, isEmpty: boolean): string | null {
  const terms = parseSearch(findSearch(query)?.typed ?? "");
  const texts = terms.flatMap((term) => term.texts);
  if (isEmpty && texts.some((text) => Number(IPV4_NETWORK.exec(text)?.[1]) > 32)) {
    return "The number after the slash of an IPv4 network is at most 32.";
  }
  if (terms.some((term) => term.texts.length > 1 && term.texts.some((text) => OPEN_GROUP.test(text)))) {
    return "“(” is searched as text here. For alternatives, write (a OR b) or (status=200 OR status=404).";
  }

  // A phrase, or a stage that was written by hand.
  if (isEmpty)
    texts.push(
      ...searchedTerms(query.stages).flatMap((text) =>
        /[=<>]/.test(text) ? [] : (text.match(/\b(?:NOT|OR|AND)\b/) ?? []),
      ),
    );
  const operator = isEmpty ? /^\(*(NOT|OR|AND|&&|\|\|)(?:$|\()|^(\()/i : /^\(*(NOT|OR)(?:$|\()/;
  const found = texts.map((text) => operator.exec(text)).find(Boolean);
  if (!found) return null;
  return (
    `“${found[1] ?? found[2]}” is searched as text here. To exclude, write -word or NOT status=200. ` +
    "For alternatives, write (a OR b); none of them can be an exclusion."
  );
}

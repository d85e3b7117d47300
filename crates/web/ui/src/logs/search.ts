// Search as people type it, and the stages that it becomes: `| search`, and `| where` for each comparison of a field.
// With whole words, no letter or digit may touch either end of a text.

import type { StageOutline } from "../api/types";
import { parseGroups, type SearchTerm } from "./groupedSearch";
import { type LogQuery, quote, textsOf } from "./query";

/** Stands for any text, in searches and in the titles of patterns. */
export const WILDCARD = "<_>";

/** A phrase with `\"` in it, one whose closing quote may be missing at the end, a field with a quoted value, or a word. */
const TYPED_TERM =
  /(-?)(?:"((?:[^"\\]|\\[^"])*\\"(?:[^"\\]|\\.)*)(?=")|"([^"]*?)|[“”„]([^"“”]*))(?:["“”](?=\s|$)|$)|[\p{L}\p{N}_.@-]+!?="[^"]*"(?=\s|$)|\S+/gu;
/** Leaves out `a==b`, `a=>b`, `List<String>` and base64. */
const COMPARISON = /^(?:[\p{L}_@][\p{L}\p{N}_.@-]*(?:!?=[^=>]|(?<!-)[<>]=?-?\d)|level[<>]=?[a-z])/iu;
const NETWORK = /^(?:\d{1,3}(?:\.\d{1,3}){3}|[\da-f]{0,4}(?::[\da-f]{0,4}){2,7})\/\d{1,3}$/i;
const OPERATOR = /^(?:OR|AND|NOT)$|^\(/;
/** Leaves out `--flag`, `->` and the `-0700]` of an access line. */
const EXCLUDED_WORD = /^-(?!.*\]$)[^-<>]/;

const isCondition = (text: string) => COMPARISON.test(text) || NETWORK.test(text);

function readWord(word: string): SearchTerm {
  const isExcluded = EXCLUDED_WORD.test(word);
  // A title joins the message and the error of a JSON line with a colon that the line lacks.
  const text = word.slice(Number(isExcluded)).replace(/(?<=[^:,])[:,]$/, "");
  // The wildcard matches a star too, so pasted text still finds its line.
  const texts = [/^\*{2,}$/.test(text) ? text : text.replace(/\*+/g, WILDCARD)];
  return { texts, isExcluded, isFilter: isCondition(text) };
}

function readToken([typed, minus, escaped, straight, curly]: RegExpExecArray): SearchTerm & { typed: string } {
  const phrase = escaped?.replace(/\\(["\\])/g, "$1") ?? straight ?? curly;
  return { typed, ...(phrase === undefined ? readWord(typed) : { texts: [phrase], isExcluded: minus === "-" }) };
}

export const parseSearch = (typed: string) => parseGroups(typed, parseWords) ?? parseWords(typed);

/** Words match in any order, quotes make a phrase, `-word` excludes, and `OR` joins its neighbours. */
function parseWords(typed: string): SearchTerm[] {
  const tokens = [...typed.matchAll(TYPED_TERM)]
    .map(readToken)
    .filter(({ texts }) => texts[0].replaceAll(WILDCARD, "").trim());
  const terms: SearchTerm[] = [];
  for (let at = 0; at < tokens.length; at++) {
    const { typed: word, ...term } = tokens[at];
    const previous = terms.at(-1);
    const next = tokens.at(at + 1);
    if (word === "AND" && previous && next) continue;
    if (word === "OR" && previous?.isExcluded === false && next?.isExcluded === false) {
      previous.texts.push(...tokens[++at].texts);
      previous.isFilter ||= next.isFilter;
    } else terms.push(term);
  }
  return terms;
}

function termStage(kind: "search" | "where", terms: SearchTerm[], isWholeWords?: boolean): StageOutline {
  const written = terms.map(({ texts, isExcluded }) => (isExcluded ? "-" : "") + texts.map(quote).join(" or "));
  return {
    text: `| ${kind} ${isWholeWords ? "words " : ""}${written.join(" ")}`,
    kind,
    is_filter: true,
    is_whole_words: isWholeWords,
    terms: terms.map(({ texts, isExcluded }) => ({ texts, is_excluded: isExcluded })),
  };
}

function stagesOf(terms: SearchTerm[], isWholeWords?: boolean): StageOutline[] {
  const texts = terms.filter((term) => !term.isFilter);
  return [
    ...(texts.length > 0 ? [termStage("search", texts, isWholeWords)] : []),
    ...terms.filter((term) => term.isFilter).map((term) => termStage("where", [term])),
  ];
}

const sameTerms = (a: SearchTerm[], b: SearchTerm[]) => textsOf(stagesOf(a)).join() === textsOf(stagesOf(b)).join();

export const isSameSearch = (a: string, b: string) => sameTerms(parseSearch(a), parseSearch(b));

const toPhrase = (text: string) => `"${text.includes('"') ? text.replace(/["\\]/g, "\\$&") : text}"`;

function formatTerm({ texts, isExcluded, isFilter }: SearchTerm, allowsQuotes: boolean): string {
  const minus = isExcluded ? "-" : "";
  const isWord = (text: string) =>
    !OPERATOR.test(text) &&
    (allowsQuotes || (isFilter && isCondition(text)) || !/["“”„]/.test(text)) &&
    sameTerms(parseSearch(minus + text), [{ texts: [text], isExcluded, isFilter: isFilter && isCondition(text) }]);
  return texts.map((text) => minus + (isWord(text) ? text : toPhrase(text))).join(" OR ");
}

/** A word with a quote in it stays a word, unless that quote would make a phrase with another one. */
export function formatSearch(terms: SearchTerm[]): string {
  const [short, safe] = [true, false].map((allowsQuotes) =>
    terms.map((term) => formatTerm(term, allowsQuotes)).join(" "),
  );
  return sameTerms(parseSearch(short), terms) ? short : safe;
}

/** Returns no terms for other stages. */
function termsOfStage(stage: StageOutline): SearchTerm[] {
  return (stage.terms ?? []).map(({ texts, is_excluded }) => ({
    texts,
    isExcluded: is_excluded,
    isFilter: stage.kind === "where",
  }));
}

function fitsSearchField(stage: StageOutline): boolean {
  const terms = termsOfStage(stage);
  return terms.length > 0 && sameTerms(parseSearch(formatSearch(terms)), terms);
}

export interface FieldSearch {
  stages: StageOutline[];
  typed: string;
  /** Missing if the search only compares fields. */
  isWholeWords?: boolean;
}

/** The first stages that the search field can show without changing their meaning. */
export function findSearch(query: LogQuery): FieldSearch | undefined {
  const start = query.stages.findIndex(fitsSearchField);
  if (start < 0) return undefined;

  const first = query.stages[start];
  const stages = [first];
  for (const stage of query.stages.slice(start + 1)) {
    if (stage.kind === "search" || !fitsSearchField(stage)) break;
    stages.push(stage);
  }
  const isWholeWords = first.kind === "search" ? Boolean(first.is_whole_words) : undefined;
  return { stages, typed: formatSearch(stages.flatMap(termsOfStage)), isWholeWords };
}

/** Replaces the search of a query, or removes it if `typed` is empty. By default, whole words stay as they are. */
export function withSearch(query: LogQuery, typed: string, isWholeWords = findSearch(query)?.isWholeWords): LogQuery {
  const added = stagesOf(parseSearch(typed), isWholeWords);
  const { stages } = query;
  const old = findSearch(query)?.stages;
  if (old) return { ...query, stages: stages.toSpliced(stages.indexOf(old[0]), old.length, ...added) };
  // In front, it spares the other stages work. But it must see the lines as the list shows them.
  return {
    ...query,
    stages: stages.some((stage) => stage.replaces_lines) ? [...stages, ...added] : [...added, ...stages],
  };
}

/** The texts that search stages look for. */
export const searchedTerms = (stages: StageOutline[]) =>
  stages
    .flatMap(termsOfStage)
    .flatMap(({ texts, isExcluded }) => (isExcluded ? [] : texts.flatMap((text) => text.split(WILDCARD))));

/** The names of the fields that the search compares, as `| extract_fields` gives them. */
export const comparedFields = (stages: StageOutline[]) =>
  stages
    .flatMap(termsOfStage)
    .flatMap(({ texts, isFilter }) => (isFilter ? texts : []))
    .map((text) => text.split(/[!=<>]/)[0].replace(/[^\p{L}\p{N}]/gu, "_"));

// Search as people type it, and the stages that it becomes: `| search`, a line filter for each `OR`, and `| where`
// for each comparison of a field. With whole words, no letter or digit may touch either end of a text.

import type { StageOutline } from "../api/types";
import { parseGroups, type SearchTerm } from "./groupedSearch";
import { escapeRegex, type LogQuery, quote, textsOf } from "./query";

/** Stands for any text, in searches and in the titles of patterns. */
export const WILDCARD = "<_>";

/** A phrase, whose closing quote may be missing at the end, a field with a quoted value, or else a word. */
const TYPED_TERM = /(-?)(?:"([^"]*?)|[“”„]([^"“”]*))(?:["“”](?=\s|$)|$)|[\w.@-]+!?="[^"]*"(?=\s|$)|\S+/g;
/** Leaves out `a==b`, `a=>b`, `List<String>` and base64. */
const COMPARISON = /^(?:[a-z_@][\w.@-]*(?:!?=[^=>]|(?<!-)[<>]=?-?\d)|level[<>]=?[a-z])/i;
const NETWORK = /^(?:\d{1,3}(?:\.\d{1,3}){3}|[\da-f]{0,4}(?::[\da-f]{0,4}){2,7})\/\d{1,3}$/i;
const OPERATOR = /^(?:OR|AND|NOT)$|^\(/;
/** Leaves out `--flag`, `->` and the `-0700]` of an access line. */
const EXCLUDED_WORD = /^-(?!.*\]$)[^-<>]/;
const WORD_START = String.raw`(?:^|[^\pL\pN])`;
const WORD_END = String.raw`(?:$|[^\pL\pN])`;
const ANY_OF_PATTERN = new RegExp(
  String.raw`^\(\?i\)(${escapeRegex(WORD_START)})?\(\?:(.*?)\)(?:${escapeRegex(WORD_END)})?$`,
);

const isCondition = (text: string) => COMPARISON.test(text) || NETWORK.test(text);

function readWord(word: string): SearchTerm {
  const isExcluded = EXCLUDED_WORD.test(word);
  // A title joins the message and the error of a JSON line with a colon that the line lacks.
  const text = word.slice(Number(isExcluded)).replace(/(?<=[^:,])[:,]$/, "");
  // The wildcard matches a star too, so pasted text still finds its line.
  const texts = [/^\*{2,}$/.test(text) ? text : text.replace(/\*+/g, WILDCARD)];
  return { texts, isExcluded, isFilter: isCondition(text) };
}

function readToken([typed, minus, straight, curly]: RegExpExecArray): SearchTerm & { typed: string } {
  const phrase = straight ?? curly;
  return { typed, ...(phrase === undefined ? readWord(typed) : { texts: [phrase], isExcluded: minus === "-" }) };
}

const isAnyOf = ({ texts }: SearchTerm) => texts.length > 1;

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

function anyOfStage(texts: string[], isWholeWords?: boolean): StageOutline {
  const pattern = `(?:${texts.map(escapeRegex).join("|").replaceAll(WILDCARD, ".*")})`;
  const value = `(?i)${isWholeWords ? WORD_START + pattern + WORD_END : pattern}`;
  return { text: `|~ ${quote(value)}`, kind: "line_filter", is_filter: true, operator: "|~", value };
}

function stagesOf(terms: SearchTerm[], isWholeWords?: boolean): StageOutline[] {
  const single = terms.filter((term) => !term.isFilter && !isAnyOf(term));
  return [
    ...(single.length > 0 ? [termStage("search", single, isWholeWords)] : []),
    ...terms.filter((term) => !term.isFilter && isAnyOf(term)).map((term) => anyOfStage(term.texts, isWholeWords)),
    ...terms.filter((term) => term.isFilter).map((term) => termStage("where", [term])),
  ];
}

const sameTerms = (a: SearchTerm[], b: SearchTerm[]) => textsOf(stagesOf(a)).join() === textsOf(stagesOf(b)).join();

export const isSameSearch = (a: string, b: string) => sameTerms(parseSearch(a), parseSearch(b));

function formatTerm({ texts, isExcluded, isFilter }: SearchTerm): string {
  const minus = isExcluded ? "-" : "";
  const isWord = (text: string) =>
    !OPERATOR.test(text) &&
    sameTerms(parseSearch(minus + text), [{ texts: [text], isExcluded, isFilter: isFilter && isCondition(text) }]);
  return texts.map((text) => (isWord(text) ? minus + text : `${minus}"${text}"`)).join(" OR ");
}

export const formatSearch = (terms: SearchTerm[]) => terms.map(formatTerm).join(" ");

const matchAnyOf = (stage: StageOutline) => ANY_OF_PATTERN.exec(stage.value ?? "");

/** Returns `undefined` for a stage that searches no texts. */
function asksForWholeWords(stage: StageOutline): boolean | undefined {
  if (stage.kind === "search") return Boolean(stage.is_whole_words);
  const match = matchAnyOf(stage);
  return match ? Boolean(match[1]) : undefined;
}

/** Reads only a line filter that `stagesOf` would write in the same way. */
function termsOfLineFilter(stage: StageOutline): SearchTerm[] {
  const pattern = matchAnyOf(stage)?.[2] ?? "";
  const choices = pattern.match(/(?:\\.|[^|])+/g) ?? [];
  const texts = choices.map((choice) => choice.replace(/\\(.)|\.\*/g, (_, escaped?: string) => escaped ?? WILDCARD));
  const terms = [{ texts, isExcluded: false }];
  return texts.length > 1 && anyOfStage(texts, asksForWholeWords(stage)).text === stage.text ? terms : [];
}

/** Returns no terms for other stages. */
function termsOfStage(stage: StageOutline): SearchTerm[] {
  if (!stage.terms) return termsOfLineFilter(stage);
  return stage.terms.map(({ texts, is_excluded }) => ({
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

  const stages = [query.stages[start]];
  let isWholeWords = asksForWholeWords(stages[0]);
  for (const stage of query.stages.slice(start + 1)) {
    if (stage.kind === "search" || !fitsSearchField(stage)) break;
    const own = asksForWholeWords(stage);
    isWholeWords ??= own;
    if (own !== undefined && own !== isWholeWords) break;
    stages.push(stage);
  }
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

/** The names of the fields that the search compares, as `| json` gives them. */
export const comparedFields = (stages: StageOutline[]) =>
  stages
    .flatMap(termsOfStage)
    .flatMap(({ texts, isFilter }) => (isFilter ? texts : []))
    .map((text) => text.split(/[!=<>]/)[0].replace(/\W/g, "_"));

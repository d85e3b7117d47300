// Tells words from LogQL, which may be half typed, in the query field. The parser would reject both alike.

const SELECTOR = /\{\s*(?:\w+\s*[=!]|\w*\s*\}|$)/;
const METRIC_QUERY = /^[\s(]*(?:vector\s*\(|(?:sum|avg|min|max|count|topk|rate|\w+_over_time)\s*(?:\(|by\b|without\b))/;
const WORDS_AFTER_SELECTOR =
  /^\s*(\{(?:"(?:[^"\\]|\\.)*"|`[^`]*`|[^"`#}])*\})\s*(?![\s![#])((?:"[^"]*"|(?!\s![=~>])[^|])+)(.*)/s;

/** Returns the words to search for if `text` is not meant as LogQL: plain words, or words right after a selector. */
export function wordsInsteadOfQuery(text: string): { words: string; query?: string } | null {
  if (!SELECTOR.test(text) && !METRIC_QUERY.test(text)) return text.trim() ? { words: text } : null;
  const match = WORDS_AFTER_SELECTOR.exec(text);
  return match && { words: match[2], query: match[1] + match[3] };
}

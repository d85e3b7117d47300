// Colours of LogQL, and checks and completion by the server's own parser.

import type { CompletionContext, CompletionResult } from "@codemirror/autocomplete";
import { type Diagnostic, linter } from "@codemirror/lint";
import { ApiError, getJson, request, requestJson, type RequestOptions } from "../api/http";
import { getOuro } from "../api/ouro";
import { loki } from "../api/query";
import type { Completion, GetResponses, Interval } from "../api/types";
import { LOKI_API } from "../logs/api";
import { withFixedWindow } from "../logs/autoWindow";
import { AUTO_WINDOW, quote } from "../logs/query";
import { wordsInsteadOfQuery } from "../logs/typedWords";
import { errorSpan } from "./errorSpan";
import { tokenLanguage } from "./tokenLanguage";

const language = tokenLanguage({
  comment: /^#.*/,
  string: /^(?:"(?:[^"\\]|\\.)*"?|`[^`]*`?)/,
  number: /^\d[\w.]*/,
  labelName: /^\w+(?=\s*[=!<>,)])/,
  keyword: /^\w+/,
  operator: /^[|=!~<>+*/%^-]+/,
});

async function namesFromData({ expects, name, selector }: Completion, range: Interval, signal: AbortSignal) {
  if (!expects) return [];
  const query = selector ?? undefined;
  const wantsValues = expects.endsWith("value");
  const labels = await (wantsValues
    ? loki.labelValues(name!, range, query, signal)
    : loki.labels(range, query, signal));
  if (expects.startsWith("label") || !query) return labels;

  const options = { params: { query, start: range.start, end: range.end }, signal };
  const detected = await (wantsValues ? fetchFieldValues(name!, options) : fetchFieldNames(options));
  return [...new Set([...labels, ...detected])];
}

async function fetchFieldNames(options: RequestOptions): Promise<string[]> {
  const { fields = [] } = await getJson(`${LOKI_API}/detected_fields`, options);
  return fields.map(({ label }) => label);
}

async function fetchFieldValues(name: string, options: RequestOptions): Promise<string[]> {
  const path = `${LOKI_API}/detected_field/${encodeURIComponent(name)}/values`;
  const { values = [] } = await requestJson<GetResponses["loki/api/v1/detected_field/{name}/values"]>(path, options);
  return values;
}

async function complete(context: CompletionContext, range: Interval): Promise<CompletionResult> {
  const controller = new AbortController();
  context.addEventListener("abort", () => controller.abort(), { onDocChange: true });
  const query = context.state.sliceDoc(0, context.pos);
  const completion = await getOuro("complete", { params: { query }, signal: controller.signal });
  const names = await namesFromData(completion, range, controller.signal).catch(() => []);
  const from = context.pos - completion.partial.length;
  const detail = completion.expects?.replace("_", " ");
  const escape = (text: string) => (query[from - 1] === '"' ? quote(text).slice(1, -1) : text);
  // Operators are not offered after each closing bracket or quote, where the query may be finished.
  const keywords = context.explicit || !/[)}\]"`]$/.test(query) ? completion.keywords : [];
  const options = names.map((label) => ({ label, detail, apply: escape(label) }));
  const validFor = (text: string) => text.startsWith(completion.partial) && /^\w+$/.test(text);
  return { from, validFor, options: [...keywords.map((label) => ({ label })), ...options] };
}

async function check(query: string): Promise<Diagnostic[]> {
  try {
    // The padding keeps the positions of errors.
    const params = { query: withFixedWindow(query, "[5m]".padEnd(AUTO_WINDOW.length)) };
    if (query.trim() && !wordsInsteadOfQuery(query)) await request(`${LOKI_API}/format_query`, { params });
    return [];
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 400)) return [];
    return [{ ...errorSpan(query, error.message), severity: "error", message: error.message }];
  }
}

export const languageSupport = (currentRange: () => Interval, isChecked = true) => [
  language,
  language.data.of({
    autocomplete: (context: CompletionContext) => complete(context, currentRange()).catch(() => null),
  }),
  isChecked ? linter((view) => check(view.state.doc.toString())) : [],
];

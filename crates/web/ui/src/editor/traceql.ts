// Colours of TraceQL, and completion of attributes and their values from the tenant's spans.

import type { CompletionContext, CompletionResult } from "@codemirror/autocomplete";
import type { Interval } from "../api/types";
import { quote } from "../logs/query";
import { tempo } from "../traces/api";
import { attributeName } from "../traces/query";
import { tokenLanguage } from "./tokenLanguage";

const language = tokenLanguage({
  comment: /^\/\/.*/,
  string: /^(?:"(?:[^"\\]|\\.)*"?|`[^`]*`?)/,
  number: /^\d[\w.]*/,
  labelName: /^[\w.:-]+(?=\s*[=!<>,)])/,
  keyword: /^[\w.:]+/,
  operator: /^[|&=!~<>+*/%^-]+/,
});

const STAGES = "count avg by select rate count_over_time quantile_over_time histogram_over_time compare topk".split(
  " ",
);
const BEFORE_VALUE = /([\w.:-]+)\s*!?=\s*("[^"]*|\w*)$/;
const BEFORE_ATTRIBUTE = /(?:[{(,]|&&|\|\|)\s*([\w.:-]*)$/;
const BEFORE_STAGE = /[})]\s*\|\s*(\w*)$/;

async function complete(context: CompletionContext, range: Interval): Promise<CompletionResult | null> {
  const controller = new AbortController();
  context.addEventListener("abort", () => controller.abort(), { onDocChange: true });
  const query = context.state.sliceDoc(0, context.pos);
  const offer = (partial: string, labels: string[]) => ({
    from: context.pos - partial.length,
    options: labels.map((label) => ({ label })),
    validFor: /^[\w.:-]*$/,
  });

  const [, attribute, value] = BEFORE_VALUE.exec(query) ?? [];
  if (attribute) {
    const isInString = value.startsWith('"');
    const values = await tempo.tagValues(attribute, range, controller.signal);
    const literals = values.map((one) => (one.type === "string" ? quote(one.value) : one.value));
    const insideQuotes = literals.filter((literal) => literal.startsWith('"')).map((literal) => literal.slice(1, -1));
    return isInString ? offer(value.slice(1), insideQuotes) : offer(value, literals);
  }
  const stage = BEFORE_STAGE.exec(query)?.[1];
  if (stage !== undefined) return offer(stage, STAGES);
  const partial = BEFORE_ATTRIBUTE.exec(query)?.[1];
  if (partial === undefined) return null;
  const scopes = await tempo.tags(range, controller.signal);
  return offer(
    partial,
    scopes.flatMap(({ name, tags = [] }) =>
      name === "intrinsic" ? tags : tags.map((tag) => attributeName(name, tag)),
    ),
  );
}

export const languageSupport = (currentRange: () => Interval) => [
  language,
  language.data.of({
    autocomplete: (context: CompletionContext) => complete(context, currentRange()).catch(() => null),
  }),
];

// Puts the values of variables and of built-in macros into queries and titles.

import type { Interval } from "../../api/types";
import { escapeRegex, quote } from "../../logs/query";
import { durationLiteral, lookUp } from "../model/scalars";

export interface VariableOption {
  text: string;
  value: string;
}

export interface VariableValue {
  /** The chosen options. */
  options: VariableOption[];
  /** Several can be chosen, so a query gets a regular expression even for one. */
  isList?: boolean;
  isAll?: boolean;
  /** Stands in a query as it is, in place of the options. */
  verbatim?: string;
}

export type VariableScope = ReadonlyMap<string, VariableValue>;

/** Grafana's value for "All", in JSON and in URLs. */
export const ALL = "$__all";

/** The scrape interval that Grafana assumes too, unless a query has a minimum step. */
export const DEFAULT_SCRAPE_SECONDS = 15;

export const URL_TIME_RANGE = /\$\{?__url_time_range\}?/g;

const REFERENCE = /\$\w+|\$\{\w+(?::[^}]+)?\}|\[\[\w+(?::\w+)?\]\]/g;
const STRING = /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`/;
const QUERY_TOKEN = new RegExp(`#.*|(=\\s*)?(${STRING.source})|${REFERENCE.source}`, "g");

const FORMATS: Record<string, (values: string[]) => string> = {
  pipe: (values) => values.join("|"),
  csv: (values) => values.join(","),
  json: (values) => JSON.stringify(values.length === 1 ? values[0] : values),
  doublequote: (values) => values.map((value) => `"${escapeString(value, '"')}"`).join(","),
  singlequote: (values) => values.map((value) => `'${escapeString(value, "'")}'`).join(","),
  percentencode: (values) => encodeURIComponent(values.join(",")),
};

export const optionOf = (value: string): VariableOption => ({ text: value, value });

export function referencedNames(text: string): string[] {
  return (text.match(REFERENCE) ?? []).map((reference) => /\w+/.exec(reference)![0]);
}

export function interpolateText(text: string | undefined, scope: VariableScope): string {
  return substitute(String(text ?? ""), scope, textOf);
}

export function interpolateRegex(text: string, scope: VariableScope): string {
  return substitute(text, scope, (variable) => variable.verbatim ?? toRegex(valuesOf(variable)));
}

/** For a part of a regular expression that will stand between double quotes. */
export function interpolateWithinString(text: string, scope: VariableScope): string {
  return substitute(text, scope, (variable) => variable.verbatim ?? escapeString(toRegex(valuesOf(variable)), '"'));
}

/** `all` stands for a variable that is set to "All". Without it, its `allValue` or all its values do. */
export function interpolateUrl(url: string, scope: VariableScope, range: Interval, all?: string): string {
  const asParams = (name: string) => {
    const variable = scope.get(name);
    const values = variable?.isAll ? [ALL] : valuesOf(variable ?? { options: [] });
    return values.map((value) => `var-${name}=${encodeURIComponent(value)}`).join("&");
  };
  const own = [...scope.keys()].filter((name) => !name.startsWith("__"));
  const [from, to] = [range.start, range.end].map((second) => Math.round(second * 1000));

  const expanded = url
    .replace(URL_TIME_RANGE, `from=${from}&to=${to}`)
    .replace(/\$\{?__all_variables\}?/g, () => own.map(asParams).join("&"))
    .replace(/\$\{(\w+):queryparam\}/g, (_, name: string) => asParams(name));
  return substitute(expanded, scope, (variable) =>
    encodeURIComponent((variable.isAll && all) || (variable.verbatim ?? valuesOf(variable).join(","))),
  );
}

/** Escapes each value for its place: in a string or not, in an exact matcher or a regular expression. */
export function interpolateQuery(query: string | undefined, scope: VariableScope): string {
  return String(query ?? "").replace(QUERY_TOKEN, (token, equals?: string, literal?: string) => {
    if (!literal) return substitute(token, scope, (variable) => variable.verbatim || valuesOf(variable).join(","));
    const [mark] = literal;
    const escape = (text: string) => escapeString(text, mark);
    const render = (variable: VariableValue, isRegex: boolean) => {
      const values = valuesOf(variable);
      return variable.verbatim || escape(isRegex || (variable.isList && !equals) ? toRegex(values) : values.join("|"));
    };
    const content = substitute(literal.slice(1, -1), scope, render, escape);
    // A raw string has no escape for its own mark.
    return (equals ?? "") + (mark === "`" && content.includes(mark) ? quote(content) : mark + content + mark);
  });
}

export function withMacros(scope: VariableScope, range: Interval, step = 60, scrape = DEFAULT_SCRAPE_SECONDS) {
  const length = Math.round(range.end - range.start);
  const rateInterval = Math.max(step + scrape, 4 * scrape);
  const macros = Object.entries({
    from: Math.round(range.start * 1000),
    to: Math.round(range.end * 1000),
    range: durationLiteral(length),
    range_s: length,
    range_ms: length * 1000,
    auto: durationLiteral(step),
    interval: durationLiteral(step),
    interval_ms: step * 1000,
    rate_interval: durationLiteral(rateInterval),
    rate_interval_ms: rateInterval * 1000,
  }).map(([name, value]) => [`__${name}`, { options: [optionOf(String(value))] }] as [string, VariableValue]);
  return new Map([...scope, ...macros]);
}

/** Unknown names stay, such as `$1` in `label_replace`. */
function substitute(
  text: string,
  scope: VariableScope,
  render: (variable: VariableValue, isRegex: boolean) => string,
  escape = (formatted: string) => formatted,
): string {
  return text.replace(REFERENCE, (reference) => {
    const [name, format = ""] = reference.match(/\w+/g)!;
    const variable = scope.get(name);
    if (!variable) return reference;
    if (format === "text") return escape(textOf(variable));
    if (format === "raw") return variable.verbatim ?? valuesOf(variable).join(",");
    if (reference.endsWith(":date:seconds}")) return String(Math.floor(Number(textOf(variable)) / 1000));
    const formatValues = lookUp(FORMATS, format);
    return formatValues
      ? (variable.verbatim ?? escape(formatValues(valuesOf(variable))))
      : render(variable, format === "regex");
  });
}

const valuesOf = ({ options }: VariableValue) => options.map(({ value }) => value);

export const textOf = ({ isAll, options }: VariableValue) =>
  isAll ? "All" : options.map(({ text }) => text).join(" + ");

function toRegex(values: string[]): string {
  const choices = values.map(escapeRegex).join("|");
  return values.length > 1 ? `(${choices})` : choices;
}

function escapeString(text: string, mark: string): string {
  return mark === "`" ? text : text.replaceAll("\\", "\\\\").replaceAll(mark, `\\${mark}`).replaceAll("\n", "\\n");
}

// Finds the options of each variable, and which of them are chosen.

import { stepGrid } from "../../api/grid";
import type { Interval } from "../../api/types";
import type { VariableJson } from "../model/grafana";
import { compareNaturally, durationLiteral, parseInterval, parseRegex } from "../model/scalars";
import {
  ALL,
  interpolateQuery,
  interpolateRegex,
  interpolateWithinString,
  optionOf,
  referencedNames,
  withMacros,
} from "./interpolate";
import type { VariableOption, VariableScope, VariableValue } from "./interpolate";

/** Grafana's value for "auto", in JSON and in URLs. */
const AUTO = "$__auto";

export interface ResolvedVariable {
  json: VariableJson;
  options: VariableOption[];
  /** The values of the chosen options, as the URL has them. */
  chosen: string[];
  value: VariableValue;
  error?: string;
}

export interface VariableInputs {
  range: Interval;
  /** The values of `var-NAME` in the URL. */
  requested: (name: string) => string[];
  /** Answers a query such as `label_values(up, job)`. */
  fetchValues: (query: string, variable: VariableJson) => Promise<string[]>;
}

/** A variable that fails has an `error` and keeps its saved value, so that the other panels still work. */
export async function resolveVariables(list: VariableJson[], inputs: VariableInputs): Promise<ResolvedVariable[]> {
  const resolved = new Map<VariableJson, ResolvedVariable>();
  while (resolved.size < list.length) {
    const pending = list.filter((json) => !resolved.has(json));
    const next = pending.find((json) => !pending.some((other) => dependsOn(json, other))) ?? pending[0];
    resolved.set(next, await resolveVariable(next, scopeOf([...resolved.values()], inputs.range), inputs));
  }
  return list.map((json) => resolved.get(json)!);
}

export function scopeOf(variables: ResolvedVariable[], range: Interval): VariableScope {
  return withMacros(new Map(variables.map(({ json, value }) => [json.name, value])), range);
}

/** The variables whose options change with `changed`, directly or not. */
export function dependentsOf(changed: VariableJson, list: VariableJson[]): VariableJson[] {
  const affected = new Set([changed]);
  for (const cause of affected) list.filter((json) => dependsOn(json, cause)).forEach((json) => affected.add(json));
  return [...affected].slice(1);
}

function dependsOn(json: VariableJson, other: VariableJson): boolean {
  return json !== other && referencedNames(`${queryOf(json)} ${json.regex} ${json.allValue}`).includes(other.name);
}

export function queryOf({ query = "" }: VariableJson): string {
  if (typeof query !== "object") return String(query);
  if (query.query) return query.query;
  return query.label ? `label_values(${query.stream ? `${query.stream}, ` : ""}${query.label})` : "label_names()";
}

async function resolveVariable(json: VariableJson, scope: VariableScope, inputs: VariableInputs) {
  let options: VariableOption[] = [];
  let error: string | undefined;
  try {
    options = await loadOptions(json, scope, inputs);
  } catch (cause) {
    error = (cause as Error).message;
  }
  const chosen = choose(json, options, inputs.requested(json.name), error !== undefined);
  return { json, options, chosen, error, value: valueOf(json, options, chosen, scope, inputs.range) };
}

async function loadOptions(json: VariableJson, scope: VariableScope, inputs: VariableInputs) {
  const query = interpolateQuery(queryOf(json), scope);
  switch (json.type) {
    case "constant":
    case "textbox":
      return [optionOf(query)];
    case "custom":
    case "interval":
      return [...(json.auto ? [{ text: "auto", value: AUTO }] : []), ...parseOptions(query)];
    case "query": {
      const values = await inputs.fetchValues(query.trim(), json);
      return sortOptions(extractOptions(values, interpolateRegex(json.regex ?? "", scope)), json.sort);
    }
    default:
      throw new Error(`Variables of the type “${json.type}” are not supported.`);
  }
}

/** Reads `a, b\,c, Text : value`. */
function parseOptions(list: string): VariableOption[] {
  return (list.match(/(?:\\,|[^,])+/g) ?? []).map((item) => {
    const [text = "", value = text] = item.replaceAll("\\,", ",").trim().split(" : ");
    return { text, value };
  });
}

function extractOptions(values: string[], pattern: string): VariableOption[] {
  const regex = parseRegex(pattern || "/^/");
  const options = values.flatMap((whole) => {
    const matches = regex.global ? [...whole.matchAll(regex)] : [regex.exec(whole)];
    if (!matches[0]) return [];
    const group = (name: string) => matches.map((match) => match?.groups?.[name]).find(Boolean);
    const value = group("value") ?? group("text") ?? matches[0][1] ?? whole;
    return { text: group("text") ?? value, value };
  });
  return [...new Map(options.map((option) => [option.value, option])).values()];
}

/** Grafana's odd orders ascend and its even ones descend. */
function sortOptions(options: VariableOption[], order = 0): VariableOption[] {
  return order ? options.toSorted((a, b) => compareNaturally(a.text, b.text) * (order % 2 ? 1 : -1)) : options;
}

/**
 * A value from the URL counts even if it is no option, so that a link never shows another application than it names.
 * A saved value often comes from the author's own systems, and counts only if it is an option.
 */
function choose(json: VariableJson, options: VariableOption[], requested: string[], hasFailed: boolean): string[] {
  const values = [...(json.includeAll ? [ALL] : []), ...options.map(({ value }) => value)];
  if (json.type === "constant") return values.slice(-1);
  const canonical = (value: string) =>
    value.startsWith(AUTO) ? AUTO : value === "All" && json.includeAll && !values.includes(value) ? ALL : value;
  const saved = [json.current?.value ?? []].flat().map(String).map(canonical);
  const valid = saved.filter((value) => hasFailed || json.type === "textbox" || values.includes(value));
  const chosen = [requested.map(canonical), valid].find((list) => list.length) ?? values.slice(0, 1);
  return json.multi ? chosen : chosen.slice(0, 1);
}

function valueOf(
  json: VariableJson,
  options: VariableOption[],
  chosen: string[],
  scope: VariableScope,
  range: Interval,
): VariableValue {
  if (chosen.includes(ALL)) {
    // It stands in the strings of matchers, so the variables in it are escaped as they would be there.
    const verbatim = json.allValue && interpolateWithinString(String(json.allValue), scope);
    return { options, isList: true, isAll: true, verbatim: verbatim || undefined };
  }
  if (chosen.includes(AUTO)) {
    const seconds = stepGrid(range, json.auto_count || 30).step;
    return { options: [optionOf(durationLiteral(Math.max(seconds, parseInterval(json.auto_min) ?? 10)))] };
  }
  return {
    options: chosen.map((value) => options.find((option) => option.value === value) ?? optionOf(value)),
    isList: json.multi || json.includeAll,
  };
}

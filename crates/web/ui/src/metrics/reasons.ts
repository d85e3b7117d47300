// Says why an operator or a function returns nothing, from the series of its operands.

import type { Labels, PromqlBinaryOperation, PromqlExpression, PromqlVectorMatching } from "../api/types";
import { listSome } from "../editor/explanation";
import { quote } from "../logs/query";
import { NAME_LABEL, printLabelList } from "./expression";

export interface OperandSeries {
  labels: Labels;
  value: number;
}

const COMPARISON = /^(==|!=|[<>]=?)$/;
const NEEDS_TWO_SAMPLES = /^(i?rate|increase|i?delta|deriv|predict_linear|double_exponential_smoothing)$/;

export const labelNames = (series: OperandSeries[]) =>
  [...new Set(series.flatMap(({ labels }) => Object.keys(labels)))].filter((name) => name !== NAME_LABEL).toSorted();

export const labelValues = (series: OperandSeries[], name: string) => [
  ...new Set(series.map(({ labels }) => labels[name] ?? "")),
];

function comparedLabels({ on, labels }: PromqlVectorMatching, series: OperandSeries[]): string[] {
  return on ? labels : labelNames(series).filter((name) => !labels.includes(name));
}

const signatures = (series: OperandSeries[], names: string[]) =>
  series.map(({ labels }) => JSON.stringify(names.map((name) => labels[name] ?? "")));

function havePairs(left: OperandSeries[], right: OperandSeries[], names: string[]): boolean {
  const partners = new Set(signatures(right, names));
  return signatures(left, names).some((signature) => partners.has(signature));
}

function describeMismatch(left: OperandSeries[], right: OperandSeries[], name: string): string {
  const [a, b] = [left, right].map((side) => listSome(labelValues(side, name).filter(Boolean).map(quote)));
  return a && b
    ? `${name} is ${a} on the left but ${b} on the right`
    : `only the ${a ? "left" : "right"} side has ${name}`;
}

/** A modifier that matches on `names`, if that gives pairs and is unambiguous. */
function suggestMatching(
  matching: PromqlVectorMatching,
  left: OperandSeries[],
  right: OperandSeries[],
  names: string[],
) {
  const [hasManyLeft, hasManyRight] = [left, right].map(
    (side) => matching.card !== "many-to-many" && new Set(signatures(side, names)).size < side.length,
  );
  if (!havePairs(left, right, names)) return "";
  if (hasManyLeft && hasManyRight) return ` Aggregate a side by ${printLabelList(names)}, and match on these labels.`;
  return ` Try: on ${printLabelList(names)}${hasManyLeft ? " group_left" : hasManyRight ? " group_right" : ""}`;
}

function whyNoPairs(matching: PromqlVectorMatching, left: OperandSeries[], right: OperandSeries[]): string | undefined {
  const compared = comparedLabels(matching, [...left, ...right]);
  if (havePairs(left, right, compared)) return undefined;
  const shared = compared.filter((name) => havePairs(left, right, [name]));
  const mismatches = compared
    .filter((name) => !shared.includes(name))
    .map((name) => describeMismatch(left, right, name));
  const why = mismatches.join("; ") || `the sides combine the values of ${listSome(compared)} differently`;
  return `No series has a partner with the same labels: ${why}.${suggestMatching(matching, left, right, shared)}`;
}

function describeValues(series: OperandSeries[]): string {
  const values = series.map(({ value }) => Number(value.toPrecision(6))).filter((value) => !Number.isNaN(value));
  const [least, most] = [Math.min(...values), Math.max(...values)];
  return least < most ? `${least} to ${most}` : String(values[0] ?? NaN);
}

function whyOperationIsEmpty({ op, matching }: PromqlBinaryOperation, operands: OperandSeries[][]): string {
  if (op === "unless") return "Every series on the left has a partner on the right, so unless removes all of them.";
  const unmatched = matching && whyNoPairs(matching, operands[0] ?? [], operands[1] ?? []);
  if (unmatched) return unmatched;
  if (!COMPARISON.test(op)) return `${op} is not defined for these samples, such as a histogram and a number.`;
  return `No series passes the comparison. The values are ${operands.map(describeValues).join(" against ")}.`;
}

function whyCallIsEmpty(name: string, input: OperandSeries[]): string {
  if (name.startsWith("absent")) return `${name} is empty because its argument has series.`;
  if (NEEDS_TWO_SAMPLES.test(name)) return `${name} needs two samples of a series in its window. Use a longer window.`;
  if (!name.startsWith("histogram_")) return `${name} returns nothing for these series and arguments.`;
  if (!/quantile|fraction/.test(name)) return `${name} needs native histograms, and these series are none.`;
  return labelNames(input).includes("le")
    ? `${name} needs numbers in the label le.`
    : `${name} needs the label le, which these series lack. Select the _bucket series, and keep le in by (…).`;
}

/** `operands` has the series of each operand that is not a literal. None of them is empty. */
export function whyEmpty(node: PromqlExpression, operands: OperandSeries[][]): string {
  if (node.type === "binaryExpr") return whyOperationIsEmpty(node, operands);
  if (node.type === "call") return whyCallIsEmpty(node.func.name, operands.flat());
  if (node.type === "subquery") return "No step of the subquery has a result. Use a longer window or a shorter step.";
  return "This step keeps none of its series. Check its parameter.";
}

// The syntax tree that `parse_query` returns, and the PromQL text of its nodes.

import type { PromqlExpression, PromqlMatcher, PromqlTimeShift, PromqlVectorMatching } from "../api/types";
import { quote } from "../logs/query";

export const NAME_LABEL = "__name__";

const UNITS = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000 });

export function printDuration(millis: number): string {
  const [unit, size] = UNITS.find(([, length]) => millis % length === 0) ?? ["ms", 1];
  return millis / size + unit;
}

export const printLabel = (name: string) => (/^[a-z_]\w*$/i.test(name) ? name : quote(name));

export const printLabelList = (names: string[]) => `(${names.map(printLabel).join(", ")})`;

export const printMatcher = ({ name, type, value }: PromqlMatcher) => printLabel(name) + type + quote(value);

export function printMatchers(matchers: PromqlMatcher[]): string {
  const [metric, second] = matchers.filter(({ name }) => name === NAME_LABEL);
  const isBare = !second && metric?.type === "=" && /^(?!(inf|nan)$)[a-z_:][\w:]*$/i.test(metric.value);
  if (!isBare) return `{${matchers.map(printMatcher).join(", ")}}`;
  const others = matchers.filter((matcher) => matcher !== metric);
  return metric.value + (others.length ? printMatchers(others) : "");
}

function printShift({ offset, timestamp, startOrEnd }: PromqlTimeShift): string {
  const at = startOrEnd ? ` @ ${startOrEnd}()` : timestamp === null ? "" : ` @ ${timestamp / 1000}`;
  return at + (offset ? ` offset ${printDuration(offset)}` : "");
}

function printMatching({ card, on, labels, include, fillValues }: PromqlVectorMatching): string {
  const group = card === "many-to-one" ? "group_left" : card === "one-to-many" && "group_right";
  const parts = [
    (on || group || labels.length) && ` ${on ? "on" : "ignoring"} ${printLabelList(labels)}`,
    group && ` ${group} ${printLabelList(include)}`,
    fillValues.lhs !== null && ` fill_left (${fillValues.lhs})`,
    fillValues.rhs !== null && ` fill_right (${fillValues.rhs})`,
  ];
  return parts.filter(Boolean).join("");
}

/** Prints a node, and its operands with `inner`. */
function printNode(node: PromqlExpression, inner: (operand: PromqlExpression) => string): string {
  switch (node.type) {
    case "numberLiteral":
      return node.val;
    case "stringLiteral":
      return quote(node.val);
    case "parenExpr":
      return `(${inner(node.expr)})`;
    case "unaryExpr":
      return node.op + inner(node.expr);
    case "vectorSelector":
    case "matrixSelector": {
      const range = node.range === undefined ? "" : `[${printDuration(node.range)}]`;
      const edges = node.anchored ? " anchored" : node.smoothed ? " smoothed" : "";
      return printMatchers(node.matchers) + range + edges + printShift(node);
    }
    case "subquery": {
      const step = node.step ? printDuration(node.step) : "";
      return `${inner(node.expr)}[${printDuration(node.range)}:${step}]${printShift(node)}`;
    }
    case "call":
      return `${node.func.name}(${node.args.map(inner).join(", ")})`;
    case "aggregation": {
      const keyword = node.without ? "without" : node.grouping.length && "by";
      const grouping = keyword ? ` ${keyword} ${printLabelList(node.grouping)} ` : "";
      return `${node.op}${grouping}(${node.param ? `${inner(node.param)}, ` : ""}${inner(node.expr)})`;
    }
    case "binaryExpr": {
      const modifiers = (node.bool ? " bool" : "") + (node.matching ? printMatching(node.matching) : "");
      return `${inner(node.lhs)} ${node.op}${modifiers} ${inner(node.rhs)}`;
    }
  }
}

export const printExpression = (node: PromqlExpression): string => printNode(node, printExpression);

/** Returns a node's text with `…` for each operand that is not a literal, and those operands. */
export function outline(node: PromqlExpression): { title: string; operands: PromqlExpression[] } {
  const operands: PromqlExpression[] = [];
  const title = printNode(node, (operand) => {
    if ("val" in operand) return printExpression(operand);
    operands.push(operand);
    return "…";
  });
  return { title, operands };
}

// Explains PromQL: runs each subexpression, counts its series, and finds the steps at which none are left.

import { parseSampleValue } from "../api/grid";
import { ApiError } from "../api/http";
import { prometheus } from "../api/query";
import type { Interval, PromqlExpression, PromqlMatcher, PromqlSelector } from "../api/types";
import { bySimilarity, describeChoices, type ExplainedStep, listSome } from "../editor/explanation";
import { formatCount } from "../format/number";
import { formatDuration, formatInterval, formatTime } from "../format/time";
import { fetchInstant, fetchSeries, MAX_SERIES, parseQuery } from "./api";
import { NAME_LABEL, outline, printExpression, printMatcher, printMatchers } from "./expression";
import { labelNames, labelValues, type OperandSeries, whyEmpty } from "./reasons";

/** A subexpression is evaluated at `end`. Names and values are looked up from `start`. */
interface Evaluation extends Interval {
  signal: AbortSignal;
}

/** A scalar has one series and no count. */
interface NodeResult {
  series: OperandSeries[];
  count: number | null;
  error?: string;
}

const LOOKBACK_SECONDS = 300;
const MIN_NAME_SIMILARITY = 0.5;
/** Keeps a selector valid whichever matchers are left out. */
const ANY_METRIC: PromqlMatcher = { name: NAME_LABEL, type: "!=", value: "" };

/** A range has the same series as its last samples. */
function instantQuery(node: PromqlExpression): string {
  if (node.type === "subquery") return `last_over_time(${printExpression(node)})`;
  if (node.type !== "matrixSelector") return printExpression(node);
  return `last_over_time(${printExpression({ ...node, anchored: false, smoothed: false })})`;
}

async function evaluate(query: string, at: Evaluation): Promise<NodeResult> {
  try {
    const { data } = await fetchInstant(query, at.end, at.signal);
    if (data.resultType !== "vector")
      return { series: [{ labels: {}, value: parseSampleValue(String(data.result[1])) }], count: null };
    const series = data.result.map(({ metric, value }) => ({
      labels: metric,
      value: parseSampleValue(value?.[1] ?? "NaN"),
    }));
    if (series.length < MAX_SERIES) return { series, count: series.length };
    return { series, count: (await evaluate(`count(${query})`, at)).series[0]?.value ?? series.length };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return { series: [], count: null, error: error.message };
  }
}

/** Applies `@` and `offset`. */
function shifted(node: PromqlExpression, at: Evaluation): Evaluation {
  if (!("offset" in node)) return at;
  const end = (node.timestamp === null ? at.end : node.timestamp / 1000) - node.offset / 1000;
  return { ...at, start: end - (at.end - at.start), end };
}

async function whyNoMetric(matcher: PromqlMatcher, at: Evaluation): Promise<string> {
  const names = await prometheus.labelValues(NAME_LABEL, at, undefined, at.signal);
  const similar = listSome(bySimilarity(matcher.value, names, MIN_NAME_SIMILARITY));
  const wanted = matcher.type === "=" ? `is named ${matcher.value}` : `matches ${printMatcher(matcher)}`;
  return `No metric ${wanted} in ${formatInterval(at)}.${similar && ` Similar: ${similar}.`}`;
}

/** Adds the matchers one by one, the metric's name first, until no series is left. */
async function whyNoSeries(node: PromqlSelector, at: Evaluation): Promise<string> {
  const passed: PromqlMatcher[] = [];
  const selector = (...more: PromqlMatcher[]) => printMatchers([ANY_METRIC, ...passed, ...more]);
  for (const matcher of node.matchers.toSorted(
    (a, b) => Number(b.name === NAME_LABEL) - Number(a.name === NAME_LABEL),
  )) {
    if ((await fetchSeries(selector(matcher), at, at.signal, 1)).length > 0) {
      passed.push(matcher);
      continue;
    }
    if (matcher.name === NAME_LABEL) return whyNoMetric(matcher, at);
    const values = await prometheus.labelValues(matcher.name, at, selector(), at.signal);
    const choices = describeChoices(
      matcher.name,
      matcher.value,
      values,
      await prometheus.labels(at, selector(), at.signal),
    );
    const series = passed.length > 0 ? `series of ${printMatchers(passed)}` : "series";
    return `No ${series} matches ${printMatcher(matcher)}. ${choices}`;
  }
  const window = formatDuration(node.range ? node.range / 1000 : LOOKBACK_SECONDS);
  return `The series exist, but have no current sample in the ${window} before ${formatTime(at.end)}.`;
}

/** A step whose operand is already empty or has failed is not to blame. */
async function findProblem(node: PromqlExpression, result: NodeResult, operands: NodeResult[], at: Evaluation) {
  if (result.error) return operands.some(({ error }) => error) ? undefined : result.error;
  if (result.count !== 0 || operands.some(({ series }) => series.length === 0)) return undefined;
  if ("matchers" in node) return whyNoSeries(node, at);
  const isSampled = operands.some(({ series }) => series.length >= MAX_SERIES);
  const caveat = isSampled ? ` (Judged by the first ${formatCount(MAX_SERIES)} series.)` : "";
  return (
    whyEmpty(
      node,
      operands.map(({ series }) => series),
    ) + caveat
  );
}

function describeResult({ series, count }: NodeResult): string {
  if (count === null) return series.map(({ value }) => `scalar ${value}`).join();
  const more = count > series.length ? "+" : "";
  return labelNames(series)
    .map((name) => `${name} (${labelValues(series, name).filter(Boolean).length}${more})`)
    .join(", ");
}

async function explainNode(
  node: PromqlExpression,
  depth: number,
  at: Evaluation,
): Promise<NodeResult & { steps: ExplainedStep[] }> {
  if (node.type === "parenExpr") return explainNode(node.expr, depth, at);
  const { title, operands } = outline(node);
  const inside = shifted(node, at);
  const [result, ...children] = await Promise.all([
    evaluate(instantQuery(node), at),
    ...operands.map((operand) => explainNode(operand, depth + 1, inside)),
  ]);
  const problem = await findProblem(node, result, children, inside);
  const step = {
    title,
    query: printExpression(node),
    depth,
    count: result.count,
    detail: describeResult(result),
    problem,
  };
  return { ...result, steps: [step, ...children.flatMap((child) => child.steps)] };
}

/** Returns the steps from the outermost inwards, evaluated at the end of the range. */
export async function explainQuery(query: string, { start, end }: Interval, signal: AbortSignal) {
  return (await explainNode(await parseQuery(query, signal), 0, { start, end, signal })).steps;
}

// Explains a log query: how many lines each stage leaves, and why none remain.

import { loki } from "../api/query";
import type { Interval, StageOutline } from "../api/types";
import { useData } from "../api/useData";
import { Loaded } from "../components/Status";
import { ExplainTable } from "../editor/ExplainTable";
import { describeChoices, type ExplainedStep } from "../editor/explanation";
import { plural } from "../format/number";
import { currentUrl } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { countLines, fetchLines } from "./api";
import { isClassifiedField } from "./classified";
import { summarizeFields } from "./fields";
import { exactRange } from "./line";
import { hasClassify, joinQuery, type LogQuery } from "./query";
import { shortText } from "./spans";

const SAMPLE_LINES = 100;

/** Adds the matchers one by one until no stream is left. */
async function whyNoStreams({ matchers }: LogQuery, range: Interval, signal: AbortSignal): Promise<string> {
  const ordered = matchers.toSorted((a, b) => Number(b.selects_streams) - Number(a.selects_streams));
  const selector = (count: number) =>
    count ? joinQuery({ matchers: ordered.slice(0, count), stages: [] }) : undefined;
  let names = await loki.labels(range, undefined, signal);
  if (names.length === 0) return "This tenant has no lines in this time range.";
  for (const [index, { text, name, value }] of ordered.entries()) {
    const remaining = await loki.labels(range, selector(index + 1), signal);
    if (remaining.length === 0) {
      const values = await loki.labelValues(name, range, selector(index), signal);
      const streams = index ? `stream of ${selector(index)}` : "stream";
      return `No ${streams} matches ${text}. ${describeChoices(name, value, values, names)}`;
    }
    names = remaining;
  }
  return "These streams have no lines in this time range.";
}

/** Looks at some of the lines that reach the stage. */
async function whyNoLines(
  before: LogQuery,
  stage: StageOutline,
  range: Interval,
  signal: AbortSignal,
): Promise<string> {
  if (stage.operator === "|=") return "No line contains this text. Upper and lower case count.";
  if (stage.kind === "search") return "No line matches all of these terms, in its text or its metadata.";
  const { field: name = "", value = "" } = stage;
  if (isClassifiedField(name) && !hasClassify(before)) {
    return `Put | classify before this filter. That stage adds ${name}.`;
  }
  if (!name || name.startsWith("__")) return "No line passes this filter.";
  const { lines } = await fetchLines(joinQuery(before), exactRange(range), {
    limit: SAMPLE_LINES,
    direction: "backward",
    signal,
  });
  const fields = summarizeFields(lines);
  const field = fields.find((other) => other.name === name);
  if (lines.some((line) => Object.hasOwn(line.fields ?? {}, name) && !Object.hasOwn(line.metadata, name))) {
    return `${name} is in the text of the lines. Put | extract_fields before this filter.`;
  }
  const values = [...(field?.counts.keys() ?? [])].map(shortText);
  const choices = describeChoices(
    name,
    value,
    values,
    fields.map((other) => other.name),
  );
  return `No line passes this filter. From the newest ${plural(lines.length, "line")}: ${choices}`;
}

async function explain(query: LogQuery, range: Interval, signal: AbortSignal): Promise<ExplainedStep[]> {
  const upTo = (length: number) => ({ ...query, stages: query.stages.slice(0, length) });
  const selector = joinQuery(upTo(0));
  let count = await countLines(upTo(0), range, signal);
  const problem = count ? undefined : await whyNoStreams(query, range, signal);
  const steps: ExplainedStep[] = [{ title: selector, query: selector, depth: 0, count, detail: "", problem }];
  for (const [index, stage] of query.stages.entries()) {
    const before = count;
    if (before && stage.is_filter) count = await countLines(upTo(index + 1), range, signal);
    steps.push({
      title: stage.text,
      query: joinQuery(upTo(index + 1)),
      depth: 1,
      count,
      detail: count < before ? `drops ${plural(before - count, "line")}` : "",
      problem: before && !count ? await whyNoLines(upTo(index), stage, range, signal) : undefined,
    });
  }
  return steps;
}

export function LogExplanation({ query }: { query: LogQuery }) {
  const range = useTimeRange();
  const state = useData((signal) => explain(query, range, signal), [query, range]);
  return (
    <div class="card">
      <Loaded state={state}>
        {(steps) => <ExplainTable steps={steps} unit="Lines" linkTo={(text) => currentUrl({ query: text })} />}
      </Loaded>
    </div>
  );
}

// What sets slow or failed requests apart from the usual ones.

import type { Interval } from "../../api/types";
import { useData } from "../../api/useData";
import { Empty, Loaded, Warnings } from "../../components/Status";
import { formatCount, formatNumber, formatPercent } from "../../format/number";
import { formatDuration } from "../../format/time";
import { shortText } from "../../logs/spans";
import { currentUrl } from "../../shell/router";
import { useTimeRange } from "../../shell/timeRange";
import { SERVICE_ATTRIBUTE, tempo, warningsOf } from "../api";
import {
  attributeName,
  durationLiteral,
  filterQuery,
  IS_ERROR,
  measuredSpans,
  type SpanFilter,
  valueLiteral,
  withCondition,
} from "../query";
import { valueText } from "../values";
import {
  type AttributeValue,
  averageWork,
  type ChildWork,
  type Comparison,
  describeAttribute,
  isKeyword,
  rankDifferences,
  rankWork,
  slowThreshold,
  TOP_VALUES,
  type ValueDifference,
  type WorkDifference,
} from "./differences";

const MAX_ROWS = 10;
const MAX_WORK_ROWS = 5;
const MAX_EQUAL_VALUES = 4;

async function findThreshold(spans: SpanFilter, range: Interval, signal: AbortSignal): Promise<string | undefined> {
  const { series = [] } = await tempo.query(`${filterQuery(spans)} | histogram_over_time(duration)`, range, signal);
  const seconds = slowThreshold(series);
  return seconds === null ? undefined : durationLiteral(seconds);
}

async function loadWork(spans: SpanFilter, threshold: string, sizes: Comparison, range: Interval, signal: AbortSignal) {
  const query = async (text: string) => (await tempo.query(text, range, signal)).series ?? [];
  const group = (operator: string) => filterQuery(withCondition(spans, `duration ${operator} ${threshold}`));
  async function workBelow(parents: string, requests: number) {
    const by = (stage: string) => query(`${parents} >> {} | ${stage} by (${SERVICE_ATTRIBUTE}, name)`);
    const [counts, seconds] = await Promise.all([by("count_over_time()"), by("sum_over_time(duration)")]);
    return averageWork(counts, seconds, requests);
  }
  const [slow, usual, [mean]] = await Promise.all([
    workBelow(group(">"), sizes.selected),
    workBelow(group("<="), sizes.baseline),
    query(`${group(">")} | avg_over_time(duration)`),
  ]);
  return rankWork(slow, usual, Number(mean?.value ?? 0));
}

async function loadDifferences(filter: SpanFilter, range: Interval, signal: AbortSignal) {
  const spans = measuredSpans(filter);
  const threshold = filter.onlyErrors ? undefined : (filter.slowerThan ?? (await findThreshold(spans, range, signal)));
  if (!filter.onlyErrors && !threshold) return null;
  const selection = threshold ? `duration > ${threshold}` : IS_ERROR;
  const response = await tempo.query(`${filterQuery(spans)} | compare({ ${selection} }, ${TOP_VALUES})`, range, signal);
  const series = (response.series ?? []).filter(
    ({ labels }) => threshold || !labels?.some(({ key }) => key === "status"),
  );
  const comparison = rankDifferences(series);
  if (comparison.selected === 0 || comparison.baseline === 0) return null;
  const work = threshold ? await loadWork(spans, threshold, comparison, range, signal) : [];
  return { ...comparison, threshold, work, warnings: warningsOf(response) };
}

export function DifferenceList({ filter }: { filter: SpanFilter }) {
  const range = useTimeRange();
  const state = useData((signal) => loadDifferences(filter, range, signal), [filterQuery(filter), range]);
  return (
    <Loaded state={state}>
      {(result) => {
        if (!result) {
          return (
            <Empty title="Nothing to compare">
              This needs {filter.onlyErrors ? "failed" : "slow"} requests and others. Choose another duration, or a
              longer time range.
            </Empty>
          );
        }
        const { selected, baseline, threshold, differences, work, warnings } = result;
        const adjective = threshold ? "slow" : "failed";
        const selection = { ...filter, slowerThan: threshold };
        return (
          <section class="card stack" aria-label="Differences">
            <Warnings warnings={warnings} />
            <p>
              <a href={currentUrl({ query: filterQuery(selection), view: null })}>
                {formatCount(selected)} {threshold ? `slower than ${threshold}` : "failed"}
              </a>
              , compared with {formatCount(baseline)} others.{" "}
              {threshold && <span class="muted">Choose another duration or "Only errors" above.</span>}
            </p>
            {work.length > 0 && <h2>Where the slow ones spend the time, on average</h2>}
            {work.length > 0 && <WorkList work={work.slice(0, MAX_WORK_ROWS)} />}
            <h2>What the {adjective} ones have in common</h2>
            {differences.length === 0 && (
              <p class="muted">No value of an attribute is clearly more frequent in them.</p>
            )}
            <ol class="differences">
              {differences.slice(0, MAX_ROWS).map((difference) => (
                <ValueRow {...{ difference, adjective, selection }} />
              ))}
            </ol>
          </section>
        );
      }}
    </Loaded>
  );
}

function WorkList({ work }: { work: WorkDifference[] }) {
  const longest = Math.max(...work.map(({ selected }) => selected.seconds));
  const times = ({ count }: ChildWork) => formatNumber(Number(count.toFixed(count < 10 ? 1 : 0)));
  return (
    <ol class="differences">
      {work.map(({ service, name, selected, baseline }) => (
        <li>
          <p>
            <code>{shortText(name)}</code> <span class="muted small">{shortText(service)}</span> takes{" "}
            <strong>{formatDuration(selected.seconds)}</strong> of a slow one, and{" "}
            {baseline.count > 0 ? `${formatDuration(baseline.seconds)} of the others` : "does not occur in the others"}.{" "}
            {selected.count >= 2 * Math.max(1, baseline.count) && (
              <strong>
                It runs {times(selected)} times instead of {times(baseline)}.
              </strong>
            )}
          </p>
          <ShareBars share={selected.seconds / longest} baselineShare={baseline.seconds / longest} />
        </li>
      ))}
    </ol>
  );
}

function conditionOf(one: AttributeValue): string | null {
  const literal = isKeyword(one) ? valueText(one.value) : valueLiteral(one.value);
  const [, scope, key] = /^(span|resource|event|link|instrumentation)\.([^"].*)$/s.exec(one.attribute) ?? [];
  return literal && `${scope ? attributeName(scope, key) : one.attribute} = ${literal}`;
}

interface ValueRowProps {
  difference: ValueDifference;
  adjective: string;
  selection: SpanFilter;
}

function ValueRow({ difference: { values, share, baselineShare }, adjective, selection }: ValueRowProps) {
  const [first, ...equal] = values;
  const condition = conditionOf(first);
  const value = <code>{shortText(valueText(first.value)) || '""'}</code>;
  const query = condition && filterQuery(withCondition(selection, condition));
  return (
    <li>
      <div>
        <p>
          <strong>{formatPercent(share)}</strong> of the {adjective} ones{" "}
          {shortText(describeAttribute(first.attribute))}{" "}
          {query ? <a href={currentUrl({ query, view: null })}>{value}</a> : value}, but{" "}
          {baselineShare > 0 ? `only ${formatPercent(baselineShare)}` : "none"} of the others.
        </p>
        {equal.length > 0 && (
          <p class="muted small">
            The same holds for{" "}
            {equal
              .slice(0, MAX_EQUAL_VALUES)
              .map((one) => shortText(`${one.attribute} = ${valueText(one.value)}`))
              .join(", ")}
            {equal.length > MAX_EQUAL_VALUES && `, and ${equal.length - MAX_EQUAL_VALUES} more`}.
          </p>
        )}
      </div>
      <ShareBars share={share} baselineShare={baselineShare} />
    </li>
  );
}

function ShareBars({ share, baselineShare }: { share: number; baselineShare: number }) {
  return (
    <div class="difference-bars">
      <i style={{ "--share": share }} />
      <i style={{ "--share": baselineShare }} />
    </div>
  );
}

// What sets slow or failed requests apart from the usual ones.

import type { Interval, TempoSeries } from "../../api/types";
import { useData } from "../../api/useData";
import { Empty, Loaded, Warnings } from "../../components/Status";
import { formatCount, formatNumber, formatPercent } from "../../format/number";
import { formatDuration } from "../../format/time";
import { quote } from "../../logs/query";
import { shortText } from "../../logs/spans";
import { currentUrl } from "../../shell/router";
import { useTimeRange } from "../../shell/timeRange";
import { loadOperations, SERVICE_ATTRIBUTE, tempo, warningsOf } from "../api";
import { SELECT_TARGET, targetOf } from "../hosts";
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
  averageAmong,
  averageWork,
  type ChildWork,
  describeAttribute,
  findOutliers,
  isKeyword,
  type Outliers,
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
const MAX_NAMES = 4;
const HOST_EXAMPLES = 20;

type SeriesQuery = (query: string) => Promise<TempoSeries[]>;

async function loadWork(
  slowSpans: SpanFilter,
  usualSpans: SpanFilter,
  slowCount: number,
  usualCount: number,
  query: SeriesQuery,
) {
  const slowQuery = filterQuery(slowSpans);
  const usualQuery = filterQuery(usualSpans);
  const queryNumber = async (text: string) => Number((await query(text)).at(0)?.value ?? 0);
  async function workBelow(parents: string, requests: number) {
    const below = `${parents} >> {}`;
    const [counts, seconds, childSeconds] = await Promise.all([
      query(`${below} | count_over_time() by (${SERVICE_ATTRIBUTE}, name)`),
      query(`${below} | sum_over_time(duration) by (${SERVICE_ATTRIBUTE}, name)`),
      query(`(${below}) > {} | sum_over_time(duration) by (parent.${SERVICE_ATTRIBUTE}, parent.name)`),
    ]);
    return averageWork({ counts, seconds, childSeconds }, requests);
  }
  async function narrow({ service, name, selected, baseline }: WorkDifference): Promise<WorkDifference> {
    const children = filterQuery({ service, others: [`name = ${quote(name)}`] });
    const among = async (work: ChildWork, parents: string) =>
      work.count > 0 ? averageAmong(work, await queryNumber(`${children} << ${parents} | count_over_time()`)) : work;
    return { service, name, selected: await among(selected, slowQuery), baseline: await among(baseline, usualQuery) };
  }
  const [slow, usual, meanSeconds] = await Promise.all([
    workBelow(slowQuery, slowCount),
    workBelow(usualQuery, usualCount),
    queryNumber(`${slowQuery} | avg_over_time(duration)`),
  ]);
  return Promise.all(rankWork(slow, usual, meanSeconds).slice(0, MAX_WORK_ROWS).map(narrow));
}

/** Reads examples, because Python's SDK has the host only in the URL, which is too varied to group by. */
async function addHosts(work: WorkDifference, slow: SpanFilter, range: Interval, signal: AbortSignal) {
  const { service, name, selected } = work;
  const slowerThan = durationLiteral(selected.seconds / selected.count / 2 || 0);
  const calls = filterQuery({ service, operation: name, slowerThan, others: ["kind = client"] });
  const query = `${filterQuery(slow)} >> ${calls} | ${SELECT_TARGET}`;

  const { traces = [] } = await tempo.search(query, range, HOST_EXAMPLES, signal);
  const spans = traces.flatMap(({ spanSets }) => spanSets?.[0]?.spans ?? []);
  return { ...work, hosts: [...new Set(spans.flatMap(({ attributes }) => targetOf(attributes).host || []))] };
}

async function loadDifferences(filter: SpanFilter, range: Interval, signal: AbortSignal) {
  // The slow or failed requests are compared with all others.
  const spans = measuredSpans({ ...filter, slowerThan: undefined, onlyErrors: false });
  const query: SeriesQuery = async (text) => (await tempo.query(text, range, signal)).series ?? [];
  const histogram = filter.onlyErrors ? [] : await query(`${filterQuery(spans)} | histogram_over_time(duration)`);
  const found = slowThreshold(histogram);
  const threshold = filter.onlyErrors ? undefined : (filter.slowerThan ?? (found ? durationLiteral(found) : undefined));
  if (!filter.onlyErrors && !threshold) return null;
  const failure = filter.slowerThan ? `${IS_ERROR} && duration > ${filter.slowerThan}` : IS_ERROR;
  const selection = threshold ? `duration > ${threshold}` : failure;
  const response = await tempo.query(`${filterQuery(spans)} | compare({ ${selection} }, ${TOP_VALUES})`, range, signal);
  const series = (response.series ?? []).filter(
    ({ labels }) => threshold || !labels?.some(({ key }) => key === "status"),
  );
  const comparison = rankDifferences(series);
  if (comparison.selected === 0 || comparison.baseline === 0) return null;
  const outliers = findOutliers(histogram, comparison.selected);
  const averaged = comparison.selected - (outliers?.count ?? 0);
  const bounded = outliers ? withCondition(spans, `duration <= ${durationLiteral(outliers.seconds)}`) : spans;
  const usual = withCondition(spans, `duration <= ${threshold}`);
  const slow = withCondition(bounded, selection);
  const ranked = threshold ? await loadWork(slow, usual, averaged, comparison.baseline, query) : [];
  const work = await Promise.all(ranked.map((one) => addHosts(one, slow, range, signal)));

  // Tempo's answers do not say whether they are estimates.
  const { warnings } = await loadOperations(range, filterQuery(slow), signal);
  return {
    ...comparison,
    threshold,
    outliers,
    averaged,
    work,
    warnings: [...new Set([...warnings, ...warningsOf(response)])],
  };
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
        const { selected, baseline, threshold, differences, mixedNames, outliers, averaged, work, warnings } = result;
        const failed = filter.slowerThan ? "failed and slow" : "failed";
        const adjective = threshold ? "slow" : failed;
        const selection = { ...filter, slowerThan: threshold ?? filter.slowerThan };
        return (
          <section class="card stack" aria-label="Differences">
            <Warnings warnings={warnings} />
            <p>
              <a href={currentUrl({ query: filterQuery(selection), view: null })}>
                {formatCount(selected)}{" "}
                {[!threshold && "failed", selection.slowerThan && `slower than ${selection.slowerThan}`]
                  .filter(Boolean)
                  .join(" and ")}
              </a>
              , compared with {formatCount(baseline)} others.{" "}
              {threshold && <span class="muted">Choose another duration or "Only errors" above.</span>}
            </p>
            {threshold && mixedNames.length > 0 && <MixedNote names={mixedNames} filter={filter} />}
            {work.length > 0 && <h2>Where the slow ones spend the time, on average</h2>}
            {work.length > 0 && <WorkList work={work} slowCount={averaged} usualCount={baseline} />}
            {work.length > 0 && <p class="muted">The time of a span does not include that of its children.</p>}
            {outliers && <OutlierNote outliers={outliers} filter={filter} />}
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

function OutlierNote({ outliers: { count, seconds }, filter }: { outliers: Outliers; filter: SpanFilter }) {
  const slowerThan = durationLiteral(seconds);
  return (
    <p class="muted">
      The averages leave out{" "}
      <a href={currentUrl({ query: filterQuery({ ...filter, slowerThan }), view: null })}>
        {formatCount(count)} far slower than the rest
      </a>
      .
    </p>
  );
}

function MixedNote({ names, filter }: { names: string[]; filter: SpanFilter }) {
  return (
    <p class="notice">
      <span>
        This mixes operations, and some are always slower than others. To see why one is slow at times, compare within
        it:
        {names.slice(0, MAX_NAMES).map((operation, index) => (
          <>
            {index > 0 ? ", " : " "}
            <a href={currentUrl({ query: filterQuery({ ...filter, operation }) })}>{shortText(operation)}</a>
          </>
        ))}
      </span>
    </p>
  );
}

function WorkList({ work, slowCount, usualCount }: { work: WorkDifference[]; slowCount: number; usualCount: number }) {
  const times = ({ count }: ChildWork) => formatNumber(Number(count.toFixed(count < 10 ? 1 : 0)));
  const inSlow = ({ requests }: ChildWork) =>
    requests < slowCount ? `in ${formatCount(requests)} of the slow ones` : "of a slow one";
  const inUsual = ({ requests, seconds }: ChildWork) =>
    `${formatDuration(seconds)} ${requests < usualCount ? `in ${formatCount(requests)} ` : ""}of the others`;
  return (
    <ol class="differences">
      {work.map(({ service, name, selected, baseline, hosts = [] }) => {
        const longest = Math.max(selected.seconds, baseline.seconds) || 1;
        return (
          <li>
            <p>
              <code>{shortText(name) || "(no name)"}</code> <span class="muted small">{shortText(service)}</span> takes{" "}
              <strong>{formatDuration(selected.seconds)}</strong> {inSlow(selected)}, and{" "}
              {baseline.count > 0 ? inUsual(baseline) : "does not occur in the others"}.{" "}
              {hosts.length > 0 && `The long calls go to ${shortText(hosts.slice(0, MAX_NAMES).join(", "))}. `}
              {selected.count >= 2 * Math.max(1, baseline.count) && (
                <strong>
                  It runs {times(selected)} times instead of {times(baseline)}.
                </strong>
              )}
            </p>
            <ShareBars share={selected.seconds / longest} baselineShare={baseline.seconds / longest} />
          </li>
        );
      })}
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

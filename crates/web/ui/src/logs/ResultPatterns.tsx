// The patterns of a log query's result, the most frequent first. They are those that Home shows.

import { ApiError } from "../api/http";
import type { InstantSeries, Interval } from "../api/types";
import { useData } from "../api/useData";
import { Sparkline } from "../components/Sparkline";
import { Empty, Loaded, Warnings } from "../components/Status";
import { IconButton } from "../editor/buttons";
import { formatCount, plural } from "../format/number";
import { currentUrl } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { chartSteps, countLines, fetchSteps } from "./api";
import { queryWholeRange } from "./autoWindow";
import { LEVEL_FIELD, PATTERN_FIELD } from "./classified";
import { toLevel } from "./line";
import { countQuery, joinQuery, type LogQuery, withAnyOf, withClassify, withFilter } from "./query";
import { plainText, shortText } from "./spans";
import { showQuery } from "./view";

interface ResultPattern {
  title: string;
  level: string;
  count: number;
  counts: (number | null)[];
}

const MAX_LISTED_PATTERNS = 100;
const MAX_BARS = 60;
const GROUPING = `${PATTERN_FIELD}, ${LEVEL_FIELD}`;

async function loadPatterns(query: LogQuery, range: Interval, signal: AbortSignal) {
  const classified = withClassify(query);
  const { data, warnings } = await queryWholeRange(
    `topk(${MAX_LISTED_PATTERNS}, ${countQuery(classified, GROUPING)})`,
    range,
    signal,
  );
  const listed = (data.result as InstantSeries[])
    .filter(({ metric }) => metric[PATTERN_FIELD])
    .map(({ metric, value }) => ({
      title: metric[PATTERN_FIELD],
      level: metric[LEVEL_FIELD],
      count: Number(value![1]),
    }))
    .toSorted((a, b) => b.count - a.count || a.title.localeCompare(b.title));
  const steps = chartSteps(range, MAX_BARS);
  const titles = listed.map(({ title }) => title);
  const barsQuery = countQuery(withAnyOf(classified, PATTERN_FIELD, titles), GROUPING);
  const bars = listed.length > 0 ? await fetchSteps(barsQuery, steps, signal).catch(withoutBars) : [];
  const patterns = listed.map((pattern): ResultPattern => {
    const own = bars.find(
      ({ labels }) => labels[PATTERN_FIELD] === pattern.title && labels[LEVEL_FIELD] === pattern.level,
    );
    return { ...pattern, counts: own?.values ?? [] };
  });
  const isCut = data.result.length === MAX_LISTED_PATTERNS || data.result.length > listed.length;
  const others = isCut ? listed.reduce((rest, { count }) => rest - count, await countLines(query, range, signal)) : 0;
  return { patterns, others, warnings };
}

/** The counts are of use even if the query for the bars exceeds a limit. */
function withoutBars(error: unknown): never[] {
  if (error instanceof ApiError) return [];
  throw error;
}

export function ResultPatterns({ query }: { query: LogQuery }) {
  const range = useTimeRange();
  const state = useData((signal) => loadPatterns(query, range, signal), [query, range]);
  return (
    <Loaded state={state}>
      {({ patterns, others, warnings }) => (
        <>
          <Warnings warnings={warnings} />
          {patterns.length === 0 && <Empty title="No patterns" />}
          <ol class="log-patterns">
            {patterns.map((pattern) => (
              <PatternRow
                key={`${pattern.level} ${pattern.title}`}
                query={query}
                pattern={pattern}
                hasOtherLevels={patterns.some((other) => other !== pattern && other.title === pattern.title)}
              />
            ))}
          </ol>
          {others > 0 && (
            <p class="row log-more muted">
              All other patterns have {plural(others, "line")}. Exclude some of these to see rarer ones.
            </p>
          )}
        </>
      )}
    </Loaded>
  );
}

interface PatternRowProps {
  query: LogQuery;
  pattern: ResultPattern;
  hasOtherLevels: boolean;
}

function PatternRow({ query, pattern, hasOtherLevels }: PatternRowProps) {
  const { title, level, count, counts } = pattern;
  const field = { name: PATTERN_FIELD, value: title, source: "anywhere" } as const;
  const ofLevel = hasOtherLevels ? withFilter(query, { ...field, name: LEVEL_FIELD, value: level }, "=") : query;
  return (
    <li>
      <span class="number">{formatCount(count)}</span>
      <Sparkline values={counts} color={`var(--level-${toLevel(level)})`} height={18} />
      <span class={`badge ${level}`}>{level}</span>
      <a class="mono" href={currentUrl({ query: joinQuery(withFilter(ofLevel, field, "=")), view: null })}>
        {plainText(title)}
      </a>
      <IconButton
        icon="−"
        label={`Exclude ${shortText(title)}`}
        onClick={() => showQuery(withFilter(query, field, "!="))}
      />
    </li>
  );
}

// "What changed?": the patterns and fields of a selection against the time before it.

import "./changes.css";
import { getOuro } from "../api/ouro";
import type { Changes } from "../api/types";
import { useData } from "../api/useData";
import type { ChartSeries } from "../components/chart/model";
import { Choice } from "../components/Choice";
import { CopyButton } from "../components/CopyButton";
import { Loaded, Warnings } from "../components/Status";
import { TimeChart } from "../components/TimeChart";
import { formatCount } from "../format/number";
import { formatInterval } from "../format/time";
import { navigate, pageUrl, setParams, useParams } from "../shell/router";
import { rangeParams, useTimeRange } from "../shell/timeRange";
import { ApplicationPicker, EmptyApplication } from "./ApplicationPicker";
import { BlindSpots } from "./BlindSpots";
import { FieldChanges, useFieldRows } from "./FieldChanges";
import { Findings } from "./Findings";
import { MarkedErrors } from "./MarkedErrors";
import { useMarks } from "./marks";
import { patternId, PatternList } from "./PatternList";
import { ALL_STREAMS, describeGroup, groupChanges, isAgainstLastWeek } from "./wording";

export function ChangesPage() {
  const params = useParams();
  const range = useTimeRange();
  const query = params.get("query") || undefined;
  const find = params.get("find") === "true";
  const baseline = params.get("baseline") === "week" ? "week" : "before";
  const state = useData(
    (signal) => getOuro("changes", { params: { start: range.start, end: range.end, query, find, baseline }, signal }),
    [range, query, find, baseline],
  );

  return (
    <>
      <div class="row">
        <h1>What changed?</h1>
        <ApplicationPicker query={query} />
        <Choice
          label="Selection"
          options={{ true: "Where trouble began", false: "Whole range" }}
          value={String(find)}
          onChange={(value) => setParams({ find: value })}
        />
        <Choice
          label="Baseline"
          options={{ before: "Against the time before", week: "Against last week" }}
          value={baseline}
          onChange={(value) => setParams({ baseline: value === "week" ? value : null })}
        />
      </div>
      <Loaded state={state}>{(changes) => <Comparison changes={changes} query={query} />}</Loaded>
    </>
  );
}

interface ComparisonProps {
  changes: Changes;
  query?: string;
}

function Comparison({ changes, query }: ComparisonProps) {
  const { patterns, findings, largest, baseline } = changes;
  const fields = useFieldRows(changes, query);
  const marks = useMarks();
  const isSelected = (name: string) => !query?.includes('service_name="') || query.includes(JSON.stringify(name));
  const changed = new Set(patterns.map(patternId));
  const otherErrors = largest.filter((one) => one.severity === "error" && !changed.has(patternId(one)));
  const isUsual = baseline && patterns.length + findings.length + fields.lines.length === 0;
  const hasLines = changes.line_counts.some((count) => count > 0);
  return (
    <>
      <Warnings warnings={changes.warnings} />
      {findings.length > 0 && <Findings changes={changes} />}
      <BlindSpots changes={changes} query={query} />
      {hasLines && <Timeline changes={changes} query={query} />}
      {!hasLines && findings.length === 0 && (
        <EmptyApplication query={query} title="No log lines to compare">
          Choose another time range or service.
        </EmptyApplication>
      )}
      {!hasLines && findings.some(({ kind }) => kind !== "silence" && kind !== "slowdown") && (
        <p class="notice">
          There are no log lines in this time range. An outage lasts until something succeeds, even after its lines have
          expired.
        </p>
      )}
      {isUsual && (
        <p class="notice ok">
          Nothing unusual changed. The selection has the same kinds of lines as its baseline, in similar numbers.
        </p>
      )}
      {groupChanges(patterns).map((group) => (
        <PatternList
          key={group[0].group}
          title={describeGroup(group, changes)}
          patterns={group}
          changes={changes}
          marks={marks}
        />
      ))}
      <FieldChanges changes={changes} {...fields} />
      {patterns.length === 0 && largest.length > 0 && (
        <PatternList title="Most frequent in the selection" patterns={largest} changes={changes} marks={marks} />
      )}
      {patterns.length > 0 && otherErrors.length > 0 && (
        <PatternList title="Other errors" patterns={otherErrors} changes={changes} marks={marks} />
      )}
      <MarkedErrors marks={marks.filter(({ application }) => isSelected(application))} />
    </>
  );
}

function Timeline({ changes, query }: ComparisonProps) {
  const { start, step, selection, baseline, line_counts, error_counts, releases } = changes;
  const selected = rangeParams(selection);
  const params = useParams();
  const kept = { query, event: params.get("event"), baseline: params.get("baseline") };
  const permalink = new URL(pageUrl("changes", { ...selected, ...kept }), location.href);
  const others = line_counts.map((count, index) => Math.max(0, count - error_counts[index]));
  // Last week's steps are drawn over those of the selection, and not before them.
  const skipped = isAgainstLastWeek(changes) ? line_counts.length / 2 : 0;
  const lastWeek: ChartSeries[] = [
    { label: "lines a week earlier", values: line_counts.slice(0, skipped), kind: "lines", color: "var(--series-0)" },
  ];

  return (
    <section class="card" aria-label="Timeline">
      <div class="row">
        <p class="changes-intervals">
          <span class="badge accent">{formatInterval(selection)}</span>{" "}
          {baseline ? `compared with ${formatInterval(baseline)}` : "has no lines in its baseline to compare with"}.{" "}
          <span class="muted">Drag to select another range.</span>
        </p>
        <a class="button small" href={pageUrl("logs", { ...selected, query: query ?? ALL_STREAMS })}>
          Logs of the selection
        </a>
        <CopyButton class="small" label="Copy link" text={permalink.href} />
      </div>
      <TimeChart
        label="Lines and errors before and in the selection"
        kind="bars"
        height={150}
        range={skipped ? selection : changes}
        times={line_counts.map((_, index) => start + index * step).slice(skipped)}
        series={[
          { label: "errors", values: error_counts.slice(skipped), stack: "now", color: "var(--error-fill)" },
          { label: "other lines", values: others.slice(skipped), stack: "now", color: "var(--neutral)" },
          ...(skipped ? lastWeek : []),
        ]}
        format={formatCount}
        highlight={skipped ? undefined : selection}
        onSelect={(range) => navigate(pageUrl("changes", { ...rangeParams(range), query }))}
        markers={releases.flatMap(({ application, name, time }) =>
          time === null ? [] : [{ time, label: `${application} ${name}` }],
        )}
      />
    </section>
  );
}

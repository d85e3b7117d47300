// The figures of one application: in total, and day by day.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Objective, PeriodFigures, ResourceFigures, ServiceResources, TenantFigures } from "../api/types";
import { Choice } from "../components/Choice";
import { TimeChart } from "../components/TimeChart";
import { formatBytes, formatNumber, formatPercent, plural } from "../format/number";
import { pageUrl } from "../shell/router";
import { addDays } from "../usage/totals";
import { FigureTable } from "./FigureTable";
import { FIGURE_COLUMNS, formatAvailability, isPartlyMeasured, knowsFailures, RESOURCE_COLUMNS } from "./wording";

const MEASURE_TITLES = {
  requests: "Requests",
  failed_requests: "Failed",
  delivered_bytes: "Delivered",
  lines: "Lines",
};
const SOURCE_NAMES = {
  lines: "access lines",
  metrics: "metrics",
  spans: "spans, which may be sampled",
  rule: "an exact rule",
};
/** Colours the days of an application without an objective. */
const USUAL_PERCENT = 99.9;

interface DayFigures extends PeriodFigures {
  day: string;
  isIncomplete: boolean;
  resources?: ResourceFigures;
}

interface ApplicationDaysProps {
  /** Of one application. */
  figures: TenantFigures;
  resources?: ServiceResources;
  objective?: Objective;
  explanation: string;
  children: ComponentChildren;
}

export function ApplicationDays({ figures, resources, objective, explanation, children }: ApplicationDaysProps) {
  const [{ total, is_service }] = figures.applications;
  const days = splitDays(figures, resources);
  const sources = total.request_sources.map((source) => SOURCE_NAMES[source]).join(" and ");
  const rows = days
    .filter((own) => own.lines + own.requests + own.coverage + (own.resources?.coverage ?? 0) > 0)
    .map((own) => ({ heading: own.day, figures: own, resources: own.resources, note: describeDay(own) }));

  const totals = Object.entries(FIGURE_COLUMNS).map(([title, format]) => [title, format(total)]);
  if (resources)
    totals.push(...Object.entries(RESOURCE_COLUMNS).map(([title, format]) => [title, format(resources.total)]));

  return (
    <>
      <section class="card stack" aria-label="Totals">
        <dl class="figures-totals">
          {totals.map(([title, text]) => (
            <div>
              <dt class="muted small">{title}</dt>
              <dd>{text}</dd>
            </div>
          ))}
        </dl>
        <AvailabilityStrip days={days} percent={objective?.percent ?? USUAL_PERCENT} />
        <p class="muted small">
          {explanation} Here, {formatPercent(total.coverage)} of the time has data.{" "}
          {sources && `Requests are counted from ${sources}.`}{" "}
          {(is_service || resources) && <a href={pageUrl("services")}>This is a declared service.</a>}
        </p>
      </section>
      {children}
      {rows.length > 0 && <TrafficChart days={days} />}
      {rows.length > 0 && <FigureTable by="Day" noteTitle="Note" rows={rows.toReversed()} />}
    </>
  );
}

function splitDays(
  { start, step, incomplete, applications }: TenantFigures,
  resources?: ServiceResources,
): DayFigures[] {
  return applications[0].steps.map((figures, index) => {
    const time = start + index * step;
    const isIncomplete = incomplete.some((range) => range.start < time + step && time < range.end);
    return {
      ...figures,
      day: new Date(time * 1000).toISOString().slice(0, 10),
      isIncomplete,
      resources: resources?.steps[index],
    };
  });
}

function describeDay({ isIncomplete, untrusted_hours, former_hours, resources }: DayFigures): string {
  const notes = [];
  if (isIncomplete) notes.push("incomplete");
  if (untrusted_hours > 0) notes.push(`${plural(untrusted_hours, "hour")} missing`);
  if (former_hours > 0) notes.push("counted by 0.3.0");
  if (isPartlyMeasured(resources)) notes.push(`hosting measured for ${formatPercent(resources.coverage)}`);
  return notes.join(", ");
}

function AvailabilityStrip({ days, percent }: { days: DayFigures[]; percent: number }) {
  const legend = { met: `at least ${percent}%`, missed: "less", unknown: "unknown", incomplete: "incomplete" };

  function classOf({ availability, isIncomplete }: DayFigures): string {
    const mark = isIncomplete ? "figures-incomplete" : "";
    if (availability === null) return `figures-unknown ${mark}`;
    return `figures-${parseFloat(formatAvailability(availability)) >= percent ? "met" : "missed"} ${mark}`;
  }

  return (
    <div>
      <div class="figures-strip" role="img" aria-label="Availability by day" style={{ gap: `${15 / days.length}%` }}>
        {days.map((own) => (
          <i class={classOf(own)} title={`${own.day}: ${formatAvailability(own.availability)}`} />
        ))}
      </div>
      <p class="row muted small">
        <span class="figures-since">{days[0].day} to today</span>
        {Object.entries(legend).map(([name, text]) => (
          <span>
            <i class={`swatch figures-${name}`} /> {text}
          </span>
        ))}
      </p>
    </div>
  );
}

/** The axis is in the reader's zone. A bar at local midnight stands above its own date. */
const midnight = (day: string) => Date.parse(`${day}T00:00`) / 1000;

function TrafficChart({ days }: { days: DayFigures[] }) {
  const hasRequests = days.some(({ requests }) => requests > 0);
  const [measure, setMeasure] = useState<keyof typeof MEASURE_TITLES>(hasRequests ? "requests" : "lines");
  const label = MEASURE_TITLES[measure];
  const values = days.map((own) => {
    if (measure === "failed_requests" && !knowsFailures(own)) return null;
    return measure === "lines" || own.request_sources.length > 0 ? own[measure] : null;
  });
  return (
    <section class="card stack">
      <Choice label="Measure" options={MEASURE_TITLES} value={measure} onChange={(name) => setMeasure(name)} />
      <TimeChart
        label={`${label} by day`}
        kind="bars"
        height={170}
        legend={false}
        onSelect={null}
        range={{ start: midnight(days[0].day), end: midnight(addDays(days[0].day, days.length)) }}
        times={days.map(({ day }) => midnight(day))}
        series={[{ label, values }]}
        format={measure === "delivered_bytes" ? formatBytes : formatNumber}
      />
    </section>
  );
}

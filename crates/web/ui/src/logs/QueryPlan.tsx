// How the server runs a query, and what it skips and reads. That takes another run, so it loads only while it is open.

import { useState } from "preact/hooks";
import { getJson } from "../api/http";
import type { Params } from "../api/params";
import type { LokiRead, LokiScanCounts, LokiSelectorPlan } from "../api/types";
import { useData } from "../api/useData";
import { Loaded, Loading } from "../components/Status";
import { formatBytes, formatCount } from "../format/number";
import { CATEGORIZE, LOKI_API } from "./api";

interface PlanRequest {
  route: "query" | "query_range";
  params: Params;
}

const describePlan = (plan: LokiSelectorPlan) => ({
  Selector: plan.selector,
  Index: plan.index ?? "not used",
  Stages: plan.stages.join("\n"),
  Dropped: plan.dropped.join("\n"),
  "Labels read": plan.labels?.join(", ") ?? "all",
});

function describeRead(read: LokiRead): string {
  const parts = [`${read.tenant}: ${read.source.replaceAll("_", " ")} (${formatCount(read.count)}) on ${read.runs_on}`];
  if (read.hides_rows) parts.push("without hidden rows");
  if (read.added_labels.length > 0) parts.push(`with ${read.added_labels.join(" and ")}`);
  return parts.join(", ");
}

const describeCounts = (counts: LokiScanCounts) => ({
  ...(counts.objects_skipped ? { Objects: `${formatCount(counts.objects_skipped)} skipped` } : {}),
  "Row groups": `${formatCount(counts.groups_skipped)} skipped, ${formatCount(counts.groups_read)} read`,
  Rows: [
    `${formatCount(counts.rows_skipped)} skipped`,
    `${formatCount(counts.rows_counted)} from stored counts`,
    `${formatCount(counts.rows_read)} read`,
  ].join(", "),
  "Lines built": formatCount(counts.lines_built),
  Decoded: formatBytes(counts.bytes_decoded),
});

async function loadSections({ route, params }: PlanRequest, signal: AbortSignal): Promise<Record<string, string>[]> {
  const options = { params: { ...params, explain: true }, headers: CATEGORIZE, signal };
  const { explain } = (await getJson(`${LOKI_API}/${route}`, options)).data;
  if (!explain) throw new Error("The querier returned no plan.");
  const reads = explain.reads.map(describeRead).join("\n");
  return [...explain.plans.map(describePlan), { Reads: reads, ...describeCounts(explain.counts) }];
}

function PlanSection({ rows }: { rows: Record<string, string> }) {
  return (
    <dl>
      {Object.entries(rows).map(([name, value]) => (
        <>
          <dt class="muted">{name}</dt>
          <dd>{value || "none"}</dd>
        </>
      ))}
    </dl>
  );
}

function LoadedPlan(request: PlanRequest) {
  const state = useData((signal) => loadSections(request, signal), [JSON.stringify(request)]);
  if (state.isLoading) return <Loading />;
  return (
    <>
      <Loaded state={state}>{(sections) => sections.map((rows) => <PlanSection rows={rows} />)}</Loaded>
      <p class="muted">The counts leave out recent lines that are not yet stored in columns.</p>
    </>
  );
}

export function QueryPlan(request: PlanRequest) {
  const [isOpen, setOpen] = useState(false);
  return (
    <details class="small log-plan" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary class="muted">Query plan</summary>
      {isOpen && <LoadedPlan {...request} />}
    </details>
  );
}

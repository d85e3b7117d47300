// Values of labels and fields whose share of the lines changed.

import { getOuro } from "../api/ouro";
import type { Changes, PatternChange, SampledChange } from "../api/types";
import { useData } from "../api/useData";
import { ErrorNotice } from "../components/Status";
import { formatPercent } from "../format/number";
import { pageUrl } from "../shell/router";
import { rangeParams } from "../shell/timeRange";
import { fieldQuery, selectorOf } from "./wording";

type FieldRow = SampledChange & { query: string; isSampled?: boolean };

interface FieldRows {
  lines: FieldRow[];
  /** What sets the lines of the first rising pattern apart. */
  ofPattern: FieldRow[];
  pattern?: PatternChange;
  error?: Error;
}

/** Adds the fields of sampled lines, which take a second request, to those that were counted. */
export function useFieldRows(changes: Changes, query?: string): FieldRows {
  const { selection, baseline, patterns } = changes;
  const pattern = patterns.find(({ change }) => change === "new" || change === "more");
  const sampledQuery = pattern?.query ?? selectorOf(query);
  const { data, error, isLoading } = useData(
    async (signal) => {
      const params = {
        ...selection,
        baseline_start: baseline?.start,
        baseline_end: baseline?.end,
        query: sampledQuery,
      };
      return baseline && getOuro("changes/fields", { params, signal });
    },
    [changes],
  );
  const withQuery = (field: SampledChange) => ({
    ...field,
    isSampled: true,
    query: fieldQuery({ ...field, is_label: false }, sampledQuery),
  });
  const sampled = isLoading ? null : data;
  const ofPattern = sampled?.pattern.map(withQuery) ?? [];
  const counted = changes.fields.map((field) => ({ ...field, query: fieldQuery(field, query) }));
  return { lines: [...counted, ...(sampled?.lines.map(withQuery) ?? [])], ofPattern, pattern, error };
}

export function FieldChanges({ changes, lines, ofPattern, pattern, error }: FieldRows & { changes: Changes }) {
  return (
    <>
      {error && <ErrorNotice error={error} />}
      <FieldTable
        title={`What sets “${pattern?.title}” apart`}
        headers={["Share of other lines", "Of these lines"]}
        rows={ofPattern}
        changes={changes}
      />
      <FieldTable
        title="Fields"
        headers={["Share in the baseline", "In the selection"]}
        rows={lines}
        changes={changes}
      />
    </>
  );
}

interface FieldTableProps {
  title: string;
  headers: [string, string];
  rows: FieldRow[];
  changes: Changes;
}

function FieldTable({ title, headers, rows, changes }: FieldTableProps) {
  if (rows.length === 0) return null;
  return (
    <section class="card field-changes">
      <h2 class="truncate">{title}</h2>
      <table>
        <thead>
          <tr>
            <th>Value</th>
            <th>{headers[0]}</th>
            <th>{headers[1]}</th>
          </tr>
        </thead>
        <tbody>
          {rows.map(({ name, value, query, share, baseline_share, isSampled }) => (
            <tr key={query}>
              <td>
                <a class="mono" href={pageUrl("logs", { ...rangeParams(changes), query })}>
                  {name}={value}
                </a>
                {isSampled && <span class="muted small"> among lines with this field</span>}
              </td>
              <ShareCell share={baseline_share} color="var(--neutral)" />
              <ShareCell share={share} color="var(--series-1)" />
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

function ShareCell({ share, color }: { share: number; color: string }) {
  return (
    <td class="share">
      <span class="number">{formatPercent(share)}</span>
      <i class="swatch" style={{ "--share": share, background: color }} />
    </td>
  );
}

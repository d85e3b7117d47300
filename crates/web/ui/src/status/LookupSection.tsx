// The part of the editor for a page's look-up.

import { getOuro } from "../api/ouro";
import type { StatusPageLookup } from "../api/types";
import { useData } from "../api/useData";
import { ErrorNotice } from "../components/Status";
import { listLookupMetrics, type LookupBreakdown, suggestBreakdowns, withLookupSource } from "./draft";
import { ChosenList, SelectField, TextField } from "./fields";

const toOptions = (names: string[]) => Object.fromEntries(names.map((name) => [name, name]));
const describeBreakdown = ({ label, metric }: LookupBreakdown) => `By ${label}${metric ? `, from ${metric}` : ""}`;

export function LookupSection({
  lookup,
  onChange,
}: {
  lookup: StatusPageLookup;
  onChange: (lookup?: StatusPageLookup) => void;
}) {
  const { tenant, title, metric, label, breakdowns = [] } = lookup;
  const choices = useData((signal) => getOuro("status-page/choices", { tenant, signal }), [tenant]);
  const counts = choices.data?.counts ?? {};

  return (
    <section class="card stack" aria-label="Look-up">
      <h2>Look-up</h2>
      <div class="status-fields">
        <TextField label="Heading" required value={title} onChange={(text) => onChange({ ...lookup, title: text })} />
        <SelectField
          label={`Kept counts of ${tenant}`}
          options={toOptions(listLookupMetrics(counts))}
          value={metric}
          onChange={(chosen) => onChange(withLookupSource(lookup, chosen, label, counts))}
        />
        <SelectField
          label="Visitors type a"
          options={toOptions(counts[metric]?.labels ?? [])}
          value={label}
          onChange={(chosen) => onChange(withLookupSource(lookup, metric, chosen, counts))}
        />
        <button type="button" onClick={() => onChange(undefined)}>
          Remove the look-up
        </button>
      </div>
      {choices.error && <ErrorNotice error={choices.error} onRetry={choices.reload} />}
      <ChosenList
        items={breakdowns}
        describe={describeBreakdown}
        onChange={(changed) => onChange({ ...lookup, breakdowns: changed })}
      >
        {() => <span class="grow" />}
      </ChosenList>
      <div class="row">
        {suggestBreakdowns(lookup, counts).map((added) => (
          <button
            key={describeBreakdown(added)}
            type="button"
            onClick={() => onChange({ ...lookup, breakdowns: [...breakdowns, added] })}
          >
            + {describeBreakdown(added)}
          </button>
        ))}
      </div>
      <p class="muted">
        Anyone can see the totals of any {label}, and the values of the labels that you add. Do not choose users,
        addresses or private paths. Further kept counts must count the same lines.
      </p>
    </section>
  );
}

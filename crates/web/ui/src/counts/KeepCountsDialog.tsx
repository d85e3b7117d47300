// Saves an exact rule for the lines of a search.

import { useState } from "preact/hooks";
import { saveGroup } from "../alerts/groupStorage";
import { ruleId } from "../alerts/rules";
import { prometheus } from "../api/query";
import { useData } from "../api/useData";
import { ActionForm } from "../components/ActionForm";
import { Choice } from "../components/Choice";
import { Dialog } from "../components/Dialog";
import { ErrorNotice } from "../components/Status";
import { parseDuration } from "../format/time";
import type { FieldSummary } from "../logs/fields";
import { isMeasurement } from "../logs/fieldSeries";
import type { LogQuery } from "../logs/query";
import { pageUrl } from "../shell/router";
import { type CountChoice, countExpression, exactGroup } from "./exactRule";
import { TotalLinks, totalsQuery } from "./TotalLinks";

const NAMESPACE = { source: "loki", file: "counts" } as const;
const INTERVALS = { "1h": "Hour", "1d": "Day (UTC)" };
/** Rulers hand over their exact rules at least every ten seconds. */
const MAX_WAIT_SECONDS = 20;

interface KeepCountsProps {
  query: LogQuery;
  fields: FieldSummary[];
  onClose: () => void;
}

export function KeepCountsDialog({ query, fields, onClose }: KeepCountsProps) {
  const [saved, setSaved] = useState<CountChoice>();
  return (
    <Dialog title="Keep these counts" onClose={onClose}>
      {saved ? <SavedCounts {...saved} /> : <CountForm query={query} fields={fields} onSaved={setSaved} />}
    </Dialog>
  );
}

function CountForm(props: { query: LogQuery; fields: FieldSummary[]; onSaved: (choice: CountChoice) => void }) {
  // New lines must not change the options while one chooses.
  const [fields] = useState(props.fields);
  const [choice, setChoice] = useState<CountChoice>({ name: "", sum: "lines", by: [], interval: "1h" });
  const change = (changes: Partial<CountChoice>) => setChoice({ ...choice, ...changes });
  const sums: CountChoice["sum"][] = ["lines", "bytes", ...fields.filter(isMeasurement)];
  const save = () => saveGroup(NAMESPACE, exactGroup(props.query, choice));

  function chooseSum(sum: CountChoice["sum"]) {
    change({ sum, by: choice.by.filter((field) => field !== sum) });
  }

  function toggle(field: FieldSummary) {
    change({ by: choice.by.includes(field) ? choice.by.filter((other) => other !== field) : [...choice.by, field] });
  }

  return (
    <ActionForm label="Keep" action={save} onDone={() => props.onSaved(choice)}>
      <p>Counts every stored and future line of this search once. The totals stay when the lines expire.</p>
      <label class="field">
        Name of the new metric
        <input
          required
          pattern="[a-zA-Z_]\w*"
          title="Letters, digits and _, beginning with a letter"
          placeholder="downloads"
          onInput={(event) => change({ name: event.currentTarget.value })}
        />
      </label>
      <label class="field">
        Add up
        <select onChange={(event) => chooseSum(sums[event.currentTarget.selectedIndex])}>
          {sums.map((sum) => (
            <option>{sumTitle(sum)}</option>
          ))}
        </select>
      </label>
      <div class="field" role="group" aria-label="Separately by">
        Separately by
        <div class="row">
          {fields.map((field) => (
            <button
              type="button"
              class="small"
              aria-pressed={choice.by.includes(field)}
              disabled={field === choice.sum}
              onClick={() => toggle(field)}
            >
              {field.name}
            </button>
          ))}
        </div>
      </div>
      <div class="row">
        <span class="muted">For each</span>
        <Choice
          label="For each"
          options={INTERVALS}
          value={choice.interval}
          onChange={(interval) => change({ interval })}
        />
      </div>
      <pre class="code-block">{countExpression(props.query, choice)}</pre>
    </ActionForm>
  );
}

function sumTitle(sum: CountChoice["sum"]): string {
  if (sum === "lines") return "Lines";
  return sum === "bytes" ? "Bytes of the lines" : `The field ${sum.name}`;
}

/** Queries know a rule only some seconds after it was saved. Returns whether it has totals by then. */
async function waitForTotals(query: string, signal: AbortSignal): Promise<boolean> {
  for (let attempt = 0; attempt < MAX_WAIT_SECONDS; attempt++) {
    const { data } = await prometheus.query(`count(${query})`, Date.now() / 1000, signal);
    if (data.result.length > 0) return true;
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
  return false;
}

function SavedCounts({ name, interval }: CountChoice) {
  const metric = { name, interval: parseDuration(interval)! };
  const hasTotals = useData((signal) => waitForTotals(totalsQuery(metric), signal), []);
  return (
    <>
      <p role="status">
        Ouro now keeps <code>{name}</code>.{" "}
        <a href={pageUrl("alerts", { rule: ruleId({ ...NAMESPACE, name }, 0) })}>The rule</a> shows its progress.
        {hasTotals.isLoading && " Counting…"}
        {hasTotals.data === false && " It has counted no line of the last 30 days so far."}
      </p>
      {hasTotals.error && <ErrorNotice error={hasTotals.error} onRetry={hasTotals.reload} />}
      {hasTotals.data && <TotalLinks {...metric} />}
    </>
  );
}

// Saves an exact rule for the lines of a search.

import { useState } from "preact/hooks";
import { saveGroup } from "../alerts/groupStorage";
import { ruleId } from "../alerts/rules";
import { ActionForm } from "../components/ActionForm";
import { Choice } from "../components/Choice";
import { Dialog } from "../components/Dialog";
import { parseDuration } from "../format/time";
import type { FieldSummary } from "../logs/fields";
import { isMeasurement } from "../logs/fieldSeries";
import type { LogQuery } from "../logs/query";
import { pageUrl } from "../shell/router";
import { type CountChoice, countExpression, exactGroup } from "./exactRule";
import { TotalLinks } from "./TotalLinks";

const NAMESPACE = { source: "loki", file: "counts" } as const;
const INTERVALS = { "1h": "Hour", "1d": "Day (UTC)" };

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

function SavedCounts({ name, interval }: CountChoice) {
  return (
    <>
      <p role="status">
        Ouro now keeps <code>{name}</code>. It counts the past first; the totals of this{" "}
        {interval === "1d" ? "day" : "hour"} follow later.{" "}
        <a href={pageUrl("alerts", { rule: ruleId({ ...NAMESPACE, name }, 0) })}>The rule</a> shows its progress.
      </p>
      <TotalLinks name={name} interval={parseDuration(interval)!} />
    </>
  );
}

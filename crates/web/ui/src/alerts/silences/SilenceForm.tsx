// Creates a silence, and shows beforehand what it matches.

import { useState } from "preact/hooks";
import type { AlertmanagerAlert, Labels } from "../../api/types";
import { useData } from "../../api/useData";
import { ActionForm, TitleField } from "../../components/ActionForm";
import { plural } from "../../format/number";
import { parseDuration } from "../../format/time";
import { useSession } from "../../shell/session";
import { createSilence, fetchList } from "../alertmanager";
import { EditButton } from "../ManageDialog";
import { formatMatcher, matchersText, parseMatchers } from "./matchers";

/** The server moves a start in the past to its own time, so a fast clock here does not delay the silence. */
const START_AT_ONCE = "2000-01-01T00:00:00Z";

export function SilenceButton({ labels, ...button }: { labels: Labels; label: string; class?: string }) {
  return (
    <EditButton {...button} title="Silence alerts">
      {(onDone) => <SilenceForm labels={labels} onDone={onDone} />}
    </EditButton>
  );
}

function SilenceForm({ labels, onDone }: { labels: Labels; onDone: () => void }) {
  const createdBy = useSession().user ?? "anonymous";
  const [text, setText] = useState(matchersText(labels));
  const { data: matched } = useData(
    async (signal) =>
      text.trim() ? fetchList("alerts", signal, { filter: parseMatchers(text).map(formatMatcher) }) : null,
    [text],
  );

  function save({ duration, comment }: Record<string, string>) {
    const seconds = parseDuration(duration.replaceAll(" ", ""));
    if (!seconds) throw new Error(`“${duration}” is not a duration. Write one such as 30m, 2h or 7d.`);
    const endsAt = new Date(Date.now() + seconds * 1000).toISOString();
    return createSilence({ matchers: parseMatchers(text), startsAt: START_AT_ONCE, endsAt, createdBy, comment });
  }

  return (
    <ActionForm label="Silence" action={save} onDone={onDone}>
      <label class="field">
        Matchers, one on each line. Remove a line to silence more alerts.
        <textarea
          class="mono"
          rows={5}
          required
          spellcheck={false}
          placeholder={'alertname="DiskFull"\nhost=~"db-.+"'}
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </label>
      <p class="truncate" role="status">
        {matched ? describeMatches(matched) : "The operators are =, !=, =~ and !~."}
      </p>
      <TitleField label="Duration, such as 30m, 2h or 7d" name="duration" initial="2h" />
      <TitleField label="Reason" name="comment" />
    </ActionForm>
  );
}

export function describeMatches(alerts: AlertmanagerAlert[]): string {
  if (alerts.length === 0) return "Matches no alert that fires now.";
  const names = new Set(alerts.map(({ labels }) => labels.alertname));
  return `Matches ${plural(alerts.length, "firing alert")}: ${[...names].join(", ")}.`;
}

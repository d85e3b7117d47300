// Adds, edits and deletes rule groups.

import { useData } from "../api/useData";
import { ActionForm, TitleField } from "../components/ActionForm";
import { Loaded } from "../components/Status";
import { plural } from "../format/number";
import { deleteGroup, isEditable, readGroup, saveGroup } from "./groupStorage";
import { ManageButton } from "./ManageDialog";
import type { RuleGroup } from "./rules";
import { YamlField } from "./YamlField";

const EXAMPLE = `name: errors
interval: 1m
rules:
  - alert: ManyErrors
    expr: sum by (service_name) (count_over_time({service_name=~".+"} |~ "(?i)error" [5m])) > 10
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.service_name }} logged {{ $value }} errors in five minutes"
      lines: "{{ lines 5 }}"
`;

export function AddGroupButton() {
  return (
    <ManageButton label="Add rules" title="Add a group of rules" isWide>
      {(onDone) => (
        <ActionForm label="Save" action={({ file, yaml }) => saveGroup({ file: file.trim() }, yaml)} onDone={onDone}>
          <p class="muted">
            One group of a Prometheus rule file. <code>expr</code> is LogQL or PromQL; try it in Logs or Metrics first.
          </p>
          <TitleField label="Namespace, a folder for groups" name="file" initial="default" />
          <YamlField initial={EXAMPLE} />
        </ActionForm>
      )}
    </ManageButton>
  );
}

export function GroupButtons({ group }: { group: RuleGroup }) {
  if (!isEditable(group)) return null;
  return (
    <>
      <ManageButton class="small" label="Edit group" title={`Edit “${group.name}” in ${group.file}`} isWide>
        {(onDone) => <EditForm group={group} onDone={onDone} />}
      </ManageButton>
      <ManageButton class="small" label="Delete group" title={`Delete “${group.name}”?`}>
        {(onDone) => (
          <ActionForm label="Delete" action={() => deleteGroup(group)} onDone={onDone}>
            <p>
              This deletes {plural(group.rules.length, "rule")} and cannot be undone:{" "}
              {group.rules.map(({ name }) => name).join(", ")}.
            </p>
          </ActionForm>
        )}
      </ManageButton>
    </>
  );
}

function EditForm({ group, onDone }: { group: RuleGroup; onDone: () => void }) {
  return (
    <Loaded state={useData((signal) => readGroup(group, signal), [])}>
      {(stored) => (
        <ActionForm label="Save" action={({ yaml }) => saveGroup(group, yaml, group.name)} onDone={onDone}>
          <p class="muted">
            If you change <code>name</code>, you save a copy and this group stays.
          </p>
          <YamlField initial={stored} />
        </ActionForm>
      )}
    </Loaded>
  );
}

// Adds, edits and deletes rule groups.

import type { RulerGroupState } from "../api/types";
import { useData } from "../api/useData";
import { ActionForm, TitleField } from "../components/ActionForm";
import { Loaded, Warnings } from "../components/Status";
import { plural } from "../format/number";
import { FileBadge } from "../projects/FileBadge";
import { AlertForm } from "./form/AlertForm";
import { parseGroup } from "./form/group";
import { mayBeFromForm } from "./form/storage";
import { deleteGroup, isEditable, readGroup, saveGroup } from "./groupStorage";
import { EditButton } from "./ManageDialog";
import { YamlField } from "./YamlField";

const EXAMPLE = `name: errors
interval: 1m
rules:
  - alert: ManyErrors
    expr: sum by (service_name) (count_over_time({service_name=~".+"} | classify | line_level="error" [5m])) > 10
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: "{{ $labels.service_name }} logged {{ $value }} errors in five minutes"
      lines: "{{ lines 5 }}"
  - alert: RequestsFailOrAreRefused
    expr: |
      (sum by (service_name) (count_over_time({service_name=~".+"} | classify | request_status=~"5..|400" [5m])) >= 10)
        / sum by (service_name) (count_over_time({service_name=~".+"} | classify | line_kind="request" [5m])) > 0.5
    for: 10m
    labels:
      severity: critical
    annotations:
      summary: "{{ $labels.service_name }} fails or refuses {{ $value | humanizePercentage }} of its requests"
`;

export function AddGroupButton() {
  return (
    <EditButton label="Add rules" title="Add a group of rules" isWide>
      {(onDone) => (
        <ActionForm label="Save" action={({ file, yaml }) => saveGroup({ file: file.trim() }, yaml)} onDone={onDone}>
          <p class="muted">
            One group of a Prometheus rule file. <code>expr</code> is LogQL or PromQL; try it in Logs or Metrics first.
          </p>
          <TitleField label="Namespace, a folder for groups" name="file" initial="default" />
          <YamlField initial={EXAMPLE} />
        </ActionForm>
      )}
    </EditButton>
  );
}

const describeEnd = (count: number) =>
  `${plural(count, "firing alert")} will end within minutes, even if the trouble goes on. Messages call that “no longer reported”.`;

export function GroupButtons({ group }: { group: RulerGroupState }) {
  if (!isEditable(group)) return null;
  const isAlert = mayBeFromForm(group);
  const firing = group.rules.flatMap(({ alerts }) => alerts ?? []).filter(({ state }) => state === "firing");
  return (
    <>
      <FileBadge kind={group.source === "loki" ? "log_rules" : "rules"} id={group.file} />
      {isAlert && (
        <EditButton class="small" label="Edit alert" title={`Edit “${group.name}”`} isWide>
          {(onDone) => <EditForm group={group} prefersForm onDone={onDone} />}
        </EditButton>
      )}
      <EditButton
        class="small"
        label={isAlert ? "Edit as YAML" : "Edit group"}
        title={`Edit “${group.name}” in ${group.file}`}
        isWide
      >
        {(onDone) => <EditForm group={group} onDone={onDone} />}
      </EditButton>
      <EditButton class="small" label={isAlert ? "Delete alert" : "Delete group"} title={`Delete “${group.name}”?`}>
        {(onDone) => (
          <ActionForm label="Delete" action={() => deleteGroup(group)} onDone={onDone}>
            <p>
              This deletes {plural(group.rules.length, "rule")} and cannot be undone:{" "}
              {group.rules.map(({ name }) => name).join(", ")}.
            </p>
            <Warnings warnings={firing.length > 0 ? [describeEnd(firing.length)] : []} />
          </ActionForm>
        )}
      </EditButton>
    </>
  );
}

function EditForm({
  group,
  prefersForm,
  onDone,
}: {
  group: RulerGroupState;
  prefersForm?: boolean;
  onDone: () => void;
}) {
  const state = useData(async (signal) => {
    const yaml = await readGroup(group, signal);
    return { yaml, draft: prefersForm && (await parseGroup(yaml).catch(() => null)) };
  }, []);

  async function save({ yaml }: Record<string, string>) {
    if ((await readGroup(group)) !== state.data?.yaml)
      throw new Error("Someone else has changed this group. Copy your changes, then open it again.");
    await saveGroup(group, yaml, group.name);
  }

  return (
    <Loaded state={state}>
      {({ yaml, draft }) =>
        draft ? (
          <AlertForm draft={draft} stored={{ name: group.name, yaml }} onSaved={onDone} />
        ) : (
          <ActionForm label="Save" action={save} onDone={onDone}>
            <p class="muted">
              {prefersForm && "This alert has changes that the form cannot show. "}
              If you change <code>name</code>, you save a copy and this group stays.
            </p>
            <YamlField initial={yaml} />
          </ActionForm>
        )
      }
    </Loaded>
  );
}

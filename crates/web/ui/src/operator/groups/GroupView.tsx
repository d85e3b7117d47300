// All groups with their tenants and rights.

import type { Group } from "../../api/types";
import { useData } from "../../api/useData";
import { ActionForm } from "../../components/ActionForm";
import { FilterInput, useFilter } from "../../components/FilterInput";
import { Empty, Loaded } from "../../components/Status";
import { DialogButton } from "../../dashboards/DialogButton";
import { plural } from "../../format/number";
import { FileBadge } from "../../projects/FileBadge";
import { useSession } from "../../shell/session";
import { LongTable } from "../LongTable";
import { deleteGroup, listGroups } from "./api";
import { GroupForm } from "./GroupForm";

const MAX_NAMED_TENANTS = 8;

interface GroupListProps {
  groups: Group[];
  onChanged: () => void;
}

export function GroupView() {
  if (useSession().user) return <LoadedGroups />;
  return (
    <Empty title="This server has no groups">
      Its access is open, so everyone can do everything. To give groups their rights, start Ouro with{" "}
      <code>--access tokens</code>.
    </Empty>
  );
}

function LoadedGroups() {
  const state = useData(listGroups, []);
  return <Loaded state={state}>{(groups) => <GroupList groups={groups} onChanged={state.reload} />}</Loaded>;
}

function GroupList({ groups, onChanged }: GroupListProps) {
  const matches = useFilter();
  const shown = groups
    .filter(({ name, tenants, template }) => matches([name, template, ...tenants].join(" ")))
    .toSorted((a, b) => a.name.localeCompare(b.name));
  const head = ["Group", "Tenants", "Rights", "Template of limits", "Defined by"].map((title) => <th>{title}</th>);

  return (
    <>
      <div class="row">
        <FilterInput label="Group or tenant" />
        <p class="grow">{plural(groups.length, "group")}</p>
        <DialogButton class="primary" label="New group" title="New group">
          {(close) => <GroupForm groups={groups} onSaved={() => [close(), onChanged()]} />}
        </DialogButton>
      </div>
      {groups.length === 0 ? (
        <Empty title="No groups yet">
          A group gives rights to the people whom your identity provider puts into it.
        </Empty>
      ) : (
        <LongTable label="Groups" rows={shown} head={head}>
          {(group) => <GroupRow key={`${group.from_settings} ${group.name}`} {...{ group, groups, onChanged }} />}
        </LongTable>
      )}
    </>
  );
}

function GroupRow({ group, groups, onChanged }: GroupListProps & { group: Group }) {
  const { name, admin, rights, template, from_settings } = group;
  const isOverridden = !from_settings && groups.some((other) => other.from_settings && other.name === name);
  return (
    <tr>
      <td class="operator-name truncate">{name}</td>
      <td class="operator-text">{describeTenants(group)}</td>
      <td>{admin ? <span class="badge accent">administrator</span> : rights.join(", ")}</td>
      <td>{template}</td>
      <td>
        {from_settings ? (
          <code>access.groups</code>
        ) : (
          <div class="operator-actions">
            <span class="grow">{isOverridden ? "API; the settings replace it" : "API"}</span>
            <FileBadge kind="groups" id={name} tenant={null} />
            {!isOverridden && (
              <DialogButton class="small" label="Edit" aria-label={`Edit ${name}`} title={`Group ${name}`}>
                {(close) => <GroupForm group={group} groups={groups} onSaved={() => [close(), onChanged()]} />}
              </DialogButton>
            )}
            <DialogButton class="small" label="Delete" aria-label={`Delete ${name}`} title={`Delete ${name}?`}>
              {() => (
                <ActionForm label="Delete group" action={() => deleteGroup(name)} onDone={onChanged}>
                  <p>
                    Its members lose its rights at once, you too if you are one. Tokens that they created stay valid.
                    {template && ` Its tenants lose the limits of ${template}, unless another group gives them these.`}
                  </p>
                </ActionForm>
              )}
            </DialogButton>
          </div>
        )}
      </td>
    </tr>
  );
}

function describeTenants({ admin, all_tenants, tenants }: Group): string {
  if (admin || all_tenants) return "all";
  const more = tenants.length - MAX_NAMED_TENANTS;
  return tenants.slice(0, MAX_NAMED_TENANTS).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

// The members and shards of the cluster, or the single process.

import { getOuro } from "../../api/ouro";
import type { ClusterStatus, RaftGroup, Ring } from "../../api/types";
import { useData } from "../../api/useData";
import { FilterInput, useFilter } from "../../components/FilterInput";
import { Loaded } from "../../components/Status";
import { formatCount, plural } from "../../format/number";
import { usePolling } from "../../shell/usePolling";
import { LongTable } from "../LongTable";
import { FindingList } from "./FindingList";
import { listMembers, listShards, type State } from "./status";

const REFRESH_SECONDS = 10;

const headOf = (titles: string[]) => titles.map((title) => <th key={title}>{title}</th>);

export function ClusterView() {
  const state = useData((signal) => getOuro("cluster", { tenant: null, signal }), []);
  usePolling(state.reload, REFRESH_SECONDS);
  return (
    <Loaded state={state}>
      {(status) => (
        <>
          {status.ring ? (
            <ClusterHeading ring={status.ring} />
          ) : (
            <p>A single process has all roles and all shards, without replicas.</p>
          )}
          <FindingList status={status} />
          <MemberTable status={status} />
          {status.ring && <ShardTable ring={status.ring} />}
        </>
      )}
    </Loaded>
  );
}

function ClusterHeading({ ring: { cluster, members, groups } }: { ring: Ring }) {
  const zones = new Set(members.live.map(({ zone }) => zone));
  const shards = groups.filter(({ name }) => name !== "control");
  return (
    <div class="row">
      <FilterInput label="Member, zone or shard" />
      <p>
        Cluster {cluster}: {plural(members.live.length, "live member")} in {plural(zones.size, "zone")},{" "}
        {plural(shards.length, "shard")}
      </p>
    </div>
  );
}

function StateBadge({ state: [text, tone] }: { state: State }) {
  return <span class={`badge ${tone}`}>{text}</span>;
}

function MemberTable({ status }: { status: ClusterStatus }) {
  const matches = useFilter();
  const rows = listMembers(status).filter(({ name, role, zone, state }) =>
    matches([name, role, zone, state[0]].join(" ")),
  );
  const placement = status.ring ? ["Role", "Zone", "Address", "Leads"] : [];
  return (
    <LongTable label="Members" rows={rows} head={headOf(["Member", "State", ...placement, "Version", "Faults"])}>
      {({ name, state, role, zone, address, leads, replicas, version, faults }) => (
        <tr key={name}>
          <td>{name}</td>
          <td>
            <StateBadge state={state} />
          </td>
          {status.ring && (
            <>
              <td>{role}</td>
              <td>{zone}</td>
              <td class="mono">{address}</td>
              <td>{replicas > 0 && `${leads} of ${replicas}`}</td>
            </>
          )}
          <td>
            {version} {status.ring?.outdated.includes(name) && <span class="badge warning">outdated</span>}
          </td>
          <td class="operator-text">
            {faults.map((fault) => (
              <p key={fault}>{fault}</p>
            ))}
          </td>
        </tr>
      )}
    </LongTable>
  );
}

function ShardTable({ ring }: { ring: Ring }) {
  const matches = useFilter();
  const rows = listShards(ring).filter(({ name, state, replicas }) =>
    matches([name, state[0], ...replicas.map(({ member }) => member)].join(" ")),
  );
  return (
    <LongTable label="Shards" rows={rows} head={headOf(["Shard", "State", "Leader", "Replicas", "Entries in its log"])}>
      {({ name, state, leader, replicas, entries }) => (
        <tr key={name}>
          <td>{name}</td>
          <td>
            <StateBadge state={state} />
          </td>
          <td>{leader ?? "none"}</td>
          <td>
            <div class="operator-badges">
              {replicas.map((replica) => (
                <ReplicaBadge key={replica.member} {...replica} />
              ))}
            </div>
          </td>
          <td>{leader ? formatCount(entries) : "–"}</td>
        </tr>
      )}
    </LongTable>
  );
}

function ReplicaBadge({ member, voter, lag, active }: RaftGroup["replicas"][0]) {
  const isSilent = !active && !member.endsWith(")");
  const notes = [!voter && "learner", isSilent && "silent", active && lag && `${formatCount(lag)} behind`];
  return <span class={active ? "badge" : "badge error"}>{[member, ...notes].filter(Boolean).join(", ")}</span>;
}

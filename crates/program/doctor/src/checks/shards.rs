//! Checks the Raft groups of the shards and the control group, and the rows that wait in their heads.

use super::check_share;
use super::faults::NO_MAJORITY;
use crate::facts::{GroupFacts, InstallationFacts, RingFacts};
use crate::findings::{FindingKind, FindingList, FindingSeverity, count_of};
use model::Role;
use std::collections::BTreeSet;

/// Five times the default lag at which a new replica may vote (`ingester.placement.lag`).
const MAX_LAG_ENTRIES: u64 = 1000;
const MAX_HEAD_MEMORY_SHARE: f64 = 0.85;
const MAX_CONTROL_STATE_SHARE: f64 = 0.75;

const UNKNOWN_GROUPS: FindingKind = FindingKind {
    name: "shards_unknown",
    severity: FindingSeverity::Unchecked,
    message: "no ingester reports its shards",
    advice: "Start the ingesters. If they run, this server is cut off from them: try the --address of another \
             querier.",
    docs: "docs/runbook.md#ouromemberalone",
};
const NO_LEADER: FindingKind = FindingKind {
    name: "no_leader",
    severity: FindingSeverity::Problem,
    message: "groups have no leader; pushes to them fail, and queries miss recent rows",
    advice: "An election takes seconds: run the doctor again. If it lasts, check the network between the ingesters, \
             and their logs.",
    docs: "docs/runbook.md#ouropushesfailing",
};
const FEW_REPLICAS: FindingKind = FindingKind {
    name: "few_replicas",
    severity: FindingSeverity::Warning,
    message: "groups work with too few replicas; the loss of another one can stop them",
    advice: "Start the missing ingesters, or add others. Restart no other ingester until `ouro shards` shows all \
             replicas.",
    docs: "docs/runbook.md#ouromemberlost",
};
const LAGGING: FindingKind = FindingKind {
    name: "replica_lags",
    severity: FindingSeverity::Warning,
    message: "replicas are far behind their leader",
    advice: "Wait if the ingester has just started. Otherwise check its disk and network, or move its shards with \
             `ouro drain MEMBER`.",
    docs: "docs/runbook.md#ouropushesslow",
};
const ONE_ZONE: FindingKind = FindingKind {
    name: "replicas_in_one_zone",
    severity: FindingSeverity::Warning,
    message: "the loss of one zone would take the majority of a group",
    advice: "Shards move by themselves; `ouro shards` shows it. To move a vote of the control group, run `ouro drain \
             MEMBER` for one of its ingesters in that zone.",
    docs: "docs/operating/lifecycle.md#drain-an-ingester",
};
const FLUSH_STALLED: FindingKind = FindingKind {
    name: "flush_stalled",
    severity: FindingSeverity::Warning,
    message: "rows have waited for an hour, and nothing was flushed",
    advice: "If the bucket or the control group has a finding, mend that. Otherwise lower ingester.flush.age; `ouro \
             flush` flushes at once.",
    docs: "docs/runbook.md#ouroflushstalled",
};
const HEADS_FILLING: FindingKind = FindingKind {
    name: "heads_filling",
    severity: FindingSeverity::Problem,
    message: "heads are near their memory limit, at which the tenants that fill them are refused",
    advice: "If the bucket has a finding, mend that. Otherwise raise ingester.memory.heads, add ingesters, or lower \
             a tenant's max_series.",
    docs: "docs/runbook.md#ouroheadsfilling",
};
const CONTROL_FILLING: FindingKind = FindingKind {
    name: "control_state_filling",
    severity: FindingSeverity::Warning,
    message: "the state of the control group is near its limit",
    advice: "If compaction has a finding, mend that. Otherwise raise ingester.control_size in all ingesters.",
    docs: "docs/runbook.md#ourocontrolstatefilling",
};

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    facts.ring.iter().for_each(|ring| check_ring(ring, facts.wanted_replicas(), findings));
    for (name, _) in facts.reports().filter(|(_, report)| report.is_flush_stalled) {
        findings.add(FLUSH_STALLED, name, "");
    }
    let heads = ["ouro_head_memory_bytes", "ouro_head_memory_limit_bytes"];
    let head_share = check_share(facts.reports(), heads, MAX_HEAD_MEMORY_SHARE, HEADS_FILLING, findings);
    let control = ["ouro_control_state_bytes", "ouro_control_state_limit_bytes"];
    check_share(facts.reports(), control, MAX_CONTROL_STATE_SHARE, CONTROL_FILLING, findings);
    let memory = format!("heads use up to {:.0}% of their memory", head_share * 100.0);
    let Some(ring) = &facts.ring else { return format!("no flush is overdue; {memory}") };
    let shards = count_of(ring.groups.iter().filter(|group| !group.is_control()).count(), "shard");
    format!("{shards} and the control group have a leader and all replicas; {memory}")
}

/// Without `wanted_replicas`, a shard should have as many replicas as it has voters.
pub fn check_ring(ring: &RingFacts, wanted_replicas: Option<usize>, findings: &mut FindingList) {
    if !ring.knows_groups() {
        return findings.add(UNKNOWN_GROUPS, "all shards", "");
    }
    for group in &ring.groups {
        let voters = group.voters().count();
        let wanted = wanted_replicas.filter(|_| !group.is_control()).unwrap_or(voters);
        if !group.has_majority {
            findings.add(NO_MAJORITY, &group.name, describe_replicas(group, voters));
        } else if group.leader.is_none() {
            findings.add(NO_LEADER, &group.name, "");
        } else if group.active_voters() < wanted {
            findings.add(FEW_REPLICAS, &group.name, describe_replicas(group, wanted));
        } else if let Some(zone) = find_decisive_zone(ring, group) {
            findings.add(ONE_ZONE, &group.name, format!("zone {zone}"));
        }
        for replica in group.voters().filter(|replica| replica.active && replica.lag > Some(MAX_LAG_ENTRIES)) {
            let lag = replica.lag.unwrap_or_default();
            findings.add(LAGGING, &group.name, format!("{} lacks {lag} entries", replica.member));
        }
    }
}

fn describe_replicas(group: &GroupFacts, wanted: usize) -> String {
    let missing: Vec<&str> = group.voters().filter(|voter| !voter.active).map(|voter| voter.member_name()).collect();
    let count = format!("{} of {wanted} replicas", group.active_voters());
    if missing.is_empty() { count } else { format!("{count}, without {}", missing.join(" and ")) }
}

/// Returns the zone with most of the voters. With fewer than three zones or voters, that cannot be avoided.
fn find_decisive_zone<'a>(ring: &'a RingFacts, group: &GroupFacts) -> Option<&'a str> {
    let all: BTreeSet<&str> = ring.live_with_role(Role::Ingester).map(|member| member.zone.as_str()).collect();
    let members = group.voters().filter_map(|voter| ring.live_member(&voter.member));
    let used: Vec<&str> = members.map(|member| member.zone.as_str()).collect();
    if group.moving || all.len() < 3 || used.len() < 3 {
        return None;
    }
    all.into_iter().find(|zone| used.iter().filter(|own| *own == zone).count() * 2 > used.len())
}

//! Checks that all members are there, answer and are ready, and that there are enough of them.

use super::faults::OTHER_FAULT;
use crate::facts::{InstallationFacts, MissingReport, RingFacts};
use crate::findings::{FindingKind, FindingList, FindingSeverity, count_of};
use model::Role;
use std::collections::BTreeSet;

const LOST: FindingKind = FindingKind {
    name: "member_lost",
    severity: FindingSeverity::Warning,
    message: "members are lost",
    advice: "Start them, ingesters with their disks. The end of their log has the cause. If they run, check their \
             network and certificates.",
    docs: "docs/runbook.md#ouromemberlost",
};
const SILENT: FindingKind = FindingKind {
    name: "member_silent",
    severity: FindingSeverity::Warning,
    message: "members are listed as live, but do not answer",
    advice: "Check whether they are suspended, overloaded or cut off, and restart them if that lasts.",
    docs: "docs/runbook.md#ouromembersdisagree",
};
const UNREADY: FindingKind = FindingKind {
    name: "member_unready",
    severity: FindingSeverity::Warning,
    message: "processes are not ready",
    advice: "Wait if they have just started. Otherwise mend what they wait for. Restart no other ingester meanwhile.",
    docs: "docs/operating/lifecycle.md#readiness",
};
const CONFLICT: FindingKind = FindingKind {
    name: "member_conflict",
    severity: FindingSeverity::Warning,
    message: "two processes claim the same name, address or id",
    advice: "Stop one of them, or give each its own cluster.member, cluster.advertise and data folder.",
    docs: "docs/operating/lifecycle.md#starts",
};
const DRAINING: FindingKind = FindingKind {
    name: "member_draining",
    severity: FindingSeverity::Warning,
    message: "ingesters are draining",
    advice: "Stop them when `ouro drain MEMBER` has ended, or run `ouro drain MEMBER --undo`.",
    docs: "docs/runbook.md#ourodrainunfinished",
};
const ROLE_MISSING: FindingKind = FindingKind {
    name: "role_missing",
    severity: FindingSeverity::Problem,
    message: "a role has no live member, so pushes or queries fail",
    advice: "Start one: `ouro run ROLE --config FILE`, or scale it up.",
    docs: "docs/runbook.md#ourorolemissing",
};
const NO_COMPACTOR: FindingKind = FindingKind {
    name: "no_compactor",
    severity: FindingSeverity::Warning,
    message: "no compactor is live, so nothing is merged or deleted",
    advice: "Start one: `ouro run compactor --config FILE`, or scale it up.",
    docs: "docs/runbook.md#ourocompactormissing",
};
const NO_RULER: FindingKind = FindingKind {
    name: "no_ruler",
    severity: FindingSeverity::Warning,
    message: "no ruler is live, so rules are not evaluated, health is not recorded, and nobody is told of an outage",
    advice: "Start one: `ouro run ruler --config FILE`, or scale it up.",
    docs: "docs/guides/rules.md",
};
const FEW_INGESTERS: FindingKind = FindingKind {
    name: "few_ingesters",
    severity: FindingSeverity::Warning,
    message: "there are fewer ingesters than replicas of a shard",
    advice: "Add ingesters, or lower ingester.placement.replicas in all of them.",
    docs: "docs/operating/clusters.md#scaling",
};
const FEW_ZONES: FindingKind = FindingKind {
    name: "few_zones",
    severity: FindingSeverity::Warning,
    message: "ingesters are in too few zones: the loss of one zone can take the majority of a shard",
    advice: "Spread the ingesters over three zones or more, and set cluster.zone in each.",
    docs: "docs/operating/clusters.md#other-clusters",
};

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    for process in &facts.processes {
        match &process.report {
            Ok(report) => report.unready_reason.iter().for_each(|why| findings.add(UNREADY, &process.name, why)),
            Err(MissingReport::NoAnswer(_)) => findings.add(SILENT, &process.name, ""),
            Err(MissingReport::StartingOrStopping) => {}
        }
    }
    for (name, _) in facts.metric("ouro_ingester_draining").filter(|(_, draining)| *draining > 0.0) {
        findings.add(DRAINING, name, "");
    }
    let Some(ring) = &facts.ring else { return "a single process, ready".to_owned() };
    check_ring(ring, findings);
    // Lost ingesters explain a shortage, and have other advice.
    if let Some(replicas) = facts.wanted_replicas().filter(|_| ring.absent_ingesters().next().is_none()) {
        check_replication(ring, replicas, findings);
    }
    let counts = Role::ALL.map(|role| count_of(ring.live_with_role(role).count(), role.as_str()));
    format!("all ready: {}", counts.join(", "))
}

pub fn check_ring(ring: &RingFacts, findings: &mut FindingList) {
    let lost = ring.members.down.iter().map(|lost| &lost.member).filter(|member| !member.draining);
    for name in lost.map(|member| member.name.as_str()).chain(ring.absent_ingesters()).collect::<BTreeSet<&str>>() {
        findings.add(LOST, name, "");
    }
    ring.silent.iter().for_each(|name| findings.add(SILENT, name, ""));
    for conflict in &ring.members.conflicts {
        let [kept, hidden] = [&conflict.kept, &conflict.hidden].map(|one| format!("{} at {}", one.name, one.address));
        findings.add(CONFLICT, &kept, format!("replaces {hidden}"));
    }
    for role in Role::ALL.into_iter().filter(|role| ring.live_with_role(*role).next().is_none()) {
        let kind = match role {
            Role::Compactor => NO_COMPACTOR,
            Role::Ruler => NO_RULER,
            Role::Distributor | Role::Ingester | Role::Querier => ROLE_MISSING,
        };
        findings.add(kind, &format!("{role}s"), "");
    }
}

/// Reads the text of `/ready`: the state in its first line, and a line for each fault.
pub fn check_ready_page(address: &str, text: &str, findings: &mut FindingList) {
    for line in text.lines().filter(|line| *line != "ready") {
        match line.strip_prefix("not ready: ") {
            Some(why) => findings.add(UNREADY, address, why),
            None => findings.add(OTHER_FAULT, address, line.trim_start_matches("ready, but ")),
        }
    }
}

fn check_replication(ring: &RingFacts, replicas: usize, findings: &mut FindingList) {
    let ingesters = ring.live_with_role(Role::Ingester).count();
    let wanted = format!("ingester.placement.replicas is {replicas}");
    if ingesters < replicas {
        return findings.add(FEW_INGESTERS, &count_of(ingesters, "ingester"), wanted);
    }
    let zones: BTreeSet<&str> = ring.live_with_role(Role::Ingester).map(|member| member.zone.as_str()).collect();
    // A cluster that has not set any zone does not expect to survive the loss of one.
    let uses_zones = zones.iter().any(|zone| *zone != cluster::ClusterSettings::default().zone);
    if uses_zones && zones.len() < replicas.min(3) {
        zones.iter().for_each(|zone| findings.add(FEW_ZONES, &format!("zone {zone}"), &wanted));
    }
}

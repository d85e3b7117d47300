//! Turns facts into findings. Each area has a module, whose `check` adds its findings and returns what it has checked.
//!
//! Thresholds and severities are those of `deploy/alerts` where there is an alert, but no finding waits for a duration.

mod access;
mod agents;
mod backups;
mod bucket;
mod certificates;
mod clocks;
mod compaction;
mod disks;
mod faults;
mod jobs;
mod members;
mod shards;
mod tenants;
#[cfg(test)]
mod tests;
mod versions;

use crate::facts::{InstallationFacts, MissingReport, ProcessReport, RingFacts};
use crate::findings::{AreaDiagnosis, FindingKind, FindingList, FindingSeverity};
use model::Role;

struct AreaCheck {
    area: &'static str,
    /// The roles whose reports it needs.
    roles: &'static [Role],
    check: fn(&InstallationFacts, &mut FindingList) -> String,
}

const AREAS: [AreaCheck; 13] = [
    AreaCheck { area: "members", roles: &Role::ALL, check: members::check },
    AreaCheck { area: "versions", roles: &[], check: versions::check },
    AreaCheck { area: "shards", roles: &[Role::Ingester], check: shards::check },
    AreaCheck { area: "bucket", roles: &bucket::ROLES, check: bucket::check },
    AreaCheck { area: "certificates", roles: &Role::ALL, check: certificates::check },
    AreaCheck { area: "clocks", roles: &Role::ALL, check: clocks::check },
    AreaCheck { area: "disks", roles: &[Role::Ingester], check: disks::check },
    AreaCheck { area: "tenants", roles: &[Role::Distributor], check: tenants::check },
    AreaCheck { area: "agents", roles: &[], check: agents::check },
    AreaCheck { area: "access", roles: &Role::ALL, check: access::check },
    AreaCheck { area: "jobs", roles: &jobs::ROLES, check: jobs::check },
    AreaCheck { area: "compaction", roles: &[Role::Compactor], check: compaction::check },
    AreaCheck { area: "backups", roles: &[Role::Compactor], check: backups::check },
];

const NO_REPORT: FindingKind = FindingKind {
    name: "no_report",
    severity: FindingSeverity::Unchecked,
    message: "members sent no report",
    advice: "Run the doctor again when they answer.",
    docs: "docs/operating/doctor.md#when-things-are-broken",
};
const NOT_READ: FindingKind = FindingKind {
    name: "not_read",
    severity: FindingSeverity::Unchecked,
    message: "the catalog or the metrics of agents cannot be read",
    advice: "Mend the findings of shards and the bucket, and run the doctor again.",
    docs: "docs/operating/doctor.md#when-things-are-broken",
};
const NO_FACTS: FindingKind = FindingKind {
    name: "no_facts",
    severity: FindingSeverity::Unchecked,
    message: "the server did not collect the facts, so only its /ready and /ring were read",
    advice: "Set --address to a querier or a single process of this release that is ready.",
    docs: "docs/operating/doctor.md#when-things-are-broken",
};

/// What a server without a working `/doctor` says about itself.
pub struct StatusPageFacts {
    pub address: String,
    /// Why it sent no facts.
    pub reason: String,
    /// The text of `/ready`.
    pub ready: String,
    pub ring: Option<RingFacts>,
}

pub fn check_installation(facts: &InstallationFacts) -> Vec<AreaDiagnosis> {
    let diagnose = |area: &AreaCheck| {
        let mut findings = FindingList::default();
        let summary = (area.check)(facts, &mut findings);
        faults::add_faults(facts, area.area, &mut findings);
        add_missing_reports(facts, area.roles, &mut findings);
        AreaDiagnosis::new(area.area, &summary, findings)
    };
    AREAS.iter().map(diagnose).collect()
}

/// Only the versions can be checked completely.
pub fn check_status_pages(pages: &StatusPageFacts) -> Vec<AreaDiagnosis> {
    let diagnose = |area: &AreaCheck| {
        let mut findings = FindingList::default();
        match (area.area, &pages.ring) {
            ("versions", Some(ring)) => {
                let summary = versions::check_ring(ring, &mut findings);
                return AreaDiagnosis::new(area.area, &summary, findings);
            }
            ("members", ring) => {
                members::check_ready_page(&pages.address, &pages.ready, &mut findings);
                ring.iter().for_each(|ring| members::check_ring(ring, &mut findings));
            }
            ("shards", Some(ring)) => shards::check_ring(ring, None, &mut findings),
            _ => {}
        }
        findings.add(NO_FACTS, &pages.address, &pages.reason);
        AreaDiagnosis::new(area.area, "", findings)
    };
    AREAS.iter().map(diagnose).collect()
}

fn add_missing_reports(facts: &InstallationFacts, roles: &[Role], findings: &mut FindingList) {
    for process in facts.with_roles(roles) {
        match &process.report {
            Ok(_) => {}
            Err(MissingReport::StartingOrStopping) => findings.add(NO_REPORT, &process.name, "starting or stopping"),
            Err(MissingReport::NoAnswer(why)) => findings.add(NO_REPORT, &process.name, why),
        }
    }
    if let [role] = roles
        && facts.with_roles(roles).next().is_none()
    {
        findings.add(NO_REPORT, &format!("{role}s"), "none is live");
    }
}

/// Adds the processes in which the metric `used` is above this share of the metric `limit`. Returns the highest share.
fn check_share<'a>(
    reports: impl Iterator<Item = (&'a str, &'a ProcessReport)>,
    [used, limit]: [&str; 2],
    max_share: f64,
    kind: FindingKind,
    findings: &mut FindingList,
) -> f64 {
    let mut highest = 0.0;
    for (name, report) in reports {
        let Some((used, limit)) = report.metrics.get(used).zip(report.metrics.get(limit)) else { continue };
        let share = used / limit.max(1.0);
        if share > max_share {
            findings.add(kind, name, format!("{} of {}", describe_bytes(*used), describe_bytes(*limit)));
        }
        highest = share.max(highest);
    }
    highest
}

fn describe_bytes(bytes: f64) -> String {
    model::ByteSize(bytes as u64).to_string()
}

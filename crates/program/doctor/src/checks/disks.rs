//! Checks the journals of ingesters against their limits and their disks.

use super::faults::JOURNAL_FULL;
use super::{check_share, describe_bytes};
use crate::facts::InstallationFacts;
use crate::findings::{FindingKind, FindingList, FindingSeverity};
use model::Role;

const MAX_JOURNAL_SHARE: f64 = 0.75;
/// A disk is nearly full if its free space is below both.
const MIN_FREE_SHARE: f64 = 0.1;
const MIN_FREE_BYTES: f64 = (10_u64 << 30) as f64;

const JOURNAL_FILLING: FindingKind = FindingKind {
    name: "journal_filling",
    severity: FindingSeverity::Problem,
    message: "journals are near ingester.consensus.journal.max_size or the end of their disk; pushes are then refused",
    advice: "If the bucket has a finding, mend that first. Free or grow the disk, or raise the limit and restart. \
             Never delete files of the journal.",
    docs: "docs/runbook.md#ourojournalfilling",
};
const LITTLE_SPACE: FindingKind = FindingKind {
    name: "disk_filling",
    severity: FindingSeverity::Warning,
    message: "the disks of data folders are nearly full",
    advice: "Free or grow the disk. Never delete files of the journal.",
    docs: "docs/runbook.md#ourojournalfilling",
};
const SLOW_DISK: FindingKind = FindingKind {
    name: "disk_slow",
    severity: FindingSeverity::Problem,
    message: "disks sync much more slowly than those of the other ingesters, which take over their leaderships",
    advice: "Look for other load on the disk, a throttled volume or errors in the kernel's log, or drain the ingester.",
    docs: "docs/operating/lifecycle.md#slow-disks",
};
const UNKNOWN_SPACE: FindingKind = FindingKind {
    name: "disk_unknown",
    severity: FindingSeverity::Unchecked,
    message: "the free space of disks cannot be read",
    advice: "Check that the data folder still exists, and look at it with `df`.",
    docs: "docs/runbook.md#ourojournalfailed",
};

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    for (name, sync_ms) in facts.ring.iter().flat_map(|ring| &ring.slow_disks) {
        findings.add(SLOW_DISK, name, format!("{sync_ms} ms for a sync"));
    }

    let journal = ["ouro_journal_bytes", "ouro_journal_capacity_bytes"];
    // A full journal is reported as a fault.
    let not_full =
        facts.reports().filter(|(_, report)| report.faults.iter().all(|fault| fault.name != JOURNAL_FULL.name));
    let journal_share = check_share(not_full, journal, MAX_JOURNAL_SHARE, JOURNAL_FILLING, findings);
    let mut least_free = f64::MAX;
    for process in facts.with_roles(&[Role::Ingester]) {
        let Ok(report) = &process.report else { continue };
        let space = report.metrics.get("ouro_data_disk_free_bytes").zip(report.metrics.get("ouro_data_disk_bytes"));
        let Some((&free, &size)) = space else {
            findings.add(UNKNOWN_SPACE, &process.name, "");
            continue;
        };
        if free < MIN_FREE_BYTES.min(size * MIN_FREE_SHARE) {
            let detail = format!("{} of {} are free", describe_bytes(free), describe_bytes(size));
            findings.add(LITTLE_SPACE, &process.name, detail);
        }
        least_free = least_free.min(free);
    }
    format!("journals are up to {:.0}% full; at least {} are free", journal_share * 100.0, describe_bytes(least_free))
}

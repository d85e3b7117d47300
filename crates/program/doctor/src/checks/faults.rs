//! Sorts the faults that processes report into areas, and adds advice.

use crate::facts::InstallationFacts;
use crate::findings::{FindingKind, FindingList, FindingSeverity};

pub const NO_MAJORITY: FindingKind = FindingKind {
    name: "no_majority",
    severity: FindingSeverity::Problem,
    message: "groups lack most of their replicas; pushes to them fail, and queries miss recent rows",
    advice: "Start the missing ingesters with their disks. Only if those are gone for good, run `ouro recover`, \
             which prints a plan and what may be lost.",
    docs: "docs/runbook.md#ouronomajority",
};
const CONTROL_LOST: FindingKind = FindingKind {
    name: "control_lost",
    severity: FindingSeverity::Problem,
    message: "most voters of the control group have lost their disks, so nothing can be flushed",
    advice: "Start the ingesters with their disks; for a new cluster, check objects.url. If the disks are gone for \
             good, run `ouro recover`.",
    docs: "docs/runbook.md#ourocontrollost",
};
const STOP_DELAYED: FindingKind = FindingKind {
    name: "stop_delayed",
    severity: FindingSeverity::Warning,
    message: "ingesters were asked to stop, and wait because a group would lose its majority",
    advice: "Start the absent ingesters, or add others to take the replicas. Do not kill these.",
    docs: "docs/runbook.md#ourostopdelayed",
};
const NO_MEMBERS: FindingKind = FindingKind {
    name: "no_members",
    severity: FindingSeverity::Warning,
    message: "members reach no other member",
    advice: "Correct cluster.seeds or cluster.advertise and restart them, or open the port for members.",
    docs: "docs/runbook.md#ouromemberalone",
};
const OBJECT_STORE: FindingKind = FindingKind {
    name: "object_store",
    severity: FindingSeverity::Problem,
    message: "the object store is unavailable; queries miss older rows, and journals fill up",
    advice: "Create the bucket if it is missing. Otherwise repair the store, its credentials, its certificate or DNS.",
    docs: "docs/runbook.md#ouroobjectstoreaway",
};
const BUCKET_OWNER: FindingKind = FindingKind {
    name: "bucket_owner",
    severity: FindingSeverity::Problem,
    message: "the bucket does not match this installation, so nothing is written to it",
    advice: "Correct objects.url and restart. If it is right, read the runbook before you run `ouro catalog adopt`.",
    docs: "docs/runbook.md#ourobucketnotowned",
};
const HEARTBEAT: FindingKind = FindingKind {
    name: "heartbeat",
    severity: FindingSeverity::Problem,
    message: "the heartbeat in the bucket fails, so a new installation with the same objects.url could take it",
    advice: "Repair the store, or give its credentials the rights to list, read and write under control/.",
    docs: "docs/runbook.md#ouroobjectstoreaway",
};
const UPLOAD: FindingKind = FindingKind {
    name: "upload",
    severity: FindingSeverity::Problem,
    message: "flushes cannot write to the object store; their rows stay in the journal",
    advice: "Repair the store, or give its credentials the right to write. Flushes catch up by themselves.",
    docs: "docs/runbook.md#ouroobjectstoreaway",
};
const UNSAVED_CHANGES: FindingKind = FindingKind {
    name: "unsaved_changes",
    severity: FindingSeverity::Problem,
    message: "changes of tokens, people, rules or delete requests are not in the bucket; losing all disks would undo them",
    advice: "Repair the store, or give its credentials the right to list and write. The changes follow by themselves.",
    docs: "docs/runbook.md#ourochangesunsaved",
};
pub const JOURNAL_FULL: FindingKind = FindingKind {
    name: "journal_full",
    severity: FindingSeverity::Problem,
    message: "journals are full, so pushes are refused",
    advice: "If the bucket has a finding, mend that first. Free or grow the disk, or raise \
             ingester.consensus.journal.max_size and restart. Never delete files of the journal.",
    docs: "docs/runbook.md#ourojournalfull",
};
const JOURNAL_FAILED: FindingKind = FindingKind {
    name: "journal_failed",
    severity: FindingSeverity::Problem,
    message: "journals cannot be written, so these ingesters store nothing",
    advice: "Repair the disk, and restart the ingester.",
    docs: "docs/runbook.md#ourojournalfailed",
};
const JOURNAL_DAMAGED: FindingKind = FindingKind {
    name: "journal_damaged",
    severity: FindingSeverity::Problem,
    message: "disks have returned other bytes than were written to their journals",
    advice: "Check the disks. In a cluster, start all absent ingesters, because the repair needs them. The log names \
             rows that had no good copy.",
    docs: "docs/runbook.md#ourojournaldamaged",
};
const INVALID_LIMITS: FindingKind = FindingKind {
    name: "invalid_limits",
    severity: FindingSeverity::Warning,
    message: "the settings file is invalid, so earlier settings stay in effect",
    advice: "Correct the file. `ouro --check --config FILE` checks it.",
    docs: "docs/runbook.md#ourolimitsinvalid",
};
pub const OTHER_FAULT: FindingKind = FindingKind {
    name: "fault",
    severity: FindingSeverity::Problem,
    message: "processes report a fault",
    advice: "Follow the text of the fault. The log of the process has its cause.",
    docs: "docs/operating/lifecycle.md#faults",
};

/// The area of each known fault. The finding has the name of the fault.
const KNOWN_FAULTS: [(&str, FindingKind); 13] = [
    ("members", NO_MEMBERS),
    ("members", STOP_DELAYED),
    ("shards", NO_MAJORITY),
    ("shards", CONTROL_LOST),
    ("bucket", OBJECT_STORE),
    ("bucket", BUCKET_OWNER),
    ("bucket", HEARTBEAT),
    ("bucket", UPLOAD),
    ("bucket", UNSAVED_CHANGES),
    ("disks", JOURNAL_FULL),
    ("disks", JOURNAL_FAILED),
    ("disks", JOURNAL_DAMAGED),
    ("tenants", INVALID_LIMITS),
];

pub fn add_faults(facts: &InstallationFacts, area: &str, findings: &mut FindingList) {
    // Every member repeats this fault, and the check of the shards has named the groups.
    let has_named_groups = findings.has(NO_MAJORITY);
    for (name, report) in facts.reports() {
        for fault in &report.faults {
            match KNOWN_FAULTS.into_iter().find(|(_, kind)| kind.name == fault.name) {
                Some((_, NO_MAJORITY)) if has_named_groups => {}
                Some((own_area, kind)) if own_area == area => findings.add(kind, name, &fault.cause),
                None if area == "members" => {
                    findings.add(OTHER_FAULT, name, format!("{}: {}: {}", fault.name, fault.summary, fault.cause));
                }
                _ => {}
            }
        }
    }
}

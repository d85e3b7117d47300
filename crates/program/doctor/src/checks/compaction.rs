//! Checks that compactors keep up, that no object is damaged, and that encoders and decoders agree.

use super::{NOT_READ, describe_bytes};
use crate::facts::{DamagedPart, InstallationFacts};
use crate::findings::{FindingKind, FindingList, FindingSeverity};
use printing::describe_seconds;

const MAX_LAG_SECONDS: u64 = 2 * 86_400;
const MAX_FAILURES_PER_HOUR: f64 = 2.0;

const LAGS: FindingKind = FindingKind {
    name: "compaction_lags",
    severity: FindingSeverity::Warning,
    message: "segments wait too long to be merged, so queries get slower",
    advice: "`ouro compactor status` shows the remaining work. If compactors are always busy, add one. If they are \
             idle, lower compactor.window.",
    docs: "docs/runbook.md#ourocompactorlags",
};
const EXPIRING_EARLY: FindingKind = FindingKind {
    name: "rows_expire_early",
    severity: FindingSeverity::Warning,
    message: "rows are about to be destroyed because a retention, the sampling or the clock has changed",
    advice: "`ouro compactor expired` names the tenants and the cause. Take a mistake back, and all rows return. If the \
             change is right, wait, or add --confirm --of TENANT.",
    docs: "docs/runbook.md#ourorowsexpireearly",
};
const FAILING: FindingKind = FindingKind {
    name: "compaction_failing",
    severity: FindingSeverity::Warning,
    message: "merges or the maintenance of the bucket fail",
    advice: "If the bucket has a finding, mend that. Otherwise the compactor's log has the error.",
    docs: "docs/runbook.md#ourocompactorfailing",
};
const DAMAGED: FindingKind = FindingKind {
    name: "blocks_damaged",
    severity: FindingSeverity::Warning,
    message: "blocks are damaged, so queries answer without their rows",
    advice: "`ouro verify --config FILE` names them. Copy them back from a backup, and restart the compactor.",
    docs: "docs/runbook.md#ouroblocksdamaged",
};
const OBJECTS_DAMAGED: FindingKind = FindingKind {
    name: "objects_damaged",
    severity: FindingSeverity::Problem,
    message: "objects are damaged or missing, so queries of their rows fail",
    advice: "Copy each object back from a backup or an older version of the bucket. If there is none, list it in \
             compactor.accepted_losses.",
    docs: "docs/runbook.md#ouroobjectdamaged",
};
const OBJECTS_REPAIRABLE: FindingKind = FindingKind {
    name: "objects_repairable",
    severity: FindingSeverity::Warning,
    message: "objects are damaged, but all their rows can be read",
    advice: "The compactor rewrites them. Check the disks of the object store.",
    docs: "docs/runbook.md#ouroobjectdamaged",
};
const ROWS_UNDECODABLE: FindingKind = FindingKind {
    name: "rows_undecodable",
    severity: FindingSeverity::Problem,
    message: "this release cannot decode some rows, so answers lack them; their stored bytes are intact",
    advice: "This is a bug in Ouro. Please report it, with the output of `ouro verify`. The rows are kept, and return \
             with an upgrade that mends it.",
    docs: "docs/operating/damaged-objects.md#undecodable-rows",
};
const ENCODER_FAULTY: FindingKind = FindingKind {
    name: "encoder_faulty",
    severity: FindingSeverity::Warning,
    message: "encoded rows did not read back, so they were stored in a plain form; no row is lost",
    advice: "This is a bug in Ouro. Please report it, with the lines of the member's log that say `did not read back`.",
    docs: "docs/operating/damaged-objects.md#rows-that-did-not-read-back",
};
const ROWS_LOST: FindingKind = FindingKind {
    name: "stored_rows_lost",
    severity: FindingSeverity::Warning,
    message: "damaged objects were rewritten without their unreadable rows, so queries of these rows fail",
    advice: "Send the rows again if you have them. Then list each object in compactor.accepted_losses.",
    docs: "docs/runbook.md#ouroobjectdamaged",
};
const CATALOG_GAPS: FindingKind = FindingKind {
    name: "catalog_gaps",
    severity: FindingSeverity::Problem,
    message: "the catalog cannot place some rows, so queries fail and delete requests wait",
    advice: "Their objects are kept. `ouro catalog reclaim` shows which of them can be read again. Copy damaged or \
             missing segments back from a backup or an older version of the bucket. To give rows up, list each name in \
             compactor.accepted_losses.",
    docs: "docs/runbook.md#ourocataloggaps",
};

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    check_held_rows(facts, findings);
    check_gaps(facts, findings);
    for (name, report) in facts.reports() {
        report.damaged_parts.iter().for_each(|part| report_damage(part, findings));
        let failures = report.increases.get("ouro_compactor_failures_total").copied().unwrap_or(0.0);
        if failures > MAX_FAILURES_PER_HOUR {
            findings.add(FAILING, name, format!("{failures} times in the last hour"));
        }
    }
    for (name, _) in facts.metric("ouro_compactor_damaged_merges").filter(|(_, merges)| *merges > 0.0) {
        findings.add(DAMAGED, name, "");
    }
    for (name, fallbacks) in facts.metric("ouro_encoder_fallbacks_total").filter(|(_, fallbacks)| *fallbacks > 0.0) {
        findings.add(ENCODER_FAULTY, name, format!("{fallbacks} times since its start"));
    }
    // A compactor measures the lag only from its first maintenance on, which is ten minutes after its start.
    match facts.catalog.as_ref().map(|catalog| catalog.oldest_segment_seconds) {
        Ok(Some(seconds)) => check_lag(seconds, findings),
        Ok(None) => "no segment waits to be merged".to_owned(),
        Err(why) => {
            findings.add(NOT_READ, "all tenants", why);
            String::new()
        }
    }
}

fn check_held_rows(facts: &InstallationFacts, findings: &mut FindingList) {
    // All compactors count the same rows.
    let highest = |metric| facts.metric(metric).map(|(_, value)| value).fold(0.0, f64::max);
    let rows = highest("ouro_compactor_held_rows");
    if rows > 0.0 {
        let bytes = describe_bytes(highest("ouro_compactor_held_bytes"));
        let remaining = describe_seconds(highest("ouro_compactor_held_remaining_seconds") as u64);
        findings.add(EXPIRING_EARLY, "the bucket", format!("up to {rows} rows, {bytes}, in {remaining}"));
    }
}

fn check_gaps(facts: &InstallationFacts, findings: &mut FindingList) {
    let Ok(catalog) = &facts.catalog else { return };
    for (name, description) in &catalog.gaps {
        findings.add(CATALOG_GAPS, name, description);
    }
    if catalog.further_gaps > 0 {
        findings.add(CATALOG_GAPS, &format!("{} more", catalog.further_gaps), "`ouro catalog rebuild` lists all");
    }
}

fn report_damage(part: &DamagedPart, findings: &mut FindingList) {
    let DamagedPart { object, tenant, signal, from, to, condition, unreadable_rows } = part;
    let rows = format!("{signal} of tenant {tenant} from {from} to {to}");
    match condition.as_str() {
        "repairable" => findings.add(OBJECTS_REPAIRABLE, object, rows),
        "lost" => findings.add(ROWS_LOST, object, format!("{unreadable_rows} rows of {rows}")),
        "undecodable" => findings.add(ROWS_UNDECODABLE, object, format!("{unreadable_rows} rows of {rows}")),
        "damaged and undecodable" => {
            findings.add(OBJECTS_DAMAGED, object, format!("damaged, some of {unreadable_rows} rows of {rows}"));
            findings.add(ROWS_UNDECODABLE, object, format!("some of {unreadable_rows} rows of {rows}"));
        }
        _ => findings.add(OBJECTS_DAMAGED, object, format!("{condition}, {unreadable_rows} rows of {rows}")),
    }
}

fn check_lag(seconds: u64, findings: &mut FindingList) -> String {
    let waited = format!("the oldest segment has waited for {}", describe_seconds(seconds));
    if seconds > MAX_LAG_SECONDS {
        findings.add(LAGS, "the bucket", &waited);
    }
    waited
}

//! Checks that backups are taken. A new installation has until `compactor.max_backup_age` for its first one.

use crate::facts::{InstallationFacts, ProcessReport};
use crate::findings::{FindingKind, FindingList, FindingSeverity};
use printing::describe_seconds;

const MISSING: FindingKind = FindingKind {
    name: "backup_missing",
    severity: FindingSeverity::Warning,
    message: "no backup is recorded, so a lost bucket or a mistaken delete would be final",
    advice: "Schedule `ouro backup`; with Helm, set backup.url. If the bucket is protected in another way, set \
             compactor.max_backup_age to 0.",
    docs: "docs/runbook.md#ourobackupoverdue",
};
const OLD: FindingKind = FindingKind {
    name: "backup_old",
    severity: FindingSeverity::Warning,
    message: "the last backup is older than compactor.max_backup_age",
    advice: "Read the output of the last `ouro backup`; with Helm, the log of the last Job of the CronJob for backups.",
    docs: "docs/runbook.md#ourobackupoverdue",
};

struct BackupReading {
    is_recorded: bool,
    age_seconds: u64,
    /// 0 if no backup is expected.
    limit_seconds: u64,
}

impl BackupReading {
    fn from_report(report: &ProcessReport) -> Option<BackupReading> {
        Some(BackupReading {
            is_recorded: *report.metrics.get("ouro_backup_recorded")? > 0.0,
            age_seconds: *report.metrics.get("ouro_backup_age_seconds")? as u64,
            limit_seconds: *report.metrics.get("ouro_backup_age_limit_seconds")? as u64,
        })
    }
}

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    // Only the compactor that has recorded a backup knows of it at once.
    let readings = facts.reports().filter_map(|(_, report)| BackupReading::from_report(report));
    let Some(reading) = readings.min_by_key(|reading| (!reading.is_recorded, reading.age_seconds)) else {
        return "no compactor has read their record yet".to_owned();
    };

    let BackupReading { is_recorded, age_seconds, limit_seconds } = reading;
    let is_overdue = limit_seconds > 0 && age_seconds > limit_seconds;
    let age = describe_seconds(age_seconds);
    if is_recorded {
        let summary = format!("the last one was completed {age} ago");
        if is_overdue {
            findings.add(OLD, "the bucket", &summary);
        }
        return summary;
    }
    if is_overdue {
        findings.add(MISSING, "the bucket", format!("its oldest rows were flushed {age} ago"));
    }
    if limit_seconds == 0 {
        return "none is recorded, and none is expected".to_owned();
    }
    format!("none yet; the first is due within {}", describe_seconds(limit_seconds.saturating_sub(age_seconds)))
}

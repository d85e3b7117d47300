//! Shows the lag of each periodic job, and finds those that are behind or keep failing.

use crate::facts::InstallationFacts;
use crate::findings::{FindingKind, FindingList, FindingSeverity};
use model::Role;
use node::{JobStatus, SubjectFailure};
use printing::describe_seconds;
use std::collections::BTreeMap;

pub const ROLES: [Role; 3] = [Role::Querier, Role::Ruler, Role::Compactor];
/// After this time, queries no longer find the last samples that a job has written.
const MAX_LAG_SECONDS: u64 = 300;
/// Shorter failures are normal while members restart.
const MAX_FAILING_SECONDS: u64 = 120;

const BEHIND: FindingKind = FindingKind {
    name: "job_behind",
    severity: FindingSeverity::Warning,
    message: "periodic jobs are behind, so their results are out of date",
    advice: "Mend the findings of shards and the bucket. If there are none, look for slow queries, or add members of \
             this role.",
    docs: "docs/runbook.md#periodic-jobs",
};
const FAILING: FindingKind = FindingKind {
    name: "job_failing",
    severity: FindingSeverity::Warning,
    message: "periodic jobs keep failing, so their results are out of date",
    advice: "Mend the findings of shards and the bucket, or raise the limit that the error names. The jobs retry by \
             themselves.",
    docs: "docs/runbook.md#periodic-jobs",
};

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    let mut lags = BTreeMap::<&str, u64>::new();
    for (member, report) in facts.reports() {
        for job in &report.jobs {
            check_job(member, job, findings);
            let highest = lags.entry(job.name.as_str()).or_default();
            *highest = job.lag_seconds.max(*highest);
        }
    }

    let parts = Vec::from_iter(lags.into_iter().map(|(name, lag)| format!("{name} {}", describe_seconds(lag))));
    if parts.is_empty() { "no periodic job runs".to_owned() } else { format!("lag: {}", parts.join(", ")) }
}

fn check_job(member: &str, job: &JobStatus, findings: &mut FindingList) {
    let place = format!("{} on {member}", job.name);
    if job.lag_seconds > MAX_LAG_SECONDS {
        findings.add(BEHIND, &place, format!("{} behind", describe_seconds(job.lag_seconds)));
    }
    if let Some(SubjectFailure { subject, seconds, error }) = &job.longest_failure
        && *seconds > MAX_FAILING_SECONDS
    {
        let duration = describe_seconds(*seconds);
        findings.add(FAILING, &place, format!("{} failing; {subject} for {duration}: {error}", job.failing_subjects));
    }
}

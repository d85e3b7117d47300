//! Checks which tenants are at their limits, from recent refusals and from the series that they have flushed,
//! and how their notification configurations are stored.

use super::NOT_READ;
use crate::facts::{InstallationFacts, SeriesUsage};
use crate::findings::{FindingKind, FindingList, FindingSeverity, shorten};
use std::collections::{BTreeMap, BTreeSet};

const MAX_SERIES_SHARE: f64 = 0.9;
const MAX_EXAMPLE_CHARS: usize = 200;
/// Rows that a tenant wants to be dropped.
const INTENDED_REASONS: [&str; 2] = ["replica_not_elected", "relabel_configuration"];

const RATE_LIMITED: FindingKind = FindingKind {
    name: "tenant_rate_limited",
    severity: FindingSeverity::Warning,
    message: "tenants are at their rate limit, so their rows arrive late or are lost",
    advice: "Ask them to send less, or raise tenants.TENANT.ingestion_rate in the settings file, which needs no \
             restart. `ouro why --tenant TENANT` names the limit.",
    docs: "docs/runbook.md#ourotenantlimited",
};
const OVERLOADED: FindingKind = FindingKind {
    name: "tenant_overloaded",
    severity: FindingSeverity::Problem,
    message: "tenants send more than the ingesters can store, so their pushes are slowed or refused",
    advice: "If the object store or a journal has a finding, mend that first. Unless they only catch up, add cores to \
             the ingesters, each with 1 GiB of memory.limit. In a cluster, you can also add ingesters.",
    docs: "docs/runbook.md#ourotenantoverloaded",
};
const SERIES_LIMITED: FindingKind = FindingKind {
    name: "tenant_series_limited",
    severity: FindingSeverity::Warning,
    message: "tenants are at a limit of series, so samples of new series are lost",
    advice: "Ask them to send fewer series, or raise tenants.TENANT.max_series or max_series_per_metric in the \
             settings file, which needs no restart.",
    docs: "docs/runbook.md#ourotenantlimited",
};
const SERIES_MEMORY: FindingKind = FindingKind {
    name: "tenant_series_fill_memory",
    severity: FindingSeverity::Problem,
    message: "the series of tenants fill an ingester's memory, so samples of their new series are lost",
    advice: "Ask them to drop labels with many values; idle series leave after 5 minutes. Otherwise raise \
             ingester.memory.heads with the ingesters' memory, or add ingesters and raise tenants.TENANT.shards.",
    docs: "docs/operating/limits.md#heads",
};
const NEAR_SERIES_LIMIT: FindingKind = FindingKind {
    name: "tenant_near_series_limit",
    severity: FindingSeverity::Warning,
    message: "tenants were near their limit of series today",
    advice: "Ask them to send fewer series, or raise tenants.TENANT.max_series in the settings file, which needs no \
             restart.",
    docs: "docs/runbook.md#ourotenantlimited",
};
const PUSHES_FAILED: FindingKind = FindingKind {
    name: "pushes_failed",
    severity: FindingSeverity::Warning,
    message: "pushes failed in the last 5 minutes; senders retry them",
    advice: "Mend the findings of shards and disks. If there are none, the cause is over, or the error names a \
             setting to raise.",
    docs: "docs/runbook.md#ouropushesfailing",
};
const ROWS_REFUSED: FindingKind = FindingKind {
    name: "rows_refused",
    severity: FindingSeverity::Warning,
    message: "rows were refused in the last 5 minutes",
    advice: "`ouro why --tenant TENANT` has an example for each reason. Correct the sender, or raise the limit that \
             it names.",
    docs: "docs/operating/access.md#why-is-my-log-not-here",
};
const UNKNOWN_TENANT: FindingKind = FindingKind {
    name: "unknown_tenant",
    severity: FindingSeverity::Warning,
    message: "the settings have limits for tenants without rows; if a name is misspelt, the real tenant has the defaults",
    advice: "Correct or remove the names under `tenants`. For a new tenant, this ends with its first push.",
    docs: "docs/operating/retention.md#mistakes-can-be-taken-back",
};
const CONFIGS_UNREADABLE: FindingKind = FindingKind {
    name: "configs_unreadable",
    severity: FindingSeverity::Problem,
    message: "rulers cannot read the notification configurations of tenants, who get no notifications",
    advice: "Put the missing key into ruler.notifications.encryption_key_file, and restart the rulers. Their log names \
             the tenants and the key.",
    docs: "docs/runbook.md#ouronotificationconfigunreadable",
};
const CONFIGS_UNENCRYPTED: FindingKind = FindingKind {
    name: "configs_unencrypted",
    severity: FindingSeverity::Warning,
    message: "the notification configurations of tenants, with their secrets, are stored unencrypted",
    advice: "Set ruler.notifications.encryption_key_file on all rulers. If it is set, their log says what they wait for.",
    docs: "docs/guides/notifications.md#encryption",
};
const CONFIGS_OLDER_KEY: FindingKind = FindingKind {
    name: "configs_older_key",
    severity: FindingSeverity::Warning,
    message: "notification configurations of tenants still need an older key",
    advice: "Keep the older keys, and restart all rulers with the same first key. Their log says what they wait for.",
    docs: "docs/guides/notifications.md#encryption",
};
const COUNTS_BEHIND: FindingKind = FindingKind {
    name: "counts_behind",
    severity: FindingSeverity::Warning,
    message: "exact counts fail or are far behind, so their totals are too low",
    advice: "`ouro rules list` shows a tenant's exact rules, and the querier's log has the errors. A new rule catches up \
             by itself.",
    docs: "docs/guides/rules.md#exact-rules",
};
const MAX_COUNT_LAG_SECONDS: f64 = 3600.0;

pub fn check(facts: &InstallationFacts, findings: &mut FindingList) -> String {
    check_configs(facts, findings);
    check_counts(facts, findings);
    for name in facts.tenants.iter().flat_map(|tenants| &tenants.unknown) {
        findings.add(UNKNOWN_TENANT, &format!("tenants.{name}"), "");
    }
    let at_series_limit = check_refusals(facts, findings);
    match &facts.catalog {
        Ok(catalog) => check_series(&catalog.series, &at_series_limit, findings),
        Err(why) => findings.add(NOT_READ, "all tenants", why),
    }
    "none is at a limit, and nothing was refused in the last 5 minutes".to_owned()
}

/// A tenant is one place in a finding, whatever the number of distributors and reasons. Returns the tenants that are at
/// a limit of series.
fn check_refusals<'a>(facts: &'a InstallationFacts, findings: &mut FindingList) -> BTreeSet<&'a str> {
    let mut seen = BTreeSet::new();
    let mut other_reasons = BTreeMap::<&str, BTreeSet<&str>>::new();
    for entry in facts.reports().flat_map(|(_, report)| &report.refusals) {
        let tenant = entry.tenant.as_str();
        let kind = match entry.reason.as_str() {
            "rate_limited" => RATE_LIMITED,
            "overloaded" => OVERLOADED,
            "per_user_series_limit" | "per_metric_series_limit" => SERIES_LIMITED,
            "memory_series_limit" => SERIES_MEMORY,
            "unavailable" => PUSHES_FAILED,
            reason if INTENDED_REASONS.contains(&reason) => continue,
            reason => {
                other_reasons.entry(tenant).or_default().insert(reason);
                continue;
            }
        };
        if seen.insert((kind.name, tenant)) {
            findings.add(kind, &format!("tenant {tenant}"), shorten(&entry.example, MAX_EXAMPLE_CHARS));
        }
    }
    for (tenant, reasons) in other_reasons {
        findings.add(ROWS_REFUSED, &format!("tenant {tenant}"), Vec::from_iter(reasons).join(", "));
    }
    seen.into_iter().filter(|(kind, _)| *kind == SERIES_LIMITED.name).map(|(_, tenant)| tenant).collect()
}

fn check_configs(facts: &InstallationFacts, findings: &mut FindingList) {
    for (metric, kind) in [
        ("ouro_notification_configs_unreadable", CONFIGS_UNREADABLE),
        ("ouro_notification_configs_unencrypted", CONFIGS_UNENCRYPTED),
        ("ouro_notification_configs_older_key", CONFIGS_OLDER_KEY),
    ] {
        for (name, count) in facts.metric(metric).filter(|(_, count)| *count > 0.0) {
            findings.add(kind, name, format!("{count} in all"));
        }
    }
}

fn check_counts(facts: &InstallationFacts, findings: &mut FindingList) {
    for (name, count) in facts.metric("ouro_counts_failing").filter(|(_, count)| *count > 0.0) {
        findings.add(COUNTS_BEHIND, name, format!("{count} failing"));
    }
    for (name, lag) in facts.metric("ouro_counts_lag_seconds").filter(|(_, lag)| *lag > MAX_COUNT_LAG_SECONDS) {
        findings.add(COUNTS_BEHIND, name, format!("{:.0} minutes behind", lag / 60.0));
    }
}

fn check_series(series: &[SeriesUsage], at_limit: &BTreeSet<&str>, findings: &mut FindingList) {
    for usage in series.iter().filter(|usage| !at_limit.contains(usage.tenant.as_str())) {
        if usage.series as f64 > usage.limit as f64 * MAX_SERIES_SHARE {
            let detail = format!("{} of {} series", usage.series, usage.limit);
            findings.add(NEAR_SERIES_LIMIT, &format!("tenant {}", usage.tenant), detail);
        }
    }
}

//! Finds the budgets that burn fast, from the minutes that pages and tiles read.

use crate::directory::ServiceDirectory;
use crate::error::ServiceError;
use crate::states::MinuteRows;
use insights::{BurnEvidence, BurnVerdict, BurnVerdicts, TenantObjectives};
use model::TenantId;
use requests::{MinuteOutcomes, RecentMinutes, STATE_MINUTES};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::timeout;

/// The longest window of a burn rate.
const BURN_MINUTES: usize = 6 * 60;
/// A slow source must not cost a tenant its round.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

type MinutesByService = BTreeMap<String, RecentMinutes>;

/// Reads nothing without objectives.
///
/// # Errors
/// The last hour of a source cannot be read.
pub async fn judge_burns(
    services: &ServiceDirectory,
    tenant: &TenantId,
    objectives: &TenantObjectives,
    now_ms: i64,
) -> Result<BurnVerdicts, ServiceError> {
    if objectives.is_empty() {
        return Ok(BurnVerdicts::new());
    }
    let names = objectives.keys().cloned().collect();
    let of_hour = read_minutes(services, tenant, names, STATE_MINUTES, now_ms).await?;

    // Many tenants can have their source at one proxy, so the long read is only for those that are near a burn.
    let mut troubled = BTreeSet::new();
    for (name, minutes) in &of_hour {
        if collect_evidence(minutes, minutes).needs_long_windows(&objectives[name]) {
            troubled.insert(name.clone());
        }
    }
    let long = match read_minutes(services, tenant, troubled, BURN_MINUTES, now_ms).await {
        Ok(long) => long,
        Err(error) => {
            tracing::warn!(%tenant, %error, "failed to read six hours of requests; judging budgets by the last hour");
            MinutesByService::new()
        }
    };
    Ok(judge_minutes(objectives, &of_hour, &long))
}

async fn read_minutes(
    services: &ServiceDirectory,
    tenant: &TenantId,
    names: BTreeSet<String>,
    minutes: usize,
    now_ms: i64,
) -> Result<MinutesByService, ServiceError> {
    if names.is_empty() {
        return Ok(MinutesByService::new());
    }
    let read = async {
        let declarations = services.read_declarations(tenant).await?;
        services.read_minutes(tenant, &declarations, names, minutes, now_ms, MinuteRows::All).await
    };
    timeout(READ_TIMEOUT, read).await.map_err(|_| ServiceError::Late)?
}

/// `long` has six hours of the services that need them, as far as they could be read.
fn judge_minutes(objectives: &TenantObjectives, of_hour: &MinutesByService, long: &MinutesByService) -> BurnVerdicts {
    let mut burns = BurnVerdicts::new();
    for (name, minutes) in of_hour {
        let objective = &objectives[name];
        let evidence = collect_evidence(minutes, long.get(name).unwrap_or(minutes));
        let mut verdict = evidence.judge(objective);

        // The last hour must not stand in for six.
        if !long.contains_key(name) && evidence.needs_long_windows(objective) && !evidence.burns_within_hour(objective)
        {
            verdict = Some(BurnVerdict::Undecided);
        }
        if let Some(verdict) = verdict {
            burns.insert(name.clone(), verdict);
        }
    }
    burns
}

fn collect_evidence(of_hour: &RecentMinutes, longest: &RecentMinutes) -> BurnEvidence {
    let outcomes = longest.requests.iter().rev().map(|minute| (minute.succeeded, minute.failed));
    // A worker never has a state, so only an hour with requests or probes can lack one.
    let is_measured = of_hour.requests.iter().chain(&of_hour.probes).any(|minute| *minute != MinuteOutcomes::default());
    BurnEvidence::new(outcomes, of_hour.failing_probe_minutes(), is_measured && of_hour.judge_state().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;
    use insights::AvailabilityObjective;

    /// A thousand requests a minute, of which some fail in the last minutes.
    fn fail(failed: f32, failing_minutes: usize, all_minutes: usize) -> MinutesByService {
        let mut requests = vec![MinuteOutcomes { succeeded: 1000.0, failed: 0.0, other: 0.0 }; all_minutes];
        for minute in requests.iter_mut().rev().take(failing_minutes) {
            *minute = MinuteOutcomes { succeeded: 1000.0 - failed, failed, other: 0.0 };
        }
        [("shop".to_owned(), RecentMinutes { requests, probes: Vec::new() })].into()
    }

    #[test]
    fn an_hour_without_requests_and_probes_is_calm() {
        let objectives = [("shop".to_owned(), AvailabilityObjective { percent: 99.9, days: 30 })].into();
        let silent = vec![MinuteOutcomes::default(); STATE_MINUTES];
        let mut stopped = silent.clone();
        stopped[0].failed = 1.0;
        for (requests, probes, expected) in [
            (Vec::new(), Vec::new(), None),
            (Vec::new(), silent.clone(), None),
            (silent.clone(), silent.clone(), None),
            (stopped.clone(), silent, Some(BurnVerdict::Undecided)),
            (Vec::new(), stopped, Some(BurnVerdict::Undecided)),
        ] {
            let of_hour = [("shop".to_owned(), RecentMinutes { requests, probes })].into();
            assert_eq!(judge_minutes(&objectives, &of_hour, &MinutesByService::new()).remove("shop"), expected);
        }
    }

    #[test]
    fn without_the_long_read_only_a_fast_burn_begins() {
        let objectives = [("shop".to_owned(), AvailabilityObjective { percent: 99.9, days: 30 })].into();
        for (failed, failing_minutes, has_long, expected) in [
            (1.0, 360, false, "None"),
            (100.0, 10, true, "last hour"),
            (100.0, 10, false, "last hour"),
            (10.0, 360, true, "last 6 hours"),
            (10.0, 360, false, "Undecided"),
            (10.0, 60, true, "Undecided"),
        ] {
            let long = if has_long { fail(failed, failing_minutes, BURN_MINUTES) } else { MinutesByService::new() };
            let burns = judge_minutes(&objectives, &fail(failed, failing_minutes, STATE_MINUTES), &long);
            let found = format!("{:?}", burns.get("shop"));
            assert!(found.contains(expected), "{failed} for {failing_minutes}: {found}");
        }
    }
}

//! The overviews of several tenants as one. Applications of the same name stay apart.

use crate::overview::{OverviewReport, overview_steps};
use crate::steps::{CountSteps, SecondsInterval};
use model::TenantId;

/// Lists the worst applications first, each with its tenant.
pub fn join_overviews(overviews: Vec<(TenantId, OverviewReport)>) -> OverviewReport {
    let steps = match overviews.first() {
        Some((_, first)) if overviews.iter().all(|(_, other)| other.steps == first.steps) => first.steps,
        _ => overview_steps(SecondsInterval {
            start: overviews.iter().map(|(_, overview)| overview.steps.start).min().unwrap_or(0),
            end: overviews.iter().map(|(_, overview)| overview.steps.end).max().unwrap_or(0),
        }),
    };

    let mut joint = OverviewReport { steps, applications: Vec::new(), releases: Vec::new(), warnings: Vec::new() };
    for (tenant, overview) in overviews {
        for mut application in overview.applications {
            let all_counts = [
                Some(&mut application.line_counts),
                Some(&mut application.error_counts),
                application.request_counts.as_mut(),
                application.failed_request_counts.as_mut(),
                application.newest_error.as_mut().map(|error| &mut error.counts),
            ];
            for counts in all_counts.into_iter().flatten() {
                *counts = move_to_steps(counts, overview.steps, steps);
            }
            application.tenant = Some(tenant.clone());
            joint.applications.push(application);
        }
        joint.releases.extend(overview.releases);
        for warning in overview.warnings {
            if !joint.warnings.contains(&warning) {
                joint.warnings.push(warning);
            }
        }
    }
    joint.applications.sort_by_key(|application| application.health);
    joint
}

/// A small tenant is counted by the second, and a large one by the minute.
fn move_to_steps(counts: &[u64], from: CountSteps, to: CountSteps) -> Vec<u64> {
    let mut moved = vec![0; to.count()];
    for (number, count) in (0..).zip(counts) {
        let start = (from.start + number * from.step).max(to.start);
        if let Some(index) = to.index(start) {
            moved[index] += count;
        }
    }
    moved
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fine_counts_keep_their_sum_on_coarse_steps() {
        for seconds in [1, 90, 900, 3600, 86_400] {
            let interval = SecondsInterval { start: 1_000_007, end: 1_000_007 + seconds };
            let fine = CountSteps::new(interval, 60, 1);
            let counts = Vec::from_iter(1..=fine.count() as u64);
            assert_eq!(move_to_steps(&counts, fine, fine), counts);

            let moved = move_to_steps(&counts, fine, overview_steps(interval));
            assert_eq!(moved.iter().sum::<u64>(), counts.iter().sum::<u64>());
        }
    }
}

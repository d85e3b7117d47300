//! The releases within a range, which charts mark. Unlike the overview, they need no verdicts.

use crate::overview::MAX_STEPS;
use crate::report::{InsightInput, ReleaseReport};
use crate::steps::SecondsInterval;
use crate::tally::TallyDetail;
use serde::Serialize;

#[derive(Debug, Serialize)]
pub struct ReleaseListing {
    /// All that have lines, with or without a release.
    pub applications: Vec<String>,
    pub releases: Vec<ReleaseReport>,
    pub warnings: Vec<String>,
}

pub fn list_new_releases(input: &InsightInput<'_>, interval: SecondsInterval) -> ReleaseListing {
    let tally = input.tally(interval, MAX_STEPS, TallyDetail::OnlyErrors);
    let applications = tally.applications.values().map(|application| application.name.to_owned()).collect();
    ReleaseListing { applications, releases: input.new_releases(&tally), warnings: tally.warnings() }
}

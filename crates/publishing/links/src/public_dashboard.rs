//! The copy of a dashboard that a link shows, with its queries.

use crate::error::PublicLinkError;
use dashboards::check_title;
use model::clock::unix_seconds;
use querier::DirectQuery;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

const MAX_QUERIES: usize = 500;
/// For the life of a link, and for the range that it shows.
pub const MAX_DAYS: u64 = 366;

#[derive(Serialize, Deserialize)]
pub struct PublicDashboard {
    pub title: String,
    pub dashboard: Box<RawValue>,
    pub queries: Vec<PublicQuery>,
    pub range_seconds: u64,
    /// Unix seconds.
    pub expires: u64,
}

#[derive(Serialize, Deserialize)]
pub struct PublicQuery {
    pub language: PublicLanguage,
    pub query: String,
    /// Seconds. `None` for an instant query.
    pub step: Option<f64>,
    /// Whether points lie at multiples of the step, where the cache of results has them, instead of ending now.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub aligned: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PublicLanguage {
    Promql,
    Logql,
}

impl PublicDashboard {
    pub fn check(&self) -> Result<(), PublicLinkError> {
        let is_valid = |seconds: u64| (1..=MAX_DAYS * 86_400).contains(&seconds);
        let problem = if self.queries.len() > MAX_QUERIES {
            format!("a link can have {MAX_QUERIES} queries, this one has {}", self.queries.len())
        } else if !is_valid(self.expires.saturating_sub(unix_seconds())) {
            format!("expires must be within the next {MAX_DAYS} days")
        } else if !is_valid(self.range_seconds) {
            format!("range_seconds must be between a second and {MAX_DAYS} days")
        } else if let Err(error) = self.queries.iter().try_for_each(|one| logql::check_unambiguous(&one.query)) {
            error.to_string()
        } else {
            return check_title(&self.title).map_err(|error| PublicLinkError::Invalid(error.to_string()));
        };
        Err(PublicLinkError::Invalid(problem))
    }
}

impl PublicQuery {
    /// Returns `None` if the step or the range is shorter than a millisecond.
    pub(crate) fn to_direct_query(&self, range_seconds: u64, now_ms: i64) -> Option<DirectQuery> {
        let query = logql::disambiguate(&self.query);
        let Some(step) = self.step else { return Some(DirectQuery::instant(query, now_ms)) };
        let step_ms = (step * 1000.0) as i64;
        let range_ms = (range_seconds as i64).saturating_mul(1000);
        if step_ms <= 0 || range_ms <= 0 {
            return None;
        }

        // Other panels than graphs show the last step as the current value.
        let mut end_ms = (now_ms / 1000 + 1) * 1000;
        if self.aligned {
            end_ms -= end_ms % step_ms;
        }
        let start_ms = end_ms - range_ms + range_ms % step_ms.min(range_ms);
        Some(DirectQuery::range(query, start_ms, end_ms, step_ms))
    }
}

//! The values of a page's JSON that another installation reads back.

use crate::definition::PageNoticeKind;
use serde::{Deserialize, Serialize};

/// The worst comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PublicState {
    Outage,
    Degraded,
    Unknown,
    /// No known problem. A service is quiet as usual, its team has muted its errors, or a page cannot read its history.
    Idle,
    Operational,
}

/// What the page and its badges say. It is a field of its own, because clients know only the measured states.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ShownState {
    Maintenance,
    #[serde(untagged)]
    Measured(PublicState),
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct PeriodView {
    pub availability: Option<f64>,
    /// That of the time for which no maintenance was announced beforehand.
    pub availability_without_maintenance: Option<f64>,
    /// The share of the elapsed time whose availability is known.
    pub coverage: f64,
    /// `None` without data, or if traffic is hidden.
    pub requests: Option<u64>,
}

/// The sums of all applications, by day. A request that several of them have counts once.
#[derive(Clone, Serialize, Deserialize)]
pub struct TrafficView {
    pub requests: Vec<Option<f64>>,
    pub delivered_bytes: Vec<Option<f64>>,
}

/// The fields of another installation's page that are shown again.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct IncludedReading {
    pub generated: i64,
    pub applications: Vec<IncludedApplication>,
    pub traffic: Option<TrafficView>,
    pub notice: Option<IncludedNotice>,
    #[serde(default)]
    pub is_unpublished: bool,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct IncludedApplication {
    pub name: String,
    pub group: String,
    pub state: PublicState,
    pub shown_state: ShownState,
    #[serde(flatten)]
    pub total: PeriodView,
    pub days: Vec<PeriodView>,
    #[serde(default)]
    pub is_included: bool,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct IncludedNotice {
    pub text: String,
    pub kind: PageNoticeKind,
}

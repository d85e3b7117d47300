//! What is asked of [`crate::CountKeeper::read_figures`], and what it returns.

use super::availability::{AvailabilityParts, HourAvailability};
use control::catalog::counts::IncompleteRange;
use requests::RequestSource;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub const HOUR_MS: i64 = 3_600_000;
pub const DAY_MS: i64 = 24 * HOUR_MS;

#[derive(Debug, Clone, PartialEq)]
pub struct FigureQuery {
    /// Unix milliseconds. The range is widened to whole hours, or to whole UTC days for [`FigureStep::Day`].
    pub start_ms: i64,
    /// May lie in the future.
    pub end_ms: i64,
    pub step: FigureStep,
    /// `None` selects all that have figures. A named application is in the answer even if it has none.
    pub applications: Option<Vec<String>>,
    /// Whether the answer has [`ApplicationFigures::hours`].
    pub keeps_hours: bool,
    /// Whether rows that are not counted yet are left out. Several such reads agree, and include cores and memory.
    pub is_stored_only: bool,
    /// Whether all logs of a site are added up, even if they may be a chain. The author of a report decides on these.
    pub adds_proxies: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FigureStep {
    Hour,
    Day,
    /// One step for the whole range.
    Whole,
}

/// All times are Unix milliseconds.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct TenantFigures {
    pub start_ms: i64,
    pub end_ms: i64,
    /// Step `i` begins at `start_ms + i * step_ms`.
    pub step_ms: i64,
    /// By `service_name`.
    pub applications: BTreeMap<String, ApplicationFigures>,
    /// The parts of the range that could not be counted whole.
    pub incomplete: Vec<IncompleteRange>,
    /// The start of the tenant's first hour with figures, also outside the range. `None` if it has none.
    pub first_counted_ms: Option<i64>,
    /// Since when series are counted and kept. Earlier days can have those of a former count.
    pub series_since_ms: i64,
    /// All rows before this time are in the figures. For requests and availability, it is normally the present.
    /// `None` if counting is turned off, or has not reached the tenant's rows yet.
    pub counted_until_ms: Option<i64>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ApplicationFigures {
    pub total: PeriodFigures,
    /// One for each step, with or without data.
    pub steps: Vec<PeriodFigures>,
    /// Whether these are the figures of a declared service.
    #[serde(default)]
    pub is_service: bool,
    /// For a site: the application of the same tenant whose log contains its requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy: Option<String>,
    /// The parts of the steps' availability. Empty without [`FigureQuery::keeps_hours`].
    #[serde(skip)]
    pub hours: Vec<HourAvailability>,
}

/// The figures of some time. [`PeriodFigures::add`] joins times or applications.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct PeriodFigures {
    pub requests: u64,
    pub failed_requests: u64,
    /// Those of an exact rule, or of a counter without a status. Their failures are unknown.
    #[serde(default)]
    pub requests_without_status: u64,
    /// `None` if no line or metric states the size of a response.
    pub delivered_bytes: Option<u64>,
    pub lines: u64,
    pub line_bytes: u64,
    /// The metric series of each hour, added up.
    pub series_hours: u64,
    /// From 0 to 1. `None` is unknown.
    pub availability: Option<f64>,
    /// The share of the elapsed time for which the availability is known, from 0 to 1.
    pub coverage: f64,
    #[serde(flatten)]
    pub parts: AvailabilityParts,
    /// Each hour has one source. Empty without requests.
    pub request_sources: BTreeSet<RequestSource>,
    /// Hours whose requests are missing, because their only counter cannot be trusted.
    #[serde(default)]
    pub untrusted_hours: u64,
    /// Hours that release 0.3.0 counted, with health checks and with downtime from verdicts.
    #[serde(default)]
    pub former_hours: u64,
    /// Hours in which several proxies logged it, and only one log counts.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub proxy_chain_hours: u64,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl FigureQuery {
    /// Selects all applications.
    pub fn new(start_ms: i64, end_ms: i64, step: FigureStep) -> FigureQuery {
        FigureQuery {
            start_ms,
            end_ms,
            step,
            applications: None,
            keeps_hours: false,
            is_stored_only: false,
            adds_proxies: false,
        }
    }
}

impl TenantFigures {
    /// Takes on what the figures of another tenant lack, because some of these rest on them.
    pub fn add_limits_of(&mut self, other: &TenantFigures) {
        self.incomplete.extend(&other.incomplete);
        self.incomplete.sort_by_key(|range| range.start_ms);
        self.incomplete.dedup();
        self.first_counted_ms = self.first_counted_ms.max(other.first_counted_ms);
        self.counted_until_ms = self.counted_until_ms.min(other.counted_until_ms);
    }
}

impl ApplicationFigures {
    /// Keeps only what the application has sent to Ouro, and the elapsed time.
    pub fn without_served(&self) -> ApplicationFigures {
        let keep = |figures: &PeriodFigures| PeriodFigures {
            parts: AvailabilityParts { elapsed_seconds: figures.parts.elapsed_seconds, ..AvailabilityParts::default() },
            ..figures.sent_rows()
        };
        let steps = self.steps.iter().map(keep).collect();
        ApplicationFigures { total: keep(&self.total), steps, ..ApplicationFigures::default() }
    }

    /// Adds what another entry with the same steps has sent to Ouro.
    pub fn add_sent_rows(&mut self, other: &ApplicationFigures) {
        self.total.add(&other.total.sent_rows());
        for (own, step) in self.steps.iter_mut().zip(&other.steps) {
            own.add(&step.sent_rows());
        }
    }
}

impl PeriodFigures {
    fn sent_rows(&self) -> PeriodFigures {
        let PeriodFigures { lines, line_bytes, series_hours, .. } = *self;
        PeriodFigures { lines, line_bytes, series_hours, ..PeriodFigures::default() }
    }

    /// `None` if there are requests, and none has a status.
    pub fn known_failures(&self) -> Option<u64> {
        if self.requests > 0 && self.requests_without_status == self.requests {
            return None;
        }
        Some(self.failed_requests)
    }

    pub fn add(&mut self, other: &PeriodFigures) {
        self.requests = self.requests.saturating_add(other.requests);
        self.failed_requests = self.failed_requests.saturating_add(other.failed_requests);
        self.requests_without_status = self.requests_without_status.saturating_add(other.requests_without_status);
        if let Some(bytes) = other.delivered_bytes {
            self.delivered_bytes = Some(self.delivered_bytes.unwrap_or(0).saturating_add(bytes));
        }
        self.lines = self.lines.saturating_add(other.lines);
        self.line_bytes = self.line_bytes.saturating_add(other.line_bytes);
        self.series_hours = self.series_hours.saturating_add(other.series_hours);
        self.request_sources.extend(&other.request_sources);
        self.untrusted_hours += other.untrusted_hours;
        self.former_hours += other.former_hours;
        self.proxy_chain_hours += other.proxy_chain_hours;

        self.parts.add(&other.parts);
        self.availability = self.parts.availability();
        self.coverage = self.parts.coverage();
    }
}

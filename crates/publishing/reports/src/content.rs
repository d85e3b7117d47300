//! All that a report says, and which months can be compared.

use crate::definition::ReportDefinition;
use crate::totals::MonthTotals;
use usage::{HostingPrices, UsagePrices};

pub struct ReportContent {
    pub definition: ReportDefinition,
    pub prices: UsagePrices,
    pub hosting_prices: HostingPrices,
    /// Unix milliseconds.
    pub collected_ms: i64,
    pub is_closed: bool,
    /// In the order of the definition.
    pub projects: Vec<ProjectContent>,
    /// Of all projects. `None` for a day of which nothing is known.
    pub daily_requests: Vec<Option<u64>>,
}

#[derive(Default)]
pub struct ProjectContent {
    pub name: String,
    pub current: MonthTotals,
    pub previous: MonthTotals,
    /// Whether `previous` is that of a closed report.
    pub is_previous_closed: bool,
    /// Whole sentences.
    pub notes: Vec<String>,
}

/// A figure that is compared with the month before.
#[derive(Clone, Copy, PartialEq)]
pub enum ReportMeasure {
    Requests,
    DeliveredBytes,
    Availability,
    LogBytes,
    Cost,
    MarketValue,
}

impl ReportContent {
    /// Has no projects and no prices of hosting yet.
    pub fn new(definition: ReportDefinition, prices: UsagePrices, collected_ms: i64) -> ReportContent {
        let daily_requests = vec![None; definition.month.day_count()];
        ReportContent {
            definition,
            prices,
            hosting_prices: HostingPrices::default(),
            collected_ms,
            is_closed: false,
            projects: Vec::new(),
            daily_requests,
        }
    }

    pub fn total(&self) -> MonthTotals {
        MonthTotals::sum(self.projects.iter().map(|project| &project.current))
    }
}

impl ReportMeasure {
    pub fn value(self, totals: &MonthTotals) -> Option<f64> {
        match self {
            ReportMeasure::Requests => totals.requests.map(|count| count as f64),
            ReportMeasure::DeliveredBytes => totals.delivered_bytes.map(|bytes| bytes as f64),
            ReportMeasure::Availability => totals.time.availability(),
            ReportMeasure::LogBytes => Some(totals.log_bytes as f64),
            ReportMeasure::Cost => totals.cost,
            ReportMeasure::MarketValue => totals.market_value,
        }
    }

    /// Whether both months have the figure, counted whole and in the same way.
    pub fn is_comparable(self, project: &ProjectContent) -> bool {
        let ProjectContent { current, previous, .. } = project;
        if self.value(current).is_none() || self.value(previous).is_none() {
            return false;
        }
        let is_traffic_comparable =
            current.is_traffic_whole && previous.is_traffic_whole && current.is_counted_like(previous);
        match self {
            ReportMeasure::LogBytes | ReportMeasure::Cost => current.is_usage_whole && previous.is_usage_whole,
            ReportMeasure::Requests | ReportMeasure::DeliveredBytes | ReportMeasure::Availability => {
                is_traffic_comparable
            }
            ReportMeasure::MarketValue => is_traffic_comparable && current.is_valued_like(previous),
        }
    }

    /// Returns the change of the comparable projects together: in percent, or for availability in percentage points.
    pub fn change<'a>(self, projects: impl IntoIterator<Item = &'a ProjectContent>) -> Option<f64> {
        let comparable = Vec::from_iter(projects.into_iter().filter(|project| self.is_comparable(project)));
        let current = self.value(&MonthTotals::sum(comparable.iter().map(|project| &project.current)))?;
        let previous = self.value(&MonthTotals::sum(comparable.iter().map(|project| &project.previous)))?;

        if self == ReportMeasure::Availability {
            return Some((current - previous) * 100.0);
        }
        if previous > 0.0 { Some((current - previous) / previous * 100.0) } else { None }
    }
}

/// Returns the prices that are set, each with its unit.
pub fn list_prices(prices: &UsagePrices) -> Vec<(f64, &'static str)> {
    let mut listed = vec![
        (prices.log_gb, "GB of logs"),
        (prices.span_gb, "GB of traces"),
        (prices.million_samples, "million samples"),
        (prices.thousand_series_month, "thousand series for 30 days"),
        (prices.stored_gb_month, "GB stored for 30 days"),
    ];
    listed.retain(|(price, _)| *price > 0.0);
    listed
}

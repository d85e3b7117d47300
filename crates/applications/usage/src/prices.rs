//! The operator's prices, which are the settings `web.prices` and `web.hosting_prices`.

use control::catalog::usage::TenantUsage;
use model::Signal;
use serde::{Deserialize, Serialize};

const DAYS_PER_MONTH: i64 = 30;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct UsagePrices {
    /// The currency of all prices, as a code of three letters.
    pub currency: String,
    /// For a GB of log lines sent, before compression.
    pub log_gb: f64,
    /// For a million samples sent.
    pub million_samples: f64,
    /// For a GB of spans sent, as OTLP before compression.
    pub span_gb: f64,
    /// For a thousand active series, per month.
    pub thousand_series_month: f64,
    /// For a GB in the object store, per month.
    pub stored_gb_month: f64,
}

/// They value what a project uses, while [`UsagePrices`] give the cost of monitoring it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HostingPrices {
    /// For a core that is busy for an hour. Reports state a market value at these prices.
    pub core_hour: f64,
    /// For a GiB of memory that is in use for an hour.
    pub memory_gib_hour: f64,
    /// For a million requests served.
    pub million_requests: f64,
    /// For a GB of responses.
    pub delivered_gb: f64,
}

impl Default for UsagePrices {
    fn default() -> UsagePrices {
        UsagePrices {
            currency: "USD".into(),
            log_gb: 0.0,
            million_samples: 0.0,
            span_gb: 0.0,
            thousand_series_month: 0.0,
            stored_gb_month: 0.0,
        }
    }
}

pub fn daily_cost(usage: &TenantUsage, prices: &UsagePrices) -> f64 {
    let sent = usage.log_bytes as f64 / 1e9 * prices.log_gb
        + usage.samples as f64 / 1e6 * prices.million_samples
        + usage.get(Signal::Traces).raw_bytes as f64 / 1e9 * prices.span_gb;
    let stored_gb = usage.stored_bytes() as f64 / 1e9;
    let monthly = usage.series as f64 / 1e3 * prices.thousand_series_month + stored_gb * prices.stored_gb_month;
    sent + monthly / DAYS_PER_MONTH as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::catalog::usage::SignalUsage;

    #[test]
    fn each_price_has_its_unit() {
        let gb = 1_000_000_000;
        let spans = SignalUsage { rows: 9, raw_bytes: 5 * gb, series: 0, stored_bytes: 30 * gb };
        let usage = TenantUsage {
            log_lines: 9,
            log_bytes: gb,
            samples: 2_000_000,
            series: 90_000,
            stored_log_bytes: 100 * gb,
            stored_metric_bytes: 20 * gb,
            later_signals: [(Signal::Traces, spans)].into(),
            ..TenantUsage::default()
        };
        let prices = UsagePrices {
            log_gb: 1000.0,
            million_samples: 100.0,
            span_gb: 10_000.0,
            thousand_series_month: 10.0,
            stored_gb_month: 1.0,
            ..UsagePrices::default()
        };
        assert_eq!(daily_cost(&usage, &prices), 51_235.0);
    }
}

//! Logs and metrics as implementations of `signals::SignalStore`, and the registry of the program.
//!
//! The crates `logs` and `metrics` have the heads and the formats. This one connects them to the protocol of heads, to
//! the query languages for pushdown, and to delete requests.

mod error;
mod log_signal;
mod metric_signal;

use log_signal::LogSignal;
use logs::LogStoreSettings;
use metric_signal::MetricSignal;
use metrics::MetricStoreSettings;
use signals::SignalRegistry;
use tenancy::TenantLimits;

/// Returns all signals of the program. The settings say how they encode rows.
pub fn registry(logs: &LogStoreSettings, metrics: &MetricStoreSettings) -> SignalRegistry {
    SignalRegistry::default().with(LogSignal(logs.clone())).with(MetricSignal(*metrics))
}

/// Returns all signals with their default settings, which suffice for everything but encoding.
pub fn default_registry() -> SignalRegistry {
    registry(&LogStoreSettings::default(), &MetricStoreSettings::default())
}

/// Checks the limits that depend on signals.
pub fn check_limits(limits: &TenantLimits) -> Result<(), String> {
    default_registry().check_limits(limits)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ShardCounts, Signal};
    use std::time::Duration;
    use tenancy::{RetentionSettings, ShorterRetention};

    fn shorter_retention(logs: Option<&str>, metrics: Option<&str>) -> ShorterRetention {
        let keep = Duration::from_secs(10);
        let selectors = [(Signal::Logs, logs), (Signal::Metrics, metrics)].into_iter();
        let selectors = selectors.filter_map(|(signal, query)| Some((signal, query?.to_owned()))).collect();
        ShorterRetention { selectors, keep }
    }

    #[test]
    fn selectors_are_checked() {
        let check = |own: ShorterRetention, want: Option<&str>| {
            let retention = RetentionSettings { shorter: vec![own.clone()], ..RetentionSettings::default() };
            let found = check_limits(&TenantLimits { retention, ..TenantLimits::default() });
            match want {
                None => assert_eq!(found, Ok(()), "{own:?}"),
                Some(word) => assert!(found.as_ref().is_err_and(|why| why.contains(word)), "{own:?}: {found:?}"),
            }
        };
        check(shorter_retention(Some("{app=\"a\"} |= \"x\""), None), None);
        check(shorter_retention(None, Some("{__name__=~\"[^:]+\"}")), None);
        check(shorter_retention(None, None), Some("either `logs` or `metrics`"));
        check(shorter_retention(Some("{a=\"b\"}"), Some("up")), Some("either `logs` or `metrics`"));
        check(shorter_retention(Some("{app=}"), None), Some("{app=}"));
        check(shorter_retention(None, Some("")), Some("empty"));
        check(shorter_retention(Some("{app=\"a\"} | json"), None), Some("line filters"));
        check(shorter_retention(None, Some("rate(up[5m])")), Some("rate"));
    }

    #[test]
    fn settings_of_other_signals_are_refused() {
        let traces = Signal::from_name("traces").expect("a reserved name");
        let registry = default_registry();
        assert_eq!(registry.check_shards(ShardCounts::default()), Ok(()));
        let shards = registry.check_shards(ShardCounts::default().with_count(traces, 1));
        assert_eq!(shards, Err("shards.traces: this version of Ouro does not implement traces".to_owned()));
        let retention = registry.check_retention(&RetentionSettings::default().with_period(traces, Duration::MAX));
        assert_eq!(retention, Err("retention.traces: this version of Ouro does not implement traces".to_owned()));
    }
}

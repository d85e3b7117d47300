//! Warns of a PromQL answer that rests on intervals which an exact rule could not count whole.
//!
//! A retry would not complete them, so the answer is not partial: rules, exports and the result cache still use it.

use crate::federation::FederatedRows;
use crate::federation::tenant_selection::TenantSelection;
use crate::metric_rows::series_reader::SeriesReader;
use crate::rows::signal_reader::SignalReader;
use control::catalog::counts::{CountOutput, IncompleteRange, TenantCounts};
use eval::value::QueryAnnotations;
use jiff::Timestamp;
use model::labels::METRIC_NAME;
use model::{Matcher, TimeRange};

/// The status of each rule lists all its intervals.
const MAX_WARNINGS: usize = 10;

impl FederatedRows<SeriesReader> {
    /// Call this after the evaluation, so that the catalog is no older than the samples.
    pub fn warn_of_incomplete_counts(&self, windows: &[(&[Matcher], TimeRange)], annotations: &mut QueryAnnotations) {
        for (matchers, window) in windows {
            let tenants = TenantSelection::new(&self.tenants, matchers);
            for rows in tenants.readers().iter().map(|reader| reader.rows()) {
                let catalog = rows.backends.catalog.last_fetched();
                let Some(counts) = catalog.tenant_counts(&rows.tenant) else { continue };

                for text in describe_incomplete(counts, tenants.stored_matchers(), rows.retention.clip(*window)) {
                    if annotations.warnings.len() >= MAX_WARNINGS {
                        return;
                    }
                    annotations.add_warning(if tenants.adds_label { format!("{}: {text}", rows.tenant) } else { text });
                }
            }
        }
    }
}

fn describe_incomplete(counts: &TenantCounts, matchers: &[Matcher], window: TimeRange) -> Vec<String> {
    let mut texts = Vec::new();
    for progress in counts.progress.values().chain(counts.ended.values()) {
        let definition = &progress.definition;
        for IncompleteRange { start_ms, end_ms, cause } in progress.incomplete.iter().copied() {
            // A former definition can have had shorter intervals.
            let interval_ms = if start_ms < progress.since_ms { 1 } else { definition.interval_ms };
            if TimeRange::new(start_ms.saturating_add(interval_ms), end_ms).intersect(window).is_empty() {
                continue;
            }
            for output in definition.outputs.iter().filter(|output| is_selected(output, matchers)) {
                let [start, end] = [start_ms, end_ms].map(format_millis);
                texts.push(format!("{} is incomplete from {start} to {end}: {}", output.record, cause.description()));
            }
            if texts.len() >= MAX_WARNINGS {
                return texts;
            }
        }
    }
    texts
}

/// The labels of missing series are unknown, so only the name and the static labels decide.
fn is_selected(output: &CountOutput, matchers: &[Matcher]) -> bool {
    let may_match = |matcher: &Matcher| {
        let value = if matcher.name == METRIC_NAME { Some(&output.record) } else { output.labels.get(&matcher.name) };
        value.is_none_or(|value| matcher.matches(value))
    };
    matchers.iter().any(|matcher| matcher.name == METRIC_NAME) && matchers.iter().all(may_match)
}

fn format_millis(time_ms: i64) -> String {
    Timestamp::from_millisecond(time_ms).map_or_else(|_| time_ms.to_string(), |time| time.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::catalog::counts::{CountDefinition, CountProgress, IncompleteCause};

    const HOUR_MS: i64 = 3_600_000;

    #[test]
    fn only_queries_of_incomplete_samples_are_warned() {
        let labels = [("site".to_owned(), "a".to_owned())].into();
        let output = CountOutput { record: "hits".into(), labels, expr: String::new() };
        let mut progress = CountProgress::new(CountDefinition::new(HOUR_MS, vec![output]), 0);
        progress.mark_incomplete(TimeRange::new(2 * HOUR_MS, 3 * HOUR_MS), IncompleteCause::NotSubtracted);
        let counts = TenantCounts { ended: [("hits".to_owned(), progress)].into(), ..TenantCounts::default() };
        let text =
            "hits is incomplete from 1970-01-01T01:00:00Z to 1970-01-01T03:00:00Z: some deleted lines still count";

        for (query, minute, is_warned) in [
            ("sum_over_time(hits[1h])", 119, false),
            ("sum_over_time(hits[1h])", 120, true),
            ("sum_over_time(hits[1h])", 239, true),
            ("sum_over_time(hits[1h])", 240, false),
            ("sum_over_time(hits[1h] offset 1h)", 240, true),
            ("sum_over_time(other[9h]) + hits", 240, false),
            ("other @ end() + hits", 180, true),
            (r#"{__name__=~"h.*", site="a", project="p"}"#, 180, true),
            (r#"hits{site="b"}"#, 180, false),
            (r#"{job="node"}"#, 180, false),
        ] {
            let expr = promql::parse(query).expect("a query");
            let steps = TimeRange::new(minute * 60_000, minute * 60_000);
            let mut texts = Vec::new();
            for (matchers, window) in promql::selector_windows(&expr, steps, 0, &promql::PromqlOptions::default()) {
                texts.extend(describe_incomplete(&counts, matchers, window));
            }
            assert_eq!(texts, if is_warned { vec![text] } else { vec![] }, "{query} at {minute}");
        }
    }
}

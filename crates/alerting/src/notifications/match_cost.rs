//! Bounds the work of comparing one alert with all routes, inhibitions and silences of its tenant.
//!
//! The time of a search can grow with the product of the lengths of a value and of a compiled expression. Limits on
//! each of them alone would have to be too low for ordinary use.

use crate::notifications::alert::LabelMap;
use crate::notifications::config::NotificationConfig;
use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::silence::{Silence, SilenceState};
use model::ByteSize;
use std::collections::HashMap;

/// Labels are hashed and copied for each route and inhibition.
const MAX_LABELS_SIZE: ByteSize = ByteSize(32 << 10);
/// Allows 100 bytes under 2.5 MiB of expressions, or 4 KiB under 64 KiB.
const MAX_SEARCH_COST: usize = 1 << 28;

/// The size of the compiled expressions that search each label.
pub struct MatchCost<'a>(HashMap<&'a str, usize>);

impl<'a> MatchCost<'a> {
    pub fn new(config: &'a NotificationConfig, silences: &'a [Silence], now: i64) -> MatchCost<'a> {
        let active = silences.iter().filter(|silence| silence.state(now) == SilenceState::Active);
        let sets = config.matcher_sets().into_iter().chain(active.map(|silence| &silence.matchers));
        let mut regex_bytes = HashMap::new();
        for matcher in sets.flat_map(|set| &set.0) {
            *regex_bytes.entry(matcher.name.as_str()).or_default() += matcher.automaton_bytes();
        }
        MatchCost(regex_bytes)
    }

    /// # Errors
    /// An alert with these labels is too costly to dispatch.
    pub fn check(&self, labels: &LabelMap) -> Result<(), NotificationError> {
        let size = ByteSize(labels.iter().map(|(name, value)| (name.len() + value.len()) as u64).sum());
        if size > MAX_LABELS_SIZE {
            return invalid(format!(
                "the labels of an alert have {size}; the limit is {MAX_LABELS_SIZE}. Put long texts into annotations"
            ));
        }
        let costs = labels.iter().filter_map(|(name, value)| Some(self.0.get(name.as_str())? * value.len()));
        if costs.sum::<usize>() > MAX_SEARCH_COST {
            return invalid(format!(
                "the labels of an alert are too long for the regular expressions of routes, inhibitions and silences; \
                 the limit for the product of their sizes is {MAX_SEARCH_COST}"
            ));
        }
        Ok(())
    }
}

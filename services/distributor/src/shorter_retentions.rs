//! Finds the rows of a push that have already passed a shorter retention (`limits.retention.shorter`).

use delete_filter::DeleteSelector;
use model::{Labels, Signal};
use std::cell::OnceCell;
use std::time::Duration;
use tenancy::RetentionSettings;

/// The shorter retentions of one signal, at the time of a push.
pub struct ShorterRetentions<'a> {
    signal: Signal,
    rules: Vec<RetentionRule<'a>>,
    /// No rule applies from this time on.
    all_kept_from: i64,
}

pub struct RetentionRule<'a> {
    query: &'a str,
    keep: Duration,
    oldest_time: i64,
    /// Parsed for the first old row, which most pushes do not have. The settings contain only valid selectors.
    selector: OnceCell<Option<DeleteSelector>>,
}

/// The rules for one stream or series. They are selected when its first old row is checked.
pub type SelectedRules<'r> = OnceCell<Vec<(&'r RetentionRule<'r>, &'r DeleteSelector)>>;

impl<'a> ShorterRetentions<'a> {
    /// `now` is in Unix milliseconds.
    pub fn new(retention: &'a RetentionSettings, signal: Signal, now: i64) -> ShorterRetentions<'a> {
        let rules = retention.shorter.iter().filter_map(|shorter| {
            let (_, query) = shorter.selector().filter(|(own, _)| *own == signal)?;
            let oldest_time = shorter.oldest_time(signal, now);
            Some(RetentionRule { query, keep: shorter.keep, oldest_time, selector: OnceCell::new() })
        });
        let rules: Vec<_> = rules.collect();
        let all_kept_from = rules.iter().map(|rule| rule.oldest_time).max().unwrap_or(i64::MIN);
        ShorterRetentions { signal, rules, all_kept_from }
    }

    /// Returns a rule under which a row has expired. `labels` are those that queries see. Samples have an empty `line`.
    /// Rules with parsers or label filters refuse nothing: queries hide their rows, and merges remove them.
    #[inline]
    pub fn find_expired<'r>(
        &'r self,
        selected: &SelectedRules<'r>,
        labels: impl FnOnce() -> Labels,
        time: i64,
        line: &str,
    ) -> Option<&'r RetentionRule<'r>> {
        if time >= self.all_kept_from {
            return None;
        }
        let rules = selected.get_or_init(|| self.select_rules(&labels()));
        let expired = rules.iter().find(|(rule, selector)| time < rule.oldest_time && selector.matches_by_text(line));
        expired.map(|(rule, _)| *rule)
    }

    /// Returns a rule with the selector `query` under which a row of this time has expired.
    pub fn find_rule(&self, query: &str, time: i64) -> Option<&RetentionRule<'a>> {
        self.rules.iter().find(|rule| rule.query == query && time < rule.oldest_time)
    }

    fn select_rules<'r>(&'r self, labels: &Labels) -> Vec<(&'r RetentionRule<'r>, &'r DeleteSelector)> {
        let parsed = self.rules.iter().filter_map(|rule| {
            let selector = rule.selector.get_or_init(|| DeleteSelector::parse(self.signal, rule.query).ok());
            Some((rule, selector.as_ref()?))
        });
        parsed.filter(|(_, selector)| selector.matches_labels(labels)).collect()
    }
}

impl RetentionRule<'_> {
    /// Explains in an error text why a time is refused. `unit` is the symbol of the time's unit.
    pub fn explain_refusal(&self, time: i64, unit: &str) -> String {
        let keep = settings::duration::format(self.keep);
        let query = self.query;
        format!("{time} {unit} is beyond the retention of {keep} for {query} (limits.retention.shorter)")
    }
}

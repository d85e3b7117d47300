//! Gets the results of a group's rules with few requests: consecutive PromQL rules go to a querier as one batch.
//!
//! A rule is sent alone if it failed or was slow the last time, or if its batch has no result for it. So every error is
//! that of an ordinary query, and queriers that know no batches work too.

use super::RuleEvaluator;
use crate::error::RulerError;
use crate::group::{RuleGroup, RuleSpec};
use crate::memory::GroupMemory;
use crate::memory_account::MemoryReservation;
use crate::record::{LabeledSample, RecordedValue};
use crate::storage::{self, GapPolicy};
use model::RuleLanguage;
use model::labels::METRIC_NAME;
use promql::rule_batch::{BatchResult, BatchRule, MAX_BATCH_QUERY_BYTES, MAX_BATCH_RULES, RecordingTarget, RuleBatch};
use std::collections::HashMap;
use std::time::Duration;

const SLOW_RULE_SECONDS: f64 = 1.0;
/// How long the rules of a group read separately after they had too many series to share.
const SEPARATE_READS_MS: i64 = 3_600_000;

/// The reads of one evaluation. Rules are named by their position in the group.
pub struct GroupReads<'r> {
    evaluator: &'r RuleEvaluator,
    group: &'r RuleGroup,
    /// Unix milliseconds.
    pub at: i64,
    /// The rules of this evaluation, in order.
    rules: &'r [usize],
    /// Whether each rule of the group may still be part of a batch.
    may_join_batch: Vec<bool>,
    results: HashMap<usize, BatchResult>,
}

impl<'r> GroupReads<'r> {
    pub fn new(
        evaluator: &'r RuleEvaluator,
        group: &'r RuleGroup,
        memory: &GroupMemory,
        rules: &'r [usize],
        at: i64,
    ) -> GroupReads<'r> {
        let may_join_batch = group.rules.iter().zip(&memory.rules).map(|(rule, memory)| {
            let went_well = memory.view.error.is_none() && memory.view.took < SLOW_RULE_SECONDS;
            // With other tenants as sources, later rules do not read recorded series as they are.
            went_well && rule.language == RuleLanguage::PromQl && group.source_tenants.is_empty()
        });
        let may_join_batch = may_join_batch.collect();
        GroupReads { evaluator, group, at, rules, may_join_batch, results: HashMap::new() }
    }

    /// Whether the rule needs a request that may read what earlier rules have recorded.
    pub fn needs_stored_series(&self, n: usize) -> bool {
        self.group.rules[n].language == RuleLanguage::PromQl && !self.results.contains_key(&n)
    }

    /// Sends the batch that begins with a rule, if there is one. Returns the querier's time for that rule.
    pub async fn prefetch(&mut self, n: usize, memory: &mut GroupMemory) -> Duration {
        let rules = self.batch_from(n);
        if rules.len() > 1 {
            self.send_batch(&rules, memory).await;
        }
        self.results.get(&n).map_or(Duration::ZERO, |result| result.took)
    }

    fn batch_from(&self, first: usize) -> Vec<usize> {
        let mut query_bytes = 0;
        let fits = |n: &usize| {
            query_bytes += self.group.rules[*n].expr.len();
            self.may_join_batch[*n] && query_bytes <= MAX_BATCH_QUERY_BYTES
        };
        self.rules.iter().copied().skip_while(|n| *n != first).take_while(fits).take(MAX_BATCH_RULES).collect()
    }

    async fn send_batch(&mut self, rules: &[usize], memory: &mut GroupMemory) {
        let batch = RuleBatch {
            time: self.at,
            rules: rules.iter().map(|n| self.batch_rule(&self.group.rules[*n])).collect(),
            shares_reads: memory.reads_separately_until.is_none_or(|until| until <= self.at),
        };
        let answer = self.evaluator.storage.query_batch(self.group.into(), &batch).await;
        let answer = answer.inspect_err(|error| tracing::debug!(%error, "a batch of rules failed")).unwrap_or_default();
        if answer.has_too_many_series {
            memory.reads_separately_until = Some(self.at + SEPARATE_READS_MS);
        }
        if answer.results.is_empty() {
            self.may_join_batch.fill(false);
        }
        for (n, result) in rules.iter().zip(answer.results) {
            self.may_join_batch[*n] = false;
            self.results.insert(*n, result);
        }
    }

    fn batch_rule(&self, rule: &RuleSpec) -> BatchRule {
        let recording = rule.alerting.is_none().then(|| {
            let labels = rule.labels.clone().into_iter().chain([(METRIC_NAME.into(), rule.name.clone())]);
            RecordingTarget { labels: labels.collect(), limit: self.group.limit }
        });
        BatchRule { query: rule.expr.clone(), recording }
    }

    /// Forgets the results that were not taken yet. Those rules are sent alone, so that none is evaluated more than twice.
    pub fn drop_results(&mut self) {
        self.results.clear();
    }

    /// Returns the result of a rule, and charges it to `memory`.
    pub async fn take_result(
        &mut self,
        n: usize,
        memory: &mut MemoryReservation,
    ) -> Result<Vec<LabeledSample<RecordedValue>>, RulerError> {
        if let Some(result) = self.results.remove(&n) {
            return storage::parse_query_result(&result.samples, memory);
        }
        let RuleSpec { language, expr, alerting, .. } = &self.group.rules[n];
        let gaps = if alerting.is_some() { GapPolicy::Allow } else { GapPolicy::Fail };
        self.evaluator.storage.query_instant(self.group.into(), *language, expr, self.at, gaps, memory).await
    }
}

//! Makes up for missed evaluations of recording rules.
//!
//! The time of a group's last evaluation is not saved, which would take a commit each time. A ruler that takes a group
//! over finds it in the recorded series.

use crate::counters::increment;
use crate::error::RulerError;
use crate::evaluate::{GroupEvaluation, RuleEvaluator};
use crate::group::{RuleGroup, RuleSpec};
use crate::memory::GroupMemory;
use crate::record::recorded_labels;
use crate::runtime::millis;
use crate::slot_lease::SlotLease;
use crate::storage::QueryTenants;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

/// The default of `limits.out_of_order_window`. Older samples would be refused.
const MAX_GAP_MS: i64 = 3_600_000;
const MAX_MISSED_EVALUATIONS: i64 = 720;

#[derive(Default)]
pub struct GroupBackfill {
    /// When this ruler took the group over, until the gap before that is known.
    unsearched_before: Option<i64>,
    missed: BTreeSet<i64>,
    /// The series of the previous step in the same gap.
    memory: Option<GroupMemory>,
}

impl GroupBackfill {
    pub fn search_gap_before(&mut self, time: i64) {
        self.unsearched_before = Some(time);
    }

    /// Adds the evaluations between two times, which are excluded.
    pub fn add_missed(&mut self, group: &RuleGroup, after: i64, before: i64) {
        if recording_rules(group).next().is_some() {
            let interval = millis(group.interval).max(1);
            let oldest = before - MAX_GAP_MS.min(MAX_MISSED_EVALUATIONS * interval);
            self.missed.extend(((after.max(oldest) / interval + 1) * interval..before).step_by(interval as usize));
            self.missed.retain(|time| *time > oldest);
        }
    }

    pub fn is_pending(&self) -> bool {
        self.unsearched_before.is_some() || !self.missed.is_empty()
    }

    /// Searches the gap, or evaluates the oldest missed time. Returns false if the step must be repeated later.
    pub async fn step(
        &mut self,
        evaluator: &RuleEvaluator,
        group: &RuleGroup,
        lease: &SlotLease,
        live: &mut GroupMemory,
    ) -> bool {
        if let Some(taken_over) = self.unsearched_before {
            match find_last_evaluation(evaluator, group, taken_over).await {
                Ok(Some(last)) => {
                    self.add_missed(group, last, taken_over + 1);
                    evaluator
                        .counters
                        .missed_groups
                        .fetch_add(self.missed.range(..=taken_over).count() as u64, Ordering::Relaxed);
                }
                Err(error) if error.is_transient() => return false,
                Ok(None) | Err(_) => {}
            }
            self.unsearched_before = None;
        } else if let Some(&time) = self.missed.first() {
            let memory = self.memory.get_or_insert_with(|| GroupMemory::restore(group, None));
            if !(GroupEvaluation { evaluator, group, lease: Some(lease), memory, saved_note: &mut None })
                .backfill(time)
                .await
            {
                return false;
            }
            increment(&evaluator.counters.backfilled_groups);
            self.missed.remove(&time);
            if let Some(memory) = self.memory.take_if(|_| !self.missed.contains(&(time + millis(group.interval)))) {
                // The next regular evaluation ends those that it does not have.
                live.ended_series.extend(memory.rules.into_iter().filter_map(|rule| rule.last_series).flatten());
            }
        }
        true
    }
}

fn recording_rules(group: &RuleGroup) -> impl DoubleEndedIterator<Item = &RuleSpec> {
    group.rules.iter().filter(|rule| rule.alerting.is_none())
}

/// Begins with the last rule, so that an evaluation that was interrupted is repeated. The second query reads a whole
/// hour, in steps shorter than the lookback, and is only needed after a long outage.
async fn find_last_evaluation(
    evaluator: &RuleEvaluator,
    group: &RuleGroup,
    before: i64,
) -> Result<Option<i64>, RulerError> {
    let (tenants, offset) = (QueryTenants { owner: &group.tenant, sources: &[] }, millis(group.query_offset));
    for query in ["max(timestamp({}))", "max(max_over_time(timestamp({})[1h:4m]))"] {
        for rule in recording_rules(group).rev() {
            let labels = recorded_labels(rule, &Default::default());
            let matchers: Vec<_> = labels.iter().map(|(name, value)| format!("{name:?}={value:?}")).collect();
            let query = query.replace("{}", &format!("{{{}}}", matchers.join(",")));
            if let Some((_, seconds)) = evaluator.storage.query_floats(tenants, &query, before - offset).await?.first()
            {
                return Ok(Some((seconds * 1000.0).round() as i64 + offset));
            }
        }
    }
    Ok(None)
}
